"""What has happened to a notebook since its cell `hx.improve()` last ran. *Run all* runs that cell unasked."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.code import is_same_version
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.judge.plain_files.source.run_all import is_repeat
from hexdag_lab.lab import Lab, Study
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.source_check import changed_data

from .earlier_studies import outdated_by, studies_of_file
from .options import StudyOptions


class CellRerun(NamedTuple):
    """How a call of `hx.improve()` relates to the file's past.

    Attributes:
        repeats: The file's last study, if nothing but that study has changed the file or the call.
        follows_edit: Whether the file has earlier versions, and nobody has asked for a search on this one.
    """

    repeats: Study | None = None
    follows_edit: bool = False


def compare_with_last_call(lab: Lab, request: FileRequest, options: StudyOptions) -> CellRerun:
    """Return what is new in this call. Nothing runs, and nothing is recorded."""
    runs = _runs_of_present_version(lab, request)
    for last in studies_of_file(lab, request.path)[-1:]:
        assert last.plan is not None
        arguments = options.digest(request)
        if is_repeat(last, request.file, arguments) and not outdated_by(last, request):
            return CellRerun(repeats=last)
        # These compare texts. The history also knows that a comment or another layout is no edit.
        is_same_call = last.run.id in (runs or ()) and last.plan.request.arguments == arguments
        if is_same_call and not changed_data(last.plan, connection_of(lab).site):
            return CellRerun(repeats=last)
    return CellRerun(follows_edit=runs == ())


def _runs_of_present_version(lab: Lab, request: FileRequest) -> tuple[str, ...] | None:
    """Return the runs that have studied or proposed the present code; None if it is the first code, and has none."""
    with suppress(HexdagError, OSError):  # a search needs no history
        history = open_history(lab, request.path)
        latest = history[-1].code if history else None
        if latest is not None and not is_same_version(latest, read_code(Path(request.path)).with_settings_of(latest)):
            return ()
        if len(history) > 1 or history.runs:
            return history[-1].runs
    return None
