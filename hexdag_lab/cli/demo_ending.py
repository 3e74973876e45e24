"""What the demos leave behind: a run, the commands to try next, and the dashboard."""

from __future__ import annotations

import itertools
import shlex
import shutil
import sys
import threading
from pathlib import Path

from rich.console import Console

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.lab.lab import DEFAULT_STORE, Lab
from hexdag_lab.lab.run_index import checked_id
from hexdag_lab.runtime.stores import where
from hexdag_lab.views.session.dashboard_process import DashboardProcess

from .questions import is_yes, typed_answer


def free_run_id(lab: Lab, wanted: str | None) -> str:
    """Return the id of a demo's run. It is settled first, so that a taken one is refused before any work."""
    taken = {row.id for row in lab.runs()}
    if wanted is None:  # the lab itself would also count the run of a notebook's fix
        names = (f"run-{number}" for number in itertools.count(1))
        return next(name for name in names if name not in taken)
    if wanted in taken:
        raise Refused(f"run {wanted} already exists", rule="run-exists", fix="choose another --run-id")
    return checked_id(wanted)


def program(name: str) -> str:
    """Return how to start a program of this environment, which `make demo` does not activate."""
    ours = Path(sys.executable).with_name(name)
    if shutil.which(name) == str(ours) or not ours.exists():
        return name
    return shlex.quote(str(ours).removeprefix(f"{Path.cwd()}/"))


def say_where_the_lab_is(store: str, console: Console, *, has_dashboard: bool) -> None:
    """Say how to look at the demo's run later."""
    if store.startswith("memory:"):
        return  # it ends with this process
    if not has_dashboard:
        console.print(f"To see all this in the dashboard: {program('hexdag-lab')} serve", soft_wrap=True)
    if store == DEFAULT_STORE:
        console.print("Its lab stays in the folder .hexdag.")
    else:
        console.print(f"Its lab is in {where(store)}; pass that to other commands as --store.", soft_wrap=True)


def offer_dashboard(dashboard: DashboardProcess, address: str, console: Console, *, stays: bool) -> None:
    """Keep the dashboard until Ctrl-C if it `stays`, and else ask whether to open it."""
    if stays:
        console.print(f"The dashboard stays open until you press Ctrl-C: {address}", soft_wrap=True)
        threading.Event().wait()
    elif is_yes(typed_answer("Open the dashboard, with all results and votes? [y/N] ")):
        console.print(f"The dashboard stays open until you press Enter: {address}", soft_wrap=True)
        dashboard.open_in_browser(address)
        sys.stdin.readline()
