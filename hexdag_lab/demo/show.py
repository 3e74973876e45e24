"""The end of the demo on a terminal: who changed what, and how good the search was beside a static grid."""

from __future__ import annotations

from rich.console import Console
from rich.table import Table

from ..core.runs.run import RunStatus
from ..lab import Run
from ..views.render import terminal
from . import digits
from .search import outcome, scores


def finish(run: Run, console: Console, seed: int, seconds: float) -> None:
    """Print the final tables: the versions with their authors and reasons, and the accuracy against a static grid."""
    console.print(terminal.versions(run.view.state, console.width))
    if run.view.status is not RunStatus.SUCCEEDED:
        console.print(f"the run is {run.view.status}")
        return
    found = outcome(run.view.results())
    console.print("the static grid runs for comparison …", style="dim")
    static = digits.static_result(seed)
    table = Table(title=f"digits, seed {seed}: accuracy on {digits.TEST} held-out images", title_justify="left")
    for column in ("search", "fits", "accuracy"):
        table.add_column(column, justify="left" if column == "search" else "right")
    table.add_row("static 5 x 5 grid, its best fit", str(static["fits"]), f"{static['accuracy']:.4f}")
    table.add_row("the same grid, its top three averaged", str(static["fits"]), f"{static['ensemble']:.4f}")
    table.add_row("this run: changed while it ran", str(found.fits), f"{found.accuracy:.4f}", style="bold")
    console.print(table)
    fewer = static["fits"] - found.fits
    if fewer:
        console.print(f"this run used {abs(fewer)} fits {'fewer' if fewer > 0 else 'more'} than the grid")
    mine = digits.reached(scores(run.events(), run.view.results()), static["score"])
    ours = "did not reach it" if mine is None else f"had it after {mine}"
    told = f"best score of the grid: {static['score']:.4f} after {static['reached']} fits; this run {ours}"
    console.print(told)
    for agent, usage in sorted(run.view.state.calls.items()):
        console.print(f"{agent}: {usage}, {usage.last.model if usage.last else ''}")
    made = len(run.proposals)
    console.print(f"{len(run.versions)} versions, {made} proposals, {seconds:.1f} s")
