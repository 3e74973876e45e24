"""The unified diff of nodes: their code with all that it reaches, their parameters, options and edges.

A `part` is a `Definition`: the statements that bind one name. Its "place" is its module and that name. Earlier releases
stored less of a node's source, or none. A note then stands in for what is missing.
"""

from __future__ import annotations

import ast
from collections.abc import Callable, Container, Iterable
from difflib import unified_diff
from functools import cache, lru_cache, partial
from itertools import chain
from typing import Any, NamedTuple

from ....base.safe_text import python_lines, visible
from ....base.wording import natural
from ...cells import cells_in
from ...cells import place as cell_place
from ...changeset import Changeset
from ...code_change import changed_names
from ...dag import Dag
from ...node import REPLACED, NodeSpec
from ...structure.entry import Entry
from ...wiring import MANY, Wire
from ..secrets import masked, masked_code
from ..source.capture import SECRET, source_of_node
from ..source.definitions import Definition, GlobalName, NodeSource, file_text
from ..source.literals import Literals, node_call
from ..source.text_nodes import distinct_sources, full_source, is_text, own_data, undecorated
from ..syntax import body_of
from .hidden import HIDDEN, NOTHING_HIDDEN, Hidden

FunctionText = Callable[[NodeSpec], str]
"""Returns the text of the function of a node that was stored without a source; empty if there is none."""

NO_SOURCE = "# The code of this node was stored without its text."
ONLY_FUNCTION = "# An earlier release stored only this function, without its helpers, constants and imports."


_NODE_MODULE = ""  #: stands for the module of a node's function, so that moving it to another one is no difference


class TextDiff(NamedTuple):
    """A unified diff. Its lines are separated by newlines only, and invisible characters are written out.

    Attributes:
        text: The diff; empty if there is no difference.
        unseen: A sentence for each piece of new code, and each value, that the text cannot show.
    """

    text: str = ""
    unseen: tuple[str, ...] = ()


class Differ:
    """Compares nodes, and collects the diff. A definition that several nodes share is shown once.

    Args:
        labels: The names of the old and the new side, such as "v1" and "v2".
        is_owners: Whether the owner has given a parameter its value, which is then masked if it is a secret.
        earlier: Finds the functions of nodes that earlier releases have stored.
        by_owner: Whether the change is the owner's. Somebody else could hide code in a text that is masked.
        hidden: What the reader may not see. The diff only says that such a node differs.
    """

    def __init__(
        self,
        labels: tuple[str, str],
        is_owners: Callable[[str, Any], bool],
        earlier: FunctionText | None = None,
        *,
        by_owner: bool = True,
        hidden: Hidden = NOTHING_HIDDEN,
    ) -> None:
        self._old_label, self._new_label = labels
        self._is_owners, self._earlier, self._by_owner, self._hidden = is_owners, earlier, by_owner, hidden
        self._shown: set[tuple[str | None, str | None]] = set()
        self._sections: list[str] = []
        self._still_used: Callable[[], Container[str]] = frozenset
        self.unseen: list[str] = []

    def result(self) -> TextDiff:
        return TextDiff("".join(self._sections), tuple(dict.fromkeys(self.unseen)))

    def section(self, name: str, old: str, new: str, *, whole: bool = True) -> None:
        """Add the diff of two texts under a name, if they differ.

        An empty side is shown as a file that does not exist, unless the texts are only excerpts: `whole=False`."""
        if old != new:
            old_name = "/dev/null" if whole and not old else f"{self._old_label}/{name}"
            new_name = "/dev/null" if whole and not new else f"{self._new_label}/{name}"
            self._sections.append(_unified(old, new, old_name, new_name))

    def graph(self, dag: Dag, change: Changeset) -> None:
        """Add the diffs of all nodes that a change adds, removes, changes or rewires."""
        unchanged = (entry.spec for name, entry in dag.entries.items() if name not in change.nodes)
        new_specs = (node.new for node in change.nodes.values() if node.new is not None)
        self._still_used = cache(partial(_definition_texts, chain(unchanged, new_specs)))
        changed_wires: dict[str, dict[str, Wire | None]] = {}  # by downstream and upstream node; None if it is removed
        for (up, down), edge in change.edges.items():
            changed_wires.setdefault(down, {})[up] = edge.new
        for name in sorted({*change.nodes, *changed_wires}, key=natural):
            old = dag.entries.get(name)
            spec = change.nodes[name].new if name in change.nodes else old and old.spec
            old_wires = {wire.up: wire for wire in old.wires} if old else {}
            wires = old_wires | changed_wires.get(name, {})
            new = None if spec is None else Entry(spec, tuple(sorted(filter(None, wires.values()))))
            if any(self._hidden.covers(entry.spec) for entry in (old, new) if entry is not None):
                self.section(name, "", f"# This change is {HIDDEN}.", whole=False)
            elif old and new and cells_in(old.spec) and cells_in(new.spec):
                self._cells(old.spec, new.spec)
            else:
                self._node(name, old, new)

    def _cells(self, old: NodeSpec, new: NodeSpec) -> None:
        """Add the diff of each cell of a notebook or script.

        Secrets are only masked in the lines that the old cell has, since a mask in a new line could hide code."""
        file, old_cells = new.params["file"], cells_in(old)
        for number, new_cell in cells_in(new).items():
            old_cell = old_cells.get(number, "")
            masked_lines = dict(zip(_lines(old_cell), _lines(masked_code(old_cell)), strict=False))
            before, after = _with_lines_replaced(old_cell, masked_lines), _with_lines_replaced(new_cell, masked_lines)
            self.section(f"{file}, {cell_place(file, number)}", before, after, whole=False)

    def _visible_source(self, spec: NodeSpec) -> NodeSource:
        source = source_or_note(spec, self._earlier)
        return source._replace(definitions=tuple(self._hidden.definitions(source.definitions)))

    def _sources(self, old: Entry | None, new: Entry | None) -> tuple[NodeSource | None, NodeSource | None]:
        """Return the sources of a node before and after a change; None for a side on which it does not exist."""
        if old is None or new is None:
            return old and self._visible_source(old.spec), new and self._visible_source(new.spec)
        before, after = self._visible_source(old.spec), self._visible_source(new.spec)
        if old.spec.code.digest == new.spec.code.digest and not is_text(new.spec):
            # The code is the same, so a side that was stored without its source must not show as a difference.
            return (before, after) if old.spec.source and new.spec.source else (after, after)
        if _note(before, NO_SOURCE) in before.definitions and is_text(new.spec) and new.spec.params.get(REPLACED):
            # The old function was not stored, but the proposed text carries a copy of it.
            return source_or_note(old.spec, lambda _: new.spec.params[REPLACED]), after
        return before, after

    def _node(self, name: str, old: Entry | None, new: Entry | None) -> None:
        """Add the diff of a node, and of the other modules that it reaches."""
        old_source, new_source = self._sources(old, new)
        before, after = _by_place(old_source), _by_place(new_source)
        old_call, new_call = self._call(old, old_source, previous=None), self._call(new, new_source, previous=old)
        changed = changed_names(old.spec.code, new.spec.code) if old and new else ()
        if old and new and (note := _unexplained(old.spec, new.spec, before == after, changed)):
            new_call = f"{note}\n{new_call}"

        after = {place: _marked(part, before.get(place), changed) for place, part in after.items()}
        for place in before.keys() - after.keys():  # a helper is not shown as deleted while another node uses it
            if old_source and before[place].name != old_source.call and before[place].text in self._still_used():
                del before[place]
        self._drop_shown(before, after)
        self._note_unseen(name, [part for place, part in after.items() if part != before.get(place)])

        self.section(name, _module_text(before, _NODE_MODULE, old_call), _module_text(after, _NODE_MODULE, new_call))
        for module in sorted({module for module, _ in (*before, *after)} - {_NODE_MODULE}):
            path = f"{module.replace('.', '/')}.py"
            self.section(path, _module_text(before, module), _module_text(after, module), whole=False)

    def _drop_shown(self, before: dict[GlobalName, Definition], after: dict[GlobalName, Definition]) -> None:
        """Remove from both sides the differences that an earlier node's diff has shown, and remember the others."""
        for place in {*before, *after}:
            old, new = (side[place].text if place in side else None for side in (before, after))
            if old != new and (old, new) in self._shown:
                before.pop(place, None)
                after.pop(place, None)
            self._shown.add((old, new))

    def _note_unseen(self, node: str, new: Iterable[Definition]) -> None:
        """Note the new definitions whose text does not show all that they do."""
        for part in new:
            if part.lacks == SECRET and not self._by_owner:
                self.unseen.append(f"{node} uses a secret that is not shown, in {part.name or part.module}")
            if part.kind == "unknown" and part.text == NO_SOURCE:
                self.unseen.append(f"the code of {node} was stored without its text")
            elif part.kind == "unknown" and part.text != ONLY_FUNCTION:
                self.unseen.append(f"{node} runs code without source: {part.name or part.module}")

    def _call(self, entry: Entry | None, source: NodeSource | None, previous: Entry | None) -> str:
        """Return the text `hx.NodeSpec(…)` of a node, with the owner's secrets masked; empty if there is no node.

        Comments above it name the secrets that differ from `previous`, and upstreams that fill another name."""
        if entry is None or source is None:
            return ""
        params, notes = own_data(entry.spec), []
        for name, value in params.items():
            safe = masked(name, value)
            if safe is not value and self._is_owners(name, value):
                params[name] = safe
                if previous is not None and previous.spec.data.get(name, value) != value:
                    notes.append(f"# The secret in {name} has changed.")
        notes += [f"# {up} fills {param}." for up, param in entry.wires if param not in (up, None, MANY)]
        call = node_call(
            entry.spec, source.call, params=params, options=dict(source.options), wires=entry.wires, writer=Literals()
        )
        return "\n".join([*notes, call])


def source_or_note(spec: NodeSpec, earlier: FunctionText | None) -> NodeSource:
    """Return the source of a node. If it was stored without one, return what there is, with a note."""
    source = full_source(spec)
    if source is not None and spec.source is None and spec.params.get(REPLACED):  # a text without its helpers
        return source._replace(definitions=(_note(source, ONLY_FUNCTION), *source.definitions))
    if source is not None:
        return source
    if spec.fn is not None:  # a graph that no lab has stored
        return source_of_node(spec)
    # An earlier release stored this node. `earlier` may still find the text of its function.
    name = spec.code.name.rpartition(".")[2]
    source = NodeSource(spec.code.module, name if name.isidentifier() else "...")
    text = undecorated(earlier(spec)) if earlier is not None else ""
    if name == "<lambda>" and (expression := _only_lambda(text)):
        return source._replace(call=expression, definitions=(_note(source, ONLY_FUNCTION),))
    if text and name.isidentifier():
        function = Definition(source.module, name, "function", masked_code(text).rstrip())
        return source._replace(definitions=(_note(source, ONLY_FUNCTION), function))
    return source._replace(call="...", definitions=(_note(source, NO_SOURCE),))


def _only_lambda(line: str) -> str:
    """Return the text of the only lambda in a line; empty if it has none or several. Earlier releases stored lines."""
    lambdas = [node for part in body_of(line.strip()) for node in ast.walk(part) if isinstance(node, ast.Lambda)]
    return masked_code(ast.unparse(lambdas[0])) if len(lambdas) == 1 else ""


def _note(source: NodeSource, text: str) -> Definition:
    """Return a comment for the node's module, as a definition without a name."""
    return Definition(source.module, "", "unknown", text, lacks=text.removeprefix("# "))


def _definition_texts(specs: Iterable[NodeSpec]) -> set[str]:
    return {part.text for source in distinct_sources(specs) for part in source.definitions}


def _by_place(source: NodeSource | None) -> dict[GlobalName, Definition]:
    """Return a node's definitions by module and name, with `_NODE_MODULE` for the module of its function."""
    if source is None:
        return {}
    return {
        (_NODE_MODULE if part.module == source.module else part.module, part.name): part for part in source.definitions
    }


def _module_text(definitions: dict[GlobalName, Definition], module: str, call: str = "") -> str:
    """Return the text of those definitions that are in a module, followed by the call that makes a node."""
    text = file_text(part for (home, _), part in definitions.items() if home == module)
    return "\n\n\n".join(filter(None, (text, call)))


def _marked(new: Definition, old: Definition | None, changed: Iterable[str]) -> Definition:
    """Return `new`, with the comment "# changed" if its secret or data has changed while its text has not.

    `changed` are the names whose digests differ, some with their module in front."""
    text_hides_change = old is not None and new.lacks and new.text == old.text
    has_changed = any(name.rpartition(".")[2] == new.name for name in changed)
    return new._replace(text=f"{new.text}  # changed") if text_hides_change and has_changed else new


def _unexplained(old: NodeSpec, new: NodeSpec, same_text: bool, changed: Iterable[str]) -> str:
    """Return a comment if two nodes differ in a way that no text shows, such as a package's release; else "".

    `changed` are the names whose digests differ. Those that `_marked` points out are not repeated."""
    if not same_text or old.code.digest == new.code.digest or old.version != new.version:
        return ""
    marked = {part.name for part in (new.source.definitions if new.source else ()) if part.lacks}
    unmarked = [name for name in changed if name.rpartition(".")[2] not in marked]
    if changed and not unmarked:
        return ""
    return f"# Changed, with the same text: {', '.join(unmarked) or 'a secret, or something that it uses'}."


@lru_cache(maxsize=256)  # screens ask for the diffs of open proposals again and again
def _unified(old: str, new: str, old_name: str, new_name: str) -> str:
    return "".join(
        f"{visible(line)}\n" for line in unified_diff(_lines(old), _lines(new), old_name, new_name, lineterm="")
    )


def _with_lines_replaced(text: str, replacements: dict[str, str]) -> str:
    return "\n".join(replacements.get(line, line) for line in _lines(text.rstrip("\n")))


def _lines(text: str) -> list[str]:
    return python_lines(text) if text else []
