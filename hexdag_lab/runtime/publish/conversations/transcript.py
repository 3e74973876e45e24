"""`Transcript`: turns steps into turns. Each request repeats the history, so it finds out which messages are new."""

from __future__ import annotations

import json
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, field
from functools import cache
from typing import Any

from hexdag_lab.core.base.data_secrets import masked_data
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.runs.model_calls import NO_CALLS, CallReceipt
from hexdag_lab.model_calls.formats.format import PromptPart
from hexdag_lab.model_calls.thoughts import split_thoughts
from hexdag_lab.runtime.publish.step_list import RecordedStep
from hexdag_lab.support.environment_secrets import environment_secrets

from .call_content import CallContent, parsed
from .conversation import ConversationTurn, TurnRole
from .team import Team

_OF_MODEL = ("assistant", "tool_call")
_ROLES: dict[str, TurnRole] = {"assistant": "model", "system": "system", "user": "user"}
_STATES = {
    "waiting": "waits for a decision",
    "running": "running",
    "rejected": "rejected",
    "dropped": "withdrawn",
    "unknown": "it is not known whether it was done",
}
FROM_PROMPT = "given in the prompt"
REPLAYED, REPLAY_ENDS = "replayed", "Replay ends here."


@dataclass
class _Prompt:
    """How far one request has been read. Messages are named by their numbers in the transcript."""

    depth: int
    cursor: int  # the latest that it has repeated
    messages: set[int] = field(default_factory=set)
    calls: list[tuple[str, int]] = field(default_factory=list)  # those without a result yet, with the provider's id
    follows: int = -1  # the latest message of a model in it
    follows_known: int = -1  # the latest such that was there before


class Transcript:
    """Takes the steps of one pass, in their order."""

    def __init__(self) -> None:
        self.totals = NO_CALLS
        self._turns: dict[int, ConversationTurn] = {}  # by number, in the order to show them
        self._key_of = cache(_key_of)
        self._numbers = defaultdict[Hashable, list[int]](list)  # of the messages with a key, rising
        self._prompts: dict[int, set[int]] = {}  # for a model's message, the messages that it has answered
        self._not_run: list[int] = []  # tool calls that models have asked for
        self._overtaken = set[int]()  # those of them that stand above an earlier call, which has moved to the end
        self._not_told: dict[int, str] = {}  # those whose results no prompt has had yet, with the provider's id
        self._previews = set[int]()  # those that have only the beginning of their result
        self._team = Team(self._turns)
        self._latest_user = self._latest_answer = -1
        self._failed: tuple[PromptPart, ...] | None = None  # the prompt of the latest call, if that has failed
        self._was_replayed = False

    @property
    def turns(self) -> list[ConversationTurn]:
        self._restore_order(depth=0, before=len(self._turns))
        return self._team.arranged()

    def _restore_order(self, *, depth: int, before: int) -> None:
        """Put the calls that have not run below the earlier calls of their answer, and the steps inside those."""
        for number in sorted(self._overtaken):
            if number < before and self._turns[number].depth >= depth:
                self._overtaken.remove(number)
                self._turns[number] = self._turns.pop(number)

    def _add(self, turn: ConversationTurn, part: PromptPart | None = None) -> int:
        number = len(self._turns)
        self._turns[number] = turn
        if part is not None:
            self._note(part, number)
        return number

    def _note(self, part: PromptPart, number: int) -> None:
        self._numbers[self._key_of(part)].append(number)
        if part.id:
            self._numbers[self._key_of(part), part.id].append(number)
            self._numbers[part.name, part.id].append(number)  # a framework may mend the arguments

    # -- calls of models

    def add_call(self, index: int, step: RecordedStep, receipt: CallReceipt, content: CallContent) -> None:
        """Adds the turns of one model call: its prompt's new messages, its answer, and the tools it asks for."""
        self._restore_order(depth=step.depth, before=len(self._turns))
        self.totals = self.totals.plus_first_cost(receipt)
        thinking, text = split_thoughts(content.answer.text)
        turn = ConversationTurn(role="model", text=text, thinking=content.answer.thinking or thinking)
        _describe(turn, index, step)
        if receipt.replayed:
            turn.cost, turn.is_estimate = None if receipt.price is None else float(receipt.price), receipt.is_estimate
        if content.is_embedding:
            turn.notes.append(f"embeddings by {step.name}")
            self._team.note_step(self._add(turn), step)
            return
        known = len(self._turns)
        prompt = _Prompt(step.depth, len(self._turns) if content.has_stored_history else -1)
        if content.parts != self._failed:
            self._read_prompt(content.parts, prompt)
        self._failed = content.parts if step.error else None
        if left_out := self._prompts.get(prompt.follows, set()) - prompt.messages:
            turn.notes.append(f"its prompt drops {counted(len(left_out), 'earlier message')}")
        if used := content.answer.provider_tools:
            turn.notes.append(f"the provider has run {', '.join(dict.fromkeys(used))}")
        if receipt.is_cut:
            turn.notes.append("cut off at its token limit")
        if not (text.strip() or content.answer.tools or step.error):
            turn.notes.append("its text is not shown" if step.why_no_text else "no text")
        if self._was_replayed and not step.replayed:
            turn.warning = REPLAY_ENDS
        self._was_replayed = step.replayed
        self._latest_answer = self._add(turn, PromptPart("assistant", text))
        self._prompts[self._latest_answer] = prompt.messages
        for tool in content.answer.tools.values():
            number = self._add_tool_call(PromptPart.of_call(tool), step.depth)
            self._prompts[number] = prompt.messages
            self._not_run.append(number)
        new = range(known, len(self._turns))
        self._team.note_call(step, receipt, content, new, answer=self._latest_answer, follows=prompt.follows_known)

    def _read_prompt(self, parts: Sequence[PromptPart], prompt: _Prompt) -> None:
        """Matches the messages of a request with the turns so far, and adds a turn for each new one."""
        end_of_history = max((at for at, part in enumerate(parts) if part.role in _OF_MODEL), default=-1)
        known = len(self._turns)
        for at, part in enumerate(parts):
            if part.role == "tool_result":
                self._tell(part, prompt, is_history=at < end_of_history)
                continue
            number = self._find(part, prompt, is_history=at <= end_of_history, is_latest=at == end_of_history)
            is_request = at == len(parts) - 1 and part.role == "user"
            # Without it, the answer would seem to be that to the request in between.
            if number is None or (is_request and number < self._latest_user < known):
                number = self._add_from_prompt(part, prompt.depth)
            prompt.cursor = number
            prompt.messages.add(number)
            if part.role in _OF_MODEL:
                prompt.follows = number
            if part.role in _OF_MODEL and number < known:
                prompt.follows_known = number
            if part.author:
                self._team.note_author(number, part.author)
            if part.role == "tool_call":
                prompt.calls.append((part.id, number))

    def _find(self, part: PromptPart, prompt: _Prompt, *, is_history: bool, is_latest: bool) -> int | None:
        """Return the message that a part repeats. A second "yes" after the model's latest answer repeats none."""
        key, known = self._key_of(part), self._numbers
        numbers = known.get((key, part.id)) or known.get(key) or known.get((part.name, part.id), [])
        if is_latest and numbers and numbers[-1] not in prompt.messages:  # a trimmed history may fit earlier too
            return numbers[-1]
        for at in range(bisect_right(numbers, prompt.cursor), len(numbers)):
            if numbers[at] not in prompt.messages:
                return numbers[at]
        if not is_history:
            return None
        # A summary stands before messages that are older than it.
        return next((number for number in reversed(numbers) if number not in prompt.messages), None)

    def _add_from_prompt(self, part: PromptPart, depth: int) -> int:
        """Adds a turn for a message that is known only from a prompt, and returns its number."""
        if part.role == "tool_call":
            number = self._add_tool_call(part, depth)
            self._turns[number].notes.append(FROM_PROMPT)
            return number
        turn = ConversationTurn(role=_ROLES[part.role], text=part.text, images=part.images, depth=depth)
        if part.role == "assistant":
            turn.notes.append(FROM_PROMPT)
            turn.text = self._beyond_answer(split_thoughts(part.text).answer)
            if not turn.text:
                self._note(part, self._latest_answer)
                return self._latest_answer
        number = self._add(turn, part)
        if part.role == "user":
            self._latest_user = number
        return number

    def _beyond_answer(self, text: str) -> str:
        """Frameworks send an answer back in pieces, or with a tool's result appended."""
        answer = self._turns.get(self._latest_answer)
        if answer is None:
            return text
        if _squeezed(text) in _squeezed(answer.thinking + answer.text):
            return ""
        return text.strip().removeprefix(answer.text.strip() + "\n").strip()

    # -- tools and questions

    def _add_tool_call(self, part: PromptPart, depth: int) -> int:
        number = self._add(
            ConversationTurn(role="tool", name=part.name, arguments=_shown_arguments(part.text), depth=depth), part
        )
        self._not_told[number] = part.id
        return number

    def _tell(self, part: PromptPart, prompt: _Prompt, *, is_history: bool) -> None:
        """Give a result in a prompt to its call."""
        number = self._call_of(part, prompt)
        if number is None and part.id and not is_history:  # an old result may have the id of a new call
            number = next((number for number, id_ in self._not_told.items() if id_ == part.id), None)
        if number is None:
            if self._key_of(part) not in self._numbers:  # else its call was trimmed away
                turn = ConversationTurn(
                    role="tool", name=part.name, result=part.text, notes=[FROM_PROMPT], depth=prompt.depth
                )
                self._numbers[self._key_of(part)].append(self._add(turn))
            return
        if self._not_told.pop(number, None) is None:
            return
        self._numbers[self._key_of(part)].append(number)
        turn = self._turns[number]
        turn.images = part.images
        if number in self._previews or (turn.result is None and not turn.error):
            turn.result = part.text
        elif not says_the_same(part.text, turn.error or turn.result or ""):
            turn.told = part.text

    def _call_of(self, result: PromptPart, prompt: _Prompt) -> int | None:
        """The turn of the tool call that `result` answers: found by id, or else by name and order."""
        for id_, number in prompt.calls:
            if id_ == result.id if id_ and result.id else result.name in ("", self._turns[number].name):
                prompt.calls.remove((id_, number))
                return number
        return None

    def add_tool(self, index: int, step: RecordedStep, result: str | None, *, is_preview: bool = False) -> None:
        """Adds a tool call that has run, merged with the model's request for it if there was one."""
        number = self._asked_for(step)
        if number is None:
            number = self._add(ConversationTurn(role="tool", name=step.name))
        else:
            self._not_run.remove(number)
            self._overtaken.discard(number)
            self._restore_order(depth=step.depth, before=number)
            answered = self._prompts[number]  # one object for all calls of an answer
            self._overtaken.update(each for each in self._not_run if each > number and self._prompts[each] is answered)
        turn = self._turns[number] = self._turns.pop(number)  # to the end, where the steps inside it follow
        _describe(turn, index, step)
        if turn.name != step.name:
            turn.notes.append(f"runs {step.name}")
        if step.is_action:
            turn.role = "action"
        if step.arguments or not step.why_no_text:
            turn.arguments = step.arguments
            turn.proposed_arguments = step.proposed_arguments
            turn.injected = dict(step.injected)
        turn.result = result
        self._team.note_step(number, step)
        if is_preview:
            self._previews.add(number)

    def _asked_for(self, step: RecordedStep) -> int | None:
        """Return the model's call that a step carries out. Code may add arguments, or offer it under another name."""
        proposed = step.proposed_arguments or step.arguments

        def likeness(number: int) -> tuple[bool, bool, bool]:
            turn = self._turns[number]
            has_arguments = bool(turn.arguments) and (turn.arguments or {}).items() <= proposed.items()
            return turn.name == step.name, has_arguments, number > self._latest_answer

        waiting = (each for each in self._not_run if each in self._not_told and self._turns[each].depth == step.depth)
        best = max(waiting, key=likeness, default=None)
        return best if best is not None and any(likeness(best)[:2]) else None

    def add_receive(self, index: int, step: RecordedStep, outcome: str, message: str | None) -> None:
        text = f"{step.message} {outcome}".lstrip()
        turn = ConversationTurn(role="receive", text=text, result=message)
        _describe(turn, index, step)
        self._team.note_step(self._add(turn), step)

    def add_question(self, index: int, step: RecordedStep, answer: str | None) -> None:
        turn = ConversationTurn(role="question", text=step.name, result=answer)
        _describe(turn, index, step)
        latest = self._turns.get(self._latest_answer)
        if latest is not None and latest.text == turn.text:  # the code passes the model's words on
            turn.text = ""
        self._team.note_step(self._add(turn, PromptPart("user", answer or "")), step)


def _describe(turn: ConversationTurn, index: int, step: RecordedStep) -> None:
    """Copies a step's identity and state into `turn`, with notes such as "approved by" or "replayed"."""
    turn.step, turn.step_id, turn.depth = index, step.id, step.depth
    turn.began, turn.ended, turn.waited, turn.cost = step.began, step.ended, step.waited, step.cost
    turn.is_estimate, turn.replayed = step.is_estimate, step.replayed
    turn.error = step.error or ""
    turn.warning = step.repeat_warning or turn.warning
    turn.state = step.state if step.recorded else ""
    if step.state in _STATES:
        turn.notes.append(_STATES[step.state])
    if step.corrected_by:
        turn.notes.append(f"corrected by {step.corrected_by}")
    if step.approved_by:
        verb = "answered" if step.kind == "question" else "approved"
        turn.notes.append(f"{verb} by {', '.join(step.approved_by)}")
    if step.is_planned:
        turn.notes.append("planned, not run")
        if step.needs_vote:
            turn.notes.append("would need a vote")
    elif step.is_refused:
        turn.notes.append("refused in this dry run")
    elif step.is_sent:
        turn.notes.append("really sent in this dry run")
    elif step.replayed:
        turn.notes.append(REPLAYED)


def _key_of(part: PromptPart) -> Hashable:
    """The key by which a message is recognised again. A text has no role: one agent's answer is another's request."""
    if part.role == "tool_call":
        return part.role, part.name, json.dumps(_arguments_in(part.text), sort_keys=True)
    if part.role == "tool_result":
        return part.role, part.id, part.text
    return _squeezed(split_thoughts(part.text).answer), part.images


def _squeezed(text: str) -> str:
    return "".join(text.split())


def _shown_arguments(text: str) -> dict[str, Any]:
    """The arguments of a model's call, masked like those of a recorded step."""
    arguments: dict[str, Any] = masked_data("", _arguments_in(text), environment_secrets())
    return arguments


def _arguments_in(text: str) -> dict[str, Any]:
    value = parsed(text or "{}")
    return value if isinstance(value, dict) else {"input": value}


def says_the_same(told: str, result: str) -> bool:
    """Code sends a value as JSON or as its `str`, and Gemini needs an object around it."""
    value, sent = parsed(result), parsed(told)
    forms = [told, sent, *sent.values()] if isinstance(sent, dict) and len(sent) == 1 else [told, sent]
    return any(form in (result, value, str(value)) for form in forms)
