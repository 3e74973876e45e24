"""The agents, tools and runners of frameworks that can be pickled, and so travel by value.

Written by value, such an object is hundreds of lines of its library's fields, without the function inside a tool, or
just `...`. Readers get the statements that made it instead: see `NodeSource.by_statements`.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import islice
from types import FunctionType, MethodType, ModuleType
from typing import Any

from hexdag_lab.core.base.secrets import HIDDEN, is_secret_variable
from hexdag_lab.core.dag.code.identity.clients.libraries import MAX_PARTS, is_memory, is_of_framework, library_of
from hexdag_lab.core.dag.code.identity.clients.recipe import ClientRecipe, Variable
from hexdag_lab.core.dag.code.identity.clients.slices import Recipes, changes
from hexdag_lab.core.dag.code.identity.reading import Reading, is_plain
from hexdag_lab.core.dag.code.identity.wrappers import as_written
from hexdag_lab.core.dag.code.own_code import THIS, is_own, package_of
from hexdag_lab.core.dag.code.references import cells_of, module_of
from hexdag_lab.core.dag.code.syntax import Function

MAX_ITEMS = 100  #: of a container in which agents and tools are looked for
MAX_SETTINGS = 400  #: of one object

_AGENT_CLASS = re.compile(r"\w*(Agent|Handoff|Runner|Team|Tool|Toolkit|Toolset)")
#: Further frameworks than `libraries` knows. Its lists decide digests, so they cannot grow.
_FRAMEWORK = re.compile(r"(agent_framework\w*|agno|camel|google\.adk|haystack|langroid|semantic_kernel|strands)(\..+)?")
#: A schema follows from a tool's signature, and what an agent remembers is its users' data.
_NO_SETTING = re.compile(r"^_|schema|session|memory|history")
_SCALARS = (str, int, float, bool, type(None))


def is_agent_object(value: Any, is_incomplete: Callable[[Any], bool]) -> bool:
    """Return whether a value reads better as its statements. `is_incomplete` tells if a value's text has gaps."""
    if type(value) in (list, tuple, dict):
        items = value.values() if type(value) is dict else value
        return any(_is_one(item, is_incomplete) for item in islice(items, MAX_ITEMS))
    return _is_one(value, is_incomplete)


def _is_one(value: Any, is_incomplete: Callable[[Any], bool]) -> bool:
    if type(value) is FunctionType:  # as after `strict_tool = function_tool(strict_mode=True)`
        return "<locals>" in value.__qualname__ and _is_decorator_of_tools(value)
    if is_plain(value) or isinstance(value, type | ModuleType) or is_memory(value):
        return False
    bases = [base for base in type(value).__mro__ if _is_library(str(base.__module__))]
    if any(_AGENT_CLASS.fullmatch(base.__name__) for base in bases):
        return True
    is_of_other_framework = any(_FRAMEWORK.fullmatch(str(base.__module__)) for base in bases)
    return bool(library_of(value) or is_of_framework(value) or is_of_other_framework) and is_incomplete(value)


def _is_decorator_of_tools(function: FunctionType) -> bool:
    maker = function.__qualname__.partition(".")[0]
    return _is_library(module_of(function)) and maker.endswith("tool")


def _is_library(module: str) -> bool:
    return package_of(module) != THIS and not is_own(module)


def own_statements(recipes: Recipes, name: str) -> ClientRecipe:
    """Return the recipe of a global, without the functions and other globals that can stand by themselves.

    These become variables of the recipe, so that each gets one definition. Raises `NotRebuildable`."""
    recipe = recipes.of(name, recipes.history.end)
    return replace(recipe, steps=tuple(_own_steps(recipe, recipes, name)))


def _own_steps(recipe: ClientRecipe, recipes: Recipes, name: str) -> Iterator[str | Variable]:
    history = recipes.history
    functions = _separate_functions(recipe, recipes, name)
    for step in recipe.steps:
        if isinstance(step, str):
            function = functions.get(step)
            yield step if function is None else Variable(function, history.names[function])
        elif not isinstance(step.value, ClientRecipe):
            yield step
        elif step.value is recipes.of(step.name, history.end):
            yield Variable(step.name, history.names[step.name])
        else:  # the variable has got another value since
            yield from _own_steps(step.value, recipes, name)


def _separate_functions(recipe: ClientRecipe, recipes: Recipes, name: str) -> dict[str, str]:
    """Return the names of a recipe's functions, by their text, if the globals still have these very functions."""
    history = recipes.history
    texts = set(recipe.statements)
    functions = {}
    for index, statement in enumerate(history.statements):
        tree = statement.tree
        if not isinstance(tree, Function) or statement.text not in texts or tree.name == name:
            continue
        is_current = history.binding(tree.name, history.end) == index and tree.name in history.names
        configures = any(changes(history, statement, other) for other in statement.changed_names)  # `@agent.tool`
        if is_current and not configures:
            functions[statement.text] = tree.name
    return functions


def is_only_def(recipe: ClientRecipe) -> bool:
    """Return whether an object is what its decorators have made of a function, as with `@function_tool`."""
    statements = recipe.statements
    return len(statements) == 1 and isinstance(ast.parse(statements[0]).body[0], Function)


def functions_inside(value: Any, reading: Reading, is_users: Callable[[Any], bool]) -> Iterator[FunctionType]:
    """Yield the user's functions that a library's object holds, each once and without its decorators."""
    seen = {id(value)}
    parts = [value]
    found: set[FunctionType] = set()
    for part in islice(parts, MAX_PARTS):  # grows during the loop
        function = as_written(part) if type(part) is FunctionType else None
        if type(function) is FunctionType and is_users(function):
            if function not in found:
                found.add(function)
                yield function
            continue
        for item in _inside(part, reading):
            if id(item) not in seen:
                seen.add(id(item))
                parts.append(item)


def _inside(value: Any, reading: Reading) -> list[Any]:
    if is_plain(value) or isinstance(value, type | ModuleType):
        return []
    if type(value) is FunctionType:
        return list(cells_of(value).values())
    if type(value) is MethodType:
        return [value.__func__, value.__self__]
    if type(value) in (list, tuple):
        return list(value)
    if type(value) is dict:
        return list(value.values())
    reduced = reading.reduced(value)
    return reduced if isinstance(reduced, list) else []


def settings_of(value: Any, has_definition: Callable[[Any], bool]) -> Iterator[tuple[str, Any]]:
    """Yield the public numbers and texts in an object with their paths, such as "model_settings.temperature".

    Its statements do not show what they have read from a file or from the environment."""
    return islice(_settings(value, has_definition), MAX_SETTINGS)


def _settings(value: Any, has_definition: Callable[[Any], bool]) -> Iterator[tuple[str, Any]]:
    seen = {id(value)}
    holders = [("", value)]
    for prefix, holder in islice(holders, MAX_SETTINGS):  # grows during the loop
        for name, part in _public_parts(holder):
            if type(part) in _SCALARS:
                yield prefix + name, part
                continue
            if type(part) in (list, tuple):  # which tools an agent has
                yield prefix + name, [_label(item) for item in part[:MAX_ITEMS]]
            if id(part) not in seen and not has_definition(part):
                seen.add(id(part))
                holders.append((f"{prefix}{name}.", part))


def _public_parts(holder: Any) -> list[tuple[str, Any]]:
    if type(holder) in (list, tuple):  # by name, since a new item would move the others
        return [(str(_label(item)), item) for item in holder[:MAX_ITEMS] if type(item) not in _SCALARS]
    if type(holder) is dict:
        attributes = holder
    elif isinstance(holder, FunctionType | type | ModuleType) or not type(holder).__dictoffset__:
        return []
    else:
        attributes = object.__getattribute__(holder, "__dict__")
    parts = [(name, part) for name, part in islice(attributes.items(), MAX_ITEMS) if type(name) is str]
    return [(name, _without_key(name, part)) for name, part in parts if not _NO_SETTING.search(name)]


def _without_key(name: str, value: Any) -> Any:
    """A dict may be the environment of a tool's server."""
    return HIDDEN if type(value) is str and is_secret_variable(name, value) else value


def _label(item: Any) -> Any:
    if type(item) in _SCALARS:
        return item
    if type(item) is FunctionType:
        return item.__name__
    name = getattr(item, "__dict__", {}).get("name")
    return name if type(name) is str else type(item).__name__
