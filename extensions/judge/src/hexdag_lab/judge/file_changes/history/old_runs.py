"""Makes versions of the runs that a file had before it had a history: `loans`, `loans-2` and so on, up to release 0.4.

Such a run has kept the user's code only down to its score, and without secrets.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.dag.cells import CELLS, cells_in, cells_text, files_in, is_notebook
from hexdag_lab.core.evidence.file_history import FileVersionScored, RecordedScore, VersionOrigin
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.terms import is_study, parent_of
from hexdag_lab.judge.file_changes.pulling.region_merge import script_versions
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.run_index import run_rows
from hexdag_lab.lab.source_check import has_same_code, plan_of, present_path

from .code import FileCode, is_same_version
from .proposals import approved_change, score_of_plan
from .reading import read_code
from .titles import FIRST_TITLE, title_of_edit

MAX_NODES = 100  #: the run of a file has about ten, and two for each fold; a larger graph is not worth reading
BELOW = "# The further code down to the score\n"  #: begins a cell of statements whose own cells are not known
_CELL_HEADER = re.compile(r"(?:^|\n\n)# cell (\d+)(?:\n|$)")

_RunKey = tuple[str, float]  # an id may be used again, so the start counts too
#: The plan of each run that has a study. A dashboard asks every few seconds, and a plan never changes.
_PLANS: WeakKeyDictionary[Connection, dict[_RunKey, FilePlan | None]] = WeakKeyDictionary()


class OldVersion(NamedTuple):
    """A version as such runs tell it. `scores` has what each of them has measured, by its id."""

    at: float
    by: str
    title: str
    origin: VersionOrigin
    code: FileCode
    scores: dict[str, RecordedScore]

    def read(self) -> FileCode:
        """Return its code."""
        return self.code

    def score_events(self, number: int) -> list[FileVersionScored]:
        """Return the events for its scores."""
        return [FileVersionScored(self.at, number, score, run=run) for run, score in self.scores.items()]


def studied_files(connection: Connection) -> dict[str, Path]:
    """Return where the file of each run is now, by the run's id, the oldest first. Runs of graphs are left out."""
    rows = connection.run(run_rows(connection.store, None, studies=True))
    studied = {parent_of(row.id) for row in rows if is_study(row.id)}
    plans = _PLANS.setdefault(connection, {})
    paths = {}
    for row in sorted(rows, key=lambda row: row.started):
        if row.id not in studied or row.nodes > MAX_NODES:
            continue
        key = (row.id, row.started)
        if key not in plans:
            plans[key] = plan_of(state) if (state := state_of(connection, row.id)) else None
        if (plan := plans[key]) is not None:
            paths[row.id] = present_path(plan, connection.site)
    return paths


def state_of(connection: Connection, run: str) -> RunState | None:
    """Return the state of a run without continuing it; None if it cannot be read."""
    try:
        return connection.run(connection.journal.state(run))[0]
    except SchemaError:
        return None


def old_versions(connection: Connection, path: Path) -> list[OldVersion]:
    """Return the versions of a file that its runs have seen, the oldest first."""
    seen = [version for state, plan in _runs_of(connection, path) for version in _versions_in(state, plan, path)]
    seen.sort(key=lambda version: version.at)
    following: list[FileCode | None] = [version.code for version in seen[1:]]
    following += [_present_code(path)] if seen else []
    versions: list[OldVersion] = []
    for version, next_code in zip(seen, following, strict=True):
        last = versions[-1] if versions else None
        if last is None:
            versions.append(version._replace(title=FIRST_TITLE))
        elif is_same_version(last.code, version.code):
            last.scores.update(version.scores)
        elif version.origin == "edit":
            versions.append(version._replace(title=title_of_edit(last.code, version.code)))
        elif next_code is None or not is_same_version(last.code, next_code):  # or else it was never pulled
            versions.append(version)
    return versions


def _runs_of(connection: Connection, path: Path) -> Iterator[tuple[RunState, FilePlan]]:
    """Yield the state and plan of each run that has studied this file, also under an earlier name."""
    files = studied_files(connection)
    runs: dict[Path, list[tuple[RunState, FilePlan]]] = {}
    for run, present in files.items():
        is_gone = present.suffix == path.suffix and not present.exists()
        state = state_of(connection, run) if present == path or is_gone else None
        if state is not None and (plan := plan_of(state)) is not None:
            runs.setdefault(present, []).append((state, plan))
    for present, its_runs in runs.items():
        # A file that is gone was renamed, or moved before 0.4, if this one has the code of one of its runs.
        if present == path or any(has_same_code(state, plan, path) for state, plan in its_runs):
            yield from its_runs


def _present_code(path: Path) -> FileCode | None:
    with suppress(HexdagError, OSError):
        return read_code(path)
    return None


def _versions_in(state: RunState, plan: FilePlan, path: Path) -> Iterator[OldVersion]:
    first, *approved = state.versions
    scores = {state.run: score_of_plan(plan)}
    yield OldVersion(first.at, state.owner, "", "edit", _code_of_run(state, plan, first, path), scores)
    for version in approved:
        by, title, score = approved_change(state, [version])
        yield OldVersion(version.at, by, title, "pull", _code_of_run(state, plan, version, path), {state.run: score})


def text_of_run(state: RunState, number: int) -> str:
    """Return the user's code in a version of a study's run or of the run for fixes, without secrets."""
    version = state.versions[number - 1]
    plan = plan_of(state)
    node = version.dag.nodes[CELLS]
    path = Path(node.params["file"])
    code = FileCode(path, cells_in(node), files_in(node)) if plan is None else _code_of_run(state, plan, version, path)
    code = code.masked()
    header = f"# {safe_line(path.name)} in version {number} of the run {state.run}, as far as that run has kept it.\n"
    header += f"# Its whole history: {safe_line(shlex.join(['hexdag-lab', 'history', path.name]))}"
    texts = [cells_text(path.name, code.cells)] if is_notebook(path.name) else list(code.cells.values())
    texts += [f"# {safe_line(name)}\n{text}" for name, text in code.modules.items()]
    return "\n\n".join(text.rstrip() for text in (header, *texts)) + "\n"


def _code_of_run(state: RunState, plan: FilePlan, version: Version, path: Path) -> FileCode:
    """Return the code of a file down to its score, as a version of its study's run has it."""
    node = version.dag.nodes.get(CELLS)
    regions = cells_in(node)
    below = _code_below(plan)
    if is_notebook(plan.file):
        cells = _notebook_cells(plan, regions)
        if below:
            cells[max(cells, default=0) + 1] = BELOW + below
    else:
        original = cells_in(state.versions[0].dag.nodes.get(CELLS))
        texts = {number: [original.get(number, text), text] for number, text in regions.items()}
        cells = {1: "".join(script_versions(texts, plan)[-1:]) + below}
    return FileCode(path, cells, files_in(node), plan.cell_names.prompts, is_partial=True)


def _notebook_cells(plan: FilePlan, regions: Mapping[int, str]) -> dict[int, str]:
    _, *parts = _CELL_HEADER.split(plan.context.above)
    cells = {int(number): text for number, text in zip(parts[::2], parts[1::2], strict=True)}
    gaps = iter(plan.context.gaps)
    for number, text in regions.items():
        cells[number] = text
        if gap := next(gaps, ""):
            cells[number + 1] = gap
    return cells


def _code_below(plan: FilePlan) -> str:
    """Return the code below the changeable cells, without the statements between them, which the gaps have."""
    lines = plan.context.below.splitlines()
    for line in (line.rstrip() for gap in plan.context.gaps for line in gap.splitlines()):
        if lines[:1] == [line]:
            del lines[0]
    return "".join(f"{line}\n" for line in lines)
