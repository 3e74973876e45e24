"""A slow preview follows its result, and replaces a placeholder wherever that result has gone meanwhile."""

from __future__ import annotations

from dataclasses import replace

from ...base.frozen import FrozenDict
from ...base.persistent.overlay import Overlay
from ...runs.run import NodeRecord
from ...runs.value import Kept
from .. import events as ev
from .. import messages as ms
from ..state import RunState


def with_preview(state: RunState, made: ms.PreviewMade | ev.NodePreviewed) -> RunState:
    """Return the state with the preview in place of its placeholder; the same object if it has no such placeholder."""
    node, preview, output = made.node, made.preview, made.output

    def waits(kept: Kept | None) -> bool:
        return kept is not None and kept.sha256 == made.replaces

    def filled(records: Overlay[NodeRecord]) -> Overlay[NodeRecord] | None:
        rec = records.get(node)
        return records.set(node, rec._replace(preview=preview, output=output)) if rec and waits(rec.preview) else None

    if (nodes := filled(state.nodes)) is not None:
        state = state._replace(nodes=nodes)
    if (gone := filled(state.gone)) is not None:
        state = state._replace(gone=gone)
    for place, version in enumerate(state.versions):
        if (nodes := filled(version.nodes)) is not None:
            versions = state.versions
            state = state._replace(versions=(*versions[:place], version._replace(nodes=nodes), *versions[place + 1 :]))
    if (held := state.held.get(node)) is not None and waits(held[4]):
        state = state._replace(held=FrozenDict({**state.held, node: (*held[:4], preview, held[5], output)}))
    for id_, trial in state.trials.items():
        if (tried := trial.nodes.get(node)) is not None and waits(tried.preview):
            tried = replace(tried, preview=preview, output=output)
            done = replace(trial, nodes=FrozenDict({**trial.nodes, node: tried}))
            state = state._replace(trials=FrozenDict({**state.trials, id_: done}))
    return state
