"""`Tape`: records the answers of models in a file, so that a rehearsal can replay them without a model.

There is one line of JSON for each answer, with the question and the bytes of the answer. A rehearsal never calls a
model. If a question is not on the tape, the error shows the most similar one. A question is identified by its subject
(the change, the event, the goal, later messages), not by the progress of the run. Measured seconds are ignored, because
they differ in each run.
"""

from __future__ import annotations

import json
import re
import threading
from difflib import SequenceMatcher
from hashlib import sha256
from pathlib import Path

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.support.text_files import read_text

_SECONDS = re.compile(r"-?\d+(?:\.\d+)? s\b")
REVISION = "a revision is asked for"  #: stands for the event in the question that follows a request for changes
MOVED_ON = "its proposal no longer fits"  #: the same after a conflict, or a rejection since the vote
_ADDED_NODE = re.compile(r"^\+ ([\w-]+_[1-9]\d*): ", re.MULTILINE)
_REQUEST_EVENT = re.compile(r"^(\S+ rejected\b|.+ on \S+: request changes).*(?=\n.*<untrusted )", re.MULTILINE)
_FORM = re.compile(r"^form [0-9a-f]{64}$", re.MULTILINE)
_FEEDBACK = re.compile(
    r"<pyai:retry_feedback>.*?</pyai:retry_feedback>|^retry-prompt \[[^\n]*", re.DOTALL | re.MULTILINE
)
_OBJECTIONS = re.compile(r"(?<=Your answer cannot be used:)(\n- .*)+")
_REWORDED = re.compile(
    "goes on with the run|resumes the run|lets the run go on|resumed the run|goes on|resumes|continues|"
    "saved what it has, at its|saved its state at|is not called any more|is no longer called"
)
SHOWN = 160  #: characters of a question in an error


class NotRecorded(HexdagError):
    """A rehearsal has no answer to a question. The message shows the most similar question and the difference."""


class Tape:
    """The recorded answers in a file, which is created with the first one."""

    def __init__(self, path: Path | str) -> None:
        self.path = Path(path)
        self._lock = threading.Lock()
        self._played: dict[tuple[str, str], int] = {}

    def record(self, question: str, answer: bytes) -> None:
        """Add an answer."""
        row = {"question": question, "answer": answer.decode(), "sha256": sha256(answer).hexdigest()}
        line = json.dumps(row, ensure_ascii=False) + "\n"
        with self._lock, self.path.open("a", encoding="utf-8") as file:
            file.write(line)

    def play(self, question: str, take: str = "") -> bytes:
        """The recorded answer to a question. If the question repeats, the next answer to it, and finally the last one
        again. This is counted separately for each `take`, such as a run.

        Raises `NotRecorded`, and `SchemaError` if the tape is damaged or missing."""
        rows = self._rows()
        for key in (same, _in_any_release, _in_any_order):
            asked = key(question)
            if found := [answer for recorded, answer in rows if key(recorded) == asked]:
                break
        else:
            raise NotRecorded(self._nearest(question, [recorded for recorded, _ in rows]))
        with self._lock:
            turn = self._played.get((take, asked), 0)
            self._played[take, asked] = turn + 1
        return found[min(turn, len(found) - 1)]

    def _rows(self) -> list[tuple[str, bytes]]:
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
            rows.append((question, answer))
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
