"""`Callback`: the functions of a node's options `when` and `on_error`, identified by their code."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from ....base.errors import SchemaError, UnboundParameter
from ..identity.function_code import Code, code_of


@dataclass(frozen=True, slots=True)
class Callback:
    """The code of such a function. `fn` is the live function, if this process has it; it is not compared."""

    code: Code
    fn: Any = field(default=None, compare=False, repr=False)

    @classmethod
    def of(cls, fn: Any, what: str) -> Callback:
        """Return the callback of a function. Raises `SchemaError` if it is not callable."""
        if not callable(fn):
            raise SchemaError(f"{what} must be a function, not {fn!r}")
        return cls(code_of(fn), getattr(fn, "__hexdag_fn__", fn))

    def check(self, option: str, node: str, code: Code) -> None:
        """Raise an error unless the node has the parameters that this takes by name. The first argument of `on_error`
        is the failure."""
        taken = [p for p in self.code.params if p.kind != "many"]
        if option == "on_error":
            if not taken:
                raise SchemaError(f"{node}: on_error needs a first parameter for the failure: f(failure)")
            taken = taken[1:]
        for param in taken:
            if param.required and not code.accepts(param.name):
                has = ", ".join(code.names()) or "nothing"
                text = f"{node}: {option} takes {param.name!r}, but the node has no such parameter; it has {has}"
                raise UnboundParameter(text)

    @property
    def name(self) -> str:
        """The function's name without module, class and enclosing function; empty for a lambda."""
        return "" if self.code.name.endswith("<lambda>") else self.code.name.rpartition(".")[2]
