"""Warns of files that changed code needs and cannot read, and of labels that it can read."""

from __future__ import annotations

import glob
import os
import sys
from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from pathlib import Path

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.code.source.text_nodes import full_source
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.files import NO_FILES, PATTERNS, Files, LabLocation, Stamp
from hexdag_lab.core.runs.sandbox import Sandbox, with_reading
from hexdag_lab.core.studies.terms import StudyTerms
from hexdag_lab.worker.files.stamps import Disk, is_below
from hexdag_lab.worker.sandbox.access import ReadablePaths, lineage
from hexdag_lab.worker.sandbox.denials import MOST_SIBLINGS, spelled

MOST_NAMED = 3  #: files that a sentence lists
_OF_NAMES = ("listing", "matches")
_SPLIT = "load the file in a node above, and pass on only the features"


def closed_files(
    state: RunState, terms: StudyTerms, name: str, sandbox: Sandbox, readable: ReadablePaths
) -> Iterator[str]:
    """Warn if a node in which changed code runs has read files that the sandbox does not allow."""
    closed = [path for path in _needed(state, name) if not (readable.covers(path) or readable.hides(path))]
    labels = {os.path.realpath(path) for path in _labels(state, terms)} if closed else set()
    others = [path for path in closed if os.path.realpath(path) not in labels]
    if names := _names(_with_folders(others, labels, terms.directory), terms):
        yield f"{name} reads {_some(names)}, which changed code cannot access: {with_reading(sandbox, names)}."
    if names := _names([path for path in closed if os.path.realpath(path) in labels], terms):
        yield f"{name} reads {_some(names)}, which changed code cannot access. The labels come from there, so {_SPLIT}."


def open_labels(state: RunState, terms: StudyTerms, readable: ReadablePaths) -> Iterator[str]:
    """Warn if the sandbox allows a file of the labels."""
    paths = [path for path in _labels(state, terms) if readable.covers(path)]
    if not paths:
        return
    labels = set(map(os.path.realpath, paths))
    needs = {name: map(os.path.realpath, _needed(state, name)) for name in terms.may_change}
    readers = [name for name, needed in needs.items() if not labels.isdisjoint(needed)]
    fix = f"As {readers[0]} reads that too, {_SPLIT}. Then leave" if readers else "Leave"
    yield (
        f"Changed code can read {_some(_names(paths, terms))}, and with it the labels, so a score may be a leak. "
        f"{fix} it out of hx.Sandbox(read=…)."
    )


def _labels(state: RunState, terms: StudyTerms) -> list[str]:
    """The paths from which the judges get what changed code is not given."""
    dag, judges = state.dag, tuple(filter(None, (terms.objective, terms.holdout_node)))
    reached = dag.above(*terms.may_change) | dag.below(*terms.may_change) | {*terms.may_change}
    apart = {up for judge in judges for up in dag.dependencies(judge)} - reached
    readers = (state.nodes[name].files for name in sorted({*judges, *apart, *dag.above(*apart)}))
    paths = []
    for files in filter(None, readers):
        for stamp in files.stamps:
            is_tree = stamp.kind in ("tree", "trees")
            paths += _members(files, stamp) if is_tree else [os.path.normpath(Path(files.folder, stamp.path))]
    return paths


def _members(files: Files, stamp: Stamp) -> list[str]:
    """The files that a stamp covers. It may be of a pattern, or of a name that the code only mentions."""
    folder = glob.escape(files.folder) if stamp.kind in PATTERNS else files.folder
    members = Disk(LabLocation()).members(os.path.normpath(Path(folder, stamp.path)), stamp.kind)
    return [path for path, _ in members if Path(path).is_file()]


def _needed(state: RunState, name: str) -> list[str]:
    """The files that a node has read, without those that it wrote itself and the modules that come with its code."""
    files, began = state.nodes[name].files or NO_FILES, state.nodes[name].began
    paths = {path for stamp in files.stamps if stamp.kind not in _OF_NAMES for path in _members(files, stamp)}
    for names in (_members(files, stamp) for stamp in files.stamps if stamp.kind in _OF_NAMES):
        if paths.isdisjoint(names):  # otherwise it has only searched there for the files that it reads
            paths.update(names)
    inputs = [path for path in sorted(paths) if not 0 < began <= Path(path).stat().st_mtime]
    return [path for path in inputs if not _is_module(state, name, path)]


def _is_module(state: RunState, name: str, path: str) -> bool:
    if not path.endswith(".py"):
        return False
    source = full_source(state.dag.nodes[name])
    sent = {part.module for part in source.definitions} if source else set()
    module = path.removesuffix(".py").removesuffix(f"{os.sep}__init__").replace(os.sep, ".")
    imported = (getattr(loaded, "__dict__", {}).get("__file__") for loaded in list(sys.modules.values()))
    return any(module.endswith(f".{own}") for own in sent) or path in imported


def _with_folders(paths: list[str], labels: Collection[str], directory: str) -> list[str]:
    """Put a folder in place of many files below it, unless it holds the labels or the project."""
    kept_closed = {folder for path in (*labels, os.path.realpath(directory)) for folder in lineage(path)}
    while True:
        counts = Counter(map(os.path.dirname, paths))
        crowded = [folder for folder, count in counts.items() if count > MOST_SIBLINGS]
        folders = [folder for folder in crowded if os.path.realpath(folder) not in kept_closed]
        if not folders:
            return paths
        outermost = min(folders, key=len)
        paths = [outermost, *(path for path in paths if not is_below(path, outermost))]


def _names(paths: Iterable[str], terms: StudyTerms) -> list[str]:
    return sorted({spelled(path, terms.directory) for path in paths})


def _some(names: list[str]) -> str:
    return listed(names, most=MOST_NAMED)
