"""`Computes`: the `run` function of an `LLMAgent` with `python=True`."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import Any, ClassVar

from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.llm.working.runs import Works


@dataclass(frozen=True)
class Computes(Works):
    """Asks the model for a function. `sandbox` is None if the owner has turned the sandbox off."""

    sandbox: Sandbox | None

    computes: ClassVar[bool] = True

    async def __call__(self, inputs: dict[str, Any]) -> Any:
        from .analysis import Analysis  # takes seconds to import, and may not be installed

        analysis = await asyncio.to_thread(Analysis, self, inputs)  # other tasks share this loop
        return await analysis.run()
