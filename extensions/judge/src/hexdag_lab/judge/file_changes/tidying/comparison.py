"""In a dict or list of compared models, puts the original back, and makes the new one a further, last entry.

The other passes rename the entry as if the new model stayed in its place. This one then moves it, in each list.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from hexdag_lab.judge.file_changes.text_edits import TextEdit, edited, margin_at, span

from .code import ParsedCode, PlacedEdits, are_allowed, called_name
from .flow import ModelFlow
from .positions import shift_positions
from .replacement import ModelSite, ReplacedModel

MAX_LINE_LENGTH = 100
_ENSEMBLE = re.compile(r"Pipeline|Voting|Stacking|FeatureUnion|ColumnTransformer|SearchCV")
_WRAPS_MODEL = re.compile(r"[A-Z]\w+|make_pipeline|fit|append|items|dict|zip|enumerate")
ListEntry = tuple[ast.expr | ast.stmt, ...]
"""An item of a list, a key with its value, or a statement that adds one of these."""


class EntryList(NamedTuple):
    """The entries of a dict or a list, and the position of the one that is about the model."""

    text: ParsedCode
    entries: Sequence[ListEntry]
    position: int

    def span_of(self, index: int) -> tuple[int, int]:
        """Return where an entry starts and ends."""
        entry = self.entries[index]
        return span(self.text.text, entry[0])[0], span(self.text.text, entry[-1])[1]

    @property
    def written(self) -> str:
        """The text of the model's entry."""
        return self.text.text[slice(*self.span_of(self.position))]

    @property
    def statement(self) -> ast.stmt:
        """The statement that has the model's entry."""
        return self.text.statement_of(self.entries[self.position][0])

    @property
    def label(self) -> str:
        """The key or the name in the model's entry; "" if it has none."""
        match self.entries[self.position][0]:
            case ast.Assign([ast.Subscript(slice=first)]) | ast.Expr(ast.Call(args=[first])) | first:
                parts = first.values if isinstance(first, ast.Dict) else getattr(first, "elts", [first])
        return next(
            (part.value for part in parts if isinstance(part, ast.Constant) and isinstance(part.value, str)), ""
        )


def compared_in(flow: ModelFlow, site: ModelSite) -> EntryList | None:
    """Return the models among which one is compared; None if it stands alone or in an ensemble."""
    text = site.text
    node = _listed_as(flow, site)
    if node is not site.call:
        text = next(other for other in flow.code if node in other.parents)
    # A list of scores has no loop that would score a further entry.
    if not _stays_a_model(flow, site.text, site.call) or not _stays_a_model(flow, text, node):
        return None
    for outer in text.around(node):
        entries = _entries_of(text, outer)
        with_models = [entry for entry in entries if flow.models_of(entry[-1])]
        if len(with_models) == len(entries) > 1:
            index = next(index for index, entry in enumerate(entries) if node in ast.walk(entry[-1]))
            compared = EntryList(text, entries, index)
            return compared if _is_comparison(flow, compared) else None
        if isinstance(outer, ast.stmt):
            break
    return None


def _listed_as(flow: ModelFlow, site: ModelSite) -> ast.expr:
    """Return what stands for a model in a list: its variable if that is read only once, or else its call."""
    match site.text.statement_of(site.call):
        case ast.Assign([ast.Name() as target], value) if len(flow.models_of(value)) == 1:
            uses = [node for _, node in flow.variable_of[target].uses if node is not target]
            if len(uses) == 1 and isinstance(uses[0], ast.Name):
                return uses[0]
    return site.call


def _stays_a_model(flow: ModelFlow, text: ParsedCode, node: ast.expr) -> bool:
    """Whether the calls around a model only wrap it, and do not turn it into predictions or a score."""
    for call in (outer for outer in text.around(node) if isinstance(outer, ast.Call)):
        function = flow.function_of(call)
        if function is None and not _WRAPS_MODEL.fullmatch(called_name(call)):
            return False
        if function is not None and re.search("predict|score", ast.unparse(function)):
            return False
    return True


def _entries_of(text: ParsedCode, node: ast.AST) -> list[ListEntry]:
    """Return the entries of a list, tuple or dict, or the statements that add to the same collection."""
    match node:
        case ast.List(items) | ast.Tuple(items):
            return [(item,) for item in items]
        case ast.Dict(keys, values) if all(keys):
            return [(key, value) for key, value in zip(keys, values, strict=True) if key]
        case ast.stmt() if name := _adds_to(node):
            siblings = getattr(text.parents.get(node), "body", text.statements)
            return [(other,) for other in siblings if _adds_to(other) == name] if node in siblings else []
    return []


def _adds_to(statement: ast.stmt) -> str:
    match statement:
        case ast.Expr(ast.Call(ast.Attribute(ast.Name(name), "append"))) | ast.Assign([ast.Subscript(ast.Name(name))]):
            return name
    return ""


def _is_comparison(flow: ModelFlow, compared: EntryList) -> bool:
    """Whether the code takes each entry of the list in turn, so that a further one would be scored too."""
    statement = compared.statement
    if any(
        isinstance(node, ast.Call) and _ENSEMBLE.search(called_name(node))
        for node in compared.text.around(compared.entries[0][0])
    ):
        return False
    names = [node for node in ast.walk(statement) if isinstance(node, ast.Name)]
    if isinstance(statement, ast.Assign) and not _adds_to(statement):
        if not isinstance(statement.targets[0], ast.Name):
            return False
        uses = flow.variable_of[statement.targets[0]].uses
    elif name := _adds_to(statement):
        uses = flow.variable_of[next(node for node in names if node.id == name)].uses
    else:
        return isinstance(statement, ast.Return) or not fills_fixed_plots(statement)
    is_taken_in_turn = False
    for text, node in uses:
        user = text.statement_of(node)
        match text.parents[node]:
            case ast.Assign([ast.Tuple()]):
                return False
            case ast.Subscript(slice=ast.Constant() | ast.UnaryOp()) | ast.Attribute(attr="append"):
                continue
        calls = [called_name(outer) for outer in text.around(node) if isinstance(outer, ast.Call)]
        if any(map(_ENSEMBLE.search, calls)) or fills_fixed_plots(user):
            return False
        is_taken_in_turn |= user is not statement
    return is_taken_in_turn


def fills_fixed_plots(statement: ast.stmt) -> bool:
    """Return whether it is a loop over a figure with a panel for each of the models, and none for a further one."""
    return isinstance(statement, ast.For) and bool(re.search(r"\b(axe?s\b|ax\[|subplot\(\d)", ast.unparse(statement)))


def add_entry(
    model: ReplacedModel, compared: EntryList, original: ModelSite, old_list: EntryList, edits: PlacedEdits
) -> PlacedEdits | None:
    """Return the `edits` of the other passes with the entry moved; None if some list may not change."""
    parallel = list(_parallel_lists(model, compared, edits))
    shifted = _shifted_positions(model, [compared, *parallel])
    if shifted is None:
        return None
    # A table such as `[scores[0], scores[1]]` needs a further entry too.
    parallel += [
        table for table in _lists_like(model, compared) if _edits_within(table, shifted) and table not in parallel
    ]
    moved = [*edits, *shifted]
    if model.new.call in ast.walk(compared.entries[compared.position][-1]):
        moved = _move(compared, old_list.written, moved)
    else:
        definition = EntryList(model.new.text, [(model.new.text.statement_of(model.new.call),)], 0)
        if not _edits_within(definition, moved):  # its name says nothing of its kind, and both need one
            return None
        moved = _move(definition, original.text.source(original.text.statement_of(original.call)), moved)
        moved = _move(compared, compared.written, moved)
    for other in parallel:
        if not any(_is_inside(other, outer) for outer in (compared, *parallel)):
            moved = _move(other, other.written, moved)
    # The comments among them were allowed before.
    return moved if are_allowed([edit for edit in moved if edit not in edits]) else None


def _shifted_positions(model: ReplacedModel, lists: Sequence[EntryList]) -> PlacedEdits | None:
    """Return the edits that keep indexes such as `models[0]` true once the new model is the last entry."""
    models = lists[0]
    nodes: list[ast.AST] = []
    for entry_list in lists:
        for first, *_ in entry_list.entries:
            match first:
                case ast.Expr(ast.Call(args=appended)):
                    nodes += appended
                case ast.expr():
                    nodes.append(entry_list.text.parents[first])
    compared = model.flow.models_of(*(entry[-1] for entry in models.entries))
    return shift_positions(model.flow, nodes, compared, models.position, len(models.entries))


def _lists_like(model: ReplacedModel, compared: EntryList) -> Iterator[EntryList]:
    """Yield the lists of the same length that take each of their items from another list."""
    for text in model.code:
        for node in text.nodes:
            entries = _entries_of(text, node) if isinstance(node, ast.expr) else []
            if len(entries) == len(compared.entries) and all(_is_one_item(entry[-1]) for entry in entries):
                yield EntryList(text, entries, compared.position)


def _is_one_item(value: ast.AST) -> bool:
    kinds = {type(node) for node in ast.walk(value)}
    return ast.Subscript in kinds and ast.List not in kinds


def _is_inside(inner: EntryList, outer: EntryList) -> bool:
    """Whether a list lies within the model's entry of another, and so moves with it, as in a dict of grids."""
    start, end = outer.span_of(outer.position)
    first, _ = inner.span_of(0)
    _, last = inner.span_of(-1)
    return inner.text is outer.text and start <= first and last <= end


def _edits_within(entry_list: EntryList, edits: PlacedEdits) -> PlacedEdits:
    start, end = entry_list.span_of(entry_list.position)
    return [(text, edit) for text, edit in edits if text is entry_list.text and start <= edit.start < end]


def _move(entry_list: EntryList, original: str, edits: PlacedEdits) -> PlacedEdits:
    """Return the edits that put the original entry back, and append its edited form as the last entry."""
    start, end = entry_list.span_of(entry_list.position)
    inside = _edits_within(entry_list, edits)
    new = edited(entry_list.written, {TextEdit(edit.start - start, edit.end - start, edit.text) for _, edit in inside})
    others = [edit for edit in edits if edit not in inside]
    return [
        *others,
        (entry_list.text, TextEdit(start, end, original)),
        *((entry_list.text, edit) for edit in _append_entry(entry_list, new)),
    ]


def _append_entry(entry_list: EntryList, new: str) -> Iterator[TextEdit]:
    """Yield the edit that appends `new` to the list, in the layout of the user's entries."""
    text = entry_list.text.text
    start, end = entry_list.span_of(-1)
    margin = margin_at(text, start)
    rest = text[end:].partition("\n")[0]
    line_end = end + len(rest)
    if isinstance(entry_list.entries[-1][0], ast.stmt):
        yield TextEdit(line_end, line_end, f"\n{margin}{new}")
    elif not text[:start].endswith(f"\n{margin}"):
        line_start = text.rfind("\n", 0, end) + 1
        if "\n" not in new and line_end - line_start + len(f", {new}") <= MAX_LINE_LENGTH:
            yield TextEdit(end, end, f", {new}")
        else:  # it goes below the user's first entry
            first, _ = entry_list.span_of(0)
            below_first = " " * (first - text.rfind("\n", 0, first) - 1)
            lines = new.replace(f"\n{margin_at(text, first)}", f"\n{below_first}")
            yield TextEdit(end, end, f",\n{below_first}{lines}")
    elif ending := re.fullmatch(r"\s*(,?)\s*(#.*)?", rest):  # the user's comment stays on its line
        if ending[1]:
            yield TextEdit(line_end, line_end, f"\n{margin}{new},")
        else:
            yield TextEdit(end, line_end, f",{rest}\n{margin}{new}")
    else:
        yield TextEdit(end, end, f",\n{margin}{new}")


def _parallel_lists(model: ReplacedModel, compared: EntryList, edits: PlacedEdits) -> Iterator[EntryList]:
    """Yield the lists that have an entry for each model, such as their names, colours or grids."""
    zipped = _zipped_with_models(model)
    for text in model.code:
        for node in text.nodes:
            entries = _entries_of(text, node) if isinstance(node, ast.expr) else []
            if (
                len(entries) != len(compared.entries)
                or entries == compared.entries
                or model.flow.classes.calls(ast.walk(node))
            ):
                continue
            lists = [EntryList(text, entries, index) for index in range(len(entries))]
            named = (
                candidate
                for candidate in lists
                if candidate.label == compared.label or model.renaming.mentions(candidate.label)
            )
            labelled = [candidate for candidate in named if candidate.label and _edits_within(candidate, edits)]
            if labelled and all(candidate.label for candidate in lists):
                yield labelled[0]
            elif node in zipped:
                yield lists[compared.position]


def _zipped_with_models(model: ReplacedModel) -> set[ast.AST]:
    """Return the lists that are paired with the models by `zip` or an index, and so need a further item too.

    Otherwise `zip` would silently drop the new model, and `colors[i]` would fail for it.
    """
    flow = model.flow
    partners: list[ast.expr] = []
    for node in (node for text in model.code for node in text.nodes):
        match node:
            case ast.Call(ast.Name("zip"), items) if model.new.call in flow.models_of(node):
                partners += items
            case ast.Subscript(items, ast.Name() as index) if model.new.call in flow.models_of(index):
                partners.append(items)
    values = (value for node in partners if node in flow.variable_of for value in flow.variable_of[node].values)
    return {*partners, *values}


def label_in_parallel(model: ReplacedModel, compared: EntryList) -> str:
    """Return the name that another list has for the model's entry; "" if there is none."""
    for node in sorted(_zipped_with_models(model), key=ast.dump):
        if isinstance(node, ast.List | ast.Tuple) and len(node.elts) == len(compared.entries):
            match node.elts[compared.position]:
                case ast.Constant(str(label)) if model.renaming.mentions(label):
                    return label
    return ""
