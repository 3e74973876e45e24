"""What the options of `Lab.live` mean for a run that exists already."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.options import exact
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.votes.policies.custom import named, own_parts
from hexdag_lab.core.votes.policies.presets import policy_of, tool_policy_of
from hexdag_lab.core.votes.policy import Policy
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.done_when import digest_of_check, ship_done_when
from hexdag_lab.lab.inputs import check_start, checked_goal


def apply_options(connection: Connection, run_id: str, options: Mapping[str, Any]) -> list[str]:
    """Give a run the options that it can still take, and return warnings about the rest."""
    state = connection.feed(run_id).state
    if state.awaits_options and _give_first_options(connection, run_id, options):
        return []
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
    if ignored:
        remarks.append(_describe_ignored(state, ignored))
    return remarks


def _give_first_options(connection: Connection, run_id: str, options: Mapping[str, Any]) -> bool:
    """Give all options to a run that a question has started. Return whether it has taken them."""
    shipping, schedule, budget = connection.shipping, options.get("schedule", "ready"), options.get("budget")
    if unknown := options.keys() - {"inputs", "policy", "tool_policy", "schedule", "budget", "goal", "done_when"}:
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


def _differs(state: RunState, name: str, value: Any) -> bool:
    """Whether the option `name=value` asks for something other than the run has."""
    match name:
        case "inputs":
            return False
        case "schedule":
            return bool(value != state.schedule)
        case "goal":
            return checked_goal(value) != state.discussion.goal
        case "done_when":
            stored = state.discussion.done_when
            return stored is None or digest_of_check(value) != stored.digest
        case "policy":
            return not _is_same_policy(policy_of(value), state.policy)
        case "tool_policy":
            return not _is_same_policy(tool_policy_of(value), state.tool_policy)
        case "budget":
            budget = _as_budget(value)
            limits = state.budget or Budget()
            if state.day is not None:  # without the increases for today
                limits = replace(limits, cost=state.day.cost)
            return limits not in (budget, _with_raises(state, budget))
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


def _with_raises(state: RunState, budget: Budget) -> Budget:
    """Return `budget` plus the approved raises, since the cell that started the run still has its first budget."""
    for proposal in state.proposals.values():
        if proposal.raises is not None and proposal.state is ProposalState.APPLIED:
            increase = proposal.raises
            if state.day is not None and not increase.per:
                increase = replace(increase, cost=None)
            budget = budget.plus(increase)
    return budget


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
