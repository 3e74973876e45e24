"""`Given`: a node that is assigned to an agent, whose `run` is called instead of the node's own function.

The node's function is never called. It only describes the task: its signature the inputs, its docstring the goal. The
agent's `run(inputs)` gets the values by parameter name, and finds the function as `hx.context().asked`.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import Any

from hexdag_lab.core.dag.tasks import ESCAPED_INPUTS, RESULTS, TEXT, do_task

#: the agent gets each input of the run by its name, but "task" is the text
_INPUT_NAMES = {param: name for name, param in ESCAPED_INPUTS.items() if name != TEXT}


class Given:
    """Calls an agent's `run(inputs)` with the arguments for the node's own function."""

    def __init__(self, fn: Callable[..., Any], run: Callable[[dict[str, Any]], Any]) -> None:
        self.fn, self.run = fn, run

    @property
    def __signature__(self) -> inspect.Signature:
        return inspect.signature(self.fn)

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        signature = self.__signature__
        bound = signature.bind(*args, **kwargs)
        bound.apply_defaults()
        inputs = dict(bound.arguments)
        for p in signature.parameters.values():
            if p.kind is p.VAR_KEYWORD:
                inputs.update(inputs.pop(p.name))
        return self.run(inputs)


class GivenTask(Given):
    """Calls an agent's `run` with a task in words. The results come as a dict, so that none can replace the text."""

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        results = {f"result of {TEXT}" if name == TEXT else name: value for name, value in kwargs[RESULTS].items()}
        inputs = {_INPUT_NAMES.get(param, param): kwargs[param] for param in kwargs if param not in ESCAPED_INPUTS}
        return self.run({TEXT: kwargs[TEXT], **inputs, **results})


def given_to(fn: Callable[..., Any], run: Callable[[dict[str, Any]], Any]) -> Given:
    """Return what calls an agent's `run` in place of a node's function."""
    return GivenTask(fn, run) if fn is do_task else Given(fn, run)
