"""What an action returns in a dry run, and the advice for code that fails on it."""

from __future__ import annotations

import inspect
import typing
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import islice
from types import FunctionType, NoneType, SimpleNamespace, UnionType
from typing import Any, Union, get_args, get_origin, get_type_hints

from hexdag_lab.core.base.errors import NotAllowed
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.runs.run import Failure

from .arguments import Undescribable, describe, digest_of
from .bound_call import BoundCall
from .tool_code import closure_of, read_code

DONE = "Done."
GIVE_STAND_IN = "give the tool a stand-in with hx.tool(dry_run=…)"
MAX_DEPTH, MAX_WIDTH = 3, 100  #: of the lists and dicts in which a failed node's inputs are searched for `DONE`


def default_result(call: BoundCall) -> Any:
    """Return the result of an action without a stand-in. Raises `NotAllowed` if its tool declares another type."""
    if call.add_text is not None:  # only a model reads it
        return call.as_result(DONE)
    declared = _return_type(call.function)
    if declared is NoneType:
        return None
    kinds = [declared]
    if get_origin(declared) in (Union, UnionType):
        kinds = list(get_args(declared))
    if any(kind in (str, Any, object, inspect.Signature.empty) for kind in kinds):
        return DONE
    name = declared.__name__ if isinstance(declared, type) else declared
    text = f"{call.name} returns {name}, which a dry run cannot make up"
    raise NotAllowed(text, rule="dry-run", fix=GIVE_STAND_IN)


def _return_type(function: Callable[..., Any]) -> Any:
    declared = inspect.signature(function).return_annotation
    # A function that was sent to a worker lacks the globals that only its annotations name.
    names = {**vars(typing), **getattr(inspect.unwrap(function), "__globals__", {})}
    with suppress(Exception):  # an annotation can be any expression
        return get_type_hints(SimpleNamespace(__annotations__={"return": declared}), names)["return"]
    return declared


def stand_in_digest(stand_in: FunctionType) -> str:
    """Identify a stand-in with the values that it reads; empty if that is not possible."""
    try:
        values = describe([closure_of(stand_in), stand_in.__defaults__, stand_in.__kwdefaults__])
    except Undescribable:
        return ""
    return digest_of(read_code(stand_in, with_data=True).digest, values)


@dataclass
class StandInUse:
    """What one pass of a node or an item got in place of real results.

    Attributes:
        defaults: The tools that have returned `DONE`.
        errors: By the class of an error, the tool whose stand-in has raised it.
        refusal: That of its latest refused request. An SDK reports it as a failed connection.
    """

    defaults: set[str] = field(default_factory=set)
    errors: dict[str, str] = field(default_factory=dict)
    refusal: str = ""

    def explain(self, failure: Failure, inputs: object) -> Failure:
        """Return the failure of that pass, with advice if a real run might not have it."""
        if failure.kind == NotAllowed.__name__:
            return failure
        remarks = [f"({remark})" for remark in self._remarks(failure, inputs)]
        return replace(failure, message=" ".join([failure.message, *remarks]).lstrip())

    def _remarks(self, failure: Failure, inputs: object) -> Iterator[str]:
        if failure.kind in self.errors:
            yield f"raised by the dry_run= of {self.errors[failure.kind]}"
            return
        if self.refusal and self.refusal not in failure.message:
            yield self.refusal
        fix = f"if the code needs more, {GIVE_STAND_IN}"
        if self.defaults:
            yield f'in this dry run, {listed(sorted(self.defaults))} returned "{DONE}"; {fix}'
        elif _holds_default(inputs):
            yield f'its input has "{DONE}", which an action returns in a dry run; {fix}'


def _holds_default(value: object, depth: int = 0) -> bool:
    if isinstance(value, str):
        return value == DONE
    if depth > MAX_DEPTH or not isinstance(value, dict | list | tuple):
        return False
    parts = value.values() if isinstance(value, dict) else value
    return any(_holds_default(part, depth + 1) for part in islice(parts, MAX_WIDTH))
