"""A demo's lab, and what it leaves behind: a run, the commands to try next, and the dashboard."""

from __future__ import annotations

import argparse
import itertools
import shlex
import shutil
import sys
import threading
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from rich.console import Console

from hexdag_lab.core.base.errors import HexdagError, LabInUse, Refused
from hexdag_lab.core.dag.catalog import Catalog
from hexdag_lab.core.runs.model_calls import Models
from hexdag_lab.lab import Run
from hexdag_lab.lab.lab import DEFAULT_STORE, Lab
from hexdag_lab.lab.run_index import checked_id
from hexdag_lab.runtime.stores import where
from hexdag_lab.views.session.dashboard_process import DashboardProcess

from .questions import is_yes, typed_answer

WORKERS = 2  #: one to kill, and one to take over
CANCEL_SECONDS = 5.0


def open_lab(options: argparse.Namespace, catalog: Catalog, prices: Mapping[str, tuple[int, int]]) -> Lab:
    """Return the lab of a demo that kills a worker."""
    try:
        return Lab(
            pool=options.pool,
            store=options.store,
            workers=WORKERS,
            leader=True,
            owner=options.owner,
            catalog=catalog,
            models=Models(prices=prices),
            rules=None,
        )
    except LabInUse:  # its own advice is for Python
        raise LabInUse("another process leads this lab; end it, or start the demo in another folder") from None


def cancel_unless_ended(run: Run) -> None:
    """Leave nothing to decide after Ctrl-C."""
    if not run.resting:
        with suppress(HexdagError, TimeoutError):
            Run.cancel(run, reason="the demo has ended").wait(CANCEL_SECONDS)


def free_run_id(lab: Lab, wanted: str | None, prefix: str = "run") -> str:
    """Return the id of a demo's run. It is settled first, so that a taken one is refused before any work."""
    taken = {row.id for row in lab.runs()}
    if wanted is None:  # the lab itself would also count the run of a notebook's fix
        names = (f"{prefix}-{number}" for number in itertools.count(1))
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
    if store == DEFAULT_STORE:
        console.print("Its lab stays in the folder .hexdag.")
    else:
        console.print(f"Its lab is in {where(store)}; pass that to other commands as --store.", soft_wrap=True)
    if not has_dashboard:
        console.print(f"To see all this in the dashboard: {program('hexdag-lab')} serve", soft_wrap=True)


def offer_dashboard(dashboard: DashboardProcess, address: str, console: Console, *, stays: bool) -> None:
    """Keep the dashboard until Ctrl-C if it `stays`, and else ask whether to open it."""
    if stays:
        console.print(f"The dashboard stays open until you press Ctrl-C: {address}", soft_wrap=True)
        threading.Event().wait()
    elif is_yes(typed_answer("Open the dashboard, with all results and votes? [y/N] ")):
        console.print(f"The dashboard stays open until you press Enter: {address}", soft_wrap=True)
        dashboard.open_in_browser(address)
        sys.stdin.readline()
