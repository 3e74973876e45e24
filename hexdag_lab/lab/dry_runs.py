"""Keeps a dry run from being opened as a real one, and the reverse."""

from __future__ import annotations

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.dry_run import DryRun
from hexdag_lab.worker.steps.dry_guards import is_loading_dry_run
from hexdag_lab.worker.steps.dry_listing import dry_scope, is_dry_child


def check_may_start_real_run() -> None:
    """Raise `Refused` if the caller is the code of a dry run. The workers of a real run would know nothing of that."""
    if is_loading_dry_run.is_set():
        fix = 'move that line below `if __name__ == "__main__":`'
        raise Refused("this file is loaded for a dry run, but starts a real run", rule="dry-run", fix=fix)
    if is_dry_child() or dry_scope() is not None:
        raise Refused("a dry run cannot start a real run", rule="dry-run", fix="give that run dry_run=True too")


def check_same_kind(state: RunState, wanted: DryRun | None, *, flag: str, new_run: str) -> None:
    """Raise `Refused` unless an existing run is what its caller takes it for.

    `flag` is how that caller asks for a dry run, and `new_run` says how it starts another run."""
    if state.queue is not None:
        fix = f"open it with lab.queue({state.run!r}), or {new_run}"
        raise Refused(f"{state.run} is a queue, and cannot become another kind of run", rule="queue", fix=fix)
    if state.dry_run == wanted:
        return
    if state.dry_run is None:
        text = f"run {state.run} is a real run, whose actions do run, and it cannot become a dry run"
        fix = f"for a dry run, {new_run}"
    elif wanted is None:
        text = f"run {state.run} is a dry run, and cannot become a real one"
        fix = f"add {flag} to continue it. For a real run, {new_run}"
    else:
        hosts = listed(list(state.dry_run.allow) or ["no host"])
        text = f"the dry run {state.run} allows {hosts}, and that cannot change"
        fix = f"for other hosts, {new_run}"
    raise Refused(text, rule="dry-run", fix=fix)
