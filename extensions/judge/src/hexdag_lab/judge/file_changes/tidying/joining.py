"""If the user compares models in separate variables, keeps the original, and repeats its block for the new one.

The other passes say how each line would read if the new model stayed in its place. That is the text of the copy.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence
from itertools import count
from typing import NamedTuple

from hexdag_lab.core.dag.code.syntax import ImportStatement, first_line, lines_of, name_nodes
from hexdag_lab.judge.file_changes.text_edits import TextEdit, edited, margin_at, span

from .block import BlockStatement, CannotJoin, ModelBlock, StatementRun
from .code import ParsedCode, PlacedEdits, apply_edits, are_allowed
from .flow import FlowVariable, ModelFlow
from .grids import searches_in
from .replacement import ModelSite, ReplacedModel
from .tables import entries_of
from .variables import RenamedVariables, edits_of

MAX_REPEATED_LINES = 30  #: a longer block makes a change that nobody reads
_LABEL = re.compile(r"""(?<![\w\[])(['"])[\w ]+\1""")  #: a plain string, but not a key that is looked up
_STEPS_OF_TUNER = {"make_pipeline", "SimpleImputer", "StandardScaler"}

StatementPlace = tuple[int, int]
"""The index of a text, and that of a statement among `numbered_statements`. Tidy imports do not change it."""


class JoinedCode(NamedTuple):
    """The code with both models.

    Attributes:
        names: What the new block calls each of the original variables.
        twins: Each repeated statement and its copy. A heading that only the copy has is paired with the line below.
    """

    code: list[ParsedCode]
    names: dict[str, str]
    twins: list[tuple[StatementPlace, StatementPlace]]


class _CopiedStatement(NamedTuple):
    original: BlockStatement
    above: str  #: blank lines and comments
    code: str


def numbered_statements(text: ParsedCode) -> list[ast.stmt]:
    """Return all statements but imports, from the top."""
    statements = (node for node in text.nodes if isinstance(node, ast.stmt) and not isinstance(node, ImportStatement))
    return sorted(statements, key=lambda node: (node.lineno, node.col_offset))


def join_model(
    model: ReplacedModel,
    original: ModelSite,
    before: Sequence[ParsedCode],
    variables: RenamedVariables,
    wording: PlacedEdits,
    last: int,
) -> JoinedCode | None:
    """Return the code in which the new model follows the original; None if that cannot be written safely.

    Args:
        model: The new one, in the place of the original.
        original: The model in the unchanged code.
        before: That code.
        variables: How these would be renamed.
        wording: The edits of labels and comments.
        last: The last cell or block that leads to the score.
    """
    try:
        return _BlockWriter(model, ModelBlock(model, last), variables, wording).write(original, before)
    except CannotJoin:
        return None


class _BlockWriter:
    def __init__(self, model: ReplacedModel, block: ModelBlock, renamed: RenamedVariables, wording: PlacedEdits):
        self._model = model
        self._block = block
        self._wording = wording
        self._names: dict[str, str] = {}
        self._edits = list(wording)
        for variable, name in self._new_names(renamed):
            edits = edits_of(variable, name)
            is_shared = variable.is_global and variable.name in model.whole.shared_names
            if not edits or variable.is_fixed or is_shared:
                raise CannotJoin
            self._names[variable.name] = name
            self._edits += edits

    # -- names

    def _new_names(self, renamed: RenamedVariables) -> Iterator[tuple[FlowVariable, str]]:
        """Yield each variable that needs another name in the repeated block, with that name."""
        block = self._block
        repeated = [statement for run in block.runs for statement in run.statements]
        of_copy = {variable for statement in repeated for variable in block.set_by(statement)}
        of_followers = {variable for statement in block.followers for variable in block.set_by(statement)}
        for variable in block.variables:
            if variable not in of_copy | of_followers:
                continue
            if variable.name in renamed.names:
                yield variable, renamed.names[variable.name]
            elif variable in of_copy and not self._can_be_reused(variable):
                yield variable, self._names.get(variable.name) or self._free_name(variable.name)

    def _can_be_reused(self, variable: FlowVariable) -> bool:
        """Whether the copy may keep a name, as when each model is `clf` and no later code wants the original."""
        block = self._block
        users = [statement for statement in block.statements if variable in block.variables_in(statement.node)]
        if len(users) == 1 and hasattr(users[0].node, "body") and not variable.is_global:  # of a repeated function
            return True
        namesakes = (
            other for other in self._model.flow.variables if other.name == variable.name and other is not variable
        )
        if not any(other.models for other in namesakes) and users[0].node is not _loop_of(variable):
            return False
        run = next(run for run in block.runs if any(statement in users for statement in run.statements))
        inside = block.statements[block.statements.index(run.statements[0]) : block.statements.index(run.anchor) + 1]
        return all(statement in inside or statement in block.followers for statement in users)

    def _free_name(self, name: str) -> str:
        """Return an unused name for the new model's counterpart of a variable, such as `model2` for `model1`."""
        taken = {*self._model.words, *self._names.values()}
        short = self._model.renaming.new.abbreviation
        if self._model.renaming.mentions(name):
            choices = self._model.renaming.names_for(name)
        elif numbered := re.fullmatch(r"((?:model|clf|reg|classifier|\w*pred\w*?|acc\w*?|score)_?)(\d)", name):
            choices = (f"{numbered[1]}{number}" for number in count(int(numbered[2]) + 1))
        else:
            choices = (f"{name}_{short}{number or ''}" for number in count())
        return next(choice for choice in choices if choice not in taken)

    # -- text

    def _edits_in(self, text: ParsedCode, start: int, end: int) -> list[TextEdit]:
        return list(dict.fromkeys(edit for owner, edit in self._edits if owner is text and start <= edit.start < end))

    def _reword(self, text: ParsedCode, start: int, end: int, *more: TextEdit) -> str:
        edits = [*self._edits_in(text, start, end), *more]
        return edited(
            text.text[start:end], (TextEdit(edit.start - start, edit.end - start, edit.text) for edit in edits)
        )

    def _has_label(self, text: ParsedCode, start: int, end: int) -> bool:
        return any(owner is text and start <= edit.start < end for owner, edit in self._wording)

    def _names_original(self, text: str) -> bool:
        return any(mention.is_certain for mention in self._model.renaming.mentions(text))

    def _relabel(self, label: str) -> str:
        return self._model.renaming.reword(label, self._model.renaming.mentions(label))

    def _copy_of(self, statement: BlockStatement, *, is_first: bool) -> _CopiedStatement:
        """Return a statement and its comments, reworded for the new model, or raise `CannotJoin`."""
        text = statement.text
        start, end = _lines_span(statement)
        stop = span(text.text, statement.node)[1]
        code = self._reword(text, start, stop, *self._printing(statement))
        if self._names_original(re.sub(r"#.*", "", code)):
            raise CannotJoin
        remark = self._reword(text, stop, end).rstrip()
        has_news = re.search(r"\d", remark) or self._names_original(remark)  # such as the old score
        above = ""
        for first, last in _lines_above(statement):
            line = self._reword(text, first, last)
            if not line.strip():
                above += line * (bool(above) or not is_first)
            elif re.search(r"\d|\w ?=|\w\(", line) or self._names_original(line):  # a numbered step, or old code
                continue
            elif not is_first or self._has_label(text, first, last):
                above += line
        return _CopiedStatement(statement, re.sub(r"\n\s*\n", "\n\n", above), code + ("" if has_news else remark))

    def _printing(self, statement: BlockStatement) -> list[TextEdit]:
        """Return the edits that print a cell's last value, since a notebook displays only one."""
        if not (statement.is_displayed and statement.node is statement.text.statements[-1]):
            return []
        node = statement.node
        assert isinstance(node, ast.Expr)
        is_user_function = isinstance(node.value, ast.Call) and self._model.flow.function_of(node.value)
        if is_user_function or len(statement.text.pieces) > 1:  # the user's function prints, and a script shows nothing
            return []
        start, end = span(statement.text.text, node)
        return [TextEdit(start, start, "print("), TextEdit(end, end, ")")]

    def _copies_of(self, run: StatementRun) -> list[_CopiedStatement]:
        """Copy consecutive statements for the new model, and add a heading where they would have none."""
        copies = [self._copy_of(one, is_first=one is run.statements[0]) for one in run.statements]
        first = copies[0]
        label = self._model.renaming.new.label
        margin = margin_at(first.code, 0)
        prints = [copy for copy in copies if copy.code.lstrip().startswith("print(")]
        if prints and not any(self._has_label(copy.original.text, *_lines_span(copy.original)) for copy in copies):
            # The output would have two sets of numbers, and nothing to tell them apart.
            mark = "'" if "'" in prints[0].code and '"' not in prints[0].code else '"'
            heading = prints[0]._replace(code=f"{margin}print({mark}{label}{mark})")
            index = copies.index(prints[0])
            copies[index : index + 1] = [heading, prints[0]._replace(above="")]
        is_block = len(run.statements) > 2 and self._model.new.call in ast.walk(first.original.node)
        if is_block and not copies[0].above:
            copies[0] = copies[0]._replace(above=f"{margin}# {label}\n")
        return copies

    # -- the whole

    def write(self, original: ModelSite, before: Sequence[ParsedCode]) -> JoinedCode:
        """Return the code with the original model, the copies and the further entries."""
        edits = [
            self._restore(original),
            *self._restore_searches(original, before),
            *self._of_followers(),
            *self._of_tables(),
        ]
        insertions = []
        for run in self._block.runs:
            copies = self._copies_of(run)
            anchor = run.anchor
            end = _end_of(anchor)
            gap = "\n" * (len(run.statements) > 1 or bool(copies[0].above) or hasattr(anchor.node, "body"))
            gap += "\n" * (isinstance(anchor.node, ast.FunctionDef) and anchor.parent is None)
            edits += [(anchor.text, edit) for edit in self._printing(anchor)]
            written = "".join(f"\n{copy.above}{copy.code}" for copy in copies)
            insertions.append((anchor, copies))
            edits.append((anchor.text, TextEdit(end, end, gap + written)))
        length = sum(len(lines_of(copy.code)) for _, copies in insertions for copy in copies)
        if length > MAX_REPEATED_LINES or not are_allowed(edits):
            raise CannotJoin
        code = apply_edits(self._model.code, edits)
        if any(old.statements and not new.statements for old, new in zip(self._model.code, code, strict=True)):
            raise CannotJoin
        return JoinedCode(code, self._names, list(self._twins(insertions, edits, code)))

    def _restore(self, original: ModelSite) -> tuple[ParsedCode, TextEdit]:
        """Return the edit that puts the original model back in the place of the new one."""
        text, call = self._model.new.text, self._model.new.call
        new = text.statement_of(call)
        old = original.text.statement_of(original.call)
        added = {name.id for name in name_nodes(new)} - {name.id for name in name_nodes(old, call)}
        if added <= _STEPS_OF_TUNER:
            return text, TextEdit(*span(text.text, new), original.text.source(old))
        # The original model needs the steps for the new columns too.
        return text, TextEdit(*span(text.text, call), original.text.source(original.call))

    def _restore_searches(
        self, original: ModelSite, before: Sequence[ParsedCode]
    ) -> Iterator[tuple[ParsedCode, TextEdit]]:
        """Yield the edits that give the original model back a search or a grid that the tuner has taken away."""
        flow = ModelFlow(before)
        repeated = [statement for run in self._block.runs for statement in run.statements]
        for text, search in searches_in(before):
            old = text.statement_of(search)
            if original.call not in flow.models_of(search) or original.call in ast.walk(old):
                continue
            target = ast.unparse(old).partition(" = ")[0]
            new = [statement for statement in repeated if statement.code.partition(" = ")[0] == target]
            if len(new) != 1:
                raise CannotJoin
            yield new[0].text, TextEdit(*span(new[0].text.text, new[0].node), text.source(old))

    def _of_followers(self) -> Iterator[tuple[ParsedCode, TextEdit]]:
        """Yield the renaming edits within the statements that save or use the final model."""
        statements = self._block.statements
        for statement, below in zip(statements, [*statements[1:], None], strict=True):
            if statement in self._block.followers:
                start, end = _lines_span(statement)
                start = min([start, *(first for first, _ in _lines_above(statement))])
                if below is not None and below.text is statement.text and below.role == "neutral" and below.is_print:
                    end = _lines_span(below)[1]
                yield from ((statement.text, edit) for edit in self._edits_in(statement.text, start, end))

    def _of_tables(self) -> Iterator[tuple[ParsedCode, TextEdit]]:
        """Yield the edits that add an entry for the new model to each table of results."""
        for entry in entries_of(self._model, self._block, self._wording):
            new = self._reword(entry.text, entry.start, entry.end)
            is_labelled = self._has_label(entry.text, entry.start, entry.end)
            if not is_labelled:  # the user's label stays for whatever has to match it, so the further one is free
                relabelled = _LABEL.sub(lambda match: self._relabel(match[0]), new)
                is_labelled = relabelled != new
                new = relabelled
            if self._names_original(new) or (entry.needs_label and not is_labelled):
                raise CannotJoin
            yield entry.text, entry.twin(new)

    def _twins(
        self,
        insertions: Sequence[tuple[BlockStatement, list[_CopiedStatement]]],
        edits: PlacedEdits,
        code: Sequence[ParsedCode],
    ) -> Iterator[tuple[StatementPlace, StatementPlace]]:
        """Yield the place of each repeated statement and that of its copy, both in the edited code."""

        def new_offset(text: ParsedCode, offset: int) -> int:
            earlier = {edit for owner, edit in edits if owner is text and edit.end <= offset}
            return offset + sum(len(edit.text) - (edit.end - edit.start) for edit in earlier)

        def place(text: ParsedCode, offset: int) -> StatementPlace:
            """Return the statement at an offset of the edited code. `text` is that cell or module before the edits."""
            index = list(self._model.code).index(text)
            line = code[index].text.count("\n", 0, offset) + 1
            lines = [first_line(node) for node in numbered_statements(code[index])]
            if line not in lines:
                raise CannotJoin
            return index, lines.index(line)

        for anchor, copies in insertions:
            offset = new_offset(anchor.text, _end_of(anchor))
            for copy in reversed(copies):
                offset -= len(copy.code)
                original = copy.original.text
                # The user's line begins after the line break, whatever is put in at its start.
                start = new_offset(original, _lines_span(copy.original)[0] - 1) + 1
                yield place(original, start), place(anchor.text, offset)
                offset -= len(copy.above) + 1


def _loop_of(variable: FlowVariable) -> ast.stmt | None:
    text, first = variable.uses[0]
    statement = text.statement_of(first)
    return statement if isinstance(statement, ast.For) else None


def _lines_span(statement: BlockStatement) -> tuple[int, int]:
    """Return where its first line starts and its last one ends."""
    lines = lines_of(statement.text.text)
    node = statement.node
    start = sum(map(len, lines[: first_line(node) - 1]))
    end = len("".join(lines[: node.end_lineno]).removesuffix("\n"))
    first, last = span(statement.text.text, node)
    has_code_before = node.lineno == first_line(node) and statement.text.text[start:first].strip() not in ("", "%time")
    has_code_after = statement.text.text[last:end].partition("#")[0].strip(" \t\r;")
    if has_code_before or has_code_after:  # a copy of its lines would repeat that code too
        raise CannotJoin
    return start, end


def _end_of(anchor: BlockStatement) -> int:
    """Return the offset at which a block ends, including the comments that end its cell."""
    end = _lines_span(anchor)[1]
    is_last = anchor.node is anchor.text.statements[-1] and len(anchor.text.pieces) == 1
    return max(end, len(anchor.text.text.rstrip())) if is_last else end


def _lines_above(statement: BlockStatement) -> list[tuple[int, int]]:
    """Return where the comments and blank lines are that stand above a statement and its imports."""
    lines = lines_of(statement.text.text)[: first_line(statement.node) - 1]
    end = sum(map(len, lines))
    spans = []
    for line in reversed(lines):
        if re.match(r"\s*(#(?!\s*(%%|In ?\[))|$)", line):
            spans.append((end - len(line), end))
        elif not re.match(r"\s*(from \S+ +)?import |from  ", line):
            break
        end -= len(line)
    return spans[::-1]
