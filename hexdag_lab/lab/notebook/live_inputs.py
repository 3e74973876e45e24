"""`LiveInputs`: the inputs of `lab.live`, which cells can change in place, as they can change constants."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any

from hexdag_lab.core.base.canon import digest
from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.code.identity.vendored import WalkWithoutVendored
from hexdag_lab.core.dag.code.references import reachable
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.inputs import taken
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.pickling.settings.library_globals import is_vendored
from hexdag_lab.serialization import values
from hexdag_lab.worker.databases.database import with_databases

LARGE = 2**20  #: bytes; a larger input is only compared after a cell that names it, so that syncs stay fast
MOST_VALUES = 100_000  #: that are searched for such an input


class LiveInputs:
    """The notebook's own objects, and their stored values.

    Attributes:
        kept: The stored values as of the last `update`, by name.
        changed: The inputs that were changed in place.
    """

    def __init__(
        self,
        given: Mapping[str, Any],
        keep: Callable[[Any], ValueRef],
        give_engines: Callable[[str, Any], None] = lambda name, value: None,
    ) -> None:
        self._given, self._keep_value, self._give_engines = given, keep, give_engines
        self.kept = FrozenDict({composed(name): self._keep(name, value) for name, value in given.items()})
        self.changed: set[str] = set()
        self._seen = {composed(name): (value, _input_digest(value)) for name, value in given.items()}
        self._running, self._words = set[str](), set[str]()  # of the running cell; of all cells since the last update
        self._offered: dict[str, tuple[str, int]] = {}  # each input's digest, and the run's version when it got that
        self._reverted: set[str] = set()

    def cell_begins(self, text: str) -> None:
        """Note the names that a cell uses."""
        self._running = set(re.findall(r"\w+", text))
        self._words |= self._running

    def cell_ended(self) -> None:
        """Note that no cell runs."""
        self._running = set()

    def forget_pruned(self, present: Mapping[str, ValueRef], is_stored: Callable[[ValueRef], bool]) -> None:
        """Let `update` store a value again that the run has left, as by a revert, and that was pruned since."""
        for name, kept in self.kept.items():
            if kept != present.get(name) and not is_stored(kept):
                self._seen.pop(name, None)

    def update(self, namespace: dict[str, Any]) -> FrozenDict[ValueRef]:
        """Store the inputs that have changed, and return all. Raises `SchemaError` if one cannot be stored."""
        named, kept, seen = set(map(id, _named(self._words, namespace))), dict[str, ValueRef](), {}
        for given, value in list(self._given.items()):
            name = composed(given)
            old, before = self._seen.get(name, (None, b""))
            is_same = bool(before) and old is value and self.kept[name].size > LARGE and id(value) not in named
            seen[name] = value, before if is_same else _input_digest(value, before)
            is_new_engine = name in self.kept and bool(self.kept[name].servers) and old is not value
            kept[name] = self.kept[name] if seen[name][1] == before and not is_new_engine else self._stored(name, value)
        self.changed |= {name for name in {*kept, *self.kept} if kept.get(name) != self.kept.get(name)}
        self.kept, self._seen, self._words = FrozenDict(kept), seen, set(self._running)
        return self.kept

    def for_run(self, state: RunState, namespace: dict[str, Any]) -> dict[str, ValueRef]:
        """Do `update`, and return the inputs that a run should have. A revert holds until the value changes."""
        inputs = dict(self.update(namespace))
        self._reverted = {name for name in inputs if self._is_reverted(state, name)}
        for name in self._reverted:
            del inputs[name]
        return inputs | {name: state.inputs[name] for name in self._reverted if name in state.inputs}

    def _is_reverted(self, state: RunState, name: str) -> bool:
        """Whether the run has had an input's present value since it was given, and has another one now."""
        wanted = self.kept[name].sha256
        if name not in self._offered or self._offered[name][0] != wanted:
            self._offered[name] = wanted, state.version
        versions = state.versions[self._offered[name][1] - 1 :]
        has_value = (name in each.inputs and each.inputs[name].sha256 == wanted for each in reversed(versions))
        return not next(has_value) and any(has_value)

    def readers_of_reverted(self, state: RunState) -> dict[str, str]:
        """Return the nodes that take another value than the notebook has given, with the reason for each."""
        return {
            node: f"the run has gone back to an earlier {name}; run the cell of lab.live to give it yours again"
            for name in sorted(self._reverted)
            for node, entry in state.dag.entries.items()
            if name in taken(entry, state.inputs)
        }

    def _keep(self, name: str, value: Any) -> ValueRef:
        kept = self._keep_value(value)
        if kept.servers:
            self._give_engines(composed(name), value)
        return kept

    def _stored(self, name: str, value: Any) -> ValueRef:
        try:
            return self._keep(name, value)
        except SchemaError as error:
            raise SchemaError(f"the input {name} has changed: {error}") from error


def _input_digest(value: Any, before: bytes = b"") -> bytes:
    """A connection counts as its database. While it is closed or in a transaction, the run keeps what it has."""
    try:
        return value_digest(with_databases(value, checks_again=False))
    except Refused:
        return before


def value_digest(value: Any) -> bytes:
    """The digest that a constant would have. Pickles of an unchanged value can differ."""
    root = value if callable(value) else None  # the walk asks it for `__module__`, on which texts of pandas 2.1 fail
    walk = WalkWithoutVendored(root, is_vendored)
    parts = [walk.refer(value), *walk.described()]
    if not walk.known:  # the walk has missed a part, such as the last rows of a long column of dates or UUIDs
        with suppress(SchemaError):
            parts.append(values.measured(value)[1].encode())
    return digest(*parts)


def _named(words: Iterable[str], namespace: dict[str, Any]) -> Iterator[Any]:
    """Yield the values of variables, the values in small dicts, and those that the notebook's functions use."""
    variables = [namespace[word] for word in words if word in namespace]
    return (reached.value for reached in reachable(variables, opens=_is_small_dict, most=MOST_VALUES))


def _is_small_dict(value: Any) -> bool:
    return type(value) is dict and len(value) <= 1000
