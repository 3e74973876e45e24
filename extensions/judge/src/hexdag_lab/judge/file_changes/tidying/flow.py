"""Follows each model through the user's variables, without running anything."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import PurePosixPath

from hexdag_lab.core.dag.code.syntax import Function, has_no_effect, root_of

from .classes import ModelClasses
from .code import ParsedCode, called_name
from .kinds import KINDS, ModelKind

ModelSet = frozenset[ast.Call]
"""Some models, each as the call that constructs it."""

NameUse = ast.Name | ast.Attribute | ast.arg | ast.keyword | Function
_COMPREHENSIONS = (ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp)
_BRANCHES = (ast.If, ast.For, ast.While, ast.Try, ast.Match)
_ADDS = ("append", "extend", "insert", "add", "update")


@dataclass(eq=False)
class FlowVariable:
    """The uses of a name that may get the same value. After `rf = A(); rf = B()` there are two of these.

    Attributes:
        values: What is assigned or passed to it.
        contents: What is put into it, as by `append`.
        is_fixed: Whether an import or another statement binds it whose name we do not change.
    """

    name: str
    is_global: bool
    uses: list[tuple[ParsedCode, NameUse]] = field(default_factory=list)
    values: list[ast.AST] = field(default_factory=list)
    contents: list[ast.AST] = field(default_factory=list)
    is_fixed: bool = False
    models: ModelSet = frozenset()

    @property
    def is_read(self) -> bool:
        """Whether any code takes its value."""
        return any(isinstance(getattr(node, "ctx", None), ast.Load) for _, node in self.uses)


class _NameScope:
    def __init__(self, outer: _NameScope | None = None, local: Iterable[str] = (), *, runs_later: bool = False) -> None:
        self.outer = outer
        self.local = set(local)
        self.runs_later = runs_later
        self.variables: dict[str, list[FlowVariable]] = {}
        self.read_later: set[str] = set()

    def variable(self, name: str, *, is_new: bool = False) -> FlowVariable:
        """Return the variable that a name means in this scope. With `is_new`, an assignment may start another."""
        scope, is_later = self, False
        while scope.outer is not None and name not in scope.local:
            is_later |= scope.runs_later
            scope = scope.outer
        if is_later:  # a function may be called at any time, so it gets each value that is still to come
            scope.read_later.add(name)
        earlier = scope.variables.setdefault(name, [])
        if not earlier or (is_new and name not in scope.read_later):
            earlier.append(FlowVariable(name, is_global=scope.outer is None))
        return earlier[-1]


class ModelFlow:
    """The variables of the user's code, and the models from which each expression comes."""

    def __init__(self, code: Sequence[ParsedCode], kinds: Sequence[ModelKind] = KINDS) -> None:
        self.code = code
        self.classes = ModelClasses(code, kinds)
        self.variable_of: dict[ast.AST, FlowVariable] = {}
        self._modules: dict[str, _NameScope] = {}
        self._imported: list[tuple[FlowVariable, str]] = []
        main = _NameScope()
        for self._text in code:
            scope = main
            if isinstance(self._text.key, str):
                scope = self._modules[PurePosixPath(self._text.key).stem] = _NameScope()
            for statement in self._text.statements:
                self._visit(statement, scope, is_certain=True)
        self._follow_attributes()
        self.variables = list(dict.fromkeys(self.variable_of.values()))
        # A global without a value may come from `import *`.
        unbound = [
            (variable, variable.name) for variable in self.variables if variable.is_global and not variable.values
        ]
        for variable, name in (*self._imported, *unbound):
            if values := self._in_modules(name):
                variable.values += values
                variable.is_fixed = True
        for text in code:
            for node in text.nodes:
                self._note_passing(text, node)
        self._spread()

    # -- variables

    def _visit(self, node: ast.AST, scope: _NameScope, *, is_certain: bool) -> None:
        """Record a node's reads and assignments. If `is_certain`, it runs exactly once and ends earlier values."""
        if isinstance(node, Function | ast.Lambda):
            return self._visit_function(node, scope, is_certain=is_certain)
        if isinstance(node, _COMPREHENSIONS):
            return self._visit_comprehension(node, scope)
        children = list(ast.iter_child_nodes(node))
        match node:
            case ast.Name(name):
                self._use(node, scope.variable(name))
            case ast.Assign(targets, value):
                return self._assign(targets, value, scope, is_certain=is_certain)
            case ast.AnnAssign(target, value=ast.expr() as value):
                return self._assign([target], value, scope, is_certain=is_certain)
            case ast.AugAssign(target, value=value) | ast.NamedExpr(target, value):
                return self._assign([target], value, scope, is_certain=False)
            case ast.For(target, items):
                self._assign([target], items, scope, is_certain=False)
                children = [*node.body, *node.orelse]
            case ast.alias(name, asname):
                variable = self.variable_of[node] = scope.variable(asname or name.partition(".")[0], is_new=is_certain)
                variable.is_fixed = True
                self._imported.append((variable, name))
            case ast.ClassDef(name, body=body):
                variable = self.variable_of[node] = scope.variable(name)
                variable.is_fixed = True
                variable.values.append(node)
                scope = _NameScope(scope, _bound_in(body))
            case ast.Global(names) | ast.Nonlocal(names):
                for name in names:
                    scope.variable(name).is_fixed = True
        is_branch = isinstance(node, _BRANCHES) and not has_no_effect(node)  # as is `if __name__ == "__main__"`
        for child in children:
            self._visit(child, scope, is_certain=is_certain and not is_branch)
        return None

    def _use(self, node: NameUse, variable: FlowVariable) -> FlowVariable:
        self.variable_of[node] = variable
        variable.uses.append((self._text, node))
        # `obj.name` reaches what a class defines, and we follow only the attributes that are set on `self`.
        statement = self._text.statement_of(node)
        if isinstance(self._text.parents.get(statement), ast.ClassDef) and not isinstance(node, ast.arg):
            variable.is_fixed = True
        return variable

    def _assign(self, targets: Sequence[ast.expr], value: ast.expr, scope: _NameScope, *, is_certain: bool) -> None:
        self._visit(value, scope, is_certain=False)
        for target in targets:
            self._bind(target, value, scope, is_certain=is_certain)

    def _bind(self, target: ast.expr, value: ast.expr, scope: _NameScope, *, is_certain: bool) -> None:
        """Record that `value` is assigned to `target`: a name, a tuple, or a part of a variable."""
        match target, value:
            case ast.Name(name), _:
                self._use(target, scope.variable(name, is_new=is_certain)).values.append(value)
            case ast.Tuple(parts), ast.Tuple(values) if len(parts) == len(values):
                for part, item in zip(parts, values, strict=True):
                    self._bind(part, item, scope, is_certain=is_certain)
            case ast.Tuple(parts) | ast.List(parts), _:
                for part in parts:
                    self._bind(part, value, scope, is_certain=is_certain)
            case _:
                self._visit(target, scope, is_certain=False)
                if root := root_of(target):
                    scope.variable(root).contents.append(value)

    def _visit_function(self, node: Function | ast.Lambda, scope: _NameScope, *, is_certain: bool) -> None:
        """Record a function as the value of its name, and visit its body in a scope of its own."""
        for outer in (*node.args.defaults, *filter(None, node.args.kw_defaults), *getattr(node, "decorator_list", ())):
            self._visit(outer, scope, is_certain=False)
        body: Sequence[ast.AST] = [node.body] if isinstance(node, ast.Lambda) else node.body
        if isinstance(node, Function):
            self._use(node, scope.variable(node.name, is_new=is_certain)).values.append(node)
        parameters = [part for part in ast.iter_child_nodes(node.args) if isinstance(part, ast.arg)]
        inner = _NameScope(scope, {*(part.arg for part in parameters), *_bound_in(body)}, runs_later=True)
        for parameter in parameters:
            self._use(parameter, inner.variable(parameter.arg))
        for part in body:
            self._visit(part, inner, is_certain=True)

    def _visit_comprehension(
        self, node: ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp, scope: _NameScope
    ) -> None:
        for loop in node.generators:
            self._visit(loop.iter, scope, is_certain=False)
            scope = _NameScope(scope, _bound_in([loop.target]))
            self._bind(loop.target, loop.iter, scope, is_certain=False)
            for condition in loop.ifs:
                self._visit(condition, scope, is_certain=False)
        for part in (node.key, node.value) if isinstance(node, ast.DictComp) else (node.elt,):
            if part is not None:  # `{**row for row in rows}` has no value
                self._visit(part, scope, is_certain=False)

    def _follow_attributes(self) -> None:
        """Treat each `self.name` as one variable, in whichever class and method it stands."""
        attributes: dict[str, FlowVariable] = {}
        for node in (node for text in self.code for node in text.nodes):
            for target in node.targets if isinstance(node, ast.Assign) else [getattr(node, "target", None)]:
                match target, node:
                    case ast.Attribute(ast.Name("self"), name), ast.Assign(value=value) | ast.AnnAssign(value=value):
                        variable = attributes.setdefault(name, FlowVariable(name, is_global=False))
                        variable.values += filter(None, [value])
        for text in self.code:
            for node in text.nodes:
                if isinstance(node, ast.Attribute) and node.attr in attributes:
                    variable = attributes[node.attr]
                    if self._is_user_object(node.value):
                        self.variable_of[node] = variable
                        variable.uses.append((text, node))
                    else:  # it may be a column, or the user's object under a name that we cannot follow
                        variable.is_fixed = True
                elif isinstance(node, ast.ClassDef):
                    for name in _bound_in(node.body) & attributes.keys():
                        attributes[name].is_fixed = True

    def _is_user_object(self, node: ast.AST) -> bool:
        """Whether an expression is an instance of a class that the user has defined."""
        match node:
            case ast.Name("self"):
                return True
            case ast.Name() if node in self.variable_of:
                values = self.variable_of[node].values
                return bool(values) and all(
                    isinstance(value, ast.Call) and self._is_user_object(value) for value in values
                )
            case ast.Call(ast.Attribute(ast.Call() as owner, "fit")):
                return self._is_user_object(owner)
            case ast.Call(function):
                values = self.variable_of[function].values if function in self.variable_of else []
                return any(isinstance(value, ast.ClassDef) for value in values or self._in_modules(called_name(node)))
        return False

    def _in_modules(self, name: str) -> list[ast.AST]:
        variables = (scope.variables[name][-1] for scope in self._modules.values() if name in scope.variables)
        return [value for variable in variables for value in variable.values]

    def function_of(self, call: ast.Call) -> Function | None:
        """Return the user-defined function that a call calls."""
        values = self.variable_of[call.func].values if call.func in self.variable_of else []
        values = values or self._in_modules(called_name(call))
        return next((value for value in values if isinstance(value, Function)), None)

    def _note_passing(self, text: ParsedCode, node: ast.AST) -> None:
        """Record the values that a call adds to a collection, or passes to the parameters of a user's function."""
        match node:
            case ast.Call(ast.Attribute(ast.Name() as owner, method), args) if method in _ADDS:
                if owner in self.variable_of:
                    self.variable_of[owner].contents += args
            case ast.Call(args=args, keywords=keywords) if function := self.function_of(node):
                for parameter, value in zip([*function.args.posonlyargs, *function.args.args], args, strict=False):
                    self.variable_of[parameter].values.append(value)
                by_name = {parameter.arg: parameter for parameter in (*function.args.args, *function.args.kwonlyargs)}
                for keyword in keywords:
                    if keyword.arg in by_name:
                        variable = self.variable_of[by_name[keyword.arg]]
                        variable.values.append(keyword.value)
                        variable.uses.append((text, keyword))

    # -- models

    def _spread(self) -> None:
        """Propagate the models from values to variables until nothing changes."""
        has_grown = True
        while has_grown:
            has_grown = False
            for variable in self.variables:
                # A table that gets a column of predictions is not thereby a result of that model.
                is_collector = any(isinstance(value, ast.List | ast.Dict) for value in variable.values)
                models = self.models_of(*variable.values, *(variable.contents if is_collector else ()))
                if not models <= variable.models:
                    variable.models |= models
                    has_grown = True

    def models_of(self, *nodes: ast.AST) -> ModelSet:
        """Return the models from which some expressions come."""
        return frozenset(model for node in nodes for model in self._models_in(node))

    def _models_in(self, node: ast.AST) -> Iterator[ast.Call]:
        """Yield the constructor calls of the models from which this node's value may come."""
        match node:
            case ast.Name(ctx=ast.Load()) if node in self.variable_of:
                yield from self.variable_of[node].models
            case ast.Attribute() if node in self.variable_of:
                yield from self.variable_of[node].models
            case ast.FunctionDef() | ast.ClassDef():  # what it is given counts at each call
                yield from self.classes.calls(ast.walk(node))
                used = (self.variable_of.get(part) for part in ast.walk(node) if isinstance(part, ast.Name))
                yield from (model for variable in used if variable and variable.is_global for model in variable.models)
            case ast.Call() if self.classes.kind_of(node):
                yield from self.classes.calls(ast.walk(node))
            case ast.Call(ast.Attribute(owner, method)) if method.startswith(("fit", "predict", "score")):
                yield from self._models_in(owner)  # another model may have chosen its columns
            case ast.Attribute(ast.Name(module), name) if module in self._modules and self._is_import(node.value):
                variables = self._modules[module].variables.get(name, [])
                yield from (model for variable in variables for model in variable.models)
            case _:
                yield from self.models_of(*ast.iter_child_nodes(node))

    def _is_import(self, node: ast.AST) -> bool:
        return node in self.variable_of and self.variable_of[node].is_fixed

    def models_at(self, statement: ast.stmt) -> ModelSet:
        """Return the models that a statement uses. Of a loop or a branch, only its head counts."""
        if isinstance(statement, Function | ast.ClassDef):
            return self.models_of(statement)
        return self.models_of(*(part for part in ast.iter_child_nodes(statement) if isinstance(part, ast.expr)))


def _bound_in(body: Iterable[ast.AST]) -> set[str]:
    """The names that are local to a function with this body."""
    bound: set[str] = set()
    outer: set[str] = set()
    waiting = list(body)
    while waiting:
        match node := waiting.pop():
            case ast.Name(name, ast.Store()) | ast.FunctionDef(name) | ast.ClassDef(name):
                bound.add(name)
            case ast.alias(name, asname):
                bound.add(asname or name.partition(".")[0])
            case ast.Global(names) | ast.Nonlocal(names):
                outer.update(names)
            case _ if not isinstance(node, _COMPREHENSIONS):
                waiting += ast.iter_child_nodes(node)
    return bound - outer
