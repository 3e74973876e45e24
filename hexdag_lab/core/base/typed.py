"""`Typed`: a date, a path or an object of a user's class, written as plain data.

Text may come from anyone, so the core never looks up a class by a name in it. Such a value stays `Typed` until the
class is known from code (see `dag.code.params`). The core does not import the modules of dates and paths. The package
registers how to read and write those with `find_kinds_with`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

OBJECT = "object"  #: the kind of objects of users' classes
KINDS = frozenset({
    OBJECT, "date", "datetime", "decimal", "defaultdict", "numpy", "path", "posix-path", "time", "timedelta",
    "timezone", "uuid", "windows-path", "zone",
})  # fmt: skip


@dataclass(frozen=True, slots=True)
class Typed:
    """`data` is the value itself as plain data (the text of a date, the items of a tuple), `fields` its attributes.

    An object also has its class: `of` is "module:Name", `code` the hash of its content. `cls` is the live class, if
    this process has it; it is not part of the identity.
    """

    kind: str
    data: Any = None
    fields: Mapping[str, Any] | None = None
    of: str = ""
    code: str = ""
    cls: Any = field(default=None, compare=False)

    def __hash__(self) -> int:  # without the data, which may not be hashable
        return hash((self.kind, self.of, self.code))

    def __reduce__(self) -> tuple[Any, ...]:  # the class travels with the code of its node
        return Typed, (self.kind, self.data, self.fields, self.of, self.code)

    def __repr__(self) -> str:
        held = [repr(self.data)] if self.data is not None else []
        held += [f"{name}={value!r}" for name, value in (self.fields or {}).items() if name[:2] != "__"]
        return f"{self.name}({', '.join(held)})"

    @property
    def place(self) -> tuple[str, str]:
        """The module and the qualified name of its class."""
        module, _, name = self.of.partition(":")
        return module, name

    @property
    def name(self) -> str:
        """The name of its class, without module and enclosing function."""
        return self.of.rpartition(":")[2].rpartition("<locals>.")[2] or self.kind


class Kind(NamedTuple):
    """How values of a standard class, such as `date`, are written as plain data and read again."""

    name: str
    write: Callable[[Any], Any]
    read: Callable[[Any], Any]


_find: Callable[[type | str], Kind | None] = lambda _: None  # noqa: E731


def find_kinds_with(find: Callable[[type | str], Kind | None]) -> None:
    """Register the function that finds a `Kind` by its class or its name."""
    global _find
    _find = find


def kind_of(class_or_name: type | str) -> Kind | None:
    """The `Kind` of a class or of a name; None if there is none."""
    return _find(class_or_name)
