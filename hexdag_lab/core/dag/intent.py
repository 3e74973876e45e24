"""`Intent`: what a change means beyond its net effect. It says how the change follows a graph that has moved on."""

from __future__ import annotations

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.frozen import FrozenDict


@record
class Intent:
    """Facts about how a change was made. They are no part of its digest, since voters judge only the effect.

    Attributes:
        generated: The new nodes that the lab has named, and may name again: the first name -> the present one.
        is_requested: Whether a person has asked a model for it. Its nodes then run, even if the graph has equal ones.
        reruns_targets: Whether a finished node that it gives a further input runs again, without `finished=`.
        interrupts_targets: Whether that also holds for a node that runs for the first time.
        is_revert: Whether it goes back to an earlier version. A merge with another change would not be that version.
        reruns_below: Whether the nodes below those that it reruns, or gives a result, run again too.
    """

    generated: FrozenDict[str] = FrozenDict()
    is_requested: bool = False
    reruns_targets: bool = False
    interrupts_targets: bool = False
    is_revert: bool = False
    reruns_below: bool = False


NO_INTENT = Intent()


def checked_intent(value: object) -> Intent:
    """Return a decoded intent, which may come from an agent. Raises `SchemaError` if it is none."""
    error = SchemaError("the intent of a change is not valid; leave it out")
    if not isinstance(value, Intent) or not isinstance(value.generated, FrozenDict):
        raise error
    if not all(type(name) is str for name in value.generated.values()):
        raise error
    return value
