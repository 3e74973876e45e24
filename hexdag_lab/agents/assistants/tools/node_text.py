"""A node as text for a model outside of the lab: what a colleague would look at, within a limit of tokens.

Nobody vouches for any of it but the first line, so it stands in frames. What `preview=False` hides is not in it.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from typing import Literal

from hexdag_lab.agents.prompts.context import TOKENS, WORDS, framed, framed_lines, node_line, tokens_of
from hexdag_lab.core.base.wording import and_more
from hexdag_lab.core.machine.explain.answers import answer_of_node
from hexdag_lab.core.machine.explain.outdated import outdated
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.lab import Run
from hexdag_lab.runtime.publish.answer_outputs import output_of_node
from hexdag_lab.runtime.publish.run_view import reader_of
from hexdag_lab.serialization.preview import Preview, parts_of
from hexdag_lab.worker.failures import shortened

from .answer_text import warnings_lines, words_text
from .assistant_view import AssistantView
from .source_text import function_text

NodePart = Literal["error", "source", "inputs", "result", "metrics", "log", "story"]
BRIEF: tuple[NodePart, ...] = ("error", "inputs", "result", "metrics")  #: the default parts
MOST_INPUTS = 20


def node_text(run: Run | AssistantView, name: str, parts: Sequence[NodePart] = (), tokens: int = TOKENS) -> str:
    """A node of a run, by default without the data in results. `parts`: these in full, else a short version."""
    seen = AssistantView(run, rows=False) if isinstance(run, Run) else run
    view = seen.view
    node, rec = view.node(name), view.state.nodes.get(name)
    head = node_line(seen.state, name) if rec is not None else f"- {name} is not in the graph any more"
    head += f"\nattempt {node.attempt}, {node.seconds:.1f} s, since version {node.version}"
    reason = outdated(view.state).get(name) or (seen.why(name) if rec is not None else "")
    if reason and not node.failure:
        head += f"\nwhy: {framed(reason, f'state of {name}')}"
    told, left = [head], max(0, tokens - tokens_of(head))
    wanted = list(dict.fromkeys(parts or BRIEF))
    answer = None if name in seen.hidden else answer_of_node(view.state, name)
    if answer is not None and "result" in wanted:
        told.append(f"words: {words_text(answer, left // 3, rows=seen.values) or 'nothing'}")
        output = output_of_node(view.state, name, reader_of(view))
        told[-1] = "\n".join([told[-1], *warnings_lines(output, name, left // 6, rows=seen.values)])
        left = max(0, left - tokens_of(told[-1]))
        if answer.code and not parts:
            wanted.append("source")
    for place, part in enumerate(wanted):
        text = _PARTS[part](seen, name, left // (len(wanted) - place), bool(parts))
        if parts and not text and part in ("inputs", "result") and is_stage(view.state, name):
            text = "not available for a stage of a queue, where each case has its own"
        if text or parts:
            told.append(f"{part}: {text or 'nothing'}")
            left = max(0, left - tokens_of(told[-1]))
    return "\n".join(told)


def _errors(seen: AssistantView, name: str, tokens: int, _: bool) -> str:
    """The node's error, and those of a map's items. A map that still runs has only the latter."""
    failed = "\n".join(seen.failed_items(name))
    items = framed_lines(failed, f"failed items of {name}", tokens // 3) if failed else ""
    return "\n".join(filter(None, (_error(seen, name, tokens - tokens_of(items)), items)))


def _error(seen: AssistantView, name: str, tokens: int) -> str:
    node = seen.view.node(name)
    if not node.failure:
        return ""
    said = framed(node.failure, f"error of {name}")
    room = tokens - tokens_of(said)
    lines = node.trace if tokens_of(node.trace) < room // 2 else shortened(node.trace)
    trace = framed_lines(lines, f"traceback of {name}", room, end=True) if lines else ""
    return f"{said}\n{trace}".rstrip()


def _source(seen: AssistantView, name: str, tokens: int, _: bool) -> str:
    text = function_text(seen.run, name, seen.hidden_code)
    return framed_lines(text, f"source of {name}", tokens) if text else ""


def _inputs(seen: AssistantView, name: str, tokens: int, full: bool) -> str:
    view = seen.view
    ups = view.dag.dependencies(name) if name in view.dag else []
    shown = sorted(ups)[:MOST_INPUTS]
    lines = [f"{up} is {preview_text(seen.preview(up), up, tokens // len(shown), full)}" for up in shown]
    if len(ups) > len(shown):
        lines.append(and_more(len(ups) - len(shown)))
    return "\n  ".join(["", *lines]) if lines else ""


def _result(seen: AssistantView, name: str, tokens: int, full: bool) -> str:
    return preview_text(seen.preview(name), name, tokens, full) if seen.view.node(name).state == "SUCCEEDED" else ""


def preview_text(shown: Preview, name: str, tokens: int, full: bool) -> str:
    """A preview as text: of a table the size and the columns with their types, and in `full` also its rows."""
    if not shown.text and shown.data is None:
        return "nothing that is shown"
    if full and (parts := parts_of(shown)):
        return "\n  ".join(
            f"{framed(key, f'part of {name}', 60)} is {preview_text(part, name, tokens // len(parts), full)}"
            for key, part in parts
        ) + (f"\n  {and_more(more)}" if (more := shown.data["more"]) else "")
    text = framed(shown.text, f"result of {name}", min(WORDS, max(40, 3 * tokens)))
    if shown.kind != "table" or not isinstance(shown.data, Mapping):
        return text
    columns = [f"{column['name']} {column['type']}" for column in shown.data["columns"]]
    rows = shown.data["rows"] if full else []
    if rows and (index := shown.data.get("index")):
        columns = [*(f"{level} (index)".lstrip() for level in index["names"]), *columns]
        rows = [[*labels, *row] for labels, row in zip(index["rows"], rows, strict=True)]
    lines = [", ".join(columns), *(json.dumps(row, default=str, ensure_ascii=False) for row in rows)]
    room = tokens - tokens_of(text)
    return f"{text} {framed_lines(chr(10).join(lines), f'table of {name}', room)}" if room > 0 else text


def _metrics(seen: AssistantView, name: str, tokens: int, _: bool) -> str:
    numbers = _numbers(seen.preview(name).metrics)
    return framed(numbers, f"metrics of {name}", max(40, 2 * tokens)) if numbers else ""


def metrics_text(found: Mapping[str, Mapping[str, float]], tokens: int) -> str:
    """The metrics of nodes, a line each."""
    lines = [f"{name}: {_numbers(numbers)}" for name, numbers in found.items() if numbers]
    return framed_lines("\n".join(lines), "metrics", tokens) if lines else ""


def _numbers(metrics: Mapping[str, float]) -> str:
    return ", ".join(f"{key} {value:g}" for key, value in sorted(metrics.items()))


def _log(seen: AssistantView, name: str, tokens: int, _: bool) -> str:
    lines = seen.log(name)
    return framed_lines("\n".join(lines), f"log of {name}", tokens, end=True) if lines else ""


def _story(seen: AssistantView, name: str, tokens: int, _: bool) -> str:
    return framed_lines("\n".join(seen.story(name)), f"story of {name}", tokens, end=True)


_PARTS: Mapping[NodePart, Callable[[AssistantView, str, int, bool], str]] = {
    "error": _errors, "source": _source, "inputs": _inputs, "result": _result, "metrics": _metrics, "log": _log,
    "story": _story,
}  # fmt: skip
