"""`CellActions`: how the actions differ after a cell has run, in its own node and in others that it has affected."""

from __future__ import annotations

from collections.abc import Container

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState
from hexdag_lab.runtime.publish.action_changes import is_other_outcome, latest_action_changes
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.views.model.changed_actions import changed_actions
from hexdag_lab.views.model.item_data import ChangedActions
from hexdag_lab.views.render.comparison import actions_html

from .node_outputs import Bundle

_ENDED = (NodeState.SUCCEEDED, NodeState.FAILED, NodeState.SKIPPED)


class CellActions:
    """The cell's own node is followed for good. Of another one, it keeps the first outcome after the edit.

    Attributes:
        others: The affected nodes that have tools, each with its record before the edit.
    """

    def __init__(self, own: str = "") -> None:
        self._own = own
        self.others: dict[str, NodeRecord] = {}
        self._compared: dict[str, tuple[NodeRecord, ChangedActions | None]] = {}
        self._bundle: Bundle | None = None

    def follow_edit(self, before: RunState, view: RunView, *, without: Container[str] = ()) -> None:
        """Add the nodes that have to run again since an earlier state."""
        state = view.state
        if state.version == before.version:
            return
        with_tools = (name for name, steps in before.steps.nodes.items() if steps.marked and name in state.dag)
        for name in sorted(with_tools, key=lambda name: (state.dag.level(name), name)):
            old = before.nodes.get(name)
            new = state.nodes[name]
            if old is None or name in without:
                continue
            is_waiting = new.state not in SETTLED or name in view.outdated
            if is_waiting or is_other_outcome(old, new):
                self.others[name] = old

    def bundle(self, view: RunView) -> Bundle | None:
        """Return the output; None while there is nothing to show."""
        names = [self._own, *self.others]
        due = [name for name in names if self._is_due(view, name)]
        if not due:
            return self._bundle
        for name in due:
            self._compared[name] = view.state.nodes[name], _compare(view, name)
        comparisons = (self._compared[name][1] for name in names if name in self._compared)
        self._bundle = None
        if shown := list(filter(None, comparisons)):
            self._bundle = Bundle({"text/plain": "\n".join(map(_line, shown)), "text/html": actions_html(shown)})
        return self._bundle

    def _is_due(self, view: RunView, name: str) -> bool:
        rec = view.state.nodes.get(name)
        known, _ = self._compared.get(name, (None, None))
        if rec is None or rec is known:
            return False
        if name == self._own:
            return True
        is_final = known is not None and known.state in _ENDED
        return not is_final and is_other_outcome(self.others[name], rec)


def _compare(view: RunView, name: str) -> ChangedActions | None:
    """How a map's actions have changed, or None."""
    # A running map is left to its table, because a cell is drawn ten times a second.
    rec = view.state.nodes[name]
    has_results = rec.state in _ENDED or (rec.state is NodeState.SUSPENDED and rec.items.done)
    if not has_results or name in view.outdated:
        return None
    changes = latest_action_changes(view, name)
    return None if changes is None else changed_actions(changes)


def _line(actions: ChangedActions) -> str:
    answer = f"{actions['node']}: {actions['headline']}"
    return " · ".join([answer, f"compared with {actions['since']}", *actions["details"], *actions["gaps"]])
