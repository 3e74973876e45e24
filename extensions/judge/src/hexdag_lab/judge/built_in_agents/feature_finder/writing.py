"""Writes a recipe into the user's text, and leaves every other character as it is."""

from __future__ import annotations

import ast
from collections.abc import Collection, Iterator, Sequence
from itertools import count

from hexdag_lab.core.dag.code.syntax import lines_of, name_nodes, root_of
from hexdag_lab.core.dag.regions import RegionKey
from hexdag_lab.judge.built_in_agents.tuner.reading import nodes_in, statements_in
from hexdag_lab.judge.built_in_agents.tuner.writing import WIDTH, TextEdit, edited, span

from .placing import insert_above
from .reading import ColumnList, Regions, column_lists, dropped_by, keyed_statements, quotation_mark, text_in
from .recipe import FRAME, Feature, FeatureRecipe, FeatureSite, StepRoute, quote
from .step_writing import write_steps


def write_recipe(regions: Regions, recipe: FeatureRecipe) -> dict[RegionKey, str] | None:
    """Return the regions with the features; None if the statement or a list that these need is gone."""
    steps = [feature for feature in recipe.features if feature.step]
    columns = [feature for feature in recipe.features if not feature.step]
    if steps and recipe.route is not None:
        # First, since it finds statements by their text, and a kept column changes the one that drops it.
        with_steps = write_steps(regions, recipe.route, steps)
        if with_steps is None:
            return None
        regions = with_steps
        columns += _kept_for(steps, recipe.route, quotation_mark(regions))
        if not columns:
            return with_steps
    return _write_columns(regions, recipe._replace(features=tuple(columns)))


def _kept_for(steps: Sequence[Feature], route: StepRoute, mark: str) -> Iterator[Feature]:
    """Yield the raw columns of some steps, if they reach the model within the user's frame."""
    if route.target is not None:
        return
    for name in dict.fromkeys(step.sources[0] for step in steps):
        yield Feature(name, "", (name,), route.lists)
        # The user's own `fillna(0)` would put numbers among the texts of an encoder.
        needs_texts = any(step.step != "means" for step in steps if name in step.sources)
        if route.cleaning and (needs_texts or "astype" in route.cleaning):
            cleaning = route.cleaning.replace('"', mark)
            yield Feature(name, f"{FRAME}[{quote(name, mark)}]{cleaning}", (name,))


def _write_columns(regions: Regions, recipe: FeatureRecipe) -> dict[RegionKey, str] | None:
    """Return the regions with the recipe's new columns written in, or None if it no longer fits the code."""
    site = recipe.site
    if site is None:
        return None
    statement = keyed_statements(regions.get(site.region, "")).get(site.statement)
    lists = column_lists(regions)
    needed = {key for feature in recipe.features for key in feature.lists}
    if statement is None or not needed <= {columns.key for columns in lists}:
        return None

    mark = quotation_mark(regions)
    kept = {feature.name for feature in recipe.features if not feature.expression}
    edits = {region: list(_remove_drops(text, kept)) for region, text in regions.items()}
    for columns in lists:
        text = regions[columns.region]
        added = [feature.as_item(mark) for feature in recipe.features if columns.key in feature.lists]
        start, _ = span(text, columns.node)
        is_gone = any(edit.start <= start < edit.end for edit in edits[columns.region])
        if added:
            edits[columns.region].append(_extend(text, columns, added))
        elif columns.is_dropped and kept.intersection(columns.names) and not is_gone:
            edits[columns.region] += _shorten(text, columns, kept)
    region, above = _place_of_setup(regions, recipe, statement, lists)
    lines = _setup_lines(regions[region], above, recipe.features)
    if region == site.region and _can_move_up(regions[region], above, statement, recipe):
        statement = above  # an encoder's lines stay together
    if above is not statement:
        edits[region].append(insert_above(regions[region], above, lines))
        lines = []
    if any(feature.expression for feature in recipe.features):
        borrowed = [frame for frame in site.frames if _is_borrowed(frame, statement, regions[site.region])]
        lines += [f"{frame} = {frame}.copy()" for frame in borrowed]
    lines += _assignments(regions, site, recipe.features)
    edits[site.region].append(insert_above(regions[site.region], statement, lines))
    return {region: edited(text, edits[region]) for region, text in regions.items()}


def _place_of_setup(
    regions: Regions, recipe: FeatureRecipe, statement: ast.stmt, lists: Sequence[ColumnList]
) -> tuple[RegionKey, ast.stmt]:
    """Return the statement above which encoders are fitted: the site, or an earlier list that names their columns."""
    assert recipe.site is not None
    needed = {key for feature in recipe.features if feature.group for key in feature.lists}
    places = [(recipe.site.region, statement)]
    for columns in lists:
        if columns.key in needed:
            line = columns.node.lineno
            holders = (node for node in statements_in(regions[columns.region]) if node.lineno <= line)
            places.append((columns.region, max(holders, key=lambda node: node.lineno)))
    order = list(regions)
    return min(places, key=lambda place: (order.index(place[0]), place[1].lineno))


def _can_move_up(text: str, above: ast.stmt, statement: ast.stmt, recipe: FeatureRecipe) -> bool:
    """Whether the statements from one to the other only list columns, or set others than the features read."""
    sources = {name for feature in recipe.features for name in (feature.name, *feature.sources)}
    for node in (node for node in statements_in(text) if above.lineno <= node.lineno < statement.lineno):
        match node:
            case _ if node.col_offset != statement.col_offset:
                return False
            case ast.Assign([ast.Name()], ast.List() | ast.Constant() as value) if not name_nodes(value):
                continue
            case ast.Assign([ast.Subscript(ast.Name(frame), ast.Constant(column))], value) if column not in sources:
                parts = [part for part in ast.walk(value) if isinstance(part, ast.Subscript)]
                by_name = {part.value for part in parts if isinstance(part.slice, ast.Constant)}
                if all(name in by_name for name in name_nodes(value) if name.id == frame):
                    continue
        return False
    return True


def _setup_lines(text: str, statement: ast.stmt, features: Sequence[Feature]) -> list[str]:
    """Return the lines that set up the features' encoders, imports first, without any that the code has above."""
    above = {ast.unparse(node) for node in statements_in(text) if node.lineno < statement.lineno}
    lines = dict.fromkeys(line for feature in features for line in feature.setup.splitlines())
    return sorted((line for line in lines if line not in above), key=lambda line: not line.startswith("from "))


def _is_borrowed(frame: str, statement: ast.stmt, text: str) -> bool:
    """Whether a variable has the frame of a function's caller, which that function leaves unchanged so far."""
    functions = (node for node in nodes_in(text) if isinstance(node, ast.FunctionDef) and statement in ast.walk(node))
    nodes = [node for function in functions for node in ast.walk(function)]
    for node in nodes:
        match node:
            case ast.Name(name, ast.Store()) if name == frame and node.lineno < statement.lineno:
                return False
            case ast.Subscript(ctx=ast.Store() | ast.Del()) | ast.Attribute(attr="pop" | "insert"):
                if root_of(node) == frame:
                    return False
            case ast.keyword("inplace"):
                return False
    return any(isinstance(node, ast.arg) and node.arg == frame for node in nodes)


def _assignments(regions: Regions, site: FeatureSite, features: Sequence[Feature]) -> list[str]:
    """Return the lines that assign the features to each frame, in a loop if that is shorter."""
    mark = quotation_mark(regions)
    computed = sorted((feature for feature in features if feature.expression), key=lambda feature: feature.sources)
    lines = [_assignment(feature, mark) for feature in computed]
    if len(site.frames) == 1 or len(lines) <= 1:
        return [line.replace(FRAME, frame) for line in lines for frame in site.frames]
    taken = {name.id for text in regions.values() for name in name_nodes(*statements_in(text))}
    variable = next(name for number in count() if (name := f"frame{number or ''}") not in taken)
    body = [f"    {line.replace(FRAME, variable)}" for line in lines]
    return [f"for {variable} in ({', '.join(site.frames)}):", *body]


def _assignment(feature: Feature, mark: str) -> str:
    line = f"{FRAME}[{feature.as_target(mark)}] = {feature.expression}"
    return f"{line}  # {feature.comment}" if feature.comment else line


def _extend(text: str, columns: ColumnList, items: Sequence[str]) -> TextEdit:
    """Return the edit that appends names to a list: a line each if the existing ones have, else filling the line."""
    elements = columns.node.elts
    start, end = span(text, elements[-1])
    line_start = text.rfind("\n", 0, start) + 1
    first_in_line = next(element for element in elements if element.lineno == elements[-1].lineno)
    margin = " " * (span(text, first_in_line)[0] - line_start)
    rest = text[end:].partition("\n")[0]
    if not text[line_start:start].strip() and rest.partition("#")[0].strip() == ",":
        return TextEdit(end + len(rest), end + len(rest), "".join(f"\n{margin}{item}," for item in items))
    added = ""
    width = end - line_start
    can_break = isinstance(columns.node, ast.List) and len(margin) < WIDTH // 2
    for item in items:
        width += len(item) + 2
        if width >= WIDTH and can_break:
            added += f",\n{margin}{item}"
            width = len(margin) + len(item)
        else:
            added += f", {item}"
    return TextEdit(end, end, added)


def _shorten(text: str, columns: ColumnList, names: Collection[str]) -> Iterator[TextEdit]:
    """Yield the edits that remove `names` from a list of columns in the code."""
    spans = [span(text, element) for element in columns.node.elts]
    staying = [index for index, name in enumerate(columns.names) if name not in names]
    if len(staying) < 2:  # a tuple would need a comma
        yield TextEdit(*span(text, columns.node), f"[{''.join(text[slice(*spans[index])] for index in staying)}]")
        return
    for index in range(staying[-1]):
        if index not in staying:
            yield TextEdit(spans[index][0], spans[index + 1][0], "")
    yield TextEdit(spans[staying[-1]][1], spans[-1][1], "")


def _remove_drops(text: str, names: Collection[str]) -> Iterator[TextEdit]:
    """Remove the calls that would have nothing left to drop."""
    statements = {node.value: node for node in nodes_in(text) if isinstance(node, ast.Assign | ast.Expr)}
    for node in nodes_in(text):
        match node:
            case ast.Delete(targets=[ast.Subscript(slice=column)]) if text_in(column) in names:
                yield _remove_lines(text, node)
            case ast.Call(func=ast.Attribute(attr="drop", value=frame)) if _drops_only(node, names):
                statement = statements.get(node)
                target = statement.targets[0] if isinstance(statement, ast.Assign) else frame
                if statement is not None and ast.unparse(target) == ast.unparse(frame):
                    yield _remove_lines(text, statement)
                else:
                    yield TextEdit(span(text, frame)[1], span(text, node)[1], ".copy()" if statement else "")


def _drops_only(call: ast.Call, names: Collection[str]) -> bool:
    items = [item for argument in dropped_by(call) for item in getattr(argument, "elts", [argument])]
    return bool(items) and all(text_in(item) in names for item in items)


def _remove_lines(text: str, statement: ast.stmt) -> TextEdit:
    lengths = [len(line) for line in lines_of(text)]
    return TextEdit(sum(lengths[: statement.lineno - 1]), sum(lengths[: statement.end_lineno]), "")
