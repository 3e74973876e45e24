"""The code that runs in workers: it takes a node's code and inputs, calls the function, and reports the outcome.

`execute` runs one attempt and sends its reports through a callback, so it depends on neither Dask nor a store. `dask`
has the part for Dask workers, and `sandbox` confines code that nobody has approved. The contract "Worker" in
pyproject.toml lists the layers.

Begin with `execute`.
"""

from typing import TYPE_CHECKING

from hexdag_lab.core.base.lazy_modules import load_on_use
from hexdag_lab.model_calls.recorder import speaker

from .context import Note, RunContext, context
from .execute import execute
from .question_node import question

if TYPE_CHECKING:
    from .steps.bound_call import Rejected
    from .steps.tool import tool

load_on_use(__name__, Rejected=".steps.bound_call", tool=".steps.tool")


__all__ = ["Note", "Rejected", "RunContext", "context", "execute", "question", "speaker", "tool"]
