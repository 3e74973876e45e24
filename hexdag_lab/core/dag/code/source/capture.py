"""Makes a `NodeSource` of live functions. It follows the same names as the digest of their code does."""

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
from typing import Any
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


def source_of_node(spec: NodeSpec) -> NodeSource:
    """Return the source of a node that has its functions."""
    try:
        return _source_of(spec)
    except Exception as error:  # it looks into any object, and a node runs without its text, too
        text = f"function = ...  # its source cannot be read: {type(error).__name__}"
        unknown = Definition(spec.code.module, "function", "unknown", text, lacks="its source")
        return NodeSource(unknown.module, unknown.name, (unknown,))


def _source_of(spec: NodeSpec) -> NodeSource:
    """Capture a node's function, its options that are code, and the classes of its parameters."""
    fn = plain_function(spec.fn)
    written = as_written(fn)
    capture = Capture(written, spec.data)
    module = module_of(written) if capture.is_users(written) else "__main__"
    call, used_by_function = capture.expression(module, fn)

    live = {name: getattr(getattr(spec, name), "fn", None) for name in CALLBACKS}
    live |= {name: getattr(getattr(spec, name), "cls", None) for name in MODELS}
    live |= {"preview": spec.preview or None, "sample": spec.sample}
    options = {name: capture.expression(module, value) for name, value in live.items() if callable(value)}
    classes = [capture.expression(module, value.cls) for value in objects_in(spec.data) if value.cls is not None]
    used_by_settings = tuple(dict.fromkeys(place for _, places in (*options.values(), *classes) for place in places))
    return NodeSource(
        module,
        call,
        definitions=tuple(capture.definitions((*used_by_settings, *used_by_function))),
        options=tuple((name, text) for name, (text, _) in options.items()),
        uses=used_by_settings,
    )


def definitions_of(module: str, names: Mapping[str, Any], *, most: int = MOST_ITEMS) -> list[Definition]:
    """Return the definitions of some names of a module, and of all that they reach."""
    capture = Capture(sys.modules.get(module), None, most)
    return capture.definitions([capture.bind(module, name, value) for name, value in names.items()])


class Capture:
    """Collects the definitions that values need.

    Args:
        root: The node's function. Its package counts as the user's own code.
        given: The node's parameters, whose strings may name globals.
        most: The most items of a constant that is written out.
    """

    def __init__(self, root: Any, given: Any, most: int = MOST_ITEMS) -> None:
        self._walk, self._most = FullDigest(root, Reading(), given), most
        self._values: dict[GlobalName, Any] = {}
        self._definitions: dict[GlobalName, Definition] = {}
        self._homes: dict[tuple[int, str], GlobalName] = {}  # where a function or class is defined, for a module
        self._copies: dict[str, str] = {}  # the modules that were made for closures, with those that they stand for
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
        """Give a name of a module a value, unless it has one."""
        place, value = (module, name), plain_function(value)
        if place not in self._values:
            self._values[place] = value
            self._todo.append(partial(self._definition, module, name, value))
        return place

    def expression(self, module: str, value: Any, name: str = "") -> tuple[str, list[GlobalName]]:
        """Return an expression for a value in a module, and the definitions that it needs."""
        text, uses, lacks = self._expression(module, value, name)
        if not lacks:
            return text, uses
        place = self.bind(module, self._free(module, "function", value), value)
        return place[1], [place]

    def _expression(self, module: str, value: Any, name: str) -> tuple[str, list[GlobalName], list[str]]:
        """Return an expression for a value, the definitions that it needs, and what it leaves out."""
        uses: list[GlobalName] = []
        writer = Literals(lambda part: self._reference(module, part, uses, writer), self._most)
        small = not isinstance(value, dict | list | tuple | set | frozenset) or len(value) <= self._most
        safe = masked(name, value) if small else value
        text = writer.write(safe)
        return text, uses, writer.hidden or [SECRET] * (safe is not value)

    def _reference(self, module: str, value: Any, uses: list[GlobalName], writer: Literals) -> str | None:
        """Return an expression for a module, for code, or for an object of one of the user's classes."""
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
        if isinstance(value, ModuleType) or _is_code(value) or _import_of(value, ""):  # defined under a name
            name = _name(value)
            if getattr(sys.modules["builtins"], name, None) is value and (module, name) not in self._values:
                return name
            if module_of(value) == "numpy" and name == "bool":  # it would hide Python's
                name = "bool_"
            uses.append(self.bind(module, self._free(module, name, value), value))
            return uses[-1][1]
        if self.is_users(type(value)) and _is_its_attributes(value):  # written as a call of `restored`
            self._definitions[module, "restored"] = Definition(module, "restored", "function", _RESTORED)
            uses.append((module, "restored"))
            attributes = [(key, masked(key, item)) for key, item in vars(value).items()]
            writer.hidden += [SECRET for key, item in attributes if item is not vars(value)[key]]
            return writer.call("restored", [type(value)], attributes, depth=0)
        if self.is_users(type(value)):  # its class is code, even if its content is not shown
            uses.append(self.bind(module, self._free(module, type(value).__name__, type(value)), type(value)))
        return None

    def _free(self, module: str, name: str, value: Any) -> str:
        """Return a name for a value that means nothing else in a module: `name`, or else `name_2` and so on."""
        members = vars(sys.modules[module]) if module in sys.modules else {}
        candidates = chain([name], (f"{name}_{number}" for number in count(2)))
        return next(
            free for free in candidates if _same(self._values.get((module, free), members.get(free, value)), value)
        )

    # -- definitions

    def _definition(self, module: str, name: str, value: Any) -> Definition:
        """Return the statement that gives a name its value: an import, a constant, or the user's own code."""
        if isinstance(value, ModuleType):
            statement = import_of(module, name, (value.__name__, ""))
            return statement if self._walk.is_own_module(value) else statement._replace(origin=None)
        is_own_code = _is_code(value) and self.is_users(as_written(value))
        if not is_own_code and not is_plain(value) and (origin := _import_of(value, name)):
            return import_of(module, name, origin)._replace(uses=(), origin=None)
        if not _is_code(value):
            return self._constant(module, name, value)
        if (source := self._source(value)) is None:
            return Definition(
                module, name, "unknown", f"{name} = ...  # {_name(value)} has no source", lacks="its source"
            )
        home = self._define_once(module, name, value, source)
        if home == (module, name):
            return self._definitions[home]
        if home[0] == module:
            return Definition(module, name, "constant", f"{name} = {home[1]}", (home,))
        return import_of(module, name, home)

    def _define_once(self, module: str, name: str, value: Any, source: DefinitionSource) -> GlobalName:
        """Define a function or class under its own name, unless that was done before, and return where it is."""
        written = _under_decorators(value)
        home = module_of(written) if self.is_users(written) else module
        if self._copies.get(module) == home:  # importing it from there would be circular
            home = module
        if (id(value), home) in self._homes:
            return self._homes[id(value), home]
        scope, needs = self._scope_for(home, written, source)
        own_name = _name(written)
        if _is_lambda(written):
            own_name = name if scope == module else self._free(scope, name, value)
        elif not _same(self._values.get((scope, own_name), value), value):
            scope = self._new_scope(home)
        place = self._homes[id(value), home] = self._homes[id(value), scope] = scope, own_name
        self._values[place] = value
        bare = written is value and _is_unwrapped(value)
        self._definitions[place] = self._code(scope, own_name, written, source, needs, bare=bare)
        return place

    def _constant(self, module: str, name: str, value: Any) -> Definition:
        """Return the assignment of a value. A comment names the data in it that cannot be written out."""
        text, uses, lacks = self._expression(module, value, name)
        left_out = [what for what in dict.fromkeys(lacks) if what != SECRET]
        kind: DefinitionKind = "data" if left_out else "constant"
        if left_out and callable(value):  # code that cannot be shown
            kind = "unknown"
        comment = f"  # {'; '.join(left_out)}" if left_out else ""
        return Definition(
            module, name, kind, f"{name} = {text}{comment}", tuple(uses), "; ".join(left_out or lacks[:1])
        )

    def _code(
        self, scope: str, name: str, value: Any, source: DefinitionSource, needs: dict[str, Any], *, bare: bool
    ) -> Definition:
        """Return the definition of a function or class. `bare` leaves out its decorators."""
        text, has_secret = text_of(source)
        text = without_decorators(text) if bare else text
        uses = tuple(self._bind_all(scope, value, source, needs))
        text = f"{name} = {text}" if _is_lambda(value) else text
        kind: DefinitionKind = "class" if isinstance(value, type) else "function"
        return Definition(scope, name, kind, text, uses, SECRET if has_secret else "")

    def _source(self, value: Any) -> DefinitionSource | None:
        written = _under_decorators(value)
        return definition_of(written) if isinstance(written, FunctionType | type) else None

    def _scope_for(self, module: str, value: Any, source: DefinitionSource) -> tuple[str, dict[str, Any]]:
        """Return the module in which a definition's names mean what they mean to it, and their values."""
        given = (value.__defaults__, value.__kwdefaults__) if isinstance(value, FunctionType) else None
        needs = header_values(value, source) if isinstance(value, FunctionType) else {}
        needs |= self._walk.reached(source, scope_of(value), given)
        clashes = (not _same(self._values.get((module, name), item), item) for name, item in needs.items())
        return self._new_scope(module) if any(clashes) else module, needs

    def _new_scope(self, module: str) -> str:
        """Return the name of a new copy of a module, such as "main_2", for names that clash."""
        original = self._copies.get(module, module)
        name = f"{original.strip('_')}_{len(self._copies) + 2}"
        self._copies[name] = original
        return name

    def _bind_all(
        self, scope: str, value: Any, source: DefinitionSource, needs: dict[str, Any]
    ) -> Iterator[GlobalName]:
        """Bind the names that a definition uses, and what it uses of the user's own modules."""
        visible = scope_of(value)
        imported_inside = {name for name, _ in source.imports}
        for name, item in sorted(needs.items()):
            root = package_of(name)
            if root in imported_inside:
                continue
            if root != name:
                yield from self._member(visible.get(root), name)
            elif not name.startswith((IMPORT, "__")):
                yield self.bind(scope, name, item)
        for path in source.paths:  # `import sklearn.metrics` loads more than `import sklearn`
            prefixes = (".".join(path[:end]) for end in range(len(path), 1, -1))
            submodule = next(
                (name for name in prefixes if getattr(sys.modules.get(name), "__name__", "") == name), None
            )
            if submodule is not None and visible.get(path[0]) is sys.modules.get(path[0]):
                yield self.bind(scope, submodule, sys.modules[submodule])
        if source.lookups.imports:
            yield from self._imported(source, str(visible.get("__package__") or ""))

    def _member(self, value: Any, dotted: str) -> Iterator[GlobalName]:
        """Bind each step of a path such as `helpers.clean`, as long as it stays in the user's own modules."""
        for name in dotted.split(".")[1:]:
            if not self._walk.is_own_module(value) or name not in vars(value):
                return
            yield self.bind(value.__name__, name, vars(value)[name])
            value = vars(value)[name]

    def _imported(self, source: DefinitionSource, package: str) -> Iterator[GlobalName]:
        """Yield the files that a function imports in its body. A worker runs them, so each counts as a whole."""
        files: dict[str, Module] = {}

        def find(name: str) -> Module | None:
            module = self._walk.find_module(name)
            if module is not None and module.text is not None:
                files[name] = module
            return module

        ImportWalk(find).follow(source.lookups.imports, package)
        for name, module in sorted(files.items()):
            if (name, "") not in self._definitions:
                self._definitions[name, ""] = Definition(
                    name, "", "unknown", f"# {name} has no source", lacks="its source"
                )
                with suppress(ValueError, SyntaxError):  # a compiled extension
                    text, has_secret = module_file(file_of(module.spec) or b"")
                    self._definitions[name, ""] = Definition(
                        name, "", "module", text, lacks=SECRET if has_secret else ""
                    )
            yield name, ""


def _is_decorated(value: Any) -> bool:
    """Return whether a value is what the decorators of a function have made of it."""
    if isinstance(value, partial | type | ModuleType) or not callable(value):
        return False
    written = as_written(value)
    source = definition_of(written) if written is not value and isinstance(written, FunctionType) else None
    if source is None or not source.decorators:
        return False
    bound = _bound_to(written)
    if bound is not None and bound is not value:  # as after `faster = cached(fit)`
        return False
    own_wrapper = isinstance(value, FunctionType) and value.__globals__ is written.__globals__
    return not own_wrapper or value.__code__.co_qualname.partition(".")[0].encode() in source.decorators


def _under_decorators(value: Any) -> Any:
    return as_written(value) if _is_decorated(value) else value


def _bound_to(written: FunctionType) -> Any:
    """Return what the `def` of a function has bound its name to; None if that is not known."""
    bound = plain_function(written.__globals__.get(written.__code__.co_qualname))
    return bound if callable(bound) and as_written(bound) is written else None


def _is_unwrapped(value: Any) -> bool:
    """Return whether a value is a function that its decorators have replaced, as their wrapper holds it."""
    return isinstance(value, FunctionType) and _bound_to(value) not in (None, value)


def _is_lambda(value: Any) -> bool:
    return isinstance(value, FunctionType) and value.__code__.co_name == "<lambda>" and not _is_decorated(value)


def _is_code(value: Any) -> bool:
    return isinstance(value, FunctionType | type) or _is_decorated(value)


def _name(value: Any) -> str:
    if isinstance(value, ModuleType):
        return value.__name__.rpartition(".")[2]
    written = _under_decorators(value)
    name = written.__code__.co_name if isinstance(written, FunctionType) else str(getattr(written, "__name__", ""))
    return name if name.isidentifier() else "function"


def _same(first: Any, second: Any) -> bool:
    """Return whether two values need only one definition."""
    first, second = plain_function(first), plain_function(second)
    if isinstance(first, type) and isinstance(second, type) and first is not second:  # as after its cell has run again
        trees = [source and source.tree for source in (definition_of(first), definition_of(second))]
        return bool(trees[0]) and trees[0] == trees[1]
    return first is second or (
        type(first) is type(second) and type(first) in (int, float, str, bytes) and first == second
    )


def _import_of(value: Any, name: str) -> GlobalName | None:
    """Return the shortest module of an installed package that has a value, with the value's name there."""
    with suppress(Exception):  # it looks into any object
        names = [text for text in (name, getattr(value, "__name__", None)) if isinstance(text, str) and text]
        for home in (getattr(value, "__module__", None), type(value).__module__):
            for module in accumulate(str(home).split("."), "{}.{}".format):  # a, a.b, a.b.c
                members = vars(sys.modules[module]) if module in sys.modules and module != "__main__" else {}
                for member in (member for member in names if member in members and members[member] is value):
                    return None if is_own(module) else (module, member)
    return None


def _is_its_attributes(value: Any) -> bool:
    """Return whether an object of a plain class is no more than its attributes."""
    cls: Any = type(value)
    special = ("__dataclass_fields__", "__pydantic_fields__", "__slots__", "__setstate__", "_member_map_")
    plain = cls.__reduce_ex__ is object.__reduce_ex__ and cls.__new__ is object.__new__
    return plain and hasattr(value, "__dict__") and not any(hasattr(cls, name) for name in special)


# -- the text of one function or class, as the user wrote it


def definition_of(value: FunctionType | type) -> DefinitionSource | None:
    """Return the source of a function or class; None if it has none."""
    source = source_of(value)
    if source is not None:
        return source
    if not isinstance(value, type):
        return _timed_function(value)
    names = vars(sys.modules[value.__module__]) if value.__module__ in sys.modules else {}
    cells = names.get("In") if names.get(value.__name__) is value else None
    if not isinstance(cells, list):
        return None
    # A class without methods does not tell where it was defined, but a notebook keeps its cells.
    texts = (_timed_body(cell, names) or cell for cell in reversed(cells) if f"class {value.__name__}" in str(cell))
    return next(filter(None, (class_in(text, value.__name__) for text in texts)), None)


def _timed_function(fn: FunctionType) -> DefinitionSource | None:
    """Find a function of a `%%time` cell among the notebook's inputs. IPython compiles such a cell without a file."""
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


def without_decorators(text: str) -> str:
    """Return the text of a function from its `def` on."""
    return "\n".join(text.split("\n")[ast.parse(text).body[0].lineno - 1 :])


def _lambda_text(node: ast.Lambda, lines: Sequence[str]) -> str:
    if node.lineno != node.end_lineno:
        return ast.unparse(node)
    return lines[node.lineno - 1].encode()[node.col_offset : node.end_col_offset].decode()


def _statement_text(node: Any, lines: Sequence[str]) -> str:
    """Return a `def` or a `class` at the left margin, without `@node`."""
    left_out = lines_of_node_decorators(node)
    own = [lines[number - 1] for number in range(first_line(node), node.end_lineno + 1) if number not in left_out]
    margin = lines[node.lineno - 1][: node.col_offset]
    text = "\n".join(line.removeprefix(margin) for line in own)
    if not margin:
        return text
    bare = ast.parse(ast.unparse(node)).body[0]
    assert isinstance(bare, Function | ast.ClassDef)
    bare.decorator_list = [part for part in bare.decorator_list if not is_node(part)]
    with suppress(SyntaxError):
        if tree_bytes(ast.parse(text).body[0]) == tree_bytes(bare):  # otherwise the margin is part of a string
            return text
    return ast.unparse(bare)


def header_values(fn: FunctionType, source: DefinitionSource) -> dict[str, Any]:
    """Return the names in a function's decorators, defaults and annotations, with their values."""
    node, scope = source.node, scope_of(fn)
    assert isinstance(node, Function | ast.Lambda)
    parts = [node.args, getattr(node, "returns", None), *getattr(node, "decorator_list", ())]
    names = (name for part in parts if part and not _is_option(part) for name in _names(part))
    header = {name: scope[name] for name in names if name in scope}
    written = [*node.args.defaults, *filter(None, node.args.kw_defaults)]
    values = [*(fn.__defaults__ or ()), *(fn.__kwdefaults__ or {}).values()]
    for default, value in zip(written, values, strict=False):
        if isinstance(default, ast.Name):  # as in `lambda i=i: …`, the name may have another value by now
            header[default.id] = value
    return header


def _is_option(part: ast.AST) -> bool:
    return isinstance(part, ast.expr) and is_node(part)


@lru_cache(maxsize=2048)  # each start of a run looks at all functions of the owner
def _names(tree: ast.AST) -> tuple[str, ...]:
    return tuple(name.id for name in name_nodes(tree))


def module_file(data: bytes) -> tuple[str, bool]:
    """Return the text of a module's file, and whether a secret is masked in it. Raises `ValueError`, `SyntaxError`."""
    text = "\n".join(python_lines(decode_source(data))).rstrip()
    safe = masked_code(text)
    return safe, safe != text
