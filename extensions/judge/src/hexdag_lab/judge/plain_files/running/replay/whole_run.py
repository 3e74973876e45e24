"""The last check of a proposal: the changed file runs as the user will run it, with its own split, skipping nothing."""

from __future__ import annotations

import ast
import io
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.slicing import bound_by, changed_by, leading_to, read_by
from hexdag_lab.judge.built_in_agents.model_arguments import DroppedArgument, dropped_arguments
from hexdag_lab.judge.plain_files.probes.saved_model import ModelSave, why_not_saved
from hexdag_lab.judge.plain_files.rows.labels import are_alike, are_equal, length
from hexdag_lab.judge.plain_files.running.confinement.private_files import private_files
from hexdag_lab.judge.plain_files.running.execution.generators import (
    generator_states,
    has_other_seeded_state,
    have_moved,
)
from hexdag_lab.judge.plain_files.running.execution.running import Leniency, Names, attempt
from hexdag_lab.judge.plain_files.running.tracing.cross_validation import CrossValidation
from hexdag_lab.judge.plain_files.running.tracing.following import OwnerCall, plain_options
from hexdag_lab.judge.plain_files.running.tracing.hooks import AnyFunction, CallSite
from hexdag_lab.judge.plain_files.running.tracing.instrument import instrument_statement
from hexdag_lab.judge.plain_files.running.tracing.model_description import describe_changed_inputs
from hexdag_lab.judge.plain_files.running.tracing.models import SAVES, ScoredModel, SeenModels, is_search
from hexdag_lab.judge.plain_files.running.tracing.readers import path_of
from hexdag_lab.judge.plain_files.running.tracing.watching import MetricCall
from hexdag_lab.judge.plain_files.source.cells import CellStatement, PlainFile

from .program import DealtFit, EditedProgram, FileProgram, SavedModel, SideStatement, Start, statement_keys
from .replay import ProgramReplay
from .saved_model import SaveFollower, describe_saves


class SideFailure(NamedTuple):
    """A statement that fails although the score does not need it.

    Attributes:
        is_of_sandbox: Whether it only lacks something that the user's own run will have.
        is_essential: Whether it would end the user's run above the score.
        only_shows: Whether it only prints or draws, which costs an edit no verdict either.
    """

    statement: CellStatement
    error: BaseException
    is_of_sandbox: bool
    is_essential: bool = False
    only_shows: bool = False

    @property
    def key(self) -> tuple[str, str]:
        """What the same failure has in another run."""
        return ast.dump(self.statement.node), type(self.error).__name__

    def describe_error(self) -> str:
        """Return the kind of its error, and not its text, which may quote the true labels."""
        error = self.error
        if isinstance(error, AttributeError | NameError) and error.name and not self.is_of_sandbox:
            return f"{type(error).__name__} for {error.name[:60]}"
        return type(error).__name__


class WholeRun(ProgramReplay):
    """A run on the true labels.

    Attributes:
        printed: What it has printed. That may quote the labels, so it must stay in this process.
        further_random_splits: How often it has split all rows again without a seed. Here these get the same rows.
        has_other_draws: Whether the global seed gives other numbers from the split on than in the first run.
        ends_with_other_labels: Whether the last call of the metric on the test rows has their labels in another form.
    """

    deals = False

    def __init__(
        self, program: FileProgram, code: EditedProgram, start: Start, fit: DealtFit, root: str, seed: int | None = None
    ) -> None:
        super().__init__(program, code, start, fit, root, seed)
        self.failures: tuple[SideFailure, ...] = ()
        self._leniency = Leniency()
        self._models = SeenModels()
        self._scored_model: ScoredModel | None = None
        self._later = SaveFollower(self._models, _open_in_new_folder)
        self._succeeded: set[int] = set()
        self.why_not_saved = ""
        self.changed_inputs = ""
        self.dropped: list[DroppedArgument] = []
        self.printed = io.StringIO()
        self.further_random_splits = 0
        self.has_other_draws = False
        self.ends_with_other_labels = False

    def meet(self, arrays: list[Any], options: Any) -> None:
        """Handle the split, and note where the random numbers of a plain run would part from those of the study."""
        before = generator_states()
        super().meet(arrays, options)
        options = plain_options(options)
        if options != self.fit.deal.options:
            return
        if self.dealt_at is None:
            self.has_other_draws = has_other_seeded_state(self.program.generators)
        elif "random_state" not in options and options.get("shuffle", True):
            self.further_random_splits += have_moved(before, generator_states())

    def library_handler(self, module: str, name: str) -> AnyFunction | None:
        """Return the handler of a library's function, extended to record the models that are saved."""
        handler = super().library_handler(module, name)

        def on_save(call: OwnerCall) -> Any:
            self._models.note_save(call, self.index)
            return (handler or OwnerCall.run)(call)

        return on_save if name in SAVES else handler

    def on_own_function(self, call: OwnerCall) -> Any:
        """Note what a user-defined function saves."""
        return self._models.calling_user_function(call, self.index, partial(super().on_own_function, call))

    def fit_model(self, call: OwnerCall) -> Any:
        """Note a fit."""
        return self._models.fitting(call, partial(super().fit_model, call))

    def on_prediction(self, call: OwnerCall) -> Any:
        """Note what a model predicts."""
        if call.function.__name__ == "score":
            self._models.note_prediction(call, self.index, length(call.argument(0, "X")))
            return super().on_prediction(call)
        result = super().on_prediction(call)
        self._models.note_prediction(call, self.index, length(result), result)
        return result

    def _replace_cross_validation(self, call: OwnerCall) -> Any:
        """Run a cross-validation, and note which model it scores."""
        run = partial(super()._replace_cross_validation, call)
        result = self._models.fitting(call, run) if is_search(call.receiver) else run()
        validation = CrossValidation.of(call)
        state = self._models.state_after_validation(validation.estimator, validation.X, call)
        if call.function.__name__ == "cross_val_predict":
            self._models.note_out_of_fold(state, call, self.index, result)
        else:
            self._scored_model = ScoredModel(state, True)
        return result

    def on_metric(self, call: MetricCall) -> None:
        """Note the model behind the file's score."""
        before = self.predicted
        super().on_metric(call)
        if self.predicted is not before:
            self._scored_model = self._models.behind(call.arguments, tuple(self.calls))
        if self.predicted is not None and self._is_main_metric(call):
            labels, _ = self._arguments_of(call)
            if labels.shape == self.fit.labels.shape and are_alike(labels, self.fit.labels):
                self.ends_with_other_labels = not are_equal(labels, self.fit.labels)

    def statements_to_run(self, indexes: list[int]) -> set[int]:
        """Return all statements."""
        return set(indexes)

    def on_failure(self, statement: CellStatement, error: BaseException, side: SideStatement | None) -> None:
        """Note the failure of a statement that experiments skip, or that has already given the score."""
        if side is None and self.predicted is None:
            raise error
        is_of_sandbox = isinstance(error, OSError) or (bool(self.failures) and isinstance(error, NameError))
        is_essential = side is not None and side.is_essential
        only_shows = self._leniency.excuses(statement, error, self.names)
        self.failures += (SideFailure(statement, error, is_of_sandbox, is_essential, only_shows),)

    def run_later_cells(self) -> None:
        """Run the statements below the score that have worked."""
        self._compare_models()  # they may fit it again
        later = self.code.statements[self.code.end :]
        failing = self.program.excused | self.program.omitted
        working = [statement for statement in later if ast.dump(statement.node) not in failing]
        left_out = self.start.names.left_out if self.start.names else {}
        expected = self.program.saved_models
        run = self._follow if expected else attempt
        self.failures += tuple(run_cells(self.code.file, working, self.names, left_out, run))
        seen = {save.statement for save in self._models.saves}
        keys = statement_keys(self.code.statements)
        for saved in expected:
            if saved.statement in keys and (index := keys.index(saved.statement)) not in seen:
                self._catch_up(saved, index)
        self.why_not_saved = self._why_not_saved()

    def _why_not_saved(self) -> str:
        scored = self._scored_model
        expected = [ModelSave(saved.name, saved.file_name) for saved in self.program.saved_models if saved.is_scored]
        is_indirect = self.program.is_score_direct and scored is not None and not scored.is_direct
        return why_not_saved(expected, describe_saves(self._models, scored), is_indirect=is_indirect)

    def _compare_models(self) -> None:
        original = self.program.model
        if original is None or self._scored_model is None:
            return
        ours = self._scored_model.describe()
        self.changed_inputs = describe_changed_inputs(original.inputs, ours.inputs)
        self.dropped = dropped_arguments(original.arguments, ours.arguments)

    def _follow(self, statement: CellStatement, names: Names) -> BaseException | None:
        self._later.index = self.code.statements.index(statement)
        with self._later.following():
            error = attempt(instrument_statement(statement), names)
        if error is None:
            self._succeeded.add(self._later.index)
        return error

    def _catch_up(self, saved: SavedModel, index: int) -> None:
        """Reach a save that the sandbox has kept the run from, as by a failed upload above it or around it."""
        statements = self.code.statements
        for needed in sorted(leading_to([statement.node for statement in statements], index)):
            if needed >= self.code.end and needed not in self._succeeded:
                error = self._follow(statements[needed], self.names)
                if error is not None and needed != index:
                    return
        node = statements[index].node
        is_seen = any(save.statement == index for save in self._models.saves)
        # If the failed statement makes or fits the model itself, the variable still has an older one.
        if not is_seen and saved.name in read_by([node]) - bound_by(node) - changed_by(node):
            site = CallSite(saved.name, "", "", 0, (0, 0), True)
            self._models.note_saved_value(self.names.get(saved.name), saved.file_name, site, index)

    def release(self) -> None:
        """Free the run's memory, including the models that were followed."""
        super().release()
        self._models = SeenModels()
        self._later = SaveFollower(self._models, _open_in_new_folder)
        self._scored_model = None

    def excuse(self, unchanged: WholeRun, tidied: Mapping[str, str]) -> None:
        """Blame the sandbox for the failures that the unchanged code has in it too, also under `tidied` names."""
        # That run inherits any setting that the change has made, so it cannot excuse what would end the user's own run.
        keys = {failure.key for failure in unchanged.failures if not failure.is_essential}
        keys |= {(tidied.get(dump, dump), error) for dump, error in keys}
        self.failures = tuple(
            failure._replace(is_of_sandbox=failure.is_of_sandbox or failure.key in keys) for failure in self.failures
        )

    def failures_as_data(self) -> list[dict[str, Any]]:
        """Return one failure for each cell, beginning with those that would end the user's own run."""
        file = self.code.file
        by_cell: dict[int, dict[str, Any]] = {}
        for failure in sorted(self.failures, key=_worst_first):
            place = file.locate(failure.statement.cell, failure.statement.first)
            data = {
                "cell": place.cell,
                "line": place.line,
                "error": failure.describe_error(),
                "is_of_sandbox": failure.is_of_sandbox,
                "is_essential": failure.is_essential,
                "only_shows": failure.only_shows,
            }
            by_cell.setdefault(file.number(failure.statement), data)
        return list(by_cell.values())


def _worst_first(failure: SideFailure) -> tuple[bool, ...]:
    return failure.is_of_sandbox, not failure.is_essential, failure.only_shows


def _open_in_new_folder(call: OwnerCall) -> Any:
    """Create a file's folder before opening it, since the sandbox lacks the project's folders, such as `models`."""
    if path := path_of(call.receiver) or path_of(call.argument(0, "file")):
        private_files().make_folders((str(Path(path).parent),))
    return call.run()


def run_cells(
    file: PlainFile,
    later: list[CellStatement],
    names: Names,
    left_out: dict[str, str],
    run: Callable[[CellStatement, Names], BaseException | None] = attempt,
) -> Iterator[SideFailure]:
    """Run some statements, and yield their failures. Each ends its cell, unless it only prints or draws."""
    broken: set[int] = set()
    leniency = Leniency()
    for statement in later:
        if statement.cell in broken or (error := run(statement, names)) is None:
            continue
        if broken and not is_notebook(file.name):
            return
        is_of_sandbox = isinstance(error, OSError) or (isinstance(error, NameError) and error.name in left_out)
        only_shows = leniency.excuses(statement, error, names)
        yield SideFailure(statement, error, is_of_sandbox, only_shows=only_shows)
        if is_of_sandbox and not only_shows:
            return
        if is_of_sandbox or not only_shows:
            broken.add(statement.cell)
