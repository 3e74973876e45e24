"""The process of a further run: it runs a variant of the file in the sandbox, on the recorded reads, and checks it."""

from __future__ import annotations

import inspect
import os
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial, wraps
from pathlib import Path, PurePath
from types import MethodType
from typing import Any

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.slicing import backward_slice, flows_of
from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.core.evidence.finding import Finding, caution
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun
from hexdag_lab.judge.plain_files.facts.recorded_run import RecordedRun
from hexdag_lab.judge.plain_files.facts.result import CheckOutcome
from hexdag_lab.judge.plain_files.facts.variant import Variant
from hexdag_lab.judge.plain_files.rows.labels import RowNumbers, are_equal, take
from hexdag_lab.judge.plain_files.running.confinement.child import Sender
from hexdag_lab.judge.plain_files.running.confinement.isolation import Isolation
from hexdag_lab.judge.plain_files.running.confinement.private_copy import PrivateCopy
from hexdag_lab.judge.plain_files.running.confinement.private_files import private_files
from hexdag_lab.judge.plain_files.running.execution.generators import PINNED, seed_unseeded
from hexdag_lab.judge.plain_files.running.execution.running import Leniency, Names, enter
from hexdag_lab.judge.plain_files.running.first_run.choosing import ScoreCandidate, ScoreChoice
from hexdag_lab.judge.plain_files.running.first_run.late_stops import may_have_lost_score
from hexdag_lab.judge.plain_files.running.first_run.plain_run import PlainRun, error_text
from hexdag_lab.judge.plain_files.running.first_run.recording import Recorder
from hexdag_lab.judge.plain_files.running.replay.dealing import is_tracking, skip_unused_call
from hexdag_lab.judge.plain_files.running.replay.program import statement_keys
from hexdag_lab.judge.plain_files.running.replay.replay import prepare_process
from hexdag_lab.judge.plain_files.running.tracing.following import OwnerCall
from hexdag_lab.judge.plain_files.running.tracing.hooks import AnyFunction, CallSite, RawSite
from hexdag_lab.judge.plain_files.running.tracing.loads import SlowLoad, loads_within
from hexdag_lab.judge.plain_files.running.tracing.own_modules import OwnModule, module_finder
from hexdag_lab.judge.plain_files.running.tracing.readers import ReadKey, path_of, read_key, source_of_call
from hexdag_lab.judge.plain_files.running.tracing.trace import SeenScore
from hexdag_lab.worker.failures import message_of

from .first_process import run_checks


def run_again(send: Sender, isolation: Isolation, recorded: RecordedRun, variant: Variant) -> None:
    """Send the `CheckOutcome` of a variant. Raises `Refused` if it fails where the original file does not."""
    run = VariantRun(recorded, variant, prepare_process((), recorded.request.directory))
    run.run_in(isolation)
    choice = ScoreChoice(run, run.modules)
    chosen: ScoreCandidate | None = None
    named: list[SeenScore] = []
    if variant.purpose == "version":
        with suppress(Refused):  # it fits no study
            chosen = choice.choose(None, recorded.request.metric)
    elif (score := run.user_score()) is not None:
        chosen = next((candidate for candidate in choice.candidates if score in candidate.calls), None)
        named = [score]
        if variant.purpose == "score":
            value = score.call.score if chosen is None else chosen.value
            main = MainScore(score.call.label, value, None, "", "", len(score.call.arguments[0]))
            send(CheckOutcome(tuple(_compare_classes(score, recorded)), main))
            return
    paths = [module.path for module in run.modules.values()]
    send(run_checks(CheckedRun(run, choice, chosen, paths, named)))


def _compare_classes(score: SeenScore, recorded: RecordedRun) -> Iterator[Finding]:
    """Yield a warning if this run predicts other classes than the first, which an equal score could hide.

    Predicted numbers differ anyway, so for them only the score counts.
    """
    pairs = list(zip(score.call.arguments, recorded.arguments, strict=True))
    are_classes = all(new.dtype.kind != "f" or (new == new.round()).all() for new, _ in pairs)
    if are_classes and score.validation is None and not all(are_equal(new, old) for new, old in pairs):
        yield caution("repeatable", "It predicts other classes")


class VariantRun(PlainRun):
    """A run without shell lines, trackers, or plots that nothing needs. `root` has the twins of the user's folders."""

    def __init__(self, recorded: RecordedRun, variant: Variant, root: str) -> None:
        request = recorded.request
        file = request.file if variant.cells is None else request.file._replace(texts=variant.cells)
        path = root + request.path
        names: Names = {} if is_notebook(path) else {"__file__": path}
        if package := request.package_of(file):
            names["__package__"] = package
        super().__init__(file, Path(path), names, PrivateCopy("files", root))
        self.modules = _with_texts(recorded.modules, variant.modules, package)
        self._recorded = recorded
        self._variant = variant
        self._keys = statement_keys(self.statements)
        self._denied: BaseException | None = None
        self._recorder = self._replayer = self._make_recorder(root)
        if variant.cells is not None:  # else it repeats the recorded run, which has read these settings
            self._replayer.other_files = {PurePath(name).name for name in variant.settings}
        self.trace = self._recorder.trace
        self._known_loads = self._loads_to_replay()

    def _make_recorder(self, root: str) -> ReplayingRecorder:
        return ReplayingRecorder(self._recorded, root, self.writer_of, self._rows_to_fit)

    def _loads_to_replay(self) -> dict[int, SlowLoad]:
        # Without cells of its own, it repeats the recorded run, and so has the settings of that.
        has_other_settings = self._variant.cells is not None and bool(self._variant.settings)
        if has_other_settings or self.modules != self._recorded.modules:
            return {}
        return loads_within([statement.node for statement in self.statements], self._recorded.loads, self.modules)

    def _execute(self, index: int) -> BaseException | None:
        load = self._known_loads.get(index)
        if load is None or not self._replayer.may_replay(load):
            return super()._execute(index)
        self._names.update(self._replayer.replay_load(load))
        self.loads[index] = load
        return None

    def imported_modules(self) -> dict[str, OwnModule]:
        """Return the user's modules that it has imported, by name."""
        return {name: module for name, module in self.modules.items() if name in sys.modules}

    def _rows_to_fit(self, site: CallSite) -> RowNumbers | None:
        paths = [module.path for module in self.modules.values()]
        return self._variant.fitted_on.get(self.file.locate_code(site.file, site.line, paths))

    def run_in(self, isolation: Isolation) -> None:
        """Run the statements. Raises `Refused` if one fails that worked in the first run, unless the sandbox is why."""
        self._enter()
        needed = self._needed_statements()
        leniency = Leniency()
        for index in range(len(self.statements)):
            self._starts.append(time.time_ns())
            self._recorder.begin_statement(index)
            if index not in needed or self._keys[index] in self._recorded.omitted:
                continue
            isolation.forget_requests()
            error = self._run_one(index)
            if isinstance(error, SystemExit) and not error.code:
                break
            if error is not None:
                self._excuse(index, error, leniency, isolation)
            if self._has_ended(index):
                break

    def _has_ended(self, index: int) -> bool:
        return self._variant.purpose == "score" and len(self.trace.scores) > (self._recorded.main or 0)

    def _enter(self) -> None:
        """Set up the process for the variant: its files, modules, arguments and seeds."""
        request = self._recorded.request
        path = self.copy.twin(request.path)
        files = {**self._recorded.git_files, **self._variant.settings}
        private_files().reset({self.copy.twin(name): data for name, data in files.items()})
        module_finder().provide(self.modules, str(Path(path).parent))
        sys.argv[:] = [path, *request.args]
        seed_unseeded(PINNED if self._variant.seed is None else self._variant.seed)
        enter(self._names)
        self._watch_input()

    def _skippable_statements(self) -> set[int]:
        recorded = self._recorded
        if self._variant.purpose == "score":
            return {index for index, key in enumerate(self._keys) if key in recorded.side_statements}
        return {index for index in range(self._first_change()) if self._keys[index] in recorded.displays}

    def _needed_statements(self) -> set[int]:
        recorded = self._recorded
        flows = flows_of([statement.node for statement in self.statements])
        for index, key in enumerate(self._keys):
            if key in recorded.side_statements:
                changes = flows[index].changes | recorded.side_statements[key].changes
                flows[index] = flows[index]._replace(changes=changes)
        return backward_slice(flows, set(range(len(flows))) - self._skippable_statements())

    def _first_change(self) -> int:
        """Return the index of the first changed statement. From there even plots run, as they may be broken."""
        if self.modules != self._recorded.modules:
            return 0
        original_keys = statement_keys(self._recorded.request.file.statements())
        pairs = list(zip(self._keys, original_keys, strict=False))
        return next((index for index, (new, old) in enumerate(pairs) if new != old), len(pairs))

    def _excuse(self, index: int, error: BaseException, leniency: Leniency, isolation: Isolation) -> None:
        """Record a statement's failure as harmless, or raise if it may bear on the score."""
        failure = self._note_failure(index, error, leniency)
        is_denied = isinstance(error, OSError) or bool(isolation.denials(message_of(error)))
        if is_denied and self._keys[index] not in self._recorded.failed:
            self._denied = self._denied or error
        follows_denial = self._denied is not None and isinstance(error, NameError)
        is_known = self._keys[index] in self._recorded.failed
        # Nobody has seen a version's plots work, but a fix must not break one.
        is_aside = failure.is_excused and self._variant.purpose == "version"
        if not (is_denied or follows_denial or is_known or is_aside or self._is_below_all_scores(index)):
            raise self._refusal(error if self._denied is None else self._denied, f"{self.where(index)} fails")
        failure.is_excused = True

    def _is_below_all_scores(self, index: int) -> bool:
        """Whether an earlier version has all of its scores, so that it may stop here."""
        if self._variant.purpose != "version" or not self.trace.scores:
            return False
        return not any(may_have_lost_score(self, later) for later in range(index, len(self.statements)))

    def user_score(self) -> SeenScore | None:
        """Return the score that the report is about. Raises `Refused` if this run has lost scores."""
        main = self._recorded.main
        if main is None:
            return None
        expected = main + 1 if self._variant.purpose == "score" else self._recorded.scores
        if len(self.trace.scores) < expected:
            raise self._refusal(self._denied, f"{self.file.name} does not reach its score")
        return self.trace.scores[main]

    def require_score(self) -> None:
        """Raise `Refused` if the sandbox has kept it from any score."""
        if self._denied is not None and not self.trace.scores:
            raise self._refusal(self._denied, f"{self.file.name} does not reach its score")

    def _refusal(self, error: BaseException | None, text: str) -> Refused:
        cause = "" if error is None else f": {error_text(error)}"
        return Refused(f"{text} in the sandbox{cause}", rule="cell-fails")


class ReplayingRecorder(Recorder):
    """Answers the user's readers with what they have returned in the first run.

    Attributes:
        other_files: The names of the files that have another content than in that run, and so are read again.
    """

    def __init__(
        self,
        recorded: RecordedRun,
        root: str,
        writer_of: Callable[[str], int | None],
        rows_to_fit: Callable[[CallSite], RowNumbers | None],
    ) -> None:
        super().__init__(root, lambda: None, writer_of)  # no study starts from its split
        self.other_files: set[str] = set()
        self._reads = recorded.reads
        self._roots = (root, recorded.copy_root)
        self._rows_to_fit = rows_to_fit
        self._times_read = Counter[ReadKey]()

    def library_handler(self, module: str, name: str) -> AnyFunction | None:
        """Return the method for a library's function; None if it needs none."""
        return skip_unused_call if is_tracking(module, name) else super().library_handler(module, name)

    def on_read(self, call: OwnerCall) -> Any:
        """Replay a read, and record it."""
        key = read_key(call.function, call.args, call.keywords, self._roots)
        return super().on_read(_answered_by(call, partial(self.replay, key, call)))

    def replay(self, key: ReadKey, call: OwnerCall) -> Any:
        """Return the recorded result of a read. Any other meets the sandbox."""
        reads = self._reads.get(key)
        source = path_of(source_of_call(call.function, call.args, call.keywords))
        if reads is None or PurePath(source).name in self.other_files:
            return call.run()
        read = reads[min(self._times_read[key], len(reads) - 1)]
        self._times_read[key] += 1
        if read.is_generated:  # the variant may have written another file
            with suppress(OSError, EOFError):  # a shell line has made it
                return call.run()
        return read.value.load()

    def may_replay(self, load: SlowLoad) -> bool:
        """Return whether the record of a slow load has what its statement would give in this run."""
        return True

    def replay_load(self, load: SlowLoad) -> Names:
        """Return the variables of a slow load, and trace it as if it had run."""
        print(load.printed, end="")
        began = self._clock
        for file, name in load.functions:
            self.on_function(file, name)
        for result in load.results:
            self._times_read[result.key] += 1
            moment = result.moment._replace(clock=self._tick()[0], statement=self.statement)
            self.trace.results.append(result._replace(moment=moment, began=began if result.is_own else moment.clock))
        if load.values is not None:
            return dict(load.values.load())
        return {load.name: next(result for result in load.results if result.key == load.read).value.load()}

    def wrap(self, site: RawSite, function: AnyFunction) -> AnyFunction:
        """Return what is called in place of a function."""
        is_fit = inspect.ismethod(function) and function.__name__ in ("fit", "fit_transform")
        if is_fit and (rows := self._rows_to_fit(CallSite(*site))) is not None:
            function = _fitting_only(function, rows)
        return super().wrap(site, function)


def _fitting_only(method: Any, rows: RowNumbers) -> AnyFunction:
    @wraps(method)
    def fit(transformer: Any, *args: Any, **keywords: Any) -> Any:
        features = args[0] if args else next(iter(keywords.values()))
        transformer.fit(take(features, rows))
        return transformer if method.__name__ == "fit" else transformer.transform(features)

    return MethodType(fit, method.__self__)


def _answered_by(call: OwnerCall, answer: Callable[[], Any]) -> OwnerCall:
    """Return a call that looks like the original to the recorder."""

    @wraps(call.function, updated=())
    def stand_in(*_args: Any, **_keywords: Any) -> Any:
        return answer()

    vars(stand_in)["__self__"] = call.receiver
    return call._replace(function=stand_in)


def _with_texts(modules: Mapping[str, OwnModule], texts: Mapping[str, str], package: str) -> dict[str, OwnModule]:
    """Return the modules with these texts. Those that only an earlier version imports are added."""
    names = {module.path: name for name, module in modules.items()}
    changed = dict(modules)
    for path, text in texts.items():
        from_root = os.path.normpath(Path(*package.split("."), path))
        by_path = from_root.removesuffix(".py").removesuffix("/__init__").rpartition("../")[2].replace("/", ".")
        changed[names.get(path, by_path)] = OwnModule(path, text)
        if package:  # the recorded run may have imported it as a script does, under a shorter name
            changed[by_path] = OwnModule(path, text)
    return changed
