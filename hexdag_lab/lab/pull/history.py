"""The revisions of each node (see `core/machine/history.py`) as text, so that they can be compared with a file."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from pathlib import PurePath
from typing import Any, NamedTuple

from hexdag_lab.core.dag.asked import own_inputs
from hexdag_lab.core.dag.code.display.text_diff import FunctionText
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.source.definitions import Definition, NodeSource
from hexdag_lab.core.dag.code.source.literals import Literals
from hexdag_lab.core.dag.code.source.pieces import NodeCode, Piece, code_in, identity_of, value_identity
from hexdag_lab.core.dag.code.source.text_nodes import full_source, is_text, own_params, undecorated
from hexdag_lab.core.dag.code.syntax import bound_by, global_names, parsed
from hexdag_lab.core.dag.dag import Dag, Entry
from hexdag_lab.core.dag.formats.spec_data import PLAIN_FIELDS
from hexdag_lab.core.dag.node import CALLBACKS, DEFAULTS, MODELS, REPLACED, NodeSpec, part_of
from hexdag_lab.core.dag.tasks import VERSION, is_task, run_inputs_of
from hexdag_lab.core.machine.history import revisions_of
from hexdag_lab.core.machine.state import RunState, Version

PLAIN_OPTIONS = (*(name for name in PLAIN_FIELDS if name != "blob"), "requires", "cost", "inputs")
OPTIONS = (*PLAIN_OPTIONS, *CALLBACKS, *MODELS, "outputs")
_NO_CODE = NodeCode(Piece("", "", "constant", "", b"", lacks="its source"), ())
#: Stands for the function of every task. `hx.task` has none to write, and so cannot replace one.
TASK_CODE = NodeCode(Piece("", "", "constant", "", b"task", lacks="for a task"), ())


class Setting(NamedTuple):
    """The name of a parameter, or of an option."""

    name: str
    is_param: bool


class SettingValue(NamedTuple):
    """The value of a setting as an expression, with the imports that it needs."""

    text: str
    identity: bytes
    imports: tuple[Piece, ...] = ()
    lacks: str = ""


class NodeRevision(NamedTuple):
    """A node in one version.

    Attributes:
        module: The module of its function.
        deps: The upstreams that no parameter names.
        in_file: Whether the version is what the file defined: its first, or one that a notebook's cells made.
        own_code: Whether its function came from the owner's file, also by `reload`.
        by_colleague: Whether somebody other than the user who pulls has proposed it.
    """

    version: Version
    spec: NodeSpec
    module: str
    code: NodeCode
    settings: Mapping[Setting, SettingValue]
    deps: frozenset[str]
    in_file: bool
    own_code: bool
    by_colleague: bool


class NodeHistory(NamedTuple):
    """The states of a node, first to last.

    Attributes:
        removed: The version that removed it, if the run no longer has it.
        renewed: The number of states that it had before it was removed and then proposed again as a text.
        restored: The version that brought it back after its removal, as a revert does. A pull may have deleted it
            from the file in between, which is no edit of the owner's.
    """

    name: str
    states: list[NodeRevision]
    removed: Version | None = None
    renewed: int = 0
    restored: Version | None = None

    @property
    def last(self) -> NodeRevision:
        return self.states[-1]

    @property
    def given(self) -> list[NodeRevision]:
        """The states that the file has defined, except those of an earlier node with its name."""
        return [state for state in self.states[self.renewed :] if state.in_file]

    @property
    def is_question(self) -> bool:
        """Whether the file has last defined it by `%%ask`, which alone gives a task of a file an order of inputs."""
        return bool(self.given and self.given[-1].spec.input_order)

    @property
    def upstreams(self) -> set[str]:
        """The nodes that it depends on in the end. One of a node's `outputs` stands for that node."""
        dag = self.last.version.dag
        return {part_of(dag.nodes[up]) or up for up in dag.dependencies(self.name)}

    def changes(self, part: Callable[[NodeRevision], Hashable]) -> Iterator[NodeRevision]:
        """Yield the first state, and those in which a part of the node became different."""
        for index, state in enumerate(self.states):
            if index == 0 or part(state) != part(self.states[index - 1]):
                yield state

    def functions(self) -> list[Piece]:
        """Return all functions that it has had, also the one that a text replaced before this run was forked."""
        first = self.states[0].spec
        replaced = _code_of_text(str(first.params.get(REPLACED, "")), first.code.name) if is_text(first) else _NO_CODE
        return [replaced.function, *(state.code.function for state in self.states)]


def histories(state: RunState, *, notebook: bool, earlier: FunctionText, user: str = "") -> dict[str, NodeHistory]:
    """Return the history of each node, except those that hand on parts of a result.

    Args:
        state: The run.
        notebook: Whether the file is a notebook, whose cells may have changed the run themselves.
        earlier: Finds the functions of nodes that earlier releases have stored.
        user: Whose file it is. Each user of a queue has their own, so a colleague's cells are not in it.
    """
    from_file = {"start", "cells"} if notebook else {"start"}
    names = set[str]().union(*(version.dag.entries for version in state.versions))
    revisions = [
        (name, change) for name in sorted(names) for change in revisions_of(state, name, partial(_edges, name))
    ]
    nodes: dict[str, NodeHistory] = {}
    own_modules: set[str] = set()
    for name, (version, spec, origin) in sorted(revisions, key=lambda pair: pair[1].version.number):
        states = nodes[name].states if name in nodes else []
        if spec is None or part_of(spec):
            if states:
                nodes[name] = nodes[name]._replace(removed=nodes[name].removed or version)
            continue
        by_colleague = bool(user) and origin != "start" and version.by != user
        is_foreign = by_colleague and state.queue is not None
        in_file = origin in from_file and not is_foreign
        if in_file and not is_text(spec):
            own_modules.add(spec.code.module)
        is_reload = origin == "reload" and spec.code.module in own_modules and not is_foreign
        is_forked = origin == "start" and is_text(spec)  # it was proposed in the run before the fork
        source = None if is_task(spec) else full_source(spec)
        revision = NodeRevision(
            version,
            spec,
            module=source.module if source else spec.code.module,
            code=_code(spec, source, earlier),
            settings=_settings(spec, source, version.dag),
            deps=_deps(version.dag.entries[name]),
            in_file=in_file and not is_forked,
            own_code=(in_file or is_reload) and not is_text(spec),
            by_colleague=by_colleague,
        )
        before = nodes.get(name, NodeHistory(name, []))
        renewed = len(states) if before.removed and is_text(spec) else before.renewed
        restored = version if before.removed else before.restored
        nodes[name] = NodeHistory(name, [*states, revision], renewed=renewed, restored=None if in_file else restored)
    return nodes


def with_entry(revision: NodeRevision, entry: Entry) -> NodeRevision:
    """Return a revision with another spec and other wires. The spec must have its source."""
    spec = entry.spec
    assert spec.source is not None
    settings = _settings(spec, spec.source, revision.version.dag)
    return revision._replace(spec=spec, code=code_in(spec.source), settings=settings, deps=_deps(entry))


def _deps(entry: Entry) -> frozenset[str]:
    """Return what a file has to name in `deps` or `after`. For a task, that includes the run's inputs."""
    spec = entry.spec
    unnamed = (wire.up for wire in entry.wires if spec.input_for(wire.param or "") != wire.up)
    own = own_inputs(spec).values()  # a question's variables have other names in the run, so they need `inputs=`
    return frozenset([*unnamed, *run_inputs_of(spec)]).difference(own)


def _edges(name: str, dag: Dag) -> tuple[object, object]:
    """Return what a file says about a node besides its spec: its wires, and the names of its outputs."""
    parts = (dag.nodes[down] for down in dag.dependents(name))
    return dag.wires(name), next((part.params["outputs"] for part in parts if part_of(part) == name), ())


def option_value(name: str, value: Any) -> SettingValue | None:
    """Return an option in one spelling, whichever way it was given; None for its default."""
    if name in ("requires", "retry_on", "files") and value:
        value = [value] if isinstance(value, str) else sorted(value)
    elif name in ("cost", "backoff", "timeout") and value is not None and not isinstance(value, str):
        value = int(value) if float(value).is_integer() else float(value)
    elif name == "inputs":
        value = dict(sorted(dict(value).items()))
    elif name == "outputs":
        value = tuple(value)
    elif name == "version" and value is not None:
        value = str(value)
    return None if value == DEFAULTS[name] or value == [] else param_value("", value)


def param_value(name: str, value: Any) -> SettingValue:
    """Return the value of a parameter as an expression."""
    imports: list[Piece] = []

    def imported(named: Any) -> str | None:
        """The name by which a file can refer to the class `named`. Its import is added to `imports`."""
        if not isinstance(named, type):
            return None
        module = named.__module__.partition("._")[0]
        member = "Path" if issubclass(named, PurePath) and "Pure" not in named.__name__ else named.__name__
        if module == "numpy":  # its `bool` would hide Python's
            imports.append(import_piece("import numpy as np"))
            return "np.bool_" if member == "bool" else f"np.{member}"
        if module != "builtins":
            imports.append(import_piece(f"from {module} import {member}"))
        return member

    writer = Literals(imported)
    text = writer.write(value)
    lacks = "a secret" if masked(name, value) is not value else ", ".join(writer.hidden)
    return expression_value(text)._replace(imports=tuple(dict.fromkeys(imports)), lacks=lacks)


def import_piece(text: str) -> Piece:
    """Return the import of one name that a value needs."""
    [statement] = parsed(text).body
    [name] = bound_by(statement)
    return Piece("", name, "import", text, identity_of(statement, name), proposed=True)


def expression_value(text: str) -> SettingValue:
    """Return an expression as a value."""
    statement: Any = parsed(text).body[0]
    return SettingValue(text, value_identity(statement.value))


def _settings(spec: NodeSpec, source: NodeSource | None, dag: Dag) -> dict[Setting, SettingValue]:
    """A node's parameters and options, each with the text that would set it in a file."""
    found = {Setting(name, True): param_value(name, spec.data[name]) for name in own_params(spec)}
    options = {name: getattr(spec, name) for name in PLAIN_OPTIONS}
    _, options["outputs"] = _edges(spec.name, dag)
    if is_task(spec) and spec.version == VERSION:  # `hx.task` sets it
        del options["version"]
    # In a file, a task names the run's inputs in its `deps`, and a function by its parameters.
    implied = [param for param in spec.further_inputs if is_task(spec) or spec.inputs[param] == param]
    implied = [param for param in implied if spec.inputs[param] not in own_inputs(spec).values()]
    options["inputs"] = {param: name for param, name in spec.inputs.items() if param not in implied}
    found |= {Setting(name, False): value for name in options if (value := option_value(name, options[name]))}
    written = dict(source.options) if source else {}
    for name in (*CALLBACKS, *MODELS):
        if getattr(spec, name) is not None:
            unknown = SettingValue("...", b"...", lacks="its source")
            found[Setting(name, False)] = expression_value(written[name]) if name in written else unknown
    return found


def _code(spec: NodeSpec, source: NodeSource | None, earlier: FunctionText) -> NodeCode:
    """A node's function and helpers as text. `earlier` gives the text of a node that has no stored source."""
    if is_task(spec):
        return TASK_CODE
    if source is None:
        return _code_of_text(earlier(spec), spec.code.name)
    try:
        code = code_in(source)
    except SyntaxError:
        return _NO_CODE
    name = code.function.name
    if name and any(piece.kind == "statement" and name in global_names(piece.text) for piece in code.pieces):
        return code._replace(function=code.function._replace(lacks="a function that no later statement changes"))
    return code


def _code_of_text(text: str, qualified_name: str) -> NodeCode:
    name = qualified_name.rpartition(".")[2]
    if text and name.isidentifier():
        with suppress(SyntaxError):
            code = code_in(NodeSource("", name, (Definition("", name, "function", undecorated(text)),)))
            return code if code.function.name else _NO_CODE
    return _NO_CODE
