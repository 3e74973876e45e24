"""What the options of `Lab.live` mean for a run that exists already."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.answer import GOAL_TASK
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.options import exact
from hexdag_lab.core.dag.tasks import task, task_of
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.discussion.turns import planners
from hexdag_lab.core.machine.proposals import run_options
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.rules import NewRules
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.votes.policies.custom import named, own_parts
from hexdag_lab.core.votes.policies.people import PersonForRisk
from hexdag_lab.core.votes.policies.presets import policy_of, tool_policy_of
from hexdag_lab.core.votes.policies.tool_vote import ToolVote
from hexdag_lab.core.votes.policy import Policy
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.done_when import ship_done_when
from hexdag_lab.lab.inputs import check_start, checked_goal
from hexdag_lab.lab.proposal import ProposalHandle, submit

from .live_graph import edit_status


def apply_options(connection: Connection, run_id: str, options: Mapping[str, Any]) -> list[str]:
    """Give a run the options that it can still take, or propose them, and return warnings about the rest."""
    state = connection.feed(run_id).state
    if state.awaits_options and _give_first_options(connection, run_id, options):
        return []
    options = {**options, "done_when": ship_done_when(connection.shipping, options.get("done_when"))}
    ignored = [name for name, value in options.items() if value is not None and _differs(state, name, value)]
    remarks = []
    if "tool_policy" in ignored and (policy := tool_policy_of(options["tool_policy"])) is not None:
        message = ms.SetToolPolicy(time.time(), connection.owner.id, connection.shipping.policy(policy))
        if connection.command(run_id, message):
            ignored.remove("tool_policy")
            if any(proposal.call is not None for proposal in state.open_proposals()):
                remarks.append(
                    f"tool_policy= decides the later calls of run {run_id}. "
                    f"Those that wait already keep their policy, so {state.owner} can decide them in lab.inbox()"
                )
    if "budget" in ignored and (increase := _increase_for_queue(state)) is not None:
        ignored.remove("budget")
        if increase:
            call = f"lab.queue({run_id!r}).raise_budget({', '.join(increase)})"
            remarks.append(f"budget= can only lower the limits of queue {run_id}. To raise them, call {call}")
    if state.queue is None and not state.finished:
        remarks += _propose_options(connection, run_id, options)
        ignored = [name for name in ignored if name not in _PROPOSED]
    if ignored:
        remarks.append(_describe_ignored(state, ignored))
    return remarks


def _propose_options(connection: Connection, run_id: str, options: Mapping[str, Any]) -> list[str]:
    """Propose the options that differ from the run's, and return warnings about those that are not in force.

    An option that the call leaves out stays as it is, so that a bare `lab.live()` lifts no limit."""
    state, owner = connection.feed(run_id).state, connection.owner.id
    earlier = [proposal for proposal in state.proposals.values() if proposal.new_rules and proposal.by == owner]
    given = [name for name in _PROPOSED if options.get(name) is not None]
    values = {name: _PROPOSED[name](options[name]) for name in given if _differs(state, name, options[name])}
    remarks = []
    for name in sorted(values):
        latest = next((each for each in reversed(earlier) if getattr(each.new_rules, name) is not None), None)
        if latest is not None and _is_turned_down(latest) and _has_option(latest, name, values[name]):
            del values[name]  # *Run All* must not ask again
            advice = f"lab.attach({run_id!r}).proposal({latest.id!r}).propose_again() asks once more"
            remarks.append(f"{name}= is not in force, because {latest.id} is {latest.state}; {advice}")

    pending = next((proposal for proposal in earlier if not proposal.terminal), None)
    if pending is not None and not all(_has_option(pending, name, values.get(name)) for name in given):
        ProposalHandle(connection, run_id, pending.id).withdraw()
        pending = None
    if pending is None and values:
        rules = _as_rules(connection, state, values, keeps_tool_policy=options.get("tool_policy") is not None)
        handle = submit(connection, run_id, Changeset.on(state.dag), by=owner, reason=_REASON, steers=rules)
        pending = connection.feed(run_id).state.proposals[handle.id]
        if rules.goal is not None and pending.state is not ProposalState.REJECTED:
            _propose_goal_task(connection, state, rules.goal)
    if values and pending is not None and pending.state is not ProposalState.APPLIED:
        names = listed([f"{name}=" for name in sorted(values)])
        status = edit_status(connection.feed(run_id).state, pending)
        remarks.append(f"run {run_id} keeps its earlier {names} for now: {status}")
    return remarks


def _is_turned_down(proposal: Proposal) -> bool:
    return proposal.state is ProposalState.REJECTED and any(ballot.present for ballot in proposal.ballots)


def _has_option(proposal: Proposal, name: str, value: Any) -> bool:
    proposed = getattr(proposal.new_rules, name)
    if name == "policy" and proposed is not None and value is not None:
        return _is_same_policy(value, proposed)
    if name == "done_when" and proposed is not None and value is not None:
        return bool(proposed.digest == value.digest)  # its pickle may differ between sessions
    return bool(proposed == value)


def _as_rules(
    connection: Connection, state: RunState, values: Mapping[str, Any], *, keeps_tool_policy: bool
) -> NewRules:
    rules = NewRules(**values)
    if rules.policy is None:
        return rules
    rules = replace(rules, policy=connection.shipping.policy(rules.policy))
    # Without `tool_policy=`, who decides calls follows from the policy, as in a new run.
    for_calls = ToolVote.of(None, values["policy"]).policy
    is_implied = not keeps_tool_policy and state.tool_policy == ToolVote.of(None, state.policy).policy
    return replace(rules, tool_policy=for_calls) if is_implied and for_calls != state.tool_policy else rules


def _propose_goal_task(connection: Connection, state: RunState, goal: str) -> None:
    """Without a planner, the goal is the text of one task, which has to follow it."""
    old = task_of(state.dag.nodes[GOAL_TASK]) if GOAL_TASK in state.dag else None
    goals = {state.discussion.goal, *(each.new_rules.goal for each in state.proposals.values() if each.new_rules)}
    if old is None or old.text == goal or old.text not in goals or planners(state):
        return
    new = task(old.agent, goal, name=GOAL_TASK)
    change = Changeset.on(state.dag).replace_node(GOAL_TASK, new, running="restart", finished="rerun")
    submit(connection, state.run, connection.shipping.changeset(change), by=None, reason="the goal has changed")


def _give_first_options(connection: Connection, run_id: str, options: Mapping[str, Any]) -> bool:
    """Give all options to a run that a question has started. Return whether it has taken them."""
    shipping, schedule, budget = connection.shipping, options.get("schedule", "ready"), options.get("budget")
    if unknown := options.keys() - {
        "inputs",
        "policy",
        "tool_policy",
        "schedule",
        "budget",
        "goal",
        "done_when",
        "allow",
    }:
        raise TypeError(f"live got an unexpected keyword argument {min(unknown)!r}")
    check_start(Dag.of(), {}, schedule, ())
    policy, tool_policy = options.get("policy"), tool_policy_of(options.get("tool_policy"))
    message = ms.SetOptions(
        time.time(),
        connection.owner.id,
        policy=None if policy is None else shipping.policy(policy_of(policy)),
        tool_policy=None if tool_policy is None else shipping.policy(tool_policy),
        schedule=schedule,
        budget=None if budget is None else _as_budget(budget),
        goal=checked_goal(options.get("goal")),
        done_when=ship_done_when(shipping, options.get("done_when")),
    )
    return bool(connection.command(run_id, message))


def _as_budget(value: Any) -> Budget:
    return value if isinstance(value, Budget) else Budget(cost=exact(value, "budget"))


#: The options that a proposal can change, each with the function that checks its value.
_PROPOSED: dict[str, Callable[[Any], Any]] = {
    "goal": checked_goal, "budget": _as_budget, "policy": policy_of, "allow": tuple,
    "done_when": lambda shipped: shipped,
}  # fmt: skip
_REASON = "the arguments of lab.live have changed"


def _differs(state: RunState, name: str, value: Any) -> bool:
    """Whether the option `name=value` asks for something other than the run has."""
    match name:
        case "inputs":
            return False
        case "schedule":
            return bool(value != state.schedule)
        case "allow":
            return state.dry_run is not None and value != state.dry_run.allow
        case "goal":
            return checked_goal(value) != state.discussion.goal
        case "done_when":
            stored = state.discussion.done_when
            return stored is None or value.digest != stored.digest
        case "policy":
            given = policy_of(value)
            # A catalog with risky operations has wrapped the policy that the run was given.
            is_wrapped = isinstance(state.policy, PersonForRisk) and _is_same_policy(given, state.policy.policy)
            return not (is_wrapped or _is_same_policy(given, state.policy))
        case "tool_policy":
            return not _is_same_policy(tool_policy_of(value), state.tool_policy)
        case "budget":
            budget = _as_budget(value)
            limits = state.budget or Budget()
            if state.day is not None:  # without the increases for today
                limits = replace(limits, cost=state.day.cost)
            return limits not in (budget, run_options.with_raises(state, budget))
    return True


def _is_same_policy(given: Policy | None, stored: Policy) -> bool:
    """Whether two policies are equal. A user's own class counts by name, as its pickle may differ between sessions."""
    text = repr(stored)
    for own in own_parts(stored):
        text = text.replace(own.code, "")
    return given == stored or (given is not None and repr(named(given, lambda own: "")) == text)


def _increase_for_queue(state: RunState) -> list[str] | None:
    """Return the arguments of `raise_budget` that lead to a queue's `budget=`; None if it has other kinds of limits."""
    if state.queue is None or state.budget is None or (given := state.queue.terms.budget) is None:
        return None
    limits = state.budget if state.day is None else replace(state.budget, cost=state.day.cost)
    arguments = []
    for name in ("seconds", "cost", "nodes", "item"):
        old = getattr(limits, name)
        new = getattr(given, name)
        if old == new:
            continue
        if old is None or new is None or (new < old and name in ("seconds", "nodes")):
            return None
        if new > old:
            per = ', per="day"' if name == "cost" and given.per else ""
            arguments.append(f"{name}={float(new - old):.12g}{per}")
    return arguments if given.per == limits.per else None


def _describe_ignored(state: RunState, names: list[str]) -> str:
    options = listed([f"{name}=" for name in names])
    text = f"run {state.run} exists already, so it ignores {options}. "
    if "budget" in names and state.budget is not None:
        arguments = 'cost=…, per="day"' if state.day else "…"
        text += f"run.raise_budget({arguments}) adds to its limits. "
    if state.queue is not None and (rules := [name for name in names if name in ("policy", "tool_policy")]):
        if state.earlier_rules:
            text += f"Its rules were last changed by {state.earlier_rules[-1].proposal}. "
        call = f"lab.queue({state.run!r}).propose_rules({', '.join(f'{name}=…' for name in rules)})"
        return f"{text}To propose other rules, call {call}"
    if state.queue is not None:
        return f"{text}A queue with another name can have them; add the known cases to it with done=True"
    text += f"For a new run, call lab.attach({state.run!r}).unfollow(), and give lab.live another name"
    if state.steps.actors:
        text += f"; that run repeats the actions of {', '.join(state.steps.actors)}"
    return text
