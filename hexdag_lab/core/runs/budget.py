"""`Budget`: how much time, money and nodes a run may use before it pauses and asks for more."""

from __future__ import annotations

from dataclasses import field, fields
from fractions import Fraction
from math import isfinite
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.wording import counted, dollars

DAY = 86_400  #: seconds; unix time has no leap seconds
OVER_BUDGET = "OverBudget"  #: the kind of failure of an item that would cost more than `Budget.item`


@record
class Budget:
    """The limits of a run. None means no limit; in an amount, such as an increase, it means 0.

    With `per="day"`:

    - Money that is left over is not carried into the next day, and a call counts on the day on which it ends. `seconds`
      and `nodes` are not renewed.
    - A pause that you have made with `pause()` stays.

    With `item`:

    - The call that could pass the limit is not sent. A call counts with its token limit, or, if it sets none, with its
      prompt and the node's average call. So an item without `max_tokens` can end up one answer above the limit. A
      node's `cost=` counts too, and replayed answers are free.
    - Tries by `retries=` share the limit, whereas `run.retry()` resets the count.

    Args:
        seconds: The time during which the run has attempts in the pool. Pauses and waits for people do not count.
        cost: Dollars for calls of models. A node is charged its `cost=` instead if that is more, which may also be
            in units of your own.
        nodes: The number of different nodes that may start.
        per: With "day", `cost` is renewed at midnight UTC.
        item: What one item of a map may cost, or one case of a queue over all its stages. One that would cost more
            fails, and the others go on.

    Raises:
        SchemaError: If a limit is negative or not a finite number, `nodes` is not a whole number, or `per` is
            not "day" or comes without `cost`.

    Example:
        >>> lab.start(dag, budget=hx.Budget(seconds=600, cost=5))
    """

    seconds: float | None = None
    cost: Fraction | None = None
    nodes: int | None = None
    per: Literal["day"] | None = field(default=None, kw_only=True)
    item: Fraction | None = field(default=None, kw_only=True)

    if TYPE_CHECKING:  # arguments may have wider types than the fields

        def __init__(
            self,
            seconds: float | None = ...,
            cost: float | Fraction | None = ...,
            nodes: int | None = ...,
            *,
            per: Literal["day"] | None = ...,
            item: float | Fraction | None = ...,
        ) -> None: ...

    def __post_init__(self) -> None:
        for name in ("seconds", "cost", "nodes", "item"):
            value = getattr(self, name)
            if value is None:
                continue
            number = isinstance(value, int | float | Fraction) and not isinstance(value, bool)
            if not number or not isfinite(value) or value < 0:
                raise SchemaError(f"budget: {name} must be a number, 0 or more, not {value!r}")
            if name in ("cost", "item"):
                object.__setattr__(self, name, Fraction(value).limit_denominator(10**6))
        if self.nodes is not None and not isinstance(self.nodes, int):
            raise SchemaError(f"budget: nodes must be a whole number, not {self.nodes!r}")
        if self.per not in (None, "day"):
            raise SchemaError(f'budget: per must be "day" or None, not {self.per!r}')
        if self.per is not None and self.cost is None:
            raise SchemaError('budget: per="day" renews cost, which is not set; write it as in cost=20, per="day"')

    def __repr__(self) -> str:
        shown = [each.name for each in fields(self) if not each.kw_only or getattr(self, each.name) is not None]
        arguments = ", ".join(f"{name}={getattr(self, name)!r}" for name in shown)
        return f"Budget({arguments})"

    @property
    def empty(self) -> bool:
        """Whether no field is set."""
        return self.seconds is None and self.cost is None and self.nodes is None and self.item is None

    def plus(self, more: Budget) -> Budget:
        """Return these limits increased by `more`. A field without a limit stays without one."""
        return Budget(
            None if self.seconds is None else self.seconds + (more.seconds or 0.0),
            None if self.cost is None else self.cost + (more.cost or 0),
            None if self.nodes is None else self.nodes + (more.nodes or 0),
            per=self.per,
            item=None if self.item is None else self.item + (more.item or 0),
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
            cost = _describe_cost(self.cost, in_dollars)
            parts.append(f"{cost} a day" if self.per else cost)
        if self.item is not None:
            parts.append(f"{_describe_cost(self.item, in_dollars)} an item")
        parts += [f"{self.seconds:.0f} s"] if self.seconds is not None else []
        parts += [counted(self.nodes, "node")] if self.nodes is not None else []
        return " and ".join([", ".join(parts[:-1]), parts[-1]]) if len(parts) > 1 else "".join(parts) or "nothing"


def _describe_cost(cost: Fraction, in_dollars: bool) -> str:
    digits = 6 if 0 < cost * 100 < 1 else 2
    return dollars(cost) if in_dollars else f"{float(cost):.{digits}f}"


class BudgetDay(NamedTuple):
    """The current day of a daily budget.

    Attributes:
        cost: What each day starts with. The run's `Budget.cost` also has the increases for today.
        ends_at: The next midnight UTC, in unix seconds.
        paid_before: What the run was charged on earlier days.
    """

    cost: Fraction
    ends_at: float
    paid_before: Fraction


def begin_day(budget: Budget | None, at: float, paid: Fraction) -> BudgetDay | None:
    """Return the day that includes a time; None unless the budget is daily."""
    if budget is None or budget.per is None or budget.cost is None:
        return None
    return BudgetDay(budget.cost, (at // DAY + 1) * DAY, paid)


def budget_of(value: Any) -> Budget | None:
    """A budget from a value; a number is an amount of money, as in older journals."""
    return value if value is None or isinstance(value, Budget) else Budget(cost=value)
