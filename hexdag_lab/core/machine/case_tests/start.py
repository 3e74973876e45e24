"""Decides a person's request for a test: its cases, and its limit."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from fractions import Fraction
from hashlib import sha256
from itertools import chain, islice

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.evidence.case_rule import MAX_RUNS, tally_case
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals import signatures
from hexdag_lab.core.machine.queues.state import QueueState
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.trials.trials import refusal_to_try
from hexdag_lab.core.proposals.tool_call import call_id
from hexdag_lab.core.runs.case_runs import CaseRole
from hexdag_lab.core.runs.cases import CaseRecord
from hexdag_lab.core.runs.model_calls import FREE

from .jobs import end_job, stop_needless
from .results import criteria_of, test_of, why_outdated
from .state import PastCase, PastCaseTest

MIN_LIMIT = Fraction(5)  #: dollars, since the proposal may bring the queue's first model, or a more expensive one
MAX_VOTED = 30  #: cases that join a test because a call of theirs had a vote
MAX_SEARCHED = 1000  #: of the latest calls, among which those are found


def start_test(step: Step, m: ms.TryOut) -> None:
    """Asking again adds the cases that are missing, and repeats those that were not checked, or have a new rating."""
    state = step.state
    if state.queue is None:
        return step.reply(Refused(f"{state.run} is a run, and has no past cases", rule="queue", fix="use p.try_out()"))
    if m.cases is None or m.cases < 0 or (m.budget or FREE) < 0 or m.plan is not None or not m.sample:
        return step.reply(Refused("cases and budget must be 0 or more", rule="queue", fix="use p.test(cases=30)"))
    if refused := refusal_to_try(state, m, step.at) or signatures.why_invalid(state, m, step.at):
        return step.reply(refused)
    stop_needless(step)
    test = _valid_test(state, m.proposal)
    roles = choose_cases(state, m.proposal, m.cases)
    if not roles:
        text = f"queue {state.run} has no past case to test {m.proposal} on"
        return step.reply(Refused(text, rule="nothing-to-try", fix="test it when some cases are done, with cases=30"))
    wanted = ((key, role, criteria_of(state, key)) for key, role in roles.items())
    chosen = tuple((key, role, criteria) for key, role, criteria in wanted if _has_to_run(test, key, criteria))
    has_new_budget = test is not None and test.is_running and m.budget not in (None, test.budget)
    if not chosen and not has_new_budget:
        return step.reply(True)
    if test is not None and test.job is not None and any(key in test.job.keys for key, _, _ in chosen):
        end_job(step, m.proposal)  # it would grade these cases by the old criteria
    limit = _default_limit(state, roles) if m.budget is None else m.budget
    asked = {"proposal": m.proposal, "by": m.by, "cases": m.cases, "budget": m.budget, "via": m.via, "proof": m.proof}
    step.emit(ev.CaseTestStarted, **asked, chosen=chosen, limit=limit)
    return step.reply(True)


def _valid_test(state: RunState, proposal: str) -> PastCaseTest | None:
    test = test_of(state, proposal)
    return None if test is None or why_outdated(state, test) else test


def choose_cases(state: RunState, proposal: str, count: int) -> dict[str, CaseRole]:
    """Return the rated cases, those that a test has already, and others until `count` are unrated.

    A revision may be fitted to the cases of its earlier tests, so these are drawn last. Those that were broken
    are always included. So are cases with a vote that the proposal may take away, since a draw would miss rare ones."""
    queue = queue_of(state)
    roles: dict[str, CaseRole] = {key: rating.value for key, rating in queue.ratings.items()}
    earlier = list(_cases_of_earlier_revisions(state, proposal))
    shown = {case.key for case in earlier}
    shown.update(state.proposals[proposal].shown_cases)
    known = {case.key for case in earlier if tally_case(case.to_comparison()).status == "broken"}
    if (test := _valid_test(state, proposal)) is not None:
        known.update(test.cases)
        shown.update(key for key, case in test.cases.items() if case.role == "shown")
    unrated = sorted(known - roles.keys())
    keys = sorted(_shuffled_keys(state), key=shown.__contains__)
    others: Iterator[str] = (
        key for key in keys if key not in roles and key not in known and _was_handled(queue.case(key))
    )
    others = _one_of_each_group(queue, others, taken=unrated)
    unrated += islice(others, min(max(0, count - len(unrated)), queue.total))
    for key in unrated:
        roles[key] = "shown" if key in shown else "drawn"
    for key in _cases_with_votes(state, proposal)[: min(count, MAX_VOTED)]:
        roles.setdefault(key, "shown")  # it is not drawn by chance, so it stays out of the verdict
    return roles


def _one_of_each_group(queue: QueueState, keys: Iterable[str], *, taken: Iterable[str]) -> Iterator[str]:
    """Yields at most one key for each group not yet `taken`: a group's cases are alike, and not independent."""
    groups = {case.group for case in map(queue.case, taken) if case is not None}
    for case in filter(None, map(queue.case, keys)):
        if not case.group or case.group not in groups:
            groups.add(case.group)
            yield case.key


def _cases_with_votes(state: RunState, proposal: str) -> list[str]:
    """Return the done cases with a vote on a tool whose `approve=` a proposal touches, the latest first."""
    tools = {change.tool for change in state.proposals[proposal].approval_changes}
    if not tools:
        return []
    numbers = range(state.tools.opened, 0, -1)[:MAX_SEARCHED]
    votes = filter(None, (state.proposals.get(call_id(state.run, number)) for number in numbers))
    keys = dict.fromkeys(str(vote.call.item) for vote in votes if vote.call is not None and vote.call.name in tools)
    return [key for key in keys if _was_handled(queue_of(state).case(key))]


def cases_to_run(state: RunState, proposal: str, count: int) -> dict[str, CaseRole]:
    """Return the chosen cases that have no valid result yet."""
    test = _valid_test(state, proposal)
    roles = choose_cases(state, proposal, count)
    return {key: role for key, role in roles.items() if _has_to_run(test, key, criteria_of(state, key))}


def _shuffled_keys(state: RunState) -> list[str]:
    """The keys of all cases in a random order, fixed for each version so that its tests can share runs."""
    seed = state.versions[-1].at
    keys = chain.from_iterable(queue_of(state).arrivals)
    return sorted(keys, key=lambda key: sha256(ascii((seed, key)).encode()).digest())


def _cases_of_earlier_revisions(state: RunState, id_: str) -> Iterator[PastCase]:
    proposal = state.proposals.get(id_)
    while proposal is not None and (earlier := state.proposals.get(proposal.in_reply_to or "")) is not None:
        if (test := test_of(state, earlier.id)) is not None:
            yield from test.cases.values()
        proposal = earlier


def _was_handled(case: CaseRecord | None) -> bool:
    """Whether a case is done and has really run, unlike one that was added as done, or a received message."""
    return case is not None and case.state == "done" and case.leases > 0


def _has_to_run(test: PastCaseTest | None, key: str, criteria: str) -> bool:
    if test is None or key not in test.cases or test.cases[key].criteria != criteria:
        return True
    return not test.is_running and tally_case(test.cases[key].to_comparison(test.why)).status == "not_checked"


def _default_limit(state: RunState, keys: Iterable[str]) -> Fraction:
    """Enough for all runs of both sides, at the recorded prices."""
    price = sum((case.cost for case in filter(None, map(queue_of(state).case, keys))), FREE)
    return max(MIN_LIMIT, 2 * MAX_RUNS * price)
