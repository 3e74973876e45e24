"""The command `demo`: its options, its dashboard, and the question to the person."""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import select
import shutil
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from ...agents.model_config import EXAMPLE, Endpoint
from ...core.base.errors import AlreadyDecided
from ...core.dag.dag import Dag
from ...core.votes.policies.weights import Majority
from ...lab import Lab, ProposalHandle, Run
from ...lab.lab import DEFAULT_STORE, connection_of
from ...runtime.stores import where
from ..loading import load
from ..parser import POOL, Commands, screen

if TYPE_CHECKING:
    from ...demo.story import Story

QUESTION = "   Approve? [y/n] "


def add(commands: Commands) -> None:
    """Add it to the parser."""
    demo = commands.add("demo", _demo, "let two agents improve a pipeline on real data, and review their change")
    demo.add_argument("--yes", action="store_true", help="approve the recorded change without asking; never a model's")
    demo.add_argument("--seed", type=int, default=0, help="the seed for splitting the images; default: %(default)s")
    demo.add_argument("--pool", **POOL)
    demo.add_argument("--run-id", default=None, help="the id of the run; default: the next free run-N")
    demo.add_argument(
        "--serve",
        action=argparse.BooleanOptionalAction,
        default=None,
        help="start a dashboard, until you press Ctrl-C; default: only when the demo prompts you in a terminal",
    )
    demo.add_argument("--owner", default=None, help="your name; default: your login name")
    demo.add_argument(
        "--model", default=None, metavar="NAME", help=f"a language model in place of the recording, such as {EXAMPLE}"
    )
    demo.add_argument("--llm", default=None, metavar="URL", help="the OpenAI-compatible server that has the model")
    demo.add_argument("--llm-model", default="default", metavar="NAME", help="with --llm, the same as --model")
    demo.add_argument("--llm-key", default=None, metavar="VARIABLE", help="the environment variable with its key")


def _demo(options: argparse.Namespace) -> int:
    import sklearn  # noqa: F401  # a small installation lacks it, which is said before anything starts

    from ...demo import experimenters
    from ...demo.reviewers import reviewers
    from ...demo.story import Story

    if options.seed < 0:
        raise ValueError(f"--seed must be 0 or more, not {options.seed}")
    console, model, voters = screen(), _model(options), reviewers()
    agents = experimenters.recorded_agents() if model is None else experimenters.model_agents(model)
    console.print("hexdag-lab: agents propose, the holdout checks, you decide.")
    with (
        Lab(pool=options.pool, store=options.store, leader=True, owner=options.owner) as lab,
        contextlib.ExitStack() as stack,
    ):
        for voter in voters:
            lab.add_agent(voter)
        run, file = _start(lab, options)
        story = Story(console, run, file)
        story.baseline("in this process" if options.pool == "inline" else "on Dask")
        obstacle = connection_of(lab).cannot_confine().partition("; ")[0]  # without the fixes, which are for Python
        if obstacle and model is not None:
            story.say(f"{model.model} is not asked, because its code could not be confined here.", "yellow")
            model, agents = None, experimenters.recorded_agents()
        asks = sys.stdin.isatty() and console.is_terminal and (model is not None or not options.yes)
        serves = (asks if options.serve is None else options.serve) and not options.store.startswith("memory:")
        server = stack.enter_context(_dashboard(options.store, lab.owner.id)) if serves else None
        proposal = story.study(agents, model="" if model is None else model.model, obstacle=obstacle)
        address = "" if server is None else _address(server)
        if proposal is not None:
            story.evidence(proposal)
            story.votes(proposal, voters)
            scripted = model is None and (options.yes or not (asks or address))
            if scripted and not proposal.terminal:
                story.approve(proposal, lab.owner.id)
            elif not proposal.terminal:
                _review(story, proposal, lab.owner.id, address, asks=asks)
            story.outcome(proposal)
        _farewell(story, options, address)
        return 0


def _model(options: argparse.Namespace) -> Endpoint | None:
    if options.llm is not None:
        return Endpoint(options.model or options.llm_model, options.llm, options.llm_key)
    if options.model is not None and ":" not in options.model:
        raise ValueError(f"--model needs a provider, as in {EXAMPLE}, or a server: --llm URL")
    return None if options.model is None else Endpoint(options.model)


def _start(lab: Lab, options: argparse.Namespace) -> tuple[Run, Path]:
    """Run a new copy of the pipeline. If it cannot start, no copy is left."""
    from ...demo.project import new_pipeline

    file = new_pipeline()
    try:
        dag = load(str(file), Dag, "dag")
        run = lab.start(dag, inputs={"seed": options.seed}, run_id=options.run_id, policy=Majority())
    except BaseException:
        shutil.rmtree(file.parent)
        raise
    options.started = run.id
    return run, file


def _review(story: Story, proposal: ProposalHandle, person: str, address: str, *, asks: bool) -> None:
    """Show the change, and wait for the person's ballot if there is a terminal or a dashboard to cast it."""
    story.diff(proposal)
    if address:
        story.say("Review it in your browser, or answer here:" if asks else "Review it in your browser:")
        story.line(f"{address}&page=Review&proposal={proposal.id}")
    if asks:
        _ask(proposal, person)
    elif address:
        proposal.wait()


def _ask(proposal: ProposalHandle, person: str) -> None:
    """Ask until the proposal is decided, here or elsewhere, or the input ends."""
    import termios

    from ..follow import FRAME, WORDS

    termios.tcflush(sys.stdin, termios.TCIFLUSH)  # text from before the question is not an answer
    print(QUESTION, end="", flush=True)
    while not proposal.terminal:
        if not select.select([sys.stdin], [], [], FRAME)[0]:
            continue
        if not (line := sys.stdin.readline()):
            break
        word, _, reason = line.strip().partition(" ")
        if (choice := WORDS.get(word.lower().rstrip(".,:;!"))) is not None:
            with contextlib.suppress(AlreadyDecided):
                proposal.vote(person, choice, reason.strip(), "terminal")
            proposal.wait()
            return
        print(QUESTION, end="", flush=True)
    print()


def _farewell(story: Story, options: argparse.Namespace, address: str) -> None:
    if options.store != DEFAULT_STORE:
        story.say(f"Its lab is in {where(options.store)}; pass that to other commands as --store.")
    command = "hexdag-lab"
    if not shutil.which(command):  # `make demo` activates no environment
        command = str(Path(sys.executable).with_name(command)).removeprefix(f"{Path.cwd()}/")
    story.line(f"To start with your own data: {command} new my-project")
    if address:
        story.line(f"The dashboard stays open until you press {'Ctrl-C' if options.serve else 'Enter'}: {address}")
        with contextlib.suppress(KeyboardInterrupt):
            if options.serve:
                threading.Event().wait()
            else:
                sys.stdin.readline()


@contextlib.contextmanager
def _dashboard(store: str, agent: str) -> Iterator[subprocess.Popen[str]]:
    """Run `hexdag-lab serve` in another process. With `--json`, it also ends if this one is killed."""
    with subprocess.Popen(
        [sys.executable, "-m", "hexdag_lab", "serve", "--json", "--port", "0", "--agent", agent],
        env={**os.environ, "HEXDAG_STORE": store},  # everybody can read the arguments of a process
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,  # Ctrl-C is for the demo
    ) as server:
        try:
            yield server
        finally:
            server.kill()  # it holds nothing, and would report a gentler signal while it starts


def _address(server: subprocess.Popen[str]) -> str:
    """Wait for the dashboard's address. Empty if it could not start, which it has said itself."""
    assert server.stdout is not None
    line = server.stdout.readline()
    return str(*json.loads(line).values()) if line else ""
