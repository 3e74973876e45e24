"""Writes a graph as JSON with a schema version, YAML or DOT, and reads JSON and YAML.

The text has no code, only its names and hashes. `from_json` takes the functions from a catalog. Without a catalog, the
graph can be shown, compared and changed, but not run.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Callable, Mapping
from functools import lru_cache
from json.encoder import encode_basestring as _quoted
from math import isfinite
from operator import itemgetter
from typing import Any, Protocol

from hexdag_lab.core.base.encoding import composed, text_of
from hexdag_lab.core.base.errors import DagError, SchemaError
from hexdag_lab.core.base.limits import MOST_DEPTH, check_file
from hexdag_lab.core.dag.code.identity.function_code import Code
from hexdag_lab.core.dag.code.signature.callback import Callback
from hexdag_lab.core.dag.code.source.definitions import SourceTable, sources_in
from hexdag_lab.core.dag.node import CALLBACKS, NOT_READ, NodeSpec, spec_of
from hexdag_lab.core.dag.tasks import task
from hexdag_lab.core.dag.wiring import Wire

from .spec_data import Fit, code_to_data, spec_from_data, spec_to_data
from .untyped import Written, fitted, tagged

MAX_NAMES = 8  #: names that an error lists
SCHEMA = 1  #: of the text; a new optional field does not change it, because older releases refuse unknown fields
#: upgrades from each older schema to the next: schema -> function of the data
UPGRADES: dict[int, Callable[[dict[str, Any]], dict[str, Any]]] = {}
_FIELDS = frozenset({"schema", "version", "nodes", "edges", "!"})


class Graph(Protocol):
    """The part of a `Dag` that is written."""

    @property
    def version(self) -> int: ...
    @property
    def entries(self) -> Mapping[str, Any]: ...
    @property
    def waves(self) -> tuple[tuple[str, ...], ...]: ...


Parts = tuple[list[tuple[NodeSpec, tuple[Wire, ...]]], int]
"""The arguments of `Dag.from_entries`: specs with their wires, and the version number."""


def dag_to_data(dag: Graph, code: Callable[[Code], Any] | None = None) -> dict[str, Any]:
    """A graph as JSON-able data, nodes and edges sorted; `code` as for `spec_to_data`."""
    entries = sorted(dag.entries.items(), key=itemgetter(0))
    sources = SourceTable()
    nodes = [spec_to_data(entry.spec, code, None if code else sources) for _, entry in entries]
    edges = [[up, name, param] for name, entry in entries for up, param in entry.wires]
    return {"schema": SCHEMA, "version": dag.version, "nodes": nodes, "edges": edges} | sources.to_data()


def dag_from_data(
    data: Any, catalog: Mapping[str, Any] | None = None, fit: Fit | None = None, *, from_file: bool = False
) -> Parts:
    """The parts of the graph that `dag_to_data` was given; raises `SchemaError` or another `DagError`."""
    data = _upgraded(data) if isinstance(data, dict) else data
    if not isinstance(data, dict) or not isinstance(data.get("nodes"), list):
        raise SchemaError("this is not a graph: expected an object with a list 'nodes'")
    schema = data.get("schema")
    if schema != SCHEMA or type(schema) is not int:
        fix = f"write {SCHEMA}, a whole number" if str(schema) in (f"{SCHEMA}", f"{SCHEMA}.0") else "upgrade it"
        raise SchemaError(f"this graph has schema {schema!r}, but this hexdag_lab reads schema {SCHEMA}; {fix}")
    if unknown := sorted(map(str, data.keys() - _FIELDS - (set() if from_file else {"sources"}))):
        raise SchemaError(f"a graph has no field {unknown[0]!r}; it has schema, version, nodes and edges")
    version = data.get("version", 1)
    if type(version) is not int or version < 1:
        raise SchemaError(f"the version of a graph must be a whole number from 1, not {version!r}")
    if catalog is None:
        sources = sources_in(data)
        specs = [spec_from_data(node, fit, from_file=from_file, sources=sources) for node in data["nodes"]]
    else:
        operations = _Operations(catalog)
        specs = [operations.complete(spec_from_data(node, operations.fit)) for node in data["nodes"]]
    wires = _wires({spec.name for spec in specs}, data.get("edges", []))
    if len(wires) != len(specs):
        [(twice, _)] = Counter(spec.name for spec in specs).most_common(1)
        raise SchemaError(f"two nodes are named {twice!r}; rename one")
    return [(spec, tuple(wires[spec.name])) for spec in specs], version


def _upgraded(data: dict[str, Any]) -> dict[str, Any]:
    """Data of an older schema, upgraded to this one."""
    schema = data.get("schema")
    if type(schema) is int and schema in UPGRADES:
        for step in range(schema, SCHEMA):
            data = UPGRADES[step](data)
        data = {**data, "schema": SCHEMA}
    return data


def _wires(names: set[str], edges: Any) -> dict[str, list[Wire]]:
    """The wires of each node, sorted by upstream."""
    found: dict[str, dict[str, Wire]] = {name: {} for name in names}
    if not isinstance(edges, list):
        raise SchemaError("'edges' must be a list of [upstream, node, parameter]")
    if not all(map(str.isascii, names)):
        edges = [_composed(edge) for edge in edges]
    for edge in edges:
        match edge:
            case [str(up), str(down), str() | None as param] if up in names and down in names:
                if up in found[down]:
                    raise SchemaError(f"the edge {up} -> {down} is listed twice; remove one")
                found[down][up] = Wire(up, param)
            case [str(up), str(down), str() | None]:
                missing = up if up not in names else down
                raise SchemaError(f"edge {edge!r}: there is no node {missing!r}; add it, or remove the edge")
            case _:
                raise SchemaError(f"{edge!r} is not an edge; write [upstream, node, parameter]")
    return {name: [wires[up] for up in sorted(wires)] for name, wires in found.items()}


def _composed(edge: Any) -> Any:
    return [composed(end) if isinstance(end, str) else end for end in edge] if isinstance(edge, list) else edge


class _Operations:
    """Finds the functions of nodes in a catalog: by the hash of the code, else by the name of the function or node."""

    def __init__(self, catalog: Mapping[str, Any]) -> None:
        self._by_name = {name: spec_of(value) for name, value in catalog.items()}
        specs = [task("anybody", "Stands for all tasks, which no catalog lists."), *self._by_name.values()]
        self._by_code = {digest: spec for spec in specs for digest in (spec.code.first, spec.code.digest) if digest}

    def find(self, code: Code, node: str, *more: str) -> NodeSpec:
        names = (code.name, code.name.rpartition(".")[2], *more)
        named = (self._by_name[name] for name in names if name in self._by_name)
        found = self._by_code.get(code.digest) or next(named, None)
        if found is None:
            there = ", ".join(sorted(self._by_name)[:MAX_NAMES]) or "nothing"
            raise SchemaError(f"node {node!r}: the catalog has no operation {names[1]!r}; it has {there}")
        return found

    def fit(self, params: dict[str, Any], code: Code, node: str) -> dict[str, Any]:
        """Parameters converted to the types that the function of a node takes."""
        return fitted(params, self.find(code, node, node).fn, node)

    def complete(self, spec: NodeSpec) -> NodeSpec:
        """A spec with its functions from the catalog."""
        found = self.find(spec.code, spec.name, spec.name)
        code = found.code if found.version == spec.version else NOT_READ
        callbacks = {}
        for name in CALLBACKS:
            wanted, own = getattr(spec, name), getattr(found, name)
            if wanted is not None and own is not None and wanted.code.digest in (own.code.digest, own.code.first):
                # the node in the catalog has the same one, with its function
                callbacks[name] = own
            elif wanted is not None:
                other = self.find(wanted.code, spec.name)
                callbacks[name] = Callback(other.code, other.fn)
        return spec.but(fn=found.fn, code=code, blob=None, **callbacks)


def _fit_alone(params: dict[str, Any], _: Code, node: str) -> dict[str, Any]:
    return fitted(params, None, node)


_TEXT_FIELDS = frozenset(
    {"name", "version", "agent", "exclusive", "requires", "after", "each", "module", "digest", "edges"}
)
_BOOL_FIELDS = frozenset({"cache", "effects", "durable", "optional"})


def _typed_graph(data: Any) -> Any:
    if not isinstance(data, dict):
        return _typed_fields(data)
    return {name: _typed_fields(item, name if name == "edges" else "") for name, item in data.items()}


def _typed_fields(data: Any, key: str = "") -> Any:
    """Give each `Written` value the type of its field, except in parameters: their types depend on the function."""
    if isinstance(data, list):
        return [_typed_fields(item, key) for item in data]
    if isinstance(data, dict):
        params = "params" if "code" in data else None  # only of a node: the data of code has a list of that name
        return {name: tagged(item) if name == params else _typed_fields(item, name) for name, item in data.items()}
    if not isinstance(data, Written):
        return data
    if key in _TEXT_FIELDS and data.value is not None:
        return data.text
    if key in _BOOL_FIELDS:
        return data.answer()
    return data.value if type(data.value) in (int, float) else data.settled()


def to_json(dag: Graph) -> str:
    return _indented(dag_to_data(dag, code=lambda code: code), "\n")


def _indented(value: Any, pad: str) -> str:
    """The output of `json.dumps(value, indent=1)`, with a cache for `Code`, which many nodes share.

    `pad`: a line end and the indentation of the closing bracket. Keys are text.
    """
    if isinstance(value, str):
        return _quoted(value)
    inner = pad + " "
    if isinstance(value, dict) and value:
        items = [f"{_quoted(key)}: {_indented(item, inner)}" for key, item in value.items()]
        return f"{{{inner}{f',{inner}'.join(items)}{pad}}}"
    if isinstance(value, list | tuple) and value:
        return f"[{inner}{f',{inner}'.join([_indented(item, inner) for item in value])}{pad}]"
    if isinstance(value, Code):
        return _indented_code(value, pad)
    return json.dumps(value, allow_nan=False)


@lru_cache(maxsize=1000)
def _indented_code(code: Code, pad: str) -> str:
    return _indented(code_to_data(code), pad)


def _text(source: object) -> str:
    if not isinstance(source, str | bytes):
        fix = "; pass the file's text: path.read_text()" if hasattr(source, "__fspath__") else ""
        raise SchemaError(f"a graph is read from str or bytes, not from {type(source).__name__}{fix}")
    check_file("the text of this graph", len(source))
    return text_of(source)


def from_json(text: str | bytes, catalog: Mapping[str, Any] | None = None) -> Parts:
    ambiguous: list[Written] = []  # numbers that Python writes in another way, such as 3.10, which may be a version

    def number(text: str) -> Any:
        value = _finite(text)
        if repr(value) == text:
            return value
        ambiguous.append(Written(text, value))
        return ambiguous[-1]

    try:
        data = json.loads(
            _text(text), object_pairs_hook=_no_duplicates, parse_constant=_no_constant, parse_float=number
        )
    except DagError:
        raise
    except RecursionError:
        raise SchemaError(f"invalid JSON: data is nested deeper than {MOST_DEPTH} levels; flatten it") from None
    except ValueError as error:
        raise SchemaError(f"invalid JSON: {error}") from error
    if ambiguous:
        return dag_from_data(_typed_graph(data), catalog, _fit_alone, from_file=True)
    return dag_from_data(data, catalog, from_file=True)


def _no_duplicates(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) < len(pairs):
        [(twice, _)] = Counter(key for key, _ in pairs).most_common(1)
        raise SchemaError(f"an object has the key {twice!r} twice; remove one")
    return found


def _no_constant(name: str) -> Any:
    raise SchemaError(f"{name} is not a finite number")


def _finite(text: str) -> float:
    value = float(text)
    return value if isfinite(value) else _no_constant(text)


def to_yaml(dag: Graph) -> str:
    from . import yaml_text  # imports PyYAML, which nothing else here needs

    return yaml_text.dumps(dag_to_data(dag, code_to_data))


def from_yaml(text: str | bytes, catalog: Mapping[str, Any] | None = None) -> Parts:
    from . import yaml_text  # imports PyYAML, which nothing else here needs

    return dag_from_data(_typed_graph(yaml_text.loads(_text(text))), catalog, _fit_alone, from_file=True)


def to_graphviz(dag: Graph) -> Any:
    from . import dot_text  # imports graphviz, which nothing else here needs

    return dot_text.digraph(dag.waves, [(w.up, name) for name, entry in dag.entries.items() for w in entry.wires])
