"""The change that gives nodes code as text. The text is read, and never run, before a person has approved it."""

from __future__ import annotations

import ast
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from hashlib import sha256
from inspect import Parameter
from textwrap import dedent
from typing import Any

from ..core.base.errors import DagError, HexdagError, SchemaError, UnboundParameter
from ..core.base.frozen import FrozenDict
from ..core.base.limits import limited_nesting
from ..core.dag.changeset import Changeset, Handling
from ..core.dag.code.display.text_diff import FunctionText
from ..core.dag.code.proposed_text.names import check_bindings, check_classes, check_imports, check_withheld, resolved
from ..core.dag.code.proposed_text.parsing import checked_tree, without
from ..core.dag.code.proposed_text.pullable import check_pullable, check_takes_effect
from ..core.dag.code.secrets import masked_code
from ..core.dag.code.signature.annotations import hints
from ..core.dag.code.signature.params import objects_in, params_of
from ..core.dag.code.source.capture import definitions_of
from ..core.dag.code.source.definitions import Definition, GlobalName, NodeSource, needed
from ..core.dag.code.source.text_nodes import DIGEST, REPLACED, SOURCE, TEXT_PARAMS, is_text, own_params, undecorated
from ..core.dag.code.syntax import Function, is_node, names_in
from ..core.dag.code_change import reloaded
from ..core.dag.dag import Dag
from ..core.dag.node import CALLBACKS, MODELS, NodeSpec, part_of
from ..core.dag.structure.entry import Entry, unknown_node
from ..core.dag.wiring import Wire, wire
from ..core.machine.state import RunState
from ..pickling.pickler import Classes
from ..pickling.ship import source_in
from ..runtime.artifacts.shipping import Shipping
from ..worker.source import ENTRY, SourceText, TextParam
from .parameter_values import checked_values, value_classes


def source_of(spec: NodeSpec, shipping: Shipping) -> str:
    """The text of a node's function; empty if it is not known."""
    if is_text(spec):
        return str(spec.params[SOURCE])
    return source_in(shipping.code(spec.blob)) if spec.blob else ""


def stored_functions(shipping: Shipping) -> FunctionText:
    """Return a function that finds the text of a node's function in its stored code. It needs no key."""

    def text(spec: NodeSpec) -> str:
        try:
            return source_in(shipping.blobs.get(spec.blob.partition(".")[0])) if spec.blob else ""
        except (HexdagError, OSError):
            return ""

    return text


class TextEditor:
    """Makes changes of a run's graph from text.

    Args:
        state: The run.
        shipping: Loads the code that is replaced.
        offered: The owner's functions, imports and constants, also those that no node uses.
        by_owner: Whether the owner has written the text. Only she may give her names another meaning in it.
        dag: The graph that is changed. Defaults to the run's.
        only_looks: Whether the text only looks at results, and so never reaches a file.
    """

    def __init__(
        self,
        state: RunState,
        shipping: Shipping,
        offered: Mapping[GlobalName, Definition],
        *,
        by_owner: bool,
        dag: Dag | None = None,
        only_looks: bool = False,
    ) -> None:
        self._only_looks = only_looks
        self._state, self._shipping, self._by_owner = state, shipping, by_owner
        self._dag = state.dag if dag is None else dag
        sources = {id(spec.source): spec.source for spec in self._dag.nodes.values() if spec.source}.values()
        self._known = {part.place: part for source in sources for part in source.definitions} | dict(offered)
        modules = Counter(source.module for source in sources) or Counter(module for module, _ in offered)
        self._home = next((module for module, _ in modules.most_common(1)), "__main__")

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
        texts = self._by_node(code)
        values = {name: self.values(name, given, texts.get(name)) for name, given in params.items()}
        return self._checked(self._edited(texts, values, set(remove), after, rerun), texts)

    def values(self, name: str, params: Mapping[str, Any], source: str | None = None) -> dict[str, Any]:
        """Return values for a node's parameters, converted to the annotations of its code, or of a new `source`.

        Raises `SchemaError` for a value that does not fit."""
        if not isinstance(params, Mapping):
            raise SchemaError(f"the params of {name} must be a dict of values by parameter, not {params!r}")
        old = self._dag.nodes.get(name)
        if source is not None:
            written = _function_in(source, [name, ENTRY] if old is None else _names_of(old))
            return checked_values(name, params, written, names=lambda: self._classes(old, source))
        if old is None:
            return dict(params)
        function, text = None, ""
        with suppress(HexdagError, SyntaxError):  # a lambda, or a function without source
            body = ast.parse(text := dedent(source_of(old, self._shipping))).body
            found = {part.name: part for part in body if isinstance(part, Function)}
            function = next((found[entry] for entry in _names_of(old) if entry in found), None)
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
        dag = self._dag
        for name in sorted({*gone, *params.keys() - texts.keys()} - set(dag)):
            raise unknown_node(name, dag)
        gone = gone | {part for name in gone for part in dag.dependents(name) if part_of(dag.nodes[part]) == name}
        for name in sorted({*texts, *params}.intersection(dag)):
            check_changeable(dag.nodes[name])
        for name in sorted(gone & {*texts, *params}):
            raise DagError(f"{name} is both changed and removed; leave out one of the two")
        specs = {name: self._node(name, text, params.get(name, {}), texts) for name, text in texts.items()}
        specs |= {name: with_params(dag.nodes[name], params[name]) for name in params.keys() - texts.keys()}
        for name in after.keys() & set(dag):
            if after[name]:
                text = f"{name} is already in the graph, after {', '.join(dag.dependencies(name)) or 'nothing'}"
                raise SchemaError(f"{text}; leave out after, and change its edges separately from its code")
        names = {*dag, *specs} - gone
        entries = [
            Entry(spec, _wires(spec, dag.wires(name) if name in dag else (), after.get(name, ()), names))
            if (spec := specs.get(name)) is not None
            else Entry(dag.nodes[name], tuple(one for one in dag.wires(name) if one.up not in gone))
            for name in sorted(names)
        ]
        change = Changeset.between(dag, Dag.from_entries(entries, dag.version))
        finished = "rerun" if rerun else "keep"
        handling = {name: Handling("finish_old", finished) for name in change.touches if name in dag}
        return replace(change, handling=FrozenDict(handling | dict.fromkeys(gone, Handling("restart", "keep"))))

    def rewrite(
        self, name: str, source: str, *, params: Mapping[str, Any], after: Sequence[str], rerun: bool
    ) -> Changeset:
        """Return the change that gives a node this text, or adds it. A single node keeps its edges."""
        texts = self._by_node({name: source})
        params = params if self._by_owner else self.values(name, params, source)
        if name in self._dag and not after and len(texts) == 1:
            check_changeable(self._dag.nodes[name])
            return self._checked(reloaded(self._dag, self._node(name, source, params, texts), rerun), texts)
        return self._checked(self._edited(texts, {name: params}, set(), {name: after}, rerun), texts)

    def _checked(self, change: Changeset, texts: Iterable[str]) -> Changeset:
        if not self._by_owner:
            check_classes(change.target or self._dag.apply(change), texts)
        return change

    def _by_node(self, code: Mapping[str, str]) -> dict[str, str]:
        """The text for each node. A text that also defines the function of another node changes that node, too."""
        found = dict(code)
        for name, source in code.items():
            if not isinstance(source, str):
                raise SchemaError(f"the code of {name} must be text, not {type(source).__name__}")
            functions = {part.name for part in checked_tree(source).body if isinstance(part, Function)}
            nodes = {other for other in functions if other in self._dag and other not in code}
            if name in functions and nodes and not self._by_owner:
                spare = {*nodes, name} - names_in(source).loaded
                found |= {other: without(source, spare - {other}) for other in (name, *nodes)}
        return found

    def _node(self, name: str, source: str, params: Mapping[str, Any], texts: Mapping[str, str]) -> NodeSpec:
        old = self._dag.nodes.get(name)
        function = _function_in(source, [name, ENTRY] if old is None else _names_of(old))
        values = {**(own_params(old) if old is not None else {}), **params}
        module = self._home if old is None or old.source is None else old.source.module
        code = _code(name, function, values, old, self._shipping)
        own = {part.place: part for spec in self._history(name) for part in (spec.source or _NONE).definitions}
        loaded = code.names().keys()
        known = self._known | {place: part for place, part in own.items() if place[0] != module or place[1] in loaded}
        if not self._by_owner:
            check_withheld(name, source, module, known)
            nodes = {function.name, *(other for other in self._dag if other in names_in(source).bound)}
            hers = {key: part for (where, key), part in known.items() if where == module}
            check_bindings(name, source, hers, nodes)
            if not self._only_looks:
                check_pullable(name, source, function.name, hers, nodes)
        check_imports(name, source, known, by_owner=self._by_owner)
        classes = [value.place for value in objects_in(params_of(name, values)[0])]
        others = {key: str(spec.params.get(SOURCE)) for key, spec in self._dag.nodes.items() if is_text(spec)}
        others = {key: text for key, text in (others | dict(texts)).items() if key != name}
        used, prelude = resolved(name, source, module, known, loaded, self._dag, classes=classes, others=others)
        unaffected = [part for part in used if part.module != module or part not in prelude]
        check_takes_effect(name, source, function.name, module, known, unaffected=unaffected, nodes=texts)
        code.prelude, code.module = prelude, module
        if old is None:
            spec = NodeSpec(name, code, params={**values, **_text_params(source, "")})
            return spec.but(source=NodeSource(module, function.name, used))
        before = "" if old.source or is_text(old) else masked_code(undecorated(source_of(old, self._shipping)))
        return _in_place_of(old, code, {**values, **_text_params(source, before)}, module, used, self._shipping)

    def _history(self, name: str) -> list[NodeSpec]:
        """A node since it last had a function that is no text, the earliest first."""
        found = []
        for dag in (self._dag, *(version.dag for version in reversed(self._state.versions))):
            if name not in dag:
                break
            found.append(dag.nodes[name])
            if not is_text(found[-1]):
                break
        return found[::-1]


_NONE = NodeSource("", "")


def check_changeable(spec: NodeSpec) -> None:
    """Raise `SchemaError` for one of a node's `outputs`: no file could hold other code or values for it."""
    if whole := part_of(spec):
        raise SchemaError(f"{spec.name} is one of the outputs of {whole}, and has no code of its own; change {whole}")


def with_params(spec: NodeSpec, params: Mapping[str, Any]) -> NodeSpec:
    """Return a node with other values for some parameters. Raises `SchemaError`, `UnboundParameter`."""
    check_changeable(spec)
    if is_text(spec) and (text := sorted(TEXT_PARAMS & params.keys())):
        raise SchemaError(f"{spec.name}: {text[0]} belongs to its code; run.rewrite({spec.name!r}, …) changes that")
    return spec.but(params={**spec.params, **params})


def rescoped(
    old: NodeSpec, source: str, shipping: Shipping, params: Mapping[str, Any], scope: Callable[[], Any]
) -> NodeSpec:
    """Return a stored node with this text and these values, and with the current values of the names in `scope`."""
    function = _function_in(source, _names_of(old))
    code = _code(old.name, function, params, old, shipping)
    code.scope = scope
    module = old.source.module if old.source else "__main__"
    live = definitions_of(module, {name: scope.__globals__[name] for name in scope.__code__.co_names})
    known = {part.place: part for part in (*(old.source or _NONE).definitions, *live)}
    names = names_in(source)
    used = needed(
        [*(old.source or _NONE).uses, *((module, name) for name in sorted(names.used | names.mentioned))], known
    )
    text = _text_params(source, str(old.params.get(REPLACED, "")) if is_text(old) else "")
    return _in_place_of(old, code, {**params, **text}, module, used, shipping)


def _names_of(old: NodeSpec) -> list[str]:
    return [old.code.name.rpartition(".")[2], old.name, ENTRY]


def _code(
    node: str, function: Function, values: Mapping[str, Any], old: NodeSpec | None, shipping: Shipping
) -> SourceText:
    """The code for a function that is text, with the names of the code that it replaces."""
    parameters = _parameters(function)
    _check_values(node, function.name, parameters, values)
    fn = None if old is None else shipping.node_code(old).fn
    if isinstance(fn, SourceText):
        return SourceText(function.name, parameters, fn.replaced, fn.scope, fn.prelude, fn.module)
    return SourceText(function.name, parameters, b"" if old is None or is_text(old) else shipping.code(old.blob or ""))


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
    live = {key: replace(part, fn=getattr(loaded, key)) for key in CALLBACKS if (part := getattr(old, key))}
    live |= {key: replace(part, cls=getattr(loaded, key)) for key in MODELS if (part := getattr(old, key))}
    of_options = needed(before.uses, {part.place: part for part in before.definitions})
    definitions = tuple({part.place: part for part in (*of_options, *used)}.values())
    source = before._replace(module=module, call=code.entry, definitions=definitions)
    return old.but(fn=code, params=params, preview=loaded.preview, sample=loaded.sample, source=source, **live)


def _wires(spec: NodeSpec, old: Iterable[Wire], after: Iterable[str], nodes: set[str]) -> tuple[Wire, ...]:
    """The wires of a node with new code. An upstream goes with the parameter that it filled."""
    names, _, collector = spec.code.shape
    free = {None, *(name for name in names if name not in spec.params), *("*" if collector else "")}
    return wire(spec, after, nodes.__contains__, [one for one in old if one.up in nodes and one.param in free])


def _text_params(source: str, replaced: str) -> dict[str, str]:
    return {SOURCE: source, DIGEST: sha256(source.encode()).hexdigest(), REPLACED: replaced}


def _function_in(source: str, names: list[str]) -> Function:
    """The function of one of these names that a text defines."""
    found = {part.name: part for part in checked_tree(source).body if isinstance(part, Function)}
    function = next((found[name] for name in names if name in found), None)
    if function is None:
        there = f"only {', '.join(found)}" if found else "no function"
        raise SchemaError(f"the text must define the function {names[0]}(…), but it defines {there}")
    for decorator in function.decorator_list:
        if is_node(decorator):
            text = f"leave out the decorator @{ast.unparse(decorator)} of {function.name}"
            raise SchemaError(f"{text}; the node keeps the options that it has")
    return function


def _parameters(function: Function) -> list[TextParam]:
    args = function.args
    plain = [(arg, int(Parameter.POSITIONAL_ONLY)) for arg in args.posonlyargs]
    plain += [(arg, int(Parameter.POSITIONAL_OR_KEYWORD)) for arg in args.args]
    defaults = [None] * (len(plain) - len(args.defaults)) + args.defaults
    plain += [(arg, int(Parameter.KEYWORD_ONLY)) for arg in args.kwonlyargs]
    found = [
        TextParam(arg.arg, kind, default is not None, _literal(default))
        for (arg, kind), default in zip(plain, [*defaults, *args.kw_defaults], strict=True)
    ]
    found += [TextParam(args.kwarg.arg, int(Parameter.VAR_KEYWORD), False)] if args.kwarg else []
    if taken := sorted(TEXT_PARAMS & {param.name for param in found}):
        raise SchemaError(f"{function.name}: a parameter cannot be called {taken[0]} here; give it another name")
    return found


def _check_values(node: str, function: str, parameters: Iterable[TextParam], values: Iterable[str]) -> None:
    """Each value that the node gives its function needs a parameter."""
    kinds = {param.name: param.kind for param in parameters}
    missing = [] if int(Parameter.VAR_KEYWORD) in kinds.values() else sorted(set(values) - kinds.keys())
    if missing:
        raise UnboundParameter(
            f"{node}: the text defines {function}() without the parameter {missing[0]!r}, for which the node has a "
            "value; add the parameter"
        )


def _literal(default: ast.expr | None) -> Any:
    """A default value, if it is written out."""
    try:
        return None if default is None else ast.literal_eval(default)
    except (ValueError, TypeError, SyntaxError, RecursionError, MemoryError):
        return None
