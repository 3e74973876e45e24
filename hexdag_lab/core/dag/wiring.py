"""Wiring: which upstream fills which parameter. This is decided once, when a node is added, and stored as wires.

1. By name: a node with the name of a parameter fills it, even without `.after()`. A spec's `inputs` give other names.
2. If exactly one upstream and exactly one required parameter are left, that upstream fills it.
3. `**kw`, or a required parameter named `inputs`, takes all remaining upstreams as name -> value.
4. Any other upstream only sets the order.

A map gets its items by name only, and rule 2 never takes the parameter that is left for the item.

A change of these rules must leave existing graphs their wires.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable
from functools import lru_cache
from types import GenericAlias
from typing import Any, NamedTuple

from hexdag_lab.core.base.codec import namedtuple
from hexdag_lab.core.base.errors import TypeMismatch, UnboundParameter

from .code.identity.function_code import Param
from .code.signature.annotations import UNKNOWN, demands, misfits, returned, shown, values_of
from .code.signature.models import misfit, misfit_in_dict, misfit_of_type
from .node import NodeSpec

MANY = "*"  #: `param` of a wire whose value goes into the collector (rule 3), under the upstream's name


class Wire(NamedTuple):
    """`up` fills parameter `param`. None only sets the order, "*" is the dict of remaining upstreams."""

    up: str
    param: str | None


namedtuple(Wire)
shared = lru_cache(maxsize=2**12)(Wire)  # for bulk loads, where the same wire often repeats within a few nodes


def wire(
    spec: NodeSpec,
    ups: Iterable[str],
    exists: Callable[[str], bool],
    present: Iterable[Wire] = (),
    *,
    by_name: bool = True,
    new: Callable[[str, str | None], Wire] = Wire,
) -> tuple[Wire, ...]:
    """Wires of a node, sorted by upstream. `ups`: explicit upstreams; `present`: existing wires, which are kept.

    With `by_name`, nodes of the graph with the name of a parameter fill it. `new` makes a wire, or reuses one.
    """
    names, required, collector = spec.wiring
    wires = list(present)
    explicit = set(ups)
    filled = set(spec.params)
    known: Container[str] = ()
    if wires:
        known = {w.up for w in wires}
        explicit.difference_update(known)
        filled.update([w.param for w in wires if w.param is not None])
    if spec.inputs and by_name:
        for name, up in spec.inputs.items():
            if name not in filled and up != spec.name and exists(up):
                if up in known:
                    raise UnboundParameter(f"{spec.name}: {up!r} can fill only one parameter; give {name!r} another")
                wires.append(new(up, name))
                explicit.discard(up)
                known = {w.up for w in wires}
        filled.update(spec.inputs)  # the run's inputs fill the rest of them
    for name in names:
        if name in filled:
            continue
        if name in explicit:
            explicit.remove(name)
        elif not (by_name and name not in known and name != spec.name and exists(name)):
            continue
        wires.append(new(name, name))
        filled.add(name)
    if explicit:
        unfilled = [name for name in required if name not in filled and name != spec.each]
        if len(explicit) == 1 and len(unfilled) == 1 and not needs_item_parameter(spec):
            param: str | None = unfilled[0]
        else:
            param = MANY if collector and collector not in filled else None
        wires += [new(up, param) for up in explicit]
    wires.sort()  # by upstream: no two have the same
    return tuple(wires)


def needs_item_parameter(spec: NodeSpec) -> bool:
    """Whether a node is a map whose item goes to the one required parameter that nothing fills."""
    return spec.each is not None and spec.each not in spec.code.names()


def rewire(spec: NodeSpec, old: Iterable[Wire], exists: Callable[[str], bool]) -> tuple[Wire, ...]:
    """Wires of a node with new code. A wire is kept if its parameter still exists and has no value."""
    old = tuple(old)
    names = set(spec.wiring.names) - set(spec.params)
    collects = spec.code.collector is not None
    stay = [w for w in old if (w.param in names) or (w.param == MANY and collects)]
    return wire(spec, (*(w.up for w in old), *spec.deps), exists, stay)


def check_wires(spec: NodeSpec, wires: Iterable[Wire]) -> None:
    """Raise `UnboundParameter` if a wire fills a parameter that does not exist, or if one is filled twice."""
    filled = dict.fromkeys(spec.params, "its params")
    names, _, collector = spec.wiring
    for up, param in wires:
        if param is None:
            continue
        if param == MANY:
            if collector is None:
                raise UnboundParameter(f"{spec.name}: {spec.code.name}() has no **kw that could take {up!r}")
            continue
        if param not in names:
            raise UnboundParameter(f"{spec.name}: {up!r} fills {param!r}, but {spec.code.name}() has no such parameter")
        if param in filled:
            raise UnboundParameter(f"{spec.name}: {param!r} is filled by both {filled[param]} and {up!r}")
        filled[param] = repr(up)


def no_item_parameter(node: str, source: str) -> UnboundParameter:
    """The error for a map whose parameters all have a value or a default."""
    text = f"{node}: no parameter is left for an item of {source!r}"
    return UnboundParameter(f"{text}; add one without a default, and name it {source!r} or like no node or input")


def check_models(spec: NodeSpec, wires: Iterable[Wire], upstream: Callable[[str], NodeSpec]) -> None:
    """Raise `TypeMismatch` if the result of an upstream does not fit a node, by its models or else its annotations."""
    if spec.each is not None:
        wires = _wires_of_map(spec, tuple(wires))
    elif spec.in_model is not None:
        _check_in_model(spec, [w for w in wires if w.param is not None], upstream)
        return
    wanted = demands(spec.fn)
    if not wanted:
        return
    collector = spec.code.collector
    for up, param in wires:
        name = collector if param == MANY else param
        if name is None or name not in wanted:
            continue
        wants = wanted[name]
        if param == MANY and Param(str(name), False, "many") not in spec.code.params:  # a dict named `inputs`, not **kw
            wants = values_of(wants)
        if wants is not UNKNOWN and misfits(given := gives(upstream(up)), wants):
            takes = f"parameter {name!r} of {spec.name} is {shown(wants)}"
            raise TypeMismatch(f"{up} -> {spec.name}: {up} returns {shown(given)}, but {takes}")


def _wires_of_map(spec: NodeSpec, wires: tuple[Wire, ...]) -> list[Wire]:
    """Return the wires of a map whose types can be checked. Raises `UnboundParameter` if they leave the item none."""
    filled = {spec.each, *spec.params, *(w.param for w in wires)}
    if needs_item_parameter(spec) and filled.issuperset(spec.code.shape.required):
        raise no_item_parameter(spec.name, spec.each)
    if spec.in_model is not None:  # it describes one item, as the annotation of the item's parameter does
        return []
    return [w for w in wires if w.param != spec.each]


def gives(up: NodeSpec) -> Any:
    """The type of a node's result, or `UNKNOWN`."""
    one = returned(up.fn) if up.out_model is None else up.out_model.cls or UNKNOWN
    if up.each is None:
        return one
    return GenericAlias(list, one) | GenericAlias(dict, (Any, one))


def _check_in_model(spec: NodeSpec, wires: list[Wire], upstream: Callable[[str], NodeSpec]) -> None:
    """Raises `TypeMismatch` if the output of an upstream node does not fit the `in_model` of `spec`."""
    wanted = spec.in_model
    filling = [w for w in wires if w.param != MANY]
    needed = {p.name for p in spec.required()} | {w.param for w in filling} | set(spec.params)
    alone = len(needed) == 1 and spec.code.collector is None
    for up, param in filling:
        given = upstream(up).out_model
        if given is not None and upstream(up).each is None:
            why = misfit(given, wanted) if alone else misfit_in_dict(given, str(param), wanted)
        elif alone and len(spec.code.names()) > 1:
            why = None  # an input of the run may fill another parameter, and then this is one item of a dict
        else:
            why = misfit_of_type(gives(upstream(up)), None if alone else param, wanted)
        if why:
            raise TypeMismatch(f"{up} -> {spec.name}: {why}")
