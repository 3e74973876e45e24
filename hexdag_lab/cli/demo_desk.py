"""`hexdag-lab demo desk` from start to end: a plan, cases, a killed worker, a second message, a refund, and a fix."""

from __future__ import annotations

import argparse
import json
import sys
import tempfile
import warnings
from collections.abc import Hashable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path

import psutil
from rich.console import Console
from rich.text import Text

from hexdag_lab.agents.models.config import Endpoint
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.proposals.apply_proposal import missing_votes
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.studies.node_prompts import sentences_of
from hexdag_lab.demo import desk, desk_script
from hexdag_lab.demo.shop import Shop
from hexdag_lab.lab import Lab, ProposalHandle
from hexdag_lab.lab.queue import Queue
from hexdag_lab.lab.queues.waits import KnownCases
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from hexdag_lab.views.model.wording import clean
from hexdag_lab.views.render import terminal
from hexdag_lab.views.render.terminal import say
from hexdag_lab.views.render.terminal_calls import calls_card
from hexdag_lab.views.session.dashboard_process import DashboardProcess

from .demo_ending import cancel_unless_ended, free_run_id, offer_dashboard, open_lab, program, say_where_the_lab_is
from .demo_pager import DemoPager
from .demo_vote import UserVote, approve_for, print_ballots
from .parser import screen

BUDGET = 1  #: dollars
MAX_REASON_LENGTH = 200
BAD_CASE = "T5"
GOOD_CASE = "T1"
NOTE = f"Refund only within {desk.MAX_DAYS} days."
KILL_ROWS = 7  #: a heading and the waves, so that the pause comes before the kill


def run_demo(options: argparse.Namespace) -> None:
    """Take a new queue through all steps."""
    console = screen()
    asks = sys.stdin.isatty() and console.is_terminal and not options.yes
    pager = DemoPager(console, waits=asks)
    options.continues = "start the demo again for a new run"  # its server and its shop end with this process
    warnings.filterwarnings("ignore", "solve repeats a call")  # each demo has a shop of its own
    with ExitStack() as stack:
        server = stack.enter_context(ScriptedEndpoint(desk_script.answer))
        shop = _open_shop(stack)
        lab = stack.enter_context(open_lab(options, desk.CATALOG, desk_script.PRICES))
        run = _open_queue(lab, server, shop, options.run_id)
        stack.callback(_end_queue, run)
        serves = (asks if options.serve is None else options.serve) and not options.store.startswith("memory:")
        dashboard = stack.enter_context(DashboardProcess(options.store, lab.owner.id)) if serves else None

        demo = DeskDemo(run, pager, shop, server)
        demo.introduce()
        demo.show_plans()
        call = demo.show_work()
        demo.kill_worker(call, has_own_workers=options.pool == "dask")
        call = demo.write_again(call)
        # Only now is the address shown, so that no vote starts an action while its worker is killed.
        address = "" if dashboard is None else dashboard.address()
        address = address and f"{address}&page=Run&run={run.id}"
        waits_for_browser = bool(options.serve and address) and not options.yes
        user = UserVote(lab.owner.id, pager, address, asks, waits_for_browser)
        demo.decide(call, user)
        demo.show_books()
        lab.queue(run.id, tests=[desk.no_late_refund])  # with tests, agents could not have applied the plan alone
        demo.decide_fix(demo.ask_for_fix(), user.person)
        demo.show_next_case()

        with pager.step():
            _say_what_is_next(options.store, run, console, has_dashboard=bool(address))
        if dashboard is not None and address:
            with suppress(KeyboardInterrupt):
                offer_dashboard(dashboard, address, console, stays=bool(options.serve))


def _open_shop(stack: ExitStack) -> Shop:
    folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="hexdag-shop-"))
    ledger = Path(folder, "ledger.jsonl")
    ledger.touch()
    return Shop(str(ledger))


def _open_queue(lab: Lab, server: ScriptedEndpoint, shop: Shop, run_id: str | None) -> Queue:
    name = free_run_id(lab, run_id)
    for agent in desk.team():
        lab.add_agent(agent)
    inputs = {"model": Endpoint(desk_script.MODEL, server.url), "shop": shop}
    return lab.queue(name, Dag.of(desk.solve), inputs=inputs, policy=desk.POLICY, budget=BUDGET, group=desk.GROUP)


def _end_queue(run: Queue) -> None:
    """Finish or cancel the demo's queue. It does not end by itself, and after Ctrl-C its refund would stay open."""
    if desk_script.LATER_TICKETS.keys() <= run.cases.keys():
        with suppress(HexdagError):
            run.finish()
    cancel_unless_ended(run)


def _say_what_is_next(store: str, run: Queue, console: Console, *, has_dashboard: bool) -> None:
    command = program("hexdag-lab")
    console.print(f"\nThe code: {desk.__file__.removeprefix(f'{Path.cwd()}/')}", soft_wrap=True)
    if not store.startswith("memory:"):
        console.print(f"To read a case: {command} conversation {run.id} solve --item T4", soft_wrap=True)
    console.print(f"More demos: {command} demo incident or research", soft_wrap=True)
    say_where_the_lab_is(store, console, has_dashboard=has_dashboard)


@dataclass(frozen=True)
class DeskDemo:
    """The steps of one run. What they print is read from the run, the shop's ledger and the model's server."""

    run: Queue
    pager: DemoPager
    shop: Shop
    server: ScriptedEndpoint

    def introduce(self) -> None:
        """Say what is scripted."""
        with self.pager.step() as console:
            say(console, Text("A support desk: a queue of tickets, and an agent that can pay refunds", "bold"))
            say(console, "The tickets and the shop are invented. All agents and the model are scripted,")
            say(console, "and you pay nothing. The lab, its workers and the HTTP calls are real.")

    def show_plans(self) -> None:
        """Print each plan with its votes, once one is applied."""
        self.pager.heading("1. A planner proposes a graph, and votes count by trust")
        self.run.tell("planner", desk.GOAL, via="terminal")
        state = self.pager.follow(self.run, lambda state: state.version > 1 or state.resting)
        with self.pager.step() as console:
            for plan in state.proposals.values():
                if plan.by == "planner":
                    _print_plan(console, plan)
        self._raise_if_failed()

    def show_work(self) -> ProposalHandle:
        """Follow the agents until only one call is left, and return that."""
        self.pager.heading("2. Tickets arrive. One agent screens each, and another settles it")
        self.run.add(desk_script.with_customers(desk_script.TICKETS))
        self._follow_cases()
        with self.pager.step() as console:
            for ticket in desk_script.TICKETS:
                customer = desk_script.CUSTOMERS[ticket]
                work = self._tool_calls_of(ticket) or "dropped as spam"
                say(console, f"{ticket} {customer}  {self._last_speaker_of(ticket)}: {work}")
        return self._newest_call()

    def _newest_call(self) -> ProposalHandle:
        return [proposal for proposal in self.run.proposals.values() if proposal.kind == "tool_call"][-1]

    def _last_speaker_of(self, ticket: str) -> str | None:
        return [call.speaker for call in self.run.calls if call.item == ticket][-1]

    def _tool_calls_of(self, ticket: str) -> str:
        texts: list[str] = []
        for step in self.run.steps("solve", ticket):
            if step.kind == "tool":
                subject = step.arguments["order"] if not texts else ""
                amount = f"${step.arguments['amount']}" if "amount" in step.arguments else ""
                state = "" if step.state == "done" else f"({step.state})"
                texts.append(" ".join(filter(None, (step.name, subject, amount, state))))
        return " → ".join(texts)

    def kill_worker(self, call: ProposalHandle, *, has_own_workers: bool) -> None:
        """Kill the worker in which the call waits, and let the lab notice. No action is in flight."""
        self.pager.make_room(KILL_ROWS)
        self.pager.heading("3. A worker dies in the middle of a ticket")
        assert call.step is not None
        ticket = call.step.item
        worker = self._worker_process(call.step.arguments["order"]) if has_own_workers else None
        if worker is None or call.terminal:
            why = "it kills only workers of its own" if worker is None else "the refund is already decided"
            with self.pager.step() as console:
                say(console, f"The demo leaves this part out, because {why}.")
            return
        walker = queue_of(self.run.state).cases[ticket].walker
        worker.kill()
        self.pager.follow(self.run, lambda state: not walker or queue_of(state).cases[ticket].walker != walker)
        with self.pager.step() as console:
            say(console, f"The demo has killed the worker of {ticket}, the process {worker.pid}, with SIGKILL.")
            say(console, "The conversation and the open request are safe in the journal.")

    def _worker_process(self, order: str) -> psutil.Process | None:
        """Return the process that has written about an order last, if this one has started it."""
        pid = [entry.pid for entry in self.shop.entries() if entry.order == order][-1]
        return next((child for child in psutil.Process().children(recursive=True) if child.pid == pid), None)

    def write_again(self, call: ProposalHandle) -> ProposalHandle:
        """Add a second message of the call's customer, and return the request that shows it."""
        if call.terminal:
            return call
        assert call.step is not None
        ticket = call.step.item
        message = {"customer": desk_script.CUSTOMERS[ticket], "text": desk_script.SECOND_MESSAGE}
        self.run.add({f"{ticket}b": message})
        self._follow_cases()
        return self._newest_call()

    def _print_replay(self, console: Console, ticket: str) -> None:
        replayed = [step for step in self.run.steps("solve", ticket) if step.replayed]
        if not replayed:
            return
        answers = counted(sum(step.kind == "model" for step in replayed), "answer")
        tools = " and ".join(step.name for step in replayed if step.kind == "tool" and step.state == "done")
        say(console, f"Another worker starts the clerk of {ticket} again, from its first line.")
        say(console, f"The journal replays {answers} of the model, {tools}.")

    def _follow_cases(self) -> RunState:
        state = self.pager.follow(self.run, KnownCases(self.run.state).stand_still)
        self._raise_if_failed()
        return state

    def decide(self, call: ProposalHandle, user: UserVote) -> None:
        """Get the user's vote on the call, and follow its case to the end."""
        state = self.run.state
        record = state.proposals[call.id]
        assert call.step is not None
        ticket = call.step.item
        customer = desk_script.CUSTOMERS[ticket]
        title = f"4. A refund above ${desk.REFUND_LIMIT} needs your yes"
        if call.messages:
            title += f", and meanwhile {customer} has written again"
        with self.pager.step(title) as console:
            if call.messages:
                say(console, "Its card has what triage found (no spam), the ticket, and the new message.")
            console.print(calls_card(state, [record], min(console.width, terminal.WIDEST_CARD), user.person))
            if call.earlier_run:
                say(console, "That was an earlier demo, with a shop of its own.")
            user.print_address()
        user.decide(call, str(record.seen), "Pay this refund?")
        self._run_to_end()
        answer = self.run.result("solve")[ticket]
        with self.pager.step() as console:
            self._print_replay(console, ticket)
            if call.state is ProposalState.REJECTED:
                (refund,) = (step for step in self.run.steps("solve", ticket) if step.state == "rejected")
                say(console, f"The clerk reads: {clean(str(refund.error), MAX_REASON_LENGTH)}")
            say(console, f'The clerk to {customer}: "{answer}"')

    def _run_to_end(self) -> None:
        state = self._follow_cases()
        # After a vote from another terminal, the kill can hit the refund. The lab then asks whether it was done.
        for question in state.open_questions():
            with self.pager.step() as console:
                self._print_ledger(console)
                console.print(terminal.question(state, question.id, state.at))
        self.run.wait()

    def _raise_if_failed(self) -> None:
        if self.run.resting:
            self.run.wait()
        for case in self.run.cases.values():
            if case.state == "failed":
                raise HexdagError(f"the ticket {case.key} has failed: {case.error}")

    def show_books(self) -> None:
        """Print what the shop and the model's server have seen. Neither asks the lab."""
        writes = [(entry.order, entry.action) for entry in self.shop.entries()]
        requests = [json.dumps(request.body) for request in self.server.asked]
        with self.pager.step("5. Was anything done twice? The other side has kept count") as console:
            self._print_ledger(console)
            _print_count(console, "The shop's ledger", writes, "write")
            _print_count(console, "The model server's bill", requests, "request")
            say(console, f"The lab's own count, at example prices: {self.run.calls.totals}")

    def ask_for_fix(self) -> ProposalHandle:
        """Rate two cases in the user's place, and return the planner's proposal."""
        self.run.rate(GOOD_CASE, "good", via="rule")
        self.run.rate(BAD_CASE, "bad", NOTE, expect={"refund": None}, via="rule")
        with self.pager.step("6. One refund was a mistake, and the planner proposes a fix") as console:
            say(console, f'{BAD_CASE}: "{desk_script.TICKETS[BAD_CASE]}"')
            say(console, f'The demo rates {GOOD_CASE} as good, and {BAD_CASE} as bad: "{NOTE}"')
        fix = self.run.tell("planner", "Fix the bad cases", via="terminal").wait()
        if not isinstance(fix, ProposalHandle):
            raise HexdagError(f"the planner has proposed nothing: {fix}")
        return fix

    def decide_fix(self, fix: ProposalHandle, person: str) -> None:
        """Test the fix on the past cases, and approve it in the user's place. Scripts expect only one question."""
        writes_before = len(self.shop.entries())
        test = fix.test().wait()
        new_writes = counted(len(self.shop.entries()) - writes_before, "write")
        state = self.pager.follow(self.run, lambda state: fix.terminal or not missing_votes(state.proposals[fix.id]))
        record = state.proposals[fix.id]
        new_prompt = sentences_of(record.changeset.new_specs["solve"])["PROMPT"]
        with self.pager.step("7. The fix is tested on past tickets, and then voted on") as console:
            say(console, Text(f"- {desk.PROMPT}", "red"))
            say(console, Text(f"+ {new_prompt}", "green"))
            say(console, f"Fixed: {_list_cases(test.fixed)}. Broken: {_list_cases(test.broken)}.")
            say(console, f"Whether it helps in general, judging by so few tickets: {test.verdict}.")
            say(console, f"The test was a dry run: the shop has seen {new_writes}.")
            print_ballots(console, desk.TRUST, record.cast())
            if not fix.terminal:
                approve_for(person, fix, console)

    def show_next_case(self) -> None:
        """Show what the fix means for a ticket like the bad one."""
        (ticket,) = self.run.add(desk_script.with_customers(desk_script.LATER_TICKETS))
        self._follow_cases()
        case = self.run.cases[ticket]
        answer = case.results["solve"]
        with self.pager.step(f"8. The next ticket gets version {case.version}, and no old one runs again") as console:
            say(console, f'{ticket}: "{desk.text_of(case.value)}"')
            say(console, f'{self._tool_calls_of(ticket)}: "{answer}"')

    def _print_ledger(self, console: Console) -> None:
        entries = self.shop.entries()
        for order in sorted({entry.order for entry in entries}):
            writes = [f"{entry.action} {entry.detail}" for entry in entries if entry.order == order]
            say(console, f"{order}  {', '.join(write.strip() for write in writes)}")


def _print_plan(console: Console, plan: Proposal) -> None:
    waves = Dag.of(desk.solve).apply(plan.changeset).waves
    graph = " → ".join(", ".join(wave) for wave in waves)
    say(console, f"{plan.by} {'revises' if plan.in_reply_to else 'proposes'}: {graph} ({plan.reason})")
    for request in plan.requests:
        say(console, Text(f"{request.by} asks for changes: {request.text}", "yellow"))
    if plan.state is ProposalState.APPLIED:
        approving = print_ballots(console, desk.TRUST, plan.cast())
        total = sum(desk.TRUST.values())
        say(console, f"{approving:.1f} of {total:.1f} approve, so this plan runs as version {plan.version}.")


def _list_cases(keys: Sequence[str]) -> str:
    return " and ".join(keys) or "none"


def _print_count(console: Console, title: str, records: Sequence[Hashable], noun: str) -> None:
    repeats = len(records) - len(set(records))
    line = f"{title}: {counted(len(records), noun)}, {repeats} repeated"
    say(console, Text(line, "bold red" if repeats else "bold green"))
