"""The rows of the tab Findings: a line for each task, and one for each group of like tasks."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from hexdag_lab.core.base.wording import listed, natural, shortened
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.explain.outdated import outdated
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.announced import is_decided
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.runtime.publish.run_view import RunView

from .boxes.grouping import MIN_STACK, MIN_TASK_STACK
from .finding import finding_line, is_hidden
from .findings import all_groups, final_nodes, group_title, long_title, node_title, shared_start
from .findings_data import FindingsRow

MAX_FOUND = 120  #: characters of a result in the row of its group
MAX_AWAITED = 2  #: nodes in the line of one that waits for them
#: A group shows the task that comes first here.
_URGENCY = (NodeState.FAILED, NodeState.RUNNING, NodeState.SUSPENDED, NodeState.BLOCKED, NodeState.READY)


class TaskRows:
    """The order of the rows in one version. As in the graph, a few tasks with unlike titles each keep their own."""

    def __init__(self, state: RunState) -> None:
        dag, groups = state.dag, all_groups(state)
        self._dag, self._seats = dag, state.seats
        self.final = final_nodes(dag) if groups else []
        self.groups: list[Sequence[str]] = []
        self.titles: dict[str, str] = {}  # of the groups, by their first nodes
        self.endings: dict[str, str] = {}  # what tells a task from the others of its group, such as "French"
        for group in groups:
            self._add(dag, [name for name in group.nodes if name not in self.final])
        tasks = [name for nodes in self.groups for name in nodes]
        self.count = len(tasks)
        self.searched = [name for name in (*self.final, *tasks) if not is_hidden(state, name)]

    def fits(self, state: RunState) -> bool:
        return state.dag is self._dag and state.seats is self._seats

    def _add(self, dag: Dag, nodes: list[str]) -> None:
        titles = [node_title(dag, name) for name in nodes]
        start = shared_start(titles)
        if len(nodes) < (MIN_STACK if start else MIN_TASK_STACK):
            self.groups += [[name] for name in nodes]
            return
        self.groups.append(nodes)
        self.titles[nodes[0]] = group_title(dag, nodes)
        for name, title in zip(nodes, titles, strict=True):
            self.endings[name] = title.removeprefix(start).strip() or title


def task_row(view: RunView, name: str) -> FindingsRow:
    record = view.state.nodes[name]
    line = finding_line(view, name)
    row = FindingsRow(title=line["title"], agent=line["agent"], state=line["state"], text=line["text"])
    if name in final_nodes(view.state.dag):  # its row has the whole width
        row["title"] = long_title(view.state.dag, name)
    if line["mark"]:
        row["mark"] = line["mark"]
    if _awaits_decision(view.state, name):
        row["awaits_decision"] = True
    elif record.state is NodeState.RUNNING:
        row["began"] = record.began
    if record.state is NodeState.WAITING and record.unmet:
        row["text"] = f"Begins after {_unfinished_above(view.state, name)}"
    return row


def _unfinished_above(state: RunState, name: str) -> str:
    names = sorted((up for up in state.dag.dependencies(name) if not state.nodes[up].passed), key=natural)
    titles = [node_title(state.dag, up) for up in names[:MAX_AWAITED]]
    others = [f"{len(names) - MAX_AWAITED:,} more"] if len(names) > MAX_AWAITED else []
    return listed([*titles, *others])


def group_row(view: RunView, rows: TaskRows, nodes: Sequence[str], quoted: Mapping[str, FindingsRow]) -> FindingsRow:
    """Return the row of a group: the task that most needs a look, and how the results of the `quoted` ones begin."""
    state = view.state
    unfinished = [name for name in nodes if state.nodes[name].state is not NodeState.SUCCEEDED]
    row = FindingsRow(title=rows.titles[nodes[0]], agent=state.dag.nodes[nodes[0]].agent or "", state="done", text="")
    if quoted:
        row["found"] = [(rows.endings[name], _found(line)) for name, line in quoted.items()]
    if stale := len(outdated(state).keys() & nodes):
        row["mark"] = f"{stale:,} stale"
    if not unfinished:
        return row
    lead = task_row(view, min(unfinished, key=lambda name: _urgency(state, name)))
    held = sum(_awaits_decision(state, name) for name in unfinished)
    failed = sum(state.nodes[name].state is NodeState.FAILED for name in unfinished)
    counts = {"done": len(nodes) - len(unfinished), "failed": failed, "waiting for a decision": held}
    pieces = [f"{count:,} {word}" for word, count in counts.items() if count]
    if "awaits_decision" in lead:
        row["awaits_decision"] = True
    else:
        pieces.append(f"{lead['title']}: {lead['text']}")
    row["text"] = "Each waits for a decision" if held == len(nodes) else " · ".join(pieces)
    row["state"] = lead["state"]
    return row


def _found(row: FindingsRow) -> str:
    """Return how a result begins, without a heading that only repeats its task's title."""
    heading, _, rest = row["text"].partition(": ")
    is_title = set(heading.casefold().split()) <= set(row["title"].casefold().split())
    return shortened(rest if rest and is_title else row["text"], MAX_FOUND)


def _urgency(state: RunState, name: str) -> int:
    node_state = NodeState.SUSPENDED if _awaits_decision(state, name) else state.nodes[name].state
    return _URGENCY.index(node_state) if node_state in _URGENCY else len(_URGENCY)


def _awaits_decision(state: RunState, name: str) -> bool:
    record = state.nodes[name]
    if record.state is NodeState.SUSPENDED and record.waits_for:
        return True
    return record.is_under_way and any(not is_decided(state, step.request) for step in state.steps.waiting_in(name))
