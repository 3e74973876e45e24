"""Keeps the rows of a table that only feeds other answers out of a report. A report is passed on, and such a table
tends to be a list of customers."""

from __future__ import annotations

from collections.abc import Collection

from hexdag_lab.core.machine.answers import computes
from hexdag_lab.core.machine.memos import is_memo
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.serialization.preview import Preview, parts_of
from hexdag_lab.views.model.finding_data import NodeFinding, ResultPart, ShownAssumption
from hexdag_lab.views.model.result_parts import remark, result_parts

MAX_ROWS = 20  #: of such a table that is still shown
LEFT_OUT = "This table is left out of the report. To show it, name its node in answers=."


class PrivateTables:
    """Knows the nodes whose long tables are left out. `named` has those that the user has asked for, if any."""

    def __init__(self, view: RunView, named: Collection[str] | None) -> None:
        state = view.state
        answers = [name for name, spec in state.dag.nodes.items() if computes(state, spec) and not is_memo(state, name)]
        self._view, self._named = view, named
        self._has_answers = bool(answers)
        self._feeders = state.dag.above(*answers)

    def covers(self, name: str) -> bool:
        if self._named is not None:
            return name not in self._named
        # A node that was removed since may have fed an answer.
        return name in self._feeders or (self._has_answers and name not in self._view.dag)

    def has_rows(self, state: RunState, name: str) -> bool:
        """Whether the result that a node has in `state` has a table to leave out."""
        if not self.covers(name):
            return False
        view = self._view.in_state(state)
        parts = result_parts(view, name, state.nodes[name])
        return _has_long_table(view.result_preview(name)) or any(map(_is_long, parts))

    def without_rows(self, finding: NodeFinding) -> NodeFinding:
        """Return a finding without such tables, and without comparisons, which quote their cells."""
        name = finding["node"]
        if not self.covers(name):
            return finding
        finding = finding.copy()
        if earlier := finding["earlier"]:
            finding["earlier"] = {**earlier, "finding": self.without_rows(earlier["finding"])}
        # A preview has only the first rows of a table.
        is_preview_long = _has_long_table(self._view.result_preview(name))
        parts = [
            _left_out(part) if _is_long(part) or (is_preview_long and _is_cut(part)) else part
            for part in finding["result"]
        ]
        stale_words, revision = finding["stale_words"], finding["revision"]
        was_long = stale_words is not None and any(map(_is_long, stale_words["earlier"]))
        if parts == finding["result"] and not was_long:
            return finding
        finding["result"] = parts
        if stale_words:
            finding["stale_words"] = {**stale_words, "change": "", "earlier": []}
        if revision:
            finding["revision"] = {**revision, "summary": "", "result": []}
        if box := finding["assumptions"]:
            finding["assumptions"] = {**box, "all": list(map(_without_cells, box["all"]))}
        return finding


def _without_cells(assumption: ShownAssumption) -> ShownAssumption:
    """Keep whether each other option changes the result. An error may quote a cell too."""
    texts = {"changed": "another result", "failed": "its error is left out"}
    others = [reading.copy() for reading in assumption["others"]]
    for reading in others:
        reading["text"], reading["then"] = texts.get(reading["state"], ""), ""
    return {**assumption, "others": others}


def _has_long_table(preview: Preview) -> bool:
    if preview.kind == "table":
        shape = preview.data.get("shape") or [len(preview.data["rows"])]
        return bool(shape[0] > MAX_ROWS)
    return any(_has_long_table(part) for _, part in parts_of(preview))


def _is_long(part: ResultPart) -> bool:
    return "table" in part and len(part["table"]["rows"]) > MAX_ROWS


def _is_cut(part: ResultPart) -> bool:
    return "table" in part and part["table"]["is_cut"]


def _left_out(part: ResultPart) -> ResultPart:
    return {**remark(LEFT_OUT), "name": part["name"]}
