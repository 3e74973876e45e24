"""Makes a `NodeSource` of live functions. It follows the same names as the digest of their code does.

Each global name that a function reaches becomes a `Definition` at a "place", which is a module and a name. Two closures
may give one name different values. One of them is then defined in a copy of its module, such as "main_2".
"""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache, partial
from importlib.util import decode_source
from itertools import accumulate, chain, count
from types import FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from ....base.safe_text import python_lines
from ....base.typed import Typed
from ...node import CALLBACKS, MODELS, NodeSpec
from ..identity.content_digest import scope_of
from ..identity.definition_source import DefinitionSource, class_in, function_in, source_of
from ..identity.full_digest import IMPORT, FullDigest
from ..identity.imported_modules import ImportWalk, Module
from ..identity.reached_names import as_written
from ..identity.reading import Reading, is_plain
from ..own_code import is_own, package_of
from ..packages import file_of
from ..references import module_of, plain_function
from ..secrets import masked, masked_code
from ..signature.params import objects_in
from ..syntax import Function, first_line, is_node, lines_of_node_decorators, name_nodes, tree_bytes
from .definitions import Definition, DefinitionKind, GlobalName, NodeSource, import_of, needed
from .literals import Literals

_TEXTS: WeakKeyDictionary[ast.AST, tuple[str, bool]] = WeakKeyDictionary()
_TIMED: WeakKeyDictionary[FunctionType, DefinitionSource | None] = WeakKeyDictionary()
_TIMING = re.compile(r"get_ipython\(\)\.run_cell_magic(\('(?:time|prun)', .*\))")
_WITHOUT_FILE = ("<timed exec>", "<timed eval>", "<string>")

MOST_ITEMS = 2000  #: of a constant that is written out; a larger one is data, and shown by type and size
SECRET = "a secret"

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
    """Return the source of a node's function, of its options that are code, and of the classes of its parameters."""
    fn = plain_function(spec.fn)
    unwrapped = as_written(fn)
    capture = Capture(unwrapped, spec.data)
    module = module_of(unwrapped) if capture.is_users(unwrapped) else "__main__"
    call = capture.expression(module, fn)

    settings = {
        **{name: getattr(getattr(spec, name), "fn", None) for name in CALLBACKS},
        **{name: getattr(getattr(spec, name), "cls", None) for name in MODELS},
        "preview": spec.preview or None,
        "sample": spec.sample,
    }
    options = {name: capture.expression(module, value) for name, value in settings.items() if callable(value)}
    classes = [capture.expression(module, value.cls) for value in objects_in(spec.data) if value.cls is not None]
    used_by_settings = [place for written in (*options.values(), *classes) for place in written.uses]
    return NodeSource(
        module,
        call.text,
        definitions=tuple(capture.definitions([*used_by_settings, *call.uses])),
        options=tuple((name, written.text) for name, written in options.items()),
        uses=tuple(dict.fromkeys(used_by_settings)),
    )


def definitions_of(module: str, names: Mapping[str, Any], *, most: int = MOST_ITEMS) -> list[Definition]:
    """Return the definitions of some names of a module, and of all that they reach."""
    capture = Capture(sys.modules.get(module), None, most)
    return capture.definitions([capture.bind(module, name, value) for name, value in names.items()])


class Capture:
    """Collects the definitions that values need.

    Args:
        root: The node's function. Its package counts as the user's own code.
        params: The node's parameters, whose strings may name globals.
        most: The most items of a constant that is written out.
    """

    def __init__(self, root: Any, params: Any, most: int = MOST_ITEMS) -> None:
        self._walk, self._most = FullDigest(root, Reading(), params), most
        self._values: dict[GlobalName, Any] = {}
        self._definitions: dict[GlobalName, Definition] = {}
        self._defined_at: dict[tuple[int, str], GlobalName] = {}  # by the `id` of a function or class, and a module
        self._original_of: dict[str, str] = {}  # for each copy of a module
        self._todo: list[Callable[[], Definition]] = []  # instead of recursion, since chains of helpers can be long

    def definitions(self, places: Iterable[GlobalName]) -> list[Definition]:
        """Return the definitions at some places and all that they need, each after what it needs."""
        while self._todo:
            definition = self._todo.pop()()
            self._definitions[definition.place] = definition
        return needed(places, self._definitions)

    def is_users(self, value: Any) -> bool:
        return self._walk.is_users(module_of(value))

    def bind(self, module: str, name: str, value: Any) -> GlobalName:
        """Give a name its value unless it has one, and return its place. `definitions` writes it later."""
        place, value = (module, name), plain_function(value)
        if place not in self._values:
            self._values[place] = value
            self._todo.append(partial(self._definition, module, name, value))
        return place

    def expression(self, module: str, value: Any) -> _WrittenValue:
        """Return an expression for a value in a module.

        If it would leave something out, it is the name of a new definition, which says what is missing."""
        written = self._write(module, value, name="")
        if not written.lacks:
            return written
        name = self._free_name(module, "function", value)
        return _WrittenValue(name, uses=[self.bind(module, name, value)], lacks=[])

    def _write(self, module: str, value: Any, name: str) -> _WrittenValue:
        """Return a value as an expression, with its secrets masked. Its `name`, if any, may mark it as a secret."""
        uses: list[GlobalName] = []
        writer = Literals(lambda part: self._reference(module, part, uses, writer), self._most)
        is_too_large = isinstance(value, dict | list | tuple | set | frozenset) and len(value) > self._most
        safe = value if is_too_large else masked(name, value)  # what is too large is not written anyway
        text = writer.write(safe)
        secrets = [] if safe is value else [SECRET]
        return _WrittenValue(text, uses, lacks=writer.hidden or secrets)

    def _reference(self, module: str, value: Any, uses: list[GlobalName], writer: Literals) -> str | None:
        """Return an expression for a module, for code, or for an object of one of the user's classes; else None.

        The definitions that the expression needs are added to `uses`."""
        value = plain_function(value)
        if isinstance(value, Typed):
            return None
        if isinstance(value, MethodType):
            return f"{writer.write(value.__self__, 1)}.{value.__name__}"
        if _is_lambda(value) and (source := self._source(value)):  # written in place, if its names fit the module
            scope, needs = self._scope_for(module, value, source)
            text, has_secret = text_of(source)
            if scope == module and not has_secret:
                uses += self._bind_all(module, value, source, needs)
                return text
        if isinstance(value, ModuleType) or _is_code(value) or _package_member(value):  # defined under a name
            name = _name(value)
            if getattr(sys.modules["builtins"], name, None) is value and (module, name) not in self._values:
                return name  # a builtin needs no definition
            if module_of(value) == "numpy" and name == "bool":  # it would hide Python's `bool`
                name = "bool_"
            name = self._free_name(module, name, value)
            uses.append(self.bind(module, name, value))
            return name
        if self.is_users(type(value)) and _is_its_attributes(value):  # written as a call of `restored`
            self._definitions[module, "restored"] = Definition(module, "restored", "function", _RESTORED)
            uses.append((module, "restored"))
            attributes = [(key, masked(key, item)) for key, item in vars(value).items()]
            writer.hidden += [SECRET for key, item in attributes if item is not vars(value)[key]]
            return writer.call("restored", [type(value)], attributes, depth=0)
        if self.is_users(type(value)):  # its class is code, even if its content is not shown
            uses.append(self.bind(module, self._free_name(module, type(value).__name__, type(value)), type(value)))
        return None

    def _free_name(self, module: str, name: str, value: Any) -> str:
        """Return a name for a value that means nothing else in a module: `name`, or else `name_2` and so on."""
        members = vars(sys.modules[module]) if module in sys.modules else {}
        candidates = chain([name], (f"{name}_{number}" for number in count(2)))
        # A name means what was captured for it, or else what the live module has. An unused one may mean `value`.
        return next(new for new in candidates if _same(self._values.get((module, new), members.get(new, value)), value))

    # -- definitions

    def _definition(self, module: str, name: str, value: Any) -> Definition:
        """Return the statement that gives a name its value: an import, a constant, or the user's own code."""
        if isinstance(value, ModuleType):
            statement = import_of(module, name, (value.__name__, ""))  # only the user's own modules keep an origin
            return statement if self._walk.is_own_module(value) else statement._replace(origin=None)
        is_own_code = _is_code(value) and self.is_users(as_written(value))
        if not is_own_code and not is_plain(value) and (origin := _package_member(value, name)):
            return import_of(module, name, origin)._replace(uses=(), origin=None)
        if not _is_code(value):
            return self._constant(module, name, value)
        if (source := self._source(value)) is None:
            return Definition(
                module, name, "unknown", f"{name} = ...  # {_name(value)} has no source", lacks="its source"
            )
        place = self._define_once(module, name, value, source)
        own_module, own_name = place
        if own_module != module:
            return import_of(module, name, place)
        if own_name != name:  # an alias
            return Definition(module, name, "constant", f"{name} = {own_name}", (place,))
        return self._definitions[place]

    def _define_once(self, module: str, name: str, value: Any, source: DefinitionSource) -> GlobalName:
        """Define a function or class under its own name, unless that was done before, and return its place.

        `module` and `name` are where it is used, which may be an import or an alias of it."""
        written = _under_decorators(value)
        home = module_of(written) if self.is_users(written) else module
        if self._original_of.get(module) == home:  # a copy cannot import from its original, which imports from it
            home = module
        if (id(value), home) in self._defined_at:
            return self._defined_at[id(value), home]
        scope, needs = self._scope_for(home, written, source)
        own_name = _name(written)
        if _is_lambda(written):
            own_name = name if scope == module else self._free_name(scope, name, value)
        elif self._clashes(scope, own_name, value):
            scope = self._new_scope(home)
        place = scope, own_name
        self._defined_at[id(value), home] = self._defined_at[id(value), scope] = place
        self._values[place] = value

        text, has_secret = text_of(source)
        if written is value and _is_unwrapped(value):  # leave out the decorators, which would wrap it
            def_line = ast.parse(text).body[0].lineno
            text = "\n".join(text.split("\n")[def_line - 1 :])
        if _is_lambda(written):
            text = f"{own_name} = {text}"
        uses = tuple(self._bind_all(scope, written, source, needs))
        kind: DefinitionKind = "class" if isinstance(written, type) else "function"
        self._definitions[place] = Definition(scope, own_name, kind, text, uses, lacks=SECRET if has_secret else "")
        return place

    def _constant(self, module: str, name: str, value: Any) -> Definition:
        """Return the assignment of a value. A comment describes the data in it that cannot be written out."""
        text, uses, lacks = self._write(module, value, name)
        data = "; ".join(what for what in dict.fromkeys(lacks) if what != SECRET)
        if not data:
            return Definition(module, name, "constant", f"{name} = {text}", tuple(uses), lacks=SECRET if lacks else "")
        kind: DefinitionKind = "unknown" if callable(value) else "data"
        return Definition(module, name, kind, f"{name} = {text}  # {data}", tuple(uses), lacks=data)

    def _clashes(self, module: str, name: str, value: Any) -> bool:
        return (module, name) in self._values and not _same(self._values[module, name], value)

    def _source(self, value: Any) -> DefinitionSource | None:
        written = _under_decorators(value)
        return definition_of(written) if isinstance(written, FunctionType | type) else None

    def _scope_for(self, module: str, value: Any, source: DefinitionSource) -> tuple[str, dict[str, Any]]:
        """Return the module in which to define a function or class, and the names that it needs with their values.

        That is `module`, or a new copy of it if one of these names already has another value there."""
        defaults = (value.__defaults__, value.__kwdefaults__) if isinstance(value, FunctionType) else None
        needs = header_values(value, source) if isinstance(value, FunctionType) else {}
        needs |= self._walk.reached(source, scope_of(value), defaults)
        has_clash = any(self._clashes(module, name, needed_value) for name, needed_value in needs.items())
        return (self._new_scope(module) if has_clash else module), needs

    def _new_scope(self, module: str) -> str:
        """Return the name of a new copy of a module, such as "main_2", for names that clash."""
        original = self._original_of.get(module, module)
        name = f"{original.strip('_')}_{len(self._original_of) + 2}"
        self._original_of[name] = original
        return name

    def _bind_all(
        self, scope: str, value: Any, source: DefinitionSource, needs: dict[str, Any]
    ) -> Iterator[GlobalName]:
        """Bind in `scope` all that a function or class `needs`, and yield the places of these definitions."""
        visible = scope_of(value)
        imported_inside = {name for name, _ in source.imports}
        for name, item in sorted(needs.items()):
            root = package_of(name)
            if root in imported_inside:
                continue
            if root != name:  # a path, such as "helpers.clean"
                yield from self._member(visible.get(root), name)
            elif not name.startswith((IMPORT, "__")):  # those only count for the digest
                yield self.bind(scope, name, item)
        for path in source.paths:  # `sklearn.metrics.f1_score` needs `import sklearn.metrics`, not just the package
            prefixes = (".".join(path[:end]) for end in range(len(path), 1, -1))  # the longest first
            submodules = [name for name in prefixes if getattr(sys.modules.get(name), "__name__", "") == name]
            if submodules and visible.get(path[0]) is sys.modules.get(path[0]):  # unless a variable hides the package
                yield self.bind(scope, submodules[0], sys.modules[submodules[0]])
        if source.lookups.imports:
            yield from self._imported(source, str(visible.get("__package__") or ""))

    def _member(self, module: Any, dotted: str) -> Iterator[GlobalName]:
        """Bind each step of a path such as `helpers.clean` inside the user's own modules, and yield their places.

        `module` is the value of its first name."""
        for name in dotted.split(".")[1:]:
            if not self._walk.is_own_module(module) or name not in vars(module):
                return
            yield self.bind(module.__name__, name, vars(module)[name])
            module = vars(module)[name]

    def _imported(self, source: DefinitionSource, package: str) -> Iterator[GlobalName]:
        """Define the user's files that a function imports in its body, and yield their places.

        A worker runs such a file, so all of it is one definition, which has no name."""
        files: dict[str, Module] = {}

        def find_and_record(name: str) -> Module | None:
            module = self._walk.find_module(name)
            if module is not None and module.text is not None:
                files[name] = module
            return module

        ImportWalk(find_and_record).follow(source.lookups.imports, package)
        for name, module in sorted(files.items()):
            if (place := (name, "")) not in self._definitions:
                self._definitions[place] = _whole_file(name, module)
            yield place


def _is_decorated(value: Any) -> bool:
    """Return whether a value is the result of the `@decorators` above a `def`, and not of wrapping it by hand."""
    if isinstance(value, partial | type | ModuleType) or not callable(value):
        return False
    written = as_written(value)
    source = definition_of(written) if written is not value and isinstance(written, FunctionType) else None
    if source is None or not source.decorators:
        return False
    bound = _bound_to(written)
    if bound is not None and bound is not value:  # as after `faster = cached(fit)`
        return False
    if isinstance(value, FunctionType) and value.__globals__ is written.__globals__:
        # The wrapper is from the same module, so the function that made it must be among the decorators.
        return value.__code__.co_qualname.partition(".")[0].encode() in source.decorators
    return True


def _under_decorators(value: Any) -> Any:
    return as_written(value) if _is_decorated(value) else value


def _bound_to(written: FunctionType) -> Any:
    """Return the global of a function's name, if that is the function or a wrapper of it; else None."""
    bound = plain_function(written.__globals__.get(written.__code__.co_qualname))
    return bound if callable(bound) and as_written(bound) is written else None


def _is_unwrapped(value: Any) -> bool:
    """Return whether a value is the bare function inside a decorated one, such as `fit.__wrapped__`."""
    return isinstance(value, FunctionType) and _bound_to(value) not in (None, value)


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
    if isinstance(first, type) and isinstance(second, type) and first is not second:  # as after its cell has run again
        one, other = definition_of(first), definition_of(second)
        return bool(one and other and one.tree and one.tree == other.tree)
    are_scalars = type(first) is type(second) and type(first) in (int, float, str, bytes)
    return first is second or (are_scalars and first == second)


def _package_member(value: Any, name: str = "") -> GlobalName | None:
    """Return the module and the name by which to import a value from an installed package; None if there are none.

    It is looked for under `name` and under its own name. The shortest module wins: `pandas`, not `pandas.core`."""
    with suppress(Exception):  # a user's object may raise anything
        names = [text for text in (name, getattr(value, "__name__", None)) if isinstance(text, str) and text]
        for home in (getattr(value, "__module__", None), type(value).__module__):
            for module in accumulate(str(home).split("."), "{}.{}".format):  # a, a.b, a.b.c
                members = vars(sys.modules[module]) if module in sys.modules and module != "__main__" else {}
                for member in names:
                    if member in members and members[member] is value:
                        return None if is_own(module) else (module, member)
    return None


def _is_its_attributes(value: Any) -> bool:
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
    if (source := source_of(value)) is not None:
        return source
    if not isinstance(value, type):
        return _timed_function(value)
    # A class without methods does not tell where it was defined, so search the cells that IPython keeps in `In`.
    names = vars(sys.modules[value.__module__]) if value.__module__ in sys.modules else {}
    cells = names.get("In")
    if names.get(value.__name__) is not value or not isinstance(cells, list):
        return None
    texts = (_timed_body(cell, names) or cell for cell in reversed(cells) if f"class {value.__name__}" in str(cell))
    return next(filter(None, (class_in(text, value.__name__) for text in texts)), None)


def _timed_function(fn: FunctionType) -> DefinitionSource | None:
    """Return the source of a function from the newest `%%time` cell that has it; else None.

    IPython compiles such a cell without a file, but keeps the text of all cells in `In`."""
    code, cells = fn.__code__, fn.__globals__.get("In")
    if code.co_filename not in _WITHOUT_FILE or not isinstance(cells, list):
        return None
    if fn not in _TIMED:  # remembered, since a later cell may differ from this one only in its defaults
        bodies = (_timed_body(cell, fn.__globals__) for cell in reversed(cells) if code.co_name.strip("<>") in cell)
        _TIMED[fn] = next(filter(None, (function_in(body, code) for body in bodies)), None)
    return _TIMED[fn]


def _timed_body(cell: str, names: Mapping[str, Any]) -> str:
    """Return the Python that a `%%time` or `%%prun` cell has run; "" for any other input."""
    call = _TIMING.fullmatch(cell.strip())
    if call is None or "get_ipython" not in names:
        return ""
    *_, body = ast.literal_eval(call[1])
    return str(names["get_ipython"]().transform_cell(body))


def text_of(source: DefinitionSource) -> tuple[str, bool]:
    """Return the text of a definition at the left margin, without `@node`, and whether a secret is masked in it."""
    node = source.node
    assert node is not None
    if node not in _TEXTS:
        text = _lambda_text(node, source.lines) if isinstance(node, ast.Lambda) else _statement_text(node, source.lines)
        safe = masked_code(text)
        _TEXTS[node] = safe, safe != text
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
    # Unindenting may change a string of several lines. If it has, write the tree, which loses the comments.
    expected = ast.parse(ast.unparse(node)).body[0]
    assert isinstance(expected, Function | ast.ClassDef)
    expected.decorator_list = [part for part in expected.decorator_list if not is_node(part)]
    with suppress(SyntaxError):
        if tree_bytes(ast.parse(text).body[0]) == tree_bytes(expected):
            return text
    return ast.unparse(expected)


def header_values(fn: FunctionType, source: DefinitionSource) -> dict[str, Any]:
    """Return the names in a function's decorators, defaults and annotations, with their values."""
    node, scope = source.node, scope_of(fn)
    assert isinstance(node, Function | ast.Lambda)
    parts: list[Any] = [node.args, getattr(node, "returns", None), *getattr(node, "decorator_list", ())]
    names = (name for part in parts if part and not is_node(part) for name in _names(part))
    header = {name: scope[name] for name in names if name in scope}
    default_expressions = [*node.args.defaults, *filter(None, node.args.kw_defaults)]
    default_values = [*(fn.__defaults__ or ()), *(fn.__kwdefaults__ or {}).values()]
    for default, value in zip(default_expressions, default_values, strict=False):
        if isinstance(default, ast.Name):  # as in `lambda i=i: …`, the name may have another value by now
            header[default.id] = value
    return header


@lru_cache(maxsize=2048)  # each start of a run looks at all functions of the owner
def _names(tree: ast.AST) -> tuple[str, ...]:
    return tuple(name.id for name in name_nodes(tree))


def _whole_file(name: str, module: Module) -> Definition:
    """Return the file of a module as one definition, with its secrets masked."""
    try:
        text = "\n".join(python_lines(decode_source(file_of(module.spec) or b""))).rstrip()
        safe = masked_code(text)
    except (ValueError, SyntaxError):  # a compiled extension
        return Definition(name, "", "unknown", f"# {name} has no source", lacks="its source")
    return Definition(name, "", "module", safe, lacks=SECRET if safe != text else "")
