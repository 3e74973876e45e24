"""`NodeSource`: the text of a node's function and of all that it reaches, as the journal keeps it.

The text is split into a `Definition` for each global name. Its "place" is its module and its name.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Literal, NamedTuple

DefinitionKind = Literal["import", "constant", "function", "class", "module", "proposed", "data", "unknown", "withheld"]
GlobalName = tuple[str, str]
"""A module and a name in it."""

_SHORT_KINDS = ("import", "constant", "data", "unknown", "withheld")  #: written without blank lines between


class Definition(NamedTuple):
    """Python statements that bind one name of a module.

    Attributes:
        module: The module. Names of a closure that clash with others get a module of their own, such as "main_2".
        name: The name. It is dotted for `import a.b`, and empty for a whole module.
        kind: A "constant" is written by value; a "function" or "class" as the user wrote it, without `@node`. A
            "module" is a file that a function imports in its body. "proposed" is the whole text of `Run.rewrite`. The
            text of "data" and of "unknown" code binds the name to `...`, and describes the value in a comment. So
            does that of a name which a study has "withheld"; `lacks` then names the node that it belongs to.
        text: The statements, without a line end after the last.
        uses: The definitions that it needs.
        lacks: What the text leaves out, such as "a secret"; empty if it is complete.
        origin: For an import from one of the user's own modules: that module, and the name in it or "".
    """

    module: str
    name: str
    kind: DefinitionKind
    text: str
    uses: tuple[GlobalName, ...] = ()
    lacks: str = ""
    origin: GlobalName | None = None

    @property
    def place(self) -> GlobalName:
        return self.module, self.name


class NodeSource(NamedTuple):
    """The code of a node.

    Attributes:
        module: The module of its function; "__main__" for a notebook or a script.
        call: The expression for its function in that module, usually a name.
        definitions: All that its functions reach, each after what it needs. Proposed text is a parameter of the node,
            and `text_nodes.full_source` adds it.
        options: The expressions for options that are code, such as `when`, by name.
        uses: The definitions that `options` and the classes of its parameters need.
    """

    module: str
    call: str
    definitions: tuple[Definition, ...] = ()
    options: tuple[tuple[str, str], ...] = ()
    uses: tuple[GlobalName, ...] = ()


def import_of(module: str, name: str, origin: GlobalName) -> Definition:
    """Return the import that binds `name` in `module`. `origin` is a module and its member, or "" for all of it."""
    from_module, member = origin
    text = f"from {from_module} import {member}" if member else f"import {from_module}"
    alias = "" if name == (member or from_module) else f" as {name}"
    return Definition(module, name, "import", text + alias, uses=(origin,) if member else (), origin=origin)


def needed(places: Iterable[GlobalName], known: Mapping[GlobalName, Definition]) -> list[Definition]:
    """Return the known definitions at some places and all that they need, each after what it needs."""
    ordered: list[Definition] = []
    seen: set[GlobalName] = set()
    # Each place is on the stack twice: first to push what it needs, and then, marked as ready, to be listed.
    stack = [(place, False) for place in reversed(list(places))]
    while stack:
        place, is_ready = stack.pop()
        if is_ready:
            ordered.append(known[place])
        elif place in known and place not in seen:
            seen.add(place)
            stack += [(place, True), *((used, False) for used in reversed(known[place].uses))]
    return ordered


def file_text(definitions: Iterable[Definition]) -> str:
    """Return definitions of one module as its text: the imports of packages first, then the rest in order."""
    listed = list(definitions)
    imports = {part.text for part in listed if part.kind == "import" and part.origin is None}
    blocks = ["\n".join(sorted(imports, key=lambda line: (line.startswith("from"), line)))]
    previous_is_short = False
    for part in listed:
        if part.text in imports:
            continue
        if previous_is_short and part.kind in _SHORT_KINDS:
            blocks[-1] += f"\n{part.text}"
        else:
            blocks.append(part.text)
        previous_is_short = part.kind in _SHORT_KINDS
    return "\n\n\n".join(filter(None, blocks))


class SourceTable:
    """The sources of the nodes in one record of the journal, each definition once."""

    def __init__(self) -> None:
        self._sources: dict[NodeSource, int] = {}

    def index(self, source: NodeSource) -> int:
        """Add a source, and return its number."""
        return self._sources.setdefault(source, len(self._sources))

    def to_data(self) -> dict[str, Any]:
        """Return the field "sources" for the record, in which sources refer to definitions by number; {} if empty."""
        numbers: dict[Definition, int] = {}
        rows = []
        for source in self._sources:
            own_numbers = [numbers.setdefault(definition, len(numbers)) for definition in source.definitions]
            rows.append([source.module, source.call, own_numbers, source.options, source.uses])
        return {"sources": {"definitions": list(map(list, numbers)), "nodes": rows}} if rows else {}


def sources_in(data: Mapping[str, Any]) -> Sequence[NodeSource]:
    """Return the sources that a `SourceTable` has added to a record."""
    if "sources" not in data:
        return ()
    known = [_definition_from_row(*row) for row in data["sources"]["definitions"]]
    return [
        NodeSource(str(module), str(call), tuple([known[number] for number in numbers]), _pairs(options), _pairs(uses))
        for module, call, numbers, options, uses in data["sources"]["nodes"]
    ]


def _definition_from_row(
    module: str, name: str, kind: Any, text: str, uses: Any, lacks: str, origin: Any
) -> Definition:
    text = sys.intern(text)  # saves memory, since most versions of a run repeat most texts
    return Definition(str(module), str(name), kind, text, _pairs(uses), str(lacks), origin and _pairs([origin])[0])


def _pairs(data: Iterable[Sequence[str]]) -> tuple[tuple[str, str], ...]:
    return tuple([(str(first), str(second)) for first, second in data])
