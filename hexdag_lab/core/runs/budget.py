"""`Budget`: how much time, money and nodes a run may use before it pauses and asks for more."""

from __future__ import annotations

from dataclasses import fields
from fractions import Fraction
from math import isfinite
from typing import TYPE_CHECKING, Any

from ..base.codec import record
from ..base.errors import SchemaError
from ..base.wording import counted, dollars


@record
class Budget:
    """The limits of a run. None means no limit; in an amount, such as an increase, it means 0.

    Args:
        seconds: The time during which the run has attempts in the pool. Pauses and waits for people do not count.
        cost: Dollars for calls of models. A node is charged its `cost=` instead if that is more, which may also be
            in units of your own.
        nodes: The number of different nodes that may start.

    Raises:
        SchemaError: If a limit is negative or not a finite number, or `nodes` is not a whole number.

    Example:
        >>> lab.start(dag, budget=hx.Budget(seconds=600, cost=5))
    """

    seconds: float | None = None
    cost: Fraction | None = None
    nodes: int | None = None

    if TYPE_CHECKING:  # arguments may have wider types than the fields

        def __init__(
            self, seconds: float | None = ..., cost: float | Fraction | None = ..., nodes: int | None = ...
        ) -> None: ...

    def __post_init__(self) -> None:
        for field in fields(self):
            value = getattr(self, field.name)
            if value is None:
                continue
            number = isinstance(value, int | float | Fraction) and not isinstance(value, bool)
            if not number or not isfinite(value) or value < 0:
                raise SchemaError(f"budget: {field.name} must be a number, 0 or more, not {value!r}")
        if self.cost is not None:
            object.__setattr__(self, "cost", Fraction(self.cost).limit_denominator(10**6))
        if self.nodes is not None and not isinstance(self.nodes, int):
            raise SchemaError(f"budget: nodes must be a whole number, not {self.nodes!r}")

    @property
    def empty(self) -> bool:
        """Whether no field is set."""
        return self.seconds is None and self.cost is None and self.nodes is None

    def plus(self, more: Budget) -> Budget:
        """Return these limits increased by `more`. A field without a limit stays without one."""
        return Budget(
            None if self.seconds is None else self.seconds + (more.seconds or 0.0),
            None if self.cost is None else self.cost + (more.cost or 0),
            None if self.nodes is None else self.nodes + (more.nodes or 0),
        )

    def beyond(self, limits: Budget) -> Budget:
        """Return by how much these amounts exceed `limits`; an empty budget if they do not."""
        seconds, cost, nodes = self.seconds or 0.0, self.cost or Fraction(0), self.nodes or 0
        return Budget(
            seconds - limits.seconds if limits.seconds is not None and seconds > limits.seconds else None,
            cost - limits.cost if limits.cost is not None and cost > limits.cost else None,
            nodes - limits.nodes if limits.nodes is not None and nodes > limits.nodes else None,
        )

    def __str__(self) -> str:
        return self.describe(in_dollars=False)

    def describe(self, *, in_dollars: bool) -> str:
        """Return "$3.00, 90 s and 2 nodes". A cost in units of the user's own has no sign.

        :meta private:"""
        parts = []
        if self.cost is not None:
            digits = 6 if 0 < self.cost * 100 < 1 else 2
            parts.append(dollars(self.cost) if in_dollars else f"{float(self.cost):.{digits}f}")
        parts += [f"{self.seconds:.0f} s"] if self.seconds is not None else []
        parts += [counted(self.nodes, "node")] if self.nodes is not None else []
        return " and ".join([", ".join(parts[:-1]), parts[-1]]) if len(parts) > 1 else "".join(parts) or "nothing"


def budget_of(value: Any) -> Budget | None:
    """A budget from a value; a number is an amount of money, as in older journals."""
    return value if value is None or isinstance(value, Budget) else Budget(cost=value)
