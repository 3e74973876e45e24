"""Turns what a person or an agent gives into a change: code as text, an edited graph or a function."""

from __future__ import annotations

from ast import FunctionDef
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from inspect import Parameter
from itertools import takewhile
from textwrap import dedent
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, SchemaError, StaleBase
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.limits import limited_nesting
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.display.text_diff import FunctionText
from hexdag_lab.core.dag.code.proposed_text.changes import (
    change_to,
    check_changeable,
    checked_removals,
    text_params,
    texts_by_node,
    with_params,
)
from hexdag_lab.core.dag.code.proposed_text.names import (
    check_bindings,
    check_classes,
    check_imports,
    check_withheld,
    resolved,
)
from hexdag_lab.core.dag.code.proposed_text.parsing import checked_parameters, entry_function, find_entry, parameters_of
from hexdag_lab.core.dag.code.proposed_text.pullable import check_pullable, check_takes_effect
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.signature.annotations import hints
from hexdag_lab.core.dag.code.signature.params import objects_in, params_of
from hexdag_lab.core.dag.code.source.capture import definitions_of
from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName, NodeSource, needed
from hexdag_lab.core.dag.code.source.text_nodes import is_text, own_params, undecorated
from hexdag_lab.core.dag.code.syntax import Function, names_in, parsed
from hexdag_lab.core.dag.code_change import reloaded, with_code_of
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import CALLBACKS, MODELS, REPLACED, SOURCE, NodeSpec
from hexdag_lab.core.dag.subgraphs import remaining
from hexdag_lab.core.dag.tasks import is_task
from hexdag_lab.core.machine.answers import run_inputs_for, upstreams_for
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.inputs import inputs_after
from hexdag_lab.core.runs.notes import NodeNotes
from hexdag_lab.core.runs.run import NodeRecord, is_set_by_hand
from hexdag_lab.pickling.encrypted_code import from_blob, without_key
from hexdag_lab.pickling.pickler import Classes
from hexdag_lab.pickling.ship import source_in
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.worker.source import SourceText

from .parameter_values import checked_values, value_classes


def source_of(spec: NodeSpec, shipping: Shipping) -> str:
    """The text of a node's function; empty if it is not known."""
    if is_text(spec):
        return str(spec.params[SOURCE])
    return source_in(shipping.code(spec.blob)) if spec.blob else ""


def stored_functions(shipping: Shipping) -> FunctionText:
    """Return a function that finds the text of a node's function in its stored code, signed or not."""

    def text(spec: NodeSpec) -> str:
        try:
            blob = shipping.blobs.get(spec.blob.partition(".")[0]) if spec.blob else b""
            return source_in(from_blob(blob, shipping.key.mac))
        except HexdagError, OSError:
            return ""

    return text


def home_module(sources: Iterable[NodeSource], offered: Iterable[GlobalName] = ()) -> str:
    """Return the module in which the text of a new node runs: that of most nodes, or else of most offered names."""
    modules = Counter(source.module for source in sources) or Counter(module for module, _ in offered)
    return next((module for module, _ in modules.most_common(1)), "__main__")


class TextEditor:
    """Makes changes of a run's graph from text.

    Args:
        state: The run.
        shipping: Loads the code that is replaced.
        offered: The owner's functions, imports and constants, also those that no node uses.
        by_owner: Whether the owner has written the text. Only the owner may give existing names another meaning in it.
        dag: The graph that is changed. Defaults to the run's.
        pullable: Whether the text must mean the same in the owner's file, unless it is `by_owner`.
    """

    def __init__(
        self,
        state: RunState,
        shipping: Shipping,
        offered: Mapping[GlobalName, Definition],
        *,
        by_owner: bool,
        dag: Dag | None = None,
        pullable: bool = True,
    ) -> None:
        self._pullable = pullable
        self._state, self._shipping, self._by_owner = state, shipping, by_owner
        self._dag = state.dag if dag is None else dag
        sources = {id(spec.source): spec.source for spec in self._dag.nodes.values() if spec.source}.values()
        self._known = {part.place: part for source in sources for part in source.definitions} | dict(offered)
        self._home = home_module(sources, offered)

    @limited_nesting()
    def edited(
        self,
        code: Mapping[str, str],
        *,
        params: Mapping[str, Mapping[str, Any]],
        remove: Iterable[str] = (),
        after: Mapping[str, Sequence[str]] = FrozenDict(),
        rerun: bool = True,
    ) -> Changeset:
        """Return the change that adds, rewrites and removes nodes, and gives them parameter values.

        Raises `SchemaError` for a text that cannot be its node's function or a value that does not fit its annotation,
        and other `DagError`s for the graph."""
        texts = texts_by_node(self._dag, code, by_owner=self._by_owner)
        values = {name: self.values(name, given, texts.get(name)) for name, given in params.items()}
        return self._checked(self._edited(texts, values, set(remove), after, rerun), texts)

    def values(self, name: str, params: Mapping[str, Any], source: str | None = None) -> dict[str, Any]:
        """Return values for a node's parameters, converted to the annotations of its code, or of a new `source`.

        Raises `SchemaError` for a value that does not fit."""
        if not isinstance(params, Mapping):
            raise SchemaError(f"the params of {name} must be a dict of values by parameter, not {params!r}")
        old = self._dag.nodes.get(name)
        if source is not None and (old is None or old.answer is None):
            written = entry_function(source, name, old)
            return checked_values(name, params, written, names=lambda: self._classes(old, source))
        if old is None:
            return dict(params)
        function, text = None, ""
        with suppress(HexdagError, SyntaxError):  # a lambda, or a function without source
            text = dedent(source_of(old, self._shipping))
            function = find_entry(parsed(text), name, old)
        return checked_values(name, params, function, lambda: self._hints(old), lambda: self._classes(old, text))

    def _classes(self, spec: NodeSpec | None, text: str) -> dict[str, type | None]:
        """The classes of values that a node's text can name. None stands for one that only exists as text."""
        stored: Classes = {}
        with suppress(SchemaError):  # this process lacks a package that the code needs
            if spec is not None and spec.blob:
                code = self._shipping.node_code(spec)
                stored = {**(code.fn.stored_classes() if isinstance(code.fn, SourceText) else {}), **code.brought}
        module, found = spec.source.module if spec and spec.source else self._home, dict[str, type | None]()
        for (where, name), part in self._known.items():
            home = self._known.get(part.origin or part.place) if where == module else None
            if home and home.kind == "class" and (home.place in stored or value_classes(home.text)):
                found[name] = stored.get(home.place)
        return found | dict.fromkeys(value_classes(text))

    def _hints(self, spec: NodeSpec) -> Mapping[str, Any]:
        with suppress(SchemaError):  # this process lacks a package that the code needs
            if spec.blob and not is_text(spec):
                return hints(self._shipping.node_code(spec).fn)
        return {}

    def _edited(
        self,
        texts: Mapping[str, str],
        params: Mapping[str, Mapping[str, Any]],
        gone: set[str],
        after: Mapping[str, Sequence[str]],
        rerun: bool,
    ) -> Changeset:
        gone = checked_removals(self._dag, gone, texts=texts.keys(), params=params.keys())
        specs = {name: self._node(name, text, params.get(name, {}), texts) for name, text in texts.items()}
        specs |= {name: with_params(self._dag.nodes[name], params[name]) for name in params.keys() - texts.keys()}
        return change_to(self._dag, specs, gone, after, rerun=rerun)

    def rewrite(
        self, name: str, source: str, *, params: Mapping[str, Any], after: Sequence[str], rerun: bool
    ) -> Changeset:
        """Return the change that gives a node this text, or adds it. A single node keeps its edges."""
        texts = texts_by_node(self._dag, {name: source}, by_owner=self._by_owner)
        params = params if self._by_owner else self.values(name, params, source)
        if name in self._dag and not after and len(texts) == 1:
            check_changeable(self._dag.nodes[name])
            return self._checked(reloaded(self._dag, self._node(name, source, params, texts), rerun), texts)
        return self._checked(self._edited(texts, {name: params}, set(), {name: after}, rerun), texts)

    def _checked(self, change: Changeset, texts: Iterable[str]) -> Changeset:
        if not self._by_owner:
            check_classes(change.target or self._dag.apply(change), texts)
        return change

    def _node(self, name: str, source: str, params: Mapping[str, Any], texts: Mapping[str, str]) -> NodeSpec:
        """Check the source text of a node, and make its spec, with the definitions that the text relies on."""
        old = self._dag.nodes.get(name)
        if old is not None and old.answer is not None:  # it stays text, which only the sandbox runs
            _check_code_of_answer(self._state, old, source)
            edited = old.with_answer(old.answer.with_source(source))
            return with_params(edited, params) if params else edited
        function = entry_function(source, name, old)
        values = {**(own_params(old) if old is not None else {}), **params}
        module = self._home if old is None or old.source is None else old.source.module
        code = _code(name, function, values, old, self._shipping)
        own = {part.place: part for spec in self._history(name) for part in (spec.source or _NONE).definitions}
        loaded = code.names().keys()
        known = self._known | {place: part for place, part in own.items() if place[0] != module or place[1] in loaded}
        if not self._by_owner:
            check_withheld(name, source, module, known)
            nodes = {function.name, *(other for other in self._dag if other in names_in(source).bound)}
            in_module = {key: part for (where, key), part in known.items() if where == module}
            check_bindings(name, source, in_module, nodes)
            if self._pullable:
                check_pullable(name, source, function.name, in_module, nodes)
        check_imports(name, source, known, by_owner=self._by_owner)
        classes = [value.place for value in objects_in(params_of(name, values)[0])]
        others = {key: str(spec.params.get(SOURCE)) for key, spec in self._dag.nodes.items() if is_text(spec)}
        others = {key: text for key, text in (others | dict(texts)).items() if key != name}
        used, prelude = resolved(name, source, module, known, loaded, self._dag, classes=classes, others=others)
        unaffected = [part for part in used if part.module != module or part not in prelude]
        check_takes_effect(name, source, function.name, module, known, unaffected=unaffected, nodes=texts)
        code.prelude, code.module = prelude, module
        if old is None:
            spec = NodeSpec(name, code, params={**values, **text_params(source, "")})
            return spec.but(source=NodeSource(module, function.name, used))
        before = "" if old.source or is_text(old) else masked_code(undecorated(source_of(old, self._shipping)))
        return _in_place_of(old, code, {**values, **text_params(source, before)}, module, used, self._shipping)

    def _history(self, name: str) -> list[NodeSpec]:
        """Return a node since it last had a function that is no text, the earliest first."""
        graphs = (self._dag, *(version.dag for version in reversed(self._state.versions)))
        specs = [dag.nodes[name] for dag in takewhile(lambda dag: name in dag, graphs)]
        texts = list(takewhile(is_text, specs))
        return specs[: len(texts) + 1][::-1]


_NONE = NodeSource("", "")


def _check_code_of_answer(state: RunState, spec: NodeSpec, source: str) -> None:
    """Raise `SchemaError` unless a text defines a function that can be called with the inputs of an answered node."""
    name = spec.name
    function = entry_function(source, name, None)
    names = _inputs_of_answer(state, spec)
    first_line = f"def {name}({', '.join(names)}):"
    if function.name != name or not isinstance(function, FunctionDef):
        raise SchemaError(f"the code of {name} must define a plain function with that name, as in {first_line}")
    for parameter in parameters_of(function.args):
        is_collector = parameter.kind in (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)
        if parameter.name not in names and not parameter.has_default and not is_collector:
            fix = f"give it a default, or take only its inputs, as in {first_line}"
            raise SchemaError(f"{name} has no input {parameter.name!r}; {fix}")


def _inputs_of_answer(state: RunState, spec: NodeSpec) -> list[str]:
    values = () if is_task(spec) else spec.params
    if spec.name not in state.dag:  # it was removed after the version that is edited
        return sorted({*values, *(spec.answer.inputs if spec.answer else ())})
    return sorted({*values, *run_inputs_for(state, spec.name), *upstreams_for(state.dag.entries[spec.name])})


def rescoped(
    old: NodeSpec, source: str, shipping: Shipping, params: Mapping[str, Any], scope: Callable[[], Any]
) -> NodeSpec:
    """Return a stored node with this text and these values, and with the current values of the names in `scope`."""
    function = entry_function(source, old.name, old)
    code = _code(old.name, function, params, old, shipping)
    code.scope = scope
    module = old.source.module if old.source else "__main__"
    live = definitions_of(module, {name: scope.__globals__[name] for name in scope.__code__.co_names})
    known = {part.place: part for part in (*(old.source or _NONE).definitions, *live)}
    names = names_in(source)
    used = needed(
        [*(old.source or _NONE).uses, *((module, name) for name in sorted(names.used | names.mentioned))], known
    )
    text = text_params(source, str(old.params.get(REPLACED, "")) if is_text(old) else "")
    return _in_place_of(old, code, {**params, **text}, module, used, shipping)


def _code(
    node: str, function: Function, values: Mapping[str, Any], old: NodeSpec | None, shipping: Shipping
) -> SourceText:
    """The code for a function that is text, with the names of the code that it replaces."""
    parameters = checked_parameters(node, function, values)
    fn = None if old is None else shipping.node_code(old).fn
    if isinstance(fn, SourceText):
        return SourceText(function.name, parameters, fn.replaced, fn.scope, fn.prelude, fn.module)
    if old is None or is_text(old):
        return SourceText(function.name, parameters)
    return SourceText(function.name, parameters, without_key(shipping.code(old.blob or "")))


def _in_place_of(
    old: NodeSpec,
    code: SourceText,
    params: Mapping[str, Any],
    module: str,
    used: Iterable[Definition],
    shipping: Shipping,
) -> NodeSpec:
    """A stored node with other code. It keeps its options, also those that are code."""
    loaded, before = shipping.node_code(old), old.source or _NONE
    live: dict[str, Any] = {
        key: replace(part, fn=getattr(loaded, key)) for key in CALLBACKS if (part := getattr(old, key))
    }
    live |= {key: replace(part, cls=getattr(loaded, key)) for key in MODELS if (part := getattr(old, key))}
    of_options = needed(before.uses, {part.place: part for part in before.definitions})
    definitions = tuple({part.place: part for part in (*of_options, *used)}.values())
    source = before._replace(module=module, call=code.entry, definitions=definitions)
    set_by = "node" if old.hides_result else "lab"  # the stored code does not tell who has turned previews off
    live |= {"preview": loaded.preview, "preview_set_by": set_by, "sample": loaded.sample}
    return old.but(fn=code, params=params, source=source, **live)


# -- Turns a change that a person gives, such as an edited graph or a function, into a changeset or a state to fork.


def changeset_of(state: RunState, change: Changeset | Dag, start_dag: Dag | None) -> Changeset:
    """Return a change as a changeset. A graph is compared with the version of the run that it was made from.

    If a function was edited between building `dag` and `lab.start(dag)`, the run's first version has newer code, and
    differs from `dag`. The caller then passes `dag` as `start_dag`, so that `run.propose(dag.add_node(…))` still works.
    A graph that was made from neither raises `StaleBase`.
    """
    if isinstance(change, Changeset):
        return change
    if not isinstance(change, Dag):
        raise TypeError(f"propose a Changeset or a Dag, not {type(change).__name__}")
    for version in reversed(state.versions):
        if change.descends_from(version.digest):
            return Changeset.between(version.dag, change)
    if start_dag is not None and change.descends_from(start_dag.digest):
        changeset = Changeset.between(start_dag, change)
        return with_code_of(changeset, state.versions[0].dag)  # the same edits, as a change of the first version
    text = "this graph was not made from a version of this run"
    raise StaleBase(text, rule="stale-base", fix="edit run.dag, or use Changeset.on(run.dag)")


def state_after(state: RunState, change: Changeset) -> RunState:
    """Return a state to fork from, in which the nodes that a change touches, and all below them, have to run.

    Values that people have set stay, and are stale."""
    fitting = change.rebase(state.dag)
    if isinstance(fitting, Conflict):
        raise StaleBase(f"this change does not fit: {fitting}", rule="stale-base", fix="make it on that version")
    dag = state.dag.apply(fitting)
    state_with_inputs = state._replace(dag=dag, inputs=inputs_after(state.inputs, fitting))
    touched = {name for name in fitting.touches if name in dag}
    touched |= readers_of(state_with_inputs, fitting.inputs)
    by_hand = {name for name, rec in state.nodes.items() if name not in touched and is_set_by_hand(rec)}
    again = touched | dag.below(*touched, without=by_hand)
    nodes = {name: rec for name, rec in state.nodes.items() if name in dag and name not in again}
    for name in again & state.nodes.keys():
        if notes := state.nodes[name].notes.given:  # they are no part of the graph, so only this record has them
            nodes[name] = NodeRecord(notes=NodeNotes(notes))
    for name in by_hand & nodes.keys():
        if ups := sorted(dag.dependencies(name) & again):
            nodes[name] = nodes[name]._replace(stale=f"its input {ups[0]} ran again")
    latest = state.versions[-1]
    subgraphs = remaining(latest.subgraphs.updated(fitting.subgraphs), dag)
    latest = latest._replace(reloads=(*latest.reloads, *fitting.reloads), subgraphs=subgraphs)
    return state_with_inputs._replace(nodes=LayeredMap(nodes), versions=(*state.versions[:-1], latest))


def readers_of(state: RunState, inputs: Collection[str]) -> set[str]:
    """Return the nodes that get one of these inputs of the run."""
    if not inputs:
        return set()
    return {name for name in state.dag if any(key in inputs for key in run_inputs_for(state, name).values())}
