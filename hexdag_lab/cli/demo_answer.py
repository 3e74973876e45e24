"""The end of `hexdag-lab demo`: a reviewer checks two answers, and new data and a decision move them."""

from __future__ import annotations

from contextlib import ExitStack
from difflib import ndiff

from rich.console import Console
from rich.text import Text

from hexdag_lab.agents import Agent
from hexdag_lab.agents.models.config import MissingExtra, check_extra
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.tasks import task
from hexdag_lab.core.machine.proposals.vote_checks import checks_of
from hexdag_lab.demo import incident, revenue
from hexdag_lab.lab import Lab
from hexdag_lab.lab.proposal import ProposalHandle
from hexdag_lab.lab.run import Run
from hexdag_lab.views.render.terminal import diff, say
from hexdag_lab.worker.sandbox.confine import obstacle

from .demo_ending import cancel_unless_ended, free_run_id
from .demo_pager import DemoPager

AGENTS = ("analyst", "reviewer")
ASSUMPTION, OPTION = "unpaid", "left out"


def show_answer(lab: Lab, pager: DemoPager, stack: ExitStack) -> None:
    """Ask two questions in a run of their own, fork it, and decide. What is printed is read from the runs."""
    pager.heading("6. An analyst answers with code, and a reviewer checks it")
    if reason := _why_impossible():
        with pager.step() as console:
            say(console, f"The demo leaves this part out, because {reason}.")
        return
    from hexdag_lab.agents.llm import LLMAgent  # needs the extra

    server = stack.enter_context(revenue.start_server())
    for name in incident.TRUST:  # their scripts would approve any answer, so agents without a vote replace them
        lab.add_agent(Agent(name))
    lab.add_agent(LLMAgent("analyst", model="analyst", url=server.url, python=True))
    lab.add_agent(LLMAgent("reviewer", model="reviewer", url=server.url, verifies=True))
    questions = Dag.of(*(task("analyst", text, name=name) for name, text in revenue.QUESTIONS.items()))
    march = lab.start(questions, revenue.MARCH, free_run_id(lab, None, "march"), policy="solo")
    stack.callback(cancel_unless_ended, march)
    with pager.step() as console:
        say(console, "The tables are invented, and both models are scripted. The sandbox is real.")
    pager.follow(march, lambda state: state.resting)
    march.wait()  # raises if a task has failed
    for node in revenue.QUESTIONS:
        for proposal in march.proposals.values():
            if proposal.proposed_answer is not None and proposal.proposed_answer.node == node:
                with pager.step() as console:
                    _print_answer(console, march, proposal)

    april = march.fork(inputs=revenue.APRIL, run_id=free_run_id(lab, None, "april"))
    stack.callback(cancel_unless_ended, april)
    april.wait()
    with pager.step("7. The approved code runs on new data, without a model") as console:
        for month, run in {"March": march, "April": april}.items():
            results = ", ".join(f"{node} {run.result(node):,}" for node in revenue.QUESTIONS)
            say(console, f"{month}: {results}, after {counted(_paid_calls(run), 'model call')}.")
    _show_decision(march, pager)


def _show_decision(run: Run, pager: DemoPager) -> None:
    assumption = run.assumptions("revenue")[ASSUMPTION]
    before, calls_before = run.wait(), _paid_calls(run)
    run.decide(ASSUMPTION, OPTION)
    after = run.wait()
    with pager.step("8. One decision moves both answers, without a model") as console:
        say(
            console,
            f'Both answers for March rest on an assumption: {assumption.question} So far, "{assumption.option}".',
        )
        say(console, f'The demo decides for you, with run.decide("{ASSUMPTION}", "{OPTION}").')
        for node in revenue.QUESTIONS:
            say(console, Text(f"{node} moves from {before[node]:,} to {after[node]:,}.", "green"))
        say(console, f"That took {counted(_paid_calls(run) - calls_before, 'model call')}.")


def _paid_calls(run: Run) -> int:
    return sum(not call.replayed for call in run.calls)


def _why_impossible() -> str:
    if reason := obstacle():
        return reason.rpartition("; ")[0]  # its advice is for Python
    try:
        check_extra()
    except MissingExtra as error:
        return str(error)
    return ""


def _print_answer(console: Console, run: Run, proposal: ProposalHandle) -> None:
    answer = proposal.proposed_answer
    assert answer is not None
    earlier = answer.earlier or answer
    if earlier is answer:
        say(console, f'\nThe question about March is "{answer.question}"')
        say(console, f"Answer {answer.number} returns {answer.result:,}:")
    else:
        say(console, f"\nAnswer {answer.number} returns {answer.result:,} in place of {earlier.result:,}:")
    console.print(diff(ndiff(_function_lines(earlier.source), _function_lines(answer.source)), None), soft_wrap=True)
    say(console, f'{proposal.by}: "{answer.words}"')
    for check in checks_of(run.state, run.state.proposals[proposal.id], "reviewer"):
        say(console, f"{check.voter} checks it on the data with code of its own: {check.error or check.printed}.")
    for ballot in answer.review.objections:
        say(console, Text(f'{ballot.voter} sends it back: "{ballot.reason}"', "yellow"))
    for voter in answer.review.approvers:
        say(console, Text(f"{voter} approves, and the code is version {proposal.version} of the graph.", "green"))


def _function_lines(source: str) -> list[str]:
    """Return the lines of an answer's function, without the imports and definitions above it."""
    return source[source.index("def ") :].splitlines()
