"""Shows a study while it runs: a progress bar in a terminal, plain lines in a pipe."""

from __future__ import annotations

import shlex
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import suppress

from rich.console import Console, RenderableType
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn
from rich.table import Column
from rich.text import Text

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import duration
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.lab import Lab, Run, Study
from hexdag_lab.views.model.changed_rows import add_row_texts
from hexdag_lab.views.model.waits import waits_for
from hexdag_lab.views.render import terminal, terminal_study

from .experiment_news import ExperimentNews
from .follow import FRAME, LeaderWatch, follow


def follow_opening(lab: Lab, run: Run, study: Study, console: Console, *, wait: bool) -> None:
    """Show a new study's terms. Stay until its end if this process leads it, or in a terminal."""
    opening = study.opening
    if opening.terminal:
        console.print(f"study {study.id}: {study.status}", soft_wrap=True)
        for line in terminal.study_lines(run.view.state, run.view.state.proposals[opening.id]):
            console.print(line, soft_wrap=True)
    else:
        print_proposal(lab, run, opening.id, console)
    if wait and (lab.leads or console.is_terminal):
        if not opening.terminal:
            _say_who_leads(lab, study, console)
            follow(run, console, lab.owner.id, gone=lambda: opening.terminal or not lab.led, after=run.seq)
        if study.state is not None:
            follow_to_the_end(lab, run, study, console)
        return
    if study.state is not None:
        console.print(terminal_study.control(study.state), soft_wrap=True)
    if lab.leads:
        console.print(f"no other process leads the lab; to continue: hexdag-lab attach {run.id}", soft_wrap=True)
    else:
        console.print(f"another process leads it; to watch: hexdag-lab experiments {run.id} --follow", soft_wrap=True)


def say_detached(study: Study, morning: str) -> None:
    """Say how to watch and stop a study that another process leads. `morning`: the command that shows its outcome."""
    run = study.run.id
    print(f"study {study.id} continues in the background, also when this terminal is closed")
    print(f"  to watch:   hexdag-lab experiments {run} --follow")
    print(f"  to stop:    hexdag-lab finish-study {run}, or stop-study without a proposal")
    print(f"  to decide:  {morning}")
    print("  afterwards: hexdag-lab down ends the background service")


def follow_with_studies(lab: Lab, run: Run, console: Console, person: str | None) -> bool:
    """Show a run until it rests, and its open studies until they end.

    Returns whether the run was left waiting for the vote on a study's proposal, which nobody can cast here."""
    began, seen = time.time(), 0
    studies = [study for study in run.studies if _is_active(study)]

    def left_to_vote() -> bool:
        state = run.view.state
        waiting = [p.evidence is not None and (bool(studies) or p.at >= began) for p in state.open_proposals()]
        return not _asks(console) and not state.left and bool(waiting) and all(waiting)

    def is_revised() -> bool:
        return (lab.leads or console.is_terminal) and any(map(_revises, run.studies))

    while True:
        follow(run, console, person, gone=lambda: not lab.led or left_to_vote() or is_revised(), after=seen)
        seen = run.seq
        studies += [study for study in run.studies if _is_active(study) and study not in studies]
        active = [study for study in studies if _is_active(study)]
        if not active or not (lab.leads or console.is_terminal) or not lab.led:
            return left_to_vote()
        for study in active:
            follow_to_the_end(lab, run, study, console, vote=False)


def follow_to_the_end(lab: Lab, run: Run, study: Study, console: Console, *, vote: bool = True) -> None:
    """Show a study until it ends, and then its proposal. With `vote`, a person at a terminal is asked about that."""
    _say_who_leads(lab, study, console)
    try:
        follow_study(lab, study, console)
    except KeyboardInterrupt:
        how = "is paused, but its time limit keeps running" if lab.leads else "continues in the process that leads it"
        print(f"\nhexdag-lab: study {study.id} {how}", file=sys.stderr)
        print(f"For a verdict so far, first run `hexdag-lab finish-study {study.run.id}`.", end="", file=sys.stderr)
        raise
    proposal = study.proposal
    if proposal is None or proposal.terminal:
        console.print(terminal_study.summary(study, study.status), soft_wrap=True)
        return
    console.print(f"study {study.id}: {study.status}", soft_wrap=True)
    if not _asks(console):
        print_proposal(lab, run, proposal.id, console)
    elif vote:
        follow(run, console, lab.owner.id, gone=lambda: not lab.led or _revises(study))
        if _revises(study):
            follow_to_the_end(lab, run, study, console)
        else:
            console.print(f"proposal {proposal.id} is {proposal.state}")


def follow_study(
    lab: Lab, study: Study, console: Console, until: Callable[[], bool] = lambda: False, *, list_all: bool = False
) -> None:
    """Print experiments when they end, until the study has ended or `until` holds. Raises as `wait_for` does.

    A terminal keeps only those that are news, unless `list_all` is set."""
    bar = progress_bar(console)
    news = ExperimentNews(keeps_all=list_all or not console.is_terminal)
    task = bar.add_task("", total=study.terms.max_experiments)
    running = list[str]()
    known = 0
    told_control, told_idle = False, ""
    told_notes = len(study.terms.earlier_notes)
    if study.state is not None and study.state.was_asked:  # only the answer is news
        known, told_control = study.state.tried_before, True

    def drawn() -> bool:
        nonlocal known, told_control, told_idle, told_notes
        over = until() or (study.opening.terminal and not _is_active(study))
        if (state := study.state) is None:
            bar.update(task, description=study.status)
            return over
        if state.control is not None and not told_control:
            told_control = True
            terminal.say(console, terminal_study.control(state))
        running.extend(f"e{number}" for number in range(known + 1, state.tried + 1))
        known = state.tried
        for id_ in [id_ for id_ in running if state.experiments[id_].state is not NodeState.RUNNING]:
            running.remove(id_)
            line = terminal_study.line(study, study.experiment(id_))
            if news.keeps(state, state.experiments[id_]):
                bar.latest = None
                terminal.say(console, line)
            else:
                bar.latest = line
        notes = study.notes
        for note in notes[told_notes:]:
            seat = study.feed.state.seats.get(note.by)
            if seat is not None and seat.no_foreign_code:  # it says only what the user can do something about
                console.print(Text(safe_line(f"{note.by}: {note.text}"), "yellow"), soft_wrap=True)
        told_notes = len(notes)
        if (idle := study.idle) and idle != told_idle:
            told_idle = idle
            why = idle if state.running else f"idle, because no agent can work: {idle}"
            console.print(Text(why, "yellow"), soft_wrap=True)
        left = f"{len(running)} running, {duration(state.seconds_left(time.time()))} left"
        left = waits_for(state) or ("ended" if state.ended else left)
        text = f"{left} · {terminal_study.scores(study)}"
        bar.update(
            task, completed=max(0, state.used - len(running)), total=state.terms.max_experiments, description=text
        )
        return over

    if not console.is_terminal:
        wait_for(lab, study, drawn)
        return
    with bar:
        wait_for(lab, study, drawn)
    if count := news.describe_others():
        terminal.say(console, f"{count}; to list all: hexdag-lab experiments {shlex.quote(study.run.id)}")


class _StudyProgress(Progress):
    """A progress bar, below one row for the latest experiment that does not stay on the screen."""

    latest: Text | None = None

    def get_renderables(self) -> Iterator[RenderableType]:
        if latest := self.latest:
            yield Text(latest.plain, "dim", no_wrap=True, overflow="ellipsis")
        yield from super().get_renderables()


def progress_bar(console: Console) -> _StudyProgress:
    """Return a bar with a count and a text. A narrow terminal cuts only the end of the text."""
    text = TextColumn("{task.description}", markup=False, table_column=Column(ratio=1, no_wrap=True))
    columns = BarColumn(bar_width=8), MofNCompleteColumn(), text
    return _StudyProgress(
        *columns, console=console, expand=True, transient=True, redirect_stdout=False, redirect_stderr=False
    )


def wait_for(lab: Lab, study: Study, met: Callable[[], bool]) -> None:
    """Wait until something holds. Raises `HexdagError` if no process leads the lab any more."""
    watch = LeaderWatch(lambda: not lab.led)
    while not met():
        if watch.gone() and not met():
            raise HexdagError(f"no process leads study {study.id}; {_how_to_go_on(study)}")
        if _is_active(study):
            with suppress(TimeoutError):
                study.wait(FRAME)  # also ends the study if its agents have no more ideas
        else:
            time.sleep(FRAME)


def conclude(lab: Lab, study: Study) -> None:
    """If this process leads a study that has reached its end, stay for its holdout and its proposal."""
    state = study.state
    if lab.leads and state is not None and (state.ended or (state.full and not state.queue)):
        study.wait()


def status(lab: Lab, study: Study) -> str:
    """Where a study stands, and how to continue if nobody leads it."""
    if _is_active(study) and not any(row.id == study.id and row.led for row in lab.open_studies()):
        return f"{study.status}, but paused; {_how_to_go_on(study)}"
    return study.status


def print_proposal(lab: Lab, run: Run, id_: str, console: Console) -> None:
    """Print a proposal's card, and how to vote on it."""
    proposal = add_row_texts(run, run.view.state.proposals[id_])
    terminal.print_card(console, run.view.state, proposal, lab.owner.id)
    if not proposal.terminal:
        then = f", then: hexdag-lab attach {run.id}" if lab.leads and proposal.evidence is not None else ""
        console.print(f"to decide: hexdag-lab vote {id_} approve|reject{then}", soft_wrap=True)


def _say_who_leads(lab: Lab, study: Study, console: Console) -> None:
    if lab.leads:
        until = "its vote is decided" if study.state is None else "it ends"
        text = f"no other process leads the lab, so this one stays with study {study.id} until {until}"
        console.print(f"{text}; Ctrl-C pauses it", soft_wrap=True)


def _how_to_go_on(study: Study) -> str:
    return f"continue with hexdag-lab attach {parent_of(study.id)}"


def _is_active(study: Study) -> bool:
    """Whether it is open, or computes its holdout."""
    return study.state is not None and not study.feed.state.resting


def _revises(study: Study) -> bool:
    """Whether it works on a request for changes."""
    return study.state is not None and study.state.was_asked and _is_active(study)


def _asks(console: Console) -> bool:
    return console.is_terminal and sys.stdin.isatty()
