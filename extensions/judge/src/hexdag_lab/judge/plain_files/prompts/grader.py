"""The grader of a file: the statements that lead to its score, and that a row's label reaches.

A label reaches a statement if that sees other values in a replay with false labels.
"""

from __future__ import annotations

import ast
import copy
import json
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import NamedTuple

from hexdag_lab.core.dag.cells import Place
from hexdag_lab.core.dag.code.slicing import changed_by
from hexdag_lab.core.dag.code.syntax import Function, copy_tree
from hexdag_lab.model_calls.formats import format_of

from .calls import RecordedCall
from .recorders import without_volatile
from .row_map import RowMap
from .sites import CodePosition, CodeStatement, callee_name, position_of
from .tracer import ValueTracer
from .values import Scalar
from .words import mentions

_DISPLAY = re.compile(r"p?print|display|write|set_(postfix|description)|debug|info|warn(ing)?|error|exception|sleep")
_PLACEHOLDER = re.compile(r"\{[\w!:.\[\]]*\}|%s|\$\w+")
_BLOCKS = ("body", "orelse", "finalbody", "handlers", "cases")
_JUMPS = (ast.Break, ast.Continue, ast.Raise)
_LOOPS = ast.For | ast.AsyncFor | ast.While


class Grader(NamedTuple):
    """Statements are given by their text, without the calls that ask the model.

    Attributes:
        statements: Those of the grader, with their places.
        code: All statements of the version.
        constants: By statement and expression, the values that the grader uses for every row, such as a threshold.
        judges: The models and options of the requests that a label reaches.
        points: By input, the most that a row can get, if the score is a share of all points.
        outline: All statements in their order, without the words that they send to the model.
    """

    statements: Mapping[str, Place]
    code: frozenset[str]
    constants: Mapping[tuple[str, str], str]
    judges: frozenset[str]
    points: frozenset[tuple[str, float]] = frozenset()
    outline: tuple[str, ...] = ()

    def difference(self, base: Grader) -> Place | None:
        """Return a place at which it differs from the grader of a base; None if the two are the same."""
        for text, place in self.statements.items():
            if text not in base.code:
                return place
        for key in self.constants.keys() & base.constants.keys():
            if self.constants[key] != base.constants[key]:
                return self.statements[key[0]]
        if self.judges != base.judges or self.points != base.points or not self.code.issuperset(base.statements):
            return Place("")
        return None


def find_reached(rows: RowMap, other: ValueTracer) -> set[CodeStatement]:
    """Return the statements that see other values in a second replay, and those that these decide on."""
    tracer = rows.tracer
    ours = _values_by_site(tracer, rows)
    theirs = _values_by_site(other, rows)
    sites = [site for site in ours.keys() | theirs.keys() if ours.get(site) != theirs.get(site)]
    reached = {tracer.code.sites[site].statement for site in (*sites, *_sites_with_raw_data(rows))}
    functions = {statement.function() for statement in reached} - {None}
    for statement in tracer.code.statements:
        is_decided = any(
            isinstance(outer.node, ast.If | ast.Match) and outer in reached for outer in statement.enclosing()
        )
        is_constant = isinstance(statement.node, ast.Return) and not statement.sites
        if is_decided or (is_constant and statement.function() in functions):
            reached.add(statement)
    return reached


def _values_by_site(tracer: ValueTracer, rows: RowMap) -> dict[int, Counter[Scalar]]:
    """Count the values of each expression. Their order is ignored, since threads and tasks end in any order."""
    sites = tracer.code.sites
    values: dict[int, Counter[Scalar]] = defaultdict(Counter)
    for site, scalars in tracer.scalars.items():
        if not sites[site].is_summarized:
            values[site].update(_steady(value) for value, _ in scalars)
    for site, _, columns in tracer.tables:
        column = columns.get(())
        # A statement may hand on a whole row, which has its input, and never look at the label.
        if column and not (sites[site].is_summarized or sites[site].is_base or rows.inputs_in(column)):
            values[site].update(map(_steady, column))
    return values


def _steady(value: Scalar) -> Scalar:
    return without_volatile(value) if isinstance(value, str) else value


def _sites_with_raw_data(rows: RowMap) -> Iterator[int]:
    """Yield the expressions whose value is the text of a whole data file, which keeps its true labels."""
    sample = list(rows.inputs)[:: max(1, len(rows.inputs) // 10)]
    shortest = sum(map(len, rows.inputs)) // 2
    for site, scalars in rows.tracer.scalars.items():
        text = scalars[0][0] if scalars else None
        is_long = isinstance(text, str) and len(text) > shortest
        if is_long and all(mentions(text, part) for part in sample) and not rows.prompts.find(str(text)):
            yield site


def describe_grader(
    rows: RowMap,
    reached: set[CodeStatement],
    score_sites: Collection[int],
    judge_calls: Collection[int],
    locate: Callable[[CodeStatement], Place],
) -> Grader:
    """Return the grader of the score that some expressions compute."""
    tracer = rows.tracer
    code = tracer.code
    judging = {place for number in judge_calls for place in tracer.calls[number].stack}
    asking = {place for seen in tracer.calls for place in seen.stack} - judging
    texts = {statement: _text_of(statement, _head(statement.node), asking) for statement in code.statements}
    scoring = {code.sites[site].statement: code.sites[site].node for site in score_sites}
    for statement, node in scoring.items():
        if _is_display(statement.node):  # the words around the score may change
            texts[statement] = _text_of(statement, _around(node, statement.node), asking)
    relevant = _leading_to(scoring.keys(), code.statements, _run_after(tracer, scoring.keys()))
    grading = reached | _in_functions_of_judge(tracer, judging, asking)
    grader = [statement for statement in code.statements if statement in grading and statement in relevant]
    samples = _sample_model_calls(rows, judge_calls)
    constants = {}
    for statement in grader:
        asks_judge = not judging.isdisjoint(_ends(statement))
        for expression, value in _constants(rows, statement, asking, [] if asks_judge else samples):
            constants[texts[statement], expression] = value
    judges = frozenset(_options_of(tracer.calls[number].call) for number in judge_calls)
    outline = tuple(_without_wording(statement, samples) for statement in code.statements)
    places = {texts[one]: locate(one) for one in grader}
    return Grader(places, frozenset(texts.values()), constants, judges, outline=outline)


def _sample_model_calls(rows: RowMap, judge_calls: Collection[int]) -> list[RecordedCall]:
    """Return one call from each place that asks about the rows."""
    by_stack = {}
    for number, seen in enumerate(rows.tracer.calls):
        if rows.owners[number] and number not in judge_calls:
            by_stack[seen.stack] = seen.call
    return list(by_stack.values())


# -- the text of a statement


def _head(node: ast.stmt) -> ast.stmt:
    head = copy.copy(node)
    for block in _BLOCKS:
        if hasattr(head, block):
            setattr(head, block, [])
    return head


def _around(node: ast.AST, statement: ast.stmt) -> ast.AST:
    """Return the argument of a `print`, or the part of an f-string, that an expression is in."""
    parts = [part.value for part in ast.walk(statement) if isinstance(part, ast.FormattedValue)]
    arguments = getattr(getattr(statement, "value", None), "args", [])
    return next((part for part in (*parts, *arguments) if node in ast.walk(part)), node)


def _text_of(statement: CodeStatement, node: ast.AST, asking: Collection[CodePosition]) -> str:
    """Return the dump of a node in which the calls that ask the model are replaced by `...`."""

    class Holes(ast.NodeTransformer):
        def visit_Call(self, call: ast.Call) -> ast.AST:
            if position_of(statement.file, call) in asking and not _has_own_loop(call):
                return ast.Constant(...)
            return self.generic_visit(call)

    return ast.dump(Holes().visit(copy_tree(node)))


def _without_wording(statement: CodeStatement, calls: list[RecordedCall]) -> str:
    head = copy_tree(_head(statement.node))
    for node in ast.walk(head):
        if isinstance(node, ast.Constant) and isinstance(text := node.value, str):
            # A single word may be a label or a key, which the prompt happens to have too.
            is_wording = not text.isidentifier() and any(_is_sent(text, call) for call in calls)
            if is_wording or any(text == call.receipt.model for call in calls):
                node.value = " ".join(sorted(_PLACEHOLDER.findall(text)))
    return ast.dump(head)


def _has_own_loop(call: ast.Call) -> bool:
    """Whether a call has a comparison within it, which is the grader, as in `sum(ask(text) == label for …)`."""
    return any(isinstance(part, ast.Compare) for part in ast.walk(call))


def _ends(statement: CodeStatement) -> set[CodePosition]:
    return {position_of(statement.file, part) for part in ast.walk(_head(statement.node))}


def _in_functions_of_judge(
    tracer: ValueTracer, judging: set[CodePosition], asking: set[CodePosition]
) -> set[CodeStatement]:
    """Return the statements of the functions that ask only the judge. Constant answers would not reveal them."""
    statements = tracer.code.statements
    of_judge = {statement.function() for statement in statements if judging & _ends(statement)}
    of_model = {statement.function() for statement in statements if asking & _ends(statement)}
    functions = of_judge - of_model - {None}
    return {statement for statement in statements if statement.function() in functions or statement in functions}


def _constants(
    rows: RowMap, statement: CodeStatement, asking: Collection[CodePosition], model_calls: list[RecordedCall]
) -> Iterator[tuple[str, str]]:
    """Yield the code and value of a statement's constants, except those sent to the model, such as its prompt."""
    tracer = rows.tracer
    calls = (part for part in ast.walk(_head(statement.node)) if isinstance(part, ast.Call))
    holes = [call for call in calls if position_of(statement.file, call) in asking and not _has_own_loop(call)]
    in_holes = {part for call in holes for part in ast.walk(call)}
    for site in statement.sites:
        node = tracer.code.sites[site].node
        if node in in_holes or (value := tracer.constant_at(site)) is None:
            continue
        if not any(_is_sent(value, call) for call in model_calls):
            yield ast.unparse(node), value


def _is_sent(template: str, call: RecordedCall) -> bool:
    pieces = [piece for piece in _PLACEHOLDER.split(template) if any(map(str.isalpha, piece))]
    return bool(pieces) and all(
        mentions(call.texts.request, piece) or mentions(call.prompt(), piece) for piece in pieces
    )


def _options_of(call: RecordedCall) -> str:
    api_format = format_of(call.texts.path)
    content = () if api_format is None else api_format.prompt_fields
    options = {name: value for name, value in json.loads(call.texts.request).items() if name not in content}
    return json.dumps([call.texts.path, options], sort_keys=True)


# -- what the score depends on


def _run_after(tracer: ValueTracer, scoring: Collection[CodeStatement]) -> set[CodeStatement]:
    """Return the statements that first run when the score is known."""
    clocks: dict[CodeStatement, list[int]] = defaultdict(list)
    for site, scalars in tracer.scalars.items():
        clocks[tracer.code.sites[site].statement] += [point.clock for _, point in (*scalars[:1], *scalars[-1:])]
    for site, point, _ in tracer.tables:
        clocks[tracer.code.sites[site].statement].append(point.clock)
    end = max(clock for statement in scoring for clock in clocks[statement] or [0])
    return {statement for statement, seen in clocks.items() if seen and min(seen) > end} - set(scoring)


def _leading_to(
    scoring: Iterable[CodeStatement], statements: list[CodeStatement], late: set[CodeStatement]
) -> set[CodeStatement]:
    """Return the statements that may bear on some others. Variables of the same name count as one."""
    relevant = set(scoring)
    callers = {
        function.node.name for one in relevant for function in one.enclosing() if isinstance(function.node, Function)
    }
    own = {statement.node.name for statement in statements if isinstance(statement.node, Function)}
    reads = {statement: _names_in(_head(statement.node)) for statement in statements}
    candidates = [statement for statement in statements if statement not in late and not _is_display(statement.node)]
    while True:
        relevant |= {outer for statement in relevant for outer in statement.enclosing()}
        needed = set().union(*(reads[statement] for statement in relevant))
        more = {
            statement
            for statement in candidates
            if statement not in relevant and (reads[statement] & callers or _bears_on(statement, needed, relevant, own))
        }
        if not more:
            return relevant
        relevant |= more


def _bears_on(statement: CodeStatement, needed: set[str], relevant: set[CodeStatement], own: set[str]) -> bool:
    """Whether a statement may affect the `needed` variables or the flow of a `relevant` statement."""
    node = _head(statement.node)
    function = statement.function()
    if isinstance(node, Function | ast.ClassDef):
        return node.name in needed or node.name.startswith("__")
    if isinstance(node, ast.Return):
        return function in relevant
    if isinstance(node, _JUMPS) or any(isinstance(part, ast.Yield | ast.YieldFrom) for part in ast.walk(node)):
        left = (outer for outer in statement.enclosing() if isinstance(outer.node, _LOOPS | Function))
        return next(left, None) in relevant
    written = changed_by(statement.node) if statement.node is node or not hasattr(node, "body") else set()
    written |= {part.id for part in ast.walk(node) if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store)}
    if function is not None and isinstance(function.node, Function):  # it may change what its caller has passed
        needed = needed | {parameter.arg for parameter in function.node.args.args if function in relevant}
    has_effects = isinstance(node, ast.Expr) and bool(_names_in(node) & own)
    return has_effects or not needed.isdisjoint(written)


def _names_in(node: ast.AST) -> set[str]:
    """Return the names in a node, including attributes, since those may be methods."""
    return {getattr(part, "id", None) or getattr(part, "attr", "") for part in ast.walk(node)} - {""}


def _is_display(node: ast.stmt) -> bool:
    if not isinstance(node, ast.Expr):
        return False
    if isinstance(node.value, ast.Call):
        return _DISPLAY.fullmatch(callee_name(node.value)) is not None
    return not isinstance(node.value, ast.Await | ast.Yield | ast.YieldFrom)
