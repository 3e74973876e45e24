"""`AnswerRoom`: how many tokens the answer to one request may have.

A request reserves money for all of its room, and a small server refuses a large one. So an agent begins with little
room, and gets the most that there is only after an answer has been cut off.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import permutations
from typing import Literal, NamedTuple

from hexdag_lab.core.runs.model_calls import Leeway
from hexdag_lab.worker.reporter.agent_link import AgentLink

from .config import ANSWER, SHORT, Mind, ModelQuestion, ModelServer
from .errors import is_about_context

STEP_DOWN = 0.9  #: of a length that the money does not allow, this share is tried next
USUAL_LIMITS = (16_384, 8192)  #: of models' answers, for a server that does not name its own
_NUMBER = re.compile(r"(?<![\w.-])\d{3,}(?![\w-])")

_SHORT_CONTEXT: dict[tuple[ModelServer, int], int] = {}  # for a length of answers that a server refuses, one it accepts
_SERVER_LIMITS: dict[ModelServer, int] = {}  # the longest answer of each model, if that is below an agent's limit
# By run, its start, and agent. A node that has no limits does not ask the lab, which has the same in its journal.
_CUT_OFF: set[tuple[str, float, str]] = set()


class Length(NamedTuple):
    """A length to reserve, and which other one the lab may send the agent back for."""

    tokens: int
    leeway: Leeway = ""


class AnswerRoom:
    """The room of one request, which changes with each refusal and after an answer that was cut off.

    Attributes:
        longest: The most tokens that are still worth a try.
        cut_at: The room of the answer that was cut off; 0 before that.
    """

    def __init__(self, mind: Mind, question: ModelQuestion, server: ModelServer) -> None:
        self._mind, self._server = mind, server
        spending = question.spending()
        self._agent_in_run = spending.run, spending.started, spending.agent
        is_work = question.purpose == "run" or (question.purpose == "propose" and mind.plans)
        self._may_grow = is_work and mind.most_tokens is not None
        self._is_grown = False
        self._is_server_limit = False  # whether `longest` holds for any prompt
        self.longest = _SHORT_CONTEXT.get((server, mind.answer_tokens), mind.answer_tokens)
        self.cut_at = 0
        if mind.most_tokens is not None and (spending.was_cut_off or self._agent_in_run in _CUT_OFF):
            self.grow()

    @property
    def limit(self) -> int:
        """The most that the agent's options allow."""
        if self._is_grown and self._mind.most_tokens is not None:
            return self._mind.most_tokens
        return self._mind.answer_tokens

    def grow(self) -> None:
        """Go on with the most room that there is."""
        if not self._is_grown:
            self._is_grown = True
            self.longest = min(self.limit, _SERVER_LIMITS.get(self._server, self.limit))

    def lengths(self, last_answer: int) -> Iterator[Length]:
        """Yield the lengths to reserve, the longest first. `last_answer` has the tokens of the agent's latest one."""
        tokens = self.longest
        if self._is_grown:
            while tokens > (self.cut_at or ANSWER):
                yield Length(tokens, "less")
                tokens = int(tokens * STEP_DOWN)
            if self.cut_at:
                return
            tokens = min(self.longest, ANSWER)
        yield Length(tokens, self._leeway_of(tokens))
        for shorter in (ANSWER, SHORT):
            # After a long answer, a short one would be cut off and paid for in vain.
            if last_answer <= shorter < tokens:
                yield Length(shorter, self._leeway_of(shorter))

    def _leeway_of(self, tokens: int) -> Leeway:
        if not self._may_grow or self._is_grown:
            return ""
        if tokens <= ANSWER:
            return "more"
        link = AgentLink.in_node("")
        is_in_case = link is not None and link.case is not None  # it can wait for the next day's money
        return "" if is_in_case else "less"

    def may_ask_again(self, tokens: int) -> bool:
        """Whether an answer that is cut off at these tokens is asked for once more."""
        if not self._may_grow or self.cut_at:
            return False
        return tokens < (self.longest if self._is_grown else self._mind.most_tokens or 0)

    def note_cut(self, tokens: int) -> None:
        """Leave only lengths above that of an answer that was cut off, and let later calls begin with them."""
        self.cut_at = tokens
        self.grow()
        if self._agent_in_run[0]:
            _CUT_OFF.add(self._agent_in_run)

    def shrink(self, refused: int, refusal: str, prompt: int, *, is_first_turn: bool) -> bool:
        """Take less room after a server has refused a length. Return whether there is a shorter one to try."""
        if self._is_grown and refused > (least := self.cut_at or ANSWER):
            self.longest = max([least, *(each for each in _lengths_in(refusal, refused, prompt) if each < refused)])
            self._is_server_limit = not is_about_context(refusal) and self.longest > least
            return True
        self._is_server_limit = False
        self.longest = ANSWER if refused > ANSWER and is_first_turn else SHORT
        return refused > SHORT

    def note_accepted(self, *, is_first_turn: bool) -> None:
        """Remember what the server takes, so that later requests are not refused first."""
        if self._is_server_limit:
            _SERVER_LIMITS[self._server] = self.longest
        elif not self._is_grown and self.longest < self.limit and is_first_turn:  # a long conversation proves nothing
            _SHORT_CONTEXT[self._server, self.limit] = self.longest

    def bound_of(self, tokens: int) -> Literal["option", "server", "money"]:
        """Return what has kept an answer to these tokens."""
        if tokens >= self.limit:
            return "option"
        return "server" if tokens >= self.longest else "money"


def _lengths_in(refusal: str, refused: int, prompt: int) -> list[int]:
    """Return the lengths of an answer that a refusal may stand for. A wrong guess costs only another refusal."""
    numbers = {int(number) for number in _NUMBER.findall(refusal.replace(",", ""))} - {refused}
    if not numbers:
        return list(USUAL_LIMITS)
    if not is_about_context(refusal):
        # Gemini: "the supported range is from 1 (inclusive) to 8193 (exclusive)".
        return [number - 1 if "exclusive" in refusal else number for number in numbers]
    if len(numbers) == 1:
        (context,) = numbers
        return [context - prompt, context - 2 * prompt]  # the prompt's tokens may be an estimate
    # The answer gets what the prompt leaves of the context, and the server has named both.
    return [context - used for context, used in permutations(numbers, 2)]
