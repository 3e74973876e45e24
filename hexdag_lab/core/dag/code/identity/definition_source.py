"""The source of a live function or class: its syntax tree as bytes, and the names that it uses.

The bytes do not depend on comments, layout or the Python version: positions, docstrings, empty fields and the
decorators of a function are left out. The whole file is parsed and the definition is found by its line. So strings in
nested definitions keep their text, and notebook cells work like files.

If the source is not certain, there is none: `exec`, deleted files, two lambdas that look alike.

A "definition" is a function or class, and its "source" is a `DefinitionSource`. A `_File` is a parsed file or notebook
cell, with an index of the definitions in it. `code` is always a code object, such as `fn.__code__`.
"""

from __future__ import annotations

import ast
import dis
import linecache
import re
import sys
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from types import CodeType, FunctionType, MappingProxyType
from typing import Any, NamedTuple

from hexdag_lab.core.base.safe_text import python_lines
from hexdag_lab.core.dag.code.lookups import Import, Lookups, aliases_in, lookups_in
from hexdag_lab.core.dag.code.references import codes_in
from hexdag_lab.core.dag.code.syntax import (
    Function,
    attribute_chain,
    body_of,
    compiled,
    first_line,
    is_node,
    name_nodes,
    tree_bytes,
    tree_or_none,
    written_defaults,
)

from .class_values import WrittenAttribute, is_inside, written_in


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
    is_masked  its text was stored with a mask in place of a secret
    passed   the dotted names that it uses as values, and does not just call
    types    the names in a function's annotations, with their attributes; for a class, only those in quotes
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
    is_masked: bool = False
    passed: frozenset[str] = frozenset()
    types: tuple[tuple[str, ...], ...] = ()


class _File(NamedTuple):
    """A parsed file or cell: definitions by name and first line, lambdas by line, classes by qualified name.

    `lambda_codes` caches the code of the lambdas of a line, for lines where several start. `python_lines` has the
    lines as the trees count them.
    """

    lines: list[str]
    module: ast.Module
    functions: dict[tuple[str, int], ast.AST]
    lambdas: dict[int, list[ast.Lambda]]
    classes: dict[str, list[ast.ClassDef]]
    lambda_codes: dict[int, list[CodeType | None]]
    python_lines: list[str]


# Reading source is slow, and code objects never change, so sources are cached by code object. A parsed file is valid as
# long as `linecache` holds the same list of lines.
_SOURCES: dict[int, tuple[Any, Hashable, DefinitionSource | None]] = {}
_FILES: dict[str, _File] = {}
_MAX_SOURCES, _MAX_FILES = 10_000, 16


_ignored = ContextVar("hexdag_lab_sources_ignored", default=False)


@contextmanager
def without_sources() -> Iterator[None]:
    """Within this block nothing has a source, so that a digest does not depend on which files can be read."""
    token = _ignored.set(True)
    try:
        yield
    finally:
        _ignored.reset(token)


def source_of(value: FunctionType | type) -> DefinitionSource | None:
    """Return the source of a function or class; None if it is not certain."""
    if _ignored.get():
        return None
    if isinstance(value, FunctionType):
        return _cached_source(value.__code__, version=None, read=lambda: _function_source(value))
    methods = tuple(functions_in(value))
    version = tuple(id(method.__code__) for method in methods)  # changes when a method is replaced
    return _cached_source(value, version, read=lambda: _class_source(value, methods))


def functions_in(cls: type) -> Iterator[FunctionType]:
    """Yield the functions that are defined in a class, with properties, class methods and static methods."""
    for member in vars(cls).values():
        yield from (part for part in parts_of(member) if is_inside(cls, part))


def parts_of(member: Any) -> tuple[Any, ...]:
    """Return the functions of a property, class method or static method; else the member itself."""
    if isinstance(member, property):
        return member.fget, member.fset, member.fdel
    return (member.__func__,) if isinstance(member, staticmethod | classmethod) else (member,)


def _cached_source(
    definition: CodeType | type, version: Hashable, read: Callable[[], DefinitionSource | None]
) -> DefinitionSource | None:
    """Return the source of a code object or class from the cache. Call `read` if it is not there in this version."""
    if entry := _SOURCES.get(id(definition)):
        _, cached_version, cached_source = entry
        if cached_version == version:
            return cached_source
    source = read()
    if len(_SOURCES) >= _MAX_SOURCES:
        _SOURCES.clear()
    _SOURCES[id(definition)] = (definition, version, source)  # keeps the definition alive, so its id is not reused
    return source


# -- finding the tree


def _function_source(fn: FunctionType) -> DefinitionSource | None:
    """Return the source of a function, read from its file or cell; None if it is not found there."""
    file = _parsed_file(fn.__code__.co_filename, fn.__globals__)
    return None if file is None else _read_function(file, fn.__code__)


def function_in(text: str, code: CodeType) -> DefinitionSource | None:
    """Return the source of a function, read from `text` instead of a file; None if the text does not define it."""
    module = tree_or_none(text)
    if module is None or not _compiles_to(module, code):
        return None
    file = _indexed(text.splitlines(keepends=True), module)
    return _read_function(file, code)


def functions_named_like(text: str, code: CodeType) -> Iterator[tuple[DefinitionSource, CodeType]]:
    """Yield each function in a text, at any depth, with the name and parameters of `code`: its source and its code."""
    module = tree_or_none(text) if code.co_name.strip("<>") in text else None
    module_code = None if module is None else compiled(module)
    if module is None or module_code is None:
        return
    file = _indexed(text.splitlines(keepends=True), module)
    for inner in codes_in(module_code):
        source = _read_function(file, inner) if inner.co_name == code.co_name else None
        if source is not None and _has_same_parameters(source.node, code):
            yield source, inner


def _compiles_to(module: ast.Module, code: CodeType) -> bool:
    """Return whether compiling a module gives a function that starts on the line of `code` and has its bytecode."""
    module_code = compiled(module)
    if module_code is None:
        return False
    on_same_line = [inner for inner in codes_in(module_code) if inner.co_firstlineno == code.co_firstlineno]
    return shape_of(code) in map(shape_of, on_same_line)


def _read_function(file: _File, code: CodeType) -> DefinitionSource | None:
    """Return the source of the `def` or lambda in a file that `code` was compiled from; None if there is none."""
    if code.co_name == "<lambda>":
        tree = _find_lambda(file, code)
    else:
        tree = file.functions.get((code.co_name, code.co_firstlineno))
    if tree is None or not _has_same_parameters(tree, code):
        return None
    # `@node` is left out, because it does not change what the function does. A lambda has no decorators.
    decorators = [tree_bytes(part) for part in getattr(tree, "decorator_list", ()) if not is_node(part)]
    source = _read_definition(tree, _loaded_names(code))
    return source._replace(decorators=b"".join(decorators), node=tree, lines=file.python_lines, types=_types_in(tree))


def _types_in(tree: Any) -> tuple[tuple[str, ...], ...]:
    """Return the names in a function's annotations: ("models", "Team") for `models.Team`."""
    written = [part.annotation for part in ast.walk(tree.args) if isinstance(part, ast.arg)]
    annotations = list(filter(None, [*written, getattr(tree, "returns", None)]))
    parts = (part for annotation in annotations for part in ast.walk(annotation))
    return tuple(sorted(_chains_in(parts) | _quoted_in(annotations)))


def _quoted_types_in(tree: ast.ClassDef) -> tuple[tuple[str, ...], ...]:
    """Return the other types that the annotations of a class name in quotes: ("Line",) for `list["Line"]`."""
    annotations = (statement.annotation for statement in tree.body if isinstance(statement, ast.AnnAssign))
    return tuple(sorted(_quoted_in(annotations) - {(tree.name,)}))


def _quoted_in(annotations: Iterable[ast.AST]) -> set[tuple[str, ...]]:
    chains: set[tuple[str, ...]] = set()
    for annotation in annotations:
        match annotation:
            case ast.Constant(str(text)):
                chains |= {tuple(name.split(".")) for name in re.findall(r"[\w.]+", text)}
            case ast.Subscript(value) if attribute_chain(value)[-1:] == ("Literal",):  # its strings are values
                continue
            case ast.Subscript(value, ast.Tuple([kind, *_])) if attribute_chain(value)[-1:] == ("Annotated",):
                chains |= _quoted_in([kind])  # the rest describes it, often in words
            case ast.Subscript() | ast.Tuple() | ast.BinOp():
                chains |= _quoted_in(ast.iter_child_nodes(annotation))
    return chains


def _chains_in(nodes: Iterable[ast.AST]) -> set[tuple[str, ...]]:
    chains = (attribute_chain(node) for node in nodes if isinstance(node, ast.Name | ast.Attribute))
    return {chain for chain in chains if chain}


def _class_source(cls: type, methods: tuple[FunctionType, ...]) -> DefinitionSource | None:
    """Return the source of a class; None unless exactly one class of its name in its file contains all its methods."""
    file = _file_of_class(cls, methods)
    if file is None:
        return None
    same_name = file.classes.get(cls.__qualname__, [])
    method_lines = [method.__code__.co_firstlineno for method in methods]
    candidates = [tree for tree in same_name if all(_spans(tree, line) for line in method_lines)]
    class_line = vars(cls).get("__firstlineno__")  # a class from `type(…)` has none
    if class_line is not None:
        candidates = [tree for tree in candidates if first_line(tree) == class_line]
    if len(candidates) != 1:
        return None
    return _read_class(candidates[0], file.python_lines)


def _file_of_class(cls: type, methods: tuple[FunctionType, ...]) -> _File | None:
    """Return the parsed file or notebook cell that defines a class; None if it is not known."""
    if methods:  # a method knows its file even in a notebook, whose module has no `__file__`
        filename, module_globals = methods[0].__code__.co_filename, methods[0].__globals__
    else:
        module = sys.modules.get(cls.__module__)
        filename, module_globals = getattr(module, "__file__", ""), getattr(module, "__dict__", {})
    return _parsed_file(filename, module_globals) if filename else None


def _spans(statement: ast.stmt, line: int) -> bool:
    """Return whether a line belongs to a statement or its decorators."""
    return first_line(statement) <= line <= (statement.end_lineno or 0)


def class_in(text: str, name: str) -> DefinitionSource | None:
    """Return the source of the last class of a name at the top level of a text; None if there is none."""
    classes = [part for part in body_of(text) if isinstance(part, ast.ClassDef) and part.name == name]
    return _read_class(classes[-1], python_lines(text)) if classes else None


def _read_class(tree: ast.ClassDef, lines: Sequence[str]) -> DefinitionSource:
    """Return the source of a class statement, with how its body defines each attribute. `lines` are its file's."""
    source = _read_definition(tree, _class_names(tree))
    return source._replace(
        written=written_in(tree.body, tree.name), node=tree, lines=lines, types=_quoted_types_in(tree)
    )


def _parsed_file(filename: str, module_globals: dict[str, Any]) -> _File | None:
    """Return a file or cell, parsed and indexed; None if it is missing, empty or not valid Python."""
    linecache.checkcache(filename)
    lines = linecache.getlines(filename, module_globals)
    cached = _FILES.get(filename)
    if cached is not None and cached.lines is lines:  # `linecache` makes a new list when the file changes
        return cached
    if (module := tree_or_none("".join(lines))) is None or not module.body:
        return None
    if len(_FILES) >= _MAX_FILES:
        _FILES.clear()
    file = _FILES[filename] = _indexed(lines, module)
    return file


def _indexed(lines: list[str], module: ast.Module) -> _File:
    """Return a parsed file with an index of all functions, classes and lambdas in it, at any depth."""
    file = _File(
        lines, module, functions={}, lambdas={}, classes={}, lambda_codes={}, python_lines=python_lines("".join(lines))
    )
    # A class is indexed by its `__qualname__`, so each node comes with the start of that name, such as "f.<locals>.".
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


def _has_same_parameters(tree: Any, code: CodeType) -> bool:
    """Return whether a definition has the parameters of a code object. If not, the file was edited after the import."""
    in_text = written_defaults(tree.args)
    in_code = code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]
    # `endswith`, because `__x` in a method is compiled to `_Class__x`.
    return len(in_text) == len(in_code) and all(map(str.endswith, in_code, in_text, strict=False))


def _find_lambda(file: _File, code: CodeType) -> ast.AST | None:
    """Return the lambda that a code object was compiled from; None if there is none, or several different ones fit."""
    candidates = file.lambdas.get(code.co_firstlineno, [])
    if len(candidates) > 1:
        candidates = _lambdas_with_same_bytecode(file, code)
    distinct_trees = {tree_bytes(tree) for tree in candidates}
    return candidates[-1] if len(distinct_trees) == 1 else None  # if all are written alike, any of them will do


def _lambdas_with_same_bytecode(file: _File, code: CodeType) -> list[ast.Lambda]:
    """Return the lambdas that start on the same line of a file as `code`, and compile to the same bytecode."""
    line = code.co_firstlineno
    if line not in file.lambda_codes:  # a cache, because compiling is slow
        file.lambda_codes[line] = list(_compiled_lambdas(file, line))
    trees_and_codes = zip(file.lambdas[line], file.lambda_codes[line], strict=True)
    return [tree for tree, its_code in trees_and_codes if its_code is not None and shape_of(its_code) == shape_of(code)]


def _compiled_lambdas(file: _File, line: int) -> Iterator[CodeType | None]:
    """Yield the code object of each lambda that starts on a line; None for one that cannot be compiled.

    A lambda's bytecode depends on what encloses it, so the whole statement is compiled. To recognize one lambda in
    the result, it is first moved to a line number beyond the end of the file, where no other code starts."""
    copy = _indexed(file.lines, ast.parse("".join(file.lines)))  # a copy, because the cached trees are shared
    enclosing_statements = [statement for statement in copy.module.body if _spans(statement, line)]
    shift = len(file.lines) + 1
    for tree in copy.lambdas[line]:
        ast.increment_lineno(tree, shift)
        module_code = compiled(ast.Module(enclosing_statements, type_ignores=[]))
        ast.increment_lineno(tree, -shift)  # move it back, for the next lambda's turn
        all_codes = codes_in(module_code) if module_code else ()
        yield next((code for code in all_codes if code.co_firstlineno == line + shift), None)


def shape_of(code: CodeType) -> list[Any]:
    """Return the content of a code object and of those in it, without file and lines, to compare it with another."""
    return [
        (
            inner.co_code,
            inner.co_names,
            inner.co_varnames,
            inner.co_freevars,
            inner.co_cellvars,
            inner.co_flags & 0xFFF,  # without the flags of `from __future__ import …`
            inner.co_kwonlyargcount,
            [repr(constant) for constant in inner.co_consts if not isinstance(constant, CodeType)],
        )
        for inner in codes_in(code)
    ]


# -- reading it


def _read_definition(tree: ast.AST, loaded: set[str]) -> DefinitionSource:
    """Return the syntax tree of a function or class as bytes, with the outer names, attributes and imports it uses.

    `loaded` are the globals and closure variables that its bytecode loads."""
    nodes = list(ast.walk(tree))
    names_in_text = {node.id for node in nodes if isinstance(node, ast.Name)}
    names = loaded & names_in_text  # the compiler adds some names of its own, such as `__class__`
    imports = sorted(set(aliases_in(nodes)))  # pairs of a local name and what is imported under it
    outer_names = names | {alias for alias, _ in imports}
    chains = {attribute_chain(node) for node in nodes if isinstance(node, ast.Attribute)}  # ("a", "b") for `a.b`
    chains_on_outer_names = sorted(chain for chain in chains if chain and chain[0] in outer_names)
    called = {node.func for node in nodes if isinstance(node, ast.Call)}
    passed = _chains_in(node for node in nodes if node not in called)
    return DefinitionSource(
        tree=tree_bytes(tree),
        names=tuple(sorted(names)),
        paths=tuple(chains_on_outer_names),
        imports=tuple(imports),
        lookups=lookups_in(tree),
        passed=frozenset(".".join(chain) for chain in passed if chain[0] in outer_names),
    )


_LOADS = frozenset({"LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS"})


def _loaded_names(code: CodeType) -> set[str]:
    """Return the globals and closure variables that a code object loads, including nested functions and classes."""
    names = set(code.co_freevars)
    for inner in codes_in(code):
        names |= {step.argval for step in dis.get_instructions(inner) if step.opname in _LOADS}
    return names


def _class_names(tree: ast.ClassDef) -> set[str]:
    """Return the names that a class loads: in its body and methods, its bases, decorators and the types of fields."""
    field_types = [node.annotation for node in tree.body if isinstance(node, ast.AnnAssign)]
    names = {name.id for name in name_nodes(*tree.bases, *tree.keywords, *tree.decorator_list, *field_types)}
    module_code = compiled(ast.Module([tree], []))
    codes = codes_in(module_code) if module_code else ()
    # The body of `class Box[T]` lies a level deeper than that of other classes.
    if body := next((code for code in codes if code.co_name == tree.name), None):
        names |= _loaded_names(body)
    return names
