"""`AssistantView`: a run as an assistant may see it. Every tool reads results through it.

Without `rows=True` an assistant gets types, sizes, column names and metrics, and no other part of a result. The view
builds that from what is known to be harmless, so a new kind of preview is hidden until it is listed here.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from hexdag_lab.agents.prompts.context import framed
from hexdag_lab.core.base.data_secrets import masked_data
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.dag.code.display.hidden import HIDDEN, NOTHING_HIDDEN, HiddenCode
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.explain.stage_progress import failed_cases
from hexdag_lab.core.machine.explain.story import story
from hexdag_lab.core.machine.explain.why import why
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.goal_check import MAX_GOAL_REASON, GoalCheck
from hexdag_lab.core.runs.items import NO_ITEMS
from hexdag_lab.core.runs.run import Failure, NodeState
from hexdag_lab.lab import Run
from hexdag_lab.runtime.publish.run_view import Read, RunView
from hexdag_lab.scores.metrics import VALUE
from hexdag_lab.serialization.preview import TEXT, Preview, parts_of, preview_of
from hexdag_lab.support.environment_secrets import environment_secrets

from .fixes import FIXES

#: a word that marks the key of a dict as the name of a metric
_METRIC = re.compile(
    r"(?:^|[_./-])(?:acc|accuracy|auc|error|errors|f1|logloss|loss|mae|mape|mse|perplexity|precision|r2|recall|rmse"
    r"|score)(?:$|[_./@-])",
    re.IGNORECASE,
)
MAX_WHOLE_BYTES = 1_000_000
MAX_FAILED_ITEMS, MAX_FAILED_WITHOUT_ROWS = 100, 5
_NAME = re.compile(r"[^\W\d][\w./@-]*")
_SPLIT = re.compile(r"train|training|val|valid|validation|dev|eval|test|holdout|metrics|scores")
_CONSTANTS = ("True", "False", "None", "nan", "inf", "-inf")


class AssistantView:
    """A run at one moment, for an assistant.

    Args:
        run: The run.
        rows: Whether the assistant may see the data in results.
        hidden: The nodes of which it sees no result, metric, output or error: the holdout of its study.
        hidden_code: The code and the parameters that it does not see.
    """

    def __init__(
        self, run: Run, *, rows: bool, hidden: frozenset[str] = frozenset(), hidden_code: HiddenCode = NOTHING_HIDDEN
    ) -> None:
        self.run, self.view, self._rows, self.hidden = run, _without_errors(run.view, hidden), rows, hidden
        self._sources: dict[str, str] = {}
        self.hidden_code = hidden_code

    @property
    def state(self) -> RunState:
        """The run's state for a description of its nodes, without hidden parameter values."""
        return self.view.state._replace(dag=self.hidden_code.graph(self.view.dag))

    @property
    def values(self) -> bool:
        """Whether diffs may show inputs, and results that were set by hand."""
        return self._rows and not self.hidden

    def log(self, node: str) -> list[str]:
        """The last lines that a node has printed."""
        return [] if node in self.hidden or node not in self.view.state.nodes else [x.text for x in self.run.log(node)]

    def failed_items(self, node: str) -> list[str]:
        """A line for each of the first failed items of a map. Errors can quote data, so without rows there are few."""
        rec = self.view.state.nodes.get(node)
        if rec is None:
            return []
        most = MAX_FAILED_ITEMS if self._rows else MAX_FAILED_WITHOUT_ROWS
        if is_stage(self.view.state, node):
            return [f"case {case.key}: {case.failure}" for case in failed_cases(self.view.state, node)[:most]]
        return rec.items.failed_lines(most)

    def preview(self, node: str) -> Preview:
        """The preview of a node's result."""
        return self.visible_part(node, self.view.result_preview(node))

    def whole_text(self, node: str, read: Read) -> str:
        """A result of plain data, with the texts that its preview cuts; "" for others, or if it may not be seen."""
        record = self.view.state.nodes.get(node)
        spec = self.view.dag.nodes.get(node)
        if not self._rows or node in self.hidden or record is None or spec is None or spec.preview is False:
            return ""
        result = record.result
        if result is None or result.codec != "json" or result.size > MAX_WHOLE_BYTES:  # a pickle would run code
            return ""
        if self.preview(node).kind != "text":
            return ""
        try:
            value = read(node, record.fence, result)
        except HexdagError, OSError:  # it was pruned, and its preview is all that is left
            return ""
        if preview_of(value).text != self.preview(node).text:  # the user's own `preview=` decides what is shown
            return ""
        value = masked_data("", value, environment_secrets())
        return value if isinstance(value, str) else repr(value)

    def figures(self, node: str, read: Read) -> list[str]:
        """The pictures that a node has returned or displayed, as PNG files in base64. They show data."""
        rec, spec = self.view.state.nodes.get(node), self.view.dag.nodes.get(node)
        if not self._rows or node in self.hidden or rec is None or spec is None or spec.preview is False:
            return []
        found = list(pictures_in(self.preview(node)))
        if rec.state is NodeState.SUCCEEDED and rec.output is not None and rec.output.codec == "json":
            displays = [item.get("data", {}) for item in read(node, rec.fence, rec.output) if not item.get("result")]
            found += [data["image/png"] for data in displays if "image/png" in data]
        return found

    def metrics(self) -> dict[str, Mapping[str, float]]:
        """The metrics of all nodes."""
        return {node: self._metrics(node, self.view.result_preview(node)) for node in sorted(self.view.state.nodes)}

    def compare(self, *sides: Any) -> str:
        """The text of `Run.compare`."""
        for name in self.hidden.intersection(side for side in sides if isinstance(side, str)):
            return f"{name} is {HIDDEN}"
        found = self.run.compare(*sides)
        whole = found
        evidence = None if self.hidden else found.shown_evidence  # a study's holdout may be the objective
        found = found._replace(
            metrics=tuple(c for c in found.metrics if c.node not in self.hidden),
            settings=tuple(c for c in found.settings if c.node not in self.hidden),
            previews={node: pair for node, pair in found.previews.items() if node not in self.hidden},
        )
        if self._rows:
            return found.with_evidence(evidence).with_actions_of(whole, without=self.hidden).to_text()
        known = self.metrics()
        metrics = [c for c in found.metrics if c.name in known.get(c.node, ()) or _is_usual_metric(c.name)]
        previews = {}
        for node, pair in found.previews.items():
            old, new = (self.visible_part(node, preview) for preview in pair)
            previews[node] = (old, new._replace(text="other values") if old.text == new.text else new)
        runs = [self.run, *(side for side in sides if isinstance(side, Run))]
        inputs = {key.rpartition(".")[2] for run in runs for version in run.versions for key in version.inputs}
        settings = tuple(c for c in found.settings if c.name.partition(".")[0] not in inputs)  # inputs are data
        found = found._replace(metrics=tuple(metrics), previews=previews, settings=settings)
        return found.with_evidence(evidence).with_actions_of(whole, without=self.hidden).to_text()

    def question(self, node: str, text: str) -> str:
        """The text of a question. `hx.question` fills results into its text; without rows, it keeps the blanks."""
        template = self._template(node)
        return text if (self._rows and node not in self.hidden) or template is None else template

    def why(self, node: str) -> str | None:
        """Why a node does not move; None while it moves or is done."""
        state = self.view.state
        questions = LayeredMap({id_: self._asking(question) for id_, question in state.questions.items()})
        return why(state._replace(questions=questions), node, FIXES)

    def story(self, node: str) -> list[str]:
        """The history of a node, one line for each event."""
        if node in self.hidden:
            return [HIDDEN]
        return story(map(self._visible_event, self.run.events()), node)

    def goal(self) -> dict[str, Any]:
        """The run's goal and the latest answer of its `done_when`, as far as it has them."""
        answer: dict[str, Any] = {"goal": masked_words(self.view.goal)} if self.view.goal else {}
        if (check := self.view.goal_check) is not None:
            reason = self._visible_check(check).reason
            reason = reason and framed(reason, "the check", MAX_GOAL_REASON)
            answer["goal_check"] = {"met": check.met, "reason": reason, "version": check.version}
        return answer

    def _visible_event(self, event: ev.AnyEvent) -> Any:
        if isinstance(event, ev.GoalChecked):
            return replace(event, check=self._visible_check(event.check))
        return self._asking(event) if isinstance(event, ev.QuestionAsked) else event

    def _visible_check(self, check: GoalCheck) -> GoalCheck:
        """Its reason may quote a hidden result."""
        return replace(check, reason="", failure=None) if self.hidden else check

    def _asking(self, record: Any) -> Any:
        return replace(record, ask=replace(record.ask, text=self.question(record.node, record.ask.text)))

    def _template(self, node: str) -> str | None:
        """The text that `hx.question` was given for a node, in any version; None for other nodes."""
        for version in reversed(self.view.state.versions):
            if node in version.dag and (template := _template_in(version.dag.nodes[node].params)) is not None:
                return template
        return None

    def visible_part(self, node: str, preview: Preview) -> Preview:
        """The part of a result's preview that the assistant may see: without `rows=True`, no data."""
        if node in self.hidden:
            return Preview("text", HIDDEN)
        if self._rows:
            return preview
        metrics = self._metrics(node, preview)
        if preview.kind == "table":
            # The name of a type can list values, as in Enum(categories=[…]).
            columns = [{"name": c["name"], "type": c["type"].partition("categories=")[0].rstrip("(")}
                       for c in preview.data["columns"]]  # fmt: skip
            text = preview.text
            if preview.data.get("series") and not self._is_code(node, columns[0]["name"]):  # it may label a row
                columns[0]["name"], text = "<name>", f"{text.partition(':')[0]}: <name>"
            return Preview("table", text, {"columns": columns, "rows": []}, metrics)
        kind = "text" if preview.kind == "parts" else preview.kind  # only their outline is shown
        return Preview(kind, self._text(node, preview), None, metrics)

    def _text(self, node: str, preview: Preview) -> str:
        """A preview's text, without the strings that may be data."""
        if preview.kind in ("number", "image", "chart"):  # the text of a picture only names its kind
            return preview.text
        if preview.kind not in ("text", "parts"):
            return ""
        if node in self.view.dag and _template_in(self.view.dag.nodes[node].params) is not None:
            return preview.text  # somebody's answer, perhaps to this assistant
        if isinstance(preview.data, str):
            size = f"{len(preview.text):,}{' or more' if len(preview.text) >= TEXT else ''}"
            return preview.text if preview.text in _CONSTANTS else f"str of {size} characters"
        if preview.data is None:  # an earlier release made it, without an outline
            return "a value that is only shown with rows=True"
        return "".join(
            piece if isinstance(piece, str) else piece[0] if self._is_code(node, piece[0]) else "<str>"
            for piece in preview.data["outline"]
        )

    def _metrics(self, node: str, preview: Preview) -> Mapping[str, float]:
        """The numbers in a dict may be a record, or a column by name. So only those count that are known as metrics."""
        if node in self.hidden:
            return {}
        if self._rows:
            return preview.metrics
        declared = {*preview.curves, self.view.dag.nodes[node].metric if node in self.view.dag else None}
        numeric = isinstance(preview.data, Mapping) and preview.data.get("numeric", False)
        return {
            name: value
            for name, value in preview.metrics.items()
            if name in declared or _is_usual_metric(name) or (numeric and self._is_code(node, name))
        }

    def _is_code(self, node: str, key: str) -> bool:
        """Whether the key of a dict is a name in the node's code, which the assistant can read anyway, and not data."""
        if _is_usual_metric(key):
            return True
        if node not in self._sources:
            self._sources[node] = self.run.source(node)
        return bool(_NAME.fullmatch(key) and re.search(rf"(?<!\w){re.escape(key)}(?!\w)", self._sources[node]))


def _without_errors(view: RunView, hidden: frozenset[str]) -> RunView:
    """The message of an error can have a value, as that of an assertion does."""
    records = dict(view.state.nodes) if hidden else {}
    failures = {name: found for name in hidden & records.keys() if (found := records[name].failure)}
    for name, failure in failures.items():
        records[name] = records[name]._replace(failure=Failure(failure.kind, HIDDEN), why=HIDDEN)
    maps = [name for name in hidden & records.keys() if records[name].items.total is not None]
    for name in maps:
        records[name] = records[name]._replace(items=NO_ITEMS)
    return view.in_state(view.state._replace(nodes=LayeredMap(records))) if failures or maps else view


def pictures_in(preview: Preview) -> Iterator[str]:
    """Yield the pictures in a preview and in its parts, as PNG files in base64."""
    if preview.kind == "image":
        yield preview.data["base64"]
    for _, part in parts_of(preview):
        yield from pictures_in(part)


def _is_usual_metric(name: str) -> bool:
    """Each key on the path to a nested number has to be harmless: "test.score" is a metric, "Alice.score" is data."""
    keys = name.split(".")
    known = all(_METRIC.search(key) or _SPLIT.fullmatch(key) for key in keys)
    return name == VALUE or bool(known and _NAME.fullmatch(name) and _METRIC.search(name))


def _template_in(params: Mapping[str, Any]) -> str | None:
    asked = params.get("question")
    return str(asked["text"]) if isinstance(asked, Mapping) and {"text", "to", "seconds"} <= asked.keys() else None
