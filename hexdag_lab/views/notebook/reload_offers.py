"""If a cell redefines a node of an active run, prints how to reload it there.

Nothing is proposed automatically, because people run cells for many reasons.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any
from weakref import WeakSet

from IPython.core.interactiveshell import ExecutionResult, InteractiveShell

from hexdag_lab.core.base.errors import DagError
from hexdag_lab.core.dag.code_change import renewed, same_code, same_node
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import Node, NodeSpec
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.lab import Run
from hexdag_lab.lab.kernel import current_shell
from hexdag_lab.lab.lab import connection_of, open_labs
from hexdag_lab.lab.notebook.definitions import functions_in
from hexdag_lab.lab.notebook.live_graph import live_graph_of

_watched: WeakSet[InteractiveShell] = WeakSet()


def watch_cells() -> None:
    """Print offers below the cells of this notebook from now on. A second call changes nothing."""
    shell = current_shell()
    if shell is None or not hasattr(shell, "events") or shell in _watched:
        return
    _watched.add(shell)

    def cell_ended(result: ExecutionResult) -> None:
        if result.success and result.info is not None:
            for line in offers(str(result.info.raw_cell), shell.user_ns, reloadable()):
                print(line)

    shell.events.register("post_run_cell", cell_ended)


def reloadable() -> dict[str, RunState]:
    """Return the runs whose nodes a cell may redefine: active runs, and the last run of each lab even if it rests.

    A study, or a run that follows the notebook, is not among them."""
    found = {}
    for connection in map(connection_of, open_labs()):
        for run in {*connection.held.active(), *connection.held.unfinished()[-1:]}:
            if live_graph_of(connection, run) is None and parent_of(run) == run:
                found[run] = connection.feed(run).state
    return found


def offers(cell: str, names: Mapping[str, Any], states: Mapping[str, RunState]) -> Iterator[str]:
    """Yield a line for each function that a cell defines and that a run has as a node with other code."""
    for name in functions_in(cell):
        value = names.get(name)
        if not isinstance(value, Node | NodeSpec) and not callable(value):
            continue
        for run, state in sorted(states.items()):
            if changed := _find_changed_nodes(state.dag, value):
                text, variable = f"{run}: the code of {', '.join(changed)} has changed", _variable_of(run, names)
                if state.queue is not None and (number := _earlier_version(state, changed, value)):
                    # The cell may be as it always was, and a colleague or a revert has changed the queue.
                    yield f"{run}: this cell has {', '.join(changed)} as in v{number}; the queue runs v{state.version}"
                elif state.queue is not None:
                    yield f"{text}; the queue stays on v{state.version} until you approve what lab.queue proposes"
                else:
                    yield f"{text}; {variable}.reload({name}) proposes it, and running nodes finish first"


def _variable_of(run: str, names: Mapping[str, Any]) -> str:
    """Return the notebook's variable that holds a run; "run" if there is none."""
    held = (key for key, value in names.items() if isinstance(value, Run) and value.id == run and key[0] != "_")
    return next(held, "run")


def _earlier_version(state: RunState, nodes: list[str], value: Any) -> int:
    """Return the last version in which some nodes had the code of `value`; 0 if there is none."""
    for version in reversed(state.versions[:-1]):
        if all(name in version.dag for name in nodes) and not _find_changed_nodes(version.dag, value):
            return version.number
    return 0


def _find_changed_nodes(dag: Dag, value: Any) -> list[str]:
    """The nodes of a graph whose code the newly defined `value` would replace."""
    if not _may_be_in(dag, value):  # the digest of a mere helper would cover all that it reaches
        return []
    try:
        new = renewed(dag, value)
        return [
            name
            for name, spec in new.items()
            if not same_code(dag.nodes[name].code, spec.code) and not same_node(dag.nodes[name], spec)
        ]
    except DagError:  # a function that could be no node
        return []


def _may_be_in(dag: Dag, value: Any) -> bool:
    """Return whether a graph has a node or a function with the name of a value."""
    if isinstance(value, Node | NodeSpec):
        return True
    name = getattr(value, "__name__", "")
    qualified = getattr(value, "__qualname__", type(value).__qualname__)
    return name in dag or any(spec.code.name == qualified for spec in dag.nodes.values())
