"""Reads the runs of a case in the test of a proposal."""

from __future__ import annotations

import json
from dataclasses import replace
from functools import partial
from typing import Any

from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.evidence.case_summary import CasesSummary
from hexdag_lab.core.machine.case_tests.results import test_of
from hexdag_lab.core.machine.case_tests.state import PastCaseTest
from hexdag_lab.core.machine.queues.archive import with_only
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.case_runs import CaseSide
from hexdag_lab.core.runs.cases import CaseRecord
from hexdag_lab.core.runs.dry_run import DryRun
from hexdag_lab.core.runs.run import NodeRecord

from .action_changes import change_frame
from .cases import Case
from .past_cases import read_case
from .run_view import RunView, case_reader


class CasesResult(CasesSummary):
    """The result of a proposal's test, as people and agents read it."""

    @classmethod
    def of(cls, summary: CasesSummary) -> CasesResult:
        return cls(
            summary.cases, summary.earlier_looks, summary.is_outdated, summary.touched_tools, summary.edited_actions
        )

    def changed_actions(self) -> Any:
        """Return a DataFrame of how the actions of the two sides' first runs differ."""
        rows = [(key, *change) for key, changes in self.action_changes.items() for change in changes]
        return change_frame(json.loads(json.dumps(rows)))  # a copy, with lists in place of the journal's tuples


def tested_case(view: RunView, proposal: str, key: str, side: CaseSide, run: int = 0) -> Case | None:  # noqa: PT028
    """Return one run of a case; None if it has not ended. Its `case_view` has its steps and its conversations.

    Raises:
        StoreUnavailable: If its record cannot be read.
    """
    test = test_of(view.state, proposal)
    if test is None or key not in test.cases or run >= len(runs := test.cases[key].runs(side)):
        return None
    if (stored := runs[run]).page is None:
        return None
    state = _state_of_side(view.state, test, side)
    case = read_case(CaseRecord(key, 0, None, "", page=stored.page), partial(view._read, f"case {key}", 0))
    signed = {stage: replace(case.row.results[stage], value=kept) for stage, kept in stored.pickles.items()}
    case = case._replace(
        row=case.row._replace(version=state.version, results=case.row.results.updated(signed)),
        steps=tuple(replace(step, version=state.version) for step in case.steps),
        calls=tuple(call._replace(version=state.version) for call in case.calls),
    )
    return Case(with_only(state, case), case.row, case_reader(view))


def _state_of_side(state: RunState, test: PastCaseTest, side: CaseSide) -> RunState:
    versions = state.versions[: test.version]
    dag = versions[-1].dag
    if side == "proposed" and not isinstance(change := test.change.rebase(dag), Conflict):
        dag = dag.apply(change)
        versions = (*versions, versions[-1]._replace(number=test.version + 1, dag=dag))
    nodes = state.nodes.update({name: NodeRecord() for name in dag.nodes if name not in state.nodes})
    return state._replace(versions=versions, dag=dag, nodes=nodes, dry_run=DryRun())
