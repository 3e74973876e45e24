"""`hx.improve`: opens a study on a notebook or a script, or continues the one that it has."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from functools import partial
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING

from hexdag_lab.agents import Agent
from hexdag_lab.core.evidence.finding import caution, remark
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.judge.plain_files.study.reviewers import check_reviewers
from hexdag_lab.lab import Lab, Study
from hexdag_lab.lab.tracebacks import short_refusals

from .cell_search import Opening, Search
from .reporting.report import Report
from .reporting.study_report import check_before_study
from .running.confinement.child import INSIDE
from .running.execution.running import NestedImprove
from .source.reading import CellNumbers, file_request
from .source.request import FileRequest, with_options
from .source.run_all import code_digest, is_edited_since
from .source.running_cell import RunningCell, wait_until_saved
from .study.cell_rerun import CellRerun, compare_with_last_call
from .study.driver import Driver, DriverScreen, is_score_in_doubt
from .study.earlier_studies import continuing
from .study.options import StudyOptions

if TYPE_CHECKING:
    from .facts.result import CheckOutcome

EDITED = "You have edited your code since this search began. To search on the new code, stop or reject this one."
NOT_AGAIN = "Your code and data are as they were in this search, so again=True has nothing to measure again."


def improve(
    file: str | PathLike[str] | None = None,
    *,
    score: int | str | None = None,
    cells: CellNumbers | None = None,
    lab: Lab | None = None,
    agents: Iterable[Agent | str] | None = None,
    goal: str = "",
    experiments: int | None = None,
    seconds: float | None = None,
    timeout: float = 600,
    sandbox: Sandbox | bool = True,
    repeats: int = 5,
    folds: int | None = None,
    by: Agent | str | None = None,
    in_place: bool = False,
    again: bool = False,
    args: Sequence[str | PathLike[str]] = (),
    may_change: Iterable[str | PathLike[str]] | None = None,
    allow_columns: Iterable[str] = (),
    hide_columns: Iterable[str] = (),
    reviewers: Iterable[Agent | str] | None = None,
    keep_model: bool = False,
    change_inputs: bool = False,
    cost: float | None = None,
) -> Study:
    """Open a study on an ordinary notebook or script, or continue the one that it has.

    It runs the file once in a private copy of its project, checks it, and shows the plan. Experiments change its code,
    and are scored on folds of the training rows. The test rows give the verdict. The file changes only by your button
    in the cell, or by `study.run.pull(file)`.

    If the file scores a language model, only the words of its prompt may change. Experiments ask about one half of its
    rows, and the other half gives the verdict.

    In a notebook, the cell shows the experiments and then the review. Without a `file`, a call that only repeats the
    last one shows its result; `wait`, `submit`, `propose`, `cells` and `inspect` then open the next study.
    After an edit, it shows the verdict on that edit, and waits for *Let agents improve it*.
    After a failed finding or a perfect score, the cell waits for *Fix it* or *Search anyway*, unless you give `agents`,
    `experiments` or `seconds`. Any use of the study but reading its `plan` and `findings` starts the search too.

    On a cluster, each machine keeps your table until the lab closes, in a temporary folder that experiments cannot see.
    If its worker is lost, that copy may stay until its next study. The time limit starts when the first worker joins,
    and keeps running while a scheduler restarts. Workers with too little memory are used only if there are no others.

    Args:
        file: A `.ipynb` or `.py` file that scores a model on rows that it holds out. In a notebook, it
            defaults to the saved cells above this one.
        score: The score to improve: a cell, a line of a script, a metric, or "7:f1_score". Defaults to the first
            metric of the model that the file goes on to use, or else of the best.
        cells: The cells that may change, as 7 or "6-7"; in a script, lines. Defaults to all between the table and
            the score.
        lab: The lab that keeps the study. Defaults to `Lab()`.
        agents: Who may experiment besides you. Defaults to the built-in agents: `FeatureFinder` and `Tuner`, or
            for a prompt `PromptWriter`.
        goal: What the agents should know and try. Of the built-in agents, only the prompt writer uses it.
        experiments: The maximum number of experiments. Defaults to 100, or to no limit if `seconds` is given.
        seconds: How long the study stays open. Defaults to three minutes, or more for a slow model, and your own
            `submit` or `propose` reopens it. For a prompt it is at least half an hour. With `agents` or
            `experiments`, it defaults to eight hours.
        timeout: The time limit for one experiment, in seconds of work.
        sandbox: What changed code may access, as for `Run.improve`.
        repeats: How often each side is fitted afresh for the verdict, if the code is random.
        folds: The number of folds on which an experiment is scored. Defaults to 4, and to 1 for a slow model.
        by: The person who proposes it. Defaults to the lab's owner.
        in_place: Whether the first run happens in the project itself, with all that it writes and deletes.
        again: Whether to end the file's unfinished study, and measure its change on the current data and code.
        args: A script's arguments, as in `["--data", "sales.csv"]`.
        may_change: The files that may change, as paths from the file's folder. Its own name stands for its cells.
        allow_columns: Columns that experiments may use although they tell the label.
        hide_columns: Unused columns that experiments must not use, because you will not know them when you predict.
        reviewers: Who advises you on the proposal: agents that can vote, such as an `LLMAgent`, or any of
            "statistician", "auditor" and "engineer". Defaults to these three.
        keep_model: Whether the built-in agents keep your kind of model. They still tune it, and add features.
        change_inputs: Whether they may add features although other code loads the model, or it has a constraint.
        cost: The dollars that the study of a prompt may spend on language models. Defaults to 2. The file's own run
            is not limited, and costs nothing if its answers are recorded.

    Returns:
        The study, with its `plan`, its `cells` and its `files`.

    Raises:
        Refused: If the file cannot be read, fails above its score, or does not fit. The message has the fix.

    Example:
        >>> study = hx.improve("titanic.ipynb")
        >>> study.submit(cells={7: text}, reason="a forest").wait()
    """
    if os.environ.get(INSIDE):
        raise NestedImprove("a study does not run hx.improve")
    if isinstance(agents, Agent | str):
        agents = [agents]
    options = StudyOptions(
        agents=None if agents is None else tuple(agents),
        reviewers=check_reviewers(reviewers),
        goal=goal,
        experiments=experiments,
        seconds=seconds,
        is_short_search=agents is None and experiments is None and seconds is None,
        timeout=timeout,
        sandbox=sandbox,
        repeats=repeats,
        by=by,
        in_place=in_place,
        again=again,
        keep_model=keep_model,
        change_inputs=change_inputs,
        cost=cost,
    )
    running = RunningCell.now()
    with short_refusals():
        unsaved = wait_until_saved(running) if file is None else ""
        request = file_request(file, score, cells, folds, running)
        request = with_options(request, args, may_change, allow_columns, hide_columns)
        lab = Lab() if lab is None else lab

    def read_again() -> FileRequest:
        # The cell's button may be pressed long after this call, so the file is read anew.
        latest = file_request(file and request.path, score, cells, folds, running)
        return with_options(latest, request.args, request.may_change, request.allow_columns, request.hide_columns)

    search = Search(Path(request.path), partial(prepare_study, read_again, options, lab))
    if unsaved:
        search.findings.append(caution("outdated", unsaved))
    with short_refusals():
        rerun = compare_with_last_call(lab, request, options) if file is None else CellRerun()
        return _show(search, lab, request, options, rerun)


def prepare_study(read: Callable[[], FileRequest], options: StudyOptions, lab: Lab, search: Search) -> Opening:
    """Run a file once, show its report and its plan, and prepare its study. Raises `Refused` if it does not fit."""
    request = read()
    driver = Driver(search.with_button(options), _SearchScreen(search))
    report = _check(driver, request, lab, search)
    with report.checked as checked:
        search.show_report(report)
        planned = checked.planned()
        search.show_plan(planned.plan)
        prepared = driver.prepare(lab, planned)
    search.plan = prepared.plan
    return Opening(
        open=partial(driver.open_prepared, lab, request, prepared),
        should_wait=options.is_short_search and is_score_in_doubt(checked),
        is_current=lambda: code_digest(read().file.texts.values()) == code_digest(request.file.texts.values()),
    )


def _check(driver: Driver, request: FileRequest, lab: Lab, search: Search) -> Report:
    search.show_file(request)
    return check_before_study(driver, request, lab, search.show_step if search.is_shown else None)


def _judge_edit(request: FileRequest, options: StudyOptions, lab: Lab, search: Search) -> Report:
    """Return the report of a file whose study goes on as it is."""
    report = _check(Driver(options, _SearchScreen(search)), request, lab, search)
    with report.checked:
        return report


def _show(search: Search, lab: Lab, request: FileRequest, options: StudyOptions, rerun: CellRerun) -> Study:
    """Show and return the unfinished study, or else the one that this call repeats, or else a new one."""
    if options.again and rerun.repeats is not None:  # it was left in the cell
        search.findings.append(remark("outdated", NOT_AGAIN))
        options = replace(options, again=False)
    study = Driver(options).study_to_continue(lab, request)
    if study is not None:
        if rerun.follows_edit or is_edited_since(study, request):
            search.findings.append(caution("outdated", EDITED))
        judge = partial(_judge_edit, request, options, lab) if rerun.follows_edit else None
        return search.go_on(study, f"{study.plan}\n{continuing(study, request)}", judge)
    if rerun.repeats is not None:
        return search.show_earlier(lab.attach(rerun.repeats.run.id).studies[-1])
    return search.begin(waits=rerun.follows_edit and not options.again)


class _SearchScreen(DriverScreen):
    """Tells the cell of a search what the driver does. Without a cell, it prints."""

    def __init__(self, search: Search) -> None:
        self._search = search
        self.shows_study = search.is_shown
        self.report = search.show_step if search.is_shown else None

    def starting(self, step: str) -> AbstractContextManager[object]:
        self._search.show_step(step)
        return super().starting(step)

    def cell_runs(self, position: int) -> None:
        self._search.show_cell(position)

    def file_has_run(self, result: CheckOutcome) -> None:
        self._search.show_result(result)

    def note(self, text: str) -> None:
        self._search.findings.append(caution("outdated", text))
        if not self.shows_study:
            super().note(text)
