"""Chooses the start of an experiment, and the statements that have to run from there."""

from __future__ import annotations

import ast
from collections.abc import Sequence

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.code.slicing import backward_slice, bound_by, flows_of, read_by
from hexdag_lab.core.dag.code.syntax import Function, ImportStatement, body_of, name_nodes, single_imports

from .frozen_code import Bodies, check_frozen
from .lag_code import check_lags
from .program import EditedProgram, FileProgram, Start, statement_keys


def bodies_of(code: EditedProgram) -> Bodies:
    """Return the top-level statements of the user's file and modules."""
    modules = {module.path: body_of(module.text) for module in code.modules.values()}
    return {"": [statement.node for statement in code.statements[: code.end]], **modules}


def check_code(program: FileProgram, code: EditedProgram) -> None:
    """Raise `SchemaError` if changed code would not run for the user as it does in an experiment."""
    if program.frozen:
        check_frozen(program.frozen, bodies_of(code))
    if program.lags:
        check_lags(program.lags, bodies_of(code))
    if unseen := code.file.locals_read_elsewhere() - program.file.locals_read_elsewhere():
        raise SchemaError(f"{min(unseen)} is local to the main function; pass it, or import it where it is used")


def latest_start(program: FileProgram, starts: Sequence[Start], code: EditedProgram) -> Start:
    """Return the checkpoint from which changed code runs: the last above which nothing has changed, else the first."""
    for start in starts[:0:-1]:
        try:
            indexes = indexes_from(program, start, code)
        except SchemaError:  # the change is above this one
            continue
        if not _needs_more(program, start, [code.statements[index].node for index in indexes]):
            return start
    return starts[0]


def _needs_more(program: FileProgram, start: Start, nodes: list[ast.stmt]) -> bool:
    unchanged = program.edit({}, {})
    known = {ast.dump(statement.node) for statement in unchanged.statements[start.statement : unchanged.end]}
    new = [node for node in nodes if ast.dump(node) not in known]
    return not start.lacking.isdisjoint(read_by(new)) or not (start.lacking - start.dropped).isdisjoint(read_by(nodes))


def indexes_from(program: FileProgram, start: Start, code: EditedProgram) -> list[int]:
    """Return the statements from a start to the score, after the new imports and definitions above it.

    Raises:
        SchemaError: If other code above the start has changed.
    """
    if start.names is None:
        return list(range(code.end))
    changed = [module.path for name, module in code.modules.items() if module != program.modules[name]]
    if closed := set(changed) - start.open_code:
        raise SchemaError(f"{min(closed)} runs above the split, so it may not change")
    above = [statement.node for statement in program.edit({}, {}).statements[: start.statement]]
    fixed = [node for node in above if not _is_open(node, start)]
    known = set(map(ast.dump, above))
    again: list[int] = []
    index = 0
    for wanted in fixed:
        while index < code.end and _is_open(node := code.statements[index].node, start):
            if ast.dump(node) not in known or (changed and _imports_user_module(node, program)):
                again.append(index)
            index += 1
        if index == code.end or ast.dump(code.statements[index].node) != ast.dump(wanted):
            raise SchemaError(f"the code down to the split may not change: {ast.unparse(wanted).splitlines()[0]}")
        index += 1
    _check_imports(above, [statement.node for statement in code.statements[: code.end]], fixed)
    return [*again, *range(index, code.end)]


def _is_open(node: ast.stmt, start: Start) -> bool:
    is_definition = isinstance(node, Function | ast.ClassDef)
    return isinstance(node, ImportStatement) or (is_definition and bound_by(node) <= start.open_code)


def _imports_user_module(node: ast.stmt, program: FileProgram) -> bool:
    return isinstance(node, ast.ImportFrom) and node.module in program.modules


def _check_imports(above: list[ast.stmt], nodes: list[ast.stmt], fixed: list[ast.stmt]) -> None:
    """Raise if a change removes an import that the code still uses. The frozen variables would hide that."""
    before = _imports(above)
    after = _imports(nodes)
    used_above = {name.id for name in name_nodes(*fixed)}
    unbound = read_by(nodes)
    for name, _ in sorted(before - after):
        if name in used_above or name in unbound:
            raise SchemaError(f"the code uses {name}, so its import may not change")


def _imports(nodes: list[ast.stmt]) -> set[tuple[str, str]]:
    return {pair for node in nodes if isinstance(node, ImportStatement) for pair in single_imports(node).items()}


def needed_statements(program: FileProgram, code: EditedProgram, indexes: list[int]) -> set[int]:
    """Return those of some statements that are no side statements, and those that lead to them."""
    flows = flows_of([statement.node for statement in code.statements[: code.end]])
    keys = statement_keys(code.statements[: code.end])
    targets = set()
    for index in indexes:
        side = program.side_statements.get(keys[index])
        if side is None:
            targets.add(index)
        else:
            flows[index] = flows[index]._replace(changes=flows[index].changes | side.changes)
    return backward_slice(flows, targets)
