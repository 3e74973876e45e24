"""Finds the file of a study, also after its project has moved, and tells whether what led to its score has changed."""

from __future__ import annotations

import json
import os
import re
import tokenize
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import zip_longest
from pathlib import Path

from hexdag_lab.core.base.secrets import is_same_but_for_masks
from hexdag_lab.core.dag.cells import CELLS, cells_in, files_in, is_notebook, is_run
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.dag.forms import form_of
from hexdag_lab.core.dag.regions import tidied_regions, tidying_in
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import openings
from hexdag_lab.core.runs.files import NO_FILES, Files, LabLocation
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.worker.files.stamps import Disk

#: Lines that cannot change a score: comments, and a look at a table.
_HARMLESS = re.compile(r"#.*|%matplotlib.*|(print|display)\([^()]*\)|\w+(\.shape|\.(head|tail|info|describe)\(\d*\))")


def plan_of(state: RunState) -> FilePlan | None:
    """Return the plan of a file's run; None for other runs, and before its study."""
    if form_of(state.dag).defines_nodes:
        return None
    plans = (opening.opens.plan for opening in openings(state).values() if opening.opens)
    return next(filter(None, plans), None)


def present_path(plan: FilePlan, site: LabLocation) -> Path:
    """Return where a study's file is now, if it has moved together with the lab."""
    if plan.first_run.sources is None:
        return Path(plan.path)
    return Path(Disk(site).moved(plan.path, plan.first_run.sources))


def changed_sources(state: RunState, site: LabLocation, path: Path | None = None) -> str:
    """Say which data file, module or code behind a file's score has changed, and how to measure again; else "".

    `path` is the file to compare. It defaults to the study's own."""
    plan = plan_of(state)
    if plan is None:
        return ""
    path = path or present_path(plan, site)
    change = changed_data(plan, site) or _changed_module(state, path)
    if not change and has_same_code(state, plan, path) is False:
        change = f"the code that leads to the score in {path.name} was edited"
    if not change:
        return ""
    again = "To measure again, with the same options" if plan.request.options else "To measure again"
    return f"{change}. {again}: hexdag-lab improve {path.name} --again, or hx.improve(…, again=True)"


def changed_data(plan: FilePlan, site: LabLocation) -> str | None:
    """Say which of the files that a study cannot change is no longer as it was, as `Disk.change` does."""
    return Disk(site).change(_fixed_sources(plan))


def module_path(file: Path, module: str) -> Path:
    """Return where one of a plan's `files` is. It is relative if the studied `file` is."""
    path = (file.resolve().parent / module).resolve()
    return path if file.is_absolute() else Path(os.path.relpath(path))


def has_module_text(file: Path, module: str, text: str) -> bool:
    """Return whether a module of a studied `file` has a text now, whatever its line endings are."""
    try:
        [present] = _code_of(module_path(file, module))
    except OSError, ValueError, SyntaxError:
        return False
    return present.rstrip().splitlines() == text.rstrip().splitlines()


def _fixed_sources(plan: FilePlan) -> Files:
    """The first run's source files without the changeable modules."""
    # A pull changes the hash of a changeable module, so those are compared by their text.
    sources = plan.first_run.sources or NO_FILES
    changeable = {module_path(Path(plan.path), module) for module in plan.files}
    stamps = (stamp for stamp in sources.stamps if Path(sources.folder, stamp.path).resolve() not in changeable)
    return replace(sources, stamps=tuple(stamps))


def _changed_module(state: RunState, file: Path) -> str:
    if not file.exists():  # as on a reviewer's machine
        return ""
    versions = tidied_regions(*(version.dag.nodes.get(CELLS) for version in state.versions))
    for module in files_in(state.versions[0].dag.nodes.get(CELLS)):
        if not any(has_module_text(file, module, files[module]) for files in versions if module in files):
            return f"{module} changed" if module_path(file, module).exists() else f"{module} was deleted"
    return ""


def has_same_code(state: RunState, plan: FilePlan, path: Path) -> bool | None:
    """Return whether a file begins with the code that its study ran; None if it cannot be read.

    The changeable cells may be those of any version of the run."""
    try:
        now = _code_lines(map(masked_code, _code_of(path)))
    except OSError, ValueError, SyntaxError, LookupError, TypeError:
        return None
    if any(begins_with(now, then) for then in _tidied_versions(state, plan)):
        return True
    missing = set(_code_lines([plan.context.below])) - set(now)
    if not all(any(is_same_but_for_masks(line, other) for other in now) for line in missing):
        return False
    above = _code_lines([plan.context.above])
    for version in state.versions:
        then = above + _cell_lines(cells_in(version.dag.nodes.get(CELLS)), plan.context.gaps)
        if begins_with(now, then):
            return True
    return False


def begins_with(lines: Sequence[str], first: Sequence[str]) -> bool:
    """Return whether some lines begin with others, whichever release has masked their secrets."""
    return len(lines) >= len(first) and all(map(is_same_but_for_masks, lines, first, strict=False))


def _tidied_versions(state: RunState, plan: FilePlan) -> Iterator[list[str]]:
    """Yield the lines down to the score of each version whose tidying may have changed other cells, such as imports."""
    nodes = [version.dag.nodes.get(CELLS) for version in state.versions]
    for node in nodes:
        if plan.context.whole is None or not tidying_in(node).edits:
            continue
        old, new = tidied_regions(nodes[0], node)
        last = max(plan.may_change[1], plan.line or plan.cell)
        changed = {key: text for key, text in new.items() if isinstance(key, int) and key <= last}
        if is_notebook(plan.file):
            texts = [changed.get(number, text) for number, text in plan.context.whole.cells if number <= last]
        else:
            texts = lines_of(plan.context.whole.cells[0][1])[:last]
            for first in sorted(changed, reverse=True):
                texts[first - 1 : first - 1 + len(lines_of(old[first]))] = [changed[first]]
            texts = ["".join(texts)]
        yield _code_lines(map(masked_code, texts))


def _cell_lines(cells: Mapping[int, str], gaps: Iterable[str]) -> list[str]:
    pairs = zip_longest(map(masked_code, cells.values()), gaps, fillvalue="")
    return _code_lines(text for pair in pairs for text in pair)


def _code_lines(texts: Iterable[str]) -> list[str]:
    lines = (line.rstrip() for text in texts for line in text.splitlines())
    return [line for line in lines if line and not _HARMLESS.fullmatch(line.lstrip())]


def _code_of(path: Path) -> list[str]:
    if is_notebook(path.name):
        cells = json.loads(path.read_bytes())["cells"]
        return ["".join(cell["source"]) for cell in cells if is_run(cell)]
    with tokenize.open(path) as file:
        return [file.read()]
