"""`NodeSource`: the text of a node's function and of the helpers, constants and imports that it uses.

The text is split into a `Definition` for each global name. Its "place" is its module and its name, and its `uses` are
the places that its text refers to. The journal, a run's log of JSON records, keeps these texts.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Literal, NamedTuple

from hexdag_lab.core.dag.structure.levels import post_order

DefinitionKind = Literal["import", "constant", "function", "class", "module", "proposed", "data", "unknown", "withheld"]
GlobalName = tuple[str, str]
"""A module and a name in it."""

MARK_SIZE = 8  #: bytes of the digests in a `ToolMark`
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


class HeldValue(NamedTuple):
    """A value that the definition `owner` holds under a name, and that no statement assigns. See `held_values`."""

    owner: str
    name: str
    text: str


class ToolMark(NamedTuple):
    """Short digests of a marked tool. They only tell what a change does to it, and are in no other digest.

    Attributes:
        rule: Of its `approve=`, with all that this uses; empty if it has none.
        code: Of its function, with all that this uses; empty if it is read-only.
        reads: The names of the variables and attributes that `approve=` uses.
    """

    name: str
    rule: str = ""
    code: str = ""
    reads: tuple[str, ...] = ()


class NodeSource(NamedTuple):
    """The code of a node.

    Attributes:
        module: The module of its function; "__main__" for a notebook or a script.
        call: The expression for its function in that module, usually a name.
        definitions: All that its functions reach, each after what it needs. Proposed text is a parameter of the node,
            and `text_nodes.full_source` adds it.
        options: The expressions for options that are code, such as `when`, by name.
        uses: The definitions that `options` and the classes of its parameters need.
        held: The values that its definitions hold but do not show. Only diffs use them.
        tools: The marked tools that its functions reached when it was shipped. Earlier releases stored none.
        set_by_main: The variables of other modules that the notebook or script has assigned or changed. For diffs.
        by_statements: The same source with a framework's agents and tools as the statements that made them; None if it
            has none, or is from an earlier release. Only diffs and exports use it, so that all comparisons with stored
            `definitions` still hold. Code that edits `definitions` has to edit or drop it.
    """

    module: str
    call: str
    definitions: tuple[Definition, ...] = ()
    options: tuple[tuple[str, str], ...] = ()
    uses: tuple[GlobalName, ...] = ()
    held: tuple[HeldValue, ...] = ()
    tools: tuple[ToolMark, ...] = ()
    set_by_main: tuple[GlobalName, ...] = ()
    by_statements: NodeSource | None = None


def import_of(module: str, name: str, origin: GlobalName) -> Definition:
    """Return the import that binds `name` in `module`. `origin` is a module and its member, or "" for all of it."""
    from_module, member = origin
    text = f"from {from_module} import {member}" if member else f"import {from_module}"
    alias = "" if name == (member or from_module) else f" as {name}"
    return Definition(module, name, "import", text + alias, uses=(origin,) if member else (), origin=origin)


def needed(places: Iterable[GlobalName], known: Mapping[GlobalName, Definition]) -> list[Definition]:
    """Return the definitions at some places and all that they use, each after what it uses.

    Places that are not in `known` are skipped."""
    ordered = post_order(places, lambda place: known[place].uses if place in known else ())
    return [known[place] for place in ordered if place in known]


def file_text(definitions: Iterable[Definition]) -> str:
    """Return the definitions of one module as its text: the imports of libraries first, then the rest in order.

    Two blank lines separate them, except between short ones, such as constants."""
    definitions = list(definitions)
    # Only an import from the user's own modules has an origin.
    library_imports = {part.text for part in definitions if part.kind == "import" and part.origin is None}
    import_lines = sorted(library_imports, key=lambda line: (line.startswith("from"), line))  # `import …` first
    blocks = ["\n".join(import_lines)]
    previous_is_short = False
    for definition in definitions:
        if definition.text in library_imports:
            continue
        is_short = definition.kind in _SHORT_KINDS
        if is_short and previous_is_short:
            blocks[-1] += f"\n{definition.text}"
        else:
            blocks.append(definition.text)
        previous_is_short = is_short
    return "\n\n\n".join(block for block in blocks if block)


class SourceTable:
    """The sources of the nodes in one record of the journal, each definition once."""

    def __init__(self) -> None:
        self._sources: dict[NodeSource, int] = {}

    def index(self, source: NodeSource) -> int:
        """Add a source, and return its number."""
        if source.by_statements is not None:  # it comes first, so that a reader has it already
            self.index(source.by_statements)
        return self._sources.setdefault(source, len(self._sources))

    def to_data(self) -> dict[str, Any]:
        """Return the sources as a field for a JSON record; {} if there are none.

        The field is {"sources": {"definitions": […], "nodes": […]}}. A node lists its definitions by their index."""
        if not self._sources:
            return {}
        index_of: dict[Definition, int] = {}
        node_rows = []
        for source in self._sources:
            indexes = [index_of.setdefault(definition, len(index_of)) for definition in source.definitions]
            row: list[Any] = [source.module, source.call, indexes, source.options, source.uses]
            has_last_columns = source.set_by_main or source.by_statements
            if source.held or source.tools or has_last_columns:  # last, since stores before format 21 have neither
                row += [list(map(list, source.held)), list(map(list, source.tools))]
            if has_last_columns:  # since format 22
                row.append(source.set_by_main)
            if source.by_statements:
                row.append(self._sources[source.by_statements])
            node_rows.append(row)
        definition_rows = [list(definition) for definition in index_of]
        return {"sources": {"definitions": definition_rows, "nodes": node_rows}}


def sources_in(data: Mapping[str, Any]) -> Sequence[NodeSource]:
    """Return the sources in a record of the journal. This is the reverse of `SourceTable.to_data`."""
    if "sources" not in data:
        return ()
    definitions = [_definition_from_row(*row) for row in data["sources"]["definitions"]]
    sources: list[NodeSource] = []
    for row in data["sources"]["nodes"]:
        sources.append(_source_from_row(row, definitions, sources))
    return sources


def _source_from_row(
    row: Sequence[Any], definitions: Sequence[Definition], earlier: Sequence[NodeSource]
) -> NodeSource:
    """Decodes a stored `NodeSource`, whose row refers to the shared `definitions` and `earlier` sources by index."""
    module, call, indexes, options, uses, *more = row
    padded: list[Any] = [*more, (), (), ()]  # earlier formats lack the last columns
    held, tools, set_by_main, *_ = padded
    by_statements = [earlier[index] for index in more[3:4]]
    return NodeSource(
        module=str(module),
        call=str(call),
        definitions=tuple([definitions[index] for index in indexes]),
        options=_pairs(options),
        uses=_pairs(uses),
        held=tuple(HeldValue(*map(str, value)) for value in held),
        tools=tuple(ToolMark(str(name), str(rule), str(code), tuple(reads)) for name, rule, code, reads in tools),
        set_by_main=_pairs(set_by_main),
        by_statements=next(iter(by_statements), None),
    )


def _definition_from_row(
    module: str, name: str, kind: Any, text: str, uses: Any, lacks: str, origin: Any
) -> Definition:
    text = sys.intern(text)  # saves memory, since most versions of a run repeat most texts
    if origin:  # JSON has made a list of it
        from_module, member = origin
        origin = (str(from_module), str(member))
    return Definition(str(module), str(name), kind, text, uses=_pairs(uses), lacks=str(lacks), origin=origin)


def _pairs(data: Iterable[Sequence[str]]) -> tuple[tuple[str, str], ...]:
    return tuple([(str(first), str(second)) for first, second in data])
