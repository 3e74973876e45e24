"""Picks the statements of a `StatementHistory` that make a model client, and the values that they read.

A statement is run again if it binds the client, configures it, or defines a function or another part of it. Any other
value travels as it is, provided that it has not changed since it was read. `at` is always the index of the statement
that reads a name, so a name and `at` tell one version of a variable.
"""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Callable, Collection, Iterator
from types import FunctionType, ModuleType
from typing import Any, is_typeddict

from hexdag_lab.core.dag.code.identity.definition_source import source_of
from hexdag_lab.core.dag.code.own_code import THIS, package_of
from hexdag_lab.core.dag.code.references import is_own_code, module_of, plain_function
from hexdag_lab.core.dag.code.syntax import (
    Function,
    ImportStatement,
    attribute_chain,
    name_nodes,
    parsed,
    root_of,
    run_at_once,
)

from .history import PastStatement, StatementHistory, calls_in, changes_in
from .libraries import held_by, is_memory, is_of_framework, keeps_conversation, library_of, memories_in
from .recipe import ClientRecipe, NotRebuildable, Variable
from .strict import check_left_out, check_rerun
from .unpicklable import is_instance

_MODEL_CALL = re.compile(r"a?(batch|create|embed_\w+|generate|invoke|parse|stream)|post|run(_stream|_sync)?")
_AGENT_CALL = re.compile(r"call|initiate_chat|a?kickoff\w*|run(_stream)?")
_EMBEDDING_CALL = re.compile(r"a?(add|from)_(documents|texts)")
_INTERACTIVE = frozenset({"get_ipython", "getpass", "input"})
_SDKS = ("anthropic", "openai")  #: their methods are requests, even one that is named `update`
_FIRST = -1  #: the place of a variable that is set before all statements


class Recipes:
    """The recipes for the variables of one history. Each version of a variable has one.

    `with_state`: a saver or a vector store travels with its content, and the agents of a team are made again.
    `is_strict`: for an object of any library. Its methods may do anything, so only the statement that binds it and
    assignments to its attributes run again. `left_out`: the names that a node's `setup=` assigns.
    `is_made_again`: tells which further values get their statements, in recipes that are only shown."""

    def __init__(
        self,
        history: StatementHistory,
        left_out: Collection[str],
        *,
        with_state: bool = False,
        is_strict: bool = False,
        is_made_again: Callable[[Any], bool] = lambda value: False,
    ) -> None:
        self.is_made_again = is_made_again
        self.history, self.left_out = history, left_out
        self.with_state, self.is_strict = with_state, is_strict
        self._known: dict[tuple[str, int | None], ClientRecipe] = {}

    def of(self, name: str, at: int) -> ClientRecipe:
        """Return the recipe for the value that a variable has at an index. Raises `NotRebuildable`."""
        version = name, self.history.binding(name, at)
        if version not in self._known:
            self._known[version] = _Slice(self, name, at).recipe()
        return self._known[version]


def changes(history: StatementHistory, statement: PastStatement, name: str) -> bool:
    """Return whether a statement visibly changes the value of a name in place."""
    if name not in statement.changed_names:
        return False
    value = history.names.get(name)
    if isinstance(value, ModuleType | type):  # as with `@functools.cache` or `os.environ["A"] = …`
        return False
    if library_of(value) not in _SDKS:
        return True
    assigned = (target for target in statement.changes if not isinstance(getattr(target, "ctx", None), ast.Load))
    return any(root_of(target) == name for target in assigned)


class _Slice:
    """Collects what one client needs: `name`, as it is at the index `at`."""

    def __init__(self, recipes: Recipes, name: str, at: int) -> None:
        self._recipes, self._history, self._names = recipes, recipes.history, recipes.history.names
        self._name, self._at = name, at
        self._kept: set[int] = set()
        self._variables: dict[tuple[str, int], Any] = {}  # by name and the index of its binding
        self._needed: set[tuple[str, int, bool]] = set()
        self._is_shared = not recipes.is_strict

    def recipe(self) -> ClientRecipe:
        """Return the recipe. Raises `NotRebuildable`."""
        self._replay(self._name, self._at)
        steps: list[tuple[int, str, str | Variable]] = [(index, "", self._text(index)) for index in self._kept]
        rebound = {name for index in self._kept for name in self._history.statements[index].binds}
        names = [name for name, _ in self._variables]
        for (name, index), value in self._variables.items():
            has_one_version = name not in rebound and names.count(name) == 1
            steps.append((_FIRST if has_one_version else index, name, Variable(name, value)))
        steps.sort(key=lambda step: step[:2])
        filling = list(self._fill_memories())
        return ClientRecipe(
            steps=(*(step for _, _, step in steps), *filling),
            result=self._name,
            module=self._history.module,
            package=str(self._names.get("__package__") or ""),
            is_shared=self._is_shared and not filling,
            client=self._names.get(self._name),
            is_strict=self._recipes.is_strict,
        )

    def _is_strict(self, name: str) -> bool:
        value = self._names.get(name)
        return self._recipes.is_strict and not _is_part(value) and (name == self._name or is_instance(value))

    def _fill_memories(self) -> Iterator[str | Variable]:
        """Yield the steps that give a memory its content, if the statements make a new one: `InMemorySaver()`."""
        is_current = self._history.next_binding(self._name, self._at) == self._history.end
        if not (self._recipes.with_state and is_current):
            return
        for path, memory in memories_in(self._names.get(self._name)):
            if memory is self._names.get(self._name):
                raise NotRebuildable(f"a part of its {type(memory).__name__} cannot be pickled")
            variable = f"_{self._name}{path.replace('.', '_')}"
            yield Variable(variable, memory)
            yield f"{self._name}{path}.__dict__.update({variable}.__dict__)"

    # -- statements

    def _replay(self, name: str, at: int) -> None:
        """Keep the statements that bind one version of a variable, and all that change it until it is bound again."""
        history = self._history
        start = history.binding(name, at)
        if start is None:
            raise NotRebuildable(f"no top-level statement of the script or notebook makes `{name}`")
        while not history.statements[start].always_binds and (earlier := history.binding(name, start)) is not None:
            if history.statements[earlier].text == history.statements[start].text:  # its cell has run twice
                break
            start = earlier
        stop = at if _is_graph_builder(self._names.get(name)) else history.next_binding(name, at)
        is_strict = self._is_strict(name)
        for index in range(start, stop):
            statement = history.statements[index]
            is_kept = name in statement.binds or changes(history, statement, name)
            if is_strict:
                check = check_rerun if is_kept else check_left_out
                check(statement, name, self._names)
            if is_kept or (not is_strict and _marks_tools_of(name, statement, self._names)):
                self._keep(index)
            elif not isinstance(history.statements[start].tree, Function | ast.ClassDef):
                self._check_unchanged(name, statement)
        if history.running is not None and stop == history.end:
            self._check_unchanged(name, history.running)

    def _keep(self, index: int) -> None:
        """Adds the statement at `index` to the slice, with all that it reads. Raises if it cannot run again."""
        if index in self._kept:
            return
        self._kept.add(index)
        statement = self._history.statements[index]
        if obstacle := self._obstacle(statement):
            raise NotRebuildable(obstacle)
        called = {call.func.id for call in statement.calls if isinstance(call.func, ast.Name)}
        for name in sorted(statement.reads - (set() if statement.always_binds else statement.binds)):
            self._need(name, index, is_called=name in called)
        for name in sorted(statement.reads_later):
            self._need(name, self._history.end)
            self._is_shared &= _is_constant(name, self._names.get(name))
        self._need_submodules(statement)

    def _obstacle(self, statement: PastStatement) -> str:
        """Return why a statement cannot run again on a worker; "" if it can."""
        names = " and ".join(f"`{name}`" for name in sorted(statement.binds or statement.changed_names))
        if statement.is_doubtful:
            return f"a cell that makes {names} has failed halfway, and must be run again"
        if self._calls_model(statement):
            return f"a statement that makes {names} calls a model"
        parts = list(run_at_once(statement.tree))
        called = {attribute_chain(call.func)[-1:] for call in statement.calls}
        if any(isinstance(part, ast.Await) for part in parts) or any((name,) in called for name in _INTERACTIVE):
            return f"the statement that makes {names} cannot run by itself"
        if _assigns_globals(statement):
            return f"{names} assigns a global variable"
        bare_calls = [part for part in parts if isinstance(part, ast.Expr) and isinstance(part.value, ast.Call)]
        if any(not changes_in(ast.walk(part)) and not ast.unparse(part).startswith("print(") for part in bare_calls):
            return f"the block that makes {names} also does something else"
        return ""

    def _calls_model(self, statement: PastStatement) -> bool:
        for call in statement.calls:
            method = call.func.attr if isinstance(call.func, ast.Attribute) else ""
            owner = self._names.get(root_of(call.func, through_calls=True))
            if _EMBEDDING_CALL.fullmatch(method) or (_MODEL_CALL.fullmatch(method) and library_of(owner)):
                return True
            if self._recipes.with_state and _AGENT_CALL.fullmatch(method) and is_of_framework(owner):
                return True
        return False

    def _check_unchanged(self, name: str, statement: PastStatement) -> None:
        """Raise `NotRebuildable` if a statement may change a value through another name or in a function."""
        value = self._names.get(name)
        for other in statement.changed_names - {name}:
            if self._names.get(other) is value and changes(self._history, statement, other):
                raise NotRebuildable(f"`{name}` is changed through the name `{other}`")
        for call in statement.calls:
            if function := _changing_function(call, name, self._names):
                raise NotRebuildable(f"the function `{function}` changes `{name}`")

    def _text(self, index: int) -> str:
        """Return a statement as a worker runs it. Annotations are evaluated there, so unknown ones become strings."""
        statement = self._history.statements[index]
        if "annotations" not in self._names:  # from `__future__`
            return statement.text
        tree = parsed(statement.text)
        known = (self._names.keys() | vars(sys.modules["builtins"]).keys()) - statement.binds
        for node in ast.walk(tree):
            for field in ("annotation", "returns"):
                annotation = getattr(node, field, None)
                if annotation is not None and any(name.id not in known for name in name_nodes(annotation)):
                    setattr(node, field, ast.Constant(ast.unparse(annotation)))
        return ast.unparse(tree)

    # -- what they read

    def _need(self, name: str, at: int, *, is_called: bool = False) -> None:
        """Give the recipe the version of a variable that is read at an index: by its statements, or by value."""
        if (name, at, is_called) in self._needed or name in self._recipes.left_out:
            return
        self._needed.add((name, at, is_called))
        history = self._history
        value = self._names.get(name)
        index = history.binding(name, at)
        if index is None:  # a builtin, a name from `import *`, or one in an annotation that is defined further down
            if name in self._names:
                self._variables[name, _FIRST] = value
            return
        statement = history.statements[index]
        if name == self._name and index == history.binding(name, self._at):
            return
        if _is_rerun_as_text(statement, value):
            self._replay(name, at)
            for read in sorted(statement.reads_later) if is_called else ():  # these are read now, and not later
                self._need(read, at, is_called=True)
        elif self._recipes.with_state and is_memory(value) and history.next_binding(name, at) == history.end:
            self._variables[name, index] = value  # with all that was added since, as the client sees it
            self._is_shared = False
        elif self._is_made_again(statement, value):
            self._need_part(name, index, at)
        elif self._is_strict(name) and self._leads_back(name):  # its pickle would need the object that is being built
            self._replay(name, at)
        else:
            self._need_value(name, index, at)

    def _is_made_again(self, statement: PastStatement, value: Any) -> bool:
        is_part = _is_part(value) or (self._recipes.with_state and keeps_conversation(value))
        is_part = is_part or self._recipes.is_made_again(value)
        return is_part and not isinstance(statement.tree, ImportStatement) and not self._calls_model(statement)

    def _need_part(self, name: str, index: int, at: int) -> None:
        """Add another client, or a part such as a prompt. With a recipe of its own, it is one object for all users."""
        if _is_graph_builder(self._names.get(name)) or self._is_changed(name, at) or self._leads_back(name):
            self._replay(name, at)
        else:
            nested = self._variables[name, index] = self._recipes.of(name, at)
            self._is_shared &= nested.is_shared

    def _need_value(self, name: str, index: int, at: int) -> None:
        """Adds the variable `name` to the slice: its present value if that will do, or else its statements."""
        history = self._history
        statement = history.statements[index]
        value = self._names.get(name)
        is_current = history.next_binding(name, at) == history.end and not self._is_changed(name, at)
        if is_current or self._is_computed_again(name, statement):
            if name in self._names:
                self._variables[name, index] = value
                self._is_shared &= not (isinstance(value, FunctionType) and is_own_code(value))
        elif not statement.calls or isinstance(statement.tree, ast.ClassDef):
            self._replay(name, at)
        else:
            fix = f"in a notebook, run the cell of `{self._name}` again"
            raise NotRebuildable(f"`{name}` has changed since `{self._name}` was made ({fix})")

    def _need_submodules(self, statement: PastStatement) -> None:
        """Add `a.b` for `a.b.c()`, since `import a` alone may not load it."""
        for chain in {attribute_chain(node)[:-1] for node in ast.walk(statement.tree)}:
            dotted = ".".join(chain)
            module = sys.modules.get(dotted) if len(chain) > 1 else None
            if module is not None and module.__name__ == dotted and chain[0] in self._names:
                self._variables[dotted, _FIRST] = module

    def _is_changed(self, name: str, at: int) -> bool:
        """Return whether the value that was read at an index has been changed in place since."""
        later = self._history.statements[at : self._history.next_binding(name, at)]
        return any(changes(self._history, statement, name) for statement in later)

    def _is_computed_again(self, name: str, earlier: PastStatement) -> bool:
        """Return whether a cell was only run again, as with `MODEL = os.getenv("MODEL")`: the client has that text."""
        history = self._history
        value = self._names.get(name)
        last = history.binding(name, history.end)
        if last is None or history.statements[last].text != earlier.text or type(value) is not str:
            return False
        return any(type(part) is str and part == value for part in held_by(self._names.get(self._name)))

    def _leads_back(self, name: str) -> bool:
        """Return whether making a variable may need this client, as with two agents whose tools call each other."""
        history = self._history
        names = [name]
        for needed in names:  # grows during the loop
            for statement in history.statements:
                is_changed = changes(history, statement, needed) or _marks_tools_of(needed, statement, self._names)
                if needed in statement.binds or is_changed:
                    names += (statement.reads | statement.reads_later).difference(names)
        return self._name in names


def _marks_tools_of(name: str, statement: PastStatement, names: dict[str, Any]) -> bool:
    """Return whether a statement is a loop such as `for each in tools: each.func = hx.tool(each.func)`."""
    loop = statement.tree
    if not isinstance(loop, ast.For) or root_of(loop.iter, through_calls=True) != name:
        return False
    if statement.changed_names.isdisjoint(statement.binds):
        return False
    chains = [attribute_chain(call.func) for call in statement.calls]
    return any(chain[-1:] == ("tool",) and package_of(module_of(names.get(chain[0]))) == THIS for chain in chains)


def _is_rerun_as_text(statement: PastStatement, value: Any) -> bool:
    """Return whether a definition is run again. Libraries read its docstring and annotations, which a pickle may lose.

    Other classes travel by value, so that the client and the node have the same."""
    if isinstance(statement.tree, Function):
        is_node = plain_function(value) is not value
        return not is_node and not _assigns_globals(statement)
    return isinstance(statement.tree, ast.ClassDef) and is_typeddict(value)


def _assigns_globals(statement: PastStatement) -> bool:
    return any(isinstance(node, ast.Global) for node in ast.walk(statement.tree))


def _is_part(value: Any) -> bool:
    """Return whether a value is from a library for language models, or is a list of tools."""
    if type(value) not in (list, tuple):
        return bool(library_of(value))
    is_tool = (type(item) is FunctionType or (library_of(item) and hasattr(item, "name")) for item in value)
    return bool(value) and all(is_tool) and not any(hasattr(item, "content") for item in value)


def _is_graph_builder(value: Any) -> bool:
    """Return whether a value is LangGraph's builder. `compile` copies it, so later changes do not reach the graph."""
    return library_of(value) == "langgraph" and type(value).__name__ == "StateGraph"


def _is_constant(name: str, value: Any) -> bool:
    """Return whether a node is unlikely to change the value of a variable in place."""
    immutable = (type(None), int, float, str, bytes, tuple, frozenset, type, ModuleType)
    return isinstance(value, immutable) or callable(value) or name.isupper() or bool(library_of(value))


def _changing_function(call: ast.Call, name: str, names: dict[str, Any]) -> str:
    """Return the user's function that changes a variable in a call, as a global or as an argument; else ""."""
    arguments = [*call.args, *(keyword.value for keyword in call.keywords)]
    is_passed = any(isinstance(argument, ast.Name) and argument.id == name for argument in arguments)
    match call.func:
        case ast.Name(id=called):
            function = names.get(called)
        case ast.Attribute(ast.Name(id=owner), method) if owner == name:
            return _changing_method(names.get(name), method)
        case ast.Attribute(ast.Name(id=owner), member) if type(names.get(owner)) is ModuleType:
            function = vars(names[owner]).get(member)
        case _:
            return ""
    for tree in _called_definitions(function):
        changed = {root_of(target, through_calls=True) for target in changes_in(ast.walk(tree))}
        assigned = {one for node in ast.walk(tree) if isinstance(node, ast.Global) for one in node.names}
        parameters = {node.arg for node in ast.walk(tree.args) if isinstance(node, ast.arg)}
        local = parameters | {one.id for one in name_nodes(tree) if type(one.ctx) is ast.Store}
        if name in assigned or name in changed - local or (is_passed and changed & parameters):
            return tree.name
    return ""


def _changing_method(owner: Any, method: str) -> str:
    """Return the name of the user's method if it replaces or configures a client that its object holds; else ""."""
    for tree in _called_definitions(getattr(type(owner), method, None)):
        for target in changes_in(ast.walk(tree)):
            attribute = attribute_chain(target)[1:2]
            if attribute and library_of(getattr(owner, "__dict__", {}).get(attribute[0])):
                return tree.name
    return ""


def _called_definitions(function: Any) -> Iterator[ast.FunctionDef | ast.AsyncFunctionDef]:
    """Yield the syntax tree of one of the user's functions, and those of the user's functions that it calls."""
    functions = [function]
    for one in functions:  # grows during the loop
        source = source_of(one) if type(one) is FunctionType and is_own_code(one) else None
        if source is not None and isinstance(source.node, Function):
            yield source.node
            called = {call.func.id for call in calls_in(ast.walk(source.node)) if isinstance(call.func, ast.Name)}
            helpers = [one.__globals__.get(name) for name in sorted(called)]
            functions += [helper for helper in helpers if not any(helper is known for known in functions)]
