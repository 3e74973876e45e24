"""Which cells, lines and modules may change, and which code within them must stay."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import is_notebook, place
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.slicing import bound_by, leading_to
from hexdag_lab.core.dag.code.syntax import Function, lines_of, name_nodes
from hexdag_lab.core.studies.plan_parts import CodePlace
from hexdag_lab.judge.plain_files.running.first_run.first_record import FirstRun
from hexdag_lab.judge.plain_files.running.replay.frozen_code import (
    FrozenBody,
    freeze_body,
    functions_in,
    statement_at,
    statements_within,
)
from hexdag_lab.judge.plain_files.running.replay.lag_code import code_of_lags
from hexdag_lab.judge.plain_files.running.replay.program import FileProgram
from hexdag_lab.judge.plain_files.running.replay.scheduling import bodies_of
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite

from .hiding_points import HidingPoint


class ChangeableCode:
    """The regions of a study. Raises `Refused` if the user asks for others.

    Attributes:
        texts: The cells that may change; of a script, blocks by their first line.
        files: The modules that may change, by path.
        frozen: The code that must stay.
        lags: The lags of the label, which must stay although the code around them may change.
    """

    def __init__(self, first: FirstRun, program: FileProgram, point: HidingPoint) -> None:
        self._first = first
        self._file = first.request.file
        self._start = point.start
        self._table = point.table
        self._modules = {module.path: module for module in program.modules.values()}
        self._code = program.edit({}, {})
        self._bodies = bodies_of(self._code)
        self._feeding = leading_to(self._bodies[""], first.score.statement)
        #: from where on the code has hidden labels
        self._moment = point.table.moment if point.table else first.splitter.moment
        self.frozen = list(self._frozen_code())
        self.lags = code_of_lags([lag.key for lag in point.lags], self._bodies)
        self._live = self._live_functions()
        self._indexes = self._changeable_statements()
        self.texts = self._asked_texts(*first.request.cells) if first.request.cells else self._texts(self._indexes)
        self.files = {path: self._modules[path].text for path in sorted(self._changeable_modules())}
        self._keep_to_request()

    # -- what must stay

    def _frozen_code(self) -> Iterator[FrozenBody]:
        """Yield the code that must not change: the metric, what makes the table, and parts above the split."""
        first = self._first
        if first.own_metric is not None:
            file, name = first.own_metric
            yield freeze_body(self._bodies, first.module_paths.get(file, ""), name, "it is the metric")
        if self._table is not None and self._table.is_own:
            for file, name in sorted(first.functions_between(0, self._moment.clock) - self._running()):
                yield freeze_body(self._bodies, file, name, "it makes the table")
        if self._start.split_digest:
            yield from self._above_split()

    def _above_split(self) -> Iterator[FrozenBody]:
        """Yield the code that runs above the split. It must not change, because it has the true labels."""
        first = self._first
        why = "it runs above the split"
        for file, name in sorted(first.functions_between(0, self._moment.clock) - self._running()):
            yield freeze_body(self._bodies, file, name, why)
        for (filename, name), line in self._moment.functions.items():
            file = first.module_paths.get(filename, "")
            definitions = [node for other, node in functions_in(self._bodies[file]) if other == name]
            last = statement_at(definitions[-1].body, line) if definitions else None
            yield freeze_body(self._bodies, file, name, why, last)
        top = [self._bodies[""][first.split]]
        last = None if self._moment.functions else statement_at(top, self._moment.site.line)
        yield freeze_body(self._bodies, "", "", why, last or list(statements_within(top))[-1])
        yield from (freeze_body(self._bodies, path, "", why) for path in self._modules)

    def _running(self) -> set[tuple[str, str]]:
        return {(self._first.module_paths.get(file, ""), name) for file, name in self._moment.functions}

    def _live_functions(self) -> set[tuple[str, str]]:
        """The user's functions that run on hidden labels, down to the score."""
        first = self._first
        begin = self._moment.clock if self._start.names is None else first.clocks[self._start.statement]
        live = first.functions_between(begin, first.score.clock)
        if self._start.names is None:
            live |= self._running()
        return live - {(body.file, body.function) for body in self.frozen if body.is_whole}

    # -- what may change

    def _earliest(self) -> int:
        first = self._first
        if self._table is not None:
            return min(self._table.moment.statement + 1, first.model)
        if self._start.split_digest:
            return min(first.split, first.model)
        return first.model if first.is_nested else first.splitter.last_statement + 1

    def _changeable_statements(self) -> list[int]:
        """Return the indexes of the statements that agents may change."""
        first = self._first
        earliest = self._earliest()
        below = list(range(earliest, first.end))
        if is_notebook(self._file.name) and earliest:
            # The rest of the table's cell often only shows it.
            shared = [index for index in below if first.statements[index].cell == first.statements[earliest - 1].cell]
            if self._feeding.isdisjoint(shared) and first.model not in shared:
                below = below[len(shared) :]
        indexes = [*filter(self._is_open_above, range(earliest)), *below]
        return [index for index in indexes if index >= first.model or not self._has_secret(index)]

    def _is_open_above(self, index: int) -> bool:
        """Whether a statement above the changeable part may change too, as a function or setting that it uses."""
        node = self._bodies[""][index]
        if isinstance(node, Function | ast.ClassDef):
            is_open = self._start.names is None or node.name in self._start.open_code
            return is_open and any(("", name) in self._live for name, _ in functions_in([node]))
        if self._table is None or index not in self._feeding or not isinstance(node, ast.Assign | ast.AnnAssign):
            return False
        if index == self._table.moment.statement:  # as in `df = add_features(pd.read_csv(path))`
            return (
                node.value is not None and (node.value.end_lineno, node.value.end_col_offset) != self._moment.site.end
            )
        reading = {result.moment.statement for result in self._first.results}
        is_setting = index not in reading and not self._first.facts[index].makes_data
        return is_setting and not bound_by(node).isdisjoint(self._read_by_changeable())

    def _read_by_changeable(self) -> set[str]:
        live = [node for name, node in functions_in(self._bodies[""]) if ("", name) in self._live]
        return {name.id for name in name_nodes(*self._bodies[""][self._earliest() :], *live)}

    def _has_secret(self, index: int) -> bool:
        statement = self._first.statements[index]
        if is_notebook(self._file.name):
            text = self._file.texts[statement.cell]
        else:
            text = ast.unparse(statement.node)
        return masked_code(text).split() != text.split()

    def _changeable_modules(self) -> Iterator[str]:
        for path, module in self._modules.items():
            body = self._bodies[path]
            has_only_settings = not any(functions_in(body)) and any(isinstance(node, ast.Assign) for node in body)
            runs = any(file == path for file, _ in self._live) or (has_only_settings and self._table is not None)
            is_open = self._start.names is None or path in self._start.open_code
            # One that the user's own run writes, as with `%%writefile`, would be replaced again.
            if runs and is_open and not module.has_secret and path not in self._first.written_modules:
                yield path

    def _keep_to_request(self) -> None:
        """Narrow the changeable code to what the user has allowed. Refuse a file that cannot change."""
        request = self._first.request
        if request.may_change is None:
            self.files = {} if request.cells else self.files
            return
        choices = [self._file.name, *self.files]
        for path in set(request.may_change).difference(choices):
            why = "does not run between the table and the score"
            if path in self._modules and self._modules[path].has_secret:
                why = "has a secret"
            raise Refused(
                f"{path} may not change: it {why}", rule="may-change", fix=f"choose from {', '.join(choices)}"
            )
        self.files = {path: text for path, text in self.files.items() if path in request.may_change}
        if self._file.name not in request.may_change:
            self.texts = {}

    def _texts(self, indexes: Iterable[int]) -> dict[int, str]:
        """Return the texts of the cells, or a script's blocks, that have these statements, by their number."""
        statements = self._first.statements
        if is_notebook(self._file.name):
            return {statements[index].cell: self._file.texts[statements[index].cell] for index in indexes}
        texts: dict[int, str] = {}
        for block in self._blocks(list(indexes), self._first.model):
            if self._stands_alone(block):
                texts |= self._file.between(statements[block[0]].first, statements[block[-1]].last)
            elif self._first.score.statement in block:
                raise self._not_alone(block)
        return dict(sorted(texts.items()))

    def _blocks(self, indexes: list[int], cut: int | None) -> list[list[int]]:
        """Group statements into blocks, in which they are indented alike and only comments stand between them."""
        statements = self._first.statements
        lines = lines_of(self._file.texts[1])
        blocks: list[list[int]] = []
        for index in indexes:
            above = statements[index - 1]
            statement = statements[index]
            between = lines[above.last : statement.first - 1]
            follows = above.last <= statement.first and all(line.strip()[:1] in ("", "#") for line in between)
            is_level = _margin(lines[above.first - 1]) == _margin(lines[statement.first - 1])
            if blocks and blocks[-1][-1] == index - 1 and follows and is_level and index != cut:
                blocks[-1].append(index)
            else:
                blocks.append([index])
        return blocks

    def _stands_alone(self, block: list[int]) -> bool:
        statements = self._first.statements
        first, last = statements[block[0]].first, statements[block[-1]].last
        others = (statement for index, statement in enumerate(statements) if index not in block)
        return not any(first <= other.last and other.first <= last for other in others)

    def _not_alone(self, block: list[int]) -> Refused:
        statements = self._first.statements
        lines = place(self._file.name, statements[block[0]].first, statements[block[-1]].last)
        text = f"{lines} of {self._file.name} cannot change without other code"
        return Refused(text, rule="no-cut", fix="put the model and the score on lines of their own, in one block")

    def _asked_texts(self, low: int, high: int) -> dict[int, str]:
        """Return the code that the user has named: cells of a notebook, or lines of a script. Raises `Refused`."""
        file = self._file
        statements = self._first.statements
        allowed = set(self._indexes) | set(range(self._earliest(), self._first.end))
        inside = [index for index, statement in enumerate(statements) if low <= file.number(statement) <= high]
        if is_notebook(file.name):  # a cell counts even if its first lines must stay
            cells = {statements[index].cell for index in allowed}
            inside = [index for index in inside if index in allowed or statements[index].cell not in cells]
        elif not inside and any(_has_block(statements[index].node, low, high) for index in allowed):
            return file.between(low, high)
        if not inside or not allowed.issuperset(inside):
            start = "split" if self._table is None else "table"
            why = f"is not all between the {start} and the score" if inside else "has no code"
            fix = f"choose from {place(file.name, *span_of(file.name, self._texts(self._indexes)))}"
            raise Refused(f"{place(file.name, low, high)} of {file.name} {why}", rule="may-change", fix=fix)
        if is_notebook(file.name):
            return self._texts(inside)
        if len(self._blocks(inside, None)) > 1 or not self._stands_alone(inside):
            raise self._not_alone(inside)
        return file.between(statements[inside[0]].first, statements[inside[-1]].last)

    # -- for the plan

    def fixed(self) -> str:
        """Return the code at the start of the first cell that may not change, because it has the split."""
        above = self._first.statements[: self._earliest()]
        if self._start.names is None or not is_notebook(self._file.name) or not self.texts:
            return ""
        if self._indexes[0] < self._earliest():
            return ""
        return "\n".join(ast.unparse(statement.node) for statement in above if statement.cell == min(self.texts))

    def below(self) -> str:
        """Return the code that leads to the score and may not change, from the first region on, without secrets."""
        texts: list[str] = []
        for statement in self._code.statements[: self._code.end]:
            number = self._file.number(statement)
            if number >= min(self.texts, default=0) and self.region_of(number) is None:
                text = self._code.file.texts[statement.cell if is_notebook(self._file.name) else 1]
                texts += (
                    line.rstrip()
                    for line in lines_of(masked_code(text, keep_lines=True))[statement.first - 1 : statement.last]
                )
        return "\n".join(texts)

    def region_of(self, number: int) -> int | None:
        """Return the key of the region that has a cell or a line."""
        spans = (span_of(self._file.name, {key: text}) for key, text in self.texts.items())
        return next((first for first, last in spans if first <= number <= last), None)

    def place_of(self, site: CallSite | None) -> CodePlace | None:
        """Return where a call is in the regions; None if it is outside."""
        if site is None:
            return None
        if site.file in self._first.module_paths:
            path = self._first.module_paths[site.file]
            return CodePlace(path, 0, site.line) if path in self.files else None
        if is_notebook(self._file.name):
            cells = [number for number in self.texts if place(self._file.name, number) == site.file]
            return CodePlace("", cells[0], site.line) if cells else None
        key = self.region_of(site.line)
        return None if key is None else CodePlace("", key, site.line - key + 1)


def span_of(file: str, texts: dict[int, str]) -> tuple[int, int]:
    """Return the first and the last cell of some regions; of a script, lines."""
    if not texts:
        return 0, 0
    last = max(texts)
    return min(texts), last if is_notebook(file) else last + len(lines_of(texts[last])) - 1


def _margin(line: str) -> str:
    return line[: len(line) - len(line.lstrip())]


def _has_block(node: ast.stmt, low: int, high: int) -> bool:
    """Whether some lines are whole statements of one block within a function or loop."""
    bodies = (getattr(part, "body", []) for part in ast.walk(node) if isinstance(part, ast.stmt))
    return any(low in [node.lineno for node in body] and high in [node.end_lineno for node in body] for body in bodies)
