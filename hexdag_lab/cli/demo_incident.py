"""`hexdag-lab demo`: a team investigates an outage, a person settles its dispute, and an analyst answers."""

from __future__ import annotations

import argparse
import json
import sys
import tempfile
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path

import psutil
from rich.console import Console
from rich.text import Text

from hexdag_lab.agents import HumanAgent
from hexdag_lab.agents.models.config import Endpoint
from hexdag_lab.core.base.errors import GoalNotMet, HexdagError
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.machine.events import GoalChecked
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.demo import incident, outage
from hexdag_lab.lab import Run
from hexdag_lab.lab.connection.paths import login
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from hexdag_lab.views.model import models
from hexdag_lab.views.model.wording import clean
from hexdag_lab.views.render.terminal import say
from hexdag_lab.views.session.dashboard_process import DashboardProcess

from .demo_answer import AGENTS, show_answer
from .demo_ending import cancel_unless_ended, free_run_id, offer_dashboard, open_lab, program, say_where_the_lab_is
from .demo_pager import DemoPager
from .demo_vote import UserVote, print_ballots
from .parser import screen

BUDGET = 1  #: dollars
MAX_REASON_LENGTH = 200
SLOW_NODE = f"{outage.SLOW_SERVICE}_diagnose"


def run_demo(options: argparse.Namespace) -> None:
    """Take a new run through all steps."""
    console = screen()
    asks = sys.stdin.isatty() and console.is_terminal and not options.yes
    pager = DemoPager(console, waits=asks)
    options.continues = "start the demo again for a new run"  # its agents and its server end with this process
    if (options.owner or login()) in (*incident.TRUST, "planner", "writer", *AGENTS):
        options.owner = "you"  # or that agent would take the person's seat
    with ExitStack() as stack:
        server = stack.enter_context(ScriptedEndpoint(outage.answer))
        monitoring = outage.Monitoring(stack.enter_context(tempfile.TemporaryDirectory(prefix="hexdag-outage-")))
        lab = stack.enter_context(open_lab(options, incident.CATALOG, outage.PRICES))
        model = Endpoint(outage.MODEL, server.url)
        for agent in (HumanAgent(lab.owner.id), *incident.team(model)):
            lab.add_agent(agent)
        run = lab.start(
            inputs={"model": model, "monitoring": monitoring},
            run_id=free_run_id(lab, options.run_id),
            goal=incident.GOAL,
            done_when=incident.gives_evidence,
            policy=incident.POLICY,
            budget=BUDGET,
        )
        stack.callback(monitoring.let_answer)  # or a thread would go on waiting after Ctrl-C
        stack.callback(cancel_unless_ended, run)
        serves = (asks if options.serve is None else options.serve) and not options.store.startswith("memory:")
        dashboard = stack.enter_context(DashboardProcess(options.store, lab.owner.id)) if serves else None

        demo = IncidentDemo(run, pager, monitoring, server)
        demo.introduce()
        demo.show_plan()
        demo.show_specialists()
        address = "" if dashboard is None else dashboard.address()
        address = address and f"{address}&page=Run&run={run.id}"
        waits_for_browser = bool(options.serve and address) and not options.yes
        demo.settle_clash(UserVote(lab.owner.id, pager, address, asks, waits_for_browser))
        demo.kill_worker(has_own_workers=options.pool == "dask")
        demo.show_goal()
        show_answer(lab, pager, stack)

        with pager.step():
            _say_what_is_next(options.store, console)
        if dashboard is not None and address:
            with suppress(KeyboardInterrupt):
                offer_dashboard(dashboard, address, console, stays=bool(options.serve))


def _say_what_is_next(store: str, console: Console) -> None:
    console.print(f"\nThe code: {incident.__file__.removeprefix(f'{Path.cwd()}/')}", soft_wrap=True)
    console.print(f"More demos: {program('hexdag-lab')} demo desk or research", soft_wrap=True)
    say_where_the_lab_is(store, console, has_dashboard=False)


@dataclass(frozen=True)
class IncidentDemo:
    """The steps of one run. What they print is read from the run, and from the model's server."""

    run: Run
    pager: DemoPager
    monitoring: outage.Monitoring
    server: ScriptedEndpoint

    def introduce(self) -> None:
        """Say what is scripted."""
        with self.pager.step() as console:
            say(console, Text(f"An incident: {outage.ALERT}, and a team investigates", "bold"))
            say(console, "The outage is invented. All agents and the model are scripted, and you pay")
            say(console, "nothing. The lab, its workers, the votes and the HTTP calls are real.")

    def show_plan(self) -> None:
        self.pager.heading("1. A planner turns the goal into a graph")
        state = self._follow(lambda state: state.version > 1)
        with self.pager.step() as console:
            say(console, f'The goal is "{incident.GOAL}".')
            say(console, " → ".join(", ".join(wave) for wave in state.versions[1].dag.waves))

    def show_specialists(self) -> None:
        """Follow the run until the clash has its votes, and print what has grown by then."""
        self.pager.heading("2. Three specialists propose at once, and votes count by trust")
        state = self._follow(lambda state: len(_rivals(state)) == len(incident.REMEDIES))
        with self.pager.step() as console:
            for version in state.versions[2:]:
                _print_passed(console, state.proposals[version.proposal or ""])
            for number, rows in enumerate(models.waves(state), 1):
                say(console, "  ".join([f"wave {number}", *(f"{row.mark} {row.name}" for row in rows)]))

    def settle_clash(self, user: UserVote) -> None:
        """Let the user decide between the rivals. After a yes to the first, nobody is asked about the second."""
        rivals = _rivals(self.run.state)
        with self.pager.step("3. Two proposals clash, and the agents are split, so you decide") as console:
            for rival in rivals:
                say(console, f"{rival.by} wants to set remedy to: {incident.REMEDIES[rival.by]}")
                approving = print_ballots(console, incident.TRUST, rival.cast())
                say(console, f"{approving:.1f} of {_total_weight(rival):.1f} say yes, and your vote has 1.0.\n")
            user.print_address()
        for rival in rivals:
            user.decide(self.run.proposal(rival.id), str(rival.seen), f"{rival.title}, as the {rival.by} proposes?")
        state = self._follow(lambda state: not state.open and not state.holds)
        with self.pager.step() as console:
            for rival in rivals:
                _print_outcome(console, state, state.proposals[rival.id])

    def kill_worker(self, *, has_own_workers: bool) -> None:
        """Kill the worker that waits for the database, and let the database answer its successor."""
        self.pager.heading("4. A worker dies in the middle of a diagnosis")
        self._follow(lambda _: self.monitoring.has_caller())
        caller = self.monitoring.wait_for_caller()
        children = psutil.Process().children(recursive=True) if has_own_workers else []
        worker = next((child for child in children if child.pid == caller), None)
        if worker is not None:
            worker.kill()
        self.monitoring.let_answer()
        self._follow(lambda state: state.nodes[SLOW_NODE].state == "SUCCEEDED")
        with self.pager.step() as console:
            if worker is None:
                say(console, "The demo leaves this part out, because it kills only workers of its own.")
                return
            replayed = sum(call.replayed for call in self.run.nodes[SLOW_NODE].calls)
            say(console, f"The demo has killed the worker of {SLOW_NODE}, the process {worker.pid}.")
            say(console, f"Another worker has taken over, and replayed {counted(replayed, 'answer')} of the model.")

    def show_goal(self) -> None:
        self.pager.heading("5. A check finds a fault in the report, and the team repairs it")
        state = self.pager.follow(self.run, lambda state: state.resting)
        with suppress(GoalNotMet):  # the last check is shown below
            self.run.wait()
        report = self.run.result(incident.REPORT)
        requests = [json.dumps(request.body) for request in self.server.asked]
        *earlier, last = (event.check for event in self.run.events() if isinstance(event, GoalChecked))
        with self.pager.step() as console:
            for check in earlier:
                say(console, Text(f"The goal is {check}.", "yellow"))
                _print_passed(console, state.proposals[state.versions[check.version].proposal or ""])
            say(console, Text(f"The goal is {last}.", "bold green" if last.met else "yellow"))
            say(console, f'"{report}"')
            repeats = len(requests) - len(set(requests))
            say(console, f"The model's server has seen {counted(len(requests), 'request')}, {repeats} repeated.")

    def _follow(self, is_reached: Callable[[RunState], bool]) -> RunState:
        state = self.pager.follow(self.run, lambda state: is_reached(state) or state.resting)
        if not is_reached(state):
            self.run.wait()  # raises if a node has failed
            raise HexdagError("the run has left the demo's script, and has ended; start the demo again")
        return state


def _rivals(state: RunState) -> list[Proposal]:
    """Return the proposals for a remedy, once the agents have voted on them."""
    changes = (proposal for proposal in state.proposals.values() if proposal.by in incident.REMEDIES)
    remedies = (proposal for proposal in changes if "remedy" in proposal.changeset.new_specs)
    voted = (proposal for proposal in remedies if proposal.terminal or _has_all_agents_votes(proposal))
    return sorted(voted, key=lambda proposal: list(incident.REMEDIES).index(proposal.by))


def _has_all_agents_votes(proposal: Proposal) -> bool:
    return incident.TRUST.keys() - {proposal.by} <= proposal.cast().keys()


def _total_weight(proposal: Proposal) -> float:
    """Return the weight of the person, and of all agents but the proposer."""
    return 1 + sum(trust for name, trust in incident.TRUST.items() if name != proposal.by)


def _print_passed(console: Console, proposal: Proposal) -> None:
    ballots = proposal.cast()
    approving = sum(incident.TRUST.get(name, 1) for name, ballot in ballots.items() if ballot.choice == "approve")
    votes = f"{approving:.1f} of {_total_weight(proposal):.1f} say yes"
    say(console, f"v{proposal.version} {proposal.by}: {clean(proposal.title, MAX_REASON_LENGTH)} ({votes})")


def _print_outcome(console: Console, state: RunState, rival: Proposal) -> None:
    if rival.state is ProposalState.APPLIED:
        say(console, f'"{rival.title}" is version {rival.version}.')
    elif rival.state is ProposalState.CONFLICTED:
        say(console, f'"{rival.title}" now conflicts, so the {rival.by} is asked again:')
    else:
        say(console, f'"{rival.title}" is {rival.state.lower()}.')
    for revision in state.proposals.values():
        if revision.in_reply_to == rival.id and revision.version:
            _print_passed(console, revision)
