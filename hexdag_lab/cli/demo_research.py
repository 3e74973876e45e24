"""`hexdag-lab demo research` from start to end: a graph at work, a proposal and its votes, and a prompt's verdict."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field

from rich.console import Console
from rich.text import Text

from hexdag_lab.agents.models.config import Endpoint
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.catalog import Catalog
from hexdag_lab.core.evidence.text import cost_of_pass, score_line, verdict_line
from hexdag_lab.core.machine.explain.title import title_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.model_calls import Models
from hexdag_lab.core.runs.run import RunStatus
from hexdag_lab.demo import recording, research, team
from hexdag_lab.demo.chat import check_model
from hexdag_lab.lab import Lab, Run
from hexdag_lab.support.judge_registry import has_judge
from hexdag_lab.views.model.wording import clean
from hexdag_lab.views.render import terminal
from hexdag_lab.views.render.terminal import VERDICT_STYLES, print_diff, say
from hexdag_lab.views.render.terminal_rows import row_heading, row_table
from hexdag_lab.views.session.dashboard_process import DashboardProcess

from .demo_ending import offer_dashboard, program, say_where_the_lab_is
from .demo_pager import DemoPager
from .demo_vote import UserVote, print_ballots
from .parser import screen

BUDGET = 2  #: dollars
ROW_TABLE_HEIGHT = 9
MAX_LINE_LENGTH = 400  #: of what a model has written


def run_demo(options: argparse.Namespace, model: Endpoint | None) -> None:
    """Take a new run through all steps. `model` replaces the recorded answers and the scripted agents."""
    console = screen()
    asks = sys.stdin.isatty() and console.is_terminal and not options.yes
    pager = DemoPager(console, waits=asks)
    agents = team.scripted_team() if model is None else team.live_team(model)
    with ExitStack() as stack:
        inputs = _model_inputs(model, stack)
        lab = stack.enter_context(_open_lab(options, model))
        for agent in agents:
            lab.add_agent(agent)
        dashboard = _start_dashboard(options, lab, stack)
        address = "" if dashboard is None else dashboard.address()
        run = lab.start(research.first_graph(), inputs, options.run_id, policy=team.POLICY, budget=BUDGET)
        options.continues = "start the demo again for a new run"  # its agents and its server end with this process
        address = address and f"{address}&page=Run&run={run.id}"
        _introduce(pager, address, model)
        waits_for_browser = bool(options.serve and address) and not options.yes
        user = UserVote(lab.owner.id, pager, address, asks, waits_for_browser)
        demo = ResearchDemo(run, pager, user, is_live=model is not None)
        demo.write_report()
        demo.edit_prompt()
        with pager.step():
            _say_what_is_next(options, console)
        if dashboard is not None and (asks or options.serve):
            with suppress(KeyboardInterrupt):
                offer_dashboard(dashboard, address, console, stays=bool(options.serve))


def _model_inputs(model: Endpoint | None, stack: ExitStack) -> dict[str, Endpoint]:
    if model is not None:
        check_model(model)
        return {"reader": model, "writer": model}
    server = stack.enter_context(recording.start_replay_server())
    return {"reader": Endpoint(recording.READER, server.url), "writer": Endpoint(recording.WRITER, server.url)}


def _open_lab(options: argparse.Namespace, model: Endpoint | None) -> Lab:
    prices = recording.PRICES if model is None else {}
    return Lab(
        pool=options.pool,
        store=options.store,
        leader=True,
        owner=options.owner,
        catalog=Catalog(research.advise),
        models=Models(prices=prices),
        rules=None,
    )


def _start_dashboard(options: argparse.Namespace, lab: Lab, stack: ExitStack) -> DashboardProcess | None:
    if options.serve is False or options.store.startswith("memory:"):
        return None
    dashboard = stack.enter_context(DashboardProcess(options.store, lab.owner.id))
    return dashboard if dashboard.address() else None


def _introduce(pager: DemoPager, address: str, model: Endpoint | None) -> None:
    with pager.step() as console:
        if address:
            console.print(f"Dashboard: {address}\n", soft_wrap=True)
        say(console, "What do a bank's customers want? A graph reads 300 messages of BANKING77.")
        if model is None:
            say(console, f"It replays recorded answers of {recording.READER} and {recording.WRITER}.")
            say(console, "The scout and the voters are scripted. The prices are examples: you pay nothing.")
        else:
            say(console, f"Nodes and agents ask {model.model}, about 600 times.")
            say(console, f"The budget of ${BUDGET} holds only if the model has a public price.")


def _say_what_is_next(options: argparse.Namespace, console: Console) -> None:
    console.print()
    if has_judge():
        command = program("hexdag-lab")
        console.print(f"To see a notebook checked and improved: {command} demo notebook", soft_wrap=True)
        console.print(f"To judge your own prompt or model: {command} check FILE", soft_wrap=True)
    say_where_the_lab_is(options.store, console, has_dashboard=False)


@dataclass
class ResearchDemo:
    """The steps of one run.

    Attributes:
        is_live: Whether the calls cost real money.
        shown: The ids of the scout's proposals that have been printed.
    """

    run: Run
    pager: DemoPager
    user: UserVote
    is_live: bool
    shown: set[str] = field(default_factory=set)

    def write_report(self) -> None:
        """Follow the run through the scout's proposal to its report."""
        self.pager.heading("A planner picks the urgent topics, and the research fans out")
        self._run_to_end()
        with self.pager.step("The report") as console:
            if not self.shown:
                say(console, "The scout has proposed nothing. The dashboard has its calls.")
            for line in self.run.result("report").splitlines():
                say(console, clean(line, MAX_LINE_LENGTH))

    def edit_prompt(self) -> None:
        """Define the intents in the prompt of `read`, and print the verdict."""
        before = len(self.run.versions)
        proposal = self.run.set_params("read", {"prompt": research.EDITED_PROMPT}, reason="define the intents")
        with self.pager.step("A scripted edit defines the intents in the prompt. Does it help?") as console:
            print_diff(console, self.run.state, self.run.state.proposals[proposal.id])
        self._follow(lambda state: state.proposals[proposal.id].terminal)
        if proposal.state is not ProposalState.APPLIED:
            say(console, f"The edit is not applied: {clean(proposal.why, MAX_LINE_LENGTH)}.")
            return
        self._run_to_end()
        self._print_verdict(before)

    def _run_to_end(self) -> None:
        while True:
            state = self._follow(lambda state: state.resting or self._next_proposal(state) is not None)
            proposal = self._next_proposal(state)
            if proposal is None:
                self.run.wait()  # raises if a node has failed
                return
            self.shown.add(proposal.id)
            self._print_proposal(state, proposal)
            self._decide(proposal)

    def _next_proposal(self, state: RunState) -> Proposal | None:
        """Return a new proposal of the scout, once the voters are done with it."""
        for proposal in state.proposals.values():
            is_new = proposal.by == team.SCOUT and proposal.id not in self.shown
            if is_new and (proposal.terminal or team.TRUST.keys() <= proposal.cast().keys()):
                return proposal
        return None

    def _follow(self, is_reached: Callable[[RunState], bool]) -> RunState:
        def is_reached_within_budget(state: RunState) -> bool:
            if is_reached(state):
                return True
            if self.is_live and state.status is RunStatus.PAUSED:
                raise HexdagError(f"the run is paused after {self.run.calls.totals}; try a cheaper --model")
            return False

        return self.pager.follow(self.run, is_reached_within_budget)

    def _print_proposal(self, state: RunState, proposal: Proposal) -> None:
        with self.pager.step() as console:
            console.print(terminal.wave_lines(state))
        with self.pager.step("The scout proposes a node, while the report waits") as console:
            say(console, clean(f"{title_of(state, proposal)}, because {proposal.reason}", MAX_LINE_LENGTH))
            print_diff(console, state, proposal)
        with self.pager.step("Votes count by trust") as console:
            approving = print_ballots(console, team.TRUST, proposal.cast())
            total = sum(team.TRUST.values())
            say(console, f"{approving:.1f} of {total:.1f} approve. It needs a majority, and your yes.")
            self.user.print_address()

    def _decide(self, proposal: Proposal) -> None:
        handle = self.run.proposal(proposal.id)
        self.user.decide(handle, str(proposal.seen), "Add this node?")  # even a live scout adds only our own code
        with self.pager.step() as console:
            if handle.state is ProposalState.APPLIED:
                say(console, f"The graph is at version {len(self.run.versions)}. Finished nodes keep their results.")
            else:
                say(console, f"The graph stays as it is: {clean(handle.why, MAX_LINE_LENGTH)}.")

    def _print_verdict(self, before: int) -> None:
        evidence = self.run.compare(before, len(self.run.versions)).evidence
        assert evidence is not None
        with self.pager.step() as console:
            console.print()
            say(console, Text(verdict_line(evidence), VERDICT_STYLES.get(evidence.verdict, "bold yellow")))
            say(console, Text(score_line(evidence), "dim"))
            say(console, cost_of_pass(evidence))
            if (changes := evidence.row_changes) is not None:
                say(console, row_heading(changes))
                for line in row_table(changes, console.width, ROW_TABLE_HEIGHT):
                    say(console, line)
            console.print(terminal.header(self.run.state))
