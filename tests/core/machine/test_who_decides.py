"""Who has to agree, for each policy, each kind of proposal and each proposer.

The members are dana, who owns the lab, lena, another person, and the agent bot. Both lena and bot have a weight of 1.
A cell names the smallest groups whose yes carries a proposal: "dana+lena" needs both, and "dana|lena" either.
"-" passes unasked, and "no" cannot pass.
"""

from __future__ import annotations

from dataclasses import replace
from itertools import combinations

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.source.text_nodes import TEXT_MODULE
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.case_tests.money import may_fund
from hexdag_lab.core.machine.explain.needed import needed_for
from hexdag_lab.core.machine.proposals.tool_votes import open_tool_vote
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.steer import End
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.cases import QueueTerms
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.policies.presets import PRESETS
from hexdag_lab.core.votes.policy import Verdict
from tests.core.machine.diary import Diary, result, spec
from tests.core.machine.tool_diary import REFUND

SEATS = (Seat("bot", votes="here"), Seat("dana", human=True, implicit=True), Seat("lena", human=True))
OWNERS = hx.Owners({"*": "lena"})
POLICIES = {name: make() for name, make in PRESETS.items()} | {
    "Majority": hx.Majority(),
    "LogOdds|Human": hx.LogOdds() | hx.HumanApproval(),
    "Human(above=1)": hx.HumanApproval(above=1),
    "Human(above=9)": hx.HumanApproval(above=9),
    "Quorum(1)": hx.Quorum(voters=1),
    "Deadline": hx.Deadline(600, otherwise="approve"),
    "Veto": hx.Veto("lena"),
    "Owners": OWNERS,
    "Owners&Veto": OWNERS & hx.Veto("dana"),
    "Owners|Veto": OWNERS | hx.Veto("dana"),
    "Owners&Majority": OWNERS & hx.Majority(),
    "(Owners&Veto)|Majority": (OWNERS & hx.Veto("dana")) | hx.Majority(),
    "Delegate(Owners)": hx.Delegate(OWNERS, {"lena": "bot"}),
}


def started(policy, *, budget=100, per=None, tool_policy=None):
    dag = Dag.of(spec("solve", cost=2), spec("report", cost=2).after("solve"))
    diary = Diary(dag, policy, budget=Budget(cost=budget, per=per))
    diary.start(seats=SEATS, owner="dana", by="dana", tool_policy=tool_policy)
    return diary


def opened_queue(policy):
    diary = Diary(Dag.of(spec("solve", "1", "tickets", each="tickets")), policy, budget=Budget(cost=5, per="day"))
    inputs = FrozenDict({"tickets": result("tickets")})
    diary.start(seats=SEATS, owner="dana", by="dana", queue=QueueTerms("tickets"), inputs=inputs)
    return diary


def proposing(diary, by, *nodes, **options):
    dag = diary.state.dag
    for node in nodes:
        dag = dag.replace_node(node.name, node) if node.name in dag else dag.add_node(node)
    assert diary.propose("p", Changeset.between(diary.state.dag, dag), by, **options) == "p"
    return diary, "p"


def new_node(policy, by):
    return proposing(started(policy), by, spec("audit", cost=2))


def edit(policy, by):
    return proposing(started(policy), by, spec("report", "2", cost=2).after("solve"))


def code_as_text(policy, by):
    audit = spec("audit")
    return proposing(started(policy), by, hx.NodeSpec("audit", code=replace(audit.code, module=TEXT_MODULE)))


def edit_of_a_queue(policy, by):
    return proposing(opened_queue(policy), by, spec("solve", "2", "tickets", each="tickets"))


def cancel(policy, by):
    return proposing(started(policy), by, steers=End())


def more_money(policy, by):
    if by != "lab":
        return proposing(started(policy), by, raises=Budget(cost=2))
    diary = started(policy, budget=2)
    diary.runs("solve")
    return diary, "r/budget-1"


def money_for_today(policy, by):
    if by != "lab":
        return proposing(opened_queue(policy), by, raises=Budget(cost=2))
    diary = started(policy, budget=2, per="day")
    diary.runs("solve")
    return diary, "r/budget-1"


def more_nodes(policy, by):
    diary = Diary(Dag.of(spec("solve")), policy, budget=Budget(nodes=1))
    diary.start(seats=SEATS, owner="dana", by="dana")
    return proposing(diary, by, raises=Budget(nodes=5))


def call(policy, by):
    """`by` says which option has the policy."""
    diary = started(policy, tool_policy=policy if by == "tool_policy" else None)
    diary.begins("solve")
    step = Step(diary.state, diary.now)
    id_ = open_tool_vote(step, REFUND)
    diary.state = step.state
    return diary, id_


TABLE = {
    # A new node that costs 2.
    (new_node,): """
        policy                  dana      lena      bot
        solo                    -         dana      dana
        pair                    lena      dana      dana|lena
        owners                  bot|lena  bot+dana  dana+lena
        committee               bot+lena  bot       lena
        autopilot               -         -         -
        Majority                bot+lena  bot       lena
        LogOdds|Human           lena      dana      dana|lena
        Human(above=1)          lena      dana      dana|lena
        Human(above=9)          -         -         -
        Quorum(1)               bot|lena  bot       lena
        Deadline                -         -         -
        Veto                    -         -         -
        Owners                  lena      -         lena
        Owners&Veto             lena      -         lena
        Owners|Veto             lena      -         lena
        Owners&Majority         bot+lena  bot       lena
        (Owners&Veto)|Majority  lena      -         lena
        Delegate(Owners)        bot|lena  -         lena
    """,
    # New code for a node, which costs no more than before.
    (edit,): """
        policy                  dana      lena      bot
        solo                    -         dana      dana
        pair                    lena      dana      dana|lena
        owners                  bot|lena  bot+dana  dana+lena
        committee               bot+lena  bot       lena
        autopilot               lena      dana      dana|lena
        Majority                bot+lena  bot       lena
        LogOdds|Human           lena      dana      dana|lena
        Human(above=1)          -         -         -
        Human(above=9)          -         -         -
        Quorum(1)               bot|lena  bot       lena
        Deadline                -         -         -
        Veto                    -         -         -
        Owners                  lena      -         lena
        Owners&Veto             lena      -         lena
        Owners|Veto             lena      -         lena
        Owners&Majority         bot+lena  bot       lena
        (Owners&Veto)|Majority  lena      -         lena
        Delegate(Owners)        bot|lena  -         lena
    """,
    # A new node as text. That of an agent needs a person under any policy.
    (code_as_text,): """
        policy                  dana      lena      bot
        solo                    -         dana      dana
        pair                    lena      dana      dana|lena
        owners                  bot|lena  bot+dana  dana+lena
        committee               bot+lena  bot       lena
        autopilot               -         -         dana|lena
        Majority                bot+lena  bot       lena
        LogOdds|Human           lena      dana      dana|lena
        Human(above=1)          -         -         dana|lena
        Human(above=9)          -         -         dana|lena
        Quorum(1)               bot|lena  bot       lena
        Deadline                -         -         dana|lena
        Veto                    -         -         dana|lena
        Owners                  lena      -         lena
        Owners&Veto             lena      -         lena
        Owners|Veto             lena      -         lena
        Owners&Majority         bot+lena  bot       lena
        (Owners&Veto)|Majority  lena      -         lena
        Delegate(Owners)        bot|lena  -         lena
    """,
    # New code for a queue. Where the owner decides, they also confirm their own.
    (edit_of_a_queue,): """
        policy                  dana      lena      bot
        solo                    dana      dana      dana
        pair                    lena      dana      dana|lena
        owners                  bot|lena  bot+dana  dana+lena
        committee               bot+lena  bot       lena
        autopilot               lena      dana      dana|lena
        Majority                bot+lena  bot       lena
        LogOdds|Human           lena      dana      dana|lena
        Human(above=1)          -         -         -
        Human(above=9)          -         -         -
        Quorum(1)               bot|lena  bot       lena
        Deadline                -         -         -
        Veto                    -         -         -
        Owners                  lena      -         lena
        Owners&Veto             lena      -         lena
        Owners|Veto             lena      -         lena
        Owners&Majority         bot+lena  bot       lena
        (Owners&Veto)|Majority  lena      -         lena
        Delegate(Owners)        bot|lena  -         lena
    """,
    # The end of a run touches no node, so it has no owner.
    (cancel,): """
        policy                  dana      lena  bot
        solo                    -         dana  dana
        pair                    lena      dana  dana|lena
        owners                  bot|lena  bot   lena
        committee               bot+lena  bot   lena
        autopilot               lena      dana  dana|lena
        Majority                bot+lena  bot   lena
        LogOdds|Human           lena      dana  dana|lena
        Human(above=1)          -         -     -
        Human(above=9)          -         -     -
        Quorum(1)               bot|lena  bot   lena
        Deadline                -         -     -
        Veto                    -         -     -
        Owners                  -         -     -
        Owners&Veto             -         -     -
        Owners|Veto             no        no    no
        Owners&Majority         bot+lena  bot   lena
        (Owners&Veto)|Majority  -         -     -
        Delegate(Owners)        -         -     -
    """,
    # A budget raised by 2, for a run or for a queue's day. Only a person's own request passes unasked.
    (
        more_money,
        money_for_today,
    ): """
        policy                  dana      lena  bot        lab
        solo                    -         dana  dana       dana
        pair                    lena      dana  dana|lena  dana|lena
        owners                  bot|lena  bot   lena       bot|lena
        committee               bot+lena  bot   lena       bot+lena
        autopilot               lena      dana  dana|lena  dana|lena
        Majority                bot+lena  bot   lena       bot+lena
        LogOdds|Human           lena      dana  dana|lena  dana|lena
        Human(above=1)          lena      dana  dana|lena  dana|lena
        Human(above=9)          -         -     dana|lena  dana|lena
        Quorum(1)               bot|lena  bot   lena       lena|bot+dana
        Deadline                -         -     dana|lena  dana|lena
        Veto                    -         -     dana|lena  dana|lena
        Owners                  -         -     dana|lena  dana|lena
        Owners&Veto             -         -     dana|lena  dana|lena
        Owners|Veto             no        no    dana|lena  dana|lena
        Owners&Majority         bot+lena  bot   lena       bot+lena
        (Owners&Veto)|Majority  -         -     lena       bot+lena
        Delegate(Owners)        -         -     dana|lena  dana|lena
    """,
    # A higher limit that is not one of money.
    (more_nodes,): """
        policy                  dana      lena  bot
        solo                    -         dana  dana
        pair                    lena      dana  dana|lena
        owners                  bot|lena  bot   lena
        committee               bot+lena  bot   lena
        autopilot               lena      dana  dana|lena
        Majority                bot+lena  bot   lena
        LogOdds|Human           lena      dana  dana|lena
        Human(above=1)          -         -     dana|lena
        Human(above=9)          -         -     dana|lena
        Quorum(1)               bot|lena  bot   lena
        Deadline                -         -     dana|lena
        Veto                    -         -     dana|lena
        Owners                  -         -     dana|lena
        Owners&Veto             -         -     dana|lena
        Owners|Veto             no        no    dana|lena
        Owners&Majority         bot+lena  bot   lena
        (Owners&Veto)|Majority  -         -     lena
        Delegate(Owners)        -         -     dana|lena
    """,
    # The call of a tool. The columns say which option has the policy. It never passes unasked.
    (call,): """
        policy                  policy     tool_policy
        solo                    dana       dana
        pair                    dana|lena  dana|lena
        owners                  dana|lena  bot+dana|dana+lena
        committee               dana|lena  bot+lena
        autopilot               dana|lena  dana|lena
        Majority                dana|lena  bot+lena
        LogOdds|Human           dana|lena  dana|lena
        Human(above=1)          dana|lena  dana|lena
        Human(above=9)          dana|lena  dana|lena
        Quorum(1)               dana|lena  lena|bot+dana
        Deadline                dana|lena  dana|lena
        Veto                    dana|lena  dana|lena
        Owners                  dana|lena  lena
        Owners&Veto             dana|lena  lena
        Owners|Veto             dana|lena  lena
        Owners&Majority         dana|lena  bot+lena
        (Owners&Veto)|Majority  dana|lena  lena
        Delegate(Owners)        dana|lena  bot|lena
    """,
}


def passes(kind, policy, by, voters):
    diary, id_ = kind(policy, by)
    for voter in voters:
        if diary.state.proposals[id_].state == "OPEN":
            assert needed_for(diary.state, diary.state.proposals[id_]).names, "nobody is asked"
            diary.vote(id_, voter)
    return diary.state.proposals[id_].state in ("APPROVED", "APPLIED")


def who_agrees(kind, policy, by):
    names = [seat.id for seat in SEATS]
    smallest = []
    for size in range(len(names) + 1):
        for voters in combinations(names, size):
            if not any(set(group) <= set(voters) for group in smallest) and passes(kind, policy, by, voters):
                smallest.append(voters)
    return "|".join("+".join(group) or "-" for group in smallest) or "no"


def rows_of(text):
    (_, *proposers), *rows = (line.split() for line in text.strip().splitlines())
    return {policy: dict(zip(proposers, cells, strict=True)) for policy, *cells in rows}


EXPECTED = {kind: rows_of(text) for kinds, text in TABLE.items() for kind in kinds}


@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("kind", EXPECTED)
def test_who_has_to_agree(kind, policy):
    expected = EXPECTED[kind][policy]
    assert {by: who_agrees(kind, POLICIES[policy], by) for by in expected} == expected


@pytest.mark.parametrize("policy", POLICIES)
def test_a_test_is_funded_only_by_somebody_who_could_raise_the_budget_alone(policy):
    diary, id_ = edit_of_a_queue(POLICIES[policy], "bot")
    funds = {seat.id for seat in SEATS if may_fund(diary.state, id_, seat.id, 2)}
    assert funds == {by for by, voters in EXPECTED[money_for_today][policy].items() if voters == "-"}


@pytest.mark.parametrize(
    ("policy", "votes", "state"),
    [
        (OWNERS, {"bot": "reject"}, "OPEN"),
        (OWNERS, {"lena": "reject"}, "REJECTED"),
        (OWNERS, {"lena": "abstain", "dana": "approve"}, "APPLIED"),
        (OWNERS & hx.Deadline(60), {}, "EXPIRED"),
        (OWNERS & hx.Deadline(60, otherwise="approve"), {}, "OPEN"),
        (hx.HumanApproval() & hx.Deadline(60, otherwise="approve"), {}, "APPLIED"),
        (hx.Veto("bot"), {"bot": "reject"}, "REJECTED"),
        (hx.Quorum(voters=2), {"dana": "approve", "lena": "reject", "bot": "approve"}, "REJECTED"),
    ],
)
def test_without_an_opinion_only_the_yes_of_a_person_gives_the_lab_more_money(policy, votes, state):
    diary, id_ = more_money(policy, "lab")
    for voter, choice in votes.items():
        assert diary.vote(id_, voter, choice) is True
    diary.tick(100)
    diary.crash()
    assert diary.state.proposals[id_].state == state
    assert diary.state.budget.cost == (4 if state == "APPLIED" else 2)


@pytest.mark.parametrize("policy", [OWNERS, OWNERS & hx.Veto("dana")])
def test_a_request_that_an_earlier_release_has_let_pass_still_tallies_so(policy):
    diary, id_ = more_money(policy, "lab")
    request = diary.state.proposals[id_]
    as_stored = replace(request, electorate=replace(request.electorate, needs_yes=False))
    assert as_stored.tally(policy, diary.now).opinion.verdict in (Verdict.YES, Verdict.NONE)
