"""`CodeFile`: a script, module or notebook of the user's project, and the texts that its expressions are made of."""

from __future__ import annotations

import ast
import os
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import islice
from pathlib import Path

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.code.syntax import Function, written_defaults
from hexdag_lab.judge.built_in_agents.tuner.reading import called_name, literal, statements_in
from hexdag_lab.judge.file_changes.pulling.changed_cells import read_cells

MAX_FOLDERS = 2000
MAX_FILES = 1000
MAX_FILE_SIZE = 20_000_000  #: bytes, with a notebook's pictures
MAX_STEPS = 5  #: from a name to the text behind it
MAX_VALUES = 6  #: of one name
_SKIPPED = frozenset({"__pycache__", "build", "dist", "mlruns", "node_modules", "site-packages", "wandb"})

Bindings = Mapping[str, Sequence[ast.expr]]
"""By name, the values that a variable, an attribute, a key or an option gets anywhere in some code."""


class CodeFile:
    """The syntax of a file, and the values of its names."""

    def __init__(self, path: Path, texts: Sequence[str]) -> None:
        self.path = path
        self.statements = [statement for text in texts for statement in statements_in(text)]
        self.nodes = [node for statement in self.statements for node in ast.walk(statement)]
        self.bindings: dict[str, list[ast.expr]] = defaultdict(list)
        for node in self.nodes:
            for name, value in _bound_by(node):
                self.bindings[name].append(value)

    @cached_property
    def predicts(self) -> bool:
        """Whether it asks any model for predictions."""
        return has_prediction(self.nodes)


def has_prediction(nodes: Iterable[ast.AST]) -> bool:
    """Return whether some code names a method such as `predict` or `predict_proba`."""
    return any(isinstance(node, ast.Attribute) and node.attr.startswith("predict") for node in nodes)


def code_files(root: Path, words: re.Pattern[str], *, is_recursive: bool) -> list[CodeFile]:
    """Return the files of a project that have some words. Those that cannot be read are left out."""
    files = []
    for path in islice(_paths(root, MAX_FOLDERS if is_recursive else 1), MAX_FILES):
        try:
            if path.stat().st_size > MAX_FILE_SIZE:
                continue
            texts = list(read_cells(path).values())
            if any(map(words.search, texts)):
                files.append(CodeFile(path, texts))
        except HexdagError, OSError, ValueError, RecursionError:
            continue
    return files


def merge_bindings(files: Sequence[CodeFile]) -> Bindings:
    """Return the bindings of all files, for a name that one of them imports."""
    merged: dict[str, list[ast.expr]] = defaultdict(list)
    for file in files:
        for name, values in file.bindings.items():
            merged[name] += values
    return merged


def _paths(root: Path, most_folders: int) -> Iterator[Path]:
    for folder, folders, names in islice(os.walk(root), most_folders):
        if "pyvenv.cfg" in names or "conda-meta" in folders:
            folders.clear()
            continue
        folders[:] = sorted(name for name in folders if not name.startswith(".") and name not in _SKIPPED)
        yield from (Path(folder, name) for name in sorted(names) if name.endswith((".py", ".ipynb")))


def _bound_by(node: ast.AST) -> Iterator[tuple[str, ast.expr]]:
    """Yield each name or key to which a node gives a value, also a default or a returned one, with that value."""
    match node:
        case ast.Assign(targets, value):
            yield from ((name, value) for target in targets if (name := name_of(target)))
        case ast.AnnAssign(target, value=ast.expr() as value) | ast.For(target, value) | ast.NamedExpr(target, value):
            yield name_of(target), value
        case ast.Dict(keys, values):
            yield from ((str(literal(key)), value) for key, value in zip(keys, values, strict=True))
        case ast.alias(name, str(other_name)):
            yield other_name, ast.Attribute(ast.Constant(None), name)
        case ast.Call(_, [*_, ast.Constant(str(flag))], keywords) if called_name(node) in ("add_argument", "option"):
            name = flag.lstrip("-").replace("-", "_")
            yield from ((name, keyword.value) for keyword in keywords if keyword.arg == "default")
        case _ if isinstance(node, Function):
            yield from ((name, value) for name, value in written_defaults(node.args).items() if value is not None)
            returns = (part.value for part in ast.walk(node) if isinstance(part, ast.Return))
            yield from ((node.name, value) for value in returns if value is not None)


def name_of(node: ast.AST) -> str:
    """Return the last name in `path`, `config.path` or `config["path"]`; else ""."""
    match node:
        case ast.Name(name) | ast.Attribute(attr=name) | ast.Subscript(slice=ast.Constant(str(name))):
            return name
    return ""


def texts_behind(node: ast.AST, scopes: Sequence[Bindings], seen: frozenset[str] = frozenset()) -> set[str]:
    """Return the texts that an expression may be made of, with `*` for what is filled in.

    A name is looked up in the first of the `scopes` that has it."""
    if isinstance(node, ast.Constant):
        return {re.sub(r"\{[^{}]*\}|%[sd]", "*", node.value)} if isinstance(node.value, str) else set()
    if isinstance(node, ast.JoinedStr):
        parts = [texts_behind(part, scopes, seen) for part in node.values]
        whole = "".join(min(texts) if len(texts) == 1 else "*" for texts in parts)
        return {whole} | (parts[-1] if parts and isinstance(node.values[-1], ast.FormattedValue) else set())
    name = name_of(node)
    values: Sequence[ast.AST] = next((scope[name] for scope in scopes if scope.get(name)), ())
    if not values or name in seen or len(seen) >= MAX_STEPS:
        return {text for part in ast.iter_child_nodes(node) for text in texts_behind(part, scopes, seen)}
    return {text for value in values[:MAX_VALUES] for text in texts_behind(value, scopes, seen | {name})}
