"""Warns of the work that goes on with an earlier version of an agent that was added again."""

from __future__ import annotations

import warnings

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.machine.execution.replaced_agents import cases_with_old_agent, nodes_with_old_agent
from hexdag_lab.core.machine.state import RunState


def warn_of_old_attempts(state: RunState, agent: str) -> None:
    """Name the attempts that have begun with other tools, code or settings than an agent has now."""
    if text := _describe_old_attempts(state, agent):
        warnings.warn_explicit(text, UserWarning, f"the agent {agent}", 0)


def _describe_old_attempts(state: RunState, agent: str) -> str:
    if keys := cases_with_old_agent(state, agent):
        text = f"the queue {state.run} has begun {listed(keys, most=8)} with the earlier {agent}"
        return f"{text}. A case changes to the new one at its next call of a tool or a model"
    names = nodes_with_old_agent(state, agent)
    if not names:
        return ""
    text = f"{state.run} has begun {listed(names, most=8)} with the earlier {agent}"
    fix = f"To start again with the new one, call run.cancel().wait() and run.retry() on lab.attach({state.run!r})"
    return f"{text}, whose tools and code stay in use until the attempt ends. {fix}"
