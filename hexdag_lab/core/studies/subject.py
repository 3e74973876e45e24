"""What a study is about: a graph, or an ordinary file. The rules of a study ask its subject, and never which it is."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar, NamedTuple, Protocol

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import CELLS, CHECKS, LOOK, Prompts
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code_review import libraries_in
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.regions import changed_regions, edited_regions, failing_place, region_name, regions_in
from hexdag_lab.core.evidence.style import SubjectKind

from .file_plan import FilePlan
from .plan_parts import HoldoutUses

TEST_ROWS = "on the test rows"  #: the name of the holdout in the evidence of a notebook or script


class HoldoutFacts(NamedTuple):
    """What a subject knows about its holdout.

    Attributes:
        checks: The node that checks a proposed change once; "" if there is none.
        is_managed: Whether the lab deals its rows and hides its labels, and not the owner's nodes.
        earlier_uses: For how many versions other runs have computed it, as far as that is known without `uses`.
        uses: Those that the file's history had at the opening; None for a graph, and up to release 0.5.
        is_ordered: Whether it is a later period.
        is_cross_validated: Whether it is one of the owner's folds.
        is_in_code: Whether its rows pass through the code of each experiment, so that no output of that is kept.
    """

    checks: str = ""
    is_managed: bool = False
    earlier_uses: int = 0
    uses: HoldoutUses | None = None
    is_ordered: bool = False
    is_cross_validated: bool = False
    is_in_code: bool = False


class SubjectWords(NamedTuple):
    """What the owner calls the parts of a study. `whole` begins a sentence, and `control` is a heading or ""."""

    whole: str
    changeable: str
    score: str
    holdout: str
    control: str
    baseline: str


class Subject(Protocol):
    """Says what may change, names places in the owner's words, and says how a change reaches the owner."""

    kind: ClassVar[SubjectKind]  #: its evidence records this

    @property
    def words(self) -> SubjectWords:
        """The names of its parts."""

    @property
    def holdout(self) -> HoldoutFacts:
        """What it knows about its holdout."""

    def describe(self, rights: Sequence[str]) -> list[str]:
        """Return the lines about the agents' `rights`, together with those on how it is measured."""

    def look_nodes(self, change: Changeset) -> tuple[str, ...]:
        """Return the nodes that may show data for `Study.inspect`."""

    def changed_places(self, old: Dag, new: Dag, prompts: Prompts = ()) -> tuple[str, ...]:
        """Return the names of the places in which two experiments differ."""

    def replaces_model(self, old: Dag, new: Dag) -> bool:
        """Return whether a change takes out the owner's kind of model, as far as that is known."""

    def unlisted_libraries(self, old: Dag, new: Dag) -> tuple[str, ...]:
        """Return the libraries that a change newly imports, as far as the owner's project is known not to list them."""

    def node_name(self, node: str, *, otherwise: str) -> str:
        """Return a node's name if the owner knows it."""

    def failing_place(self, node: str, trace: str, prompts: Prompts = ()) -> str:
        """Return where a node has failed; "" if that is not in the owner's code."""

    def how_to_propose(self, run: str, experiment: str) -> str:
        """Return the call or the command that proposes an experiment."""

    def describe_approval(self, taken: Sequence[str], running: Sequence[str]) -> str:
        """Say what follows an approval, by which some nodes take over the study's results, and others run."""


@dataclass(frozen=True)
class GraphSubject:
    """The owner's own graph. `holdout_way` is "lower" or "higher"."""

    kind: ClassVar[SubjectKind] = "graph"

    may_change: tuple[str, ...]
    score: str
    holdout_name: str
    holdout_way: str

    @property
    def words(self) -> SubjectWords:
        return SubjectWords(
            "The run", listed(self.may_change), self.score, self.holdout_name, "Control", "the baseline"
        )

    @property
    def holdout(self) -> HoldoutFacts:
        return HoldoutFacts()

    def describe(self, rights: Sequence[str]) -> list[str]:
        if not self.holdout_name:
            return list(rights)
        when = f"The holdout {self.holdout_name} is computed when the study has ended"
        return [*rights, f"{when}; {self.holdout_way} is better there."]

    def look_nodes(self, change: Changeset) -> tuple[str, ...]:
        return change.added

    def changed_places(self, old: Dag, new: Dag, prompts: Prompts = ()) -> tuple[str, ...]:
        return Changeset.between(old, new).touches

    def replaces_model(self, old: Dag, new: Dag) -> bool:
        return False

    def unlisted_libraries(self, old: Dag, new: Dag) -> tuple[str, ...]:
        return ()

    def node_name(self, node: str, *, otherwise: str) -> str:
        return node

    def failing_place(self, node: str, trace: str, prompts: Prompts = ()) -> str:
        return node

    def how_to_propose(self, run: str, experiment: str) -> str:
        return f'study.propose("{experiment}")'

    def describe_approval(self, taken: Sequence[str], running: Sequence[str]) -> str:
        takes = f"the study's results of {listed(taken)}" if taken else "no result of the study"
        runs = f"{listed(running)} will run, outside the sandbox" if running else "No node has to run"
        return f"An approval takes over {takes}. {runs}."


@dataclass(frozen=True)
class FileSubject:
    """A notebook or a script with its modules. The nodes of its run are ours, so their names are never shown."""

    kind: ClassVar[SubjectKind] = "file"

    plan: FilePlan

    @property
    def words(self) -> SubjectWords:
        changeable = self.plan.changeable_on_screen
        return SubjectWords(self.plan.file, changeable, self.plan.metric, TEST_ROWS, "", "your code")

    @property
    def holdout(self) -> HoldoutFacts:
        """What the rules need to know about the file's test rows: how they were split, and how often they were used."""
        return HoldoutFacts(
            checks=CHECKS,
            is_managed=True,
            earlier_uses=2 * self.plan.earlier_studies,  # a baseline and a proposal each
            uses=self.plan.uses,
            is_ordered=self.plan.is_ordered,
            is_cross_validated=self.plan.is_cross_validated,
            is_in_code=self.plan.prompt is not None,
        )

    def describe(self, rights: Sequence[str]) -> list[str]:
        return [*(f"{heading}: {text}" for heading, text in self.plan.rows()), *rights]

    def look_nodes(self, change: Changeset) -> tuple[str, ...]:
        return (LOOK,)

    def changed_places(self, old: Dag, new: Dag, prompts: Prompts = ()) -> tuple[str, ...]:
        keys = changed_regions(old.nodes[CELLS], new.nodes[CELLS])
        return tuple(region_name(self.plan.file, key, prompts) for key in keys)

    def replaces_model(self, old: Dag, new: Dag) -> bool:
        texts = edited_regions(old.nodes[CELLS], new.nodes[CELLS]).values()
        return any(self._mentions_of_model(after) < self._mentions_of_model(before) for before, after in texts)

    def unlisted_libraries(self, old: Dag, new: Dag) -> tuple[str, ...]:
        listed_already = self.plan.project.libraries
        if not listed_already:  # as in a study of 0.4
            return ()
        before, after = (libraries_in(regions_in(dag.nodes[CELLS]).values()) for dag in (old, new))
        return tuple(sorted(after.difference(before, listed_already)))

    def _mentions_of_model(self, text: str) -> int:
        return re.findall(r"\w+", text).count(self.plan.model.class_name)

    def node_name(self, node: str, *, otherwise: str) -> str:
        return otherwise

    def failing_place(self, node: str, trace: str, prompts: Prompts = ()) -> str:
        return failing_place(self.plan.file, trace, self.plan.files, prompts)

    def how_to_propose(self, run: str, experiment: str) -> str:
        return f"`hexdag-lab finish-study {run} {experiment}`"

    def describe_approval(self, taken: Sequence[str], running: Sequence[str]) -> str:
        if self.plan.prompt is not None:
            written = [self.plan.file] if any(self.plan.may_change) else []
            return f"After an approval, a pull writes the prompt into {listed([*written, *self.plan.files])}."
        modules = " and its modules" if self.plan.files else ""
        return f"After an approval, a pull writes the change into {self.plan.file}{modules}."
