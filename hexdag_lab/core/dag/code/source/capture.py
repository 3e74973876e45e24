"""Writes a running function, and the helpers, constants and imports that it uses, as Python text: a `NodeSource`.

Each global name that the function uses becomes a `Definition`: the statement that gives the name its value. A "place"
is where a definition is, as (module, name). Its `uses` are the places that its text refers to, and its `lacks` says
what the text leaves out, such as a secret or a table. The "user's" code is that of the project, not of a library.

Two closures may give one name different values. One of them is then defined in a copy of its module, such as "main_2".
"""

from __future__ import annotations

import ast
import re
import sys
from annotationlib import Format, call_evaluate_function
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache, partial
from importlib.util import decode_source
from itertools import chain, count
from types import FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple, TypeAliasType
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.safe_text import python_lines
from hexdag_lab.core.base.secrets import HIDDEN, MIN_KNOWN_LENGTH
from hexdag_lab.core.base.typed import Typed
from hexdag_lab.core.dag.code.identity.assigned_globals import assigned_globals
from hexdag_lab.core.dag.code.identity.clients.finding import global_with, recipe_of
from hexdag_lab.core.dag.code.identity.clients.history import StatementHistory
from hexdag_lab.core.dag.code.identity.clients.recipe import ClientRecipe, NotRebuildable
from hexdag_lab.core.dag.code.identity.clients.slices import Recipes
from hexdag_lab.core.dag.code.identity.clients.unpicklable import SCALARS
from hexdag_lab.core.dag.code.identity.content_digest import scope_of
from hexdag_lab.core.dag.code.identity.definition_source import DefinitionSource, class_in, function_in, source_of
from hexdag_lab.core.dag.code.identity.full_digest import IMPORT, FullDigest, is_notebook_open
from hexdag_lab.core.dag.code.identity.imported_modules import ImportWalk, Module
from hexdag_lab.core.dag.code.identity.reading import Reading, has_more_items, is_plain
from hexdag_lab.core.dag.code.identity.secret_globals import SecretGlobals
from hexdag_lab.core.dag.code.identity.vendored import IsVendored, WalkWithoutVendored
from hexdag_lab.core.dag.code.identity.wrappers import as_written
from hexdag_lab.core.dag.code.lookups import Lookups, lookups_in
from hexdag_lab.core.dag.code.own_code import is_own, package_of
from hexdag_lab.core.dag.code.packages import file_of
from hexdag_lab.core.dag.code.references import cells_of, globals_of, module_of, plain_function
from hexdag_lab.core.dag.code.secrets import is_secret, masked, masked_code
from hexdag_lab.core.dag.code.signature.params import objects_in
from hexdag_lab.core.dag.code.syntax import (
    Function,
    attribute_chain,
    first_line,
    is_node,
    lines_of_node_decorators,
    name_nodes,
    parsed,
    tree_bytes,
)
from hexdag_lab.core.dag.node import NodeSpec, live_parts

from . import agent_objects
from .definitions import Definition, DefinitionKind, GlobalName, HeldValue, NodeSource, import_of, needed
from .held_values import held_values
from .literals import Literals, described
from .stored_texts import stored_source

_TEXTS: WeakKeyDictionary[ast.AST, tuple[str, bool]] = WeakKeyDictionary()
_TIMED: WeakKeyDictionary[FunctionType, DefinitionSource | None] = WeakKeyDictionary()
_TIMING = re.compile(r"get_ipython\(\)\.run_cell_magic(\('(?:time|prun)', .*\))")
_WITHOUT_FILE = ("<timed exec>", "<timed eval>", "<string>")

MOST_ITEMS = 2000  #: of a constant that is written out; a larger one is data, and shown by type and size
_MAX_MASKED = 50_000  #: items that are searched for secrets; a larger or cyclic value is data
SECRET = "a secret"
MODEL_CLIENT = "a model client"

_RESTORED = """\
def restored(cls, /, **attributes):
    made = cls.__new__(cls)
    vars(made).update(attributes)
    return made"""


class _WrittenValue(NamedTuple):
    text: str
    uses: list[GlobalName]  #: the definitions that the text needs
    lacks: list[str]  #: what the text leaves out: a description of each piece of data, or else `SECRET`


def source_of_node(spec: NodeSpec) -> NodeSource:
    """Return the source of a node whose functions are loaded. If it cannot be read, the source says so."""
    try:
        return _source_of(spec)
    except Exception as error:  # a user's object may raise anything, and the node can run without its text
        text = f"function = ...  # its source cannot be read: {type(error).__name__}"
        unknown = Definition(spec.code.module, "function", "unknown", text, lacks="its source")
        return NodeSource(unknown.module, unknown.name, (unknown,))


def _source_of(spec: NodeSpec) -> NodeSource:
    root = as_written(plain_function(spec.fn))
    setup = spec.setup and spec.setup.fn
    capture = Capture(root, spec.data, setup=setup)
    source = _capture_source(spec, capture)
    with suppress(Exception):  # a framework's object may raise anything, and a diff then says what it cannot show
        if capture.has_agent_objects(source.definitions):
            return source._replace(by_statements=_capture_source(spec, _StatementCapture(root, spec.data, setup=setup)))
    return source


def _capture_source(spec: NodeSpec, capture: Capture) -> NodeSource:
    """Return the source of a node's function, of its options that are code, and of the classes of its parameters."""
    fn = plain_function(spec.fn)
    undecorated = as_written(fn)
    # A library's function has no text of ours, so the notebook or script imports it.
    module = module_of(undecorated) if capture.is_users(undecorated) else "__main__"

    function = capture.expression(module, fn)
    options = {name: capture.expression(module, code) for name, code in _options_that_are_code(spec).items()}
    classes = [capture.expression(module, param.cls) for param in objects_in(spec.data) if param.cls is not None]

    used_by_settings = [place for setting in (*options.values(), *classes) for place in setting.uses]
    definitions = capture.definitions([*used_by_settings, *function.uses])
    return NodeSource(
        module=module,
        call=function.text,
        definitions=tuple(definitions),
        options=tuple((name, option.text) for name, option in options.items()),
        uses=tuple(dict.fromkeys(used_by_settings)),
        held=tuple(capture.held_by(definitions)),
        set_by_main=tuple(capture.set_by_main(definitions)),
    )


def _options_that_are_code(spec: NodeSpec) -> dict[str, Any]:
    """Return the functions and classes that a node was given as options, such as `when=is_ready`, by option."""
    parts = {**live_parts(spec), "preview": spec.preview or None, "sample": spec.sample}
    return {name: value for name, value in parts.items() if name != "code" and callable(value)}


def definitions_of(
    module: str, names: Mapping[str, Any], *, most: int = MOST_ITEMS, is_vendored: IsVendored | None = None
) -> list[Definition]:
    """Return the definitions of some names of a module, and of all that they use. Vendored code is only imported."""
    root = sys.modules.get(module)
    walk = None if is_vendored is None else WalkWithoutVendored(root, is_vendored)
    capture = Capture(root, params=None, most=most, walk=walk)
    return capture.definitions([capture.bind(module, name, value) for name, value in names.items()])


class Capture:
    """Collects the definitions that values need.

    Args:
        root: The node's function. Its package counts as the user's own code.
        params: The node's parameters, whose strings may name globals.
        most: The most items of a constant that is written out.
        setup: The node's `setup=`. The globals that it assigns need no definition.
        walk: Tells the user's code from libraries. By default it does so as the node's digest does.
    """

    def __init__(
        self, root: Any, params: Any, most: int = MOST_ITEMS, *, setup: Any = None, walk: FullDigest | None = None
    ) -> None:
        reading = Reading() if setup is None else Reading(assigned_globals(setup))
        self._walk = walk or FullDigest(root, reading, params)  # so that the text covers the names of the digest
        self._most = most
        self._secrets: dict[str, SecretGlobals] = {}  # by module
        self._values: dict[GlobalName, Any] = {}
        self._values_by_name: dict[str, list[Any]] = {}
        self._defined_code: set[int] = set()  # the `id` of each function and class that has a definition
        self._definitions: dict[GlobalName, Definition] = {}
        self._place_of_code: dict[tuple[int, str], GlobalName] = {}  # by the `id` of a function or class, and a module
        self._original_of: dict[str, str] = {}  # for each copy of a module
        self._unwritten: list[tuple[str, str, Any]] = []  # a stack, since chains of helpers can be too long to recurse

    def definitions(self, places: Iterable[GlobalName]) -> list[Definition]:
        """Return the definitions at some places and all that they use, each after what it uses."""
        while self._unwritten:  # writing one definition may add more
            module, name, value = self._unwritten.pop()
            definition = self._definition(module, name, value)
            self._definitions[definition.place] = definition
        return needed(places, self._definitions)

    def is_users(self, value: Any) -> bool:
        return self._walk.is_users(module_of(value))

    def _is_own_package(self, module: str) -> bool:
        return is_own(module) and self._walk.is_users(module)

    def bind(self, module: str, name: str, value: Any) -> GlobalName:
        """Give a name its value unless it has one, and return its place. `definitions` writes it later."""
        place, value = (module, name), plain_function(value)
        if place not in self._values:
            self._values[place] = value
            self._values_by_name.setdefault(name, []).append(value)
            self._unwritten.append((module, name, value))
        return place

    def expression(self, module: str, value: Any) -> _WrittenValue:
        """Return an expression that stands for a function or class in a module, such as `partial(fit, depth=3)`.

        An expression has no room for a comment on what it leaves out. An incomplete one is therefore assigned to a
        new name, and that name is returned."""
        written = self._write(module, value, name="")
        if not written.lacks:
            return written
        name = self._free_name(module, "function", value)
        place = self.bind(module, name, value)
        return _WrittenValue(text=name, uses=[place], lacks=[])

    def held_by(self, definitions: Iterable[Definition]) -> Iterator[HeldValue]:
        """Yield the values that some definitions hold, but do not show."""
        for part in definitions:
            is_code = part.kind in ("function", "class")
            # A client is shown by the statements that make it, and its state is no part of the code.
            is_partly_shown = part.lacks and not part.lacks.startswith(MODEL_CLIENT)
            if (is_code or is_partly_shown) and part.place in self._values:
                yield from held_values(part.name, self._values[part.place], self)

    def has_agent_objects(self, definitions: Iterable[Definition]) -> bool:
        """Return whether some definitions have a framework's agent or tool by value."""
        places = (
            part.place for part in definitions if part.kind != "import" and not part.lacks.startswith(MODEL_CLIENT)
        )
        return any(self._is_agent_object(self._values.get(place)) for place in places)

    def _is_agent_object(self, value: Any) -> bool:
        def is_incomplete(item: Any) -> bool:
            return self._write(module_of(self._walk.root), item, "", binds=False).lacks not in ([], [SECRET])

        is_users_code = _is_code(value) and self.is_users(as_written(value))
        return not is_users_code and agent_objects.is_agent_object(value, is_incomplete)

    def set_by_main(self, definitions: Iterable[Definition]) -> list[GlobalName]:
        """Return the places of those values in other modules that the notebook or script has assigned or changed."""
        places = [part.place for part in definitions if part.kind in ("constant", "data") and part.module != "__main__"]
        if not places:
            return []
        names = _globals_of("__main__")
        statements = StatementHistory(names).statements
        targets = [target for statement in statements for target in statement.changes]
        assigned = {_place_assigned(target, names) for target in targets}
        # `agent.instructions = …` also reaches each module that has imported `agent`.
        changed = [_globals_of(module).get(name) for module, name in assigned]
        objects = {id(value) for value in changed if type(value) not in SCALARS}
        return [place for place in places if place in assigned or id(self._values.get(place)) in objects]

    def is_defined(self, name: str, value: Any) -> bool:
        if id(value) in self._defined_code:
            return True
        return any(_same(bound, value) for bound in self._values_by_name.get(name.rpartition(".")[2], ()))

    def values_used_by(self, function: FunctionType) -> Mapping[str, Any]:
        source = definition_of(function)
        used = cells_of(function) if source is None else self._walk.reached(source, scope_of(function))
        return {name: value for name, value in used.items() if not name.startswith((IMPORT, "__"))}

    def held_text(self, name: str, value: Any) -> str | None:
        if isinstance(value, FunctionType | type) and self.is_users(value):
            source = definition_of(value)
            if source is None or source.node is None:
                return None
            text, _has_secret = text_of(source)
            return _name(value) if self._is_inside_definition(text) else text
        written = self._write(module_of(self._walk.root), value, name, binds=False)
        return None if written.lacks not in ([], [SECRET]) else written.text

    def _is_inside_definition(self, code: str) -> bool:
        """Return whether some code is a part of a definition's text, as a method or an inner function is."""
        words = " ".join(code.split())
        return any(words in " ".join(part.text.split()) for part in self._definitions.values())

    def _write(self, module: str, value: Any, name: str, *, binds: bool = True) -> _WrittenValue:
        """Return a value as an expression for a module, with its secrets masked.

        `name` is the variable that holds the value, or "". A name such as "password" marks it as a secret. Without
        `binds`, the classes and functions in it get no definitions."""
        if has_more_items(value, _MAX_MASKED):
            return _WrittenValue("...", uses=[], lacks=[described(value)])
        uses: list[GlobalName] = []

        def write_non_literal(item: Any) -> str | None:
            return self._reference(module, item, uses, writer)

        def mask(field: str, text: str) -> str:
            if len(text) < MIN_KNOWN_LENGTH:
                return text
            return HIDDEN if is_secret(field, text) else self._secrets_of(module).masked(text)

        writer = Literals(name_of=write_non_literal if binds else None, most=self._most, mask=mask)
        is_all_secret = isinstance(value, str | dict | frozendict) and self._secrets_of(module).hides(name, value)
        safe = HIDDEN if is_all_secret else masked(name, value)
        text = writer.write(safe)
        if writer.hidden:  # the descriptions of what was written as `...`
            return _WrittenValue(text, uses, lacks=writer.hidden)
        was_masked = safe is not value or writer.has_masked
        return _WrittenValue(text, uses, lacks=[SECRET] if was_masked else [])

    def _secrets_of(self, module: str) -> SecretGlobals:
        original = self._original_of.get(module, module)
        if original not in self._secrets:
            is_loaded = original in sys.modules and self._walk.is_users(original)
            self._secrets[original] = SecretGlobals(vars(sys.modules[original]) if is_loaded else {})
        return self._secrets[original]

    def _reference(self, module: str, value: Any, uses: list[GlobalName], writer: Literals) -> str | None:
        """Return an expression for a module, a function, a class or an object of the user's class.

        The places that the expression refers to are appended to `uses`. None leaves the value to `writer`."""
        value = plain_function(value)
        if isinstance(value, Typed):  # a parameter in its stored form, which `writer` knows
            return None
        if isinstance(value, MethodType):
            return f"{writer.write(value.__self__, depth=1)}.{value.__name__}"
        if _is_lambda(value) and (text := self._inline_lambda(module, value, uses)):
            return text
        if isinstance(value, ModuleType) or _is_code(value) or _package_member(value):
            return self._name_in_module(module, value, uses)
        cls = type(value)
        if cls.__name__ == "SecretStr":
            writer.has_masked = True
            return writer.call(self._name_in_module(module, cls, uses), args=[HIDDEN], depth=0)
        if not self.is_users(cls):
            return None
        if _has_all_state_in_dict(value) and not has_more_items(vars(value), _MAX_MASKED):
            return self._call_of_restored(module, value, uses, writer)
        # The object may end up as `...`, but its class is still part of the node's code.
        class_name = self._free_name(module, cls.__name__, cls)
        uses.append(self.bind(module, class_name, cls))
        return None

    def _inline_lambda(self, module: str, fn: FunctionType, uses: list[GlobalName]) -> str | None:
        """Return the text of a lambda, and append the places that it refers to to `uses`.

        Return None if it needs a definition of its own: it has no source, holds a secret, or uses a name that has
        another value in `module`."""
        source = self._source(fn)
        if source is None:
            return None
        used_values = self._values_used_by(fn, source)
        fitting_module = self._module_without_clash(module, used_values)
        text, has_secret = text_of(source)
        if fitting_module != module or has_secret:
            return None
        uses.extend(self._bind_used(module, fn, source, used_values))
        return text

    def _name_in_module(self, module: str, value: Any, uses: list[GlobalName]) -> str:
        """Give a function, class or module a name in `module`, and return the name. Its place is appended to `uses`."""
        name = _name(value)
        is_builtin = getattr(sys.modules["builtins"], name, None) is value
        is_shadowed = (module, name) in self._values
        if is_builtin and not is_shadowed:
            return name  # it needs no definition
        if module_of(value) == "numpy" and name == "bool":  # it would hide Python's `bool`
            name = "bool_"
        name = self._free_name(module, name, value)
        uses.append(self.bind(module, name, value))
        return name

    def _call_of_restored(self, module: str, value: Any, uses: list[GlobalName], writer: Literals) -> str:
        """Return an object as `restored(Scaler, mean=2.5)`, and define the helper `restored`, which rebuilds it.

        The helper's place is appended to `uses`. Secrets in the attributes are masked."""
        helper = Definition(module=module, name="restored", kind="function", text=_RESTORED)
        self._definitions[helper.place] = helper
        uses.append(helper.place)
        attributes = vars(value)
        safe_attributes = {name: masked(name, item) for name, item in attributes.items()}
        for name, safe in safe_attributes.items():
            if safe is not attributes[name]:
                writer.hidden.append(SECRET)  # the writer's list of what its text leaves out
        return writer.call(helper.name, args=[type(value)], named=safe_attributes.items(), depth=0)

    def _free_name(self, module: str, name: str, value: Any) -> str:
        """Return a name for a value that means nothing else in a module: `name`, or else `name_2` and so on."""
        candidates = chain([name], (f"{name}_{number}" for number in count(2)))
        return next(candidate for candidate in candidates if self._is_free_for(module, candidate, value))

    def _is_free_for(self, module: str, name: str, value: Any) -> bool:
        """Return whether a name is unused in a module, or already stands for this value."""
        if (module, name) in self._values:
            return _same(self._values[module, name], value)
        if _is_defined_as(value, module, name):  # a worker has a copy of it, and the module may have a newer one
            return True
        live_globals = _globals_of(module)
        return name not in live_globals or _same(live_globals[name], value)

    # -- definitions

    def _definition(self, module: str, name: str, value: Any) -> Definition:
        """Return the statement that gives a name its value: an import, a `def`, a `class` or an assignment."""
        if isinstance(value, ModuleType):
            whole_module = (value.__name__, "")
            if self._walk.is_own_module(value):
                return import_of(module, name, whole_module)
            return _library_import(module, name, whole_module)
        if isinstance(recipe := recipe_of(value, self._walk.reading), ClientRecipe):
            return self._client(module, name, recipe)
        is_users_code = _is_code(value) and self.is_users(as_written(value))
        if not is_users_code and not is_plain(value):  # numbers, strings and lists of them are always written out
            library_member = _package_member(value, name, self._is_own_package)
            if library_member is not None:
                return _library_import(module, name, library_member)
        if _is_code(value):
            return self._code_definition(module, name, value)
        if isinstance(value, TypeAliasType) and (alias := self._alias(module, name, value)) is not None:
            return alias
        return self._constant(module, name, value)

    def _code_definition(self, module: str, name: str, code: Any) -> Definition:
        """Return the statement that binds a name to a function or class: its own text, an import of it, or an alias."""
        source = self._source(code)
        if source is None:
            text = f"{name} = ...  # {_name(code)} has no source"
            return Definition(module, name, kind="unknown", text=text, lacks="its source")
        place = self._define_once(module, name, code, source)
        defining_module, defined_name = place
        if defining_module != module:
            return import_of(module, name, origin=place)
        if defined_name != name:
            return Definition(module, name, kind="constant", text=f"{name} = {defined_name}", uses=(place,))
        return self._definitions[place]

    def _define_once(self, module: str, name: str, code: Any, source: DefinitionSource) -> GlobalName:
        """Record the `def` or `class` statement of `code`, unless that was done before, and return its place.

        `module` and `name` are where it is used, which may be an import or an alias of it."""
        undecorated = _under_decorators(code)
        home = self._home_module(undecorated, used_in=module)
        if (id(code), home) in self._place_of_code:
            return self._place_of_code[id(code), home]

        used_values = self._values_used_by(undecorated, source)
        target = self._module_without_clash(home, used_values)
        if _is_lambda(undecorated):  # it has no name of its own, so it takes the one under which it is used
            defined_name = name if target == module else self._free_name(target, name, code)
        else:
            defined_name = _name(undecorated)
            if self._clashes(target, defined_name, code):
                target = self._new_copy_of(home)

        place = (target, defined_name)
        self._place_of_code[id(code), home] = place
        self._place_of_code[id(code), target] = place
        self._defined_code.add(id(code))
        self._values[place] = code  # before its helpers are bound, since one of them may be `code` itself
        uses = tuple(self._bind_used(target, undecorated, source, used_values))
        self._definitions[place] = _written_definition(place, code, source, uses)
        return place

    def _home_module(self, code: Any, *, used_in: str) -> str:
        """Return the module to define a function or class in: the one where the user wrote it, or else `used_in`."""
        if not self.is_users(code):
            return used_in
        written_in = module_of(code)
        if self._original_of.get(used_in) == written_in:  # the original imports from its copy, so avoid a cycle
            return used_in
        return written_in

    def _alias(self, module: str, name: str, alias: TypeAliasType) -> Definition | None:
        """Return the `type` statement of an alias; None if that cannot be written in `module`."""
        evaluate: Any = alias.evaluate_value
        if not isinstance(evaluate, FunctionType) or alias.__name__ != name or alias.__type_params__:
            return None
        used_values = globals_of(evaluate) | cells_of(evaluate)
        if any(self._clashes(module, used_name, value) for used_name, value in used_values.items()):
            return None
        uses = tuple(self.bind(module, used_name, value) for used_name, value in used_values.items())
        text = f"type {name} = {call_evaluate_function(evaluate, Format.STRING)}"
        safe_text = masked_code(text)
        return Definition(module, name, "constant", safe_text, uses=uses, lacks="" if safe_text == text else SECRET)

    def _constant(self, module: str, name: str, value: Any) -> Definition:
        """Return the assignment of a value. A comment describes the data in it that cannot be written out."""
        written = self._write(module, value, name)
        assignment = Definition(
            module, name, kind="constant", text=f"{name} = {written.text}", uses=tuple(written.uses)
        )
        if not written.lacks:
            return assignment
        missing_data = "; ".join(what for what in dict.fromkeys(written.lacks) if what != SECRET)
        if not missing_data:
            return assignment._replace(lacks=SECRET)
        kind: DefinitionKind = "unknown" if callable(value) else "data"
        return assignment._replace(kind=kind, text=f"{assignment.text}  # {missing_data}", lacks=missing_data)

    def _client(self, module: str, name: str, recipe: ClientRecipe, *, is_pickled: bool = False) -> Definition:
        """Return a model client as data, with its statements in a comment, and the values that they read.

        `is_pickled`: it is a framework's object, for which no worker runs these statements."""
        parts = list(dict.fromkeys(recipe.with_nested()))
        statements = "\n".join(text for part in parts for text in part.statements)
        for key in filter(None, recipe.literal_keys()):
            statements = statements.replace(repr(key), repr(HIDDEN))
        comment = "".join(f"\n# {line}" for line in python_lines(masked_code(statements)))
        uses = [
            self.bind(part.module, variable, value)
            for part in parts
            for variable, value in part.variables
            if not isinstance(value, ClientRecipe) and variable not in part.key_variables
        ]
        # A worker imports a helper module with a client, and a sandbox has only the files that are recorded here.
        imports = [text for part in parts for text in part.statements]
        if not is_pickled and module in sys.modules and module not in ("__main__", module_of(self._walk.root)):
            imports.append(f"from {module} import {name}")
        uses += self._define_imported_files(lookups_in(parsed("\n".join(imports))), recipe.package)
        lacks = (
            f"{MODEL_CLIENT} with {SECRET}"
            if any(is_secret("", key) for key in recipe.literal_keys())
            else MODEL_CLIENT
        )
        what = "built again on each worker" if recipe.is_strict else MODEL_CLIENT
        if is_pickled:
            what = described(recipe.client)
        text = f"{name} = ...  # {what}, made by:{comment}"
        return Definition(module, name, kind="data", text=text, uses=tuple(dict.fromkeys(uses)), lacks=lacks)

    def _clashes(self, module: str, name: str, value: Any) -> bool:
        return (module, name) in self._values and not _same(self._values[module, name], value)

    def _source(self, value: Any) -> DefinitionSource | None:
        written = _under_decorators(value)
        return definition_of(written) if isinstance(written, FunctionType | type) else None

    def _values_used_by(self, code: Any, source: DefinitionSource) -> dict[str, Any]:
        """Return the globals and closure variables that a function or class uses, with their values."""
        if not isinstance(code, FunctionType):
            return self._walk.reached(source, scope_of(code))
        in_header = header_values(code, source)
        in_body = self._walk.reached(source, scope_of(code), defaults=(code.__defaults__, code.__kwdefaults__))
        return in_header | in_body

    def _module_without_clash(self, module: str, values: Mapping[str, Any]) -> str:
        """Return `module`, or a new copy of it if one of these names already has another value there."""
        if any(self._clashes(module, name, value) for name, value in values.items()):
            return self._new_copy_of(module)
        return module

    def _new_copy_of(self, module: str) -> str:
        """Return the name of a new copy of a module, such as "main_2", for names that clash."""
        original = self._original_of.get(module, module)
        name = f"{original.strip('_')}_{len(self._original_of) + 2}"
        self._original_of[name] = original
        return name

    def _bind_used(
        self, module: str, code: Any, source: DefinitionSource, used_values: Mapping[str, Any]
    ) -> Iterator[GlobalName]:
        """Queue a definition in `module` for all that a function or class uses, and yield their places."""
        visible = scope_of(code)  # its globals and closure variables
        yield from self._bind_variables(module, used_values, source, visible)
        yield from self._bind_submodules(module, source, visible)
        if source.lookups.imports:  # it has import statements in its body
            yield from self._define_imported_files(source.lookups, package=str(visible.get("__package__") or ""))

    def _bind_variables(
        self, module: str, used_values: Mapping[str, Any], source: DefinitionSource, visible: Mapping[str, Any]
    ) -> Iterator[GlobalName]:
        """Queue a definition for each name that a function uses, such as "LIMIT" or "helpers.clean"; yield the places.

        `visible` has the function's globals and closure variables."""
        imported_in_body = {name for name, _ in source.imports}
        for name, value in sorted(used_values.items()):
            first_name = package_of(name)  # "helpers" for "helpers.clean"
            if first_name in imported_in_body:  # the function's own text defines it
                continue
            if name == "open" and is_notebook_open(value):
                continue
            if first_name != name:
                yield from self._bind_members(visible.get(first_name), name)
                continue
            is_only_for_digest = name.startswith((IMPORT, "__"))  # such as "import helpers" or "__file__"
            if not is_only_for_digest:
                yield self.bind(module, name, value)

    def _bind_submodules(
        self, module: str, source: DefinitionSource, visible: Mapping[str, Any]
    ) -> Iterator[GlobalName]:
        """Queue `import sklearn.metrics` for a function that uses `sklearn.metrics.f1_score`, and yield its place.

        `import sklearn` alone might not load the submodule. `visible` has the function's globals."""
        for path in source.paths:  # such as ("sklearn", "metrics", "f1_score")
            submodule = _longest_submodule(path)
            package = path[0]
            if submodule and visible.get(package) is sys.modules.get(package):  # unless a variable hides the package
                yield self.bind(module, submodule, sys.modules[submodule])

    def _bind_members(self, module: Any, dotted: str) -> Iterator[GlobalName]:
        """Queue a definition for each name after a dot in `helpers.text.clean`, and yield their places.

        `module` is the value of `helpers`. It stops at the first value that is not one of the user's modules."""
        for name in dotted.split(".")[1:]:
            if not self._walk.is_own_module(module) or name not in vars(module):
                return
            member = vars(module)[name]
            yield self.bind(module.__name__, name, member)
            module = member

    def _define_imported_files(self, lookups: Lookups, package: str) -> Iterator[GlobalName]:
        """Record the user's files that a function imports in its body, and those that they import; yield their places.

        Importing a file runs all of it, so it is one definition. `package` is where relative imports start."""
        files: dict[str, Module] = {}

        def find_and_record(name: str) -> Module | None:
            module = self._walk.find_module(name)
            if module is not None and module.text is not None:
                files[name] = module
            return module

        # The walk calls `find_and_record` for each import that it meets, which fills `files`.
        ImportWalk(find_and_record).follow(lookups.imports, package)
        for module_name, module in sorted(files.items()):
            place = (module_name, "")  # a whole file has no name in its module
            if place not in self._definitions:
                self._definitions[place] = _whole_file(module_name, module)
            yield place


class _StatementCapture(Capture):
    """Writes the agents and tools of frameworks as the statements that made them: see `agent_objects`."""

    def held_by(self, definitions: Iterable[Definition]) -> Iterator[HeldValue]:
        definitions = list(definitions)
        yield from super().held_by(definitions)
        defined = {id(self._values.get(part.place)) for part in definitions}
        for part in definitions:
            value = self._values.get(part.place)
            if not self._travels_by_value(value):
                continue
            if part.lacks.startswith(MODEL_CLIENT):  # those of a real client are no part of the code
                yield from held_values(part.name, value, self)
            for path, setting in agent_objects.settings_of(value, lambda inner: id(inner) in defined):
                text = self.held_text(path.rpartition(".")[2], setting)
                yield HeldValue(part.name, path, text or "...")

    def _travels_by_value(self, value: Any) -> bool:
        return self._is_agent_object(value) and not isinstance(recipe_of(value, self._walk.reading), ClientRecipe)

    def _definition(self, module: str, name: str, value: Any) -> Definition:
        if not self._travels_by_value(value) or _package_member(value, name):
            return super()._definition(module, name, value)
        with suppress(NotRebuildable):
            if definition := self._by_statements(module, name, value):
                return definition
        # No statement tells the whole truth about it, as for an agent in a closure. Its tools can still be read.
        definition = super()._definition(module, name, value)
        places = [self._define_once(module, _name(tool), tool, source) for tool, source in self._tools_in(value)]
        return definition._replace(uses=tuple(dict.fromkeys([*definition.uses, *places])))

    def _by_statements(self, module: str, name: str, value: Any) -> Definition | None:
        """Return the statements that have made a global; None if no global has the value. Raises `NotRebuildable`."""
        found = global_with(value, self._walk.reading)
        if found is None:
            return None
        history, made_as = found
        home = (history.module, made_as)
        if home != (module, name):
            if self._clashes(*home, value):
                return None
            self.bind(*home, value)
            if history.module != module:
                return import_of(module, name, origin=home)
            return Definition(module, name, kind="constant", text=f"{name} = {made_as}", uses=(home,))
        left_out = {variable for owner, variable in self._walk.reading.left_out if owner == module}
        recipe = agent_objects.own_statements(Recipes(history, left_out, is_made_again=self._is_agent_object), name)
        for tool, source in self._tools_in(value) if agent_objects.is_only_def(recipe) else ():
            if tool.__code__.co_name == name:  # its own text still has its comments
                uses = tuple(self._bind_used(module, tool, source, self._values_used_by(tool, source)))
                return _written_definition(home, tool, source, uses)
        return self._client(module, name, recipe, is_pickled=True)

    def _tools_in(self, value: Any) -> list[tuple[FunctionType, DefinitionSource]]:
        functions = agent_objects.functions_inside(value, self._walk.reading, self.is_users)
        return [(function, source) for function in functions if (source := definition_of(function))]


def _place_assigned(target: ast.expr, names: Mapping[str, Any]) -> GlobalName:
    """Return ("shop", "agent") for `shop.agent.tools[0]` in the notebook or script, whose globals are `names`."""
    while isinstance(target, ast.Attribute | ast.Subscript) and not attribute_chain(target):
        target = target.value
    module = "__main__"
    for name in attribute_chain(target):
        value = names.get(name)
        if type(value) is not ModuleType:
            return module, name
        module, names = value.__name__, vars(value)
    return module, ""


def _library_import(module: str, name: str, origin: GlobalName) -> Definition:
    """Return the import of a library or of its member. It refers to no other definition, since a library has none."""
    return import_of(module, name, origin)._replace(uses=(), origin=None)


def _written_definition(
    place: GlobalName, code: Any, source: DefinitionSource, uses: tuple[GlobalName, ...]
) -> Definition:
    """Return a function or class as the user wrote it, as the definition at a place. A lambda is assigned to a name."""
    module, name = place
    undecorated = _under_decorators(code)
    text, has_secret = text_of(source)
    if undecorated is code and _is_unwrapped(code):  # `code` is `fit.__wrapped__`, so the decorators must not run
        def_line = ast.parse(text).body[0].lineno
        text = "\n".join(text.split("\n")[def_line - 1 :])
    if _is_lambda(undecorated):
        text = f"{name} = {text}"
    kind: DefinitionKind = "class" if isinstance(undecorated, type) else "function"
    return Definition(module, name, kind=kind, text=text, uses=uses, lacks=SECRET if has_secret else "")


def _longest_submodule(path: Sequence[str]) -> str | None:
    """Return "a.b" for ("a", "b", "c") if that is the longest dotted name of a loaded module; None if there is none."""
    for length in range(len(path), 1, -1):
        name = ".".join(path[:length])
        if getattr(sys.modules.get(name), "__name__", "") == name:  # not an alias, as `os.path` is for `posixpath`
            return name
    return None


def _globals_of(module: str) -> dict[str, Any]:
    """Return the globals of a module; none if it is not loaded."""
    return vars(sys.modules[module]) if module in sys.modules else {}


def _is_defined_as(value: Any, module: str, name: str) -> bool:
    """Return whether a value is the function or class that a statement at the top of a module has given this name."""
    written = _under_decorators(value)
    return isinstance(written, FunctionType | type) and (module_of(written), written.__qualname__) == (module, name)


def _is_decorated(value: Any) -> bool:
    """Return whether a value is what the `@decorators` above a `def` have made of the function.

    That is so for `fit` after `@cached def fit(): …`, but not for `faster` after `faster = cached(fit)`."""
    if isinstance(value, partial | type | ModuleType) or not callable(value):
        return False
    inner = as_written(value)  # the function under all wrappers
    if inner is value or not isinstance(inner, FunctionType):
        return False
    source = definition_of(inner)
    if source is None or not source.decorators:
        return False
    result_of_def = _global_named_after(inner)
    if result_of_def is not None and result_of_def is not value:  # `value` was wrapped by hand afterwards
        return False
    if isinstance(value, FunctionType) and value.__globals__ is inner.__globals__:
        # A wrapper from the same module tells which function made it: "cached" for "cached.<locals>.wrapper".
        maker = value.__code__.co_qualname.partition(".")[0]
        return maker.encode() in source.decorators
    return True


def _under_decorators(value: Any) -> Any:
    return as_written(value) if _is_decorated(value) else value


def _global_named_after(written: FunctionType) -> Any:
    """Return the global of a function's name, if that is the function or a wrapper of it; else None."""
    bound = plain_function(written.__globals__.get(written.__code__.co_qualname))
    return bound if callable(bound) and as_written(bound) is written else None


def _is_unwrapped(value: Any) -> bool:
    """Return whether a value is the bare function inside a decorated one, such as `fit.__wrapped__`."""
    return isinstance(value, FunctionType) and _global_named_after(value) not in (None, value)


def _is_lambda(value: Any) -> bool:
    return isinstance(value, FunctionType) and value.__code__.co_name == "<lambda>" and not _is_decorated(value)


def _is_code(value: Any) -> bool:
    return isinstance(value, FunctionType | type) or _is_decorated(value)


def _name(value: Any) -> str:
    """Return the name by which a module, function or class calls itself; "function" if it has none, as a lambda."""
    if isinstance(value, ModuleType):
        return value.__name__.rpartition(".")[2]
    written = _under_decorators(value)
    name = written.__code__.co_name if isinstance(written, FunctionType) else str(getattr(written, "__name__", ""))
    return name if name.isidentifier() else "function"


def _same(first: Any, second: Any) -> bool:
    """Return whether two values need only one definition: one object, equal scalars, or classes with equal code."""
    first, second = plain_function(first), plain_function(second)
    if first is second:
        return True
    if isinstance(first, type) and isinstance(second, type):  # running a notebook's cell again makes a new class
        first_source, second_source = definition_of(first), definition_of(second)
        if first_source is None or second_source is None:
            return False
        return bool(first_source.tree) and first_source.tree == second_source.tree
    return type(first) is type(second) and type(first) in (int, float, str, bytes) and first == second


def _package_member(value: Any, name: str = "", is_users: Callable[[str], bool] = is_own) -> GlobalName | None:
    """Return where to import a value from, such as ("pandas", "DataFrame"); None if no installed package has it.

    It is looked for under `name`, and under its own `__name__`."""
    with suppress(Exception):  # a user's object may raise anything
        own_name = getattr(value, "__name__", None)
        names = [candidate for candidate in (name, own_name) if isinstance(candidate, str) and candidate]
        for module in _modules_that_may_export(value):
            members = _globals_of(module)
            for member in names:
                if member in members and members[member] is value:
                    return None if is_users(module) else (module, member)  # the user's own module is not a package
    return None


def _modules_that_may_export(value: Any) -> Iterator[str]:
    """Yield the module of a value, and then that of its class, each after its parents: `pandas`, `pandas.core`, …"""
    for defining_module in (getattr(value, "__module__", None), type(value).__module__):
        path = str(defining_module).split(".")
        for length in range(1, len(path) + 1):
            module = ".".join(path[:length])
            if module != "__main__":
                yield module


def _has_all_state_in_dict(value: Any) -> bool:
    """Return whether copying its `__dict__` restores an object, because its class keeps no state in another way."""
    cls: Any = type(value)
    signs_of_other_state = ("__dataclass_fields__", "__pydantic_fields__", "__slots__", "__setstate__", "_member_map_")
    is_made_as_usual = cls.__reduce_ex__ is object.__reduce_ex__ and cls.__new__ is object.__new__
    return (
        is_made_as_usual and hasattr(value, "__dict__") and not any(hasattr(cls, name) for name in signs_of_other_state)
    )


# -- the text of one function or class, as the user wrote it


def definition_of(value: FunctionType | type) -> DefinitionSource | None:
    """Return the source of a function or class, from its file or from a notebook's cells; None if it has none."""
    if (source := stored_source(value) or source_of(value)) is not None:
        return source
    if isinstance(value, type):
        return _class_from_notebook(value)
    return _timed_function(value)


def _class_from_notebook(cls: type) -> DefinitionSource | None:
    """Return the source of a class from the newest notebook cell that defines it; None if there is none.

    A class without methods does not tell where it was defined, but IPython keeps the text of all cells in `In`."""
    notebook_globals = _globals_of(cls.__module__)
    cells = notebook_globals.get("In")
    is_newest_of_its_name = notebook_globals.get(cls.__name__) is cls
    if not is_newest_of_its_name or not isinstance(cells, list):
        return None
    for cell in reversed(cells):
        if f"class {cls.__name__}" in str(cell):
            python = _timed_body(cell, notebook_globals) or cell  # a `%%time` cell holds its Python in a string
            if source := class_in(python, cls.__name__):
                return source
    return None


def _timed_function(fn: FunctionType) -> DefinitionSource | None:
    """Return the source of a function that a notebook has defined in a `%%time` cell; else None.

    IPython compiles such a cell without a file, but keeps the text of all cells in the global `In`."""
    cells = fn.__globals__.get("In")
    if fn.__code__.co_filename not in _WITHOUT_FILE or not isinstance(cells, list):
        return None
    if fn not in _TIMED:  # keep the first answer: a later cell with other defaults would match the same bytecode
        _TIMED[fn] = _search_timed_cells(fn, cells)
    return _TIMED[fn]


def _search_timed_cells(fn: FunctionType, cells: Sequence[str]) -> DefinitionSource | None:
    """Return the source of a function from the newest `%%time` cell that has it; else None."""
    name = fn.__code__.co_name.strip("<>")  # "lambda" for "<lambda>"
    for cell in reversed(cells):
        if name in cell and (source := function_in(_timed_body(cell, fn.__globals__), fn.__code__)):
            return source
    return None


def _timed_body(cell: str, notebook_globals: Mapping[str, Any]) -> str:
    """Return the Python that a `%%time` or `%%prun` cell has run; "" for any other cell.

    IPython keeps such a cell as `get_ipython().run_cell_magic('time', '', 'the body')`."""
    match = _TIMING.fullmatch(cell.strip())
    if match is None or "get_ipython" not in notebook_globals:
        return ""
    magic_arguments = ast.literal_eval(match[1])
    shell = notebook_globals["get_ipython"]()
    return str(shell.transform_cell(magic_arguments[-1]))  # the body may have magics of its own


def text_of(source: DefinitionSource) -> tuple[str, bool]:
    """Return the text of a definition at the left margin, without `@node`, and whether a secret is masked in it."""
    node = source.node
    assert node is not None
    if node not in _TEXTS:
        text = _lambda_text(node, source.lines) if isinstance(node, ast.Lambda) else _statement_text(node, source.lines)
        safe = masked_code(text)
        _TEXTS[node] = safe, source.is_masked or safe != text
    return _TEXTS[node]


def _lambda_text(node: ast.Lambda, lines: Sequence[str]) -> str:
    if node.lineno != node.end_lineno:
        return ast.unparse(node)
    return lines[node.lineno - 1].encode()[node.col_offset : node.end_col_offset].decode()


def _statement_text(node: Any, lines: Sequence[str]) -> str:
    """Return the text of a `def` or a `class` from the lines of its file, unindented and without `@node`."""
    left_out = lines_of_node_decorators(node)
    numbers = [number for number in range(first_line(node), node.end_lineno + 1) if number not in left_out]
    indent = lines[node.lineno - 1][: node.col_offset]
    text = "\n".join(lines[number - 1].removeprefix(indent) for number in numbers)
    if not indent:
        return text
    # Unindenting also changes a string of several lines. Then write the syntax tree, although that loses the comments.
    tree = _copy_without_node_decorator(node)
    return text if _parses_to(text, tree) else ast.unparse(tree)


def _copy_without_node_decorator(definition: ast.stmt) -> ast.stmt:
    copy = ast.parse(ast.unparse(definition)).body[0]
    assert isinstance(copy, Function | ast.ClassDef)
    copy.decorator_list = [decorator for decorator in copy.decorator_list if not is_node(decorator)]
    return copy


def _parses_to(text: str, statement: ast.stmt) -> bool:
    try:
        return tree_bytes(ast.parse(text).body[0]) == tree_bytes(statement)
    except SyntaxError:
        return False


def header_values(fn: FunctionType, source: DefinitionSource) -> dict[str, Any]:
    """Return the names in a function's decorators, defaults and annotations, with their values."""
    tree = source.node
    assert isinstance(tree, Function | ast.Lambda)
    header: list[ast.AST] = [tree.args]
    if not isinstance(tree, ast.Lambda):
        if tree.returns is not None and not is_node(tree.returns):
            header.append(tree.returns)
        header += [decorator for decorator in tree.decorator_list if not is_node(decorator)]  # `@node` is not written
    visible = scope_of(fn)  # its globals and closure variables
    values = {name: visible[name] for part in header for name in _names(part) if name in visible}
    return values | _names_given_as_defaults(fn, tree.args)


def _names_given_as_defaults(fn: FunctionType, args: ast.arguments) -> dict[str, Any]:
    """Return {"i": 3} for `lambda x=i: …` if `i` was 3 when the function was made. It may have another value by now."""
    expressions = [default for default in (*args.defaults, *args.kw_defaults) if default is not None]
    positional_values = fn.__defaults__ or ()
    keyword_values = fn.__kwdefaults__ or {}
    pairs = zip(expressions, [*positional_values, *keyword_values.values()], strict=False)
    return {expression.id: value for expression, value in pairs if isinstance(expression, ast.Name)}


@lru_cache(maxsize=2048)  # each start of a run looks at all functions of the owner
def _names(tree: ast.AST) -> tuple[str, ...]:
    return tuple(name.id for name in name_nodes(tree))


def _whole_file(name: str, module: Module) -> Definition:
    """Return the file of the module `name` as one definition, with its secrets masked."""
    try:
        content = decode_source(file_of(module.spec) or b"")
        text = "\n".join(python_lines(content)).rstrip()  # the same line ends on every system
        safe = masked_code(text)
    except ValueError, SyntaxError:  # it is no text, but a compiled extension
        return Definition(module=name, name="", kind="unknown", text=f"# {name} has no source", lacks="its source")
    return Definition(module=name, name="", kind="module", text=safe, lacks=SECRET if safe != text else "")
