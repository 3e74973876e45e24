"""`FilePages`: the files of a lab for one workbench. Each has one row and one page, however many runs it has."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial

from hexdag_lab.core.base.errors import HexdagError, StoreUnavailable
from hexdag_lab.judge.file_changes.histories import file_histories
from hexdag_lab.judge.views.model.file_page import open_proposals, study_rows
from hexdag_lab.lab import Run
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.run_index import RunRow
from hexdag_lab.lab.source_check import plan_of
from hexdag_lab.runtime.journal.file_journal import read_index
from hexdag_lab.views.model.file_data import FilePageData
from hexdag_lab.views.model.messages import ShownParts
from hexdag_lab.views.model.page_data import ListedFile, ListedRun, RunsPage
from hexdag_lab.views.session.lab_files import LabFiles
from hexdag_lab.views.session.user_session import UserSession

from .followed_file import FollowedFile


class FilePages(LabFiles):
    """Follows the histories of a lab."""

    def __init__(self, user: UserSession) -> None:
        self._user, self._lab = user, user.lab
        self._files: dict[str, FollowedFile] = {}
        self._rows: Sequence[RunRow] = ()
        self._listed: object = None

    def refresh(self, rows: Sequence[RunRow]) -> None:
        self._rows = rows
        # To list them reads every history from its start, so that is done only when a file or a run has come or gone.
        listed = connection_of(self._lab).in_store(read_index).entries, [(row.id, row.version) for row in rows]
        if listed == self._listed:
            for file in self._files.values():
                file.refresh()
            return
        self._files = {
            history.name: FollowedFile(history, self._user.viewer, other_owners=partial(self._starters, history.name))
            for history in file_histories(self._lab)
        }
        self._listed = listed

    def get(self, name: str) -> FollowedFile | None:
        return self._files.get(name)

    def names(self) -> list[str]:
        return sorted(self._files, key=self.worked_on_at, reverse=True)

    def worked_on_at(self, name: str) -> float:
        return max([self._files[name].history[-1].at, *(row.started for row in self.runs_of(name))])

    def runs_of(self, name: str) -> list[RunRow]:
        ids = set(self._files[name].history.runs) if name in self._files else set()
        return [row for row in reversed(self._rows) if row.id in ids]

    def by_run(self) -> dict[str, str]:
        return {run: name for name, file in self._files.items() for run in file.history.runs}

    def _starters(self, name: str) -> set[str]:
        return {row.by for row in self.runs_of(name)}

    def with_files(self, page: RunsPage) -> RunsPage:
        runs = page["rows"]
        file_of = self.by_run()
        files = [self._row(name, [run for run in runs if file_of.get(run["id"]) == name]) for name in self.names()]
        return {"files": files, "rows": [run for run in runs if run["id"] not in file_of]}

    def _row(self, name: str, runs: Sequence[ListedRun]) -> ListedFile:
        versions = self._files[name].rows
        waits = (each for run in runs if run["facts"] for each in run["facts"]["waits"])
        return {
            "file": name,
            "latest": versions[-1],
            "scored": next((version for version in reversed(versions) if version["score"]), None),
            "waits": [each for each in waits if each["kind"] != "outdated"],  # those nodes are ours
        }

    def page(self, name: str) -> ShownParts:
        file = self._files[name]
        ids = [row.id for row in self.runs_of(name)]
        runs = list(self._open(ids))
        plans = {run.id: plan for run in runs if (plan := plan_of(run.feed.state)) is not None}
        page: FilePageData = {"file": name, "answer": file.answer(plans), "proposals": [], "studies": [], "runs": ids}
        for run in runs:
            page["proposals"] += open_proposals(run.feed.state, self._user.viewer)
            page["studies"] += study_rows(run.feed.state, run.studies)
        parts: ShownParts = {"file_page": page, "file_history": file.history_data()}
        if (waves := file.waves()) is not None:
            parts["file_waves"] = waves
        return parts

    def _open(self, ids: Sequence[str]) -> Iterator[Run]:
        for id_ in ids:
            try:
                yield self._lab.open_run(id_)
            except StoreUnavailable:
                raise
            except HexdagError:  # a damaged run hides nothing else of the file
                continue
