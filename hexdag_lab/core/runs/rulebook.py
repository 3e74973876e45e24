"""`Rulebook`: what a run knows of the team's rules. `core.machine.rules` explains how they are used."""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.answer import CodeAnswer, text_digest

from .run import NodeRecord

RULES_FILE = "HEXDAG.md"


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


class Rulebook(NamedTuple):
    """A part of a run's state."""

    text: str = ""  #: as it was last read, with the lines that were written since
    path: str = ""  #: of the file; empty if there is none
    is_fork: bool = False  #: then the run writes nothing
    unwritten: tuple[tuple[str, str], ...] = ()  #: applied proposals with the lines that the file lacks, oldest first
    tasks: FrozenDict[TaskRules] = FrozenDict()  #: node -> the rules with which its agent's present task has begun
    #: the nodes whose answers their agents check, each with the record to which it returns; None if that is outdated
    checks: FrozenDict[NodeRecord | None] = FrozenDict()
    kept: FrozenDict[TaskRules] = FrozenDict()  #: `answer_key` -> the rules under which an agent has kept that answer
    #: agent -> its first instructions that the run knows. They count for its answers of 0.11, which record none
    first_instructions: FrozenDict[str] = FrozenDict()

    def checked(self, node: str, answer: CodeAnswer) -> CodeAnswer:
        """Return a node's answer with the rules and instructions that it was last checked against."""
        kept = self.kept.get(answer_key(node, answer)) if self.kept else None
        return answer if kept is None else replace(answer, rules=kept.text, instructions=kept.instructions)


NO_RULES = Rulebook()


def answer_key(node: str, answer: CodeAnswer) -> str:
    """Identify an answer as its agent has given it. A decision gives it another option, but does not change this."""
    return text_digest("\n".join([node, answer.question, answer.notes, answer.result_digest, answer.words]))
