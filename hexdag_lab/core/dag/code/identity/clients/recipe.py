"""`ClientRecipe`: the statements that make a model client, and the values that they read."""

from __future__ import annotations

import ast
import re
from collections import OrderedDict
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Any, NamedTuple

from hexdag_lab.core.base.canon import canonical
from hexdag_lab.core.dag.code.syntax import Function, parsed, tree_bytes

#: The keywords whose values are keys. Digests leave those out, so this must not change.
_KEY = re.compile(r"(\w+_)?(api_key|(access|ad|auth|bearer)_token)")
_MAX_BUILT = 256  #: as many as a worker keeps of nodes' code


class NotRebuildable(Exception):
    """A worker could not make the same client. The text says why."""


class Variable(NamedTuple):
    """A global that gets a value, which may be another `ClientRecipe`. A dotted name only loads that module."""

    name: str
    value: Any


@dataclass(eq=False)
class ClientRecipe:
    """How to make a client again. Stored code names this class.

    Attributes:
        steps: Statements and variables, in the order in which they are run and set.
        result: The expression for the client after them.
        module: The module that they are from;  package: where its relative imports start.
        is_shared: Whether nodes with different code can use one client, because it reads no variable that may change.
        fingerprint: Equal for equal recipes with equal keys. It is set when the recipe is pickled.
        client: What it has made in this process.
        is_strict: Whether it is for an object of any library: see `Recipes`.
    """

    steps: tuple[str | Variable, ...]
    result: str
    module: str
    package: str = ""
    is_shared: bool = True
    fingerprint: bytes = b""
    client: Any = field(default=None, repr=False)
    is_strict: bool = False

    @property
    def statements(self) -> list[str]:
        return [step for step in self.steps if isinstance(step, str)]

    @property
    def variables(self) -> list[Variable]:
        return [step for step in self.steps if isinstance(step, Variable)]

    @property
    def key_variables(self) -> set[str]:
        """The names that are passed as keys, as in `api_key=KEY`."""
        return {name for text in self.statements for name in summary_of(text).key_variables}

    def with_nested(self) -> Iterator[ClientRecipe]:
        """Yield the recipes of the clients that this one is made from, and then itself."""
        for variable in self.variables:
            if isinstance(variable.value, ClientRecipe):
                yield from variable.value.with_nested()
        yield self

    def literal_keys(self) -> list[str]:
        """Return the keys that travel with the recipe: literals, and the values of variables."""
        keys = []
        for recipe in self.with_nested():
            keys += [key for text in recipe.statements for key in summary_of(text).keys]
            keys += [value for name, value in recipe.variables if name in recipe.key_variables and type(value) is str]
        return keys


def unshared_recipe(*fields: Any) -> ClientRecipe:
    """Return a recipe whose fingerprint is outdated, because a prompt was replaced. Stored code names this."""
    return replace(ClientRecipe(*fields), is_shared=False)


class StatementSummary(NamedTuple):
    """A statement for digests.

    Attributes:
        content: Its syntax tree without keys, and its docstrings, since a tool's docstring is a prompt.
        keys: The literal keys in it;  key_variables: the names that it passes as keys.
        defines: The name of the function or class, if it only defines one; else "".
    """

    content: bytes
    keys: tuple[str, ...]
    key_variables: tuple[str, ...]
    defines: str


@lru_cache(maxsize=1000)
def summary_of(text: str) -> StatementSummary:
    """Return the summary of a statement."""
    tree = parsed(text)
    keys = []
    key_variables = []
    docstrings = []
    for node in ast.walk(tree):
        if isinstance(node, Function | ast.ClassDef):
            docstrings.append(ast.get_docstring(node))
        if not isinstance(node, ast.keyword) or not _KEY.fullmatch(node.arg or ""):
            continue
        match node.value:
            case (ast.Constant(str(key)) as literal) | ast.Call(
                ast.Name("SecretStr"), [ast.Constant(str(key)) as literal]
            ):
                keys.append(key)
                literal.value = ""
            case ast.Name(name) | ast.Call(ast.Name("SecretStr"), [ast.Name(name)]):
                key_variables.append(name)
    [statement] = tree.body
    is_definition = isinstance(statement, Function | ast.ClassDef) and not statement.decorator_list
    defines = getattr(statement, "name", "") if is_definition else ""
    return StatementSummary(tree_bytes(tree) + canonical(docstrings), tuple(keys), tuple(key_variables), defines)


#: The recipes that this process has built, by the `id` of their clients. A worker has no statements to find them in.
built: OrderedDict[int, ClientRecipe] = OrderedDict()


def remember(recipe: ClientRecipe) -> None:
    """Keep a recipe that was just built, so that a node can propose code which uses its client."""
    built.setdefault(id(recipe.client), recipe)
    while len(built) > _MAX_BUILT:
        built.popitem(last=False)
