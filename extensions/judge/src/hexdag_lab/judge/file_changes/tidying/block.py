"""`ModelBlock`: the statements that make, fit and score one of several models that the user compares."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple

from hexdag_lab.core.dag.code.syntax import Function, ImportStatement

from .code import ParsedCode, called_name
from .flow import FlowVariable
from .replacement import ReplacedModel
from .rivals import SAVES, has_score

StatementRole = Literal["own", "shared", "rival", "neutral"]
"""Whose variables a statement has: those of the scored model, also those of others, only these, or none."""

_CHANGES = re.compile(r"(partial_)?fit\w*|set_params|append|extend|insert|update|add")
_PLOTS = re.compile(r"\b(plt|sns|px|fig|axe?s?\d?)[.\[]|\.plot\b|\bplot_\w+\(|Display\b")
_WRITES_ROWS = re.compile(r"\.to_(csv|parquet|excel|sql)\(")
_REPORTS = re.compile(r"confusion_matrix\(|crosstab\(")


class CannotJoin(Exception):
    """The user's code has a form in which a further model cannot be added safely."""


class BlockStatement(NamedTuple):
    """A statement, and the one in whose body it stands; None at the top of a cell or a script."""

    text: ParsedCode
    node: ast.stmt
    parent: ast.AST | None
    role: StatementRole

    @property
    def code(self) -> str:
        """Its code, without comments."""
        return ast.unparse(self.node)

    @property
    def is_print(self) -> bool:
        """Whether it only prints."""
        match self.node:
            case ast.Expr(ast.Call() as call):
                return called_name(call) in ("print", "display", "info")
        return False

    @property
    def is_plot(self) -> bool:
        """Whether it draws."""
        return bool(_PLOTS.search(self.code))

    @property
    def is_displayed(self) -> bool:
        """Whether it is a value that a notebook shows if it ends a cell."""
        if not isinstance(self.node, ast.Expr) or self.is_print or self.is_plot or SAVES.search(self.code):
            return False
        return not (isinstance(self.node.value, ast.Call) and _CHANGES.fullmatch(called_name(self.node.value)))


class StatementRun(NamedTuple):
    """Some statements that are repeated together, below the `anchor`."""

    statements: list[BlockStatement]
    anchor: BlockStatement


class ModelBlock:
    """What belongs to the scored model.

    Args:
        model: The new model, in the place of the original.
        last: The last cell or block that leads to the score.

    Attributes:
        variables: The variables that only this model fills.
        statements: All statements of the file, from the top.
        runs: What is repeated for the new model.
        followers: The statements that ship the model or its predictions, which get the new one instead.

    Raises:
        CannotJoin: If the model's statements cannot be separated from the file's other code.
    """

    def __init__(self, model: ReplacedModel, last: int) -> None:
        self._model = model
        self._last = last
        used = (variable for variable in model.flow.variables if variable.uses)
        self.variables = [variable for variable in used if variable.models == {model.new.call}]
        texts = [text for text in model.code if isinstance(text.key, int)]
        self.statements = [statement for text in texts for statement in self._classify(text, text.statements, None)]
        repeated = self._with_headings(self._leading_to(self._reports(), self._own))
        if not any(model.new.call in ast.walk(statement.node) for statement in repeated):
            raise CannotJoin
        if not self.scoring_loops and not any(map(self._may_give_score, repeated)):
            raise CannotJoin
        self.runs = [StatementRun(run, self._anchor_of(run)) for run in self._runs_of(repeated)]
        self.followers = self._followers([statement for statement in self._own if statement not in repeated])

    # -- whose statement

    @property
    def _own(self) -> list[BlockStatement]:
        return [statement for statement in self.statements if statement.role == "own"]

    def variables_in(self, code: ast.AST) -> set[FlowVariable]:
        """Return the variables that some code reads or sets."""
        variable_of = self._model.flow.variable_of
        return {variable_of[node] for node in ast.walk(code) if node in variable_of}

    def is_own(self, code: ast.AST) -> bool:
        """Return whether some code has the model, or one of its variables."""
        return self._model.new.call in ast.walk(code) or not self.variables_in(code).isdisjoint(self.variables)

    def has_rival(self, code: ast.AST) -> bool:
        """Return whether some code has another model, or a variable that only other models fill."""
        new = self._model.new.call
        if any(call is not new for call in self._model.flow.classes.calls(ast.walk(code))):
            return True
        return any(variable.models and new not in variable.models for variable in self.variables_in(code))

    def _classify(self, text: ParsedCode, body: Sequence[ast.stmt], parent: ast.AST | None) -> Iterator[BlockStatement]:
        """Yield each statement with its role: about this model, a rival, both or neither."""
        for node in body:
            is_own = self.is_own(node)
            has_rival = self.has_rival(node)
            if isinstance(node, Function) and self._model.new.call not in ast.walk(node):
                if any(variable.is_global and variable in self.variables for variable in self.variables_in(node)):
                    raise CannotJoin  # a helper that reads the original model would not see the new one
                is_own = has_rival = False
            tested = self._model.flow.models_of(node.test) if isinstance(node, ast.If) else frozenset()
            has_rival |= is_own and len(tested) > 1 and bool(getattr(node, "orelse", ()))  # its `else` is another's
            if is_own and has_rival and hasattr(node, "body") and not tested:
                if any(self.is_own(part) for part in ast.iter_child_nodes(node) if isinstance(part, ast.expr)):
                    yield BlockStatement(text, node, parent, "shared")
                    continue
                inner = [part for part in ast.iter_child_nodes(node) if isinstance(part, ast.stmt)]
                yield from self._classify(text, inner, node)
            elif is_own:
                yield BlockStatement(text, node, parent, "shared" if has_rival else "own")
            else:
                yield BlockStatement(text, node, parent, "rival" if has_rival else "neutral")

    def is_later(self, statement: BlockStatement) -> bool:
        """Return whether a statement stands below the cell or the line of the score."""
        key = statement.text.piece_of(statement.node).key
        return isinstance(key, int) and key > self._last

    def _may_give_score(self, statement: BlockStatement) -> bool:
        return has_score(self._model.flow, statement.node) and not self.is_later(statement)

    @property
    def scoring_loops(self) -> list[ast.For]:
        """The loops that score the original model and others in turn, and may give the score of the study."""
        flow = self._model.flow
        nodes = (
            node
            for statement in self.statements
            if self._may_give_score(statement)
            for node in ast.walk(statement.node)
        )
        loops = (node for node in nodes if isinstance(node, ast.For))
        return [loop for loop in loops if flow.models_of(loop.iter) > {self._model.new.call} and has_score(flow, loop)]

    def set_by(self, statement: BlockStatement) -> set[FlowVariable]:
        """Return the variables that a statement assigns or changes."""
        targets: list[ast.AST] = []
        for node in ast.walk(statement.node):
            match node:
                case ast.Name(ctx=ast.Store()) | ast.FunctionDef():
                    targets.append(node)
                case ast.Subscript(owner, ctx=ast.Store()) | ast.Attribute(owner, ctx=ast.Store()):
                    targets += ast.walk(owner)
                case ast.Expr(ast.Call(ast.Attribute(owner, method)) as call):
                    if _CHANGES.fullmatch(method) or "inplace=True" in ast.unparse(call):
                        targets += ast.walk(owner)
        variable_of = self._model.flow.variable_of
        return {variable_of[node] for node in targets if node in variable_of}

    # -- what is repeated

    def _reports(self) -> list[BlockStatement]:
        """Return the statements that compute, print or collect a score, or whose results the user compares."""
        shared = (statement for statement in self.statements if statement.role == "shared")
        compared = {variable for statement in shared for variable in self.variables_in(statement.node)}
        scores: set[FlowVariable] = set()
        reports = []
        for statement in self._own:
            is_scoring = has_score(self._model.flow, statement.node)
            has_number = is_scoring or _REPORTS.search(statement.code) or scores & self.variables_in(statement.node)
            changed = self.set_by(statement)
            if has_number:
                scores |= changed.intersection(self.variables)
            is_collected = any(variable.models - {self._model.new.call} for variable in changed)
            is_collected |= bool(has_number and changed.difference(self.variables))
            is_shown = has_number and (statement.is_print or statement.is_displayed)
            is_needed = is_collected or changed & compared or self._may_give_score(statement)
            if is_needed or ((is_shown or is_scoring) and not statement.is_plot and self._is_at_hand(statement)):
                reports.append(statement)
        return reports

    def _is_at_hand(self, statement: BlockStatement) -> bool:
        """Whether a statement is near the model's block. A later cell that only looks at the original is not.

        Such a cell stays with the original model, which keeps the change short.
        """
        if not self.is_later(statement):
            return True
        neighbours = (neighbour for neighbour in self.statements if neighbour.text is statement.text)
        return any(neighbour.role in ("rival", "shared") or not self.is_later(neighbour) for neighbour in neighbours)

    def _leading_to(self, ends: Sequence[BlockStatement], among: Sequence[BlockStatement]) -> list[BlockStatement]:
        """Return the statements `ends`, and those of `among` that set the variables which they need."""
        needed: set[FlowVariable] = set()
        leading = []
        for statement in reversed(among):
            if statement in ends or self.set_by(statement) & needed:
                leading.append(statement)
                needed |= self.variables_in(statement.node).intersection(self.variables)
        return leading[::-1]

    def _with_headings(self, repeated: Sequence[BlockStatement]) -> list[BlockStatement]:
        """Add the lines such as `print("Random Forest")` that stand right above a repeated statement."""
        chosen = list(repeated)
        for statement, below in reversed(list(zip(self.statements, self.statements[1:], strict=False))):
            is_text = (
                statement.role == "neutral"
                and statement.is_print
                and not re.search(r"\.(shape|head)|\{", statement.code)
            )
            if is_text and below in chosen and (statement.text, statement.parent) == (below.text, below.parent):
                is_close = below.is_print and below.node.lineno == (statement.node.end_lineno or 0) + 1
                if is_close or self._model.renaming.mentions(statement.code):
                    chosen.append(statement)
        return [statement for statement in self.statements if statement in chosen]

    def _between(self, first: BlockStatement, last: BlockStatement) -> list[BlockStatement]:
        return self.statements[self.statements.index(first) + 1 : self.statements.index(last)]

    def _runs_of(self, repeated: Sequence[BlockStatement]) -> list[list[BlockStatement]]:
        runs = [[repeated[0]]]
        for statement in repeated[1:]:
            if self._continues(runs[-1], statement):
                runs[-1].append(statement)
            else:
                runs.append([statement])
        return runs

    def _continues(self, run: Sequence[BlockStatement], statement: BlockStatement) -> bool:
        """Whether a statement can be copied together with the run above it, given what stands between them."""
        between = self._between(run[-1], statement)
        if statement.parent is not run[-1].parent or any(other.role in ("rival", "shared") for other in between):
            return False
        # What stands above the new score also runs on the hidden test labels, so that gets no further user code.
        if self.is_later(statement) and (statement.text is not run[-1].text or any(map(self._is_risky, between))):
            return False
        read = {variable for other in run for variable in self.variables_in(other.node)}
        return not any(self.set_by(other) & read for other in between if other.role == "neutral")

    def _is_risky(self, statement: BlockStatement) -> bool:
        is_harmless = statement.is_print or isinstance(statement.node, ImportStatement)
        return self.is_later(statement) and not is_harmless

    def _anchor_of(self, run: Sequence[BlockStatement]) -> BlockStatement:
        """Return the statement after which a run's copy goes: below the original model's plots and reports."""
        anchor = run[-1]
        for below in self.statements[self.statements.index(anchor) + 1 :]:
            if (below.text, below.parent) != (anchor.text, anchor.parent) or below.role not in ("own", "neutral"):
                break
            if self._is_risky(below) and not self.is_later(run[0]):
                break
            is_close = below.node.lineno == (anchor.node.end_lineno or 0) + 1
            is_rule = below.is_print and is_close and not re.search("[A-Za-z]", below.code.removeprefix("print"))
            is_about_original = below.is_plot or _REPORTS.search(below.code) or (below.role == "own" and below.is_print)
            if not (is_about_original or is_rule) or SAVES.search(below.code):
                break
            anchor = below
        return anchor

    # -- what the user ships

    def _followers(self, rest: Sequence[BlockStatement]) -> list[BlockStatement]:
        """Return those of `rest` that save or use the final model, with the statements that they depend on."""
        binding = [
            run for run in self.runs if any(self.set_by(statement) & {*self.variables} for statement in run.statements)
        ]
        below = self.statements[self.statements.index(binding[-1].anchor) + 1 :] if binding else []
        writes_rows = any(_WRITES_ROWS.search(statement.code) for statement in below)
        shipping = [
            statement
            for statement in rest
            if SAVES.search(statement.code)
            or any(isinstance(node, ast.Return) for node in ast.walk(statement.node))
            or (
                writes_rows
                and not statement.is_plot
                and re.search(r"\.predict|\] = |DataFrame\(|\.to_", statement.code)
            )
        ]
        if not shipping:
            return []
        if any(statement not in below for statement in shipping):
            raise CannotJoin
        rest = [statement for statement in rest if statement in below]
        examples = [statement for statement in rest if ".predict(" in statement.code and not statement.is_plot]
        followers = self._leading_to([*shipping, *examples], rest)
        changed: set[FlowVariable] = set()
        for statement in rest:
            if statement in followers or changed & self.variables_in(statement.node):
                followers.append(statement)
                changed |= self.set_by(statement).intersection(self.variables)
        return [statement for statement in rest if statement in followers]
