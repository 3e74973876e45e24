"""The page Runs. Its facts are in the runs' journals, and a store may have thousands of those."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import NamedTuple

from ...core.base.errors import HexdagError, StoreUnavailable
from ...core.runs.run import RunStatus
from ...lab import Lab
from ...lab.run_index import GOING_ON, RunRow
from ..model.page_data import ListedRun, RunFacts, RunsPage
from ..model.run_list import run_facts
from ..model.run_panel import WORDS
from .expired import MOST_RUNS

READ_FOR = 0.3  #: seconds that one update may spend on older runs; later updates read the rest
KEEP_FOR = 300.0  #: seconds for which the facts of an older run are reused while its summary stays the same


class _Read(NamedTuple):
    row: RunRow
    at: float
    facts: RunFacts | None


class RunList:
    """Lists a lab's runs. The latest and the busy ones are read at each update, the others as time allows."""

    def __init__(self, lab: Lab, viewer: str) -> None:
        self._lab, self._viewer = lab, viewer
        self._read: dict[str, _Read] = {}

    def page(self, rows: Sequence[RunRow]) -> RunsPage:
        """Return the page. `rows` are the lab's runs, the latest last."""
        latest_first, older = rows[::-1], list[RunRow]()
        for age, row in enumerate(latest_first):
            known = self._read.get(row.id)
            if age < MOST_RUNS or row.status in GOING_ON or (known and _has_study(known.facts)):
                self._update(row)
            elif known is None or known.row != row or time.monotonic() > known.at + KEEP_FOR:
                older.append(row)
        until = time.monotonic() + READ_FOR
        for row in sorted(older, key=lambda row: row.id in self._read):
            if time.monotonic() < until:
                self._update(row)
        return {"rows": [self._listed(row) for row in latest_first]}

    def _update(self, row: RunRow) -> None:
        try:
            run = self._lab.open_run(row.id)
            facts = run_facts(run.view, run.studies, self._viewer, time.time() if row.led else run.feed.state.at)
        except StoreUnavailable:
            raise
        except HexdagError:  # a damaged run hides no other
            facts = None
        self._read[row.id] = _Read(row, time.monotonic(), facts)

    def _listed(self, row: RunRow) -> ListedRun:
        status, known = RunStatus(row.status), self._read.get(row.id)
        only_waits = status is RunStatus.RUNNING and row.open and row.done == row.nodes
        word = "Waits for a vote" if only_waits else WORDS[status]
        return {
            "id": row.id, "status": status.value, "word": word, "version": row.version,
            "orphaned": row.status in GOING_ON and not row.led, "done": row.done, "nodes": row.nodes, "by": row.by,
            "started": row.started, "facts": known.facts if known else None,
        }  # fmt: skip


def _has_study(facts: RunFacts | None) -> bool:
    return facts is not None and any(each["kind"] == "study" for each in facts["waits"])
