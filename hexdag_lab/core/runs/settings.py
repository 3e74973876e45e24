"""`AssignedSetting`: a value that a program has put into something that it imported, and its `SettingPlace`."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import NamedTuple

from hexdag_lab.core.base.secrets import HIDDEN

PathStep = str | tuple[str | int]
"""The name of an attribute, or a key in a tuple of its own."""


class SettingPlace(NamedTuple):
    """A module and a path in it: `shop.limits["day"]` is `SettingPlace("shop", ("limits", ("day",)))`."""

    module: str
    path: tuple[PathStep, ...] = ()

    def __str__(self) -> str:
        steps = (f".{step}" if isinstance(step, str) else f"[{step[0]!r}]" for step in self.path)
        return self.module + "".join(steps).replace(".()", "()")

    @property
    def package(self) -> str:
        return self.module.partition(".")[0]

    @property
    def name(self) -> str:
        """The last attribute or key."""
        last = self.path[-1]
        return last if isinstance(last, str) else str(last[0])

    def below(self, *steps: PathStep) -> SettingPlace:
        return SettingPlace(self.module, (*self.path, *steps))


@dataclass(frozen=True, slots=True)
class AssignedSetting:
    """A place with its value.

    Attributes:
        data: The pickle of a plain value, or else packed code. It is empty if the worker gets no value.
        shown: The value for people, without secrets. It differs when the value does.
        is_lost: Whether the program has a value there that cannot travel. With neither that nor `data`, only a node
            may assign the place.
        is_own: Whether the place is in one of the user's modules.
        is_plain: Whether the value can be loaded without importing a library.
        is_secret: Whether the value is a key, or plain data with one.
        is_patch: Whether the value is a function, which may wrap the one that it replaces.
        in_place: Whether a container was changed, and not replaced.
        importers: The user's modules that assign the place when they are imported.
        by_program: Whether anything else has assigned it.
        setups: The names of the functions for `setup=` that assign it.
        is_setter: Whether the place is a function whose effect a worker undoes.
    """

    place: SettingPlace
    data: bytes = field(default=b"", repr=False)
    shown: str = ""
    is_lost: bool = False
    is_own: bool = False
    is_plain: bool = False
    is_secret: bool = False
    is_patch: bool = False
    in_place: bool = False
    importers: tuple[str, ...] = ()
    by_program: bool = False
    setups: tuple[str, ...] = ()
    is_setter: bool = False

    @property
    def needs_own_worker(self) -> bool:
        """Whether other workers than the lab's own lack it. The plain state of own modules travels with the code."""
        is_in_code = self.is_own and self.is_plain and not self.is_secret
        return bool(self.data or self.is_lost) and not is_in_code


def without_secret(text: str) -> str:
    """Return a secret as it may be shown and compared. An address keeps its host, since another host is a change."""
    address = re.match(r"([\w+]+://)(?:[^/]*@)([\w.:-]+(?:/\w{1,30}$)?)", text)
    return f"{address[1]}{HIDDEN}@{address[2]}" if address else HIDDEN
