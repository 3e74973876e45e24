"""The source of a live function or class: its syntax tree as bytes, and the names that it uses.

The bytes do not depend on comments, layout or the Python version: positions, docstrings, empty fields and the
decorators of a function are left out. The whole file is parsed and the definition is found by its line. So strings in
nested definitions keep their text, and notebook cells work like files.

If the source is not certain, there is none: `exec`, deleted files, two lambdas that look alike.
"""

from __future__ import annotations

import ast
import dis
import linecache
import sys
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from types import CodeType, FunctionType, MappingProxyType
from typing import Any, NamedTuple

from ....base.safe_text import python_lines
from ..lookups import Import, Lookups, aliases_in, lookups_in
from ..references import codes_in
from ..syntax import (
    Function,
    attribute_chain,
    body_of,
    compiled,
    first_line,
    is_node,
    name_nodes,
    tree_bytes,
    tree_or_none,
)
from .class_values import WrittenAttribute, written_in


class DefinitionSource(NamedTuple):
    """The source of one definition.

    tree     its syntax tree as bytes
    names    the globals and closure variables that it loads, sorted
    paths    the attributes that it uses of them: ("helpers", "clean")
    imports  the imports inside it: each local name with what it stands for
    written  for a class: how its body defines each attribute
    decorators  for a function: the syntax trees of its decorators as bytes, without `@node`
    lookups  what it reaches in other ways than by loading a name
    node     its syntax tree;  lines  those of its file, without line ends
    """

    tree: bytes
    names: tuple[str, ...]
    paths: tuple[tuple[str, ...], ...]
    imports: tuple[tuple[str, Import], ...]
    written: Mapping[str, WrittenAttribute] = MappingProxyType({})
    decorators: bytes = b""
    lookups: Lookups = Lookups()
    node: ast.AST | None = None
    lines: Sequence[str] = ()


class _File(NamedTuple):
    """A parsed file or cell: definitions by name and first line, lambdas by line, classes by qualified name.

    `compiled` caches the code of the lambdas of a line, for lines where several start. `numbered` has the lines as the
    trees count them.
    """

    lines: list[str]
    module: ast.Module
    functions: dict[tuple[str, int], ast.AST]
    lambdas: dict[int, list[ast.Lambda]]
    classes: dict[str, list[ast.ClassDef]]
    compiled: dict[int, list[CodeType | None]]
    numbered: list[str]


# Reading source is slow, and code objects never change, so sources are cached by code object. A parsed file is valid as
# long as `linecache` holds the same list of lines.
_KEPT: dict[int, tuple[Any, Hashable, DefinitionSource | None]] = {}
_FILES: dict[str, _File] = {}
_MAX_KEPT, _MAX_FILES = 10_000, 16


def source_of(value: FunctionType | type) -> DefinitionSource | None:
    """Return the source of a function or class; None if it is not certain."""
    if isinstance(value, FunctionType):
        return _kept(value.__code__, None, lambda: _function_source(value))
    methods = tuple(functions_in(value))
    return _kept(value, tuple(id(fn.__code__) for fn in methods), lambda: _class_source(value, methods))


def functions_in(cls: type) -> Iterator[FunctionType]:
    """Yield the functions that are defined in a class, with properties, class methods and static methods."""
    for member in vars(cls).values():
        for inner in parts_of(member):
            if isinstance(inner, FunctionType) and inner.__code__.co_qualname.startswith(f"{cls.__qualname__}."):
                yield inner


def parts_of(member: Any) -> tuple[Any, ...]:
    """Return the functions of a property, class method or static method; else the member itself."""
    if isinstance(member, property):
        return member.fget, member.fset, member.fdel
    return (member.__func__,) if isinstance(member, staticmethod | classmethod) else (member,)


def _kept(owner: Any, state: Hashable, read: Callable[[], DefinitionSource | None]) -> DefinitionSource | None:
    kept = _KEPT.get(id(owner))
    if kept is not None and kept[0] is owner and kept[1] == state:
        return kept[2]
    source = read()
    if len(_KEPT) >= _MAX_KEPT:
        _KEPT.clear()
    _KEPT[id(owner)] = (owner, state, source)  # the reference keeps the owner alive, so its id is not reused
    return source


# -- finding the tree


def _function_source(fn: FunctionType) -> DefinitionSource | None:
    file = _file(fn.__code__.co_filename, fn.__globals__)
    return None if file is None else _read_function(file, fn.__code__)


def function_in(text: str, code: CodeType) -> DefinitionSource | None:
    """Return the source of a function whose file has no name, if this text compiles to it; else None."""
    if (module := tree_or_none(text)) is None:
        return None
    whole = compiled(module)
    on_its_line = [inner for inner in codes_in(whole) if inner.co_firstlineno == code.co_firstlineno] if whole else []
    if shape_of(code) not in map(shape_of, on_its_line):
        return None
    return _read_function(_indexed(text.splitlines(keepends=True), module), code)


def _read_function(file: _File, code: CodeType) -> DefinitionSource | None:
    tree: ast.AST | None
    if code.co_name == "<lambda>":
        tree = _lambda(file, code)
    else:
        tree = file.functions.get((code.co_name, code.co_firstlineno))
    if tree is None or not _takes_the_same(tree, code):
        return None
    decorators = [tree_bytes(part) for part in getattr(tree, "decorator_list", ()) if not is_node(part)]
    return _read(tree, _loaded(code))._replace(decorators=b"".join(decorators), node=tree, lines=file.numbered)


def _class_source(cls: type, methods: tuple[FunctionType, ...]) -> DefinitionSource | None:
    """Return the source of the only class of this name in its file that contains all its methods."""
    module = sys.modules.get(cls.__module__)
    name = methods[0].__code__.co_filename if methods else getattr(module, "__file__", None)
    scope = methods[0].__globals__ if methods else vars(module) if module else {}
    file = _file(name, scope) if name else None
    if file is None:
        return None
    method_lines = [fn.__code__.co_firstlineno for fn in methods]
    first = vars(cls).get("__firstlineno__")  # Python 3.13
    candidates = [
        tree
        for tree in file.classes.get(cls.__qualname__, [])
        if (first is None or first_line(tree) == first)
        and all(first_line(tree) <= line <= (tree.end_lineno or 0) for line in method_lines)
    ]
    return _read_class(candidates[0], file.numbered) if len(candidates) == 1 else None


def class_in(text: str, name: str) -> DefinitionSource | None:
    """Return the source of the last class of a name at the top level of a text; None if there is none."""
    classes = [part for part in body_of(text) if isinstance(part, ast.ClassDef) and part.name == name]
    return _read_class(classes[-1], python_lines(text)) if classes else None


def _read_class(tree: ast.ClassDef, lines: Sequence[str]) -> DefinitionSource:
    return _read(tree, _class_names(tree))._replace(written=written_in(tree.body, tree.name), node=tree, lines=lines)


def _file(name: str, scope: dict[str, Any]) -> _File | None:
    linecache.checkcache(name)
    lines = linecache.getlines(name, scope)
    kept = _FILES.get(name)
    if kept is not None and kept.lines is lines:
        return kept
    module = tree_or_none("".join(lines))
    if module is None or not module.body:
        return None
    if len(_FILES) >= _MAX_FILES:
        _FILES.clear()
    file = _FILES[name] = _indexed(lines, module)
    return file


def _indexed(lines: list[str], module: ast.Module) -> _File:
    file = _File(lines, module, {}, {}, {}, {}, python_lines("".join(lines)))
    stack: list[tuple[ast.AST, str]] = [(module, "")]
    while stack:
        node, prefix = stack.pop()
        if isinstance(node, Function):
            file.functions[node.name, first_line(node)] = node
            prefix += f"{node.name}.<locals>."
        elif isinstance(node, ast.ClassDef):
            file.classes.setdefault(prefix + node.name, []).append(node)
            prefix += f"{node.name}."
        elif isinstance(node, ast.Lambda):
            file.lambdas.setdefault(node.lineno, []).append(node)
            prefix += "<lambda>.<locals>."
        stack += [(child, prefix) for child in ast.iter_child_nodes(node)]
    return file


def _takes_the_same(tree: Any, code: CodeType) -> bool:
    """Return whether a definition has the parameters of a code object. If not, the file was edited after the import."""
    args = tree.args
    names = [arg.arg for arg in (*args.posonlyargs, *args.args, *args.kwonlyargs)]
    taken = list(code.co_varnames[: code.co_argcount + code.co_kwonlyargcount])
    return len(names) == len(taken) and all(real.endswith(name) for name, real in zip(names, taken, strict=True))


def _lambda(file: _File, code: CodeType) -> ast.AST | None:
    """Return the lambda that a code object was made from. Several that start on one line are compiled and compared."""
    on_line = file.lambdas.get(code.co_firstlineno, [])
    if len(on_line) > 1:
        codes = file.compiled.get(code.co_firstlineno)
        if codes is None:
            codes = file.compiled[code.co_firstlineno] = list(_compiled_lambdas(file, code.co_firstlineno))
        on_line = [
            tree
            for tree, candidate in zip(on_line, codes, strict=True)
            if candidate and shape_of(candidate) == shape_of(code)
        ]
    trees = {tree_bytes(tree): tree for tree in on_line}
    return next(iter(trees.values())) if len(trees) == 1 else None


def _compiled_lambdas(file: _File, line: int) -> Iterator[CodeType | None]:
    """Yield the code of each lambda that starts on a line.

    To tell them apart, each one in turn is given a line number beyond the end of the file before compiling."""
    copy = _indexed(file.lines, ast.parse("".join(file.lines)))  # a copy, because the cached trees are shared
    around: list[ast.stmt] = [n for n in copy.module.body if first_line(n) <= line <= (n.end_lineno or 0)]
    below = len(file.lines) + 1
    for tree in copy.lambdas[line]:
        ast.increment_lineno(tree, below)
        whole = compiled(ast.Module(around, []))
        yield next((c for c in codes_in(whole) if c.co_firstlineno == line + below), None) if whole else None
        ast.increment_lineno(tree, -below)


def shape_of(code: CodeType) -> list[Any]:
    """Return the content of a code object without its position."""
    return [
        (c.co_code, c.co_names, c.co_varnames, c.co_freevars, c.co_cellvars, c.co_flags & 0xFFF, c.co_kwonlyargcount,
         [repr(const) for const in c.co_consts if not isinstance(const, CodeType)])
        for c in codes_in(code)
    ]  # fmt: skip


# -- reading it


def _read(tree: ast.AST, loaded: set[str]) -> DefinitionSource:
    """Return the source of a definition whose compiled code loads the names `loaded`."""
    parts = list(ast.walk(tree))
    names = loaded.intersection(part.id for part in parts if isinstance(part, ast.Name))
    imports = sorted(set(aliases_in(parts)))
    roots = names.union(name for name, _ in imports)
    chains = {attribute_chain(part) for part in parts if isinstance(part, ast.Attribute)}
    paths = sorted(chain for chain in chains if chain and chain[0] in roots)
    return DefinitionSource(
        tree_bytes(tree), tuple(sorted(names)), tuple(paths), tuple(imports), lookups=lookups_in(tree)
    )


_LOADS = frozenset({"LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS"})


def _loaded(code: CodeType) -> set[str]:
    """Return the globals and closure variables that a code object loads, including nested functions and classes."""
    names = set(code.co_freevars)
    for inner in codes_in(code):
        names |= {step.argval for step in dis.get_instructions(inner) if step.opname in _LOADS}
    return names


def _class_names(tree: ast.ClassDef) -> set[str]:
    """Return the names that a class loads: in its body and methods, its bases, decorators and the types of fields."""
    module = compiled(ast.Module([tree], []))
    constants = module.co_consts if module else ()
    bodies = [code for code in constants if isinstance(code, CodeType) and code.co_name == tree.name]
    field_types = [node.annotation for node in tree.body if isinstance(node, ast.AnnAssign)]
    header = name_nodes(*tree.bases, *tree.keywords, *tree.decorator_list, *field_types)
    return {name.id for name in header}.union(*map(_loaded, bodies))
