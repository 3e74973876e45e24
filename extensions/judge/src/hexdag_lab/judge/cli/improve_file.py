"""`hexdag-lab improve FILE` from start to end: the plan, one question, the study, the evidence, and one more."""

from __future__ import annotations

import argparse
import os
import shlex
import sys
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, redirect_stdout
from functools import cache
from pathlib import Path
from typing import Any, Literal

from rich.console import Console
from rich.text import Text

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.agents.assistants.command.agent import CommandExperiments
from hexdag_lab.cli.follow import WORDS
from hexdag_lab.cli.follow_study import follow_study, say_detached
from hexdag_lab.cli.named_agents import named_reviewers
from hexdag_lab.cli.parser import improving_lab, must_exist, screen
from hexdag_lab.cli.questions import is_yes, typed_answer
from hexdag_lab.core.base.errors import LabInUse, Refused
from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.base.wording import listed, span
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.regions import changed_regions, files_of
from hexdag_lab.core.evidence.finding import Finding, remark
from hexdag_lab.core.machine.studies.requests import cannot_read
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.core.studies.file_plan import SHORT_SEARCH, FilePlan
from hexdag_lab.core.studies.plan_text import finding_rows, format_rows
from hexdag_lab.core.studies.terms import DEFAULT_EXPERIMENTS, DEFAULT_REPEATS, UNLIMITED, describe_count
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.judge.built_in_agents.base import BuiltInExperiments
from hexdag_lab.judge.cli.folder_lock import lock_working_directory
from hexdag_lab.judge.cli.progress_line import ProgressLine
from hexdag_lab.judge.cli.smaller import ask_about_columns, ask_about_parts, other_answers
from hexdag_lab.judge.file_changes.histories import history_in_store, store_of_history
from hexdag_lab.judge.plain_files.judging.first_stage import CheckedFile
from hexdag_lab.judge.plain_files.reporting.report import Report
from hexdag_lab.judge.plain_files.reporting.study_report import check_before_study
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.source.request import FileRequest, with_options
from hexdag_lab.judge.plain_files.study.cluster import describe_cluster
from hexdag_lab.judge.plain_files.study.driver import Driver, DriverScreen, is_score_in_doubt
from hexdag_lab.judge.plain_files.study.earlier_studies import continuing, outdated_by
from hexdag_lab.judge.plain_files.study.options import StudyOptions
from hexdag_lab.judge.views.model.without_gain import without_gain
from hexdag_lab.judge.views.render.terminal_verdict import print_verdict
from hexdag_lab.lab import Lab, ProposalHandle, Study
from hexdag_lab.lab.connection.blob_users import sqlite_path
from hexdag_lab.lab.lab import DEFAULT_STORE
from hexdag_lab.runtime.pools.local.head_start import expecting_lab
from hexdag_lab.views.model.changed_rows import add_row_texts
from hexdag_lab.views.render import terminal, terminal_study

from .fix_file import NO_FIX, has_fix, offer_fix
from .study_limits import ADD_AGAIN, advice_on_limits, asks_for_other_limits, is_short_search

Data = dict[str, Any]
WORKER_MODULES = ("hexdag_lab.judge.plain_files.study.graph", "sklearn.metrics")  #: that each worker of a study needs
MORE_EXPERIMENTS = 20  #: that come with more time
NO_BETTER_MODEL = "No experiment beat your model clearly. Search longer with --seconds, or add an agent with --with."
NO_BETTER_PROMPT = "No experiment beat your prompt. An agent with a stronger model may; add one with --with."
_NARROWING = {"k": ask_about_columns, "p": ask_about_parts}


def improve_file(
    options: argparse.Namespace,
    sandbox: Sandbox | bool,
    go_unconfined: Callable[[Refused], None],
    as_data: Callable[[Lab, Study], Data],
) -> tuple[int, Data]:
    """Run the command. Return its exit code, and what `--json` prints."""
    driver = Driver(_study_options(options, sandbox), _TerminalScreen(go_unconfined))
    if not Path(options.run).suffix and not Path(options.run).exists():
        options.usage_error("name a .ipynb or .py file, or a run with an objective and --may-change")
    request = _read_request(options)
    options.continues = f"{options.run} is unchanged"
    with ExitStack() as stack:
        if options.pool == "dask" and not (options.check or options.detach):
            stack.enter_context(expecting_lab(WORKER_MODULES))  # the file's first run leaves a core idle

        @cache
        def open_lab() -> Lab:
            return stack.enter_context(improving_lab(options))

        # A wrong address is reported before the file runs.
        opens_first = _has_lab(options.store) or options.pool not in ("dask", "inline")
        lab = open_lab() if opens_first and not options.check else None
        with _advice_if_in_use():
            study = None if lab is None else driver.study_to_continue(lab, request)
        reminder = ""
        if lab is not None and study is not None:
            _say_it_continues(study, request, options)
            if study.state is not None and not study.open and asks_for_other_limits(options, study.terms):
                reminder = f"Nothing new was searched, because this study had already ended.\n{ADD_AGAIN}"
        else:
            if lab is None and options.store == DEFAULT_STORE and not (options.check or options.detach):
                stack.enter_context(lock_working_directory())
            while True:
                with _advice_if_in_use(), ProgressLine() as progress:
                    report = check_before_study(driver, request, lab, progress.show, store=options.store)
                checked = stack.enter_context(report.checked)
                warned = _print_report_and_plan(report, driver.options, lab, with_reviewers=bool(options.reviewer))
                planned = checked.planned()
                _mention_other_history(request, options)
                step = _next_step(checked, options)
                if step == "fix":
                    options.continues = ""  # from here on, an interrupt may come after the write
                if step != "fix" or not _has_fixed(report.in_lab(open_lab()), options):
                    break
                checked.__exit__()
                request = _read_request(options)
                lab = open_lab()
                print("\nChecking the fixed code.")
            if step != "search":
                return 0, {"plan": planned.plan.to_dict()}
            lab = open_lab()
            study = driver.open(lab, planned)
            say_what_is_new(study, warned)
            if options.again:
                _mention_earlier_change(study, options.by or lab.owner.id)
        finish = f"for a verdict so far, first run `hexdag-lab finish-study {study.run.id}`"
        options.continues = f"`{_command(options)}` continues the study; {finish}"
        code = _follow(lab, study, request, options, reminder)
        return code, as_data(lab, study)


def _read_request(options: argparse.Namespace) -> FileRequest:
    request = file_request(options.run, options.score, options.cells, options.folds)
    return with_options(request, options.script_args, options.may_change, options.allow_column, options.hide_column)


def _mention_other_history(request: FileRequest, options: argparse.Namespace) -> None:
    """Say so if a study would start a second history of the file.

    It uses the lab of the working directory, since the commands for its vote look there."""
    store = store_of_history(options.store, request.path)
    database = sqlite_path(store)
    if store == options.store or database is None or not history_in_store(store, request.path):
        return
    folder = shlex.quote(os.path.relpath(database.parents[1]))
    text = f"The history of {request.file.name} is in the lab of {folder}, and a study here starts a second one."
    print(format_rows(("Note", safe_line(f"{text} To keep one history, run this command in that folder."))))


def _command(options: argparse.Namespace) -> str:
    pool = ["--pool", options.pool] if "://" in options.pool else []
    return shlex.join(["hexdag-lab", "improve", options.run, *pool])


def _study_options(options: argparse.Namespace, sandbox: Sandbox | bool) -> StudyOptions:
    return StudyOptions(
        agents=None if options.agents is None else tuple(options.agents),
        reviewers=named_reviewers(options),
        goal=options.goal,
        experiments=options.experiments,
        seconds=options.seconds,
        is_short_search=is_short_search(options),
        timeout=options.timeout,
        sandbox=sandbox,
        repeats=DEFAULT_REPEATS if options.repeats is None else options.repeats,
        by=options.by,
        in_place=options.in_place,
        again=options.again,
        keep_model=options.keep_model,
        change_inputs=options.change_inputs,
        cost=options.cost,
    )


class _TerminalScreen(DriverScreen):
    """Shows at a terminal what the driver does. `go_unconfined` asks whether to do without a sandbox."""

    def __init__(self, go_unconfined: Callable[[Refused], None]) -> None:
        self._go_unconfined = go_unconfined

    @contextmanager
    def starting(self, step: str) -> Iterator[None]:
        """Show a spinner. The remarks are printed afterwards, without those of the plan."""
        with screen(stderr=True).status(step), redirect_stdout(None):
            yield

    def ask_to_go_unconfined(self, refused: Refused) -> None:
        """Ask the person at the terminal."""
        self._go_unconfined(refused)

    def note(self, text: str) -> None:
        """Print a further row of the plan."""
        print(format_rows(("Note", safe_line(text))))


@contextmanager
def _advice_if_in_use() -> Iterator[None]:
    try:
        yield
    except LabInUse:
        fix = "continue there, or end it and try again. Several can share a lab that `hexdag-lab up` leads"
        raise LabInUse(f"another command or notebook is using this lab; {fix}") from None


def _say_it_continues(study: Study, request: FileRequest, options: argparse.Namespace) -> None:
    """Print the plan of a study that is continued, and the options that come too late for it."""
    terms, run = study.terms, study.run.id
    assert study.plan is not None
    print(safe(f"{study.plan.text('terminal')}\n{continuing(study, request)}"))
    if absent := [name for name in map(name_of, options.agents or ()) if name not in terms.agents]:
        print(safe(f"Its terms do not name {listed(absent)}. `hexdag-lab invite {run} NAME` adds an agent."))
    if options.reviewer:
        print(safe(f"Its reviewers stay {listed([reviewer.name for reviewer in terms.reviewers]) or 'none'}."))
    if asks_for_other_limits(options, terms):
        print(f"Its limits stay {_describe_limits(terms.seconds, terms.experiments)}.")
        for line in advice_on_limits(options, terms, is_open=study.open):
            print(line)


def _mention_earlier_change(study: Study, person: str) -> None:
    """Print a note if the first experiment is the last study's change."""
    # `--again` submits that in the user's name before agents start, even if an agent found it.
    experiments = study.experiments
    if experiments and experiments[0].by == person:
        text = f"{experiments[0].id} is the change that the last study proposed. It is measured again in your name."
        print(format_rows(("Note", text)))


def _print_report_and_plan(
    report: Report, options: StudyOptions, lab: Lab | None, *, with_reviewers: bool
) -> list[Finding]:
    """Print all that the user is asked to agree to. Return its warnings. Raises `Refused` if no study fits the file."""
    text = report.text._replace(edit=None)  # the plan has that
    if report.refusal is None or report.problems:
        print(format_rows(("Check", f"{text.headline}. {text.counts}")), flush=True)
    if report.refusal is not None and report.problems:
        print(format_rows(*finding_rows(report.problems, "terminal")), flush=True)
    planned = report.checked.planned()
    warned = print_plan(planned.plan, planned.texts, options.team(plan=planned.plan))
    if with_reviewers:
        print(format_rows(("Reviewers", listed([*map(name_of, options.reviewers)]) or "none")))
    if lab is not None and (workers := describe_cluster(lab)):
        print(format_rows(("Workers", safe_line(workers))))
    print(format_rows(("Limits", _limits_in_words(options, planned.plan))), flush=True)
    return warned


def _limits_in_words(options: StudyOptions, plan: FilePlan) -> str:
    if options.is_short_search and plan.prompt is None:
        limits = f"{span(SHORT_SEARCH)} (more for a slow model) or {DEFAULT_EXPERIMENTS} experiments"
        return f"{limits}; --seconds 3600 searches longer"
    return _describe_limits(options.time_limit_for(plan), options.max_experiments)


def _describe_limits(seconds: float, experiments: int) -> str:
    return span(seconds) if experiments >= UNLIMITED else f"{span(seconds)} or {describe_count(experiments)}"


def _has_lab(store: str) -> bool:
    try:
        must_exist(store)
    except ValueError:
        return False
    return True


def print_plan(plan: FilePlan, cells: dict[int, str], agents: Sequence[Agent | str]) -> list[Finding]:
    """Print a plan with its agents, and what is known against them. Return all its warnings."""
    print(
        safe(f"{plan.text('terminal')}\n{'Agents':<12}{listed([name_of(agent) for agent in agents]) or 'none'}"),
        flush=True,
    )
    remarks: list[str] = []
    for function in (agent.experiment for agent in agents if isinstance(agent, Agent)):
        if isinstance(function, CommandExperiments):
            remarks.append(function.remark)
        elif isinstance(function, BuiltInExperiments):
            remarks += function.warnings_for_file(plan, cells)
    for text in remarks:
        print(format_rows(("Warning", safe_line(text))), flush=True)
    return [*plan.findings, *(remark("agents", text) for text in remarks)]


def _next_step(checked: CheckedFile, options: argparse.Namespace) -> Literal["search", "fix", "stop"]:
    """Ask what is to follow the plan. If the score is in doubt, Enter alone starts no search."""
    if options.check:
        return "stop"
    if options.yes:
        return "search"
    is_seen = sys.stdin.isatty() and sys.stdout.isatty()
    if not (is_seen and options.agents is None and is_short_search(options) and is_score_in_doubt(checked)):
        return "search" if _agrees_to_start() else "stop"
    print("A search is wasted if the score is untrue or already perfect.")
    question = "Fix it [f], search anyway [s], or stop [Enter]? " if checked.fixable else "Search anyway? [y/N] "
    answer = typed_answer(question).lower()
    if checked.fixable and answer in ("f", "fix", "fix it"):
        return "fix"
    return "search" if answer in ("s", "search", "search anyway", "y", "yes") else "stop"


def _has_fixed(report: Report, options: argparse.Namespace) -> bool:
    """Offer the automatic fixes, and return whether the file has them now."""
    if not has_fix(report):
        print(NO_FIX)
        return False
    return bool(offer_fix(report, options.run, options.store))


def _agrees_to_start() -> bool:
    try:
        return input("Start? [Y/n] ").strip().lower() in ("", "y", "yes")
    except EOFError:
        print()
        raise Refused("nobody can confirm the plan here", rule="unconfirmed", fix="pass --yes to start") from None


def say_what_is_new(study: Study, said: Sequence[Finding]) -> None:
    """Print the warnings of a new study that its plan did not have."""
    new = [finding for finding in study.terms.findings if finding.check != "pause" and finding not in said]
    if rows := finding_rows(new, "terminal"):
        print(format_rows(*rows))


def _follow(lab: Lab, study: Study, request: FileRequest, options: argparse.Namespace, reminder: str = "") -> int:
    """Follow a study, and ask about its proposal. The `reminder` comes last, since the evidence fills the screen."""
    console, run = screen(), study.run.id
    if study.state is None:
        advice = f"to decide: hexdag-lab vote {study.opening.id} approve"
        console.print(f"study {study.id}: {study.status}; {advice}", soft_wrap=True)
    if study.open and not study.terms.agents:
        region = f"--cell {max(study.cells)}" if study.cells else f"--file {shlex.quote(min(study.files))}"
        example = f"hexdag-lab submit {run} {region}=FILE"
        advice = f"In another terminal, run {example}, then hexdag-lab finish-study {run}"
        console.print(f"study {study.id} waits for experiments. {advice}", soft_wrap=True)
    if options.detach and not study.feed.state.resting:
        say_detached(study, f"hexdag-lab improve {shlex.quote(options.run)}")
        return 0
    if not options.wait:
        return 0
    follow_study(lab, study, console)
    with screen(stderr=True).status("Asking the reviewers"):
        proposal = study.reviewed_proposal()
    if proposal is None:
        say_nothing_is_proposed(study, request.file.name, console)
        if _is_unbeaten(study):
            console.print(NO_BETTER_MODEL if study.plan is None or study.plan.prompt is None else NO_BETTER_PROMPT)
        _say_what_was_tried(study, console)
        return 1 if study.state is None else 0
    person = options.by or lab.owner.id
    outdated = outdated_by(study, request)
    seen = print_evidence(study, proposal, console, person)
    _say_what_was_tried(study, console)
    if reminder:
        print(reminder)
    written = listed(_changed_files(study, proposal, Path(options.run).name))
    choice, wish = _asked_about(proposal, written, cannot_read(study.run.state, study.terms))
    if choice is None and wish:
        _NARROWING[wish](study, proposal, person)
        if proposal.state is ProposalState.WITHDRAWN:
            print(safe(f"No part is left, so {request.file.name} stays as it is. The next search hides that column."))
            return 0
        return _follow(lab, study, request, options)
    if choice is Choice.REQUEST_CHANGES:
        if wish:
            terminal.say(console, str(proposal.vote(person, choice, wish, via="terminal", seen=seen)))
        else:
            study.extend(experiments=MORE_EXPERIMENTS, seconds=SHORT_SEARCH, by=person)
        return _follow(lab, study, request, options)
    # The question may have waited for hours, and after the pull the old code cannot be measured again.
    if choice is Choice.APPROVE and (why := outdated_by(study, request)) not in ("", outdated):
        print(format_rows(("Outdated", safe_line(why))))
        if not is_yes(typed_answer("Write it anyway? [y/N] ")):
            choice = None
    return _finish(lab, study, proposal, seen, options, approves=choice is Choice.APPROVE)


def _say_what_was_tried(study: Study, console: Console) -> None:
    for line in without_gain(study):
        console.print(Text(line), soft_wrap=not console.is_terminal)


def _changed_files(study: Study, proposal: ProposalHandle, file: str) -> list[str]:
    """Return what a pull of a study's proposal writes: the studied `file`, its modules, or both."""
    new = study.run.view.state.proposals[proposal.id].changeset.nodes[CELLS].new
    return files_of(file, changed_regions(study.baseline.dag.nodes[CELLS], new))


def _is_unbeaten(study: Study) -> bool:
    """Return whether a study has scored experiments, and none is better than the baseline."""
    if study.state is None or all(experiment.score is None for experiment in study.experiments):
        return False
    return study.best.id == study.baseline.id


def say_nothing_is_proposed(study: Study, file: str, console: Console) -> None:
    """Print how a study without a proposal has ended."""
    console.print(terminal_study.summary(study, study.status), soft_wrap=not console.is_terminal)
    console.print(f"nothing is proposed, and {file} stays as it is")


def print_evidence(study: Study, proposal: ProposalHandle, console: Console, viewer: str = "") -> str:
    """Print a proposal's diff, title and verdict. Return what a ballot on it passes as `seen`."""
    state = study.run.view.state
    print_verdict(console, state, add_row_texts(study.run, state.proposals[proposal.id]), viewer)
    return str(state.proposals[proposal.id].seen)


def _asked_about(proposal: ProposalHandle, file: str, cannot_read: str) -> tuple[Choice | None, str]:
    """Ask a person at a terminal. Return the choice, and the changes asked for; none, if only for more time.

    `cannot_read` names the study's agents if none of them would read the request. Without a choice, the text may be
    a key of `_NARROWING`."""
    if proposal.terminal:
        question = f"Write it into {file}? [y/N] "
    else:
        question = f"{other_answers(proposal)}\nApprove and write it into {file}? [y/N] "
    word, _, wish = typed_answer(question).partition(" ")
    if word.lower() in _NARROWING and not proposal.terminal:
        return None, word.lower()
    choice = WORDS.get(word.lower().rstrip(".,:;!"))
    if choice is Choice.REQUEST_CHANGES and not proposal.terminal:
        if cannot_read and not wish.strip():
            question = f"{cannot_read} cannot read. Press Enter to search longer instead.\nWhat should change? "
            return choice, typed_answer(question)
        wish = wish.strip() or typed_answer("What should change? ")
        return (choice if wish else None), wish
    return (Choice.APPROVE if is_yes(word) and not wish else None), ""


def _finish(
    lab: Lab, study: Study, proposal: ProposalHandle, seen: str, options: argparse.Namespace, *, approves: bool
) -> int:
    """Approve a proposal and write it into the file, or else print the commands for that."""
    if approves:
        if not proposal.terminal:
            proposal.vote(options.by or lab.owner.id, "approve", via="terminal", seen=seen)
        if proposal.state is ProposalState.APPROVED:
            proposal.wait()
        if proposal.state is ProposalState.APPLIED:
            with warnings.catch_warnings(record=True, action="always", category=UserWarning) as remarks:
                study.run.pull(options.run)
            for warning in remarks:
                print(format_rows(("Warning", str(warning.message))))
            for file in _changed_files(study, proposal, options.run):
                print(safe(f"{file} has the change. If it is open in an editor, reload it there."))
            return 0
        print(f"proposal {proposal.id} is {proposal.state}")
    if not proposal.terminal:
        print(f"to decide: hexdag-lab vote {proposal.id} approve|reject")
        print(f"to ask for changes: hexdag-lab vote {proposal.id} request_changes --reason TEXT")
    print(f"to write it after an approval: hexdag-lab pull {study.run.id} {shlex.quote(options.run)}")
    return 0
