"""Finds the other code of the user's project that loads the saved model. The code is only read."""

from __future__ import annotations

import ast
import os
import re
from collections.abc import Collection, Iterator, Sequence
from fnmatch import fnmatchcase
from pathlib import Path, PurePath
from typing import NamedTuple

from hexdag_lab.core.dag.code.syntax import Function
from hexdag_lab.judge.built_in_agents.tuner.reading import called_name
from hexdag_lab.judge.built_in_agents.tuner.usage import needs_in

from .code_files import Bindings, CodeFile, code_files, has_prediction, merge_bindings, name_of, texts_behind

_LOADS = frozenset({"load", "loads", "read_pickle", "load_model", "Booster", "Unpickler"})
_SAVES = frozenset({"dump", "save_model", "to_pickle"})
_OF_DATA = frozenset({"json", "yaml", "toml", "tomllib", "np", "numpy", "spacy"})  #: their `load` gives no model
_BOOSTERS = ("catboost", "lightgbm", "xgboost")
_FILE_NAME = re.compile(r".*\.\w+")
_SETTINGS_FILE = re.compile(r".*\.(ya?ml|json|toml|ini|cfg|env|py)")
MAX_WRAPPERS = 2  #: user-defined functions between a path and the library that loads it
OWN_FORMAT = "the format that its loader reads"


class Loading(NamedTuple):
    """The saved files that other code loads, that code, and what it asks of the model."""

    files: tuple[str, ...] = ()
    loaders: tuple[str, ...] = ()
    needs: tuple[str, ...] = ()


class _FileCall(NamedTuple):
    """A call with the last parts of the paths that it may get, and the function in which it stands."""

    file: CodeFile
    call: ast.Call
    names: set[str]
    function: Function | None

    def files_among(self, saved: Collection[str]) -> set[str]:
        """Return the saved files that it names. A bare `*.pkl` counts only in code that predicts."""
        patterns = [f"*{name}" if name.startswith(".") else name for name in self.names if name.strip("*")]
        if not self.file.predicts:
            patterns = [pattern for pattern in patterns if not pattern.startswith("*.")]
        return {name for name in saved if any(name == pattern or fnmatchcase(name, pattern) for pattern in patterns)}

    @property
    def is_open(self) -> bool:
        """Whether its path comes from elsewhere: a caller, the command line, or a file of settings."""
        return not any(_FILE_NAME.fullmatch(name) and not _SETTINGS_FILE.fullmatch(name) for name in self.names)


def find_loaders(root: Path, studied: Path, saved: Sequence[str], *, is_shared: bool = False) -> Loading:
    """Return who loads the files with the names in `saved`. The folders below a shared `root` are other projects."""
    if not saved:
        return Loading()
    endings = (re.escape(PurePath(name).suffix or name) for name in saved)
    words = re.compile("|".join(["load|read_pickle|Booster", *endings]))
    files = code_files(root, words, is_recursive=not is_shared)
    project = merge_bindings(files)
    saves = [save for file in files for save in _calls(file, _SAVES, project) if file.path != studied]
    loaded: set[str] = set()
    loaders: set[str] = set()
    needs: set[str] = set()
    for load, names in _loads(files, saved, project):
        names = {name for name in names if not _is_of_another(load, name, saves, studied)}
        if names and load.file.path != studied:
            loaded |= names
            loaders.add(load.file.path.relative_to(root).as_posix())
            needs |= needs_in(load.file.nodes) | _format_of(load)
    return Loading(tuple(sorted(loaded)), tuple(sorted(loaders)), tuple(sorted(needs)))


def _loads(files: Sequence[CodeFile], saved: Sequence[str], project: Bindings) -> Iterator[tuple[_FileCall, set[str]]]:
    """Yield each call that loads, with the saved files that it may get.

    The first round finds the calls of libraries, and each later one the calls of functions that wrap those."""
    functions = {name: set[str]() for name in _LOADS}  # with the saved files that each loads by itself
    for _ in range(MAX_WRAPPERS + 1):
        wrappers: dict[str, set[str]] = {}
        for load in (load for file in files for load in _calls(file, functions, project)):
            called = called_name(load.call)
            names = load.files_among(saved) or (functions[called] if load.is_open else set())
            is_passed_on = load.function is not None and _only_loads(load.function)
            if load.function is not None and is_passed_on and (names or load.is_open):
                wrappers[load.function.name] = names
            is_for_model = called in _LOADS or "model" in called.lower()
            if load.is_open and is_for_model and load.file.predicts and not is_passed_on:
                names = names or set(saved)
            yield load, names
        functions = wrappers


def _only_loads(function: Function) -> bool:
    """Whether it leaves the predictions to its callers."""
    nodes = list(ast.walk(function))
    return not has_prediction(nodes) and any(isinstance(node, ast.Return) for node in nodes)


def _calls(file: CodeFile, functions: Collection[str], project: Bindings) -> Iterator[_FileCall]:
    """Yield the file's calls of these functions, each with the file names that its arguments may stand for."""

    def visit(node: ast.AST, opened: Bindings, function: Function | None) -> Iterator[_FileCall]:
        if isinstance(node, Function):
            function = node
        elif isinstance(node, ast.With):  # each block has an `f` of its own
            items = (item for item in node.items if item.optional_vars is not None)
            opened = {**opened, **{name_of(item.optional_vars or item): [item.context_expr] for item in items}}
        elif isinstance(node, ast.Call) and called_name(node) in functions and not _loads_data(node):
            scopes = (opened, file.bindings, project)
            parts = [*node.args, *node.keywords]
            texts = {text for part in parts for text in texts_behind(part, scopes)}
            yield _FileCall(file, node, {re.split(r"[/\\]", text)[-1] for text in texts}, function)
        for child in ast.iter_child_nodes(node):
            yield from visit(child, opened, function)

    for statement in file.statements:
        yield from visit(statement, {}, None)


def _loads_data(call: ast.Call) -> bool:
    return isinstance(call.func, ast.Attribute) and name_of(call.func.value) in _OF_DATA


def _is_of_another(load: _FileCall, name: str, saves: Sequence[_FileCall], studied: Path) -> bool:
    """Whether it loads a file of the same name that it has just saved, or that code nearer to it saves."""

    def nearness(path: Path) -> int:
        return len(os.path.commonpath([path.parent, load.file.path.parent]))

    for save in saves:
        if name not in save.names:
            continue
        if save.file is load.file:
            if save.function is None and load.function is None:
                return True
        elif save.function is None and nearness(save.file.path) > nearness(studied):
            return True
    return False


def _format_of(load: _FileCall) -> set[str]:
    """Return `{OWN_FORMAT}` if a load takes only certain models, as a booster's loader and skops do.

    A library reads only its own models, and skops only the types that the loader trusts.
    """
    modules = {node.module or "" for node in load.file.nodes if isinstance(node, ast.ImportFrom)}
    modules |= {node.name for node in load.file.nodes if isinstance(node, ast.alias)}
    packages = {module.partition(".")[0] for module in modules}
    is_own_loader = called_name(load.call) in ("load_model", "Booster") and not packages.isdisjoint(_BOOSTERS)
    return {OWN_FORMAT} if is_own_loader or "skops" in packages else set()
