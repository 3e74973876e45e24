"""Makes the model clients of an exported module runnable. A node's stored source has their statements as a comment."""

from __future__ import annotations

import ast
import builtins
import symtable
from collections.abc import Sequence

from hexdag_lab.core.base.safe_text import python_lines
from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.dag.code.identity.clients.recipe import summary_of
from hexdag_lab.core.dag.code.source.capture import MODEL_CLIENT
from hexdag_lab.core.dag.code.source.definitions import Definition
from hexdag_lab.core.dag.code.syntax import body_of, compiled, global_names


def is_client(part: Definition) -> bool:
    """Return whether a definition stands for a model client."""
    return part.lacks.startswith(MODEL_CLIENT)


def runnable_client(client: Definition, module: Sequence[Definition]) -> Definition:
    """Return a client as the statements that make it; unchanged if they would mean something else in this module."""
    text = runnable_text(client)
    if not compiled(ast.Module(body_of(text), [])) or not body_of(text):
        return client
    symbols = symtable.symtable(text, "<client>", "exec").get_symbols()
    bound = {symbol.get_name() for symbol in symbols if symbol.is_assigned() or symbol.is_imported()}
    keys = {name for statement in _statements_of(client) for name in summary_of(statement).key_variables}
    defined = {part.name for part in module}
    used = [name for _module, name in client.uses if name]

    unknown = set(global_names(text)) - bound - keys - defined.intersection(used) - vars(builtins).keys()
    rebinds = any(part.name in bound and not _statements_of(part) <= _statements_of(client) for part in module)
    if client.name not in bound or unknown or rebinds:
        return client

    hidden_keys = [f'{name} = "{HIDDEN}"' for name in sorted(keys - bound - defined)]
    text = "\n".join([*hidden_keys, text])
    lacks = f"its key, shown as {HIDDEN}" if HIDDEN in text else ""
    return client._replace(text=text, lacks=lacks)


def runnable_text(part: Definition) -> str:
    """Return the text of a definition; of a client, the statements that make it."""
    if not is_client(part):
        return part.text
    _placeholder, *comment = python_lines(part.text)
    return "\n".join(line.removeprefix("# ") for line in comment)


def _statements_of(part: Definition) -> set[str]:
    return {ast.unparse(statement) for statement in body_of(runnable_text(part))}
