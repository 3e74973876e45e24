"""`LoaderCode`: what a file that loads a model says of the rows that it gives to it. The code is only read."""

from __future__ import annotations

import ast
import re
from collections.abc import Collection, Iterator
from contextlib import suppress
from functools import cached_property
from hashlib import sha256
from pathlib import Path, PurePath

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.code.syntax import string_of
from hexdag_lab.judge.built_in_agents.tuner.reading import called_name
from hexdag_lab.judge.file_changes.pulling.changed_cells import read_cells

from .code_files import CodeFile, texts_behind

MAX_MODULES = 20
_SCALER = re.compile(r"scal|\bsc\b", re.IGNORECASE)
_TABLES = ("DataFrame", "array", "asarray")
#: Code with one of these asks the model for its columns.
_COLUMNS_OF_MODEL = frozenset({"feature_names_in_", "feature_name_", "feature_names_", "feature_names", "feature_name"})


class LoaderCode:
    """A loader, with the modules of the project that it imports.

    Attributes:
        name: Its path from the root of the project.
        digest: That of all this code.
    """

    def __init__(self, root: Path, name: str) -> None:
        self.name = name
        self._files = _with_modules(root, root / name)
        self._nodes = [node for file in self._files for node in file.nodes]
        self._calls = [node for node in self._nodes if isinstance(node, ast.Call)]
        code = [ast.dump(statement) for file in self._files for statement in file.statements]
        self.digest = sha256(repr(code).encode(errors="replace")).hexdigest()[:16]

    @property
    def has_modules(self) -> bool:
        """Whether it imports code of the project, which may prepare the training rows too."""
        return len(self._files) > 1

    @cached_property
    def words(self) -> set[str]:
        """Its texts, attributes and keywords, and the fields of its classes: all that can name a column."""
        words = (string_of(node) or getattr(node, "attr", None) or getattr(node, "arg", None) for node in self._nodes)
        fields = (node.target for node in self._nodes if isinstance(node, ast.AnnAssign))
        return {word for word in words if word} | {field.id for field in fields if isinstance(field, ast.Name)}

    def calls(self, *functions: str) -> bool:
        """Return whether it calls one of some functions or methods."""
        return any(called_name(call) in functions for call in self._calls)

    @property
    def follows_model(self) -> bool:
        """Whether it may get its columns from the model, or from a list that is saved with it."""
        loads = [call for call in self._calls if called_name(call) in ("load", "safe_load", "read_pickle")]
        has_key = any(map(_is_key_of_columns, self._nodes))
        has_list = any(word in text for text in self._texts_in(loads) for word in ("col", "feature"))
        return has_key or has_list or not self.words.isdisjoint(_COLUMNS_OF_MODEL)

    @cached_property
    def _reads(self) -> list[ast.Call]:
        reads = (call for call in self._calls if called_name(call).startswith(("read_", "scan_", "loadtxt")))
        return [call for call in reads if called_name(call) not in ("read_pickle", "read_text", "read_bytes")]

    @property
    def reads_table(self) -> bool:
        """Whether it reads a table."""
        return bool(self._reads)

    def reads_one_of(self, files: Collection[str]) -> bool:
        """Return whether it reads a table with one of some names."""
        return any(PurePath(text).name in files for text in self._texts_in(self._reads))

    def _texts_in(self, calls: list[ast.Call]) -> set[str]:
        scopes = [file.bindings for file in self._files]
        return {text for call in calls for part in call.args for text in texts_behind(part, scopes)}

    @property
    def builds_rows(self) -> bool:
        """Whether the rows begin here. Otherwise its callers may have prepared them."""
        return self.reads_table or bool(self.row_widths) or self.calls(*_TABLES)

    @property
    def scales(self) -> bool:
        """Whether it calls the `transform` of something that is named like a scaler."""
        transforms = (call for call in self._calls if called_name(call) == "transform")
        return any(_SCALER.search(ast.unparse(call.func)) for call in transforms)

    @property
    def computes(self) -> bool:
        """Whether it subtracts or divides, as to scale by hand. A path is also joined by `/`."""
        formulas = (node for node in self._nodes if isinstance(node, ast.BinOp | ast.AugAssign))
        for formula in (node for node in formulas if isinstance(node.op, ast.Sub | ast.Div)):
            if not any(string_of(part) or isinstance(part, ast.JoinedStr) for part in ast.iter_child_nodes(formula)):
                return True
        return False

    @cached_property
    def dropped(self) -> set[str]:
        """The columns that it drops."""
        drops = (call for call in self._calls if called_name(call) in ("drop", "pop"))
        parts = (part for call in drops for argument in (*call.args, *call.keywords) for part in ast.walk(argument))
        return {text for part in parts if (text := string_of(part))}

    def lists_like(self, columns: Collection[str]) -> list[list[str]]:
        """Return its lists of names, and the keys of its dicts, that have most of some columns."""
        lists = []
        for node in self._nodes:
            items = node.keys if isinstance(node, ast.Dict) else getattr(node, "elts", [])
            names = [text for item in items if item is not None and (text := string_of(item))]
            if 2 * sum(name in columns for name in names) > len(columns) and not self.dropped.issuperset(names):
                lists.append(names)
        return lists

    @cached_property
    def row_widths(self) -> set[int]:
        """The lengths of the rows that it spells out, as in `[[age, income]]` or `row = (52, 1, 0.4)`."""
        rows: list[ast.AST] = []
        for node in self._nodes:
            if isinstance(node, ast.List):
                rows += node.elts
            elif isinstance(node, ast.Assign) and isinstance(node.targets[0], ast.Name):
                rows.append(node.value)
            elif isinstance(node, ast.Call):
                rows += node.args[:1]
        spelled = (row.elts for row in rows if isinstance(row, ast.List | ast.Tuple))
        return {len(items) for items in spelled if items and all(map(_may_be_number, items))}


def _may_be_number(node: ast.expr) -> bool:
    return string_of(node) is None and not isinstance(node, ast.List | ast.Tuple | ast.Dict | ast.Starred)


def _is_key_of_columns(node: ast.AST) -> bool:
    return isinstance(node, ast.Subscript) and string_of(node.slice) in ("columns", "features")


def _with_modules(root: Path, path: Path) -> list[CodeFile]:
    """Return a file and the project's modules that it imports, directly or not, up to `MAX_MODULES`."""
    files: dict[Path, CodeFile] = {}
    pending = [path]
    while pending and len(files) < MAX_MODULES:
        path = pending.pop()
        if path not in files:
            with suppress(HexdagError, OSError, ValueError, RecursionError):  # it cannot be read
                files[path] = CodeFile(path, list(read_cells(path).values()))
                pending += _modules_of(files[path], root)
    return list(files.values())


def _modules_of(file: CodeFile, root: Path) -> Iterator[Path]:
    """Yield the paths of the project's modules that a file imports."""
    for node in file.nodes:
        if not isinstance(node, ast.Import | ast.ImportFrom):
            continue
        package = getattr(node, "module", None) or ""
        names = [package, *(f"{package}.{alias.name}" for alias in node.names)]
        for folder in (file.path.parent, root, root / "src"):
            paths = (Path(folder, *filter(None, name.split("."))) for name in names if name)
            candidates = (one for path in paths for one in (path.with_suffix(".py"), path / "__init__.py"))
            yield from filter(Path.is_file, candidates)
