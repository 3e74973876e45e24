"""The end of `hexdag-lab demo`: a reviewer sends an answer back, and the corrected code then runs on new data."""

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
from hexdag_lab.demo import incident, revenue
from hexdag_lab.lab import Lab
from hexdag_lab.lab.proposal import ProposalHandle
from hexdag_lab.views.render.terminal import diff, say
from hexdag_lab.worker.sandbox.confine import obstacle

from .demo_ending import cancel_unless_ended, free_run_id
from .demo_pager import DemoPager

AGENTS = ("analyst", "reviewer")
NODE = "revenue"


def show_answer(lab: Lab, pager: DemoPager, stack: ExitStack) -> None:
    """Ask a question in a run of its own, and fork that with new tables. What is printed is read from both runs."""
    pager.heading("6. An analyst answers with code, and a reviewer sends it back")
    if reason := _why_impossible():
        with pager.step() as console:
            say(console, f"The demo leaves this part out, because {reason}.")
        return
    from hexdag_lab.agents.llm import LLMAgent  # needs the extra

    server = stack.enter_context(revenue.start_server())
    for name in incident.TRUST:  # their scripts would approve any answer, so agents without a vote replace them
        lab.add_agent(Agent(name))
    for name in AGENTS:
        lab.add_agent(LLMAgent(name, model=name, url=server.url, python=name == "analyst"))
    question = Dag.of(task("analyst", revenue.QUESTION, name=NODE))
    march = lab.start(question, revenue.MARCH, free_run_id(lab, None, "march"))
    stack.callback(cancel_unless_ended, march)
    with pager.step() as console:
        say(console, "The tables are invented, and both models are scripted. The sandbox is real.")
        say(console, f'The question about March is "{revenue.QUESTION}"')
    pager.follow(march, lambda state: state.resting)
    march.wait()  # raises if the task has failed
    for proposal in march.proposals.values():
        with pager.step() as console:
            _print_answer(console, proposal)

    april = march.fork(inputs=revenue.APRIL, run_id=free_run_id(lab, None, "april"))
    stack.callback(cancel_unless_ended, april)
    april.wait()
    with pager.step("7. The approved code runs on new data, without a model") as console:
        for month, run in {"March": march, "April": april}.items():
            calls = sum(not call.replayed for call in run.calls)
            say(console, f"{month}: the result is {run.result(NODE):,}, after {counted(calls, 'model call')}.")


def _why_impossible() -> str:
    if reason := obstacle():
        return reason.rpartition("; ")[0]  # its advice is for Python
    try:
        check_extra()
    except MissingExtra as error:
        return str(error)
    return ""


def _print_answer(console: Console, proposal: ProposalHandle) -> None:
    answer = proposal.proposed_answer
    assert answer is not None
    earlier = answer.earlier or answer
    change = "" if earlier is answer else f" in place of {earlier.result:,}"
    say(console, f"\nAnswer {answer.number} returns {answer.result:,}{change}:")
    console.print(diff(ndiff(earlier.source.splitlines(), answer.source.splitlines()), None), soft_wrap=True)
    say(console, f'{proposal.by}: "{answer.words}"')
    for ballot in answer.review.objections:
        say(console, Text(f'{ballot.voter} sends it back: "{ballot.reason}"', "yellow"))
    for voter in answer.review.approvers:
        say(console, Text(f"{voter} approves, and the code is version {proposal.version} of the graph.", "green"))
