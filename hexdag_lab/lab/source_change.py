"""The change that gives a node code as text. The text is read, and never run, before a person has approved it."""

from __future__ import annotations

import ast
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from hashlib import sha256
from inspect import Parameter
from typing import Any

from ..core.base.errors import SchemaError, UnboundParameter
from ..core.base.limits import MOST_SOURCE
from ..core.dag.changeset import Changeset
from ..core.dag.code.source_text import is_node
from ..core.dag.code_change import reloaded
from ..core.dag.code_text import DIGEST, REPLACED, SOURCE, TEXT_PARAMS, is_text, own_params, undecorated
from ..core.dag.dag import Dag
from ..core.dag.node import CALLBACKS, MODELS, NodeSpec
from ..runtime.artifacts.shipping import Shipping
from ..worker.ship import source_in
from ..worker.source import ENTRY, SourceText, TextParam

_Function = ast.FunctionDef | ast.AsyncFunctionDef


def source_of(spec: NodeSpec, shipping: Shipping) -> str:
    """The text of a node's function; empty if it is not known."""
    if is_text(spec):
        return str(spec.params[SOURCE])
    return source_in(shipping.code(spec.blob)) if spec.blob else ""


def with_source(
    dag: Dag, name: str, source: str, shipping: Shipping, after: Iterable[str], params: Mapping[str, Any], rerun: bool
) -> Changeset:
    """The change that gives a node this text as its code, or adds a node.

    Raises `SchemaError` for a text that cannot be its function, and the errors of `reloaded` and
    `Changeset.add_node`."""
    old = dag.nodes.get(name)
    if old is None:
        function = _function_in(source, [name, ENTRY])
        parameters = _parameters(function)
        _check_values(name, function.name, parameters, params)
        spec = NodeSpec(name, SourceText(function.name, parameters), params={**params, **_text_params(source, "")})
        return Changeset.on(dag).add_node(spec.after(tuple(after)))
    if list(after):
        ups = ", ".join(dag.dependencies(name)) or "nothing"
        text = f"{name} is in the graph already, after {ups}"
        raise SchemaError(f"{text}; leave out after, and change its edges apart from its code")
    return reloaded(dag, rewritten(old, source, shipping, {**own_params(old), **params}), rerun)


def rewritten(
    old: NodeSpec, source: str, shipping: Shipping, params: Mapping[str, Any], scope: Callable[[], Any] | None = None
) -> NodeSpec:
    """A stored node with this text as its code, and these parameter values. `scope`: see `SourceText`."""
    function = _function_in(source, [old.code.name.rpartition(".")[2], old.name, ENTRY])
    parameters = _parameters(function)
    _check_values(old.name, function.name, parameters, params)
    loaded, before = shipping.node_code(old), undecorated(source_of(old, shipping))
    if isinstance(loaded.fn, SourceText):
        code = SourceText(function.name, parameters, loaded.fn.replaced, scope or loaded.fn.scope)
    else:
        code = SourceText(function.name, parameters, b"" if is_text(old) else shipping.code(old.blob or ""), scope)
    live = {key: replace(part, fn=getattr(loaded, key)) for key in CALLBACKS if (part := getattr(old, key))}
    live |= {key: replace(part, cls=getattr(loaded, key)) for key in MODELS if (part := getattr(old, key))}
    text = _text_params(source, str(old.params.get(REPLACED, "")) if scope and is_text(old) else before)
    return old.but(fn=code, params={**params, **text}, preview=loaded.preview, **live)


def _text_params(source: str, replaced: str) -> dict[str, str]:
    return {SOURCE: source, DIGEST: sha256(source.encode()).hexdigest(), REPLACED: replaced}


def _function_in(source: str, names: list[str]) -> _Function:
    """The function of one of these names that a text defines."""
    if len(source) > MOST_SOURCE:
        raise SchemaError(f"the text has {len(source)} characters; the limit is {MOST_SOURCE}")
    try:
        tree = ast.parse(source)
        compile(source, "<text>", "exec")  # finds errors that the parser accepts, such as a return outside a function
    except (SyntaxError, ValueError, RecursionError, MemoryError) as error:
        raise SchemaError(f"invalid Python: {str(error) or type(error).__name__}") from error
    found = {part.name: part for part in tree.body if isinstance(part, _Function)}
    function = next((found[name] for name in names if name in found), None)
    if function is None:
        there = f"only {', '.join(found)}" if found else "no function"
        raise SchemaError(f"the text must define the function {names[0]}(…), but it defines {there}")
    for decorator in function.decorator_list:
        if is_node(decorator):
            text = f"leave out the decorator @{ast.unparse(decorator)} of {function.name}"
            raise SchemaError(f"{text}; the node keeps the options that it has")
    return function


def _parameters(function: _Function) -> list[TextParam]:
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
