"""`Callback`: the functions of a node's options `when`, `on_error` and `setup`, identified by their code."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from hexdag_lab.core.base.errors import SchemaError, UnboundParameter
from hexdag_lab.core.dag.code.identity.function_code import Code, code_of


@dataclass(frozen=True, slots=True)
class Callback:
    """The code of such a function. `fn` is the live function, if this process has it; it is not compared."""

    code: Code
    fn: Any = field(default=None, compare=False, repr=False)

    @classmethod
    def of(cls, fn: Any, what: str) -> Callback:
        """Return the callback of a function for the option `what`. Raises `SchemaError` if it is not callable."""
        if not callable(fn):
            raise SchemaError(f"{what} must be a function, not {fn!r}")
        return cls(code_of(fn), getattr(fn, "__hexdag_fn__", fn))

    def check(self, option: str, node: str, code: Code, each: str | None = None) -> None:
        """Raise an error if this callback requires a parameter that the node's function does not have.

        Args:
            option: Its name. The first parameter of `on_error` gets the failure, so the node needs none.
            node: The name of the node.
            code: The code of the node's function.
            each: What the node goes over, if it is a map. `when` can take that too.
        """
        params = [param for param in self.code.params if param.kind != "many"]  # without `**kw`
        if option == "setup" and (required := [param.name for param in params if param.required]):
            raise SchemaError(
                f"{node}: setup is called without arguments; give {required[0]!r} a default, or remove it"
            )
        if option == "on_error":
            if not params:
                raise SchemaError(f"{node}: on_error needs a first parameter for the failure: f(failure)")
            params = params[1:]
        else:
            params = [param for param in params if param.name != each]
        for param in params:
            if param.required and not code.accepts(param.name):
                names = ", ".join(code.names()) or "nothing"
                raise UnboundParameter(
                    f"{node}: {option} takes {param.name!r}, but the node has no such parameter; it has {names}"
                )

    @property
    def name(self) -> str:
        """The function's name without module, class and enclosing function; empty for a lambda."""
        return "" if self.code.name.endswith("<lambda>") else self.code.name.rpartition(".")[2]
