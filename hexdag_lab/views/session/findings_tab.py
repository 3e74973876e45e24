"""`FindingsTab`: the server's side of the tab Findings. What it sends does not grow with the number of tasks."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import ceil
from typing import Any

from hexdag_lab.core.machine.explain.outdated import outdated
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.views.model import findings
from hexdag_lab.views.model.finding import finding_of
from hexdag_lab.views.model.findings_data import FindingsQuery, ListedDecisions, ListedTasks
from hexdag_lab.views.model.findings_rows import TaskRows, group_row, task_row
from hexdag_lab.views.model.messages import ShownParts
from hexdag_lab.views.model.people_decisions import answers_of_people

from .findings_search import ResultSearch

PAGE = 8  #: rows or hits at first, which is about a screenful
LATER_PAGE = 40
QUOTED = 8  #: results in the rows of all groups together, and at least one in each
MAX_NOES = 3  #: that are in sight while the decisions are folded
MAX_SEARCH = 200  #: characters


class FindingsTab:
    """What one reader has opened. `look_again` is called, on another thread, when a search has more to show."""

    def __init__(self, viewer: str, look_again: Callable[[], None]) -> None:
        self._viewer, self._look_again = viewer, look_again
        self._query: FindingsQuery | None = None
        self._search = ResultSearch("", look_again)
        self._rows: TaskRows | None = None
        self._cache: dict[tuple[object, str], tuple[object, Any]] = {}
        self._votes: tuple[object, object, list[findings.PersonDecision]] = None, None, []

    @property
    def is_open(self) -> bool:
        return self._query is not None

    def ask(self, query: FindingsQuery | None) -> None:
        """Take a page's query; None closes the tab."""
        text = str((query or {}).get("search", ""))[:MAX_SEARCH]
        if text != self._search.text:
            self._search.stop()
            self._search = ResultSearch(text, self._look_again)
        self._query = query and {
            "pages": max(1, int(query.get("pages", 1))),
            "open": [str(name) for name in query.get("open", ())],
            "unfolded": {str(name): int(count) for name, count in query.get("unfolded", {}).items()},
            "decisions": max(0, int(query.get("decisions", 0))),
        }

    def parts(self, view: RunView) -> ShownParts:
        query, state = self._query, view.state
        if query is None:
            return {"findings": None}
        view = view.seen_by(self._viewer)
        if self._rows is None or not self._rows.fits(state):
            self._rows = TaskRows(state)
        rows = self._rows
        most = PAGE + LATER_PAGE * (query.get("pages", 1) - 1)
        opened = [name for name in dict.fromkeys([*rows.final, *query.get("open", ())]) if name in state.nodes]
        unfolded = dict.fromkeys(opened, PAGE) | query.get("unfolded", {})
        # What is open stays, although new tasks may have pushed it off the page.
        groups = [nodes for place, nodes in enumerate(rows.groups) if place < most or unfolded.keys() & nodes]
        listed = [_listed(nodes, unfolded) for nodes in groups]
        names = [*rows.final, *(name for group in listed for name in group["nodes"])]
        lines = {name: self._cached(task_row, view, name) for name in names}
        used = {*lines, *opened}
        stacks = [nodes for nodes in groups if len(nodes) > 1]
        for nodes in stacks:
            finished = [name for name in nodes if state.nodes[name].state is NodeState.SUCCEEDED]
            quoted = {name: self._cached(task_row, view, name) for name in finished[: ceil(QUOTED / len(stacks))]}
            lines[f"group {nodes[0]}"] = group_row(view, rows, nodes, quoted)
            used.update(quoted)
        self._cache = {key: entry for key, entry in self._cache.items() if key[1] in used}
        return {
            "findings": {"final": rows.final, "groups": listed, "more": rows.count - sum(map(len, groups))},
            "findings_rows": lines,
            "open_findings": {name: self._cached(finding_of, view, name) for name in opened},
            "findings_decisions": self._decisions(state, query.get("decisions", 0)),
            "findings_search": self._search.data(view, rows.searched, most),
        }

    def _cached(self, make: Callable[[RunView, str], Any], view: RunView, name: str) -> Any:
        """A finished result is not read again at each update, since it may have large pictures."""
        state = view.state
        if state.nodes[name].state is not NodeState.SUCCEEDED:
            return make(view, name)
        source: tuple[object, ...] = state.nodes[name], state.version, state.finished, outdated(state).get(name)
        if state.dag.nodes[name].answer is not None:  # its readings and the rules change without its node
            source += (state.trials, state.rulebook, state.seats)
        entry = self._cache.get((make, name))
        if entry is None or entry[0] != source:
            entry = self._cache[make, name] = source, make(view, name)
        return entry[1]

    def _decisions(self, state: RunState, most: int) -> ListedDecisions:
        """The noes come first, and the latest of each kind."""
        proposals, questions, votes = self._votes
        if proposals is not state.proposals or questions is not state.questions:
            votes = [*findings.decisions_of_people(state, self._viewer), *answers_of_people(state)]
            votes.sort(key=lambda vote: (vote["is_no"], vote["at"]), reverse=True)
            self._votes = state.proposals, state.questions, votes
        noes = sum(vote["is_no"] for vote in votes)
        return {"total": len(votes), "noes": noes, "listed": votes[: most or min(noes, MAX_NOES)]}


def _listed(nodes: Sequence[str], unfolded: dict[str, int]) -> ListedTasks:
    count = 1 if len(nodes) == 1 else max(unfolded.get(name, 0) for name in nodes)
    names = [name for place, name in enumerate(nodes) if place < count or name in unfolded]
    return {"first": nodes[0], "size": len(nodes), "nodes": names}
