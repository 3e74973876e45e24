"""`RecordedRun`: what a further run needs of the first, whose process and private copy are gone by then."""

from __future__ import annotations

import linecache
import os
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.judge.plain_files.rows.labels import Array
from hexdag_lab.judge.plain_files.running.execution.namespace import PickledValue
from hexdag_lab.judge.plain_files.running.replay.program import SideStatement, statement_keys
from hexdag_lab.judge.plain_files.running.tracing.loads import SlowLoad
from hexdag_lab.judge.plain_files.running.tracing.own_modules import OwnModule
from hexdag_lab.judge.plain_files.running.tracing.readers import ReadKey
from hexdag_lab.judge.plain_files.source.request import FileRequest

from .checked_run import CheckedRun

StatementKey = tuple[str, int]


class FirstRead(NamedTuple):
    """What a reader has returned, and whether the run had written that file itself."""

    value: PickledValue
    is_generated: bool


class RecordedRun(NamedTuple):
    """The file's first run. Statements are given as `statement_keys` has them.

    Attributes:
        modules: The user's modules by name. They are never stored, so they keep their secrets.
        written_modules: The paths of those that the run writes itself.
        reads: What each call of a reader has returned, in its order.
        inputs: The files that it has read.
        git_files: What stands in for the user's repository.
        copy_root: The folder below which it had the twins of the user's folders.
        side_statements: Those that change no table, score nothing, and draw no random number.
        displays: Those of them that only draw or print.
        failed: The statements that have failed.
        omitted: Those that have not run, because one above them has failed.
        scores: The number of its scores.
        main: The position among them of the one that the report is about; None without a score.
        arguments: What its metric has got.
        loads: Its slow loads.
    """

    request: FileRequest
    modules: Mapping[str, OwnModule]
    written_modules: frozenset[str]
    reads: Mapping[ReadKey, list[FirstRead]]
    inputs: tuple[str, ...]
    git_files: Mapping[str, bytes]
    copy_root: str
    side_statements: Mapping[StatementKey, SideStatement]
    displays: frozenset[StatementKey]
    failed: frozenset[StatementKey]
    omitted: frozenset[StatementKey]
    scores: int
    main: int | None
    arguments: tuple[Array, ...]
    loads: tuple[SlowLoad, ...] = ()

    @property
    def module_texts(self) -> dict[str, str]:
        """The modules that a fix may change, by path."""
        return {path: text for path, text, _ in self.modules.values() if path not in self.written_modules}


def record_run(request: FileRequest, checked: CheckedRun, modules: Mapping[str, OwnModule]) -> RecordedRun:
    """Return the record of a run that has just ended."""
    run = checked.run
    trace = run.trace
    home = run.copy.twin(str(Path(request.path).parent))
    files = {module.path: os.path.normpath(Path(home, module.path)) for module in modules.values()}
    texts = {path: "".join(linecache.getlines(file)) for path, file in files.items()}
    keys = statement_keys(request.file.statements())
    side = {
        keys[index]: facts.side for index, facts in enumerate(run.facts) if facts.side and _can_skip(checked, index)
    }
    displays = {keys[index] for index, facts in enumerate(run.facts) if facts.shows}
    inputs = [path for facts in run.facts for path, kind in facts.files.inputs if kind in ("file", "database")]
    return RecordedRun(
        request=request,
        modules={name: OwnModule(module.path, texts[module.path]) for name, module in modules.items()},
        written_modules=frozenset(path for path, file in files.items() if run.writer_of(file) is not None),
        reads=_reads(checked),
        inputs=tuple(dict.fromkeys(inputs)),
        git_files=run.copy.git_files,
        copy_root=run.copy.root,
        side_statements=side,
        displays=frozenset(displays & side.keys()),
        failed=frozenset(keys[index] for index in run.failed),
        omitted=frozenset(keys[index] for index, facts in enumerate(run.facts) if not facts.has_run),
        scores=len(trace.scores),
        main=None if checked.main is None else trace.scores.index(checked.main.score),
        arguments=() if checked.main is None else checked.main.score.call.arguments,
        loads=tuple(run.recorded_loads(modules).values()),
    )


def _can_skip(checked: CheckedRun, index: int) -> bool:
    facts = checked.run.facts[index]
    has_drawn = facts.side is not None and facts.side.generators is not None
    # Scores and reads are known by their number, and later lines may read what this one writes.
    moments = [score.moment for score in checked.trace.scores] + [result.moment for result in checked.trace.results]
    is_counted = any(moment.statement == index for moment in moments)
    return not (has_drawn or is_counted or (facts.files.written and not facts.shows))


def _reads(checked: CheckedRun) -> dict[ReadKey, list[FirstRead]]:
    reads: dict[ReadKey, list[FirstRead]] = {}
    for result in checked.trace.results:
        # A generated data set needs no file, and has to move the generators as in the user's own run.
        if not result.is_own and not result.key.function.startswith("make_"):
            reads.setdefault(result.key, []).append(FirstRead(result.value, result.written_by is not None))
    return reads
