"""The directives `events`, `refusals` and `returned`: parts of the reference that are read from the code.

Events are the classes of `hexdag_lab/core/machine/events.py`. Refusals are found in the sources, wherever one is made,
with its rule, its message and its fix; "…" stands for what is filled in.
"""

from __future__ import annotations

import ast
import importlib
import inspect
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import fields
from functools import cache
from operator import itemgetter
from pathlib import Path
from typing import NamedTuple

from docutils import nodes
from sphinx import addnodes
from sphinx.application import Sphinx
from sphinx.util.docutils import SphinxDirective

import hexdag_lab
from hexdag_lab.core.base.errors import REFUSALS
from hexdag_lab.core.machine import events

#: the dotted name of each source file, of the workbench and of the judge
MODULES = {
    file: ".".join(file.relative_to(Path(folder).parent).with_suffix("").parts)
    for folder in hexdag_lab.__path__
    for file in Path(folder).rglob("*.py")
}
BAR = r"\|"  #: a bar that does not end a cell


def table(head: tuple[str, ...], rows: list[tuple[str, ...]]) -> str:
    """A table in Markdown."""
    lines = [head, ("---",) * len(head), *rows]
    return "\n".join(f"| {' | '.join(cell.replace('|', BAR) for cell in line)} |" for line in lines)


# -- events


def kinds() -> Iterator[type[events.Event]]:
    """The classes of all events, in the order in which they are defined; those of other modules come last."""
    found = [kind for kind in vars(events).values() if inspect.isclass(kind) and issubclass(kind, events.Event)]
    named = (kind for kind in found if not kind.__name__.startswith("_"))
    yield from sorted(named, key=lambda kind: kind.__module__ != events.__name__)


def event_table() -> str:
    """One row for each event."""
    common = {field.name for field in fields(events.Event)}
    rows = []
    for kind in kinds():
        if kind is events.Event:
            continue
        said, _, attributes = inspect.cleandoc(kind.__doc__ or "").partition("\nAttributes:")
        notes = re.sub(r"(?m)^    (\w+):", r"<br>`\1`:", attributes)
        inside = " *internal*" if issubclass(kind, events.UNHOOKED) else ""
        typed = [f"`{field.name}: {field.type}`" for field in fields(kind) if field.name not in common]
        rows.append((f"`{kind.__name__}`", " ".join((said + inside + notes).split()), "<br>".join(typed)))
    return table(("kind", "what it says", "fields"), rows)


# -- refusals


class Refusal(NamedTuple):
    """A place in the code that refuses something: the error that people get, its rule, its message and its fix."""

    rule: str
    error: str
    message: str
    fix: str


def refusals(source: str) -> Iterator[Refusal]:
    """What a module refuses. A text that is put together elsewhere is found if it has a name in the same module."""
    tree = ast.parse(source)
    named: dict[str, list[tuple[int, ast.expr]]] = defaultdict(list)
    for found in ast.walk(tree):
        if isinstance(found, ast.Assign) and isinstance(found.targets[0], ast.Name):
            named[found.targets[0].id].append((found.lineno, found.value))
        elif isinstance(found, ast.NamedExpr):
            named[found.target.id].append((found.lineno, found.value))

    def text(part: ast.expr | None, line: int) -> str:
        match part:
            case ast.Constant(value=str(value)):
                return value
            case ast.JoinedStr(values=values):
                return "".join(text(value, line) for value in values)
            case ast.BinOp(left=left, op=ast.Add(), right=right):
                return text(left, line) + text(right, line)
            case ast.IfExp(body=body, orelse=orelse):
                return f"{text(body, line)} / {text(orelse, line)}"
            case ast.Name(id=name) if before := [(at, value) for at, value in named[name] if at < line]:
                return text(max(before, key=itemgetter(0))[1], line)
        return "…" if part is not None else ""

    for call in ast.walk(tree):
        if isinstance(call, ast.Call) and isinstance(call.func, ast.Name) and call.func.id in REFUSALS and call.args:
            given = {word.arg: word.value for word in call.keywords}
            rule, fix = (text(given.get(word), call.lineno) for word in ("rule", "fix"))
            yield Refusal(rule, call.func.id, text(call.args[0], call.lineno), fix)


def refusal_table() -> str:
    """One row for each refusal that has a rule, in the order of the rules."""
    found = sorted({one for file in MODULES for one in refusals(file.read_text("utf-8")) if one.rule.strip("…")})
    rows = [(f"`{one.rule}`", f"`{one.error}`", one.message, one.fix) for one in found]
    return table(("rule", "error", "message", "fix"), rows)


# -- classes that users get, but never import


@cache
def homes() -> dict[str, str]:
    """The module of each class of the package, by its name. Protocols and widgets are never returned."""
    modules = {}
    for file in sorted(MODULES, key=lambda file: "publish" in file.parts):  # users get these
        if "widgets" in (file.parent.name, file.stem):
            continue
        names = re.findall(r"(?m)^class (\w+)\b(?!\(Protocol)", file.read_text("utf-8"))
        modules |= dict.fromkeys(names, MODULES[file])
    return modules


def class_named(name: str) -> type:
    """Return the package's class of this name."""
    kind: type = getattr(importlib.import_module(homes()[name]), name)
    return kind


class Returned(SphinxDirective):
    """Classes by their bare names, with inherited members. Their modules are internal, and are not shown."""

    required_arguments = 1
    final_argument_whitespace = True

    def run(self) -> list[nodes.Node]:
        lines = ["```{eval-rst}"]
        for name in self.arguments[0].split():
            lines.append(f".. autoclass:: {homes()[name]}.{name}")
            lines += ["   :inherited-members: tuple, Mapping, Sequence, str", ""]
        entries = self.parse_text_to_nodes("\n".join([*lines, "```"]))
        for entry in entries:
            for module in list(entry.findall(addnodes.desc_addname)):
                module.parent.remove(module)
        return entries


class Events(SphinxDirective):
    """The table of events; its page is read again when one of them changes."""

    def run(self) -> list[nodes.Node]:
        self.env.note_dependency(events.__file__)
        return self.parse_text_to_nodes(event_table())


class Refusals(SphinxDirective):
    """The table of refusals; its page is read again in each build, since any module may refuse something."""

    def run(self) -> list[nodes.Node]:
        self.env.note_reread()
        return self.parse_text_to_nodes(refusal_table())


def setup(app: Sphinx) -> dict[str, bool]:
    app.add_directive("events", Events)
    app.add_directive("refusals", Refusals)
    app.add_directive("returned", Returned)
    return {"parallel_read_safe": True, "parallel_write_safe": True}
