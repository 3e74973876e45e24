"""`CallLists`: the lists of calls on one screen, with the page and the call that its user has opened in each."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.machine.model_calls.ledger import CallEntry
from hexdag_lab.core.runs.model_calls import CallReceipt, CallReservation
from hexdag_lab.runtime.publish.call_list import CallList, ModelCall, caller_of
from hexdag_lab.runtime.publish.node_output import ANSWER, Log
from hexdag_lab.runtime.publish.run_view import RunView, why_no_text
from hexdag_lab.views.model import wording
from hexdag_lab.views.model.call_data import CallPage, CallPages, CallsUnderWay, CallTextData, StreamedAnswer
from hexdag_lab.views.model.calls import MAX_NAME, CallsAsked, call_page, call_text, excerpt_of
from hexdag_lab.views.model.messages import ShownParts

RUN = "run"  #: the name of the list of all calls; the other is "node NAME"
MAX_STREAMED = 3  #: answers that are shown while they come


class _TextCache:
    """Keeps what was made of the texts on the screen. A screen is updated often, and a text may have megabytes."""

    def __init__(self, make: Callable[[ModelCall], Any]) -> None:
        self._make = make
        self._earlier: dict[ModelCall, Any] = {}
        self._used: dict[ModelCall, Any] = {}

    def __call__(self, call: ModelCall) -> Any:
        if call.is_withheld:
            return self._make(call)
        if call in self._earlier:
            self._used[call] = self._earlier[call]
            return self._used[call]
        made = self._make(call)
        if not call.why_no_text:  # else the store may be back next time
            self._used[call] = made
        return made

    def forget_unused(self) -> None:
        self._earlier, self._used = self._used, {}


class CallLists:
    """The list of the whole run is sent once the page has asked for it."""

    def __init__(self) -> None:
        self._asked: dict[str, tuple[str, CallsAsked]] = {}  # by the kind of list, with its name
        self._excerpts = _TextCache(excerpt_of)
        self._texts = _TextCache(call_text)

    def ask(self, sent: Any) -> None:
        """Take the field `calls` of a message."""
        name, *asked = sent
        kind = str(name).partition(" ")[0]
        if kind in CallPages.__annotations__:
            self._asked[kind] = str(name), CallsAsked.of(asked)

    def parts(self, view: RunView, node: str, log: Log | None) -> ShownParts:
        """Return the lists for a selected node. A moment in the past has no `log`."""
        pages: CallPages = {}
        texts: dict[str, CallTextData] = {}
        if RUN in self._asked:
            pages["run"] = self._page(RUN, view.recent_calls, texts)
        if node and (of_node := view.recent_calls.where(lambda entry: entry.source.node == node)):
            pages["node"] = self._page(f"node {node}", of_node, texts)
        if view.state.queue is not None and (count := view.state.queue.archived_count):
            for page in filter(None, (pages.get("run"), pages.get("node"))):
                page["summary"] += f" · without {count:,} older cases; open a case to see its calls"
        self._excerpts.forget_unused()
        self._texts.forget_unused()
        return {"calls": pages, "call_texts": texts, "calls_under_way": self._under_way(view, node, log)}

    def _page(self, name: str, calls: CallList, texts: dict[str, CallTextData]) -> CallPage:
        """Return a page, and add the text of its opened call to `texts`."""
        asked_of, asked = self._asked.get(name.partition(" ")[0], ("", CallsAsked()))
        if asked_of != name:
            asked = CallsAsked()
        if asked.opened:
            for call in calls.where(lambda entry: entry.receipt.id == asked.opened):
                texts[call.id] = self._texts(call)
        return call_page(name, calls, asked, self._excerpts)

    def _under_way(self, view: RunView, node: str, log: Log | None) -> CallsUnderWay:
        state = view.state
        if log is None or not node or not state.nodes[node].is_under_way:
            return {"count": 0, "answers": []}
        sent = {id_: each for id_, each in state.ledger.open.items() if each.source.node == node}
        answers: list[StreamedAnswer] = []
        for line in log.answers(node):
            call = sent.get(line.stream.removeprefix(ANSWER))
            if call is not None and not is_withheld(view, call):
                caller = wording.clean(caller_of(call.source), MAX_NAME)
                answers.append({"id": call.id, "caller": caller, "text": safe(line.text)})
        return {"count": len(sent), "answers": answers[:MAX_STREAMED]}


def is_withheld(view: RunView, call: CallReservation) -> bool:
    """Whether the viewer will not see the text of this call when it has ended."""
    state = view.state
    return bool(why_no_text(view, CallEntry(0, state.at, state.version, call.source, CallReceipt(call.id, call.model))))
