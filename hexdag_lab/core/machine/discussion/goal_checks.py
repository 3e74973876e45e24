"""Decides what `done_when` is asked about, and what follows from its answers.

No event says that a check has begun. It is due while the state lacks its answer, so a new leader simply asks again.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

from hexdag_lab.core.base.canon import hash_of
from hexdag_lab.core.base.wording import first_few, shortened
from hexdag_lab.core.dag.answer import GOAL_TASK
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.answers import computes
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.goal_check import RESULT, RESULTS, GoalCheck
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.proposals.turn import MAX_MESSAGE, MAX_REPAIRS
from hexdag_lab.core.runs.run import NodeRecord, NodeState, RunStatus

MAX_NAMED = 6  #: nodes in a reason


def _finished_nodes(state: RunState) -> dict[str, NodeRecord]:
    return {name: rec for name, rec in sorted(state.nodes.items()) if rec.state is NodeState.SUCCEEDED}


def _last_nodes(state: RunState) -> list[str]:
    """The nodes that no other depends on. Clean-up does not count."""
    work = {name for name in state.dag if name not in state.cleanups}
    return sorted(name for name in work if work.isdisjoint(state.dag.dependents(name)))


def _nodes_asked_for(state: RunState, parameter: str) -> list[str]:
    # These two words come first, or a planner could divert the check by giving a task such a title.
    if parameter == RESULTS:
        return list(_finished_nodes(state))
    if parameter == RESULT:
        return _last_nodes(state)
    return [parameter] if parameter in state.dag else []


def nodes_by_parameter(state: RunState) -> dict[str, list[str]]:
    """Return the finished nodes whose results each parameter of `done_when` asks for."""
    done_when = state.discussion.done_when
    if done_when is None:
        return {}
    finished = _finished_nodes(state)
    return {
        parameter: [name for name in _nodes_asked_for(state, parameter) if name in finished]
        for parameter in done_when.parameters
    }


def answer_for(state: RunState, met: bool | None, reason: str = "", *, is_postponed: bool = False) -> GoalCheck:
    """Return an answer about the present results of a run."""
    finished = _finished_nodes(state).items()
    # A large result has no digest until it is stored, which may be after its check.
    contents = [(name, (rec.result and rec.result.sha256) or rec.fence) for name, rec in finished]
    results = hash_of((contents, list(nodes_by_parameter(state).values()))).hex()
    attempts = hash_of([(name, rec.fence) for name, rec in finished]).hex()
    return GoalCheck(met, reason, state.version, results=results, attempts=attempts, is_postponed=is_postponed)


def _earlier_answer(state: RunState) -> GoalCheck | None:
    """The latest answer about the present results. One that was postponed counts only until the run rests."""
    present = answer_for(state, None)
    for seq, check in reversed(state.discussion.checks):
        has_same_attempts = (check.version, check.attempts) == (present.version, present.attempts)
        if has_same_attempts or check.results == present.results:
            is_outdated = check.is_postponed and seq < state.discussion.rested_at
            return None if is_outdated else check
    return None


def _answer_without_call(state: RunState) -> GoalCheck | None:
    """The answer if a result that `done_when` needs is missing; None if it can be called."""
    done_when = state.discussion.done_when
    assert done_when is not None
    for parameter, names in nodes_by_parameter(state).items():
        if parameter == RESULTS:
            continue
        skipped = [name for name in _nodes_asked_for(state, parameter) if state.nodes[name].state is NodeState.SKIPPED]
        if skipped and state.dry_run is not None:  # no repair would help
            return answer_for(state, None, f"this dry run has skipped {first_few(skipped, MAX_NAMED)}")
        if len(names) > 1:
            return answer_for(state, False, f"the graph must end in one node, not in {first_few(names, MAX_NAMED)}")
        if not names and parameter not in done_when.optional:
            node = "a last node" if parameter == RESULT else f"a node called {parameter}"
            return answer_for(state, False, f"there is no result of {node}")
    return None


def needs_call(state: RunState) -> bool:
    """Whether only a call of `done_when` can tell if the present results meet the goal."""
    return state.discussion.done_when is not None and not (_answer_without_call(state) or _earlier_answer(state))


def follow_goal(step: Step) -> bool:
    """Go on with the check of a run that would succeed now. Returns whether it has to stay awake for that."""
    state = step.state
    check = _answer_without_call(state) or _earlier_answer(state)
    if check is None:
        return True
    check = replace(check, version=state.version)
    if str(check) != str(state.discussion.goal_check):  # such as after a repair that has changed no result
        step.emit(ev.GoalChecked, check=check)
    return check.met is False and (_ask_to_meet_goal(step) or bool(due_note(step.state)))


def _ask_to_meet_goal(step: Step) -> bool:
    """Give the planners one turn for the latest check, up to `MAX_REPAIRS` each. Returns whether any has begun."""
    discussion = step.state.discussion
    checked_at, check = discussion.checks[-1]
    told_at = max((turn.id for turn in discussion.turns if turn.occasion == "message"), default=0)
    earlier = [turn for turn in discussion.turns if turn.occasion == "unmet"]
    if checked_at < discussion.rested_at or any(turn.id > checked_at for turn in earlier):
        return False
    counts = Counter(turn.agent for turn in earlier if turn.id > told_at)
    planners = sorted(seat.id for seat in step.state.seats.values() if seat.plans and seat.replies is not None)
    names = [name for name in planners if counts[name] < MAX_REPAIRS]
    is_about_results = _answer_without_call(step.state) is None  # a task cannot mend the shape of the graph
    for name in names:
        step.emit(ev.TurnBegan, agent=name, occasion="unmet", text=check.reason, briefs_tasks=is_about_results)
    return bool(names)


def due_note(state: RunState) -> str:
    """Return the note that tells the task `answer` why the goal is not met; empty if none is due."""
    is_idle = state.status is RunStatus.RUNNING and not (state.left or state.open)
    if state.discussion.done_when is None or not is_idle or not _answers_for_goal(state):
        return ""
    earlier_notes = [proposal for proposal in state.proposals.values() if proposal.is_goal_note]
    if len(earlier_notes) >= MAX_REPAIRS or any(note.state is not ProposalState.APPLIED for note in earlier_notes):
        return ""
    # The check must not undo what a person has done to a run at rest, and new data must not call a model.
    latest_change = state.proposals.get(state.versions[-1].proposal or "")
    is_agents_own = latest_change is not None and (latest_change.is_answer or latest_change.is_goal_note)
    if state.discussion.rested_at and not is_agents_own:
        return ""
    check = _answer_without_call(state) or _earlier_answer(state)
    if check is None or check.met is not False:
        return ""
    return shortened(f"The result does not meet the goal: {check.reason or 'its check says no'}", MAX_MESSAGE)


def _answers_for_goal(state: RunState) -> bool:
    """Whether the task `answer` has given a result, and no planner could do anything about the goal."""
    if GOAL_TASK not in state.dag or any(seat.plans for seat in state.seats.values()):
        return False
    record = state.nodes[GOAL_TASK]
    return record.state is NodeState.SUCCEEDED and not record.set_by and computes(state, state.dag.nodes[GOAL_TASK])


def record_check(step: Step, m: ms.RecordGoalCheck) -> None:
    is_wanted = step.state.discussion.done_when is not None and not step.state.resting
    if is_wanted and m.done_when == step.state.discussion.done_when:
        step.emit(ev.GoalChecked, check=m.check)
    step.reply(is_wanted)


def has_check_failed(state: RunState) -> bool:
    """Whether `done_when` was called on the present results, and has raised, hung, or returned nothing usable."""
    check = state.discussion.goal_check
    if check is None or check.met is not None or check.is_score:
        return False
    is_present = check.version == state.version and not state.left
    return is_present and _answer_without_call(state) is None


def can_reopen_check(state: RunState) -> bool:
    return state.status is RunStatus.SUCCEEDED and not state.finished and has_check_failed(state)


def reopen_check(step: Step, m: ms.ReopenGoalCheck) -> None:
    if can_reopen_check(step.state):
        step.emit(ev.GoalCheckReopened, by=m.by)
    step.reply(True)
