"""The unified diff of nodes: their code with all that it uses, their parameters, options and edges.

The source of a node is a list of `Definition`s, here called `part`s: each is the text that binds one name, such as a
helper, a constant or an import. Its "place" is its module and that name, and its `lacks` says what the text leaves
out, such as a secret. An `Entry` is a node's `spec` with its `wires`, the edges into it. A "text" node runs code that
somebody has proposed as text. The "owner" is the person who started the run.

Earlier releases stored less of a node's source, or none. A "note", which is a comment, then says what is missing.
"""

from __future__ import annotations

import ast
from collections.abc import Callable, Iterable, Iterator, Mapping
from difflib import unified_diff
from functools import cached_property, lru_cache
from typing import Any, NamedTuple

from hexdag_lab.core.base.safe_text import python_lines, visible
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import natural
from hexdag_lab.core.dag.answer import CodeAnswer
from hexdag_lab.core.dag.cells import Prompts
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.identity.function_code import defaults_in
from hexdag_lab.core.dag.code.secrets import masked, masked_code
from hexdag_lab.core.dag.code.source.capture import SECRET, source_of_node
from hexdag_lab.core.dag.code.source.cell_order import reordered_clients
from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName, NodeSource, file_text
from hexdag_lab.core.dag.code.source.literals import Literals, node_options
from hexdag_lab.core.dag.code.source.text_nodes import distinct_sources, full_source, is_text, own_data, undecorated
from hexdag_lab.core.dag.code.syntax import body_of
from hexdag_lab.core.dag.code_change import changed_names
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.forms import form_of
from hexdag_lab.core.dag.node import REPLACED, NodeSpec
from hexdag_lab.core.dag.notes import NoteChange
from hexdag_lab.core.dag.options import FOR_EACH_ITEM
from hexdag_lab.core.dag.shown_tasks import masked_for_review
from hexdag_lab.core.dag.structure.entry import Entry
from hexdag_lab.core.dag.tasks import TEXT, is_task
from hexdag_lab.core.dag.wiring import MANY, Wire

from .changed_values import (
    changed_values,
    has_gaps,
    is_in_edit,
    is_named,
    is_text_compared,
    unexplained_names,
    value_lines,
)
from .exported_clients import is_client, runnable_text
from .hidden import HIDDEN, NOTHING_HIDDEN, HiddenCode
from .known_code import KnownCode
from .long_texts import with_texts_on_lines
from .statements import NOT_COMPARED, comparable, parts_not_compared, readable
from .unmoved import in_new_order
from .worded_steps import DiffSide, WordedStep, in_running_order, is_long, with_notes, worded_step

FunctionText = Callable[[NodeSpec], str]
"""Returns the text of the function of a node that was stored without a source; empty if there is none."""

NO_SOURCE = "# The code of this node was stored without its text."
ONLY_FUNCTION = "# An earlier release stored only this function, without its helpers, constants and imports."
MAX_REPEATED_LINES = 5  #: of a new node's helpers that the graph has already

_NODE_MODULE = ""  #: stands for the module of a node's function, so that moving it to another one is no difference


class TextDiff(NamedTuple):
    """A unified diff. Its lines are separated by newlines only, and invisible characters are written out.

    Attributes:
        text: The diff; empty if there is no difference.
        unseen: A sentence for each piece of new code, and each value, that the text cannot show.
        steps: The nodes in words, if those were asked for. The text then has only code and long values.
        is_in_file: Whether the text is the diff of the owner's file, which is whole even beside steps.
    """

    text: str = ""
    unseen: tuple[str, ...] = ()
    steps: tuple[WordedStep, ...] = ()
    is_in_file: bool = False


class _DefinitionsInUse:
    """The definitions that the nodes of a graph use after a change."""

    def __init__(self, dag: Dag, change: Changeset) -> None:
        self._dag = dag
        self._change = change

    def __contains__(self, part: Definition) -> bool:
        return part.text in self._texts

    @cached_property
    def unchanged(self) -> set[tuple[str, str, str]]:
        """The module, name and text of those in nodes that the change leaves alone."""
        specs = [entry.spec for name, entry in self._dag.entries.items() if name not in self._change.nodes]
        return {(part.module, part.name, part.text) for part in _definitions_of(specs)}

    @cached_property  # it visits the whole graph, and most diffs never ask
    def _texts(self) -> set[str]:
        unchanged = [entry.spec for name, entry in self._dag.entries.items() if name not in self._change.nodes]
        changed = [node.new for node in self._change.nodes.values() if node.new is not None]
        return {part.text for part in _definitions_of(unchanged + changed)}


def _definitions_of(specs: Iterable[NodeSpec]) -> Iterator[Definition]:
    for source in distinct_sources(specs):
        yield from {*source.definitions, *readable(source).definitions}


class Differ:
    """Compares nodes, and collects the diff. A definition that several nodes share is shown once.

    Args:
        labels: The names of the old and the new side, such as "v1" and "v2".
        is_owners: Whether the owner has given a parameter its value, which is then masked if it is a secret.
        earlier: Finds the functions of nodes that earlier releases have stored.
        by_owner: Whether the change is the owner's. Somebody else could hide code in a text that is masked.
        hidden: What the reader may not see. The diff only says that such a node differs.
        prompts: The numbers by which the reader knows the cells of a notebook; without them, cells go by position.
        names_known: Whether a new node only names the helpers that the graph has already, if they are long.
        known: The code that the reader knows. With it, nodes become steps in words, and the diff has only the rest.
        only_tasks: Whether only tasks become such steps.
    """

    def __init__(
        self,
        labels: tuple[str, str],
        is_owners: Callable[[str, Any], bool],
        earlier: FunctionText | None = None,
        *,
        by_owner: bool = True,
        hidden: HiddenCode = NOTHING_HIDDEN,
        prompts: Prompts = (),
        names_known: bool = False,
        known: KnownCode | None = None,
        only_tasks: bool = False,
    ) -> None:
        self._old_label, self._new_label = labels
        self._is_owners = is_owners
        self._earlier = earlier
        self._by_owner = by_owner
        self._hidden = hidden
        self._prompts = prompts
        self._names_known = names_known
        self._known = known
        self._only_tasks = only_tasks
        self._steps: list[WordedStep] = []
        self._shown: set[tuple[str | None, str | None]] = set()  # the old and new text of each definition so far
        self._sections: list[str] = []
        self.unseen: list[str] = []

    def result(self) -> TextDiff:
        return TextDiff("".join(self._sections), tuple(dict.fromkeys(self.unseen)), tuple(self._steps))

    def add(self, diff: TextDiff) -> None:
        """Add a diff that was made elsewhere."""
        self._sections.append(diff.text)
        self.unseen += diff.unseen

    def section(self, name: str, old: str, new: str, *, whole: bool = True) -> None:
        """Add the diff of two texts under a name, if they differ.

        An empty side is shown as a file that does not exist, unless the texts are only excerpts: `whole=False`."""
        if old != new:
            old_name = "/dev/null" if whole and not old else f"{self._old_label}/{name}"
            new_name = "/dev/null" if whole and not new else f"{self._new_label}/{name}"
            self._sections.append(_unified(old, new, old_name, new_name))

    def graph(self, dag: Dag, change: Changeset) -> None:
        """Add the diffs of all nodes that a change adds, removes, changes or rewires."""
        form = form_of(dag)
        still_used = _DefinitionsInUse(dag, change)
        changed_wires = _changed_wires(change)
        steps = []
        for name in sorted({*change.nodes, *changed_wires}, key=natural):
            old = dag.entries.get(name)
            new = _entry_after(change, name, old, changed_wires.get(name, {}))
            if any(self._hidden.covers(entry.spec) for entry in (old, new) if entry is not None):
                self.section(name, old="", new=f"# This change is {HIDDEN}.", whole=False)
                continue
            self._add_answer_diff(name, old and old.spec.answer, new and new.spec.answer)
            if old and new and _differs_only_in_answer(old, new):
                continue
            if old and new and (texts := form.changed_texts(old.spec, new.spec, self._prompts)) is not None:
                self._add_text_diffs(texts)
            elif not (form.defines_nodes and self._is_worded(old, new)):
                self._add_node_diff(name, old, new, still_used, in_words=False)
            elif old or new:
                steps.append(self._add_step(name, old, new, still_used))
        self._steps += in_running_order(steps, change.edges_added)

    def _add_answer_diff(self, name: str, old: CodeAnswer | None, new: CodeAnswer | None) -> None:
        """Add the whole code of a node's answer, since a voter has to judge all of it, and not only its changes."""
        if old == new:
            return
        old_text, new_text = _answer_text(old), _answer_text(new)
        if old_text == new_text:
            new_text += "\n# The code is the same. Only the words, or the data that they are about, are new."
        context = 2 if old and new and old.differs_only_in_decisions(new) else len(old_text)
        old_name = f"{self._old_label}/{name}" if old else "/dev/null"
        new_name = f"{self._new_label}/{name}" if new else "/dev/null"
        self._sections.append(_unified(old_text, new_text, old_name, new_name, context=context))

    def _is_worded(self, *sides: Entry | None) -> bool:
        if self._known is None:
            return False
        return not self._only_tasks or all(is_task(entry.spec) for entry in sides if entry is not None)

    def notes(self, changes: Mapping[str, NoteChange]) -> None:
        """Add the notes of a change to the steps, if those were asked for."""
        if self._known is not None and not self._only_tasks:
            self._steps = with_notes(self._steps, changes)

    def _add_step(self, name: str, old: Entry | None, new: Entry | None, still_used: _DefinitionsInUse) -> WordedStep:
        """Return a node in words, and add to the diff what these leave out."""
        before, after = self._side(old), self._side(new)
        if after is None:  # nothing of a removed node will run
            return worded_step(before, after, has_code=False)
        assert self._known is not None
        if before is None:
            has_code = not self._known.covers(after.entry.spec)
        else:
            texts = {source and (source.call, source.definitions) for source in self._sources(old, new)}
            has_code = len(texts) > 1 or before.entry.spec.code.digest != after.entry.spec.code.digest
        if before is None and not has_code:
            self.section(name, "", "\n".join(_long_values(after, None)))
        else:
            self._add_node_diff(name, old, new, still_used, in_words=True)
        return worded_step(before, after, has_code=has_code)

    def _side(self, entry: Entry | None) -> DiffSide | None:
        if entry is None:
            return None
        params = own_data(entry.spec)
        return DiffSide(entry, self._visible_source(entry.spec), params | self._masked_secrets(entry.spec))

    def _add_text_diffs(self, texts: Mapping[str, tuple[str, str]]) -> None:
        """Add a diff for each pair of an old and a new text, such as those of a cell.

        Secrets are only masked in the lines that the old cell has, since a mask in a new line could hide code."""
        for name, (old_cell, new_cell) in texts.items():
            masked_by_line = dict(zip(_lines(old_cell), _lines(masked_code(old_cell, keep_lines=True)), strict=False))
            before = _with_lines_replaced(old_cell, masked_by_line)
            after = _with_lines_replaced(new_cell, masked_by_line)
            self.section(name, before, after, whole=False)

    def _visible_source(self, spec: NodeSpec) -> NodeSource:
        source = source_or_note(spec, self._earlier)
        if not self._hidden.names:
            return source
        # A hidden value may be among the held ones, under any name, or in a statement.
        definitions = tuple(self._hidden.definitions(source.definitions))
        return source._replace(definitions=definitions, held=(), by_statements=None)

    def _sources(self, old: Entry | None, new: Entry | None) -> tuple[NodeSource | None, NodeSource | None]:
        """Return the sources of a node before and after a change; None for a side on which it does not exist."""
        before = None if old is None else self._visible_source(old.spec)
        after = None if new is None else self._visible_source(new.spec)
        if old is None or new is None or before is None:
            return before, after

        has_same_code = old.spec.code.digest == new.spec.code.digest and not is_text(new.spec)
        both_were_stored = old.spec.source is not None and new.spec.source is not None
        if has_same_code and not both_were_stored:  # the missing text must not show as a difference
            return after, after

        old_text_is_missing = _note(before, NO_SOURCE) in before.definitions
        if old_text_is_missing and is_text(new.spec):
            copy_of_old_text = new.spec.params.get(REPLACED)  # a proposal may carry the function that it replaces
            if copy_of_old_text:
                return source_or_note(old.spec, earlier=lambda _spec: copy_of_old_text), after
        return before, after

    def _add_node_diff(
        self, name: str, old: Entry | None, new: Entry | None, still_used: _DefinitionsInUse, *, in_words: bool
    ) -> None:
        """Add the diff of a node, and of the other modules that it uses. `old` or `new` is None if it is absent."""
        old_source, new_source = comparable(*self._sources(old, new))
        after = _by_place(new_source)
        before = in_new_order(_by_place(old_source), after)
        reordered = reordered_clients(old_source, new_source) if old_source and new_source else set()
        before |= {place: part for place, part in after.items() if part.name in reordered and place in before}
        is_same_text = before == after
        if in_words:
            old_lines = self._beyond_words(old, old_source, new)
            new_lines = self._beyond_words(new, new_source, old)
        else:
            old_lines = self._settings(old, old_source, new, with_wires=is_same_text)
            new_lines = self._settings(new, new_source, old, with_wires=is_same_text)
        old_call, new_call = _lines_not_in(old_lines, new_lines), _lines_not_in(new_lines, old_lines)

        if old and new and old_source and new_source:  # point out the changes that the texts do not show
            changed = changed_names(old.spec.code, new.spec.code)
            old_values, new_values = _lines_on_values(old.spec, new.spec, old_source, new_source)
            old_call = "\n".join(filter(None, [*old_values, old_call]))
            new_call = "\n".join(filter(None, [*new_values, *self._changed_secrets(old.spec, new.spec), new_call]))
            explained = _clients_with_shown_edit(before, after) | reordered
            hidden = [used for used in changed if used.rpartition(".")[2] not in explained]
            after = {place: _marked(part, before.get(place), hidden) for place, part in after.items()}
        if old_source is not None:
            _drop_helpers_still_used(before, after, still_used, function_name=old_source.call)
        self._drop_shown(before, after)

        new_or_changed = [part for place, part in after.items() if part != before.get(place)]
        self._note_unseen(name, new_or_changed)
        if self._names_known and old is None and new_source is not None:
            comment = _drop_known_helpers(after, still_used, function_name=new_source.call)
            new_call = "\n".join(filter(None, [comment, new_call]))
        old_text, new_text = _module_text(before, _NODE_MODULE), _module_text(after, _NODE_MODULE)
        if old_text == new_text:  # the code is no context for a setting
            old_text = new_text = ""
        old_text, new_text = _joined(old_text, old_call), _joined(new_text, new_call)
        is_shown_above = (old is None) != (new is None) and not (old_text or new_text)
        if is_shown_above and not in_words:
            old_text, new_text = (f"# The node {name}." if entry else "" for entry in (old, new))
        self.section(name, old_text, new_text, whole=old is None or new is None)
        set_by_main = {place for source in (old_source, new_source) if source for place in source.set_by_main}
        self._add_values_set_by_main(before, after, set_by_main)
        self._add_other_modules(before, after)
        if old and new and old_source and new_source:
            self._add_uncompared(
                name, parts_not_compared(old_source, new_source, changed_names(old.spec.code, new.spec.code))
            )

    def _add_uncompared(self, node: str, parts: list[Definition]) -> None:
        """Add the whole text of changed agents and tools whose earlier text is unknown."""
        if parts:
            text = file_text(part._replace(text=_shown_text(part)) for part in parts)
            self.section(f"{node} (its agents and tools)", old="", new=f"{NOT_COMPARED}\n{text}", whole=False)

    def _add_values_set_by_main(
        self, before: dict[GlobalName, Definition], after: dict[GlobalName, Definition], places: set[GlobalName]
    ) -> None:
        """Move each of these values of other modules into a diff of its own, lest it look like an edit of the file."""
        for place in sorted(places & after.keys()):
            old, new = (
                _module_text({place: side.pop(place)}, place[0]) if place in side else "" for side in (before, after)
            )
            self.section(f"{'.'.join(place)} (set in the notebook or script)", old, new, whole=False)

    def _add_other_modules(self, before: dict[GlobalName, Definition], after: dict[GlobalName, Definition]) -> None:
        """Add a diff for each module that a node uses, other than that of its function."""
        modules = {module for module, _name in (*before, *after)}
        for module in sorted(modules - {_NODE_MODULE}):
            path = f"{module.replace('.', '/')}.py"
            self.section(path, _module_text(before, module), _module_text(after, module), whole=False)

    def _drop_shown(self, before: dict[GlobalName, Definition], after: dict[GlobalName, Definition]) -> None:
        """Remove from both sides the differences that an earlier node's diff has shown, and remember the others."""
        for place in {*before, *after}:
            old_text = before[place].text if place in before else None
            new_text = after[place].text if place in after else None
            if old_text != new_text and (old_text, new_text) in self._shown:
                before.pop(place, None)
                after.pop(place, None)
            self._shown.add((old_text, new_text))

    def _note_unseen(self, node: str, new_parts: Iterable[Definition]) -> None:
        """Add a warning to `self.unseen` for each new definition whose text does not show all that it does."""
        for part in new_parts:
            where = part.name or part.module  # a whole file has no name
            if part.lacks == SECRET and not self._by_owner:  # somebody else could hide code behind the mask
                self.unseen.append(f"{node} uses a secret that is not shown, in {where}")
            has_no_source = part.kind == "unknown"
            if has_no_source and part.text == NO_SOURCE:
                self.unseen.append(f"the code of {node} was stored without its text")
            elif has_no_source and part.text != ONLY_FUNCTION:  # with that note, the function itself is shown
                self.unseen.append(f"{node} runs code without source: {where}")

    def _settings(
        self, entry: Entry | None, source: NodeSource | None, other: Entry | None, *, with_wires: bool
    ) -> list[str]:
        """Return a line for each thing that makes a node of its code, with the owner's secrets masked.

        Where only `other`, the node on the other side, has a value, the line has the function's default. `with_wires`:
        also name the upstreams that the function's parameters name."""
        if entry is None or source is None:
            return []
        spec, writer = entry.spec, Literals()
        defaults, others = defaults_in(spec.code.defaults), own_data(other.spec) if other else {}
        params = {name: defaults[name] for name in others if name in defaults} if with_wires else {}
        params |= own_data(spec) | self._masked_secrets(spec)
        lines = [] if source.call == spec.name else [f"{spec.name} = {source.call}"]
        lines += [f"{spec.name}.{name} = {writer.write(value)}" for name, value in params.items()]
        for option in node_options(spec, dict(source.options), writer):
            is_for_items = spec.each is not None and option.partition("=")[0] in FOR_EACH_ITEM
            lines.append(f"{spec.name}: {option}{'  # for each item' if is_for_items else ''}")
        for upstream, param in entry.wires:
            if param is None:
                lines.append(f"# {spec.name} runs after {upstream}.")
            elif param == MANY:
                lines.append(f"# {spec.name} gets the result of {upstream}.")
            elif param != upstream or with_wires:
                lines.append(f"# {upstream} fills {param}.")
        return lines

    def _beyond_words(self, entry: Entry | None, source: NodeSource | None, other: Entry | None) -> list[str]:
        """Return those lines of `_settings` that a step does not have. `other` is the node on the other side."""
        side = self._side(entry)
        if side is None or source is None:
            return []
        lines = _long_values(side, self._side(other))
        name = side.entry.spec.name
        is_named_by_step = source.call == name or (other is None and source.call.isidentifier())
        return lines if is_named_by_step else [f"{name} = {source.call}", *lines]

    def _changed_secrets(self, old: NodeSpec, new: NodeSpec) -> list[str]:
        secrets = self._masked_secrets(new)
        names = [name for name in secrets if old.data.get(name, new.data[name]) != new.data[name]]
        if is_task(new):  # a change of its other words is in the diff
            names = [name for name in names if self._masked_secrets(old).get(name) == secrets[name]]
        return [f"# The secret in {name} has changed." for name in names]

    def _masked_secrets(self, spec: NodeSpec) -> dict[str, Any]:
        """Return the parameters that hold a secret of the owner's, or a key in a task, with their values masked."""
        secrets = {}
        for name, value in own_data(spec).items():
            if is_task(spec) and isinstance(value, str):
                words = masked_for_review(value)
                if words != masked_words(value) and self._is_owners(name, value):  # that searches all proposals
                    words = masked_words(value)
                if words != value:
                    secrets[name] = words
            elif (safe := masked(name, value)) is not value and self._is_owners(name, value):
                secrets[name] = safe
        return secrets


def _answer_text(answer: CodeAnswer | None) -> str:
    if answer is None:
        return ""
    lines = [f'# Decided for all answers: {name} = "{option}"' for name, option in answer.decided.items()]
    lines += [f"# Decided for this answer alone: {name}" for name in answer.own]
    code = "\n".join([*lines, masked_code(answer.source).rstrip()])
    return code if answer.sandbox is not None else f"# This code runs without a sandbox.\n{code}"


def _differs_only_in_answer(old: Entry, new: Entry) -> bool:
    if old.spec.answer == new.spec.answer or old.wires != new.wires:
        return False
    return new.spec.but(answer=old.spec.answer) == old.spec


def _long_values(side: DiffSide, other: DiffSide | None) -> list[str]:
    """Return an assignment for each parameter whose value is too long for a step, on this side or on the other."""
    values, other_values = side.values, other.values if other else {}
    names = [name for name in values if name in side.params or (other and name in other.params)]
    if other is None and is_task(side.entry.spec):  # its step has the whole text, and there is nothing to compare
        names = [name for name in names if name != TEXT]
    return [
        f"{side.entry.spec.name}.{name} = {values[name]}"
        for name in names
        if is_long(values[name]) or is_long(other_values.get(name, ""))
    ]


def _changed_wires(change: Changeset) -> dict[str, dict[str, Wire | None]]:
    """Return the edges that a change touches, as {downstream node: {upstream node: new wire, or None if removed}}."""
    wires: dict[str, dict[str, Wire | None]] = {}
    for (up, down), edge in change.edges.items():
        wires.setdefault(down, {})[up] = edge.new
    return wires


def _entry_after(
    change: Changeset, name: str, old: Entry | None, changed_wires: Mapping[str, Wire | None]
) -> Entry | None:
    """Return a node and its edges after a change; None if it does not exist then.

    `changed_wires` has its new edges by upstream node, and None for each that is removed."""
    spec = None if old is None else old.spec
    if name in change.nodes:
        spec = change.nodes[name].new
    if spec is None:
        return None
    old_wires = {} if old is None else {wire.up: wire for wire in old.wires}
    wires = {**old_wires, **changed_wires}
    return Entry(spec, wires=tuple(sorted(wire for wire in wires.values() if wire is not None)))


def _drop_helpers_still_used(
    before: dict[GlobalName, Definition],
    after: dict[GlobalName, Definition],
    still_used: _DefinitionsInUse,
    *,
    function_name: str,
) -> None:
    """Remove from `before` the helpers that a node no longer uses, but others do, lest they show as deleted."""
    for place in before.keys() - after.keys():
        part = before[place]
        if part.name != function_name and part in still_used:
            del before[place]


def _drop_known_helpers(parts: dict[GlobalName, Definition], in_use: _DefinitionsInUse, *, function_name: str) -> str:
    """Remove the helpers that the graph has already, and return a comment that names them.

    One whose text leaves something out stays, since an equal text does not make it the same."""
    known = {
        place: part
        for place, part in parts.items()
        if part.name != function_name and not part.lacks and (part.module, part.name, part.text) in in_use.unchanged
    }
    if len(_lines(file_text(known.values()))) <= MAX_REPEATED_LINES:
        return ""
    for place in known:
        del parts[place]
    return f"# It also uses {', '.join(part.name or part.module for part in known.values())}, as other nodes do."


def source_or_note(spec: NodeSpec, earlier: FunctionText | None) -> NodeSource:
    """Return the source of a node. If it was stored without one, return what there is, with a note.

    `earlier` finds the text of a function that an earlier release has stored."""
    source = full_source(spec)
    if source is not None:
        # An earlier release stored a proposed text and the function that it replaces, but not their helpers.
        lacks_helpers = spec.source is None and spec.params.get(REPLACED)
        if lacks_helpers:
            return source._replace(definitions=(_note(source, ONLY_FUNCTION), *source.definitions))
        return source
    if spec.fn is not None:  # it was never stored, so its function is at hand
        return source_of_node(spec)
    text = "" if earlier is None else undecorated(earlier(spec))
    return _source_from_function_text(spec, text)


def _source_from_function_text(spec: NodeSpec, text: str) -> NodeSource:
    """Return a source for a node of which only the text of its function is known, or nothing if `text` is empty."""
    name = spec.code.name.rpartition(".")[2]  # "fit" for "make.<locals>.fit"
    empty = NodeSource(module=spec.code.module, call="...")
    if name == "<lambda>" and (expression := _only_lambda(text)):
        return empty._replace(call=expression, definitions=(_note(empty, ONLY_FUNCTION),))
    if text and name.isidentifier():
        function = Definition(empty.module, name, kind="function", text=masked_code(text).rstrip())
        return empty._replace(call=name, definitions=(_note(empty, ONLY_FUNCTION), function))
    return empty._replace(definitions=(_note(empty, NO_SOURCE),))


def _only_lambda(line: str) -> str:
    """Return the text of the only lambda in a line; empty if it has none or several. Earlier releases stored lines."""
    lambdas = [node for part in body_of(line.strip()) for node in ast.walk(part) if isinstance(node, ast.Lambda)]
    return masked_code(ast.unparse(lambdas[0])) if len(lambdas) == 1 else ""


def _note(source: NodeSource, text: str) -> Definition:
    """Return a comment for the node's module, as a definition without a name."""
    return Definition(source.module, "", "unknown", text, lacks=text.removeprefix("# "))


def _by_place(source: NodeSource | None) -> dict[GlobalName, Definition]:
    """Return a node's definitions by module and name, with `_NODE_MODULE` for the module of its function."""
    if source is None:
        return {}
    return {
        (_NODE_MODULE if part.module == source.module else part.module, part.name): part for part in source.definitions
    }


def _module_text(definitions: dict[GlobalName, Definition], module: str) -> str:
    """Return the text of those definitions that are in a module. A client is code, lest its edit look harmless."""
    parts = (part for (home, _), part in definitions.items() if home == module)
    return file_text(part._replace(text=_shown_text(part)) for part in parts)


def _shown_text(part: Definition) -> str:
    if not is_client(part):
        return part.text
    return with_texts_on_lines(runnable_text(part)) or part.text


def _joined(code: str, settings: str) -> str:
    return "\n\n\n".join(block for block in (code, settings) if block)


def _lines_not_in(lines: list[str], others: list[str]) -> str:
    return "\n".join(line for line in lines if line not in others)


def _clients_with_shown_edit(before: dict[GlobalName, Definition], after: dict[GlobalName, Definition]) -> set[str]:
    """The diff shows why these have changed, as it does for an agent with a new prompt."""
    edited = {part.place for at, part in after.items() if at in before and part.text != before[at].text}
    for part in after.values():  # each comes after what it uses, as a runner does after its agents
        if part.origin in edited or (is_client(part) and edited.intersection(part.uses)):
            edited.add(part.place)
    return {part.name for part in after.values() if is_client(part) and edited.intersection(part.uses)}


def _marked(new: Definition, old: Definition | None, changed: Iterable[str]) -> Definition:
    """Return `new`, with the comment "# changed" if its secret or data has changed while its text has not.

    `changed` are the names whose digests differ, some with their module in front."""
    text_hides_change = old is not None and new.lacks and new.text == old.text
    has_changed = any(name.rpartition(".")[2] == new.name for name in changed)
    if not (text_hides_change and has_changed):
        return new
    if "\n" not in new.text:
        return new._replace(text=f"{new.text}  # changed")
    # At the end of the last line, the comment would look like an edit of that line.
    margin = "# " if is_client(new) else ""  # its statements are stored as a comment
    return new._replace(text=f"{new.text}\n{margin}# changed: a value that {new.name} holds or uses")


def _lines_on_values(
    old: NodeSpec, new: NodeSpec, before: NodeSource, after: NodeSource
) -> tuple[list[str], list[str]]:
    """Return the old and the new side's comments on what has changed in a node's code although its text has not.

    A value is shown on both sides. Anything else, such as a library's release, is named."""
    if old.code.digest == new.code.digest or old.version != new.version:  # the diff shows a new `version=`
        return [], []
    changes = [change for change in changed_values(before, after) if not is_in_edit(change, before, after)]
    old_lines = value_lines(change.old for change in changes)
    new_lines = value_lines(change.new for change in changes)
    changed = changed_names(old.code, new.code)
    if names := unexplained_names(changed, before, after):
        compared = [name for name in names if is_text_compared(name, before, after)]
        if compared:
            new_lines.append(f"# Changed, with the same text: {', '.join(compared)}.")
        if others := [name for name in names if name not in compared]:
            new_lines.append(f"# Changed, but not compared: {', '.join(others)}.")
        if not before.held:  # an earlier release has stored the old side, so only the new values are known
            new_lines += value_lines(value for value in after.held if is_named(value, names))
    elif not changed and not changes and _by_place(before) == _by_place(after):
        finding = "but not compared" if has_gaps(after) else "with the same text"
        new_lines.append(f"# Changed, {finding}: a secret, or something that it uses.")
    return old_lines, new_lines


@lru_cache(maxsize=256)  # screens ask for the diffs of open proposals again and again
def _unified(old: str, new: str, old_name: str, new_name: str, context: int = 3) -> str:
    lines = unified_diff(_lines(old), _lines(new), old_name, new_name, n=context, lineterm="")
    return "".join(f"{visible(line)}\n" for line in lines)


def _with_lines_replaced(text: str, replacements: dict[str, str]) -> str:
    return "\n".join(replacements.get(line, line) for line in _lines(text.rstrip("\n")))


def _lines(text: str) -> list[str]:
    return python_lines(text) if text else []
