"""Finds the file of a study, also after its project has moved, and tells whether what led to its score has changed."""

from __future__ import annotations

import json
import re
import tokenize
from collections.abc import Iterable, Mapping
from pathlib import Path

from ..core.dag.cells import CELLS, cells_in, is_notebook, is_run
from ..core.dag.code.secrets import masked_code
from ..core.machine.state import RunState
from ..core.machine.studies.opening import openings
from ..core.runs.files import Site
from ..core.votes.file_plan import FilePlan
from ..worker.files.stamps import Disk

#: Lines that cannot change a score: comments, and a look at a table.
_HARMLESS = re.compile(r"#.*|%matplotlib.*|(print|display)\([^()]*\)|\w+(\.shape|\.(head|tail|info|describe)\(\d*\))")


def plan_of(state: RunState) -> FilePlan | None:
    """Return the plan of a file's run; None for other runs, and before its study."""
    if not cells_in(state.dag.nodes.get(CELLS)):
        return None
    plans = (opening.opens.plan for opening in openings(state).values() if opening.opens)
    return next(filter(None, plans), None)


def present_path(plan: FilePlan, site: Site) -> Path:
    """Return where a study's file is now, if it has moved together with the lab."""
    if plan.sources is None:
        return Path(plan.path)
    return Path(Disk(site).moved(plan.path, plan.sources))


def changed_sources(state: RunState, site: Site, path: Path | None = None) -> str:
    """Say which data file, module or code behind a file's score has changed, and how to measure again; else "".

    `path` is the file to compare. It defaults to the study's own."""
    plan = plan_of(state)
    if plan is None:
        return ""
    path = path or present_path(plan, site)
    change = Disk(site).change(plan.sources) if plan.sources is not None else ""
    if not change and has_same_code(state, plan, path) is False:
        change = f"the code that leads to the score in {path.name} was edited"
    if not change:
        return ""
    return f"{change}. To measure again: hexdag-lab improve {path.name} --again, or hx.improve(…, again=True)"


def has_same_code(state: RunState, plan: FilePlan, path: Path) -> bool | None:
    """Return whether a file begins with the code that its study ran; None if it cannot be read.

    The changeable cells may be those of any version of the run."""
    try:
        now = _code_lines(map(masked_code, _code_of(path)))
    except (OSError, ValueError, SyntaxError, LookupError, TypeError):
        return None
    if not set(_code_lines([plan.below])) <= set(now):
        return False
    above = _code_lines([plan.above])
    for version in state.versions:
        then = above + _cell_lines(cells_in(version.dag.nodes.get(CELLS)))
        if now[: len(then)] == then:
            return True
    return False


def _cell_lines(cells: Mapping[int, str]) -> list[str]:
    return _code_lines(masked_code(cells[number]) for number in sorted(cells))


def _code_lines(texts: Iterable[str]) -> list[str]:
    lines = (line.rstrip() for text in texts for line in text.splitlines())
    return [line for line in lines if line and not _HARMLESS.fullmatch(line.lstrip())]


def _code_of(path: Path) -> list[str]:
    if is_notebook(path.name):
        cells = json.loads(path.read_bytes())["cells"]
        return ["".join(cell["source"]) for cell in cells if is_run(cell)]
    with tokenize.open(path) as file:
        return [file.read()]
