"""Masks secrets in values, and in the code of cells and scripts, by the rules of `base/secrets.py`."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Mapping
from functools import lru_cache
from itertools import accumulate
from typing import Any

from hexdag_lab.core.base.secrets import (
    HIDDEN,
    has_key_or_login,
    is_named_secret,
    is_secret_name,
    masked_fragment,
    masked_settings,
    masked_shell,
    masked_text,
    may_have_secret,
)

from .syntax import lines_of, tree_or_none, written_defaults

_MAX_DEPTH = 70  #: levels of containers that are searched
_CELL_MAGIC = re.compile(r"(?P<head>\s*%%(?P<name>\S+)(?P<arguments>[^\r\n]*))(?P<body>.*)", re.DOTALL)
_SHELLS = ("!", "bash", "cmd", "powershell", "script", "sh", "shell", "sql", "sx", "system")
_TIMED = re.compile(r"%(?:time|timeit|prun|memit) ")  #: these are followed by Python
#: The parts of a cell that are not plain code. One pattern finds them all, since each may contain what starts another.
_PART = re.compile(
    r"(?P<lead>^[ \t]*(?:\w[\w., ]*=[ \t]*)?)"
    r"(?P<magic>(?:%%?[A-Za-z]|!(?!=)|\?|[\w.]++\?)(?:\\\r?\n|[^\r\n])*)"
    r"|(?P<comment>#[^\r\n]*)"
    r"""|(?P<prefix>(?<!\w)[A-Za-z]{1,2})?(?<!\\)(?P<quote>(?P<triple>"{3}|'{3})|["'])"""
    r"(?P<body>(?:\\\r\n|\\[\s\S]|(?!(?P=quote))(?(triple)[^\\]|[^\\\r\n]))*)(?P=quote)",
    re.MULTILINE,
)
_FIELD = re.compile(r"(\{\{|\{[^{}]*\})")  #: of an f-string
_SETTER = re.compile(r"get|getenv|putenv|set\w*|add_header|option|config")  #: these take a name, and then its value
_MIXED = re.compile(r"(?=.*\d.*[A-Za-z])\S{8,}")
_LOGIN = re.compile(r"login|\w*Auth|basic_auth")  #: these take a user, and then a password


def is_secret(name: str, value: Any) -> bool:
    """Return whether a value is a text that is named like a secret, or has one in it."""
    if not isinstance(value, str | bytes) or not value:
        return False
    text = _as_text(value)
    is_one_line = "\n" not in text  # a longer text may be code or a prompt
    return _is_all_secret(name, text) or (is_one_line and masked_text(text) != text)


def _as_text(value: str | bytes) -> str:
    return value if isinstance(value, str) else value.decode("latin-1")


def _is_all_secret(name: str, text: str) -> bool:
    return is_named_secret(name, text) or has_key_or_login(text)


def masked(name: str, value: Any, depth: int = 0) -> Any:
    """Return the value called `name` with "<hidden>" for each secret in it; the same object if it has none.

    {"user": "ada", "token": "x"} gives {"user": "ada", "token": "<hidden>"}. `depth` counts the containers around."""
    if depth < _MAX_DEPTH:
        if isinstance(value, dict | frozendict):
            return _masked_dict(name, value, depth)
        if type(value) in (list, tuple, set, frozenset):
            return _masked_collection(name, value, depth)
    return HIDDEN if is_secret(name, value) else value


def _masked_dict(name: str, original: Mapping[Any, Any], depth: int) -> Mapping[Any, Any]:
    """Mask each item under the name of its key, or under the dict's `name` if that is a secret's, as "credentials"."""
    is_all_secret = is_secret_name(name)
    safe = {key: masked(name if is_all_secret else str(key), item, depth + 1) for key, item in original.items()}
    is_unchanged = all(item is original[key] for key, item in safe.items())
    return original if is_unchanged else safe


def _masked_collection(name: str, original: Any, depth: int) -> Any:
    """Mask each item of a list, tuple or set under the `name` of the whole."""
    safe_items = [masked(name, item, depth + 1) for item in original]
    is_unchanged = all(new is old for new, old in zip(safe_items, original, strict=True))
    return original if is_unchanged else type(original)(safe_items)


@lru_cache(maxsize=256)  # one file is masked for its plan, its titles and its diffs
def masked_code(text: str, *, keep_lines: bool = False) -> str:
    """Return a cell, a script or a part of one without secrets: `token = "x"` gives `token = "<hidden>"`.

    It may have magics, and need not parse. With `keep_lines`, the lines below a secret of several lines keep their
    numbers."""
    if not may_have_secret(text):  # saves parsing most texts
        return text
    if cell := _CELL_MAGIC.match(text):
        return masked_shell(cell["head"]) + _masked_body(cell, keep_lines)
    safe = _masked_literals(text, keep_lines)
    if safe is None:
        safe = masked_fragment("".join(_masked_literals(line, keep_lines) or line for line in lines_of(text)))
    return _PART.sub(_mask_part, safe)


def _masked_body(cell: re.Match[str], keep_lines: bool) -> str:
    """Mask what follows the first line of a cell magic."""
    if cell["name"] in _SHELLS:
        return masked_shell(cell["body"])
    if cell["name"] in ("writefile", "file") and ".py" not in cell["arguments"]:
        return masked_shell(masked_settings(cell["body"]))
    return masked_code(cell["body"], keep_lines=keep_lines)


def _mask_part(part: re.Match[str]) -> str:
    """Mask what is inside a magic, a comment or a string."""
    if not may_have_secret(part[0]):
        return part[0]
    if magic := part["magic"]:
        timed = _TIMED.match(magic)
        return part["lead"] + (timed[0] + masked_code(magic[timed.end() :]) if timed else masked_shell(magic))
    if comment := part["comment"]:
        is_magic = comment.lstrip("# ").startswith(("%", "!"))  # as jupytext writes it
        return masked_shell(comment) if is_magic else masked_text(masked_fragment(comment))
    prefix = part["prefix"] or ""
    pieces = _FIELD.split(part["body"]) if "f" in prefix.lower() else [part["body"]]
    pieces[::2] = map(masked_text, pieces[::2])
    return prefix + part["quote"] + "".join(pieces) + part["quote"]


def _as_python(part: re.Match[str]) -> str:
    """Translate a magic into an expression of the same length, so that all positions stay valid."""
    if not part["magic"]:
        return part[0]
    return part["lead"] + "_" + re.sub(r"[^\r\n]", " ", part["magic"][1:])


def _masked_literals(text: str, keep_lines: bool) -> str | None:
    """Return code with a mask for each literal that is a secret as a whole; None if it does not parse."""
    python = _PART.sub(_as_python, text)
    for head in ("", "if True:\n"):  # a block of a script may be indented
        if (tree := tree_or_none(head + python)) is not None:
            break
    else:
        return None
    lines = lines_of(head + python)
    starts = list(accumulate(map(len, lines), initial=-len(head)))

    def position(number: int, column: int) -> int:  # the tree's columns count bytes
        return starts[number - 1] + len(lines[number - 1].encode()[:column].decode())

    masks = _masks_in(tree)
    for node in sorted(masks, key=lambda node: (node.lineno, node.col_offset), reverse=True):
        last = node.end_lineno or node.lineno
        breaks = "\n" * (last - node.lineno) if keep_lines else ""
        before = text[: position(node.lineno, node.col_offset)]
        text = before + masks[node] + breaks + text[position(last, node.end_col_offset or 0) :]
    return text


def _masks_in(tree: ast.AST) -> dict[ast.expr, str]:
    """Return the new text of each literal that is a secret by its name or its look, except for those in f-strings."""
    masks: dict[ast.expr, str] = {}
    for node in ast.walk(tree):
        masks.update(_masks_in_magic(node))
        for name, value in _named_values(node):
            masks.update((literal, f'"{HIDDEN}"') for literal in _secret_literals(name, value))
    f_strings = (node for node in ast.walk(tree) if isinstance(node, ast.JoinedStr))
    inner = {part for node in f_strings for value in node.values for part in ast.walk(value)}
    return {node: mask for node, mask in masks.items() if node not in inner}


def _masks_in_magic(node: ast.AST) -> Iterator[tuple[ast.expr, str]]:
    """Mask a shell command, or a magic as IPython translates it: `get_ipython().run_line_magic("env", "…")`."""
    match node:
        case ast.Call(ast.Attribute(attr="run_line_magic"), [ast.Constant(str(name)), ast.Constant(str(code)) as last]):
            head = f"%{name} "
        case ast.Call(
            ast.Attribute(attr="run_cell_magic"), [ast.Constant(str(name)), _, ast.Constant(str(code)) as last]
        ):
            head = f"%%{name}\n"
        case ast.Call(ast.Attribute(attr="system" | "getoutput"), [ast.Constant(str(code)) as last]):
            head = "%%sh\n"
        case _:
            return
    safe = masked_code(head + code).removeprefix(head)
    if safe != code:
        yield last, repr(safe)


def _secret_literals(name: str, value: ast.AST | None) -> Iterator[ast.expr]:
    """Yield the literals that an expression may evaluate to, or is a list of, if they are secrets under this name."""
    parts: list[ast.expr] = []
    match value:
        case ast.Constant(str(text) | bytes(text)) if text and _is_all_secret(name, _as_text(text)):
            yield value
        case ast.JoinedStr([ast.Constant(str(text))]) if is_named_secret(name, text):
            yield value
        case ast.BoolOp(values=values):  # `os.getenv("TOKEN") or "…"`
            parts = values
        case ast.BinOp(ast.Constant(str(scheme)), ast.Add(), right) if scheme.endswith(" "):  # `"Token " + "…"`
            parts = [right]
        case ast.IfExp(body=body, orelse=other):
            parts = [body, other]
        case ast.Tuple(items) | ast.List(items) if name != "token":  # `auth=("ada", "…")`, but no list of words
            parts = items
    for part in parts:
        yield from _secret_literals(name, part)


def _named_values(node: ast.AST) -> Iterator[tuple[str, ast.AST | None]]:
    """Yield (name, expression) wherever code names a value: assignments, keywords, dict items and defaults.

    Each constant is also yielded with the name "", because its value alone may look like a secret."""
    match node:
        case ast.Assign(targets=targets, value=value):
            for target in targets:
                yield from _assigned(target, value)
        case ast.AnnAssign(target=target, value=value) | ast.NamedExpr(target=target, value=value):
            yield from _assigned(target, value)
        case ast.keyword(arg=str(name), value=value):  # `connect(token=…)`
            yield name, value
        case ast.Dict(keys=keys, values=values):
            for key, item in zip(keys, values, strict=True):
                yield str(getattr(key, "value", "")), item  # "token" in `{"token": …}`
        case ast.arguments():  # `def connect(token=…)`
            yield from written_defaults(node).items()
        case ast.Call(func=ast.Attribute(attr=function) | ast.Name(function)):
            yield from _named_arguments(function, node)
        case ast.Tuple([ast.Constant(str(name)), ast.Constant(str(text)) as value]) if _MIXED.fullmatch(text):
            yield name, value  # `("password", "…")`, but no pair of column names
        case ast.Constant():
            yield "", node


def _assigned(target: ast.expr, value: ast.expr | None) -> Iterator[tuple[str, ast.AST | None]]:
    match target, value:
        case ast.Tuple(targets), ast.Tuple(values):  # `user, password = "ada", "…"`
            for pair in zip(targets, values, strict=False):
                yield from _assigned(*pair)
        case ast.Subscript(slice=key), _:  # "token" in `env["token"] = …`
            yield ast.unparse(key).strip("'"), value
        case ((ast.Name(name) | ast.Attribute(attr=name)), _):
            yield name, value


def _named_arguments(function: str, call: ast.Call) -> Iterator[tuple[str, ast.AST | None]]:
    """Yields the arguments of a call that may be secrets, each with the name by which to judge it."""
    match call.args:
        case [_, password] if _LOGIN.fullmatch(function):
            yield "password", password
        case [value] if function in ("SecretStr", "AzureKeyCredential"):
            yield "secret", value
        case [ast.Constant(str(name)), value] if _SETTER.fullmatch(function):  # `os.putenv("TOKEN", …)`
            yield name, value
        case [ast.Constant(str(name)), *_]:  # `add_argument("--token", default=…)`
            yield from ((name, keyword.value) for keyword in call.keywords if keyword.arg == "default")
