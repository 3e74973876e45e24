"""What a worker is told about a node whose agent computes, and about the answers above a node."""

from __future__ import annotations

from hashlib import sha256
from typing import NamedTuple, TypedDict

from hexdag_lab.core.base.canon import canonical
from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag import deciding
from hexdag_lab.core.dag.answer import CodeAnswer, InputMark

from .files import Files
from .sandbox import Sandbox
from .value import ValueRef

RUNS_ANSWER = "answer"  #: as `Task.runs`: the code of the node's answer runs in place of its agent
RUNS_CHECK = "check"  #: as `Task.runs`: the code of a voter runs in place of the node's agent
TRY_TOOL = "run_python"  #: the tool with which a model tries code, and the name of that step
#: Stored tries and recordings of release 0.11 have this name, which OpenAI refuses.
OLD_TRY_TOOL = "python"
TRY_NAMES = (TRY_TOOL, OLD_TRY_TOOL)
KEEP_TOOL = "keep_answer"  #: the tool with which a model lets a marked answer stand
PRESENT_CODE = "present_code"  #: the name of the step which runs the code that a node has already
RULES_FILE = "HEXDAG.md"  #: has the team's rules
TRY_SECONDS = 120.0  #: for each run of an agent's code, unless its node has a `timeout=`


def rows_digest(result: ValueRef, files: Files | None) -> str:
    """Identify a result's rows in any order, and the files that they were made of; empty if it has no rows."""
    if not result.unordered:
        return ""
    stamps = () if files is None else files.stamps
    contents = tuple((stamp.path, stamp.digest) for stamp in stamps)
    return sha256(canonical((result.unordered, contents))).hexdigest()


class TryOutput(TypedDict):
    """What a person is shown of a try. It is stored with the try's step, so it has only plain data."""

    printed: str  #: with the value of the last line
    value: str  #: what the function that it has defined returns, as text
    error: str
    seconds: float
    is_sandboxed: bool


@record
class RulesFile:
    """The rules as a lab has read them."""

    text: str = ""
    path: str = ""  #: absolute; empty under `rules=None`


class TaskRules(NamedTuple):
    """What an agent's task is told of the rules."""

    text: str = ""  #: as it was when the task began
    version: int = 0  #: of the graph at that time
    instructions: str | None = None  #: those of an agent that computes
    changes: tuple[str, ...] = ()  #: if its answer is to be checked: "+ a new line", "- an old line"
    open_answers: tuple[str, ...] = ()  #: the proposals of the other answers that were under review at that time


class SentBack(NamedTuple):
    """An answer that voters have sent back."""

    source: str
    objections: str
    conversation: str  #: as in `CodeAnswer`


class Computation(NamedTuple):
    """The part of a `Task` for a node whose agent computes, or that has an answer."""

    question: str  #: the digest of the node's present question
    answer: CodeAnswer | None  #: the node's present answer
    is_answered: bool  #: that answer stands, so its code runs. Otherwise the agent is asked
    sandbox: Sandbox | None  #: in which the code runs; None if the owner has turned the sandbox off
    seconds: float  #: for each run of the code
    inputs: FrozenDict[InputMark]  #: all that the code may get, by name
    objections: FrozenDict[str]  #: for each answer that was sent back, by the id of its proposal: the voters' reasons
    refusal: str = ""  #: why the task has to fail, such as a person's rejection of its answer
    is_hidden: bool = False  #: the node or one above it has `preview=False`, so its result has no preview either
    sent_back: tuple[SentBack, ...] = ()  #: the answers that voters have sent back since one has passed
    asked_at: float = 0.0  #: when the task began, in unix seconds; a replay gets the same
    tries_copy: bool = False  #: `answer` is from another notebook, and the agent is asked only if its code fails
    given: tuple[str, ...] = ()  #: the inputs whose paths and databases the code may open
    has_server: bool = False  #: one of its inputs is a database on a server, whose changes nobody sees
    #: those that the run had when the task began, with their decisions
    assumptions: tuple[deciding.KnownAssumption, ...] = ()
    result_files: Files | None = None  #: in a voter's check: the files that the proposed result was made of


class AnswerAbove(NamedTuple):
    """The answer of a node directly above an agent's node."""

    node: str
    source: str  #: empty if its words are its result
    words: str
    is_stale: bool  #: the words were written for other inputs, other code or another result
    question: str = ""  #: as it was asked, so it may have a key


class NumberSources(NamedTuple):
    """Where the numbers of a memo, or of an answer's words, may come from; see `core.base.written_numbers`."""

    results: FrozenDict[ValueRef]  #: by node
    asked: tuple[str, ...]  #: the goal, the questions, their notes and the rules
    inputs_text: str  #: the descriptions of the answers' inputs
    memos: frozenset[str]  #: the results that are memos themselves, and so vouch for no number
    read_whole: frozenset[str]  #: the results that the writer of this memo, or of one above it, gets in full
