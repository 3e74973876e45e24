"""`Team`: whose each turn of a conversation is, who hands over to whom, and which agent works inside which tool."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise

from hexdag_lab.core.base.safe_text import clean
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.runs.model_calls import NO_CALLS, CallReceipt, CallTotals
from hexdag_lab.model_calls.receipts import MAX_SPEAKER
from hexdag_lab.runtime.publish.step_list import RecordedStep

from .call_content import CallContent
from .conversation import ConversationTurn

MAX_EXCERPT = 40  #: characters of the instructions that stand for a name
MAX_LEAD_IN = 20  #: of those, before the first word that differs
MIN_QUOTE = 20  #: characters; a shorter text may be part of another by chance
MAX_DELAY = 0.05  #: seconds by which the journal may have the end of a call late
_HANDOFF = re.compile(r"(?:transfer|hand_?off|hand_?over)_(?:back_)?to_(.+)|hand_?off", re.IGNORECASE)
_ANY_AGENT = ("agent", "member")  #: as in `transfer_to_agent`, which all agents share
_SENTENCE_END = re.compile(r"(?<=[.!?])\s|\n")


@dataclass(eq=False)
class _Speaker:
    """`name` is its own. `called` is the one that a handoff has for it, and `tool` is the one in which it works."""

    name: str
    model: str = ""
    system: str = ""
    called: str = ""
    tool: str = ""
    totals: CallTotals = NO_CALLS


@dataclass(eq=False)
class _Dialogue:
    """The calls that go on from one first prompt. `tool` is the turn inside which they are made."""

    first: int
    tool: int | None
    asked: list[int] = field(default_factory=list)  # the tools that its latest answer asks for


class Team:
    """Turns are named by their numbers in `turns`, which the transcript fills."""

    def __init__(self, turns: Mapping[int, ConversationTurn]) -> None:
        self._turns = turns
        self._speakers: dict[tuple[str, str, str], _Speaker] = {}  # by recorded name, model and system prompt
        self._speaker_of: dict[int, _Speaker] = {}
        self._dialogue_of: dict[int, _Dialogue] = {}
        self._latest_of: dict[_Speaker, int] = {}  # its latest answer
        self._latest_at: dict[int, int] = {}  # the latest answer, by the depth of its step
        self._marked_at: dict[int, int] = {}  # likewise, the latest call of a marked tool
        self._unmarked: dict[int, int] = {}  # calls of other tools whose callers have not gone on, with their answers
        self._hands_to: dict[int, _Speaker] = {}

    def note_call(
        self, step: RecordedStep, receipt: CallReceipt, content: CallContent, new: range, *, answer: int, follows: int
    ) -> None:
        """`new` are the turns that a call has added. `follows` is the latest earlier one of a model in its prompt."""
        speaker = self._speaker_for(step, content)
        speaker.totals = speaker.totals.plus_first_cost(receipt)
        before = self._latest_at.get(step.depth, -1)
        if follows < 0 and (content.has_stored_history or any(part.role == "assistant" for part in content.parts)):
            follows = self._latest_of.get(speaker, -1)  # its framework has rewritten the history
        outer = self._marked_at.get(step.depth - 1)
        dialogue = self._dialogue_of.get(follows)
        # An agent may remember its work for an earlier call of its tool.
        is_open = dialogue is not None and (dialogue.tool == outer or dialogue.tool in self._unmarked)
        if dialogue is None or not is_open or self._turns[follows].depth != step.depth:
            dialogue = _Dialogue(answer, outer)
        for number in new:
            self._speaker_of[number], self._dialogue_of[number] = speaker, dialogue
        if before >= 0:
            self._note_handoff(dialogue if dialogue.first < answer else self._dialogue_of[before], dialogue, speaker)
            self._note_returns(range(new.start, answer), self._speaker_of[before], speaker)
        for number in dialogue.asked:
            self._unmarked.pop(number, None)
        if dialogue.tool == outer:
            self._find_caller(dialogue, speaker, content, answer)
        dialogue.asked = list(range(answer + 1, new.stop))
        self._latest_of[speaker] = self._latest_at[step.depth] = answer

    def note_step(self, number: int, step: RecordedStep) -> None:
        """Take a step that is no answer of a model."""
        latest = self._latest_at.get(step.depth, -1)
        outer = self._marked_at.get(step.depth - 1)
        if number not in self._dialogue_of:
            self._dialogue_of[number] = _Dialogue(number, outer)
            if speaker := self._speaker_of.get(outer if latest < 0 and outer is not None else latest):
                self._speaker_of[number] = speaker
        known = self._speaker_of.get(number)
        if step.speaker and (known is None or known.name != step.speaker):
            self._speaker_of[number] = self._named(step.speaker) or self._speaker(step.speaker, "", "")
        if step.kind == "tool" and step.recorded:
            self._marked_at[step.depth] = number
            self._latest_at.pop(step.depth + 1, None)
        elif step.kind == "tool" and known is not None and not _target_of(self._turns[number]):
            self._unmarked[number] = latest

    def note_author(self, number: int, name: str) -> None:
        """A later prompt has this name on a message."""
        speaker = self._speaker_of.get(number)
        if speaker is not None and not speaker.name and self._turns[number].step is not None:
            speaker.name = clean(masked_text(name), MAX_SPEAKER)

    def _speaker_for(self, step: RecordedStep, content: CallContent) -> _Speaker:
        name = step.speaker or (step.call and step.call.agent) or content.author
        system = content.system
        if not system and (content.has_stored_history or step.why_no_text):
            before = self._speaker_of.get(self._latest_at.get(step.depth, -1))
            system = before.system if before is not None and name in ("", before.name) else ""
        return self._speaker(name, step.name, system)

    def _speaker(self, name: str, model: str, system: str) -> _Speaker:
        if (name, model, system) not in self._speakers:
            self._speakers[name, model, system] = _Speaker(clean(masked_text(name), MAX_SPEAKER), model, system)
        return self._speakers[name, model, system]

    def _named(self, name: str) -> _Speaker | None:
        return next((each for each in reversed(self._speakers.values()) if each.name == name), None)

    def _note_handoff(self, earlier: _Dialogue, dialogue: _Dialogue, speaker: _Speaker) -> None:
        """A tool hands over if its name says so, or if another agent with a name goes on from its result."""
        calls = [number for number in earlier.asked if self._speaker_of[number] is not speaker]
        targets = {number: _target_of(self._turns[number]) for number in calls}
        meant = [number for number in calls if targets[number] and _is_same_name(targets[number], speaker.name)]
        harmless = [number for number in calls if self._turns[number].role != "action"]
        if dialogue is earlier or not speaker.name:  # a filter may have emptied the history
            meant += [number for number in harmless if targets[number]]
        if dialogue is earlier and speaker.name:
            meant += [number for number in harmless[-1:] if self._speaker_of[number].name not in ("", speaker.name)]
        if meant and meant[0] not in self._hands_to:
            self._hands_to[meant[0]] = speaker
            speaker.called = speaker.called or targets[meant[0]]

    def _note_returns(self, in_prompt: range, before: _Speaker, speaker: _Speaker) -> None:
        """LangGraph's supervisor writes a handoff into the history, in the name of the agent that has finished."""
        for number in in_prompt:
            if before is speaker or not _target_of(self._turns[number]):
                continue
            self._speaker_of[number], self._hands_to[number] = before, speaker
            if number - 1 in in_prompt and self._turns[number - 1].role == "model":
                self._speaker_of[number - 1] = before

    def _find_caller(self, dialogue: _Dialogue, speaker: _Speaker, content: CallContent, answer: int) -> None:
        """An agent works for an unmarked tool that has its name, has given it its task, or returns its answer.

        Time alone does not tell, because agents also work side by side."""
        first, said = self._turns[dialogue.first], self._turns[answer].text
        tasks = [part.text for part in content.parts if part.role == "user"]

        def likeness(number: int) -> tuple[int, bool, bool]:
            tool = self._turns[number]
            arguments = [value for value in (tool.arguments or {}).values() if isinstance(value, str)]
            given = [len(value) for value in arguments if any(_quotes(task, value) for task in tasks)]
            return sum(given), _quotes(tool.result or "", said), _is_same_name(tool.name, speaker.name)

        waiting = [
            number
            for number, asker in self._unmarked.items()
            if asker < dialogue.first
            and self._speaker_of[number] is not speaker
            and self._turns[number].depth == first.depth
            and (self._turns[asker].ended or 0.0) <= (first.began or 0.0) + MAX_DELAY
        ]
        best = max(waiting, key=likeness, default=None)
        if best is not None and any(likeness(best)):
            dialogue.tool = best
            speaker.called = speaker.called or _agent_in_arguments(self._turns[best])
            speaker.tool = speaker.tool or self._turns[best].name

    # -- the result

    def arranged(self) -> list[ConversationTurn]:
        """Return the turns with their speakers, each below its tool, and a heading wherever the speaker changes."""
        names = _names_of(list(self._speakers.values()))
        arranged: list[ConversationTurn] = []
        introduced = set[_Speaker]()
        latest = None
        for number, depth in self._in_order():
            speaker, taker = self._speaker_of.get(number), self._hands_to.get(number)
            if speaker is not None and speaker is not latest:
                heading = ConversationTurn(role="speaker", name=names[speaker], speaker=names[speaker], depth=depth)
                if speaker in introduced:
                    heading.notes = ["again"]
                else:
                    heading.text, heading.notes = speaker.system, self._notes_on(speaker, heading.name)
                arranged.append(heading)
                introduced.add(speaker)
                latest = speaker
            turn = replace(self._turns[number], depth=depth)
            turn.speaker = "" if speaker is None else names[speaker]
            turn.hands_to = "" if taker is None else names[taker]
            arranged.append(turn)
        return arranged

    def _notes_on(self, speaker: _Speaker, name: str) -> list[str]:
        notes = [speaker.model] if speaker.model not in ("", name) else []
        if speaker.totals.calls and len(self._speakers) > 1:  # else its cost is that of the whole
            notes.append(str(speaker.totals))
        return notes

    def _in_order(self) -> Iterator[tuple[int, int]]:
        """Yield each turn's number and depth."""
        inside = defaultdict[int | None, list[int]](list)
        for number in self._turns:
            inside[self._dialogue_of[number].tool].append(number)
        pending = [(number, 0) for number in reversed(inside[None])]
        while pending:
            number, depth = pending.pop()
            yield number, depth
            pending += [(inner, depth + 1) for inner in reversed(inside[number])]


def _target_of(turn: ConversationTurn) -> str:
    """Return "billing" for a call of `transfer_to_billing`; empty for other turns."""
    if (found := _HANDOFF.fullmatch(turn.name)) is None:
        return ""
    return _agent_in_arguments(turn) or found[1] or ""


def _agent_in_arguments(turn: ConversationTurn) -> str:
    """Google's ADK, Strands, LlamaIndex and Agno each have one tool for all agents."""
    values = map((turn.arguments or {}).get, ("agent_name", "to_agent", "member_id"))
    return next((value for value in values if isinstance(value, str) and value), "")


def _is_same_name(in_tool: str, name: str) -> bool:
    """Frameworks turn "Billing Agent" into `billing_agent`, and some put a plugin's name before it."""
    letters = re.sub(r"[\W_]", "", name.casefold())
    return bool(letters) and re.sub(r"[\W_]", "", in_tool.casefold()).endswith(letters)


def _quotes(whole: str, part: str) -> bool:
    part = part.strip()
    return bool(part) and len(part) >= min(MIN_QUOTE, len(whole) / 2) and part in whole


def _names_of(speakers: Sequence[_Speaker]) -> dict[_Speaker, str]:
    """Only agents that have one name of their own are shown with the same."""
    if len(speakers) == 1:
        return {speakers[0]: speakers[0].name or speakers[0].model}
    excerpts = _excerpts_of({each.system for each in speakers})
    names = {each: each.name for each in speakers if each.name}
    taken = Counter(names.values())
    in_tool = Counter(each.tool for each in speakers)
    for each in speakers:
        if not each.name:
            called = "" if each.called in _ANY_AGENT else each.called
            own_tool = each.tool if in_tool[each.tool] == 1 else ""
            name = clean(masked_text(called or own_tool), MAX_SPEAKER) or excerpts[each.system] or each.model
            taken[name] += 1
            names[each] = name if taken[name] == 1 else f"{name} ({taken[name]})"
    return names


def _excerpts_of(prompts: set[str]) -> dict[str, str]:
    """Return for each system prompt the words with which it parts from the one that is most like it."""
    shared = dict.fromkeys(prompts, 0)
    for one, other in pairwise(sorted(prompts)):
        length = next((index for index, letter in enumerate(one) if letter != other[index]), len(one))
        shared[one], shared[other] = max(shared[one], length), length
    return {prompt: _excerpt(prompt, length) for prompt, length in shared.items()}


def _excerpt(prompt: str, shared: int) -> str:
    if not prompt[shared:].strip():  # the other one only says more
        shared = 0
    shared = len(prompt) - len(prompt[shared:].lstrip())
    sentence = max((end.end() for end in _SENTENCE_END.finditer(prompt, 0, shared)), default=0)
    is_near = shared - sentence <= MAX_LEAD_IN
    start = sentence if is_near else max(sentence, prompt.rfind(" ", 0, shared) + 1)
    end = _SENTENCE_END.search(prompt, shared)
    words = prompt[start : None if end is None else end.start()]
    return clean(("" if is_near else "…") + masked_text(words), MAX_EXCERPT)
