"""Several proposers on one graph, in a real lab: models, function agents, people and nodes."""

from __future__ import annotations

import re
import threading
import warnings

import pytest
from pydantic import BaseModel, model_validator

import hexdag_lab as hx
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.views.model.run_panel import header
from hexdag_lab.views.session.user_session import Identity, UserSession, perform
from tests.agents.conftest import NEEDS_MODELS
from tests.runtime.kit import until


def alert() -> str:
    return "down"


def pull_logs(scope: str, service: str) -> str:
    """Fetch the logs of a service."""
    return service


def report(alert: str, **findings: str) -> list[str]:
    return sorted(findings.values())


def window(low: int = 1, high: int = 9) -> tuple[int, int]:
    return low, high


class Window(BaseModel):
    low: int = 1
    high: int = 9

    @model_validator(mode="after")
    def is_ordered(self):
        if self.low >= self.high:
            raise ValueError("low must be below high")
        return self


DAG = hx.Dag.of(hx.NodeSpec("alert", alert), hx.NodeSpec("report", report))
AREAS = {"network": ("gateway", "postgres"), "storage": ("postgres", "disk")}


def looks_at(*services: str) -> dict:
    steps = []
    for number, service in enumerate(services, 1):
        node = {"name": f"new{number}", "inputs": {"scope": "alert"}, "params": {"service": service}}
        steps += [{"do": "add pull_logs", **node}, {"do": "add_edge", "up": f"new{number}", "down": "report"}]
    return {"reason": f"look at {' and '.join(services)}", "steps": steps}


def specialist(prompt: str) -> dict:
    if "You vote on" in prompt or "Goal: review" in prompt:
        return {"reason": "cheap", "decision": "approve"}
    return looks_at(*AREAS[re.search(r"Goal: (\w+)", prompt)[1]])


def add_specialists(lab: hx.Lab, url: str, names=AREAS, **options) -> None:
    for name in names:
        lab.add_agent(hx.LLMAgent(name, model="m", url=url, goal=name, votes=False, watches="alert", **options))


def approve_all(run: hx.Run) -> int:
    decisions = 0
    while inbox := run.wait_for_inbox(60):
        inbox[0].vote("dana", "approve")
        decisions += 1
    return decisions


@pytest.fixture
def store(tmp_path) -> str:
    return f"sqlite:///{tmp_path}/lab.db"


def findings(store: str, run: hx.Run) -> list:
    return list(audit(store, run.id).findings)


@NEEDS_MODELS
@pytest.mark.slow
def test_two_models_get_their_own_nodes_and_share_the_equal_one(serve, pool, store):
    with hx.Lab(pool=pool, store=store, owner="dana", catalog=hx.Catalog(pull_logs)) as lab:
        add_specialists(lab, serve(specialist).url)
        run = lab.start(DAG)
        assert approve_all(run) == 2
        assert run.wait(60)["report"] == ["disk", "gateway", "postgres"]
        assert findings(store, run) == []


@NEEDS_MODELS
@pytest.mark.slow
def test_the_names_and_holds_outlive_the_leader(serve, store):
    options = {"pool": "inline", "store": store, "owner": "dana"}
    with hx.Lab(catalog=hx.Catalog(pull_logs), **options) as lab:
        add_specialists(lab, serve(specialist).url)
        first, _ = lab.start(DAG, run_id="r").wait_for_inbox(60)
        first.vote("dana", "approve")
    with hx.Lab(catalog=hx.Catalog(pull_logs), **options) as lab:
        run = lab.attach("r")
        assert approve_all(run) == 1
        assert run.wait(60)["report"] == ["disk", "gateway", "postgres"]


@NEEDS_MODELS
@pytest.mark.slow
def test_recorded_votes_replay_whichever_agent_comes_first(serve, tmp_path):
    tape = tmp_path / "votes.jsonl"
    url = serve(specialist).url

    def votes(first: str, **recording) -> list[str]:
        with hx.Lab(pool="inline", store="memory://", owner="dana", catalog=hx.Catalog(pull_logs)) as lab:
            lab.add_agent(hx.LLMAgent("reviewer", model="m", url=url, goal="review", **recording))
            for name in AREAS:
                lab.add_agent(hx.LLMAgent(name, model="m", url=url, goal=name, votes=False))
            run = lab.start(DAG)
            run.wait(60)
            for name in sorted(AREAS, key=lambda name: name != first):
                run.tell(name, "look into it").wait(60)
            proposals = run.wait_for_inbox(60)
            return [str(ballot.choice) for proposal in proposals for ballot in proposal.tally.ballots]

    assert votes("network", record=tape) == votes("storage", rehearse=tape) == ["approve"] * 2


@NEEDS_MODELS
@pytest.mark.slow
def test_a_model_hears_of_its_conflict_and_revises(serve):
    def script(prompt: str) -> dict:
        if "The run has moved on" in prompt:
            assert "meanwhile dana has removed it" in prompt or "dana was quicker" in prompt
            return looks_at("disk")
        steps = looks_at("disk")["steps"]
        return {"reason": "look at the disk", "steps": [{**steps[0], "after": ["extra"]}, steps[1]]}

    with hx.Lab(pool="inline", store="memory://", owner="dana", catalog=hx.Catalog(pull_logs)) as lab:
        add_specialists(lab, serve(script).url, ["storage"])
        run = lab.start(DAG.add_node(hx.NodeSpec("extra", alert).after("alert")))
        (first,) = run.wait_for_inbox(60)
        run.remove("extra")
        assert (first.state, approve_all(run), run.wait(60)["report"]) == ("CONFLICTED", 1, ["disk"])


@NEEDS_MODELS
@pytest.mark.slow
def test_a_watcher_of_the_report_that_feeds_it_needs_a_person_after_three_times(serve):
    def script(prompt: str) -> dict:
        return looks_at(f"service {len(endpoint.asked)}")

    endpoint = serve(script)
    options = {"owner": "dana", "policy": hx.Majority(), "catalog": hx.Catalog(pull_logs)}
    with hx.Lab(pool="inline", store="memory://", **options) as lab:
        lab.add_agent(hx.Agent("yes", vote=lambda context: True))
        lab.add_agent(hx.LLMAgent("eager", model="m", url=endpoint.url, votes=False, watches="report"))
        run = lab.start(DAG)
        (fourth,) = run.wait_for_inbox(60)
        assert "eager has made report run again three times" in fourth.tally.text
        fourth.vote("dana", "reject")
        assert len(run.wait(60)["report"]) == 3


@NEEDS_MODELS
@pytest.mark.slow
def test_a_given_graph_waits_for_a_model_that_plans(serve):
    with hx.Lab(pool="inline", store="memory://", owner="dana", catalog=hx.Catalog(pull_logs)) as lab:
        url = serve(lambda prompt: looks_at("disk")).url
        lab.add_agent(hx.LLMAgent("planner", model="m", url=url, votes=False, plans=True, holds=True))
        run = lab.start(DAG, goal="find the cause")
        assert (approve_all(run), run.wait(60)["report"], run.nodes["report"].attempt) == (1, ["disk"], 1)


def adds_total(region: str) -> str:
    context = hx.context()
    if "total" in context.dag:  # it starts again after the decision
        return ""
    total = hx.NodeSpec("total", report, params={"alert": ""}).after(region)
    return context.wait_for(context.propose(context.dag.add_node(total)))


@pytest.mark.slow
def test_equal_nodes_that_two_nodes_propose_with_other_inputs_are_not_fused(pool):
    regions = [hx.NodeSpec(name, pull_logs, params={"scope": "", "service": name}) for name in ("asia", "europe")]
    scouts = [hx.NodeSpec(f"in_{one.name}", adds_total, params={"region": one.name}) for one in regions]
    with hx.Lab(pool=pool, store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(*regions, *scouts))
        until(lambda: len(run.proposals) == 2)
        assert approve_all(run) == 1
        assert run.wait(60)["total"] in (["asia"], ["europe"])
        assert sorted(str(proposal.state) for proposal in run.proposals.values()) == ["APPLIED", "CONFLICTED"]


@pytest.mark.parametrize(("high", "state", "result"), [(8, "APPLIED", [5, 8]), (4, "CONFLICTED", [5, 9])])
def test_parameters_merge_only_if_the_operation_takes_them_together(high, state, result, store):
    catalog = hx.Catalog(hx.Operation(window, params=Window))
    with hx.Lab(pool="inline", store=store, owner="dana", catalog=catalog) as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        run = lab.start(hx.Dag.of(catalog["window"]))
        run.wait(60)
        waiting = run.set_params("window", {"high": high}, by="scout")
        run.set_params("window", {"low": 5})
        approve_all(run)
        assert (waiting.state, list(run.wait(60)["window"]), findings(store, run)) == (state, result, [])


def test_the_result_of_a_trial_is_not_used_once_other_parameters_were_merged_in():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        run = lab.start(hx.Dag.of(window))
        run.wait(60)
        waiting = run.set_params("window", {"high": 8}, by="scout")
        waiting.try_out().wait(60)
        run.set_params("window", {"low": 5})
        approve_all(run)
        assert list(run.wait(60)["window"]) == [5, 8]


def test_a_change_on_an_old_version_merges_and_passes_the_audit(store):
    with hx.Lab(pool="inline", store=store) as lab:
        run = lab.start(hx.Dag.of(window))
        run.set_params("window", {"low": 5})
        late = run.set_params("window", {"high": 7}, base=1)
        assert (list(run.wait(60)["window"]), findings(store, run)) == ([5, 7], [])
        assert "high" in late.diff


def test_a_program_may_still_vote_on_a_proposal_that_its_last_vote_has_ended():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        run = lab.start(hx.Dag.of(window))
        first, second = (run.set_params("window", {"low": low}, by="scout") for low in (2, 3))
        first.vote("dana", "approve")
        with pytest.warns(UserWarning, match=f"the vote does not count, because {second.id} is CONFLICTED"):
            second.vote("dana", "approve")
        second.withdraw()
        assert second.state == "CONFLICTED"


def test_lost_work_is_in_the_header_and_a_warning_until_its_advice_is_followed():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        run = lab.start(DAG, budget=5)
        specs = [hx.NodeSpec(name, pull_logs, params={"scope": "", "service": name}, cost=3) for name in ("a", "b")]
        _, second = (run.propose(run.dag.add_node(spec).add_edge(spec.name, "report"), by="scout") for spec in specs)
        approve_all(run)
        with pytest.warns(UserWarning, match=r"p2 by scout .* never applied: .*run.raise_budget\(cost=1\) first"):
            assert run.wait(60)["report"] == ["a"]
        assert second.id in header(run.state, {})["troubles"][0]
        run.raise_budget(cost=1)
        second.propose_again()
        with warnings.catch_warnings(action="error"):
            assert run.wait(60)["report"] == ["a", "b"]


def test_propose_again_lets_a_finished_node_run_again():
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(DAG)
        run.wait(60)
        late = run.propose(run.dag.add_node(hx.NodeSpec("logs", alert)).add_edge("logs", "report"))
        assert (late.state, late.propose_again().state, run.wait(60)["report"]) == ("REJECTED", "APPLIED", ["down"])


def undoes(low: int):
    def watch(event, context):
        spec = context.dag.nodes["window"]
        if event.kind in ("RunStarted", "VersionCommitted") and spec.params.get("low") != low:
            changed = spec.but(params={"low": low})
            return context.change().replace_node("window", changed, running="restart", finished="rerun")
        return None

    return watch


def test_two_agents_that_undo_each_other_stop_at_their_caps_and_say_so():
    with hx.Lab(pool="inline", store="memory://", policy=hx.Majority()) as lab:
        lab.add_agent(hx.Agent("yes", vote=lambda context: True))
        for name, low in (("up", 3), ("down", 2)):
            lab.add_agent(hx.Agent(name, role="executor", on_event=undoes(low), caps=hx.Caps(proposals=3)))
        with pytest.warns(UserWarning, match="may have at most 3 proposals in a run"):
            lab.start(hx.Dag.of(window)).wait(60)


def test_an_unticked_node_does_not_run_and_the_edit_reruns_the_finished_report(store):
    edited = threading.Event()

    def review(context):
        return edited.wait(60)

    with hx.Lab(pool="inline", store=store, owner="dana", policy=hx.Majority()) as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        lab.add_agent(hx.Agent("critic", trust=3, vote=review))
        run = lab.start(DAG)
        run.wait(60)
        change = hx.Changeset.on(run.dag)
        for name in ("logs", "restart"):
            change = change.add_node(hx.NodeSpec(name, pull_logs, params={"scope": "", "service": name}))
            change = change.add_edge(name, "report")
        original = run.propose(change, by="scout")
        click = {"act": "edit", "proposal": original.id, "kept": ["logs"], "values": []}
        assert not perform(UserSession(lab, Identity("dana", "notebook")), run, click)
        assert original not in run.inbox()
        edited.set()
        assert (run.wait(60)["report"], original.state, findings(store, run)) == (["logs"], "SUPERSEDED", [])
