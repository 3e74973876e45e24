"""`ConversationPage`: a conversation as plain data for one viewer, in a size that a page can take."""

from __future__ import annotations

import re
from dataclasses import replace

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.runtime.publish.conversations.conversation import (
    ConversationTurn,
    RecordedConversation,
    argument_texts,
    changed_texts,
    in_reading_order,
    readable_result,
    tried_code,
    unframed,
)
from hexdag_lab.runtime.publish.conversations.reader import ConversationReader
from hexdag_lab.runtime.publish.run_view import Read

from .call_fields import field_data
from .call_messages import read_inline
from .conversation_data import ConversationAsked, ThreadData, TurnData
from .questions import asked as open_questions
from .steps import shown_step
from .tool_calls import call_row, shown_to
from .wording import clean

PAGE = 75  #: turns
MAX_TEXT, MAX_WHOLE_TEXT = 8_000, 2_000_000  #: characters of one text, and of one that was asked for
MAX_NAME, MAX_NOTE = 100, 600
MAX_IMAGES = 4_000_000  #: characters of all images
RESULT = "r"  #: ends the id of a result that stands apart from its call
INLINE_IMAGE = re.compile(r"data:image/(png|jpe?g|gif|webp);base64,")


class ConversationPage:
    """Makes the threads of one update. `turns` collects those that they list."""

    def __init__(self, state: RunState, viewer: str, asked: ConversationAsked, read: Read = read_inline) -> None:
        self._state, self._viewer = state, viewer
        self._read = read
        self._whole = set(asked.get("whole", ()))
        self._first = PAGE * max(1, asked.get("pages", 1))
        self._room_for_images = MAX_IMAGES
        self.turns: dict[str, TurnData] = {}

    def thread(
        self, conversation: RecordedConversation, name: str, start: int = 0, earlier: tuple[int, ...] = ()
    ) -> ThreadData:
        """Return the turns from `start` on, behind some `earlier` ones. `name` begins their ids."""
        shown = ((at, turn) for at, turn in in_reading_order(conversation.turns) if at >= start or at in earlier)
        listed = [(f"{name}{at}{RESULT if turn.role == 'result' else ''}", turn) for at, turn in shown]
        first, last = dict(listed[: self._first]), dict(listed[self._first :][-PAGE:])
        for id_, turn in (first | last).items():
            self.turns[id_] = self._turn(turn, MAX_WHOLE_TEXT if id_ in self._whole else MAX_TEXT)
        return {
            "first": list(first),
            "hidden": len(listed) - len(first) - len(last),
            "last": list(last),
            "writing": [],
            "summary": str(conversation.totals) if conversation.totals.calls else "",
            "notes": [clean(note, MAX_NOTE) for note in conversation.notes],
            "result": clean(conversation.result, MAX_NOTE),
            "error": clean(conversation.error, MAX_NOTE),
        }

    def beginning(self, conversation: RecordedConversation, name: str, end: int) -> ThreadData:
        return self.thread(replace(conversation, turns=conversation.turns[:end], notes=(), result="", error=""), name)

    def _turn(self, turn: ConversationTurn, most: int) -> TurnData:
        def within(text: str) -> str:
            return safe(text if len(text) <= most else f"{text[:most]}…")

        if turn.is_lab_prompt:
            turn = replace(turn, text=unframed(turn.text))
        arguments = argument_texts(turn)
        texts = [turn.text, turn.thinking, turn.result or "", turn.told, turn.error, *dict(arguments).values()]
        data: TurnData = {
            "role": turn.role,
            "name": clean(turn.name, MAX_NAME),
            "text": within(turn.text),
            "thinking": within(turn.thinking),
            "images": [],
            "arguments": None if turn.arguments is None else [(name, within(text)) for name, text in arguments],
            "result": None if turn.result is None else within(turn.result),
            "told": within(turn.told),
            "error": within(turn.error),
            "notes": [clean(note, MAX_NOTE) for note in turn.notes],
            "warning": clean(turn.warning, MAX_NOTE),
            "step_id": turn.step_id,
            "depth": turn.depth,
            "omitted": sum(max(0, len(text) - most) for text in texts),
            "speaker": clean(turn.speaker, MAX_NAME),
            "hands_to": clean(turn.hands_to, MAX_NAME),
            "began": turn.began,
            "ended": turn.ended,
            "waited": turn.waited,
            "cost": turn.cost,
        }
        if changes := changed_texts(turn):
            data["changes"] = [(name, within(proposed), within(ran)) for name, proposed, ran in changes]
        if (readable := readable_result(turn.result or "")) != (turn.result or ""):
            data["readable"] = within(readable)
        if turn.is_lab_prompt:
            data["passes_on"] = [
                (one.kind, clean(one.by, MAX_NAME), one.verb, safe(one.text)) for one in turn.passes_on
            ]
        if turn.injected:
            data["injected"] = field_data(turn.injected)
        for image in turn.images:
            self._add_image(data, image)
        if turn.output or tried_code(turn):
            data["tried"] = shown_step(turn, within)
            data["tried"]["plots"] = data["images"]
            data["images"] = []
        self._add_decision(data)
        return data

    def _add_image(self, data: TurnData, address: str) -> None:
        if not INLINE_IMAGE.match(address):
            data["notes"].append(f"not loaded: {clean(address, MAX_NAME)}")
        elif len(address) > self._room_for_images:
            data["notes"].append("an image is left out, because of its size")
        else:
            self._room_for_images -= len(address)
            data["images"].append(safe(address))

    def _add_decision(self, data: TurnData) -> None:
        state = self._state
        entry = state.steps.entries.get(data["step_id"])
        if entry is None or data["role"] == "result":
            return
        if entry.intent.kind == "action" and entry.state == "done":
            data["done_at"] = state.steps.entries.get(entry.origin, entry).at
        if (proposal := state.proposals.get(entry.request)) is not None:
            row = call_row(state, shown_to(state, proposal, self._viewer), self._viewer, self._read)
            if not proposal.terminal:
                data["vote"] = row
            elif entry.state != "rejected" and data["arguments"] is not None:  # a rejection has its reasons already
                for vote in (vote for vote in row["votes"] if vote["reason"]):
                    stance = "" if vote["choice"] == Choice.APPROVE.value else " did not approve"
                    data["notes"].append(f"{vote['voter']}{stance}: {vote['reason']}")
        elif entry.state == "waiting" and self._viewer:
            for question in open_questions(state, self._viewer):
                if question["id"] == entry.request:
                    data["question"] = question

    def offer_rewinds(self, reader: ConversationReader) -> None:
        """Mark the steps to which the viewer can rewind. A result can be edited if it is plain data, or is missing."""
        steps = {step.id: step for step in reader.steps if step.recorded and not step.depth and not step.why_no_text}
        for id_, data in self.turns.items():
            if (step := steps.get(data["step_id"])) is not None and step.kind != "receive":
                is_object = step.kind == "tool" and step.state == "done" and not reader.has_plain_result(step)
                has_no_result = step.kind == "model" or "tried" in data or id_ + RESULT in self.turns
                data["rewind"] = "afresh" if has_no_result or is_object else "edit"
