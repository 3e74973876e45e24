"""`Reload`: a function has new code, also for the nodes that a change does not name, and for the catalog.

A reload is decided while agents go on adding nodes of the same function. So its change says which code replaces which,
and `with_new_code` gives that to any node that still has the old code. A revert has the inverse reloads.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import DagError
from hexdag_lab.core.base.frozen import FrozenDict

from .catalog import Listed, key_of
from .code.signature.params import objects_in
from .code.source.pieces import same_function
from .node import CALLBACKS, MODELS, NodeSpec


@record
class Reload:
    """One function's code before and after, each as a sample node whose code is stored.

    Attributes:
        old_key: The `key_of` nodes with the old code.
        new_key: The same with the new code.
        old: None if only a catalog had that code, and this process no longer has it.
        new: None in the inverse of such a reload.
        operation: The operation of the run's catalog that gets the new code; empty if it is none.
    """

    old_key: str
    new_key: str
    old: NodeSpec | None
    new: NodeSpec | None
    operation: str = ""

    @property
    def inverse(self) -> Reload:
        return Reload(self.new_key, self.old_key, self.new, self.old, self.operation)

    @property
    def identity(self) -> tuple[str, ...]:
        """What the digest of a change covers of it."""
        blob = "" if self.new is None else self.new.blob or ""
        return self.old_key, self.new_key, self.operation, blob

    @property
    def new_values(self) -> dict[str, object]:
        """The parameters to which the new code gives values of its own, as with `@node(params=…)`."""
        if self.old is None or self.new is None:
            return {}
        old_data, new_data = self.old.data, self.new.data
        names = [name for name in new_data if name not in old_data or old_data[name] != new_data[name]]
        return {name: self.new.params[name] for name in names}

    def has_old_code(self, spec: NodeSpec) -> bool:
        """Whether a node has the function as it was, with any options."""
        if self.old is None or self.new is None or spec.code.digest == self.new.code.digest:
            return False
        code, old_code = spec.code, self.old.code
        if (code.module, code.name) != (old_code.module, old_code.name):
            return False
        if code.known and old_code.known:
            return code.digest == old_code.digest
        return same_function(spec, self.old)  # a worker's digests cannot be compared with those of a notebook


def with_new_code(spec: NodeSpec, reloads: Iterable[Reload]) -> NodeSpec:
    """Return a node after some reloads, the oldest first; the same object if they leave it as it is.

    Raises `DagError` if the node has the old code, and cannot take the new."""
    result = spec
    for reload in reloads:
        if reload.new is not None and key_of(result) == reload.old_key:
            result = _like_sample(result, reload.new, reload.new_values)
        elif reload.old is not None and reload.new is not None and reload.has_old_code(result):
            result = _with_function(result, reload.old, reload.new)
    return spec if result.digest == spec.digest else result


def _like_sample(spec: NodeSpec, sample: NodeSpec, values: Mapping[str, object]) -> NodeSpec:
    """Return a node with the code and the options of `sample`."""
    _check_classes(spec, sample)
    params = {**spec.params, **values}
    cost = max(spec.cost, sample.cost)
    return sample.but(name=spec.name, params=params, inputs={}, cost=cost).with_inputs_of(spec)


def _with_function(spec: NodeSpec, old: NodeSpec, new: NodeSpec) -> NodeSpec:
    """Return a node with the code of `new`, and its own options."""
    _check_classes(spec, new)
    if _stored_options(spec) != _stored_options(old):
        raise DagError(f"{spec.name} has callbacks or models of its own, which are stored with the old code")
    stored = {name: getattr(new, name) for name in (*CALLBACKS, *MODELS, "version")}
    return spec.but(fn=None, code=new.code, blob=new.blob, source=new.source, **stored)


def _stored_options(spec: NodeSpec) -> list[str]:
    """The options that are pickled together with a node's function."""
    return [name for name in (*CALLBACKS, *MODELS) if getattr(spec, name) is not None]


def _check_classes(spec: NodeSpec, sample: NodeSpec) -> None:
    """The classes of objects in parameters are pickled together with the function, too."""
    stored = {(value.of, value.code) for value in objects_in(sample.data)}
    for value in objects_in(spec.data):
        if (value.of, value.code) not in stored:
            raise DagError(f"{spec.name} has a parameter of the class {value.of}, which is stored with the old code")


def operations_after(operations: FrozenDict[Listed], reloads: Iterable[Reload]) -> FrozenDict[Listed]:
    """Return what a run stores of its catalog after some reloads. Each operation keeps its risk and its cost."""
    for reload in reloads:
        listed = operations.get(reload.operation)
        if listed is not None and listed.key == reload.old_key:
            operations = operations.updated({reload.operation: replace(listed, key=reload.new_key)})
    return operations


def undoing(reloads: Iterable[Reload], operations: FrozenDict[Listed]) -> tuple[Reload, ...]:
    """Return the reloads that take others back. An operation that a queue's new rules have replaced since stays."""
    inverses = []
    for reload in reversed(list(reloads)):
        inverse = reload.inverse
        earlier = operations_after(operations, [inverse])
        inverses.append(replace(inverse, operation="") if earlier == operations else inverse)
        operations = earlier
    return tuple(inverses)


def renewed_operations(reloads: Iterable[Reload]) -> list[str]:
    """Return the names of the operations that get other code, sorted."""
    return sorted({reload.operation for reload in reloads if reload.operation})
