"""What stands below a node's cell, as MIME bundles: a line with its state, its output, and its result or its error."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from html import escape
from itertools import groupby
from operator import attrgetter
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.machine.explain.dry_runs import DRY_RUN, dry_run_note
from hexdag_lab.core.machine.history import code_from_cells
from hexdag_lab.core.machine.model_calls.cost_guard import open_holds, why_held
from hexdag_lab.core.runs.run import NodeRecord, NodeState, RunStatus
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.lab.tracebacks import as_in_jupyter
from hexdag_lab.runtime.publish.feed import Feed
from hexdag_lab.runtime.publish.results_shown import missing_metric
from hexdag_lab.runtime.publish.run_view import Read, RunView
from hexdag_lab.serialization.preview import Preview
from hexdag_lab.serialization.preview_html import html_of
from hexdag_lab.views.model.calls import totals_by_node
from hexdag_lab.views.model.models import progress_with_calls
from hexdag_lab.views.model.readable import readable
from hexdag_lab.views.model.run_panel import AFTER_LOSS
from hexdag_lab.worker.cell.recording import OutputItem

MOST_FAILED_ITEMS = 5  #: of a map
PLAIN = frozenset({"text/plain", "image/png", "image/jpeg"})  #: all that is shown of code that others wrote
_ERROR = "background:var(--jp-rendermime-error-background,#fdd);color:var(--jp-content-font-color1,#000)"
_STATE = "color:var(--jp-ui-font-color2,#666);font-size:var(--jp-ui-font-size1,13px)"
_DRY_RUN = "margin:4px 0;padding:2px 8px;border-left:3px solid #a56cc8;background:#a56cc824;font-size:13px"
MAX_HEIGHT = 400  #: pixels of a report or a table
_READABLE = "hexdag-result tex2jax_ignore mathjax_ignore"  # MathJax would take "$5 or $6" for a formula
_LEFT_ALIGNED = "<style>div.hexdag-result table :is(td, th, caption){text-align:left}</style>"
#: However much a node prints or draws, the outputs of its cell scroll as one.
_ONE_SCREEN = "<style>.jp-Cell .jp-OutputArea:has(.hexdag-state){max-height:80vh;overflow-y:auto}</style>"
_MARKS = {
    "✓": "var(--jp-success-color1,#388e3c)",
    "✗": "var(--jp-error-color1,#d32f2f)",
    "⚠": "var(--jp-warn-color0,#e65100)",
}


class Bundle(NamedTuple):
    """One output of a cell."""

    data: Mapping[str, Any]
    metadata: Mapping[str, Any] = {}


def state_of(view: RunView, name: str, since: float | None) -> tuple[str, str]:
    """Return a mark, and the words that follow a node's name.

    `since` is when its cell ran, or None if the cell no longer follows the run."""
    if (hold := open_holds(view.state).get(name)) is not None:
        return "⚠", why_held(hold)
    mark, words = _state_of(view, name, since)
    rec = view.state.nodes.get(name)
    if rec is not None and (progress := progress_with_calls(rec, totals_by_node(view.state).get(name))):
        words += f" {progress}" if rec.items.total is not None else f" · {progress}"
    if rec is not None and (rec.lost or rec.repeats):
        words += f" · {AFTER_LOSS}"
    if view.state.dry_run:
        words += " · dry run"
    return mark, words


def _state_of(view: RunView, name: str, since: float | None) -> tuple[str, str]:
    """The mark and the words for a node's state. A result from before `since` is "up to date"."""
    rec, behind = view.state.nodes.get(name), view.behind.get(name)
    if rec is None:
        return "○", f"has not run: {behind}" if behind else "is not in the graph"
    if rec.state is NodeState.SUCCEEDED:
        if outdated := view.outdated.get(name):
            return "⚠", f"is outdated: {outdated}"
        if rec.set_by:
            return "✓", f"was set by {rec.set_by}"
        ran = since is None or (rec.began >= since and not rec.reuse.origin)
        return "✓", f"ran in {rec.seconds:.1f} s" if ran else f"is up to date (took {rec.seconds:.1f} s)"
    if rec.state is NodeState.FAILED:
        return "✗", f"failed after {rec.seconds:.1f} s" + (f" ({behind})" if behind else "")
    why = behind or _why_it_waits(view, name) or rec.why
    if why and not behind and any(view.state.steps.waiting_in(name)):
        if rec.state is NodeState.RUNNING:
            return "●", f"is running; {why}"
        return "○", f"is waiting: {why}"
    return "●" if rec.state is NodeState.RUNNING else "○", f"is {rec.state.lower()}" + (f" ({why})" if why else "")


def _why_it_waits(view: RunView, name: str) -> str | None:
    """Return what keeps a node from starting although it has its inputs: a pause, or an agent's hold.

    For one that waits in place, return what it waits for."""
    rec = view.state.nodes[name]
    if rec.state is NodeState.SUSPENDED and rec.is_under_way:
        return view.why(name)
    is_ready = rec.state is NodeState.READY
    if is_ready and (view.status is RunStatus.PAUSED or view.state.holds):
        return view.why(name)
    return None


def state_lines(lines: Iterable[tuple[str, str, str]]) -> Bundle:
    """Return a line for each node, given its mark, its name and the words after that."""
    plain, html = [], []
    for mark, name, words in lines:
        plain.append(safe_line(f"{mark} {name} {words}"))
        colored = f'<span style="color:{_MARKS.get(mark, "inherit")}">{mark}</span>'
        html.append(f"{colored} <b>{escape(name)}</b> {escape(safe_line(words))}")
    shown = f'<div class="hexdag-state tex2jax_ignore mathjax_ignore" style="{_STATE}">{"<br>".join(html)}</div>'
    return Bundle({"text/plain": "\n".join(plain), "text/html": _ONE_SCREEN + shown})


def dry_run_lines(view: RunView, name: str) -> Bundle | None:
    """Return what a dry run has not done in a node, and what it has done all the same."""
    text = dry_run_note(view.state, name)
    if not text or (text == DRY_RUN and not view.state.steps.of_node(name).marked):  # its line says enough
        return None
    html = f'<div class="tex2jax_ignore mathjax_ignore" style="{_DRY_RUN}">{escape(text)}</div>'
    return Bundle({"text/plain": text, "text/html": html})


def is_own(view: RunView, name: str, owner: str) -> bool:
    """Whether a node's output comes from code that the owner's cells gave it, and so may have HTML and scripts."""
    state, rec = view.state, view.state.nodes[name]
    version = state.version if rec.is_under_way else rec.version
    spec = next((v.dag.nodes.get(name) for v in state.versions if v.number == version), None)
    if spec is None or (spec.agent and spec.agent != owner):
        return False
    return {spec.code.digest.hex(), rec.code} - {""} <= code_from_cells(state, name, owner)


def outputs_of(view: RunView, name: str, feed: Feed, read: Read, owner: str, *, css_class: str = "") -> list[Bundle]:
    """Return the outputs of a node, as far as it has come. By `css_class`, a live table hides its result."""
    rec = view.state.nodes[name]
    if rec.state in (NodeState.RUNNING, NodeState.SUSPENDED):
        items = _so_far(feed, name, rec)
    elif rec.state is NodeState.FAILED and rec.failure is not None:
        error = as_in_jupyter(rec.failure.kind, rec.failure.message, rec.failure.trace, rec.failure.notes)
        items = [*_stored(read, name, rec, rec.failure.output), {"stream": "stderr", "text": error}]
    elif rec.state is NodeState.SUCCEEDED:
        items = _stored(read, name, rec, rec.output)
    else:
        return []
    if any("data" in item for item in items) and not is_own(view, name, owner):
        items = [plain for item in items if (plain := _plain(item))]
    if rec.state is NodeState.SUCCEEDED and rec.result is not None and rec.result.inline != b"null":
        items = _with_result(items, view.result_preview(name), css_class)
    bundles = [_bundle(item) for item in items]
    if failed := rec.items.failed_lines(MOST_FAILED_ITEMS):
        bundles.append(_bundle({"stream": "stderr", "text": "\n".join(failed)}))
    if missing := missing_metric(view, name):
        bundles.append(_bundle({"stream": "stderr", "text": missing}))
    return [bundle for bundle in bundles if bundle.data]


def _with_result(items: list[OutputItem], preview: Preview, css_class: str) -> list[OutputItem]:
    """Let the preview stand in for a result that was not displayed, or that has only a repr which is hard to read."""
    result = next((item for item in items if item.get("result")), None)
    if result is None:
        if not preview.text:
            return items
        result = {"data": preview._repr_mimebundle_(), "metadata": {}, "result": True}
        items = [*items, result]
    shown = readable(preview)
    if set(result["data"]) != {"text/plain"} or preview.kind != "text":
        return items
    if shown.kind == "text" and not css_class:
        return items
    html = html_of(shown.kind, shown.text, shown.data)
    box = f'<div class="{_READABLE} {css_class}" tabindex="0" style="max-height:{MAX_HEIGHT}px;overflow:auto">'
    data = {**result["data"], "text/html": f"{box}{_LEFT_ALIGNED}{html}</div>"}
    return [{**item, "data": data} if item is result else item for item in items]


def _stored(read: Read, name: str, rec: NodeRecord, output: ValueRef | None) -> list[OutputItem]:
    try:
        return [] if output is None or output.codec != "json" else list(read(name, rec.fence, output))
    except (HexdagError, OSError) as error:
        return [{"stream": "stderr", "text": f"its output cannot be read: {error}"}]


def _so_far(feed: Feed, name: str, rec: NodeRecord) -> list[OutputItem]:
    """Return the displays that a running node has sent, and the lines that it has printed since."""
    note = feed.displayed.get(name)
    items, after = (json.loads(note.output), note.at) if note and note.fence == rec.fence else ([], 0.0)
    lines = [line for line in feed.log.lines(name) if line.attempt == rec.started and line.at > after]
    for stream, group in groupby((line for line in lines if not line.metric), attrgetter("stream")):
        texts = (f"… {line.left_out:,} lines …\n{line.text}" if line.left_out else line.text for line in group)
        items.append({"stream": stream, "text": "\n".join(texts)})
    return items


def _plain(item: OutputItem) -> OutputItem | None:
    """Return an item without HTML and scripts. None for a result that its preview shows better."""
    if not item.get("data"):
        return item
    data = {kind: value for kind, value in item["data"].items() if kind in PLAIN and isinstance(value, str)}
    if item.get("result") and len(data) < len(item["data"]) and data.keys() <= {"text/plain"}:
        return None
    data["text/plain"] = safe(data.get("text/plain", "(not shown: this code is not from the notebook)"))
    return {**item, "data": data, "metadata": {}}


def _bundle(item: OutputItem) -> Bundle:
    if "data" in item:
        return Bundle(item["data"], item["metadata"])
    text = safe(item["text"]).rstrip().lstrip("\n")
    if item["stream"] != "stderr" or not text:
        return Bundle({"text/plain": text} if text else {})
    return Bundle({"text/plain": text, "text/html": _pre(text, _ERROR)})


def _pre(text: str, style: str = "") -> str:
    """Return `text` as preformatted HTML. The classes give it Jupyter's font, and keep MathJax from reading `$`."""
    inner = f'<pre style="margin:0;background:none;color:inherit">{escape(text)}</pre>'
    return f'<div class="jp-RenderedText tex2jax_ignore mathjax_ignore" style="padding:0;{style}">{inner}</div>'


def fitted(bundles: list[Bundle], places: int) -> list[Bundle]:
    """Join neighbours as HTML until there are `places` outputs. Charts and the last output stay as they are, so more
    may be left."""
    groups = [[bundle] for bundle in bundles]
    for place in reversed(range(len(groups) - 2)):
        if len(groups) > places and _html(groups[place][0]) and _html(groups[place + 1][0]):
            groups[place : place + 2] = [groups[place] + groups[place + 1]]
    return [joined(group) for group in groups]


def joined(group: list[Bundle]) -> Bundle:
    """Return some outputs as one."""
    if len(group) == 1:
        return group[0]
    text = "\n".join(str(bundle.data.get("text/plain", "")) for bundle in group)
    return Bundle({"text/plain": text, "text/html": "".join(f"<div>{_html(bundle)}</div>" for bundle in group)})


def _html(bundle: Bundle) -> str:
    """Return an output as HTML; empty if that would lose something."""
    data = bundle.data
    for kind in ("text/html", "image/svg+xml"):
        if kind in data:
            return str(data[kind])
    for kind in ("image/png", "image/jpeg"):
        if kind in data:
            return f'<img src="data:{kind};base64,{escape(str(data[kind]))}">'
    return _pre(str(data["text/plain"])) if set(data) == {"text/plain"} else ""
