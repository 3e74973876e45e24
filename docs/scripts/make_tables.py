"""Writes the tables that pages share with the code (states, errors, commands, HTTP routes), so that they cannot differ.

    python docs/scripts/make_tables.py            print them
    python docs/scripts/make_tables.py --write    put them between the marks in their pages

A test holds the pages to what is printed here. Tables that only the built site has: `docs/scripts/code_tables.py`.
"""

from __future__ import annotations

import inspect
import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from enum import StrEnum
from pathlib import Path

from hexdag_lab.cli.overview import TASKS
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.proposals.proposal import MEANING, TRANSITIONS
from hexdag_lab.core.runs.run import NODE_TRANSITIONS, PASSED, RUN_TRANSITIONS, SETTLED, STARTED
from hexdag_lab.views.web import api

DOCS = Path(__file__).parents[1]
BEGIN, END = "<!-- tables:begin -->", "<!-- tables:end -->"


def states() -> str:
    """What proposals, nodes and runs can be, and what may follow."""
    node_facts = {
        state: "; ".join(
            text
            for text, states in (
                ("settled", SETTLED),
                ("started", STARTED),
                ("downstream nodes may run", PASSED),
            )
            if state in states
        )
        for state in NODE_TRANSITIONS
    }
    parts = [
        "### A proposal",
        table(("state", "meaning", "may become"), TRANSITIONS, MEANING),
        "### A node in a run",
        table(("state", "properties", "may become"), NODE_TRANSITIONS, node_facts),
        "### A run",
        diagram(RUN_TRANSITIONS),
    ]
    return "\n\n".join(parts)


def table[State: StrEnum](
    head: tuple[str, ...], transitions: Mapping[State, frozenset[State]], facts: Mapping[State, str]
) -> str:
    """One row for each state, in the order of the code."""
    lines = [_row(head), _row("---" for _ in head)]
    for state, following in transitions.items():
        lines.append(_row((state, facts[state], ", ".join(sorted(following)))))
    return "\n".join(lines)


def diagram[State: StrEnum](transitions: Mapping[State, frozenset[State]]) -> str:
    """The transitions as a Mermaid diagram, which forges draw."""
    ends = sorted(state for state, following in transitions.items() if not following)
    lines = [f"    {state} --> {after}" for state, following in transitions.items() for after in sorted(following)]
    lines += [f"    {state} --> [*]" for state in ends]
    return "\n".join(["```mermaid", "stateDiagram-v2", "    direction LR", *lines, "```"])


def errors() -> str:
    """The public errors, each with its fix, as their docstrings have it."""
    lines = [_row(("error", "base", "meaning", "fix")), _row(["---"] * 4)]
    for kind in _below(HexdagError):
        means, fix = (" ".join(part.split()) for part in inspect.cleandoc(kind.__doc__ or "").split("\n\n")[:2])
        bases = ", ".join(f"`{base.__name__}`" for base in kind.__bases__)
        lines.append(_row((f"`{kind.__name__}`", bases, means, fix)))
    return "\n".join(lines)


def _below(kind: type[HexdagError]) -> Iterator[type[HexdagError]]:
    """The errors of a kind that are defined beside it, each followed by its own kinds."""
    for found in kind.__subclasses__():
        if found.__module__ == HexdagError.__module__ and found.__bases__[0] is kind:
            yield found
            yield from _below(found)


def routes() -> str:
    """The HTTP routes, as the docstrings of their handlers have them."""
    lines = [_row(("request", "does", "takes", "gives")), _row(["---"] * 4)]
    for path, handler, _ in api.routes(None, {}):
        for method in ("get", "post"):
            if method in vars(handler):
                does, _, fields = inspect.cleandoc(vars(handler)[method].__doc__).partition("\n\n")
                given = dict(re.findall(r"(?m)^(takes|gives) +(.+)$", fields))
                request = f"`{method.upper()} {path}`"
                lines.append(_row((request, " ".join(does.split()), given.get("takes", ""), given["gives"])))
    return "\n".join(lines)


def commands() -> str:
    """The commands, grouped as in `hexdag-lab --help --all`."""
    rows = [_row(("task", "commands")), _row(["---"] * 2)]
    for task, names in TASKS.items():
        rows.append(_row((task, " ".join(f"`{name}`" for name in names.split()))))
    return "\n".join(rows)


#: the pages that have tables between marks
PAGES = {"architecture.md": states, "cli.md": commands, "errors.md": errors, "http.md": routes}


def _row(cells: Iterable[str]) -> str:
    return f"| {' | '.join(cells)} |"


def section(page: str) -> str:
    """What stands between the marks of a page."""
    return page.partition(BEGIN)[2].partition(END)[0].strip()


def written(page: str, tables: str) -> str:
    """The page with other tables between its marks."""
    before, begin, rest = page.partition(BEGIN)
    _, end, after = rest.partition(END)
    if not begin or not end:
        raise SystemExit(f"a page has no {BEGIN} … {END}")
    return f"{before}{BEGIN}\n\n{tables}\n\n{END}{after}"


if __name__ == "__main__":
    for name, tables in PAGES.items():
        if "--write" in sys.argv[1:]:
            (DOCS / name).write_text(written((DOCS / name).read_text("utf-8"), tables()), "utf-8")
        else:
            print(tables(), end="\n\n")
