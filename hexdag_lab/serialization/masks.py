"""Masks the secrets in previews, with those of this process's environment. A text is masked before it is cut."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from reprlib import Repr
from typing import Any

from hexdag_lab.core.base.data_secrets import is_secret_field, masked_argv, masked_field
from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.support.environment_secrets import environment_secrets

MAX_SECRET = 4000  #: characters beyond a cut that are searched, so that it leaves no half of a secret


def masked_start(text: str, length: int) -> str:
    """Return a text without secrets, for a caller that shows at most `length` characters of it."""
    return masked_field("", text[: length + MAX_SECRET], environment_secrets())


def masked_by_name(name: Any, value: Any) -> Any:
    """Return the value of a field or a column, or a mask if its name says that it is a secret."""
    is_secret = isinstance(name, str) and isinstance(value, str) and is_secret_field(name, value)
    return HIDDEN if is_secret else value


class MaskedRepr(Repr):
    """A short repr without secrets."""

    def repr_str(self, x: str, level: int) -> str:
        return super().repr_str(_masked_ends(x), level)

    def repr_list(self, x: list[Any], level: int) -> str:
        return super().repr_list(masked_argv(x[: self.maxlist + 1]), level)

    def repr_tuple(self, x: tuple[Any, ...], level: int) -> str:
        return super().repr_tuple(tuple(masked_argv(x[: self.maxtuple + 1])), level)

    def repr_dict(self, x: dict[Any, Any], level: int) -> str:
        names = list(x)
        with suppress(Exception):  # as `Repr` chooses them
            names = sorted(names)
        return super().repr_dict({name: masked_by_name(name, x[name]) for name in names[: self.maxdict + 1]}, level)

    def repr_frozendict(self, x: Mapping[Any, Any], level: int) -> str:
        return f"frozendict({self.repr_dict(dict(x), level)})"

    def repr_instance(self, x: Any, level: int) -> str:
        is_plain = x is None or type(x) in (bool, float)
        if not is_plain:
            with suppress(Exception):  # `Repr` has a text for a repr that raises
                x = _Verbatim(_masked_ends(repr(x)))
        return super().repr_instance(x, level)


class _Verbatim(str):
    __slots__ = ()

    def __repr__(self) -> str:
        return str(self)


def _masked_ends(text: str) -> str:
    """Mask the secrets in `text`. Of a long text only the two ends are kept, since `Repr` shows no more."""
    if len(text) > 2 * MAX_SECRET:
        text = text[:MAX_SECRET] + text[-MAX_SECRET:]
    return masked_field("", text, environment_secrets())
