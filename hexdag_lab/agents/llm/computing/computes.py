"""`Computes`: the `run` function of an `LLMAgent` with `python=True`."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, ClassVar

from hexdag_lab.agents.llm.working.runs import Works
from hexdag_lab.core.dag.tasks import ESCAPED_INPUTS, TEXT
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.serialization.column_digests import columns_digest
from hexdag_lab.worker.context import context
from hexdag_lab.worker.failures import ExplainedFailure


@dataclass(frozen=True)
class Computes(Works):
    """Asks the model for a function. `sandbox` is None if the owner has turned the sandbox off."""

    sandbox: Sandbox | None

    computes: ClassVar[bool] = True

    async def __call__(self, inputs: dict[str, Any]) -> Any:
        from hexdag_lab.worker.sandbox.answers import run_answer  # most runs need no sandbox

        if await asyncio.to_thread(_has_fitting_copy, inputs):
            with suppress(ExplainedFailure):  # the model is then shown the code and its error
                return await asyncio.to_thread(run_answer, inputs)

        from .analysis import Analysis  # takes seconds to import, and may not be installed

        analysis = await asyncio.to_thread(Analysis, self, inputs)  # other tasks share this loop
        return await analysis.run()


def _has_fitting_copy(inputs: dict[str, Any]) -> bool:
    """Whether the node has code from another notebook to try, and the nodes above give it the same columns."""
    computation = context().task.computation
    if computation is None or computation.answer is None or not computation.tries_copy:
        return False
    values = {ESCAPED_INPUTS.get(name, name): value for name, value in inputs.items() if name != TEXT}
    columns = computation.answer.columns
    return all(columns_digest(values.get(parameter)) == digest for parameter, digest in columns.items())
