"""`AnswerTurn`: finds a step of an answer, or of its vote, in a recording, however the lab words its prompts."""

from __future__ import annotations

import json
import re
from typing import Literal, NamedTuple

from hexdag_lab.agents.prompts.context import without_tags
from hexdag_lab.core.base.secrets import masked_words

# Rows of release 0.11 have only their prompt. These are its words, so they never change.
_OLD_TASK = "Call the tool python to define this function"
_OLD_TASK_NOTES = "Notes on this step from the people you work for."
_OLD_VOTE = "You review another agent's answer to a question about data"
_OLD_VOTE_NOTES = "A note on it, which the answer has to follow:"
_OLD_SECOND_VOTE = "The answer before this one was sent back for these reasons:"


class AnswerTurn(NamedTuple):
    """A request to an agent that computes, or to its reviewer, in the user's words alone."""

    purpose: Literal["run", "vote"]
    question: str
    inputs: tuple[str, ...]  #: their names
    notes: tuple[str, ...]
    answer: int = 1  #: the number of the answer that is voted on
    turn: int = 1  #: the number of the request in its conversation
    follows_words: bool = False  #: the task has an answer without code already. This is no part of the key
    checks_rules: bool = False  #: the agent is asked if its answer still fits, since its rules have changed
    #: the number of the reply whose words the lab has objected to, in a turn that a recording may lack; 0 if none
    corrected_reply: int = 0

    @property
    def key(self) -> str:
        """The text under which it is recorded. It has no secret."""
        fields = self._asdict()
        del fields["follows_words"]
        for name in ("checks_rules", "corrected_reply"):
            if not fields[name]:
                del fields[name]
        fields["question"] = masked_words(self.question)
        fields["inputs"] = sorted(self.inputs)
        fields["notes"] = [masked_words(note) for note in self.notes]
        return json.dumps(fields, ensure_ascii=False)

    def as_numbered_in(self, old_prompts: list[str]) -> AnswerTurn:
        """Return it with its number in release 0.11, where a note on words without code continued their conversation.

        Such a conversation had no second reminder to define a function, so its last turn answers that too."""
        if not (self.follows_words and self.notes):
            return self
        own_prompts = [prompt for prompt in old_prompts if prompt.count(_OLD_TASK_NOTES) <= len(self.notes)]
        turns = (self._replace(turn=number) for number in range(1, len(old_prompts) + 1))
        recorded_turns = [turn for turn in turns if any(map(turn.is_in_old_prompt, own_prompts))]
        return recorded_turns[: self.turn][-1] if recorded_turns else self

    def is_in_old_prompt(self, prompt: str) -> bool:
        """Whether release 0.11 has recorded it with this prompt."""
        if self.purpose == "vote":
            return _OLD_VOTE in prompt and self._is_in_old_vote(prompt)
        return _OLD_TASK in prompt and not self.checks_rules and self._is_in_old_task(prompt)

    def _is_in_old_task(self, prompt: str) -> bool:
        start, is_turn, later_messages = prompt.partition(f"\nturn {self.turn} after calls ")
        has_question = f"\nQuestion: {masked_words(self.question)}\n\n" in start
        has_notes = all(f"\n- {masked_words(note)}" in later_messages for note in self.notes)
        has_other_notes = not self.notes and _OLD_TASK_NOTES in later_messages
        return bool(is_turn) and has_question and has_notes and not has_other_notes

    def _is_in_old_vote(self, prompt: str) -> bool:
        is_same_answer = (_OLD_SECOND_VOTE in prompt) == (self.answer > 1)
        has_question = _framed_after("The question:", prompt) == [without_tags(self.question)]
        has_notes = _framed_after(_OLD_VOTE_NOTES, prompt) == [without_tags(note) for note in self.notes]
        return is_same_answer and has_question and has_notes


def _framed_after(label: str, prompt: str) -> list[str]:
    frame = rf"^{re.escape(label)} <untrusted [^>]*>\n?(.*?)\n?</untrusted>"
    return re.findall(frame, prompt, re.DOTALL | re.MULTILINE)
