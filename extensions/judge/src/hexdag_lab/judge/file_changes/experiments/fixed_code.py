"""Checks that a submitted cell still begins with the code that may not change."""

from __future__ import annotations

import ast
from collections.abc import Sequence

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.code.syntax import ImportStatement, name_nodes, single_imports


def after_fixed(statements: Sequence[ast.stmt], fixed: Sequence[ast.stmt]) -> list[ast.stmt]:
    """Return the statements of a cell without those at its start that may not change. Imports can be added there.

    Raises:
        SchemaError: If the cell does not begin with the fixed statements.
    """
    used = {name.id for name in name_nodes(*fixed)}
    rest, imports = list(statements), list[ast.stmt]()
    for wanted in fixed:
        if isinstance(wanted, ImportStatement):
            continue
        while rest and isinstance(rest[0], ImportStatement):
            imports.append(rest.pop(0))
        if not rest or ast.dump(rest.pop(0)) != ast.dump(wanted):
            raise SchemaError(f"the code down to the split may not change: {ast.unparse(wanted).splitlines()[0]}")
    before, after = _imported(fixed), _imported(imports)
    for name in sorted(used):
        if before.get(name) != after.get(name):
            raise SchemaError(f"the code down to the split uses {name}, so its import may not change")
    return [*imports, *rest]


def _imported(statements: Sequence[ast.stmt]) -> dict[str, str]:
    imports = (single_imports(statement) for statement in statements if isinstance(statement, ImportStatement))
    return {name.partition(".")[0]: text for one in imports for name, text in one.items()}
