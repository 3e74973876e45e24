"""`hexdag-lab demo notebook` from start to end: a check, a fix, a study with reviewers, and the history."""

from __future__ import annotations

import argparse
import sys
from contextlib import ExitStack, suppress
from pathlib import Path

from rich.console import Console

from hexdag_lab.agents import Agent
from hexdag_lab.agents.models.config import Endpoint
from hexdag_lab.cli.demo_ending import free_run_id, offer_dashboard, program, say_where_the_lab_is
from hexdag_lab.cli.demo_pager import DemoPager
from hexdag_lab.cli.parser import screen
from hexdag_lab.demo.chat import ANSWER_SECONDS
from hexdag_lab.judge.cli.demo_project import ORIGINAL, new_notebook, write_notebook
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.text import history_lines
from hexdag_lab.lab import Lab
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.views.render.terminal import say
from hexdag_lab.views.session.dashboard_process import DashboardProcess

from .demo_check import check_and_fix
from .demo_study import DemoStudy

TOKENS = 300_000  #: the most that a language model may use


def run_demo(options: argparse.Namespace, model: Endpoint | None) -> None:
    """Take a new copy of the notebook through all steps. `model` replaces the built-in agents."""
    console = screen()
    is_watched = sys.stdin.isatty() and console.is_terminal
    pager = DemoPager(console, waits=is_watched and not options.yes)
    modeller = None if model is None else _modeller(model)
    with (
        Lab(pool=options.pool, store=options.store, leader=True, owner=options.owner, rules=None) as lab,
        ExitStack() as stack,
    ):
        options.run_id = free_run_id(lab, options.run_id)
        if model is not None and connection_of(lab).cannot_confine():
            say(console, f"{model.model} is not asked, because its code could not be confined here.")
            modeller = None
        file = new_notebook(options.seed)
        dashboard = None
        if check_and_fix(lab, file, pager, asks=is_watched and not options.yes):
            asks = is_watched and (modeller is not None or not options.yes)
            serves = (asks if options.serve is None else options.serve) and not options.store.startswith("memory:")
            study = DemoStudy.open(lab, file, modeller, pager, options, stack)
            if serves:
                dashboard = stack.enter_context(DashboardProcess(options.store, lab.owner.id))
            study.follow()
            address = "" if dashboard is None else dashboard.address()
            dashboard = dashboard if address else None
            # Only the built-in agents' code, which is part of this package, is approved without asking the user.
            is_scripted = modeller is None and (options.yes or not (asks or address))
            study.decide(address, asks=asks, is_scripted=is_scripted)
            _print_history(lab, file, pager)
        with pager.step():
            _say_what_is_next(options, file, console, has_dashboard=dashboard is not None)
        if dashboard is not None:
            with suppress(KeyboardInterrupt):
                offer_dashboard(dashboard, f"{dashboard.address()}&page=Studies", console, stays=bool(options.serve))


def _modeller(model: Endpoint) -> Agent:
    """Return the demo's model agent. Raises if the model's package or key is missing."""
    from hexdag_lab.agents.llm import LLMAgent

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


def _print_history(lab: Lab, file: Path, pager: DemoPager) -> None:
    with pager.step(f"7. Every version is kept (hexdag-lab history {file})") as console:
        for line in history_lines(file.name, list(open_history(lab, file)), width=console.width):
            console.print(line, soft_wrap=True)


def _say_what_is_next(options: argparse.Namespace, file: Path, console: Console, *, has_dashboard: bool) -> None:
    command = program("hexdag-lab")
    console.print(f"\nTo try your own notebook: {command} check notebook.ipynb", soft_wrap=True)
    say_where_the_lab_is(options.store, console, has_dashboard=has_dashboard)
    original = write_notebook(file.with_name(ORIGINAL), options.seed)
    console.print('To do the same in JupyterLab, run this and press "Check this notebook":')
    console.print(f"  {program('jupyter-lab')} {original}", soft_wrap=True)
