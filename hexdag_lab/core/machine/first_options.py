"""A run that a question has started had no call with options. It takes them once, from the first `lab.live`.

Later options need a proposal, so its owner cannot drop a policy this way: see `proposals.run_options`.
"""

from __future__ import annotations

from hexdag_lab.core.votes.policies.people import PersonForRisk

from . import events as ev
from . import messages as ms
from .discussion import turns
from .step import Step


def set_options(step: Step, m: ms.SetOptions) -> None:
    state = step.state
    if not state.awaits_options or m.by != state.owner or state.finished:
        return step.reply(False)
    policy = m.policy or state.policy
    if isinstance(state.policy, PersonForRisk) and not isinstance(policy, PersonForRisk):  # the catalog needs it
        policy = PersonForRisk(policy)
    step.emit(
        ev.OptionsSet, by=m.by, policy=policy, tool_policy=m.tool_policy, schedule=m.schedule, budget=m.budget,
        goal=m.goal, done_when=m.done_when,
    )  # fmt: skip
    turns.ask_for_plans(step)
    return step.reply(True)
