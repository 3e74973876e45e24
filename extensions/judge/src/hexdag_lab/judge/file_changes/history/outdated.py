"""Names the outputs and the saved models that other code has made, after an Undo or a restore. Nothing runs."""

from __future__ import annotations

import ast
import os
from collections.abc import Iterator, Mapping
from pathlib import Path

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import Prompts, is_notebook, place
from hexdag_lab.core.dag.code.syntax import assigned, attribute_chain, bound_by, string_of
from hexdag_lab.lab.pull.notebook_json import cells_of

from .code import FileCode, changed_modules, changed_settings, keys_by_cell, statement_keys
from .own_calls import sort_cells

_SAVES = frozenset({"dump", "log_model", "save", "save_model", "save_pretrained", "to_pickle"})
_NO_MODELS = frozenset({"Image", "json", "np", "numpy", "yaml"})  #: their `dump` or `save` writes something else


def outdated_by(before: FileCode, after: FileCode) -> list[str]:
    """Return a sentence for the outputs and one for the saved models, as far as there are any."""
    notes = []
    if outputs := _outputs(before, after):
        notes.append(f"the outputs of {outputs} are outdated; restart the kernel, and run all cells")
    saved = list(dict.fromkeys(model for code in (before, after) for model in _saved_models(code)))
    if saved:
        are, them = ("is", "it") if len(saved) == 1 else ("are", "them")
        notes.append(f"{listed(saved, most=5)} {are} outdated, until your code saves {them} again")
    return [safe_line(note) for note in notes]


def _outputs(before: FileCode, after: FileCode) -> str:
    """Name the cells whose outputs may be outdated: all from the first change on, or all after a module's change.

    Any cell below a change may use what it makes, and any cell may use a module or a setting.
    """
    if not is_notebook(after.path.name):
        return ""
    concerns_all = changed_modules(before, after) or changed_settings(before, after)
    first = 0 if concerns_all else _first_changed_cell(before, after)
    cells = dict(enumerate(cells_of(after.path), 1))
    with_user_code = [number for number, keys in keys_by_cell(after.cells).items() if keys and number >= first]
    shown = [number for number in with_user_code if cells.get(number, {}).get("outputs")]
    if not shown:
        return ""
    counts = ((number, cells[number].get("execution_count")) for number in shown)
    prompts: Prompts = tuple((number, count) for number, count in counts if isinstance(count, int))
    return place(after.path.name, shown[0], shown[-1], prompts=prompts)


def _first_changed_cell(before: FileCode, after: FileCode) -> int:
    old = iter(statement_keys(before.cells))
    for number, keys in keys_by_cell(after.cells).items():
        if any(key != next(old, None) for key in keys):
            return number
    return max(after.cells, default=0) + 1


def _saved_models(code: FileCode) -> Iterator[str]:
    """Yield the files that the code saves and that exist, or else the place of a save whose file is not known."""
    sources = {code.path.name: code.cells} | {name: {1: text} for name, text in code.modules.items()}
    for name, cells in sources.items():
        trees = [(number, node) for number, cell in sort_cells(cells).items() for node in cell.user_statements]
        values = _values_of([node for _, tree in trees for node in ast.walk(tree)])
        for call in (node for _, tree in trees for node in ast.walk(tree) if isinstance(node, ast.Call)):
            if not _is_save(call):
                continue
            arguments = [*call.args, *(keyword.value for keyword in call.keywords)]
            paths = [path for argument in arguments if (path := _path_in(argument, values)) is not None]
            if not paths or ast.unparse(call.func).endswith("log_model"):
                yield f"the model that {name} saves with {ast.unparse(call.func)}"
            yield from (path for path in paths if _exists(code.path.parent, path))


def _is_save(call: ast.Call) -> bool:
    chain = attribute_chain(call.func)
    return bool(chain) and chain[-1] in _SAVES and chain[0] not in _NO_MODELS


def _values_of(nodes: list[ast.AST]) -> dict[str, ast.expr]:
    """Return what each name was last given, also by `with open(…) as file`."""
    values = {}
    for node in nodes:
        if isinstance(node, ast.withitem) and isinstance(node.optional_vars, ast.Name):
            values[node.optional_vars.id] = node.context_expr
        elif (value := assigned(node)) is not None:
            values |= dict.fromkeys(bound_by(node), value)
    return values


def _path_in(node: ast.expr, values: Mapping[str, ast.expr]) -> str | None:
    """Return the path that an expression spells out, as `open(FOLDER / "model.pkl", "wb")` does."""
    match node:
        case ast.Name(id=name) if name in values:
            return _path_in(values[name], {other: value for other, value in values.items() if other != name})
        case ast.BinOp(left=left, op=ast.Div(), right=right):
            parts = [left, right]
        case ast.Call(func=function, args=[first, *_]) if attribute_chain(function) == ("open",):
            parts = [first]
        case ast.Call(func=function, args=[_, *_]) if attribute_chain(function)[-1:] in (("Path",), ("join",)):
            parts = node.args
        case _:
            return string_of(node)
    texts = [text for part in parts if (text := _path_in(part, values)) is not None]
    return Path(*texts).as_posix() if len(texts) == len(parts) else None


def _exists(folder: Path, path: str) -> bool:
    """Whether a path exists from the file's folder or from the working directory, where a script may also run."""
    return bool(path) and any(os.path.exists(start / path) for start in (folder, Path()))  # noqa: PTH110
