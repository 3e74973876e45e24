"""After a reload, the old code does not come back: not from the catalog, nor with nodes proposed meanwhile."""

from __future__ import annotations

import warnings
from collections.abc import Iterator
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.testing.endpoint import ScriptedEndpoint, in_turn
from hexdag_lab.views.session.user_session import Identity, UserSession, perform
from tests.lab import gates
from tests.lab.conftest import leading, two_labs, until


def formula(word: str) -> Any:
    """The function `score`, as one run of its cell defines it."""

    @hx.node
    def score(service: str) -> str:
        """Score a service."""
        return f"{word} {service}"

    return score


OLD, NEW = formula("old"), formula("new")


def node(service: str, function: Any = OLD) -> hx.NodeSpec:
    return function.as_node(service, service=service)


def adds_from_catalog(turn: Any, context: Any) -> hx.Changeset:
    return context.change().add_node(context.catalog.operation("score").node(turn.text, {"service": turn.text}))


def held() -> None:
    from tests.lab import gates

    gates.pass_through("held")


def join(lab: hx.Lab) -> None:
    lab.add_agent(hx.HumanAgent("marie"))
    lab.add_agent(hx.Agent("scout", reply=adds_from_catalog, catalogued=True))


@pytest.fixture
def joined_lab(url: str, pool: str) -> Iterator[hx.Lab]:
    with hx.Lab(pool=pool, store=url, owner="dana", catalog=hx.Catalog(OLD)) as made:
        join(made)
        yield made


@pytest.fixture
def inline_lab(url: str) -> Iterator[hx.Lab]:
    with hx.Lab(pool="inline", store=url, owner="dana", catalog=hx.Catalog(OLD)) as made:
        join(made)
        yield made


def started(lab: hx.Lab) -> hx.Run:
    run = lab.start(hx.Dag.of(node("cart")))
    run.wait(30)
    return run


def add(run: hx.Run, spec: hx.NodeSpec, by: str = "dana") -> hx.ProposalHandle:
    return run.propose(hx.Changeset.on(run.dag).add_node(spec), by=by)


def asked_for(run: hx.Run, service: str, agent: str = "scout") -> str:
    """The result of the node that an agent adds."""
    run.tell(agent, service)
    [proposal] = run.wait_for_inbox(30)
    proposal.vote("dana", "approve")
    [name] = proposal.changeset.added
    return run.wait(30)[name]


def test_the_catalog_follows_a_reload_and_its_revert(joined_lab: hx.Lab, url: str) -> None:
    run = started(joined_lab)
    reload = run.reload(NEW, rerun=True)
    assert (reload.summary, str(reload.changeset)) == ("~1 node", "~ cart\n~ score in the catalog")
    assert asked_for(run, "search") == "new search"
    assert run.revert(to=1).wait(30) == "APPLIED"
    assert asked_for(run, "mail") == "old mail"
    assert run.revert(to=3).wait(30) == "APPLIED"
    assert asked_for(run, "login") == "new login"
    assert not audit(url, run.id).findings


def test_a_revert_gives_the_catalog_its_helper_back_though_that_was_edited_in_place(inline_lab: hx.Lab) -> None:
    word = "old"

    @hx.node
    def score(service: str) -> str:
        return f"{word} {service}"

    inline_lab.catalog = hx.Catalog(score)
    run = inline_lab.start(hx.Dag.of(node("cart", score)))
    run.wait(30)
    word = "new"
    run.reload(score, rerun=True)
    assert asked_for(run, "search") == "new search"
    run.revert(to=1).wait(30)
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "this change keeps the stored code")
        assert asked_for(run, "mail") == "old mail"


def test_a_model_gets_the_new_code_with_its_new_parameters_and_docstring(inline_lab: hx.Lab) -> None:
    @hx.node
    def score(service: str, weight: int = 1) -> str:
        """Weigh a service."""
        return f"{service} × {weight}"

    step = {"do": "add score", "name": "new1", "inputs": {}, "params": {"service": "mail", "weight": 3}}
    with ScriptedEndpoint(in_turn({"reason": "asked", "steps": [step]})) as model:
        inline_lab.add_agent(hx.LLMAgent("model", model="scripted", url=model.url, votes=False, proposes="NodeFailed"))
        run = inline_lab.start(hx.Dag.of(OLD.as_node("score", service="cart")))
        run.wait(30)
        run.reload(score, rerun=True).wait(30)
        assert asked_for(run, "Score the mail", agent="model") == "mail × 3"
        assert "Weigh a service" in str(model.asked[-1])


def test_an_assistant_gets_the_new_code(inline_lab: hx.Lab) -> None:
    run = started(inline_lab)
    run.reload(NEW, rerun=True)
    step = {"do": "add score", "name": "new1", "inputs": {}, "params": {"service": "mail"}}
    answer = Toolbox(inline_lab, "scout").propose("asked", [step], title="Score the mail")
    proposal = inline_lab.proposal(answer["proposal"])
    proposal.vote("dana", "approve")
    assert (proposal.title, run.wait(30)["score_1"]) == ("Score the mail", "new mail")


def test_an_operation_without_nodes_is_reloaded_with_a_diff_and_keeps_its_terms(url: str) -> None:
    catalog = hx.Catalog(hx.Operation(OLD, risk="high", cost=2, needs={"vault"}))
    with hx.Lab(pool="inline", store=url, owner="dana", catalog=catalog, capabilities=["vault"]) as lab:
        join(lab)
        run = lab.start(hx.Dag.of(hx.NodeSpec("alert", lambda: "down")))
        run.wait(30)

        @hx.node
        def score(service: str) -> str:
            return service.upper()

        reload = run.reload(score, by="marie")
        assert reload.title == "New code for score in the catalog"
        assert "+    return service.upper()" in reload.diff
        reload.vote("dana", "approve")
        assert asked_for(run, "mail") == "MAIL"
        spec = run.dag.nodes["mail"]
        assert (spec.cost, spec.requires, run.state.operations["score"].risk) == (2, {"vault"}, "high")


def test_a_node_that_came_during_the_vote_gets_the_code_and_is_stale(joined_lab: hx.Lab, url: str) -> None:
    run = started(joined_lab)
    reload = run.reload(NEW, by="marie", rerun=True)
    add(run, node("search"))
    add(run, node("mail").but(retries=2))
    add(run, node("login", formula("newer")))
    until(lambda: all(seen.state == "SUCCEEDED" for seen in run.nodes.values()), 60)
    reload.vote("dana", "approve")
    assert (reload.state, sorted(run.stale)) == ("APPLIED", ["mail", "search"])
    run.run_stale()
    assert run.wait(30) == {"cart": "new cart", "search": "new search", "mail": "new mail", "login": "newer login"}
    assert run.dag.nodes["mail"].retries == 2
    assert not audit(url, run.id).findings


def test_the_owner_of_a_late_node_is_asked_too(inline_lab: hx.Lab) -> None:
    inline_lab.add_agent(hx.HumanAgent("omar"))
    run = inline_lab.start(hx.Dag.of(node("cart")), policy=hx.Owners({"cart": ["dana"], "mail": ["omar"]}))
    run.wait(30)
    reload = run.reload(NEW, by="marie")
    add(run, node("mail")).vote("omar", "approve")
    reload.vote("dana", "approve")
    assert (reload.state, reload.changeset.changed) == ("OPEN", ("cart", "mail"))
    reload.vote("dana", "approve")
    reload.vote("omar", "approve")
    assert reload.state == "APPLIED"


def test_an_open_proposal_gets_the_new_code_and_a_new_vote(inline_lab: hx.Lab, url: str) -> None:
    @hx.node
    def score(service: str) -> str:
        return service.upper()

    inline_lab.add_agent(hx.HumanAgent("omar"))
    inline_lab.catalog = hx.Catalog(score)
    run = inline_lab.start(hx.Dag.of(node("cart", score)), policy=hx.Owners({"cart": ["dana"], "mail": ["dana"]}))
    run.wait(30)
    proposal = add(run, node("mail", score), by="marie")
    proposal.vote("omar", "approve")
    seen = proposal.effect_digest

    @hx.node
    def score(service: str) -> str:
        return service.title()

    run.reload(score, rerun=True)
    assert (proposal.state, proposal.tally.ballots) == ("OPEN", ())
    assert "service.title()" in proposal.diff
    assert "service.upper()" not in proposal.diff
    with pytest.raises(hx.Refused, match="has changed since"):
        proposal.vote("dana", "approve", seen=seen)
    proposal.vote("dana", "approve")
    assert run.wait(30) == {"cart": "Cart", "mail": "Mail"}
    assert not audit(url, run.id).findings


@pytest.mark.parametrize("first", ["reload", "parameters"])
def test_new_parameters_and_a_reload_both_arrive(inline_lab: hx.Lab, url: str, first: str) -> None:
    run = started(inline_lab)
    proposals = [run.reload(NEW, by="marie", rerun=True), run.set_params("cart", {"service": "basket"}, by="marie")]
    for proposal in proposals if first == "reload" else reversed(proposals):
        proposal.vote("dana", "approve")
        until(lambda: run.nodes["cart"].state == "SUCCEEDED")
    assert run.wait(30) == {"cart": "new basket"}
    assert not audit(url, run.id).findings


def test_of_two_reloads_the_second_is_done_already_or_conflicts(inline_lab: hx.Lab) -> None:
    run = started(inline_lab)
    same, other = run.reload(NEW, by="marie"), run.reload(formula("other"), by="marie")
    run.reload(NEW)
    assert (same.state, other.state) == ("SUPERSEDED", "CONFLICTED")


def test_a_proposal_that_cannot_take_the_new_code_conflicts(inline_lab: hx.Lab) -> None:
    def fit(depth: int = 1, rate: float = 0.1) -> float:
        return depth * rate

    run = inline_lab.start(hx.Dag.of(fit))
    run.wait(30)
    proposal = add(run, hx.NodeSpec("quick", fit, params={"rate": 1.0}), by="marie")

    def fit(depth: int = 1) -> float:
        return depth

    run.reload(fit)
    assert proposal.state == "CONFLICTED"
    assert "no parameter 'rate'" in proposal.why


def test_an_approved_change_that_waits_gets_the_code_and_stays_approved(inline_lab: hx.Lab) -> None:
    run = inline_lab.start(hx.Dag.of(node("cart"), hx.NodeSpec("held", held)))
    gates.reached("held")
    proposal = run.propose(run.dag.add_node(node("mail")), apply_from="after:held")
    run.reload(NEW)
    assert proposal.state == "APPROVED"
    gates.open_gate("held")
    proposal.wait(30)
    until(lambda: run.nodes["mail"].state == "SUCCEEDED")
    assert run.result("mail") == "new mail"


@pytest.mark.parametrize("proposes", ["before", "after"])
def test_a_node_that_proposes_brings_no_old_code(joined_lab: hx.Lab, url: str, proposes: str) -> None:
    old = OLD

    def plans() -> None:
        ctx = hx.context()
        ctx.wait_for(ctx.propose(hx.Changeset.on(ctx.dag).add_node(old.as_node("mail", service="mail"))))

    run = started(joined_lab)
    if proposes == "after":
        run.reload(NEW, rerun=True)
    add(run, hx.NodeSpec("plans", plans))
    [proposal] = run.wait_for_inbox(30)
    if proposes == "before":
        run.reload(NEW, rerun=True)
    proposal.vote("dana", "approve")
    assert run.wait(30)["mail"] == "new mail"
    assert not audit(url, run.id).findings


def test_a_person_may_add_the_old_code_on_purpose(inline_lab: hx.Lab) -> None:
    run = started(inline_lab)
    run.reload(NEW, rerun=True)
    add(run, node("baseline"))
    assert run.wait(30) == {"cart": "new cart", "baseline": "old baseline"}


def test_a_fork_has_the_catalog_of_its_version_or_change(inline_lab: hx.Lab) -> None:
    run = started(inline_lab)
    run.reload(NEW, rerun=True)
    run.wait(30)
    forks = [run.fork(), run.fork().fork(), run.fork(version=1), run.fork(change=formula("newer"))]
    for fork in forks:
        fork.wait(30)
    assert [asked_for(fork, "mail") for fork in forks] == ["new mail", "new mail", "old mail", "newer mail"]


def test_the_next_leader_offers_the_reloaded_code(url: str) -> None:
    with hx.Lab(pool="inline", store=url, owner="dana", catalog=hx.Catalog(OLD)) as lab:
        run = started(lab)
        run.reload(NEW, rerun=True)
        run.wait(30)
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        join(lab)
        assert asked_for(lab.attach(run.id), "mail") == "new mail"


def test_a_second_process_without_the_catalog_renews_it(url: str) -> None:
    with two_labs(url) as (first, second):
        first.catalog = hx.Catalog(OLD)
        join(first)
        first.add_agent(second.owner)
        run = started(first)
        second.open_run(run.id).reload(NEW, rerun=True)
        run.wait_for_inbox(30)[0].vote("dana", "approve")
        assert asked_for(run, "mail") == "new mail"


@pytest.mark.parametrize("has_new_rules", [False, True])
def test_in_a_queue_agents_alone_do_not_renew_the_catalog(has_new_rules: bool) -> None:
    with hx.Lab(pool="inline", store="memory://", owner="dana", catalog=hx.Catalog(OLD)) as lab:
        lab.add_agent(hx.Agent("scout", role="executor", reply=adds_from_catalog))
        lab.add_agent(hx.Agent("stamp", vote=lambda context: "approve"))
        graph = hx.Dag.of(node("cart"), hx.NodeSpec("answer", lambda tickets, cart: cart, each="tickets"))
        desk = lab.queue("desk", graph, policy=hx.Majority())
        if has_new_rules:
            rules = desk.propose_rules(catalog=hx.Catalog(OLD, other=lambda: 1), by="scout")
            rules.vote("dana", "approve")
            assert rules.wait(30) == "APPLIED"

        reload = desk.reload(NEW, by="scout", rerun=True)
        until(lambda: reload.tally.ballots)
        assert reload.state == "OPEN"
        assert "it changes the catalog" in reload.tally.text
        reload.vote("dana", "approve")
        assert reload.wait(30) == "APPLIED"

        desk.tell("scout", "mail")
        until(lambda: "mail" in desk.dag and desk.nodes["mail"].state == "SUCCEEDED")
        assert desk.result("mail") == "new mail"


LEADER = """
import sys, time
import hexdag_lab as hx
from tests.lab.test_reloaded_catalog import NEW, OLD, add, join, node, started

lab = hx.Lab(pool="inline", store=sys.argv[1], owner="dana", catalog=hx.Catalog(OLD))
join(lab)
run = started(lab)
run.reload(NEW, by="marie", rerun=True)
add(run, node("search"))
add(run, node("mail"), by="marie")
print("led", flush=True)
time.sleep(60)
"""


@pytest.mark.slow
@pytest.mark.process
def test_a_reload_whose_leader_was_killed_during_the_vote_still_reaches_all(url: str) -> None:
    with leading(LEADER, url) as leader:
        leader.kill()
        leader.wait()
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        join(lab)
        run = lab.attach("run-1")
        for id_ in ("run-1/p1", "run-1/p3"):
            lab.proposal(id_).vote("dana", "approve")
        until(lambda: all(seen.state == "SUCCEEDED" for seen in run.nodes.values()))
        if run.stale:
            run.run_stale()
        assert asked_for(run, "login") == "new login"
        assert {spec.code.digest for spec in run.dag.nodes.values()} == {NEW.spec.code.digest}


def test_a_function_from_another_scope_reaches_the_nodes_of_its_operation():
    def before():
        def ratios(year: int = 2026) -> str:
            return "old"

        return ratios

    def ratios(year: int = 2026) -> str:
        return "new"

    catalog = hx.Catalog(before())
    with hx.Lab(pool="inline", store="memory://", catalog=catalog) as lab:
        run = lab.start(hx.Dag.of(catalog.operation("ratios").node("ratios_1", {"year": 2025})))
        run.wait(60)
        run.reload(ratios, rerun=True)
        assert run.wait(60) == {"ratios_1": "new"}


def returning(value: int):
    def candidate() -> int:
        return value

    return candidate


@pytest.mark.parametrize(("is_reverted", "value"), [(False, 1), (True, 2)])
def test_code_that_an_agent_has_chosen_outside_the_catalog_is_not_swapped(is_reverted: bool, value: int) -> None:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        run = lab.start(hx.Dag.of(returning(1)))
        run.wait(60)
        run.reload(returning(2), rerun=True)
        run.wait(60)
        if is_reverted:
            run.revert(to=1)
        run.propose(run.dag.add_node(hx.NodeSpec("chosen", returning(value))), by="scout").vote("dana", "approve")
        assert run.wait(60)["chosen"] == value


def test_an_edited_reload_still_reaches_a_node_that_came_during_the_vote() -> None:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        run = lab.start(hx.Dag.of(*(hx.NodeSpec(name, returning(1)) for name in ("kept", "unticked"))))
        reload = run.reload(returning(2), by="scout", rerun=True)
        run.propose(run.dag.add_node(hx.NodeSpec("late", returning(1))))
        run.wait_for_inbox(60)
        click = {"act": "edit", "proposal": reload.id, "kept": ["kept"], "values": []}
        assert not perform(UserSession(lab, Identity("dana", "notebook")), run, click)
        run.run_stale()
        assert run.wait(60) == {"kept": 2, "late": 2, "unticked": 1}
