"""Gives a node another version of one of the user's constants or functions, which other nodes may still use."""

from __future__ import annotations

import ast
import re
from collections.abc import Mapping

from hexdag_lab.core.dag.code.syntax import global_names, lines_of, name_nodes, parsed


def with_new_helper(function: str, helpers: Mapping[str, str], name: str, text: str) -> str:
    """Return the text of a node in which the helper `name` has another `text`.

    An experiment may not redefine a name. So `PROMPT` becomes `PROMPT_2`, and so does each helper that leads to it."""
    changed = {name: text}
    while users := [
        other for other in helpers if other not in changed and global_names(helpers[other]) & changed.keys()
    ]:
        changed |= {other: helpers[other] for other in users}
    names = {old: _next_name(old) for old in changed}
    definitions = [_renamed(changed[old], names, own=old) for old in helpers if old in changed]
    return "\n\n\n".join([*definitions, _renamed(function, names)])


def _next_name(name: str) -> str:
    numbered = re.fullmatch(r"(.+)_(\d+)", name)
    return f"{name}_2" if numbered is None else f"{numbered[1]}_{int(numbered[2]) + 1}"


def _renamed(text: str, names: Mapping[str, str], own: str = "") -> str:
    """The same word in a string stays. `own` is the name that the text defines."""
    used = names.keys() & {*global_names(text), own}
    lines = [line.encode() for line in lines_of(text)]  # a column counts bytes
    tree = parsed(text)
    places = [(node.lineno, node.col_offset, node.id) for node in name_nodes(tree) if node.id in used]
    for node in tree.body:
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and node.name == own:
            places.append((node.lineno, lines[node.lineno - 1].index(f"def {own}".encode()) + len("def "), own))
    for line, column, old in sorted(places, reverse=True):
        before = lines[line - 1][:column]
        after = lines[line - 1][column:]
        if after.startswith(old.encode()):
            lines[line - 1] = before + names[old].encode() + after.removeprefix(old.encode())
    return b"".join(lines).decode()
