"""`ResultSearch`: searches the whole results of a run's tasks and what is said about them, in a thread of its own."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from hexdag_lab.core.dag.code.display.exported_answers import question_of
from hexdag_lab.core.dag.deciding import assumptions_of
from hexdag_lab.core.dag.tasks import task_of
from hexdag_lab.core.machine.explain.answers import answer_of_node
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.pickling.pickler import only_data
from hexdag_lab.runtime.publish.item_changes import MAX_BYTES
from hexdag_lab.runtime.publish.run_view import RunView, hides_result
from hexdag_lab.views.model.finding import finding_line, finding_of
from hexdag_lab.views.model.findings import long_title, node_title
from hexdag_lab.views.model.findings_data import FindingsSearch, SearchHit
from hexdag_lab.views.model.result_parts import is_agents_pickle, parts_of_preview
from hexdag_lab.views.model.result_search import Snippet, as_line, fold, search_value

SHARE = 0.005  #: seconds of searching, after which the controller and the screens get their turn


class _Outcome(NamedTuple):
    source: object  #: what was searched
    snippet: Snippet | None = None
    is_partial: bool = False


class ResultSearch:
    """One search. It follows the run, and reads each result once. `look_again` is called when there is more to show."""

    def __init__(self, text: str, look_again: Callable[[], None]) -> None:
        self.text = text
        self._wanted = fold(as_line(text))
        self._look_again = look_again
        self._outcomes: dict[str, _Outcome] = {}
        self._is_searching = self._is_stopped = False

    def stop(self) -> None:
        self._is_stopped = True

    def data(self, view: RunView, nodes: Sequence[str], most: int) -> FindingsSearch:
        """Return the first hits in the order of `nodes`, and begin to search the results that are new."""
        state = view.state
        results = {name for name in nodes if state.nodes[name].state is NodeState.SUCCEEDED}
        outcomes = {name: self._outcome(state, name) for name in nodes} if self._wanted else {}
        unread = [name for name, outcome in outcomes.items() if outcome is None]
        if unread and not self._is_searching:
            self._is_searching = True
            threading.Thread(target=self._search_all, args=(view, unread), name="hexdag-search", daemon=True).start()
        snippets = [(name, outcome.snippet) for name, outcome in outcomes.items() if outcome and outcome.snippet]
        return {
            "text": self.text,
            "results": len(results.union(name for name, _ in snippets)),
            "found": len(snippets),
            "hits": [_hit(view, name, snippet) for name, snippet in snippets[:most]],
            "partly": sum(outcome.is_partial for outcome in outcomes.values() if outcome),
            "is_done": not unread,
        }

    def _outcome(self, state: RunState, name: str) -> _Outcome | None:
        outcome = self._outcomes.get(name)
        return outcome if outcome is not None and outcome.source == _source(state, name) else None

    def _search_all(self, view: RunView, names: Sequence[str]) -> None:
        try:
            for name in names:
                if not self._is_stopped:
                    self._outcomes[name] = self._search(view, name)
                    self._look_again()
        finally:
            self._is_searching = False
            self._look_again()

    def _search(self, view: RunView, name: str) -> _Outcome:
        source = _source(view.state, name)
        is_partial = False
        try:
            if (snippet := self._first_match(_values(view, name))) is not None:
                return _Outcome(source, snippet)
        except Exception:  # it is too large, gone or no plain data, or a library fails on its table
            is_partial = True
        for label, text in _other_texts(view.state, name):
            if (snippet := self._first_match([text])) is not None:
                before, match, after = snippet
                return _Outcome(source, (f"{label}: {before}", match, after))
        return _Outcome(source, is_partial=is_partial)

    def _first_match(self, values: Iterable[Any]) -> Snippet | None:
        pause_due = time.monotonic() + SHARE
        for value in values:
            for snippet in search_value(value, self._wanted):
                if snippet is not None or self._is_stopped:
                    return snippet
                if time.monotonic() > pause_due:
                    time.sleep(SHARE / 5)
                    pause_due = time.monotonic() + SHARE
        return None


def _source(state: RunState, name: str) -> object:
    record = state.nodes[name]
    spec = state.dag.nodes[name]
    answer = answer_of_node(state, name)  # its words may become old without a new result
    return record.state, record.fence, record.result, record.preview, spec.answer, answer, task_of(spec)


def _values(view: RunView, name: str) -> Iterator[Any]:
    """Yield the present words, the result as it is shown, the title, and then all of the result."""
    title = long_title(view.state.dag, name)
    if view.state.nodes[name].state is not NodeState.SUCCEEDED:
        yield finding_of(view, name)["error"] if view.state.nodes[name].failure else ""
        yield title
        return
    if (answer := answer_of_node(view.state, name)) is not None and not answer.stale:
        yield answer.words
    for part in parts_of_preview(view.result_preview(name)):
        if "table" in part:
            yield [" · ".join(row) for row in part["table"]["rows"]]
        elif part["kind"] in ("markdown", "text", "number"):
            yield part["text"]
    yield title
    result = view.state.nodes[name].result
    if result is None or result.size > MAX_BYTES or hides_result(view, name):  # `preview=` may leave things out
        raise PermissionError(f"the whole result of {name} is not for screens")
    if is_agents_pickle(view.state, name, result):
        raise PermissionError(f"loading the result of {name} could run an agent's code")
    with only_data():
        value = view.result(name)
    yield value


def _other_texts(state: RunState, name: str) -> Iterator[tuple[str, str]]:
    """Yield the texts that are not the node's result, each with a label, so that no reader takes them for it."""
    spec = state.dag.nodes[name]
    for assumption in assumptions_of(spec.answer, name).values():
        yield "Assumption", f"{assumption.question} {assumption.option}"
        yield from (("Not assumed", option) for option in assumption.options if option != assumption.option)
    if spec.agent:
        yield "Task", question_of(spec)
    if (answer := answer_of_node(state, name)) is not None and answer.stale:
        yield "Old words", answer.words


def _hit(view: RunView, name: str, snippet: Snippet) -> SearchHit:
    line = finding_line(view, name)
    return SearchHit(
        node=name,
        title=node_title(view.state.dag, name),
        agent=line["agent"],
        state=line["state"],
        mark=line["mark"],
        snippet=snippet,
    )
