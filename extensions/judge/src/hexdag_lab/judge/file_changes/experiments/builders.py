"""The builders of changes for the study of a file: one for its code, and one for its prompt."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import CELLS, LOOK, ROW_INPUTS
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.study.builders import ChangeBuilder, Submission

from .cell_changes import cell_change, how_to_submit, prompt_change, question_change


def file_builder(connection: Connection, plan: FilePlan, baseline: Dag) -> ChangeBuilder:
    """Return the builder for the study of a file."""
    if plan.prompt is not None:
        return _PromptBuilder(plan, baseline, connection)
    return _RegionBuilder(plan, baseline)


@dataclass(frozen=True)
class _RegionBuilder:
    plan: FilePlan
    baseline: Dag

    def check(self, given: Submission) -> Submission:
        regions: list[object] = [texts for texts in (given.cells, given.files) if texts]
        has_nodes = given.code or given.params or given.remove
        if has_nodes or not regions or not all(isinstance(texts, Mapping) for texts in regions):
            fix = f"give their whole text: {how_to_submit(self.baseline.nodes[CELLS])}"
            raise Refused(f"this study changes {self.plan.changeable_code}", rule="unfit-code", fix=fix)
        return given

    def look(self, source: str, base: Dag) -> Submission:
        return Submission(code={LOOK: source or "None"}, look=LOOK)

    def build(self, state: RunState, parent: str, given: Submission, by: str) -> Changeset:
        look = str(given.code[LOOK]) if given.code else ""
        return cell_change(state, self.plan, parent, given.cells or {}, given.files or {}, look, by=by, like=given.like)


@dataclass(frozen=True)
class _PromptBuilder(_RegionBuilder):
    connection: Connection

    def build(self, state: RunState, parent: str, given: Submission, by: str) -> Changeset:
        if given.code:
            return question_change(state, str(given.code[LOOK]), by)
        inputs = self.connection.shipping.read(state.inputs[ROW_INPUTS])
        return prompt_change(state, self.plan, parent, given.cells or {}, given.files or {}, inputs)
