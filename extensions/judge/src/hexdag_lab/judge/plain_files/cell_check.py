"""`hx.check()` in a cell: its progress, its report, and the search that *Let agents improve it* starts there."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path

from hexdag_lab.core.evidence.finding import caution
from hexdag_lab.judge.plain_files.study.reviewers import check_reviewers
from hexdag_lab.lab import Lab

from .cell_search import Opening, Search
from .improve import prepare_study
from .reporting.report import Report
from .source.request import FileRequest
from .source.run_all import is_edited_since
from .study.driver import Driver
from .study.options import StudyOptions

EDITED = "This continues an unfinished search on your earlier code. To search on the new code, stop or reject it."


def check_in_cell(
    read: Callable[[], FileRequest], check: Callable[[Search], Report], lab: Lab | None, *, in_place: bool
) -> Report:
    """Return the report of a file, and show it below the running cell if there is one.

    Args:
        read: Reads the file as it is now. A button may be pressed long after this call.
        check: Runs and checks it, and tells the search how far it has come.
        lab: Keeps the study, if the user asks for one.
        in_place: Whether the first run of that study happens in the project itself.
    """
    return Search(Path(read().path), partial(_prepare, read, lab, in_place), check).begin_check()


def _prepare(read: Callable[[], FileRequest], lab: Lab | None, in_place: bool, search: Search) -> Opening:
    """Do as `hx.improve()` would: continue the file's unfinished study, or prepare a new one."""
    lab = Lab() if lab is None else lab
    options = StudyOptions(reviewers=check_reviewers(None), is_short_search=True, in_place=in_place)
    request = read()
    study = Driver(search.with_button(options)).study_to_continue(lab, request)
    if study is None:
        return prepare_study(read, options, lab, search)
    if is_edited_since(study, request):
        search.findings.append(caution("outdated", EDITED))
    return Opening(lambda: study)
