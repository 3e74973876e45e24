"""Writes a run's goal into a pulled file, and a header that says how to run the graph with it.

Each task reads the goal, so without it the same graph would give other prompts.
"""

from __future__ import annotations

import ast
import json
from itertools import dropwhile

from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.dag.code.display.export import HOW_TO_RUN, docstring_line, start_command
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.source.literals import quoted
from hexdag_lab.core.dag.code.syntax import assigned, bound_by
from hexdag_lab.core.machine.explain.diffs import is_json
from hexdag_lab.core.machine.explain.run_setup import SETUP_LINES, needed_agents, needed_inputs, setup_lines
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.value import ValueRef

from .cells import SourceCell
from .project import Project
from .sites import NodeSites

#: Not `HOW_TO_RUN`, by which `hexdag-lab run` knows a file whose `inputs` may override defaults.
_COMMAND = "To run this graph"
MAX_INPUT = 80  #: bytes of a value that stands in the command


def with_header(project: Project, state: RunState, *, is_changed: bool) -> Project:
    """Return a merged project with the goal and a current header. `is_changed`: whether the merge has edited it."""
    goal = masked_words(state.discussion.goal)
    is_goal_read = bool(goal and needed_agents(state.versions[-1]))
    if not (is_changed or is_goal_read) or any(map(_passes_goal, project.cells)):
        return project
    sites = NodeSites(project, dict.fromkeys(state.dag, ""))
    places = [site.place for name in state.dag if (site := sites.get(name))]
    home = sites.graph or next(reversed(places), None)
    if home is None or home.cell.text.lstrip().startswith("%%"):  # nothing may stand above a cell magic
        return project
    cell = home.cell
    is_exported = HOW_TO_RUN in (ast.get_docstring(cell.tree) or "")
    if not goal and not is_exported:
        return project

    position = project.cells.index(cell)
    goal_variable = _goal_variable(project, cell.file, goal) if goal else ""
    if goal and not project.bound(cell.file, goal_variable):
        project = project.appended(cell, f"{goal_variable} = {quoted(goal)}")
    command = start_command(_graph(sites, state), _inputs(project, cell.file, state), goal_variable)
    lines = [f"{HOW_TO_RUN if is_exported else _COMMAND}: {command}", *setup_lines(state, state.versions[-1])]
    return _with_lines(project, project.cells[position], [docstring_line(line) for line in lines])


def _passes_goal(cell: SourceCell) -> bool:
    """Whether the user's code starts the run itself. It then has the goal, the check and the agents."""
    calls = (*cell.calls.get("start", ()), *cell.calls.get("live", ()))
    return any(keyword.arg == "goal" for call in calls for keyword in call.keywords)


def _goal_variable(project: Project, file: str, goal: str) -> str:
    """Return the variable that holds the goal, or else a free name for it."""
    for place, _ in project.statements(file):
        value = assigned(place.node)
        if isinstance(value, ast.Constant) and isinstance(value.value, str) and value.value.strip() == goal:
            return bound_by(place.node)[0]
    name = "goal"
    while project.bound(file, name):
        name += "_"
    return name


def _graph(sites: NodeSites, state: RunState) -> str:
    """Return an expression for the graph, in the names of its file."""
    if sites.graph is None:
        statements = [site.place.top for name in state.dag if (site := sites.get(name))]
        return f"hx.Dag.of({', '.join(name for statement in statements for name in bound_by(statement)[:1])})"
    statement = sites.graph.top
    if isinstance(statement, ast.FunctionDef):
        return f"{statement.name}()"
    return bound_by(statement)[0] if assigned(statement) else ast.unparse(sites.graph.node)


def _inputs(project: Project, file: str, state: RunState) -> str:
    """Return an expression for the inputs: the file's dict `inputs`, and the values that it lacks."""
    needed = needed_inputs(state, state.versions[-1])
    written = project.constants(file)("inputs")
    items = []
    if isinstance(written, ast.Dict):
        keys = {key.value for key in written.keys if isinstance(key, ast.Constant)}
        needed = {name: value for name, value in needed.items() if name not in keys}
        if not needed:
            return "inputs"
        items.append("**inputs")
    items += [f"{name!r}: {_value_text(name, value)}" for name, value in needed.items()]
    return f"{{{', '.join(items)}}}" if items else ""


def _value_text(name: str, value: ValueRef) -> str:
    """Return a short value itself, and for any other the variable that the user has to supply."""
    if value.inline is not None and is_json(value) and value.size <= MAX_INPUT:
        return repr(masked(name, json.loads(value.inline)))
    variable = name.rpartition(".")[2]
    return variable if variable.isidentifier() else "..."


def _with_lines(project: Project, cell: SourceCell, lines: list[str]) -> Project:
    """Return a project whose docstring has these lines, in place of those of an earlier pull or export."""
    docstring = ast.get_docstring(cell.tree, clean=False)
    if docstring is None:
        # The comments at the top stay there, since they may name the interpreter or the encoding.
        line = next(number for number, text in enumerate(cell.lines, 1) if not text.startswith("#"))
        return project.with_lines(cell, line, line - 1, '"""' + "\n".join(lines) + '\n"""\n\n')
    place = cell.place(cell.tree.body[0])
    if place.text.startswith('"""'):
        old_lines = place.text[3:-3].splitlines()
    else:  # a raw string, or one with other quotes, cannot take the lines as they are
        old_lines = [docstring_line(line) for line in docstring.splitlines()]
    commands = [index for index, line in enumerate(old_lines) if line.startswith((HOW_TO_RUN, _COMMAND))]
    if commands:
        below = dropwhile(lambda line: line.startswith(SETUP_LINES), old_lines[commands[0] + 1 :])
        new_lines = [*old_lines[: commands[0]], *lines, *below]
    else:
        new_lines = [*old_lines, "", *lines]
    return project.replaced(place, '"""' + "\n".join(new_lines) + '\n"""')
