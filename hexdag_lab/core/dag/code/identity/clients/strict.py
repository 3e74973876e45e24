"""Which statements may build an object of any library again. Nobody knows what its methods do, so few may."""

from __future__ import annotations

import ast
import re
from types import FunctionType, ModuleType
from typing import Any

from hexdag_lab.core.dag.code.identity.definition_source import source_of
from hexdag_lab.core.dag.code.references import is_own_code
from hexdag_lab.core.dag.code.syntax import Function, attribute_chain, root_of, run_at_once

from .history import PastStatement, calls_in, changes_in
from .recipe import NotRebuildable
from .unpicklable import is_instance

#: Methods whose result is the answer to a request, which must not be sent again.
_REQUEST = re.compile(r"(converse|delete|execute|insert|invoke|post|put|run|send|start|submit|write)(_\w+)?|create")


def check_rerun(statement: PastStatement, name: str, names: dict[str, Any]) -> None:
    """Raise `NotRebuildable` unless a statement only binds a name, or assigns to the attributes of its value."""
    if any(isinstance(node, ast.For | ast.While) for node in run_at_once(statement.tree)):
        raise NotRebuildable(f"a loop makes or changes `{name}`")
    is_simple_binding = statement.always_binds and name in statement.binds and name not in statement.reads
    for target in () if is_simple_binding else statement.changes:
        is_call = isinstance(getattr(target, "ctx", None), ast.Load)
        if is_call and isinstance(names.get(root_of(target)), ModuleType):  # such as `hx.tool`
            continue
        is_item = isinstance(target, ast.Subscript) and isinstance(target.value, ast.Name)  # as in a key-value store
        if is_call or is_item or root_of(target) != name:
            raise NotRebuildable(f"`{ast.unparse(target)}` would have to run again, and may have side effects")
    for call in statement.calls:
        if _has_side_effect(call, names):
            raise NotRebuildable(f"`{ast.unparse(call.func)}(…)` would have to run again, and may have side effects")


def _has_side_effect(call: ast.Call, names: dict[str, Any]) -> bool:
    match call.func:
        case ast.Name("open") | ast.Attribute(attr="open"):
            arguments = [*call.args, *(keyword.value for keyword in call.keywords)]
            modes = [str(argument.value) for argument in arguments if isinstance(argument, ast.Constant)]
            return any(re.fullmatch(r"[wax][bt+]*", mode) for mode in modes)
        case ast.Attribute(attr=method):
            return bool(_REQUEST.fullmatch(method)) and is_instance(names.get(root_of(call.func)))
    return False


def check_left_out(statement: PastStatement, name: str, names: dict[str, Any]) -> None:
    """Raise `NotRebuildable` if a statement that is not run again changes a value by one of the user's methods."""
    for call in statement.calls:
        chain = attribute_chain(call.func)
        if chain[:1] != (name,) or len(chain) > 2:
            continue
        method = chain[1] if chain[1:] else "__call__"
        if _changes_self(type(names.get(name)), method):
            raise NotRebuildable(f"`{'.'.join(chain)}(…)` has changed it since, and is not run again")


def _changes_self(cls: type, method: str) -> bool:
    """Return whether a method changes its object, apart from counters and caches."""
    methods = [method]
    for name in methods:  # grows during the loop
        function = getattr(cls, name, None)
        source = source_of(function) if type(function) is FunctionType and is_own_code(function) else None
        if source is None or not isinstance(source.node, Function):
            continue
        nodes = list(ast.walk(source.node))
        counters = [node.target for node in nodes if isinstance(node, ast.AugAssign) and ast.unparse(node.value) == "1"]
        for target in changes_in(nodes):
            if root_of(target) == "self" and target not in counters and "cache" not in ast.unparse(target):
                return True
        chains = {attribute_chain(call.func) for call in calls_in(nodes)}
        methods += {chain[1] for chain in chains if len(chain) == 2 and chain[0] == "self"}.difference(methods)
    return False
