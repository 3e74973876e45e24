"""The conversations that are open on one screen. Each follows its own run, which need not be that of the screen."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.machine.case_tests.results import test_of
from hexdag_lab.core.machine.steps.unmarked_tools import describe_unmarked
from hexdag_lab.core.proposals.proposal import run_of
from hexdag_lab.lab import Run
from hexdag_lab.runtime.publish.case_passes import was_stage
from hexdag_lab.runtime.publish.conversations.conversation import ConversationTurn, RecordedConversation
from hexdag_lab.runtime.publish.conversations.reader import ConversationReader
from hexdag_lab.runtime.publish.conversations.rewinds import Parting, parting_of, rewinds_of
from hexdag_lab.runtime.publish.item_values import state_in
from hexdag_lab.runtime.publish.node_output import ANSWER
from hexdag_lab.runtime.publish.run_view import RunView, reader_of
from hexdag_lab.serialization.item_keys import key_text
from hexdag_lab.views.model.conversation import ConversationPage
from hexdag_lab.views.model.conversation_data import ConversationAsked, ConversationData, RewindData, TurnData
from hexdag_lab.views.model.lanes import lanes_of
from hexdag_lab.views.model.messages import ConversationMessage, ConversationRequest, DecidedCallsRequest, ToPage
from hexdag_lab.views.model.tool_calls import decided_calls
from hexdag_lab.views.model.wording import NOT_SIGNED_IN

from .call_lists import is_withheld
from .compared_case import compare_case
from .updates import Updates

MAX_OPEN = 24  #: a page that is reloaded does not close its own; a case has one for each stage
MAX_WRITING = 3  #: answers that are shown while they come
HAS_RUN_AGAIN = "It has run again since, and this is its latest conversation."
ONLY_OF_CALLS = "This widget shows only the conversations of calls that were put to the vote."


class Conversations:
    """Call it on the thread of its screen.

    Args:
        open_run: Returns a run by its id. The empty one is that of the screen.
        may_rewind: Whether the screen allows that action.
        only_of_calls: Whether a conversation can be reached only from a card.
    """

    def __init__(
        self,
        open_run: Callable[[str], Run],
        viewer: str,
        send: Callable[[ToPage], None],
        *,
        may_rewind: bool = False,
        only_of_calls: bool = False,
    ) -> None:
        self._open_run, self._viewer, self._send = open_run, viewer, send
        self._may_rewind, self._only_of_calls = may_rewind, only_of_calls
        self._open: dict[str, _Followed] = {}

    def receive(self, request: ConversationRequest) -> None:
        key, asked = str(request["key"]), request["asked"]
        if asked is None:
            self._close(key)
            return
        try:
            followed = self._open.get(key) or self._follow(key, asked)
        except HexdagError as error:
            self._send(_refusal(key, error))
            return
        followed.updates.do(partial(followed.ask, asked))

    def _follow(self, key: str, asked: ConversationAsked) -> _Followed:
        proposal = asked.get("call") or asked.get("test")
        if proposal and not self._viewer:
            raise SchemaError(NOT_SIGNED_IN.format("read it"))
        if self._only_of_calls and not proposal:
            raise SchemaError(ONLY_OF_CALLS)
        run = self._open_run(run_of(proposal) if proposal else asked.get("run", ""))
        if len(self._open) >= MAX_OPEN:
            self._close(next(iter(self._open)))
        self._open[key] = _Followed(key, run, asked, self._viewer, self._send, may_rewind=self._may_rewind)
        return self._open[key]

    def list_decided(self, request: DecidedCallsRequest) -> None:
        """Answer with a page of the calls that were put to the vote. Each leads to its conversation."""
        try:
            page = decided_calls(self._open_run(str(request["run"])).feed.state, self._viewer, int(request["first"]))
        except HexdagError as error:
            self._send({"t": "done", "n": request["n"], "text": str(error)})
            return
        self._send({"t": "done", "n": request["n"], "text": "", "answer": page})

    def _close(self, key: str) -> None:
        if key in self._open:
            self._open.pop(key).updates.stop()

    def close(self) -> None:
        for key in list(self._open):
            self._close(key)


def _refusal(key: str, error: HexdagError) -> ConversationMessage:
    return {"t": "conversation", "key": key, "shown": None, "turns": {}, "error": safe(str(error))}


class _Followed:
    """One conversation. It has a thread of its own, so that a long one does not hold up the screen's buttons."""

    def __init__(
        self,
        key: str,
        run: Run,
        asked: ConversationAsked,
        viewer: str,
        send: Callable[[ToPage], None],
        *,
        may_rewind: bool,
    ) -> None:
        self._key, self._run, self._viewer, self._send, self._may_rewind = key, run, viewer, send, may_rewind
        self._asked = asked
        self._proposal = asked.get("call", "")
        proposal = run.feed.state.proposals.get(self._proposal)
        self._call = None if proposal is None else proposal.call
        self._node = asked.get("node", "") if self._call is None else self._call.node
        if proposal is not None and proposal.is_answer:
            self._node = proposal.answered_node
        elif self._proposal and self._call is None:
            raise SchemaError(f"{self._proposal} is no call of a tool in {run.id}")
        self._item = asked.get("item")
        self._test = asked.get("test", "")
        self._compared: object = None  # the test as it was last read
        self._reader = ConversationReader(self._node)
        self._trial_readers: dict[str, ConversationReader] = {}
        self._stage_readers: dict[str, ConversationReader] = {}
        self._sent: ConversationMessage | None = None
        self.updates = Updates(lambda _: None, lambda _: self._tell())

    def ask(self, asked: ConversationAsked) -> None:
        self._asked, self._sent = asked, None
        self.updates.follow(self._run.feed)

    def _tell(self) -> None:
        try:
            view = self._run.view.seen_by(self._viewer)
            if version := self._asked.get("version"):
                view = view.in_state(state_in(view.state, view.version(version).number))
            page = ConversationPage(view.state, self._viewer, self._asked, reader_of(view))
            message = ConversationMessage(t="conversation", key=self._key, shown=None, turns=page.turns, error="")
            if self._asked.get("lanes_only"):
                message["lanes"] = lanes_of(self._turns_by_stage(view))
            elif not self._test:
                item = self._item_key(view)
                conversation = self._reader.read(view, item)
                message["shown"] = self._read(view, page, item, conversation)
                message["lanes"] = lanes_of({self._node: conversation.turns})
            elif self._sent is not None and self._compared is test_of(view.state, self._test):
                return
            else:
                self._compared = test_of(view.state, self._test)
                message["compared"] = compare_case(view, page, self._test, str(self._item), self._asked.get("pair", 0))
        except HexdagError as error:
            message = _refusal(self._key, error)
        if message != self._sent:
            known: dict[str, TurnData] = {} if self._sent is None else self._sent["turns"]
            changed = {id_: turn for id_, turn in message["turns"].items() if known.get(id_) != turn}
            self._sent = message
            self._send({**message, "turns": changed})

    def _turns_by_stage(self, view: RunView) -> dict[str, list[ConversationTurn]]:
        """Return the turns of a whole case. A wait for a message is no step until it ends, so this adds one."""
        case = view.cases.find(self._item)
        turns = {}
        for stage in case.stages:
            if stage in view.dag:
                reader = self._stage_readers.setdefault(stage, ConversationReader(stage))
                turns[stage] = reader.read(view, case.key).turns
        if case.row.listeners and case.stage in turns:
            own = turns[case.stage]
            began = case.row.receive_at(case.row.listeners[0].position).called_at
            wait = ConversationTurn(
                role="receive", state="waiting", speaker=own[-1].speaker if own else "", began=began
            )
            turns[case.stage] = [*own, wait]
        return turns

    def _read(
        self, view: RunView, page: ConversationPage, item: str | None, conversation: RecordedConversation
    ) -> ConversationData:
        state = view.state
        rewinds = rewinds_of(state, self._node, item)
        rewind, parting = None, None
        if (trial := self._asked.get("trial", "")) in rewinds:
            rewind, parting = self._rewind(view, page, trial, item, conversation)
        thread = page.thread(conversation, "run", parting.in_run if parting else 0)
        thread["writing"] = self._writing(view, self._reader, item)
        lacks_call = self._call is not None and all(step.request != self._proposal for step in self._reader.steps)
        if lacks_call or (rewind and not parting):
            thread["notes"].append(HAS_RUN_AGAIN)
        may_rewind = self._may_rewind and not was_stage(state, self._node)
        if may_rewind and self._viewer == state.owner and not state.finished and not self._asked.get("version"):
            page.offer_rewinds(self._reader)
        return {
            "run": state.run,
            "node": self._node,
            "item": item,
            "title": safe(conversation.title),
            "thread": thread,
            "rewind": rewind,
            "rewinds": rewinds,
            "unmarked": describe_unmarked(state.steps, self._node),
        }

    def _item_key(self, view: RunView) -> str | None:
        if self._call is not None and was_stage(view.state, self._node):
            return str(self._call.item)
        items, item = self._reader.items(view), self._item
        if self._call is not None:
            # By scope, because another item may have its position now.
            scope = self._call.scope.partition("/")[0]
            item = items.positions_of_scopes.get(scope)
            if scope and item is None:
                rec = view.state.nodes.get(self._node)
                if rec is None or view.state.steps.scope(self._node, scope).pass_id[0] != rec.fence:
                    raise SchemaError(f"the item that has made this call is not among those of {self._node} now")
                return key_text(self._call.item)
        if isinstance(item, int) and item in items.rows:
            return items.rows[item].key
        return None if item is None else str(item)

    def _rewind(
        self, view: RunView, page: ConversationPage, trial: str, item: str | None, in_run: RecordedConversation
    ) -> tuple[RewindData, Parting | None]:
        reader = self._trial_readers.get(trial) or ConversationReader(self._node, trial=trial)
        self._trial_readers = {trial: reader}
        record = view.state.trial_records[trial]
        in_trial = reader.read(view, item)
        parting = parting_of(record, in_run, in_trial)
        ends = parting or Parting(0, 0)
        thread = page.thread(in_trial, "trial", ends.in_trial, ends.new_prompts)
        thread["writing"] = self._writing(view, reader, item)
        shared = page.beginning(in_run, "run", ends.in_run)
        return {"id": trial, "shared": shared, "thread": thread, "is_over": view.state.trials[trial].over}, parting

    def _writing(self, view: RunView, reader: ConversationReader, item: str | None) -> list[str]:
        state, rec = view.state, reader.state.nodes.get(self._node)
        streamed = {line.stream.removeprefix(ANSWER): line.text for line in self._run.feed.log.answers(self._node)}
        found = []
        for call in state.ledger.open.values():
            source = call.source
            is_of_attempt = rec is not None and (source.node, source.fence) == (self._node, rec.fence)
            if is_of_attempt and item in (None, key_text(source.item)):
                found.append("" if is_withheld(view, call) else safe(streamed.get(call.id, "")))
        return found[:MAX_WRITING]
