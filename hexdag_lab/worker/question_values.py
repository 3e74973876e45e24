"""What a node asks people or agents, and how an answer becomes the value that it wants.

An answer is JSON. The objects behind the options, the class of the form and the default stay with the node's function,
which is called again and reads the answer with them.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from math import inf
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import LARGEST, brief, builtin, encodable
from hexdag_lab.core.base.wording import cut_with_count
from hexdag_lab.core.runs.question import Ask, misfit

from .calls import as_type

NOT_GIVEN: Any = ...  #: no default, since None can be one
LONGEST = 10_000  #: characters of a question
LONGEST_VALUE = 2_000  #: characters of an option, and of a default
LONGEST_WAIT = 100 * 365 * 86_400  #: seconds; a much later deadline could not be shown as a date


class Asking(NamedTuple):
    """A question with the objects behind it. `options`: by the text or number that people see."""

    ask: Ask
    options: Mapping[Any, Any]
    form: Any
    default: Any

    @classmethod
    def of(cls, text: Any, options: Any, to: Any, form: Any, default: Any, seconds: float | None) -> Asking:
        """A question of these arguments. Raises `SchemaError` if they do not go together."""
        if not (isinstance(text, str) and text.strip()):
            raise SchemaError(f"a question must be text, not {brief(text)}")
        if options is not None and form is not None:
            raise SchemaError("a question has options or a form, not both")
        if seconds is not None and default is NOT_GIVEN:
            raise SchemaError("seconds= needs default=: the answer to use if nobody has answered by then")
        shown = {} if options is None else _by_label(options)
        usual = None if default is NOT_GIVEN else _default_text(default, shown)
        schema = "" if form is None else json.dumps(_schema(form))
        ask = Ask(
            encodable(cut_with_count(text, LONGEST)), tuple(shown), schema, names_of(to), usual, _seconds(seconds)
        )
        return cls(ask, shown, form, default)

    def read(self, answer: str | None) -> Any:
        """The value of an answer; None: the default. Raises `SchemaError` if it does not fit, as after a change."""
        if answer is None:
            if self.default is NOT_GIVEN:
                raise SchemaError("the default was used, but the question no longer has one")
            return self.default
        if why := misfit(self.ask, answer):
            raise SchemaError(why)
        value = json.loads(answer)
        if self.options:
            return self.options[value]
        return value if self.form is None else as_type(self.form, value, "the answer")


def _seconds(seconds: Any) -> float | None:
    if seconds is None:
        return None
    number = builtin(seconds)
    if isinstance(number, bool) or not isinstance(number, int | float | Fraction | Decimal) or not 0 < number < inf:
        raise SchemaError(f"seconds must be a number above 0, not {brief(seconds)}")
    return float(min(number, LONGEST_WAIT))


def _by_label(options: Any) -> dict[Any, Any]:
    if isinstance(options, str) or not hasattr(options, "__iter__"):
        raise SchemaError(f"options must be a list of answers, not {brief(options)}")
    given = options.items() if isinstance(options, Mapping) else [(option, option) for option in options]
    pairs = [(_label(shown), value) for shown, value in given]
    found = {str(label): (label, value) for label, value in pairs}
    if not pairs or len(found) < len(pairs):
        raise SchemaError(f"options must be distinct, and there must be at least one: {[str(p[0]) for p in pairs]}")
    return dict(found.values())


def _label(option: Any) -> Any:
    """The text of an option for people."""
    if type(option) in (int, float, bool) and -LARGEST < option < LARGEST:
        return option
    if isinstance(option, Enum):
        option = option.value if type(option.value) is str else option.name
    return encodable(option if type(option) is str else cut_with_count(str(option), LONGEST_VALUE))


def _default_text(default: Any, options: Mapping[Any, Any]) -> str:
    """A default as people see it."""
    label = next((label for label, value in options.items() if value is default or value == default), default)
    return encodable(cut_with_count(str(label), LONGEST_VALUE))


def _schema(form: Any) -> Any:
    from pydantic import TypeAdapter

    try:
        return TypeAdapter(form).json_schema()
    except Exception as error:  # a class of the user's may raise anything
        raise SchemaError(
            f"form must be a pydantic model, or a type such as int, not {brief(form)}: {error}"
        ) from error


def names_of(to: Any) -> tuple[str, ...]:
    """The names of those that a question is to."""
    found = () if to is None else (to,) if isinstance(to, str) or not isinstance(to, Iterable) else tuple(to)
    names = tuple(getattr(who, "id", who) for who in found)
    if not all(isinstance(name, str) and name for name in names):
        raise SchemaError(f"to must be an agent, a name, or a list of them, not {brief(to)}")
    return tuple(map(encodable, names))
