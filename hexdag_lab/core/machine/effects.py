"""Instructions to the outside world. They are carried out after the events that caused them are in the journal.

`runtime.leader.effect_handlers` has a handler for each. Whatever comes of an effect returns to the core as a message.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.files import Files
from hexdag_lab.core.runs.model_calls import CallGrant, Grants
from hexdag_lab.core.runs.reuse import Recipe
from hexdag_lab.core.runs.steps import Wake
from hexdag_lab.core.runs.value import ValueRef

from .messages import Message


class Submit(NamedTuple):
    """Give attempts to the pool."""

    tasks: tuple[Task, ...]


class Recall(NamedTuple):
    """Take attempts (node, fence) back from the pool."""

    attempts: tuple[tuple[str, int], ...]


class Hold(NamedTuple):
    """Stop attempts (node, fence) from starting, or from starting again if a worker dies. Each reports whether it had
    begun."""

    attempts: tuple[tuple[str, int], ...]


class Answer(NamedTuple):
    """Answer the report or the safe point of that number, or wake an attempt's steps.

    A safe point learns whether the attempt may continue. If not, its node runs elsewhere."""

    worker: str
    node: str
    fence: int
    number: int
    content: bool | Grants | Wake

    @property
    def go_on(self) -> bool:
        """False if the attempt is about to end without a result."""
        return bool(self.content.items if isinstance(self.content, Grants) else self.content)

    @property
    def grants(self) -> tuple[CallGrant, ...]:
        """Those for calls of models."""
        return self.content.calls if isinstance(self.content, Grants) else ()


class Forget(NamedTuple):
    """The pool may drop these results (node, fence), because they are stored elsewhere."""

    attempts: tuple[tuple[str, int], ...]


class Publish(NamedTuple):
    """Let workers see a version: as a whole graph, or as a changeset on the version before."""

    version: int
    change: Dag | Changeset


class LookUp(NamedTuple):
    """Look for kept results by action key; `sought` are (node, key), `first` their keys under the first scheme."""

    sought: tuple[tuple[str, str], ...]
    first: tuple[str, ...]


class Index(NamedTuple):
    """Makes a result findable by its action key. Unlike other effects, this is part of the commit of the events.

    `seq` is the event that has the result; `recipe` the inputs that it was made from."""

    key: str
    node: str
    version: int
    seconds: float
    seq: int
    recipe: Recipe
    preview: ValueRef | None = None
    files: Files | None = None
    scheme: int = 2  # of the digests in the key
    output: ValueRef | None = None


class AskVote(NamedTuple):
    """Ask an agent for its ballot."""

    proposal: str
    agent: str


class AskAnswer(NamedTuple):
    """Ask an agent for its answer to a question."""

    question: str
    agent: str


class AskReply(NamedTuple):
    """Ask an agent for its answer in a turn."""

    turn: int
    agent: str


class Send(NamedTuple):
    """Give another run a message. It is decided in the same commit, so a run and its study never disagree."""

    run: str
    message: Message


class Discard(NamedTuple):
    """Delete blobs that nothing else uses."""

    blobs: tuple[str, ...]


class Reply(NamedTuple):
    """Answer the command: an id or True, or a `Refused`."""

    value: Any


Effect = (
    Submit | Recall | Hold | Answer | Forget | Publish | LookUp | Index | AskVote | AskAnswer | Send | Discard | Reply
    | AskReply
)  # fmt: skip
