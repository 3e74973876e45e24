"""A result as people read it: a flat list of texts, numbers, tables and pictures.

A worker's preview has ten rows of a table, which is too little for an answer. So a small result is read itself, if it
is plain data. A pickle is loaded only for a long table, and never if that could run code."""

from __future__ import annotations

import json
from base64 import b64encode
from collections.abc import Iterator
from functools import lru_cache
from itertools import islice
from typing import Any

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.tasks import is_task
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeRecord, Tried
from hexdag_lab.core.runs.value import DATA_CODECS, ValueRef
from hexdag_lab.pickling.pickler import only_data
from hexdag_lab.runtime.publish import run_view
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.serialization.masks import masked_by_name
from hexdag_lab.serialization.picture import Picture
from hexdag_lab.serialization.preview import Preview, parts_of, preview_of
from hexdag_lab.support.environment_secrets import environment_secrets

from . import table_cells
from .finding_data import ResultPart
from .readable import readable
from .result_tables import Grid, grid_of, grid_of_preview, is_scalar, table_part

MAX_READ, MAX_PICTURE = 8_000_000, 1_000_000  #: bytes
MAX_PARTS, MAX_DEPTH = 40, 3
MAX_SINGLE = 4  #: numbers of a dict that stand alone beside its tables and pictures; more become a table


def remark(text: str) -> ResultPart:
    return {"kind": "remark", "name": "", "text": text}


def result_parts(view: RunView, node: str, rec: NodeRecord | Tried) -> list[ResultPart]:
    """Return the result in a record, as far as its preview allows."""
    if rec.result is None:
        return []
    if not rec.result.sha256:  # it is only in the memory of workers
        return parts_of_preview(run_view.preview(run_view.reader_of(view), node, rec))
    known = _known_parts(rec.result.sha256, rec.preview and rec.preview.sha256, tuple(environment_secrets()))
    if known:
        return list(known)
    preview = run_view.preview(run_view.reader_of(view), node, rec)
    if preview.kind == "none":
        return parts_of_preview(preview)
    parts = parts_of_preview(preview)
    is_wanted = rec.result.codec in DATA_CODECS or any(part["table"]["is_cut"] for part in parts if "table" in part)
    if is_wanted and rec.result.size <= MAX_READ and not is_agents_pickle(view.state, node, rec.result):
        try:
            with only_data():
                value = run_view.reader_of(view)(node, rec.fence, rec.result)
            parts = parts_of_value(value) if is_preview_of(preview, value) else parts
        except Exception:  # the store is away, Polars or the key is missing, or the table is odd or has objects
            return parts
    known[:] = parts
    return parts


@lru_cache(maxsize=64)
def _known_parts(*key: object) -> list[ResultPart]:
    """Return a list to fill. A screen asks for a result at each update of its run."""
    return []


def is_agents_pickle(state: RunState, node: str, result: ValueRef) -> bool:
    """Whether a result is a pickle that may come from code that an agent has written. No screen loads one."""
    if result.codec in DATA_CODECS:
        return False
    if node not in state.dag:
        return True
    lineage = {node, *state.dag.above(node)}
    answers = [state.dag.nodes[name].answer for name in lineage]
    if any(answer is not None and answer.sandbox is None for answer in answers):
        return True
    if any(is_text(state.dag.nodes[name]) for name in lineage):  # a fork has no record of who proposed that text
        return True
    for version in state.versions[1:]:
        proposal, seat = state.proposals.get(version.proposal or ""), state.seats.get(version.by)
        if proposal is None or proposal.is_answer or (seat is not None and seat.human):
            continue
        if any(name in lineage and not is_task(spec) for name, spec in proposal.changeset.new_specs.items()):
            return True
    return False


def is_preview_of(preview: Preview, value: Any) -> bool:
    """Whether a preview shows the value itself. If its node has `preview=some_function`, no more may be shown."""
    return json.dumps(_without_statistics(preview)) == json.dumps(_without_statistics(preview_of(value)))


def _without_statistics(preview: Preview) -> Any:
    """Those of a large table depend on the time that the worker had."""
    if preview.kind == "parts":
        return [(name, _without_statistics(part)) for name, part in parts_of(preview)]
    if preview.kind == "table":
        return preview.text, preview.data["rows"], preview.data.get("index")
    return preview[:3]


def pieces_of(value: Any, name: str = "", depth: int = MAX_DEPTH) -> Iterator[tuple[str, Any]]:
    """Yield the names and values that become the parts of a result. A table is yielded as a `Grid`."""
    if (grid := grid_of(value)) is not None:
        yield name, grid
        return
    if not (depth and isinstance(value, dict | list | tuple) and value):
        yield name, value
        return
    items = dict(value) if isinstance(value, dict) else dict(enumerate(value, 1))
    scalars = {key: item for key, item in items.items() if is_scalar(item)}
    if isinstance(value, dict) and len(scalars) > MAX_SINGLE:
        yield name, grid_of(scalars)
        items = {key: item for key, item in items.items() if key not in scalars}
    for key, item in items.items():
        label = table_cells.format_text(key) if isinstance(value, dict) or name else ""
        yield from pieces_of(masked_by_name(key, item), _joined(name, label), depth - 1)


def _joined(name: str, key: str) -> str:
    return " / ".join(filter(None, (name, key)))


def parts_of_value(value: Any) -> list[ResultPart]:
    pieces = pieces_of(value)
    parts = [part for name, piece in islice(pieces, MAX_PARTS) for part in _parts_of_piece(piece, name)]
    return parts + _left_out(sum(1 for _ in pieces))


def _parts_of_piece(piece: Any, name: str) -> list[ResultPart]:
    if isinstance(piece, Grid):
        return [table_part(piece, name)]
    if isinstance(piece, Picture) and len(piece.png) <= MAX_PICTURE:
        return [picture_part(piece, name)]
    if table_cells.is_number(piece):
        return [{"kind": "number", "name": name, "text": table_cells.format_single(piece, name)}]
    if is_scalar(piece) and not isinstance(piece, str):
        return [{"kind": "text", "name": name, "text": table_cells.format_single(piece, name)}]
    return parts_of_preview(preview_of(piece), name)


def picture_part(picture: Picture, name: str) -> ResultPart:
    return _picture(b64encode(picture.png).decode(), name)


def _picture(base64: str, name: str) -> ResultPart:
    return {"kind": "picture", "name": name, "text": "a picture", "picture": f"data:image/png;base64,{base64}"}


def _left_out(count: int) -> list[ResultPart]:
    return [remark(f"It has {count:,} more, which run.result(…) returns.")] if count else []


def parts_of_preview(preview: Preview, name: str = "") -> list[ResultPart]:
    shown = readable(preview)
    if shown.kind == "parts":
        named = [(_joined(name, safe(key)), inner) for key, inner in parts_of(shown)]
        return [part for key, inner in named for part in parts_of_preview(inner, key)] + _left_out(shown.data["more"])
    if shown.kind == "table" and len(shown.data.get("shape", ())) <= 2:
        return [_table_of_preview(shown, name)]
    if shown.kind == "image":
        return [_picture(shown.data["base64"], name)]
    if shown.kind == "number":
        return [{"kind": "number", "name": name, "text": table_cells.format_single(shown.data, name)}]
    part: ResultPart = {"kind": "remark" if shown.kind == "none" else "text", "name": name, "text": safe(shown.text)}
    if shown.kind == "markdown":
        part["kind"] = "markdown"
    elif shown.kind == "chart":
        part.update({"kind": "chart", "chart": shown.data})
    return [part] if shown.text else []


def _table_of_preview(shown: Preview, name: str) -> ResultPart:
    part = table_part(grid_of_preview(shown.data), name)
    table = part["table"]
    if "shape" not in shown.data:  # records, whose text has their number
        part["text"] = safe(shown.text)
        table["is_cut"] = "first" in shown.text
    if table["is_cut"] or any("…" in cell for row in (table["heads"], *table["rows"]) for cell in row):
        table.pop("csv", None)
    return part
