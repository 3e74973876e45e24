"""`hx.check`: is the score of a notebook or script true?"""

from __future__ import annotations

import os
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from os import PathLike
from typing import TYPE_CHECKING, NamedTuple

from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.lab import Lab
from hexdag_lab.lab.tracebacks import short_refusals
from hexdag_lab.worker.sandbox.confine import obstacle

from .cell_check import check_in_cell
from .cell_search import Search
from .judging.first_stage import CellReporter, CheckedFile, Reporter, check_file
from .judging.versions import VersionJudge
from .prompts.answer_table import AnswerTable
from .reporting.first_answer import FirstAnswer, first_answer
from .reporting.report import Report, RunAgain
from .running.confinement.child import INSIDE
from .running.execution.running import NestedImprove
from .source.bases.choosing import BaseName
from .source.reading import file_request
from .source.request import FileRequest, with_options
from .source.running_cell import RunningCell, wait_until_saved
from .study.options import check_cost

if TYPE_CHECKING:
    from .facts.result import CheckOutcome


def check(
    file: str | PathLike[str] | None = None,
    *,
    base: int | str | PathLike[str] | None = None,
    score: int | str | None = None,
    args: Sequence[str | PathLike[str]] = (),
    cost: float | None = None,
    in_place: bool = False,
    sandbox: bool = True,
    lab: Lab | None = None,
) -> Report:
    """Report the mistakes that spoil the score of a notebook or script, and whether its last edit has helped.

    It needs only a file that runs, which it does once, in a private copy. Our own calls in that file are skipped.
    Changed code or settings become a version in the file's `history`. If nothing has changed, nothing runs again.
    In a notebook, the cell shows the report, with *Fix it* for each finding that has an automatic fix.

    It does run again with `in_place`, or if the file reads a server, a database or a shell command's output. On Linux,
    each run is forked from a process that has imported the common libraries; `HEXDAG_COLD_START=1` turns that off.

    The report also says where the model is wrong, with the confusion matrix or the residuals, and the groups of rows
    with unusually large errors. They come from a copy of the model on a fold of the training rows. If the model cannot
    be copied, you see the test rows instead; agents never do. Its picture of the cells is read from your code, so it
    misses a change that a module makes to its argument.

    A metric that is called on each batch is computed for all batches together, and of several epochs the last counts. A
    loss of torch (cross-entropy, `NLLLoss`, `BCELoss`, `MSELoss`, `L1Loss`) is the score only if the file has no other.
    Keras' `evaluate` gives its accuracy, precision, recall, AUC, R² or error, or else its loss; the model predicts the
    same rows once more for that.

    Args:
        file: A `.ipynb` or `.py` file. In a notebook, it defaults to the saved cells above this one.
        base: What to compare it with: a git revision, the number of a version, or another file. Defaults to the
            latest accepted version that splits and scores in the same way. A file that a revision lacks has no base.
        score: The score to check: a cell, a line of a script, a metric, or "7:f1_score". Defaults to the first
            metric of the model that the file goes on to use, or else of the best.
        args: A script's arguments, as in `["--data", "sales.csv"]`.
        cost: The dollars that the base may spend on language models, where its answers are not recorded. Defaults to
            about one pass of the file. If the base needs more, nothing is sent, and the verdict is "unchecked".
        in_place: Whether the file runs in the project itself, with all that it writes and deletes.
        sandbox: False lets the base and the fixes run on a machine that has no sandbox.
        lab: The lab that keeps the history and the proposals of fixes. Defaults to that of the working directory.

    Returns:
        The report, with its `findings`, whether to `keep` the edit, and the verdict in its `evidence`.

    Raises:
        Refused: If the file cannot be read, fails, or has no such `score` or `base`. The message has the fix.

    Example:
        >>> report = hx.check("churn.ipynb")
        >>> report.value, report.problems
        >>> hx.check("churn.ipynb", base="HEAD").evidence.verdict
        'better'
    """
    if os.environ.get(INSIDE):
        raise NestedImprove("a file that is being checked does not run hx.check")
    if lab is not None and not isinstance(lab, Lab):
        raise TypeError(f"lab must be a Lab, as in hx.Lab(store=…), not {lab!r}")
    check_cost(cost)
    running = RunningCell.now()
    with short_refusals():
        if file is None and (unsaved := wait_until_saved(running)):
            warnings.warn(unsaved, stacklevel=2)
        first = with_options(file_request(file, score, None, running=running), args, None, ())

    def read() -> FileRequest:
        return with_options(file_request(file and first.path, score, None, running=running), first.args, None, ())

    def check_for(search: Search) -> Report:
        request = read()
        search.show_file(request)
        progress = search.show_step if search.is_shown else None
        options = CheckOptions(base, in_place, may_go_unconfined=search.may_go_unconfined or not sandbox, cost=cost)
        return check_request(request, lab, options, CheckScreen(progress, search.show_answer, search.show_cell))

    with short_refusals():
        return check_in_cell(read, check_for, lab, in_place=in_place)


class CheckOptions(NamedTuple):
    """What the user has asked for, beyond the file and its score. `store` has the history if there is no lab.

    Without `finds_errors`, the report does not say where the model is wrong, which saves a fit."""

    base: BaseName | None = None
    in_place: bool = False
    may_go_unconfined: bool = False
    store: str | None = None
    finds_errors: bool = True
    cost: float | None = None


class CheckScreen(NamedTuple):
    """Where a check tells how far it has come. `progress` and `on_cell` are as for `check_file`.

    Attributes:
        on_answer: Gets the first answer, as soon as the file has run once.
        agrees: Asks whether the base may run without the sandbox, and gets the reason why there is none.
    """

    progress: Reporter | None = None
    on_answer: Callable[[FirstAnswer], None] = lambda answer: None
    on_cell: CellReporter | None = None
    agrees: Callable[[str], bool] = lambda obstacle: False


def check_request(request: FileRequest, lab: Lab | None, options: CheckOptions, screen: CheckScreen) -> Report:
    """Check a file that has been read, and compare it with its base. Raises `Refused` if it fails."""
    keeper = options.store if lab is None else lab
    judge = VersionJudge(request, keeper, options.base, finds_errors=options.finds_errors, cost=options.cost)
    # In place, the user wants what the file writes.
    if not options.in_place and (earlier := judge.earlier_result()) is not None:
        return Report(RunAgain(request, partial(_run_and_close, request, options, judge.answers)), lab, earlier)

    def show_first_answer(outcome: CheckOutcome) -> None:
        if outcome.failure is None:  # else the file is about to be refused
            screen.on_answer(first_answer(request.file.name, outcome, judge))

    has_base = judge.base is not None
    with _run(request, options, judge.answers, screen, show_first_answer, will_rerun=judge.may_compare) as checked:
        if has_base and checked.obstacle and screen.agrees(checked.obstacle):
            checked.allow_unconfined()
            checked.measure()
        return Report(checked, lab, judge.judge(checked, is_final=True, report=screen.progress))


def _run_and_close(request: FileRequest, options: CheckOptions, answers: AnswerTable) -> CheckedFile:
    with _run(request, options, answers, CheckScreen()) as checked:
        return checked


@contextmanager
def _run(
    request: FileRequest,
    options: CheckOptions,
    answers: AnswerTable,
    screen: CheckScreen,
    on_result: Callable[[CheckOutcome], None] | None = None,
    *,
    will_rerun: bool = False,
) -> Iterator[CheckedFile]:
    """Run and check the file, and yield the result while further runs are possible. Raise if the file fails."""
    is_unconfined = options.may_go_unconfined and bool(obstacle())  # where there is a sandbox, it costs nothing
    with check_file(
        request,
        None if is_unconfined else Sandbox(),
        in_place=options.in_place,
        report=screen.progress,
        on_result=on_result,
        on_cell=screen.on_cell,
        measures=True,
        will_rerun=will_rerun,
        finds_errors=options.finds_errors,
        answers=answers,
    ) as checked:
        if checked.result.failure is not None:  # a study needs no code below its score, but the last score may be there
            raise checked.result.failure
        yield checked
