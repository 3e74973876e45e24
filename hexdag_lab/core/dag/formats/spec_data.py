"""Specs as JSON-able data and back, for graphs and changes as text.

The data has no code, only its name and hash. Fields with their default value are left out.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from fractions import Fraction
from functools import lru_cache
from operator import attrgetter
from typing import Any

from hexdag_lab.core.base.codec import decode, decode_data, encode, encode_data, register
from hexdag_lab.core.base.errors import DagError, SchemaError
from hexdag_lab.core.dag.code.identity.function_code import Code, Param
from hexdag_lab.core.dag.code.signature.callback import Callback
from hexdag_lab.core.dag.code.signature.models import Model, model_from_data, model_to_data
from hexdag_lab.core.dag.code.source.definitions import NodeSource, SourceTable, sources_in
from hexdag_lab.core.dag.node import CALLBACKS, DEFAULTS, NodeSpec

PLAIN_FIELDS = (
    "retries", "backoff", "timeout", "version", "agent", "cache", "effects", "durable", "exclusive", "blob",
    "optional", "concurrency", "metric", "best", "retry_on", "always", "files", "each", "workers",
)  # fmt: skip
_plain_values = attrgetter(*PLAIN_FIELDS)
_PLAIN_DEFAULTS = tuple(DEFAULTS[name] for name in PLAIN_FIELDS)

_FIELDS = frozenset(
    {"!", "name", "code", "params", "requires", "after", "cost", "in_model", "out_model", *CALLBACKS, *PLAIN_FIELDS}
) | {"inputs"}
#: fields that only the journal has
_OF_RECORDS = frozenset({"ordered", "source", "sources", "hidden", "answer", "input_order"})


def code_to_data(code: Code) -> dict[str, Any]:
    """Code as JSON-able data: its name and hash."""
    data: dict[str, Any] = {"name": code.name, "module": code.module, "digest": code.digest.hex()}
    data["params"] = [[p.name, p.required, p.kind] for p in code.params]
    return data if code.known else data | {"known": False}


def code_to_record(code: Code) -> dict[str, Any]:
    """Code as the journal keeps it: with the digests that tell what has changed."""
    data = code_to_data(code)
    if code.own:
        data["own"] = code.own.hex()
    if code.reached:
        data["reached"] = " ".join([f"{name}={mark}" for name, mark in code.reached])
    if code.first:
        data["first"] = code.first.hex()
    if code.defaults:
        data["defaults"] = code.defaults
    if code.has_new_prompt:
        data["has_new_prompt"] = True
    return data


def spec_to_data(
    spec: NodeSpec, code: Callable[[Code], Any] | None = None, sources: SourceTable | None = None
) -> dict[str, Any]:
    """A spec as JSON-able data: for the journal, or for a graph file if `code` is given to write its code.

    Its source is left out, unless there is a table for it."""
    is_record = code is None
    code = code or code_to_record
    data: dict[str, Any] = {"name": spec.name, "code": code(spec.code)}
    if spec.params:
        data["params"] = encode_data(dict(spec.data))
    if sources is not None and spec.source is not None:
        data["source"] = sources.index(spec.source)
    if is_record:
        data |= _only_for_journal(spec)
    if spec.requires:
        data["requires"] = sorted(spec.requires)
    if spec.deps:
        data["after"] = list(spec.deps)
    if spec.inputs:
        data["inputs"] = dict(spec.inputs)
    if spec.cost:
        data["cost"] = str(spec.cost)
    for name in ("in_model", "out_model"):
        if (model := getattr(spec, name)) is not None:
            data[name] = model_to_data(model)
    for name in CALLBACKS:
        if (callback := getattr(spec, name)) is not None:
            data[name] = code(callback.code)
    if (plain := _plain_values(spec)) != _PLAIN_DEFAULTS:
        for name, value, default in zip(PLAIN_FIELDS, plain, _PLAIN_DEFAULTS, strict=True):
            if value != default:
                data[name] = list(value) if isinstance(value, tuple) else value
    return data


def _only_for_journal(spec: NodeSpec) -> dict[str, Any]:
    marks = {"ordered": spec.order, "hidden": spec.hides_result}
    data: dict[str, Any] = {name: True for name, is_set in marks.items() if is_set}
    if spec.answer is not None:
        data["answer"] = encode(spec.answer)
    if spec.input_order:
        data["input_order"] = list(spec.input_order)
    return data


Fit = Callable[[dict[str, Any], Code, str], dict[str, Any]]
"""Converts parameters from text to the types that the code of a node takes; the last argument is the node's name."""


def spec_from_data(
    data: Any, fit: Fit | None = None, *, from_file: bool = False, sources: Sequence[NodeSource] = ()
) -> NodeSpec:
    """The spec that `spec_to_data` was given, without its function. Raises `SchemaError` or another `DagError`.

    The order in the dicts of its parameters counts, except in records of the first scheme, which keep their digests."""
    if isinstance(data, Mapping) and (unknown := sorted(map(str, data.keys() - _FIELDS - _OF_RECORDS))):
        known = ", ".join(sorted(_FIELDS - {"!"}))
        raise SchemaError(f"node {data.get('name')!r}: unknown field {unknown[0]!r}; a node has {known}")
    try:
        more: dict[str, Any] = {name: data[name] for name in PLAIN_FIELDS if name in data}
        more |= {name: Callback(_code_from_data(data[name])) for name in CALLBACKS if data.get(name)}
        code, params = _code_from_data(data["code"]), decode_data(data.get("params", {}))
        return NodeSpec(
            data["name"],
            params=fit(params, code, data["name"]) if fit is not None and isinstance(params, dict) else params,
            requires=frozenset(_list(data, "requires")),
            deps=_list(data, "after"),
            inputs=data.get("inputs", DEFAULTS["inputs"]),
            cost=_fraction(data.get("cost", 0)),
            code=code,
            in_model=_model(data, "in_model"),
            out_model=_model(data, "out_model"),
            order=None if from_file or data.get("ordered") else b"",
            source=sources[data["source"]] if "source" in data else None,
            preview=False if data.get("hidden") else None,
            answer=decode(data["answer"]) if "answer" in data and not from_file else None,
            input_order=tuple(_list(data, "input_order")),
            **more,
        )
    except DagError:
        raise
    except (LookupError, TypeError, AttributeError, ValueError, ArithmeticError) as error:
        name = data.get("name", "?") if isinstance(data, Mapping) else data
        why = f"the field {error} is missing; add it" if isinstance(error, KeyError) else repr(error)
        raise SchemaError(f"node {name!r} cannot be read: {why}") from error


def _list(data: Mapping[str, Any], name: str) -> list[str]:
    found = data.get(name, [])
    if not isinstance(found, list | tuple) or not all(isinstance(item, str) for item in found):
        raise SchemaError(f"node {data.get('name')!r}: {name!r} must be a list of names, not {found!r}")
    return list(found)


def _model(data: Mapping[str, Any], name: str) -> Model | None:
    return model_from_data(data[name]) if data.get(name) else None


def _fraction(value: Any) -> Any:
    if isinstance(value, str) and re.fullmatch(r"\d{1,30}(/\d{1,30})?", value):
        numerator, _, denominator = value.partition("/")
        return Fraction(int(numerator), int(denominator or 1))
    return value


def _code_from_data(data: Mapping[str, Any]) -> Code:
    params = tuple([(str(name), bool(required), str(kind)) for name, required, kind in data["params"]])
    more = (data.get("own", ""), data.get("reached", ""), data.get("first", ""), data.get("defaults", ""))
    code = _code(str(data["name"]), str(data["module"]), data["digest"], params, bool(data.get("known", True)), more)
    return replace(code, has_new_prompt=True) if data.get("has_new_prompt") else code


@lru_cache(maxsize=1000)
def _code(
    name: str, module: str, digest: str, params: tuple[tuple[str, bool, str], ...], known: bool, more: tuple[str, ...]
) -> Code:
    """Cached, so that nodes with the same code share one object."""
    content = bytes.fromhex(digest)
    if len(content) != 32:
        raise SchemaError("the digest of code must be 32 bytes in hexadecimal")
    own, reached, first, defaults = more
    return Code(
        name,
        module,
        content,
        tuple([Param(*param) for param in params]),
        known,
        own=bytes.fromhex(own),
        reached=tuple([item.rpartition("=")[::2] for item in reached.split()]),
        first=bytes.fromhex(first),
        defaults=defaults,
    )


def spec_to_record(spec: NodeSpec) -> dict[str, Any]:
    """A spec with its source, as a record of its own."""
    sources = SourceTable()
    return spec_to_data(spec, sources=sources) | sources.to_data()


def spec_from_record(data: Mapping[str, Any]) -> NodeSpec:
    """The spec that `spec_to_record` was given."""
    return spec_from_data(data, sources=sources_in(data))


register(NodeSpec, "NodeSpec", spec_to_record, spec_from_record)
register(Code, "Code", code_to_record, _code_from_data)
