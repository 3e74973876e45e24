"""A queue's rules change by a vote, and never so that nobody decides."""

from __future__ import annotations

import warnings
from dataclasses import replace

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.explain.outline import CardOutline
from hexdag_lab.core.machine.invariants import violations
from hexdag_lab.core.machine.proposals.signatures import voted_on
from hexdag_lab.core.votes.policies import custom
from hexdag_lab.core.votes.policy import Opinion, Verdict
from hexdag_lab.lab.admin.storage_admin import audit
from hexdag_lab.runtime.notices.notices import DECISIONS, as_message, notices
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.queues.walking import ME, PATIENCE, lines, open_desk, reply, solve

LENA = hx.Owners({"*": "lena"})
OMAR = hx.Owners({"*": "omar"})
BOTH = hx.Owners({"*": ["lena", "omar"]})


@pytest.fixture
def book(tmp_path):
    return str(tmp_path / "book")


def open_lab(store="memory://", **options):
    lab = hx.Lab(pool="inline", store=store, owner=ME, **options)
    for name in ("lena", "omar"):
        lab.add_agent(hx.HumanAgent(name))
    return lab


@pytest.fixture
def staffed_lab():
    with open_lab() as lab:
        yield lab


def approve(proposal, voter=ME):
    proposal.vote(voter, "approve")
    assert proposal.wait(PATIENCE) == "APPLIED"


def waiting_call(desk, key="T1"):
    desk.add({key: 500})
    (call,) = [each for each in desk.wait_for_inbox(PATIENCE) if each.kind == "tool_call"]
    return call


def alert_of(desk, proposal):
    (alert,) = CardOutline(desk.state, desk.state.proposals[proposal.id]).alerts
    return alert


def test_a_card_tells_one_of_two_deciders_from_both(staffed_lab, book):
    desk = open_desk(staffed_lab, book, tool_policy=LENA)
    four_eyes = desk.propose_rules(tool_policy=LENA & OMAR)
    assert alert_of(desk, four_eyes)["headline"] == "Calls go to lena and omar, instead of lena."


def test_a_deputy_decides_the_open_calls_and_is_removed_again(staffed_lab, book):
    desk = open_desk(staffed_lab, book, tool_policy=LENA)
    call = waiting_call(desk)
    call.vote("omar", "approve")  # only advice, which must not turn into a decision
    holiday = desk.propose_rules(tool_policy=BOTH, reason="holiday")
    assert (holiday.kind, holiday.state) == ("rules", "OPEN")
    assert alert_of(desk, holiday)["headline"] == "Calls go to lena or omar, instead of lena."
    approve(holiday)
    assert (call.state, call.tally.needs, lines(book, "refund")) == ("OPEN", ("lena", "omar"), [])
    approve(call, "omar")
    desk.wait(PATIENCE)

    later = waiting_call(desk, "T2")
    approve(desk.propose_rules(tool_policy=LENA))
    later.vote("omar", "approve")
    assert (later.state, later.tally.needs) == ("OPEN", ("lena",))
    assert call.tally.verdict == "yes"
    assert (lines(book, "refund"), desk.state.version, violations(desk.state)) == (["refund T1 500"], 1, [])


def test_those_who_lose_a_say_get_a_notice_and_the_new_deciders_are_asked(staffed_lab, book):
    desk = open_desk(staffed_lab, book, tool_policy=LENA)
    waiting_call(desk)
    change = desk.propose_rules(tool_policy=OMAR)
    assert "Loses a say: lena." in alert_of(desk, change)["details"]
    approve(change)
    found = list(notices(desk.state, desk.state.at, since=0))
    assert [(each.body["person"], each.body["kind"]) for each in found] == [("lena", "rules"), ("omar", "tool_call")]
    assert found[0].is_among(DECISIONS)
    assert as_message(found[0].body)[1] == "Calls go to omar, instead of lena."


def test_an_open_change_goes_to_the_new_policy(staffed_lab, book):
    desk = open_desk(staffed_lab, book)
    change = desk.set_params("reply", {"greeting": "dear"})
    rules = desk.propose_rules(policy=LENA)
    approve(rules)
    assert (change.state, change.tally.needs, rules.tally.verdict) == ("OPEN", ("lena",), "yes")
    approve(change, "lena")
    assert desk.state.tool_policy == hx.OwnerDecides()


def test_a_new_catalog_or_tool_policy_keeps_the_ballots_on_a_change(staffed_lab, book):
    desk = open_desk(staffed_lab, book, policy=hx.Unanimous())
    change = desk.set_params("reply", {"greeting": "dear"})
    change.vote("lena", "approve")
    rules = desk.propose_rules(tool_policy=LENA, catalog=hx.Catalog(reply))
    rules.vote("lena", "approve")
    approve(rules, "omar")
    approve(change, "omar")


def test_a_new_deadline_counts_from_the_change(staffed_lab, book):
    desk = open_desk(staffed_lab, book, tool_policy=LENA)
    call = waiting_call(desk)
    rules = desk.propose_rules(tool_policy=OMAR & hx.Deadline(0.05))
    approve(rules)
    assert call.wait(PATIENCE) == "EXPIRED"
    assert desk.state.proposals[call.id].decided_at >= desk.state.proposals[rules.id].decided_at + 0.05


@pytest.mark.parametrize("role", ["orchestrator", "executor"])
@pytest.mark.parametrize("policy", [hx.Veto("owner"), hx.Owners({"*": "bot"}), hx.Owners({"*": "omar"})])
@pytest.mark.parametrize("keeper", [ME, "lena"])
def test_an_agent_cannot_make_itself_the_approver(staffed_lab, book, role, policy, keeper):
    staffed_lab.add_agent(hx.Agent("bot", role=role))
    desk = open_desk(staffed_lab, book, policy=policy, tool_policy=LENA)
    grab = desk.propose_rules(tool_policy=hx.Owners({"*": "bot"}), by="bot")
    grab.vote("omar", "approve")
    assert (grab.state, set(grab.tally.needs)) == ("OPEN", {ME, "lena"})
    assert "bot has proposed this, and gains a say by it." in alert_of(desk, grab)["details"]
    approve(grab, keeper)


def test_the_owners_of_every_node_decide(staffed_lab, book):
    desk = open_desk(staffed_lab, book, policy=hx.Owners({"solve": "lena", "reply": "omar"}))
    rules = desk.propose_rules(policy="solo")
    rules.vote("lena", "approve")
    assert rules.state == "OPEN"
    approve(rules, "omar")


@pytest.mark.parametrize("option", ["policy", "tool_policy"])
@pytest.mark.parametrize(
    "policy",
    [
        hx.Owners({"*": "nobody"}),
        hx.Owners({"*": "executor"}),
        hx.Owners({"*": "watcher"}),
        hx.Owners({"refnud": "lena"}),
        hx.Owners({}),
        hx.Majority() & hx.Quorum(voters=9),
        hx.Veto("lena"),
        hx.Deadline(5, "approve"),
    ],
)
def test_rules_without_a_decider_are_refused(staffed_lab, book, option, policy):
    staffed_lab.add_agent(hx.HumanAgent("watcher", role="observer"))
    desk = open_desk(staffed_lab, book)
    with pytest.raises(hx.Refused) as refused:
        desk.propose_rules(**{option: policy})
    assert (refused.value.rule, desk.proposals) == ("no-decider", {})


def test_rules_are_checked_again_when_they_are_approved(staffed_lab, book):
    desk = open_desk(staffed_lab, book)
    rules = desk.propose_rules(tool_policy=OMAR)
    staffed_lab.add_agent(hx.HumanAgent("omar", role="observer"))
    rules.vote(ME, "approve")
    assert (rules.wait(PATIENCE), desk.state.earlier_rules) == ("REJECTED", ())


def test_bad_arguments_say_what_is_wrong(staffed_lab, book):
    desk = open_desk(staffed_lab, book)
    with pytest.raises(ValueError, match="needs policy="):
        desk.propose_rules(reason="nothing")
    with pytest.raises(ValueError, match="tool_policy must be a policy"):
        desk.propose_rules(tool_policy="lena")
    with pytest.raises(ValueError, match="pass it as tool_policy="):
        desk.propose_rules(policy=hx.EarnedTrust())
    with pytest.raises(TypeError, match=r"hx\.Catalog"):
        desk.propose_rules(catalog=[solve])
    with pytest.warns(UserWarning, match="names omra, who cannot vote"):
        desk.propose_rules(tool_policy=hx.Owners({"*": ["lena", "omra"]}))


def test_rules_that_hold_already_are_not_voted_on(staffed_lab, book):
    desk = open_desk(staffed_lab, book)
    first, second = (desk.propose_rules(tool_policy=LENA) for _ in range(2))
    approve(first)
    assert [second.state, desk.propose_rules(tool_policy=LENA).state] == ["SUPERSEDED"] * 2


def test_a_ballot_is_signed_for_the_rules(staffed_lab, book):
    desk = open_desk(staffed_lab, book)
    ids = [desk.propose_rules(tool_policy=policy).id for policy in (LENA, OMAR)]
    first, second = (desk.state.proposals[id_] for id_ in ids)
    assert voted_on(first) != voted_on(replace(first, steers=second.steers))


def test_the_first_cell_warns_and_brings_no_rules_back(staffed_lab, book):
    desk = open_desk(staffed_lab, book, tool_policy=hx.OwnerDecides())
    approve(desk.propose_rules(tool_policy=hx.HumanApproval()))
    with pytest.warns(UserWarning, match=r"by desk/p1.*lab\.queue\('desk'\)\.propose_rules\(tool_policy=…\)"):
        open_desk(staffed_lab, book, tool_policy=hx.OwnerDecides())
    with warnings.catch_warnings(action="error"):
        open_desk(staffed_lab, book, tool_policy=hx.HumanApproval())
    assert (desk.state.tool_policy, desk.inbox()) == (hx.HumanApproval(), [])


def test_reviewers_earn_trust_on_the_calls_that_they_were_handed(staffed_lab, book):
    staffed_lab.add_agent(hx.Agent("checker", vote=lambda context: True))
    desk = open_desk(staffed_lab, book)
    call = waiting_call(desk)
    approve(desk.propose_rules(tool_policy=hx.EarnedTrust()))
    desk.feed.wait(lambda state: state.proposals[call.id].ballots, PATIENCE)
    (account,) = desk.state.tools.accounts.values()
    assert account.waiting == (call.id,)
    approve(desk.propose_rules(tool_policy=LENA))
    (account,) = desk.state.tools.accounts.values()
    assert (account.waiting, desk.state.tools.opened) == ((), 1)
    approve(call, "lena")


class OnlyOmar(hx.Policy):
    def evaluate(self, ballots, electorate, now):
        if "omar" in ballots:
            return Opinion(Verdict.YES, "omar has spoken")
        return Opinion(Verdict.PENDING, "needs omar", ("omar",))


@pytest.mark.slow
@pytest.mark.parametrize("policy", [OMAR, OnlyOmar()], ids=["built-in", "own"])
def test_the_next_leader_has_the_new_rules_and_the_audit_passes(tmp_path, book, policy):
    store = f"sqlite:///{tmp_path}/lab.db"
    with open_lab(store) as lab:
        desk = open_desk(lab, book, tool_policy=LENA)
        call = waiting_call(desk).id
        approve(desk.propose_rules(tool_policy=policy))
    custom._LOADED.clear()  # as in a new process
    with open_lab(store) as lab:
        desk = lab.queue("desk")
        assert desk.proposals[call].tally.needs == ("omar",)
        approve(desk.proposals[call], "omar")
        desk.wait(PATIENCE)
    report = audit(store, "desk")
    assert (report.findings, lines(book, "refund")) == ((), ["refund T1 500"])
    assert report.outcomes["desk/p1"].change == "change who decides calls"
    assert any("the rules of desk/p1 hold" in note for note in report.notes)


@pytest.mark.parametrize(
    ("policy", "is_asked"),
    [
        (LENA, False),
        (LENA & hx.Deadline(600), False),
        (hx.Owners({"solve": "lena", "reply": "coach"}), False),
        (hx.Owners({"*": ["lena", "coach"]}), True),
        (hx.Owners({"*": "lena"}, more=1), True),
        (hx.Delegate(LENA, {"lena": "coach"}), True),
        (LENA & hx.Majority(), True),
    ],
)
def test_an_agent_that_owns_nothing_is_not_asked_about_calls(staffed_lab, book, policy, is_asked):
    staffed_lab.add_agent(hx.Agent("coach"))
    desk = open_desk(staffed_lab, book, tool_policy=policy)
    call = waiting_call(desk)
    voters = desk.state.proposals[call.id].electorate.seats
    assert ("coach" in [seat.id for seat in voters]) is is_asked


def test_an_agent_that_owns_the_lab_decides_the_calls_of_the_owners_nodes(book):
    with hx.Lab(pool="inline", store="memory://", owner=hx.Agent("boss")) as lab:
        call = waiting_call(open_desk(lab, book, tool_policy=hx.Owners({"*": "owner"})))
        assert call.tally.needs == ("boss",)


def test_an_agent_that_is_not_asked_about_a_call_may_still_give_its_opinion(staffed_lab, book):
    staffed_lab.add_agent(hx.Agent("coach"))
    call = waiting_call(open_desk(staffed_lab, book, tool_policy=LENA))
    call.vote("coach", "approve")
    assert [ballot.voter for ballot in call.tally.ballots] == ["coach"]
    assert not call.terminal


@hx.node(each="solve")
def screen(outcome):
    """Check the supplier."""
    return "clear"


def planner(prompt):
    step = {"do": "add screen", "name": "new1", "inputs": {"solve": "solve"}}
    return {"reason": "as asked", "steps": [step] if "- screen(" in prompt else []}


@pytest.mark.slow
def test_a_model_is_offered_only_the_operations_of_its_queue(tmp_path, book):
    store = f"sqlite:///{tmp_path}/lab.db"

    def ask(lab):
        lab.add_agent(hx.LLMAgent("planner", model="scripted", url=endpoint.url, votes=False))
        return lab.queue("desk").tell("planner", "Screen the suppliers").wait(PATIENCE)

    with open_lab(store) as lab:
        open_desk(lab, book)
    with ScriptedEndpoint(planner) as endpoint:
        with open_lab(store, catalog=hx.Catalog(screen)) as lab:
            desk = lab.queue("desk")
            ask(lab)
            assert (len(endpoint.asked), desk.proposals) == (1, {})
            rules = desk.propose_rules(catalog=lab.catalog)
            assert alert_of(desk, rules)["headline"] == "Agents may propose nodes of screen (low risk)."
            approve(rules)
        with open_lab(store) as lab:  # the queue has the code itself
            approve(ask(lab))
            assert len(lab.queue("desk").dag) == 3


@hx.tool(approve=True)
def grant(user):
    return "granted"


@hx.tool(approve=True)
def disable(user):
    return "disabled"


@hx.tool(approve=True)
def rename(user):
    return "renamed"


@hx.node(each="tickets")
def handle(ticket):
    return {"grant": grant, "disable": disable, "rename": rename}[ticket]("ida")


@pytest.mark.parametrize(
    ("owners", "tool", "decider"),
    [
        ({"grant": "lena", "disable": "omar", "*": ME}, "grant", "lena"),
        ({"grant": "lena", "disable": "omar", "*": ME}, "disable", "omar"),
        ({"grant": "lena", "disable": "omar", "*": ME}, "rename", ME),
        ({"grant": "lena"}, "grant", "lena"),
        ({"gr*": "lena", "handle": "omar"}, "grant", "omar"),
    ],
)
@pytest.mark.filterwarnings("ignore:Owners in tool_policy= has the pattern")
def test_the_owner_of_a_tool_decides_its_calls_alone(staffed_lab, owners, tool, decider):
    desk = staffed_lab.queue("desk", hx.Dag.of(handle), tool_policy=hx.Owners(owners))
    desk.add({"T1": tool})
    (call,) = desk.wait_for_inbox(PATIENCE)
    for other in {"lena", "omar", ME} - {decider}:
        call.vote(other, "approve")
    assert call.state == "OPEN"
    approve(call, decider)


def test_a_key_that_names_both_the_tool_and_its_node_means_the_node(staffed_lab):
    node = hx.node(each="tickets", name="grant")(lambda ticket: grant(ticket))
    desk = staffed_lab.queue("desk", hx.Dag.of(node), tool_policy=hx.Owners({"grant": "lena", "*": "omar"}))
    call = waiting_call(desk)
    call.vote("lena", "approve")
    assert call.state == "OPEN"
    approve(call, "omar")


def test_new_rules_may_name_only_a_tool_and_their_card_says_who_gets_it(staffed_lab):
    desk = staffed_lab.queue("desk", hx.Dag.of(handle), tool_policy=hx.Owners({"grant": "lena"}))
    desk.add({"T1": "grant"})
    (call,) = desk.wait_for_inbox(PATIENCE)
    change = desk.propose_rules(tool_policy=hx.Owners({"grant": "omar"}))
    assert alert_of(desk, change)["headline"] == "Calls of the tool grant go to omar, instead of lena."
    approve(change)
    approve(call, "omar")
