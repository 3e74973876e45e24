"""`Intent`: what a change means beyond its net effect. It says how the change follows a graph that has moved on."""

from __future__ import annotations

from dataclasses import field

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.frozen import FrozenDict


@record
class OptionChoice:
    """A person's decision on an assumption."""

    name: str
    question: str  #: empty with `only`, since those answers may ask different ones
    #: None makes the answers in `only` follow the run's decision again. Without `only`, it takes that decision back
    option: str | None
    only: tuple[str, ...] = ()  #: the answers that get it as their own; empty in a decision for all
    is_from_file: bool = False  #: somebody has edited its line in the team's rules, so the lab does not write it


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
        spares_effects: Whether the finished nodes with `effects=True` below those that it reruns keep their results.
        choice: The decision on an assumption that it carries out. It then also reaches answers that come meanwhile.
    """

    generated: FrozenDict[str] = FrozenDict()
    is_requested: bool = False
    reruns_targets: bool = False
    interrupts_targets: bool = False
    is_revert: bool = False
    reruns_below: bool = False
    choice: OptionChoice | None = field(default=None, kw_only=True)
    spares_effects: bool = field(default=False, kw_only=True)


NO_INTENT = Intent()


def checked_intent(value: object) -> Intent:
    """Return a decoded intent, which may come from an agent. Raises `SchemaError` if it is none."""
    error = SchemaError("the intent of a change is not valid; leave it out")
    if not isinstance(value, Intent) or not isinstance(value.generated, FrozenDict):
        raise error
    if not all(type(name) is str for name in value.generated.values()):
        raise error
    if value.choice is not None and not _is_choice(value.choice):
        raise error
    return value


def _is_choice(value: object) -> bool:
    if not isinstance(value, OptionChoice) or type(value.only) is not tuple:
        return False
    option = "" if value.option is None else value.option
    return all(type(text) is str for text in (value.name, value.question, option, *value.only))
