"""Why nothing happens in an open study."""

from __future__ import annotations

from hexdag_lab.core.machine.state import RunState

from .evolve_studies import study_of
from .experiments import CONTROL_FAILED, barred, halted

LONGEST = 300  #: characters of one agent's reason


def why_idle(state: RunState) -> str:
    """Return why a study's experiments wait, or none of its agents can work; "" if one can, or an experiment runs."""
    study = study_of(state)
    if study.running and state.lookahead and not state.slots:  # only a shared cluster takes tasks without workers
        return "experiments wait, because no worker of the cluster takes them; start one with `hexdag-lab worker`"
    for key in study.running.values():
        if key in study.outages:
            return f"experiments wait until this is fixed: {study.outages[key][:LONGEST]}"
    if study.ended or study.queue:
        return ""
    reasons = {name: _why_not(state, name) for name in study.terms.agents}
    if not all(reasons.values()):
        return ""
    return "; ".join(f"{name}: {why[:LONGEST]}" for name, why in reasons.items())


def _why_not(state: RunState, agent: str) -> str:
    study = study_of(state)
    if barred(state, agent) is not None:
        return "it may no longer experiment"
    if halted(state, agent) is not None:
        return CONTROL_FAILED
    if agent in study.finished:
        return study.errors.get(agent, "it is done")
    return study.paused.get(agent, "")
