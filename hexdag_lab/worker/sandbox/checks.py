"""Runs a voter's code on the inputs and the result of a proposed answer. See `core.machine.trials.checks`."""

from __future__ import annotations

from typing import Any

from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.runs.files import Files, LabLocation
from hexdag_lab.serialization import stored
from hexdag_lab.worker.context import context
from hexdag_lab.worker.files.stamps import Disk, working_directory
from hexdag_lab.worker.services import current_services

from .answer_inputs import inputs_for_code
from .scratch import Scratch
from .secret_masks import SecretMasks

# In characters. Together they always fit into a report, so the core can read them from the journal.
MAX_PRINTED = 4000
MAX_ERROR = 1000
NO_PLOTS = "[plots are not shown; print the numbers]"


def run_check(inputs: dict[str, Any]) -> dict[str, Any]:
    """The `run` function of a check. Return the fields of its `VoteCheck`; a fault of the machine is raised."""
    ctx, services = context(), current_services.get()
    check, computation = ctx.task.check, ctx.task.computation
    assert check is not None
    assert computation is not None
    if change := _change_of(computation.result_files, ctx.task.site):
        return _without_outcome(change)
    code_inputs = inputs_for_code(ctx, inputs)
    variables = {**code_inputs.values, check.variable: stored.read(check.result, services.fetch)}
    scratch = Scratch(ctx.task, services, variables, code_inputs.sources)
    outcome = scratch.run_cell(check.code)
    if change := _change_of(computation.result_files, ctx.task.site):
        return _without_outcome(change)
    masks = SecretMasks(scratch)
    printed = f"{outcome.printed}{NO_PLOTS}" if outcome.plots else outcome.printed
    return {
        "printed": _excerpt(masks.hide(printed), MAX_PRINTED),
        "error": _excerpt(masks.hide(outcome.traceback), MAX_ERROR),
        "seconds": outcome.seconds,
        "is_sandboxed": computation.sandbox is not None,
    }


def _change_of(files: Files | None, site: LabLocation | None) -> str | None:
    """Return how the files of the proposed result have changed. On other data, a check would find fault with it."""
    if files is None or site is None:
        return None
    return Disk(site).change_for_reuse(files, working_directory())


def _without_outcome(change: str) -> dict[str, Any]:
    reason = f"the result is from earlier data than the code would read, since {change}"
    return {"error": _excerpt(reason, MAX_ERROR), "has_other_files": True}


def _excerpt(text: str, most: int) -> str:
    """Return the beginning and the end of a long text. It is masked first, since no mask would find half of a key."""
    text = encodable(masked_text(text.rstrip()))
    if len(text) <= most:
        return text
    half = most // 2
    return f"{text[:half]}…\n[a part is cut]\n…{text[-half:]}"
