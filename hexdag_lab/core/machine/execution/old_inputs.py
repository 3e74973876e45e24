"""Pruning the inputs that only old versions of a run have, such as yesterday's table.

Unlike a result, an input cannot be computed again. So whatever would bring one back is refused.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.runs.pinned import SETTINGS
from hexdag_lab.core.runs.value import ValueRef

from .pruning import PRUNED, Prunable, prunable_among


def prunable_old_inputs(state: RunState, keep: int, limit: int | None = None) -> Prunable:
    """Return the large inputs that neither the latest `keep` versions nor open work have, up to `limit` blobs."""
    needed = {value.sha256 for value in _needed_inputs(state, keep)}
    all_inputs = [value for version in state.versions for value in version.inputs.values()]
    all_inputs += [value for each in state.proposals.values() for value in each.changeset.inputs.values() if value]
    return prunable_among(state, [value for value in all_inputs if value.sha256 not in needed], limit)


def _needed_inputs(state: RunState, keep: int) -> Iterator[ValueRef]:
    cases = () if state.queue is None else queue_of(state).cases.values()
    versions_of_cases = {case.version for case in cases if case.is_open}
    for version in state.versions:
        is_kept = version.number > state.version - keep
        if is_kept or version.number in versions_of_cases or _has_running_attempt(state, version):
            yield from version.inputs.values()
        elif SETTINGS in version.inputs:  # they belong to the version's code
            yield version.inputs[SETTINGS]
    for proposal in state.open_proposals():
        yield from filter(None, proposal.changeset.inputs.values())


def _has_running_attempt(state: RunState, version: Version) -> bool:
    attempts = ((state.nodes.get(name), then) for name, then in version.nodes.items() if then.submitted)
    return any(now is not None and now.submitted and now.fence == then.fence for now, then in attempts)


def restored_inputs(state: RunState, inputs: Mapping[str, ValueRef], action: str) -> FrozenDict[ValueRef]:
    """Return earlier inputs for a revert or a fork. A pruned one is back if the run has got the same value again.

    Raises:
        Refused: If one is gone. `action` is what the message calls impossible, such as "go back to v2".
    """
    stored = {each.sha256: each for version in state.versions for each in version.inputs.values() if each.blobs}
    restored = {name: stored.get(each.sha256, each) if each.where == PRUNED else each for name, each in inputs.items()}
    if gone := [name for name, value in restored.items() if value.where == PRUNED]:
        text = f"run {state.run} cannot {action}: its data for {listed(sorted(gone))} were pruned"
        fix = "choose a later version, or give the data again, as in run.fork(version=…, inputs={…})"
        raise Refused(text, rule="pruned-input", fix=fix)
    return FrozenDict(restored)
