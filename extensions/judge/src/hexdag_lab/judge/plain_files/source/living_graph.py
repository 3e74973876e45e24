"""Recognises a file whose work is done by the nodes of a run. Its study is that of `run.improve`."""

from __future__ import annotations

import ast
import re
from collections.abc import Mapping, Sequence

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.code.syntax import assigned, bound_by, global_statements, is_node, packages_in, run_at_once
from hexdag_lab.core.runs.metrics import named_direction

from .cells import PlainFile
from .request import FileRequest

_STARTS_A_RUN = ("live", "start", "attach")
#: A call with such a name may compute a score outside the graph, which only a run of the file can tell.
_MAY_SCORE = re.compile(r"fit|train|predict|score|eval|valid|error|loss|main", re.IGNORECASE)


def refuse_pure_graph(request: FileRequest) -> None:
    """Raise `Refused` if only nodes score. To run such a file would repeat its whole graph, or wait for a vote."""
    if request.cell is not None or request.metric:
        return
    refused = as_living_graph(request.file)
    if refused is not None and not _may_score([statement.node for statement in request.file.statements()]):
        raise refused


def as_living_graph(file: PlainFile) -> Refused | None:
    """Return the refusal that leads to `run.improve`; None if the file does not start a run of its nodes."""
    body = list(global_statements((statement.node for statement in file.statements()), in_loops=False))
    if not any("hexdag_lab" in packages_in(statement) for statement in body):
        return None
    functions = [statement for statement in body if isinstance(statement, ast.FunctionDef)]
    nodes = {function.name: function for function in functions if any(map(is_node, function.decorator_list))}
    # Threads and timers have a `start`, too. So only `live` counts without a node, which a module may define.
    methods = _STARTS_A_RUN if nodes else ("live",)
    starts = [statement for statement in body if _method_of(statement) in methods]
    if not starts:
        return None
    run = next((name for statement in starts for name in bound_by(statement)), "run")
    text = f"{file.name} is a living graph, so its nodes compute its score, and not its own lines"
    fix = (
        f"name the node of the score and the nodes that may change, as in `{run}.improve({_arguments(nodes)})`. "
        "That study checks the score too, and with `holdout=` it gives a verdict"
    )
    return Refused(text, rule="living-graph", fix=fix)


def _method_of(statement: ast.stmt) -> str:
    call = statement.value if isinstance(statement, ast.Expr) else assigned(statement)
    if isinstance(call, ast.Call) and isinstance(call.func, ast.Attribute):
        return call.func.attr
    return ""


def _arguments(nodes: Mapping[str, ast.FunctionDef]) -> str:
    """Guess the arguments of `run.improve`: the first node that looks like a score, and its non-loading inputs."""
    if not nodes:
        return '"score", may_change=["model"]'
    inputs = {name: [arg.arg for arg in node.args.args if arg.arg in nodes] for name, node in nodes.items()}
    scores = (name for name in nodes if named_direction(name) or re.search("score|eval", name))
    objective = next(scores, list(nodes)[-1])
    changeable = [name for name in inputs[objective] if inputs[name]] or [objective]
    names = ", ".join(f'"{name}"' for name in changeable)
    return f'"{objective}", may_change=[{names}]'


def _may_score(body: Sequence[ast.stmt]) -> bool:
    """Whether the lines of a file, or a definition that they call, have a call that may lead to a score."""
    definitions = {node.name: node for node in body if isinstance(node, ast.FunctionDef | ast.ClassDef)}
    pending = [part for statement in body for part in run_at_once(statement)]
    while pending:
        call = pending.pop()
        if not isinstance(call, ast.Call):
            continue
        name = ast.unparse(call.func).rpartition(".")[2]
        if _MAY_SCORE.search(name):
            return True
        if name in definitions:
            pending += ast.walk(definitions.pop(name))
    return False
