"""Sentences about the check of a run's goal."""

from __future__ import annotations

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import first_few, shortened
from hexdag_lab.core.machine.discussion.goal_checks import has_check_failed, nodes_by_parameter
from hexdag_lab.core.machine.discussion.turns import planners
from hexdag_lab.core.machine.execution.attempts import awaits_goal_check
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.goal_check import RESULT, GoalCheck
from hexdag_lab.core.runs.run import RunStatus

from .outdated import outdated
from .turns import turn_outcome

MAX_QUOTED = 400  #: characters of a check in a sentence
MAX_NAMED = 3  #: stale nodes in the header


def describe_check(check: GoalCheck) -> str:
    return safe_line(shortened(" ".join(str(check).split()), MAX_QUOTED))


def check_line(state: RunState) -> str:
    """What a run's header says after "The goal is"; empty without `done_when`."""
    done_when = state.discussion.done_when
    if done_when is None:
        return ""
    if awaits_goal_check(state):
        return f"being checked in v{state.version}, by {done_when.name}()"
    if (check := state.discussion.goal_check) is None:
        return f"not checked yet; {done_when.name}() checks it when the work is done"
    if check.version != state.version:
        return f"not checked in v{state.version}; it was {describe_check(check)}"
    if stale_nodes := stale_in_check(state):
        return f"{describe_check(check)} (stale: {first_few(stale_nodes, MAX_NAMED)})"
    return describe_check(check)


def stale_in_check(state: RunState) -> list[str]:
    """Return the outdated nodes whose results `done_when` has seen. Its answer may change when they run again."""
    outdated_nodes = outdated(state) if present_check(state) else {}
    if not outdated_nodes:
        return []
    seen_nodes = {name for names in nodes_by_parameter(state).values() for name in names}
    return sorted(seen_nodes & outdated_nodes.keys())


def present_check(state: RunState) -> GoalCheck | None:
    """Return the latest answer of `done_when`, unless the run has changed since."""
    check = state.discussion.goal_check
    if check is None or check.version != state.version or state.left or awaits_goal_check(state):
        return None
    return check


def has_missed_goal(state: RunState) -> bool:
    """Whether `done_when` has said no to the present results, and no change is on its way that might mend them."""
    check = present_check(state)
    is_repair_open = state.discussion.open or any(proposal.changes_graph for proposal in state.open_proposals())
    return check is not None and check.met is False and not is_repair_open


def is_success(state: RunState) -> bool:
    return state.status is RunStatus.SUCCEEDED and not has_missed_goal(state) and not has_check_failed(state)


def unmet_goal(state: RunState) -> list[str]:
    """What to say of a run whose present version does not meet its goal, or could not be checked."""
    check = present_check(state)
    if check is None or check.met:
        return []
    text = f"the goal is {describe_check(check).rstrip('.')}"
    if len(last_nodes := nodes_by_parameter(state).get(RESULT, [])) > 1:
        text += f" (in place of `{RESULT}`, the parameter of done_when can name one node, such as `{last_nodes[0]}`)"
    if check.met is False and (names := planners(state)) and state.resting and not state.finished:
        text = "; ".join([text, *_failed_repairs(state)])
        return [f"{text}. To go on, change the graph, or tell {names[0]} what to do"]
    if check.is_postponed:
        return [f"{text}. It is checked again by the next wait(), and after run.raise_budget(…)"]
    return [text]


def _failed_repairs(state: RunState) -> list[str]:
    """Say what became of each planner's answer to the latest check, such as a repair that the budget did not cover."""
    checked_at, _ = state.discussion.checks[-1]
    turns = [turn for turn in state.discussion.turns if turn.id > checked_at]
    asked = {turn.agent for turn in turns if turn.occasion == "unmet"}
    latest = {turn.agent: turn for turn in turns if turn.agent in asked}
    return [turn_outcome(state, turn).rstrip(".") for turn in latest.values()]
