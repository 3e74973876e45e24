"""`hexdag-lab demo` from start to end: what `improve` does with a notebook, with reviewers and a dashboard."""

from __future__ import annotations

import argparse
import select
import shlex
import shutil
import sys
import termios
import threading
from contextlib import AbstractContextManager, ExitStack, redirect_stdout, suppress
from pathlib import Path

from rich.console import Console
from rich.text import Text

from ..agents import Agent
from ..agents.model_config import Endpoint
from ..built_in_agents import default_agents, default_titles
from ..core.base.errors import AlreadyDecided
from ..core.base.wording import listed
from ..core.dag.cells import CELLS, cells_in
from ..core.machine.explain.parts import summary_of
from ..core.machine.state import RunState
from ..core.votes.proposal import ProposalState
from ..demo.project import ORIGINAL, new_notebook, write_notebook
from ..demo.reviewers import POLICY, reviewers
from ..lab import Lab, ProposalHandle, Run, Study
from ..lab.lab import DEFAULT_STORE, connection_of
from ..lab.pull.changed_cells import read_cells
from ..plain_files.driver.driver import Driver, DriverScreen
from ..plain_files.driver.options import StudyOptions
from ..plain_files.step1_source.reading import file_request
from ..runtime.stores import where
from ..views.model.wording import clean
from ..views.session.dashboard_process import DashboardProcess
from .follow import FRAME, WORDS
from .follow_study import follow_study
from .improve_file import print_evidence, print_plan, say_nothing_is_proposed, say_what_is_new
from .parser import screen
from .questions import typed_answer

GOAL = "Predict the prices of homes"
EXPERIMENTS, SECONDS, TIMEOUT, REPEATS = 6, 900, 120, 5  #: the limits of the study
TOKENS = 300_000  #: the most that a language model may use
ANSWER_SECONDS = 180.0  #: a small local model is slow


def run_demo(options: argparse.Namespace, model: Endpoint | None) -> None:
    """Take a new copy of the notebook through a study, a vote and a pull. `model` replaces the built-in agents."""
    console, voters = screen(), reviewers()
    built_in = default_agents(options.seed)
    agents = built_in if model is None else [_modeller(model)]
    with (
        Lab(pool=options.pool, store=options.store, leader=True, owner=options.owner, policy=POLICY) as lab,
        ExitStack() as stack,
    ):
        for voter in voters:
            lab.add_agent(voter)
        if model is not None and connection_of(lab).cannot_confine():
            console.print(f"{model.model} is not asked, because its code could not be confined here.", style="yellow")
            model, agents = None, built_in
        asks = sys.stdin.isatty() and console.is_terminal and (model is not None or not options.yes)
        serves = (asks if options.serve is None else options.serve) and not options.store.startswith("memory:")
        study, file = _opened(lab, agents, options, console, stack)
        dashboard = stack.enter_context(DashboardProcess(options.store, lab.owner.id)) if serves else None
        team = f"{listed(default_titles()).capitalize()} experiment" if model is None else "The modeller experiments"
        _step(console, f"2. {team} on the training rows")
        follow_study(lab, study, console)
        address = "" if dashboard is None else dashboard.address()
        if (proposal := study.proposal) is None:
            say_nothing_is_proposed(study, file.name, console)
        while proposal is not None:
            _step(console, "3. The best experiment meets the test rows")
            _print_parts(proposal, console)
            seen = print_evidence(study, proposal, console)
            _print_votes(study, proposal, voters, console)
            if model is None and (options.yes or not (asks or address)):
                _approve(proposal, lab.owner.id, console)
            else:
                _review(proposal, lab.owner.id, seen, address, file, console, asks=asks)
            latest = study.proposal  # a request for changes in the dashboard leads to another one
            if latest is None or latest.id == proposal.id:
                _conclude(study, proposal, file, console)
                break
            proposal = latest
        _farewell(options, file, dashboard if address else None, console)


def _modeller(model: Endpoint) -> Agent:
    """Raises if the model's package or key is missing."""
    from ..llm import LLMAgent

    return LLMAgent(
        "modeller",
        role="executor",
        model=model.model,
        url=model.url,
        key=model.key,
        votes=False,
        tokens=TOKENS,
        seconds=ANSWER_SECONDS,
    )


def _step(console: Console, title: str) -> None:
    console.print(f"\n{title}", style="bold", soft_wrap=True)


def _opened(
    lab: Lab, agents: list[Agent], options: argparse.Namespace, console: Console, stack: ExitStack
) -> tuple[Study, Path]:
    """Open the study of a new copy of the notebook. If its run cannot start, no copy is left."""
    asked = StudyOptions(
        agents=tuple(agents), goal=GOAL, experiments=EXPERIMENTS, seconds=SECONDS, timeout=TIMEOUT, repeats=REPEATS
    )
    demo_screen = _DemoScreen(options, stack)
    driver = Driver(asked, demo_screen)
    file = new_notebook(options.seed)
    try:
        console.print(f"{file} is an ordinary notebook.", soft_wrap=True)
        console.print("Its linear regression predicts the prices of homes in California.")
        _step(console, f"1. The plan, as from: hexdag-lab improve {file}")
        with driver.plan(file_request(file, None, None), lab) as planned:
            warned = print_plan(planned.plan, planned.texts, agents)
            prepared = driver.prepare(lab, planned)
            study = driver.open_as(lab, planned.request, prepared, options.run_id)
    except BaseException:
        if not demo_screen.has_run:
            shutil.rmtree(file.parent)
        raise
    study.opening.wait()
    say_what_is_new(study, warned)
    return study, file


class _DemoScreen(DriverScreen):
    """Keeps the driver quiet, and sees to it that the run's studies end with the demo."""

    def __init__(self, options: argparse.Namespace, stack: ExitStack) -> None:
        self._options, self._stack = options, stack
        self.has_run = False

    def starting(self, step: str) -> AbstractContextManager[object]:
        return redirect_stdout(None)  # the remarks follow, without those of the plan

    def run_started(self, run: Run) -> None:
        self.has_run = True
        self._options.started = run.id
        self._stack.callback(_stop_studies, run)


def _stop_studies(run: Run) -> None:
    """After Ctrl-C, no agent would come back to an open study."""
    for study in run.studies:
        study.stop()


def _print_parts(proposal: ProposalHandle, console: Console) -> None:
    evidence = proposal.evidence
    if evidence is None or len(evidence.steps) < 2:
        return
    console.print("On the training rows, its parts add up:")
    for step in evidence.steps:
        idea = clean(summary_of(step).title, 200)
        console.print(f"  {step.by:<10}gains {step.gain or 0:>6,.0f}  {idea}", soft_wrap=True)


def _print_votes(study: Study, proposal: ProposalHandle, voters: list[Agent], console: Console) -> None:
    _step(console, "4. Three reviewers vote on the evidence, weighted by their trust")

    def have_voted(state: RunState) -> bool:
        current = state.proposals[proposal.id]
        return current.terminal or {voter.id for voter in voters} <= current.cast().keys()

    study.run.feed.until(have_voted).result()
    ballots = {ballot.voter: ballot for ballot in proposal.tally.ballots}
    for voter in voters:
        if (ballot := ballots.get(voter.id)) is not None:
            choice = (f"{ballot.choice:<9}", "green" if ballot.choice == "approve" else "red")
            line = Text.assemble(f"{voter.id:<14}{voter.trust:<5}", choice, clean(ballot.reason, 200))
            console.print(line, soft_wrap=True)
    if not proposal.terminal:
        approving = [voter for voter in voters if ballots[voter.id].choice == "approve"]
        yes, total = (sum(voter.trust for voter in group) for group in (approving, voters))
        console.print(f"{yes:.1f} of {total:.1f} approve, and two thirds are needed. The last word is a person's.")


def _approve(proposal: ProposalHandle, person: str, console: Console) -> None:
    """Approve in the person's place. Only for the built-in agents, whose code is part of this package."""
    if proposal.terminal:
        return
    _step(console, "5. You decide")
    console.print("There is no prompt this time, so the demo approves for you.")
    proposal.vote(person, "approve", "scripted by the demo", "rule")
    proposal.wait()


def _review(
    proposal: ProposalHandle, person: str, seen: str, address: str, file: Path, console: Console, *, asks: bool
) -> None:
    """Wait for the person's ballot, if there is a terminal or a dashboard to cast it."""
    if proposal.terminal:
        return
    _step(console, "5. You decide")
    if address:
        console.print("Review it in your browser, or answer here:" if asks else "Review it in your browser:")
        console.print(f"{address}&page=Review&proposal={proposal.id}", soft_wrap=True)
    if asks:
        _ask(proposal, person, seen, f"Approve and write it into {file.name}? [y/n] ")
    elif address:
        proposal.wait()


def _ask(proposal: ProposalHandle, person: str, seen: str, question: str) -> None:
    """Ask until the proposal is decided, here or in the browser, or the input ends."""
    termios.tcflush(sys.stdin, termios.TCIFLUSH)  # text from before the question is not an answer
    print(question, end="", flush=True)
    while not proposal.terminal:
        if not select.select([sys.stdin], [], [], FRAME)[0]:
            continue
        if not (line := sys.stdin.readline()):
            break
        word, _, reason = line.strip().partition(" ")
        if (choice := WORDS.get(word.lower().rstrip(".,:;!"))) in ("approve", "reject"):
            with suppress(AlreadyDecided):
                proposal.vote(person, choice, reason.strip(), "terminal", seen=seen)
            proposal.wait()
            return
        print(question, end="", flush=True)
    print()


def _conclude(study: Study, proposal: ProposalHandle, file: Path, console: Console) -> None:
    """Pull an approved change and show its cells, or say why the notebook stays as it is."""
    run = study.run
    if not proposal.terminal:
        console.print("The proposal waits for you. To approve it and pull it into the notebook:")
        for command in (f"vote {proposal.id} approve", f"attach {run.id}", f"pull {run.id} {file}"):
            console.print(f"  hexdag-lab {command}", soft_wrap=True)
        return
    if proposal.state is not ProposalState.APPLIED:
        console.print(f"Not approved: {clean(proposal.why, 400)}. {file} stays as it is.", soft_wrap=True)
        return
    run.wait()
    run.pull(file)
    _step(console, "6. The change is pulled into your file")
    cells = read_cells(file)
    approved = cells_in(run.dag.nodes[CELLS])
    for number in (number for number, text in study.cells.items() if text != approved[number]):
        console.print(f"Cell {number} of {file} is now:", soft_wrap=True)
        for line in cells[number].splitlines():
            console.print(f"    {line}".rstrip(), style="cyan", soft_wrap=True)


def _program(name: str) -> str:
    """How to start a program of this environment, which `make demo` does not activate."""
    ours = Path(sys.executable).with_name(name)
    if shutil.which(name) == str(ours) or not ours.exists():
        return name
    return shlex.quote(str(ours).removeprefix(f"{Path.cwd()}/"))


def _farewell(options: argparse.Namespace, file: Path, dashboard: DashboardProcess | None, console: Console) -> None:
    command = _program("hexdag-lab")
    console.print(f"\nTo try your own notebook: {command} improve notebook.ipynb", soft_wrap=True)
    if dashboard is None and not options.store.startswith("memory:"):
        console.print(f"To see this study in the dashboard: {command} serve", soft_wrap=True)
    if options.store != DEFAULT_STORE:
        console.print(f"Its lab is in {where(options.store)}; pass that to other commands as --store.", soft_wrap=True)
    original = write_notebook(file.with_name(ORIGINAL), options.seed)
    console.print('To do the same in JupyterLab, run this and press "Improve this notebook":')
    console.print(f"  {_program('jupyter-lab')} {original}", soft_wrap=True)
    if dashboard is not None:
        with suppress(KeyboardInterrupt):
            _offer(dashboard, console, stays=bool(options.serve))


def _offer(dashboard: DashboardProcess, console: Console, *, stays: bool) -> None:
    """Keep the dashboard until Ctrl-C if it `stays`, and else ask whether to open it."""
    address = f"{dashboard.address()}&page=Studies"
    if stays:
        console.print(f"The dashboard stays open until you press Ctrl-C: {address}", soft_wrap=True)
        threading.Event().wait()
    elif typed_answer("Open the dashboard, with all experiments and votes? [y/N] ").lower() in ("y", "yes"):
        console.print(f"The dashboard stays open until you press Enter: {address}", soft_wrap=True)
        dashboard.open_in_browser(address)
        sys.stdin.readline()
