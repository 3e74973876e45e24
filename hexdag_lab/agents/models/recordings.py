"""`Tape`: records the answers of models in a file, so that a rehearsal can replay them without a model.

There is one line of JSON for each answer, with the question and the bytes of the answer. A rehearsal never calls a
model. If a question is not on the tape, the error shows the most similar one. A question is identified by its subject
(the change, the event, the goal, later messages), not by the progress of the run. Measured seconds are ignored, because
they differ in each run. Keys are masked in the questions, and stay in the answers.

The requests for an answer with code, and for the votes on it, are found by their `AnswerTurn`. So these prompts may be
reworded, while all others have to stay as they are.
"""

from __future__ import annotations

import json
import re
import threading
import warnings
from difflib import SequenceMatcher
from hashlib import sha256
from html import escape
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.base.secrets import HIDDEN, masked_words
from hexdag_lab.support.text_files import read_text
from hexdag_lab.worker.surroundings.notices import warn_user

from .answer_turns import AnswerTurn

_SECONDS = re.compile(r"-?\d+(?:\.\d+)? s\b")
REVISION = "a revision is asked for"  #: stands for the event in the question that follows a request for changes
MOVED_ON = "its proposal no longer fits"  #: the same after a conflict, or a rejection since the vote
_ADDED_NODE = re.compile(r"^\+ ([\w-]+_[1-9]\d*): ", re.MULTILINE)
_REQUEST_EVENT = re.compile(r"^(\S+ rejected\b|.+ on \S+: request changes).*(?=\n.*<untrusted )", re.MULTILINE)
_FORM = re.compile(r"^form [0-9a-f]{64}$", re.MULTILINE)
_FEEDBACK = re.compile(
    r"<pyai:(retry_feedback|validation_errors)>.*?</pyai:\1>|^retry-prompt \[[^\n]*"
    r'|^tool-return \[\{"type": [^\n]*',  # the same errors, if the form is a tool
    re.DOTALL | re.MULTILINE,
)
_OBJECTIONS = re.compile(r"(?<=Your answer cannot be used:)(\n- .*)+")
_REWORDED = re.compile(
    "goes on with the run|resumes the run|lets the run go on|resumed the run|goes on|resumes|continues|"
    "saved what it has, at its|saved its state at|is not called any more|is no longer called"
)
SHOWN = 160  #: characters of a question in an error


class NotRecorded(HexdagError):
    """A rehearsal has no answer to a question. The message shows the most similar question and the difference."""


class TapeQuestion(NamedTuple):
    """A request as a recording knows it."""

    text: str
    turn: AnswerTurn | None = None  #: if it has one, that finds it in place of the text


class _TapeRow(NamedTuple):
    question: str  #: up to release 0.10, with its keys
    answer: bytes
    node: str  #: empty for a vote or a proposal, and up to release 0.10
    turn: str | None  #: the key of its `AnswerTurn`, or empty; None up to release 0.11


class Tape:
    """The recorded answers in a file, which is created with the first one."""

    def __init__(self, path: Path | str) -> None:
        self.path = Path(path)
        self._lock = threading.Lock()
        self._played: dict[tuple[str, str, str], int] = {}

    def record(self, question: str, answer: bytes, *, node: str = "", turn: AnswerTurn | None = None) -> None:
        """Add an answer. `node` is the one that has asked, if any."""
        row = {"question": _without_keys(question), "answer": answer.decode(), "sha256": sha256(answer).hexdigest()}
        row["turn"] = "" if turn is None else turn.key
        if node:
            row["node"] = node
        line = json.dumps(row, ensure_ascii=False) + "\n"
        with self._lock, self.path.open("a", encoding="utf-8") as file:
            file.write(line)
        if _has_key(answer):  # it stays, because a rehearsal has to call its tools with the same arguments
            text = f"an answer in {self.path} contains a key; do not share or commit that file"
            if node:
                warn_user(text)
            else:
                warnings.warn(text, stacklevel=2)

    def play(self, question: str, take: str = "", *, node: str = "", turn: AnswerTurn | None = None) -> bytes:
        """The recorded answer to a question. If the question repeats, the next answer to it, and finally the last one
        again. This is counted separately for each `take`, such as a run.

        Raises `NotRecorded`, and `SchemaError` if the tape is damaged or missing."""
        rows = self._rows()
        asked, matches = _rows_for(question, rows) if turn is None else _rows_of_turn(turn, question, rows)
        if not matches and turn is not None and (turns := [row.turn for row in rows if row.turn]):
            raise NotRecorded(self._nearest(turn.key, turns))
        if not matches:
            raise NotRecorded(self._nearest(_without_keys(question), [_without_keys(row.question) for row in rows]))
        # Two nodes may ask the same, and either may be first.
        own_rows = [row for row in matches if row.node == node]
        counter = (take, asked, node if own_rows else "")
        with self._lock:
            played = self._played.get(counter, 0)
            self._played[counter] = played + 1
        matches = own_rows or matches
        return matches[min(played, len(matches) - 1)].answer

    def predates(self, turn: AnswerTurn) -> bool:
        """Whether release 0.11 may have made it without this turn. An agent that was never asked has left no file."""
        rows = self._rows() if self.path.exists() else []
        has_old_rows = any(row.turn is None for row in rows)
        has_turn = any(row.turn == turn.key for row in rows)
        return not rows or (has_old_rows and not has_turn)

    def has_conversation(self, turn: AnswerTurn) -> bool:
        """Whether it has this turn under any number."""
        keys = {row.turn for row in self._rows() if row.turn}
        return any(turn._replace(turn=json.loads(key)["turn"]).key == key for key in keys)

    def _rows(self) -> list[_TapeRow]:
        try:
            lines = re.split(r"\r\n?|\n", read_text(self.path))  # `splitlines` also splits inside an answer, at U+2028
        except OSError as error:
            text = (
                f"cannot read the recordings in {self.path}: {error}; record them first with record={self.path.name!r}"
            )
            raise SchemaError(text) from error
        rows = []
        for number, line in enumerate(lines, 1):
            if not line.strip():
                continue
            try:
                row = json.loads(line)
                question, answer = row["question"], row["answer"].encode()
            except (ValueError, LookupError, AttributeError, TypeError, RecursionError) as error:
                raise SchemaError(f"{self.path}, line {number}: not a recording: {error!r}; record it again") from error
            if sha256(answer).hexdigest() != row.get("sha256"):
                raise SchemaError(f"{self.path}, line {number}: the answer does not match its hash; record it again")
            rows.append(_TapeRow(question, answer, row.get("node", ""), row.get("turn")))
        return rows

    def _nearest(self, question: str, recorded: list[str]) -> str:
        """The error's text for an unrecorded question, with how it differs from the most similar one."""
        text = f"{self.path} has no answer to this question"
        if not recorded:
            return f"{text}: it is empty"
        likeness = {
            each: SequenceMatcher(None, same(each), same(question), autojunk=False) for each in dict.fromkeys(recorded)
        }
        best = max(likeness, key=lambda each: likeness[each].quick_ratio())
        ours, theirs = _difference(same(question), same(best))
        alike = f"the most similar one is {likeness[best].ratio():.0%} equal"
        return f"{text}; {alike}. Asked: {ours!r}. Recorded: {theirs!r}. Record it again"


def _rows_for(question: str, rows: list[_TapeRow]) -> tuple[str, list[_TapeRow]]:
    """Return the strictest form of a question that some rows have, and these rows."""
    # The pass without masks tells apart old questions that differ only in a key, and is quicker.
    for mask in (str, _without_keys):
        for key in (same, _in_any_release, _in_any_order):
            asked = key(mask(question))
            if matches := [row for row in rows if key(mask(row.question)) == asked]:
                return asked, matches
    asked = same(_without_keys(question))
    return asked, [row for row in rows if _differs_only_in_cuts(asked, same(_without_keys(row.question)))]


def _rows_of_turn(turn: AnswerTurn, prompt: str, rows: list[_TapeRow]) -> tuple[str, list[_TapeRow]]:
    """Return the rows of a turn, and the prompt that they share."""
    key = turn.key
    old_turn = turn.as_numbered_in([row.question for row in rows if row.turn is None])
    matches = [row for row in rows if row.turn == key or (row.turn is None and old_turn.is_in_old_prompt(row.question))]
    if not matches:
        return "", []
    # A tape may have the same question about two tables, or for two reviewers. Only the prompts tell those apart.
    words = set(same(_without_keys(prompt)).split())
    closest = min((same(row.question) for row in matches), key=lambda other: len(words ^ set(other.split())))
    return closest, [row for row in matches if same(row.question) == closest]


def _without_keys(question: str) -> str:
    """A question without keys. A prompt's frames escape the masks that it has already."""
    return masked_words(question.replace(escape(HIDDEN), HIDDEN))


def _differs_only_in_cuts(question: str, recorded: str) -> bool:
    """Whether an old vote is on the same tasks. It quotes their beginnings, which now end elsewhere after a mask."""
    lines, recorded_lines = question.split("\n"), recorded.split("\n")
    if len(lines) != len(recorded_lines):
        return False
    for line, recorded_line in zip(lines, recorded_lines, strict=True):
        before_mask, mask, _ = line.partition(HIDDEN)
        is_cut_elsewhere = bool(mask) and "…" in recorded_line and recorded_line.startswith(before_mask)
        if line != recorded_line and not is_cut_elsewhere:
            return False
    return True


def _has_key(answer: bytes) -> bool:
    """Whether a model has written a key. The provider's ids and signatures around its words only look like one."""
    try:
        parts = [part for message in json.loads(answer) for part in message["parts"]]
        words = [str(part.get("content") or part.get("args") or "") for part in parts]
    except ValueError, LookupError, TypeError, AttributeError:  # it is no response of pydantic-ai
        words = [answer.decode()]
    return any(masked_words(text) != text for text in words)


def same(question: str) -> str:
    """A question without measured seconds, which differ in each run."""
    return _SECONDS.sub("# s", question)


def _in_any_release(question: str) -> str:
    """A question without the lab's own wording of objections and events, which a release may change."""
    if "\nOperations: " in question:  # the form of a change grows, and still takes all earlier answers
        question = _FEEDBACK.sub("", _FORM.sub("", question))
        question = _REQUEST_EVENT.sub(REVISION, question)
    return _REWORDED.sub("#", _OBJECTIONS.sub("", same(question)))


def _in_any_order(question: str) -> str:
    """A question without the numbers of the nodes that a proposal adds, which depend on the agent that came first."""
    numbered = set(_ADDED_NODE.findall(question))
    if not numbered:
        return _in_any_release(question)

    def without_number(word: re.Match[str]) -> str:
        return word[0].rpartition("_")[0] if word[0] in numbered else word[0]

    lines = re.sub(r"[\w-]+", without_number, _in_any_release(question)).split("\n")
    additions = sorted(line for line in lines if line.startswith("+ "))  # they were in the order of their numbers
    return "\n".join([*(line for line in lines if not line.startswith("+ ")), *additions])


def _difference(one: str, other: str) -> tuple[str, str]:
    """Excerpts of both texts around their first difference."""
    pairs = enumerate(zip(one, other, strict=False))
    at = next((n for n, (a, b) in pairs if a != b), min(len(one), len(other)))
    begin = max(0, at - SHOWN // 4)
    return one[begin : begin + SHOWN], other[begin : begin + SHOWN]
