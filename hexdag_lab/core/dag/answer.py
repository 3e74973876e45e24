"""`CodeAnswer`: the code and the words with which an agent that computes has answered a node.

An answered node is both a task and code, and this is the one place that says how. The node stays what it was: a task,
or a function with `agent=`. So it keeps its title, its question, its agent, its options and its edges, and whatever
holds for tasks holds for it. It only gains `NodeSpec.answer`.

The answer's code is text, and never becomes the node's function. So nothing that loads a node's function, such as the
debugger, can run it. Only `worker.sandbox.answers` does.

    spec.answer is None           the agent is asked
    spec.answer.is_for(…)         the code runs, and no model is asked
    otherwise                     the question or the notes have changed: the agent is asked again, and sees its code

An answer in words alone has no code, and its words are its result. If such a node has to run, its agent is asked.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import field, replace
from hashlib import sha256
from typing import Any, NamedTuple

from hexdag_lab.core.base.canon import canonical
from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict

GOAL_TASK = "answer"  #: the name of the task that a goal becomes, if no agent plans
NEW_WORDS = "Explain the present result"  #: the note that is offered if an answer's words are stale
REPAIR = "Repair the code, so that it works on the present data"  #: the note that is offered if the code fails
OFFERED_NOTES = (NEW_WORDS, REPAIR)  #: they leave the question as it is, so they are not shown with it
NO_FENCE = -1  #: marks an input that no result equals
MAX_ANSWERS = 3  #: that agents may send back, before the owner decides


def steer_call(run: str, node: str, note: str = "…") -> str:
    """Return the call that sends a note, for an error. It names the run, since the user's `run` may be another."""
    return f"lab.attach({run!r}).steer({node!r}, {note!r})"


class InputMark(NamedTuple):
    """Identifies the value of one input. An upstream's result has no digest until it is stored, but it has a fence."""

    sha256: str
    fence: int = 0

    def is_same(self, other: InputMark) -> bool:
        if self.sha256 and other.sha256:
            return self.sha256 == other.sha256
        return self.fence == other.fence


@record
class CodeAnswer:
    """A function as text, and the words that explain its result.

    Attributes:
        source: Defines a function with the node's name, and the imports, helpers and constants that it uses.
            Empty if the agent has answered in words alone.
        words: What the agent has said after it had seen the result.
        question: The digest of the question that it answers; see `tasks.question_digest`.
        notes: The digest of the notes that the agent had read.
        sandbox: The arguments of the `hx.Sandbox` in which the code runs. None if the owner has turned that off.
        source_digest: That of the code for which the words were written. A person may have edited `source` since.
        result_digest: That of the result for which they were written.
        inputs: The inputs for which they were written, by name, each as the fields of an `InputMark`.
        inputs_text: The description of those inputs that the agent has got. Voters get it too.
        number: 1, plus one for each answer that was sent back since the agent was asked.
        other_tools: The agent's own tools that it has called. New data does not call them again.
        actions: The actions that the agent has taken for this node, a line each, in case it is asked again.
        reads_no_input: Whether the node has inputs, and the agent's function reads none, so new data changes nothing.
        given_in: In a fork, the run that has the conversation, and the number of its latest event at that time.
        approved_by: In a fork, who has approved it in that run.
        is_private: Whether it was given under `Lab(previews=False)`. Screens then hide its words too.
        note_texts: The notes that the agent had read, without keys. They go with its code when that leaves the lab.
        conversation: Identifies the prompt and the inputs. With others, the agent begins a new conversation.
        rows_digest: Identifies the rows of that result in any order, with the files that they were made of.
        model: The name of the agent's model.
        copied_from: The other notebook from which a new question has taken it. `given_in` then has that one's run.
        columns: In a copy, the `columns_digest` of each input that a node gives, as it was in that notebook.
    """

    source: str
    words: str
    question: str
    notes: str
    sandbox: FrozenDict[Any] | None
    source_digest: str
    result_digest: str
    inputs: FrozenDict[tuple[str, int]]
    inputs_text: str = ""
    number: int = 1
    other_tools: tuple[str, ...] = ()
    actions: tuple[str, ...] = ()
    reads_no_input: bool = False
    given_in: tuple[str, int] | None = None
    approved_by: tuple[str, ...] | None = None
    is_private: bool = False
    note_texts: tuple[str, ...] = field(default=(), kw_only=True)
    conversation: str = field(default="", kw_only=True)
    rows_digest: str = field(default="", kw_only=True)
    model: str = field(default="", kw_only=True)
    copied_from: str = field(default="", kw_only=True)
    columns: FrozenDict[str] = field(default=FrozenDict(), kw_only=True)
    #: that of the output with the figures that its function has drawn for the words; empty if it has drawn none
    figures_digest: str = field(default="", kw_only=True)
    #: the run's decision on each of its assumptions that has one. The option in force is the default in `source`
    decided: FrozenDict[str] = field(default=FrozenDict(), kw_only=True)
    own: tuple[str, ...] = field(default=(), kw_only=True)  #: the assumptions that were decided for it alone
    #: the options with which the words were written and voted on, where a decision has set others since
    worded_options: FrozenDict[str] = field(default=FrozenDict(), kw_only=True)
    #: that of `source` after such a decision, which is no edit
    decided_digest: str = field(default="", kw_only=True)
    #: the decided assumptions that the node's earlier answer had, and this one lacks
    dropped: tuple[str, ...] = field(default=(), kw_only=True)
    #: the numbers of its words that were not found in the result; None if nobody has looked them up
    unsupported: tuple[str, ...] | None = field(default=None, kw_only=True)
    rules: str = field(default="", kw_only=True)  #: the team's rules under which it was written
    instructions: str | None = field(default=None, kw_only=True)  #: its agent's at that time; None in release 0.11
    is_memo: bool = field(default=False, kw_only=True)  #: its agent does not compute; see `core.machine.memos`
    cut_results: tuple[str, ...] = field(default=(), kw_only=True)  #: like those of `core.runs.files.Files`

    def is_for(self, question: str, notes: Iterable[str]) -> bool:
        """Whether it answers the question with this digest, and follows these notes."""
        return self.question == question and self.notes == notes_digest(notes)

    def has_inputs(self, marks: Mapping[str, InputMark]) -> bool:
        """Whether its words were written for these inputs."""
        if marks.keys() != self.inputs.keys():
            return False
        return all(mark.is_same(InputMark(*self.inputs[name])) for name, mark in marks.items())

    @property
    def is_edited(self) -> bool:
        """Whether its code is no longer the one for which the words were written, apart from decided options."""
        return text_digest(self.source) not in (self.source_digest, self.decided_digest)

    def with_source(self, source: str) -> CodeAnswer:
        """Return it with a person's edit of the code."""
        return replace(self, source=source, reads_no_input=False)

    def without_changes(self) -> CodeAnswer:
        """Return what stays the same when people edit its code or decide its assumptions."""
        nothing = FrozenDict[str]()
        return replace(self.with_source(""), decided=nothing, own=(), worded_options=nothing, decided_digest="")

    def differs_only_in_decisions(self, other: CodeAnswer) -> bool:
        return not (self.is_edited or other.is_edited) and self.without_changes() == other.without_changes()

    def identity(self) -> bytes:
        """The canonical bytes that the digest of its node covers."""
        code = (self.source, self.sandbox, self.question, self.notes)
        explanation = (self.words, self.source_digest, self.result_digest, self.inputs)
        decisions = (self.decided, self.own, self.worded_options)
        # Without decisions, it keeps the digest that earlier releases have stored.
        return canonical(("answer", code, explanation, *(decisions if any(decisions) else ())))


def text_digest(text: str) -> str:
    return sha256(text.encode(errors="surrogatepass")).hexdigest()


def notes_digest(notes: Iterable[str]) -> str:
    """A digest, because a note may contain a key."""
    return sha256(canonical(tuple(notes))).hexdigest()
