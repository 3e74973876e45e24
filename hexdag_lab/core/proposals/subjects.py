"""What a proposal asks for, in words: a class for each kind. `machine.proposals.kinds` checks and applies them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from hexdag_lab.core.base.wording import listed, natural
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.evidence import fix_summary
from hexdag_lab.core.studies.terms import StudyExtension, StudyTerms

from .rules import NewRules
from .steer import End, Move, Steer
from .tool_call import ProposedCall

MAX_NAMED = 4  #: nodes in a title
MANY_NODES = 10  #: with this many nodes or more, a title gives their number
_STEERING_KINDS = {Move: "move", End: "cancel", StudyTerms: "study", StudyExtension: "study", NewRules: "rules"}


class GraphChange(NamedTuple):
    changeset: Changeset
    fix: fix_summary.FixSummary | None

    @property
    def kind(self) -> str:
        return kind_of(self.changeset)

    @property
    def summary(self) -> str:
        return self.changeset.summary if self.fix is None else self.fix.title

    @property
    def nodes_by_verb(self) -> dict[str, Sequence[str]]:
        """The nodes that it would "add", "remove", "change" or "rewire". A verb without nodes is left out."""
        change = self.changeset
        named = {*change.added, *change.removed, *change.changed}
        removed = set(change.removed)
        rewired = sorted({down for up, down in change.edges if down not in named and up not in removed})
        verbs = (("add", change.added), ("remove", change.removed), ("change", change.changed), ("rewire", rewired))
        return {verb: names for verb, names in verbs if names}

    @property
    def action(self) -> str:
        if self.fix is not None:
            return self.fix.title
        change = self.changeset
        parts = [f"{verb} {_span(names)}" for verb, names in self.nodes_by_verb.items()]
        if not parts:
            return change.summary
        removed = set(change.removed)
        told = [name for name, notes in change.notes.items() if notes.added]
        untold = [name for name, notes in change.notes.items() if notes.dropped and name not in removed]
        parts += [f"give {_span(told)} a note"] if told else []
        parts += [f"take back a note for {_span(untold)}"] if untold else []
        return ", ".join(parts)


class AnswerSubject(NamedTuple):
    """The answer of an agent that computes."""

    node: str

    @property
    def kind(self) -> str:
        return "replace_node"

    @property
    def summary(self) -> str:
        return f"code and words for {self.node}"

    @property
    def action(self) -> str:
        return f"give {self.node} its code and words"


class BudgetIncrease(NamedTuple):
    amount: str

    @property
    def kind(self) -> str:
        return "budget"

    @property
    def summary(self) -> str:
        return f"the budget raised by {self.amount}"

    @property
    def action(self) -> str:
        return f"raise the budget by {self.amount}"


class Steering(NamedTuple):
    steers: Steer

    @property
    def kind(self) -> str:
        return _STEERING_KINDS[type(self.steers)]

    @property
    def summary(self) -> str:
        return str(self.steers)

    @property
    def action(self) -> str:
        return self.summary


class CallSubject(NamedTuple):
    call: ProposedCall

    @property
    def kind(self) -> str:
        return "tool_call"

    @property
    def summary(self) -> str:
        return str(self.call)

    @property
    def action(self) -> str:
        return f"call {self.call}"


Subject = GraphChange | AnswerSubject | BudgetIncrease | Steering | CallSubject


def kind_of(changeset: Changeset) -> str:
    """The kind of a change: add_node, add_subgraph, replace_node, remove, rewire, results, note, or composite."""
    added = set(changeset.added)
    removed = set(changeset.removed)
    changed = set(changeset.changed)
    if changeset.noted or changeset.unnoted:
        return "note"
    if (changeset.results or changeset.inputs or changeset.notes) and not changeset.nodes and not changeset.edges:
        return "results"
    if added and not removed and not changed and all(down in added for _, down in changeset.edges):
        return "add_node" if len(added) == 1 else "add_subgraph"
    if len(changed) == 1 and not added and not removed and all(down in changed for _, down in changeset.edges):
        return "replace_node"
    if removed and not added and not changed and all(set(edge) & removed for edge in changeset.edges):
        return "remove"
    return "rewire" if not changeset.nodes else "composite"


def _span(names: Sequence[str]) -> str:
    ordered = sorted(names, key=natural)
    stems = {name.rstrip("0123456789_") for name in ordered}
    if len(ordered) <= 2 or len(stems) > 1:  # only a numbered series reads as a range
        return listed(ordered, most=MAX_NAMED)
    span = f"{ordered[0]} … {ordered[-1]}"
    return span if len(ordered) < MANY_NODES else f"{len(ordered):,} nodes ({span})"
