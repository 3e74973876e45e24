"""The pages of a workbench that show the whole lab, as plain data."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError, Refused, StoreUnavailable, UnknownNode
from hexdag_lab.core.dag.cells import CELLS, has_regions
from hexdag_lab.core.dag.code.display.text_diff import TextDiff
from hexdag_lab.core.machine.explain.dry_runs import DRY_RUN, marked
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import RunStatus
from hexdag_lab.core.runs.worker import WorkerState
from hexdag_lab.core.votes.agent import Role
from hexdag_lab.lab import Lab, Run, SharedDraft
from hexdag_lab.lab.run_index import GOING_ON, RunRow
from hexdag_lab.runtime.publish.results_shown import Comparison
from hexdag_lab.views.model import drafts, tables, tally
from hexdag_lab.views.model.boxes.pictures import dag_picture
from hexdag_lab.views.model.changed_actions import changed_actions
from hexdag_lab.views.model.changed_items import ChangedItemLists
from hexdag_lab.views.model.decision import calls_decision, decided, decision, expired, latest_of
from hexdag_lab.views.model.evidence import evidence_data
from hexdag_lab.views.model.node_panel import shown_as_data
from hexdag_lab.views.model.page_data import (
    AgentsPage,
    DraftContent,
    DraftFailure,
    DraftsPage,
    ListedRun,
    RunFacts,
    RunsPage,
    WorkersPage,
)
from hexdag_lab.views.model.questions import asked
from hexdag_lab.views.model.run_list import run_facts
from hexdag_lab.views.model.run_panel import GOAL_NOT_CHECKED, GOAL_NOT_MET, WORDS
from hexdag_lab.views.model.shown_diff import between, card_picture, shown
from hexdag_lab.views.model.tool_trust import overruled_line, trust_table
from hexdag_lab.views.render.versions import version_pair

from .card_trials import CardTrials
from .expired import MOST_RUNS, Renewals
from .inbox import OwnDecisions, inbox_groups
from .item_previews import ItemPreviews
from .run_screen import receipt_of
from .user_session import UserSession

MOST_DECIDED = 10
MOST_COMPARED = 40  #: nodes whose previews are shown side by side
MOST_DRAWN = 60  #: nodes; a larger draft is not drawn
DAY = 24 * 3600.0
TRUST_INTERVAL = 10.0  #: seconds between two computations of earned trust, which read all runs


class LabPages:
    """Each method returns the content of a page; `rows` are the lab's runs."""

    def __init__(self, user: UserSession) -> None:
        self._user, self._lab = user, user.lab
        self._standings: dict[str, Any] = {}
        self._overruled: dict[str, str] = {}  # by proposal; each may need an old run to be read
        self._changed_items = ChangedItemLists()
        self._item_previews = ItemPreviews()
        self._trials = CardTrials(user.viewer)
        self._own = OwnDecisions(user.viewer)
        self._looked = -TRUST_INTERVAL
        self._renewals, self._runs = Renewals(), RunList(user.lab, user.viewer)

    def count_own_decisions(self) -> int:
        """How many open proposals and questions of all runs wait for the viewer."""
        return len(self._own.among(self._lab.inbox()))

    def decide(self, rows: Sequence[RunRow]) -> dict[str, Any]:
        """The open proposals of all runs, those that can be approved together, the expired ones that still fit, and
        the outcomes of earlier decisions."""
        viewer, now = self._user.viewer, time.time()
        cards, alike, waiting = [], [], self._lab.inbox()
        asking = {handle.run_state.run: handle.run_state for handle in waiting if handle.kind == "question"}
        questions = [question for state in asking.values() for question in asked(state, viewer)]
        own = self._own.among(waiting)
        of_others = []
        for state, group in inbox_groups(waiting).values():
            proposal = group[0]
            if own.isdisjoint(each.id for each in group):
                of_others.append(proposal.id)
            if proposal.call is not None:
                cards.append({**calls_decision(state, group, now, viewer), "live": True})
            else:
                picture = None if proposal.evidence else card_picture(state, proposal)
                cards.append({**decision(state, proposal, now, viewer), "live": True, "picture": picture})
                is_unopposed = not tally.is_opposed(state, proposal, viewer)  # one click must not pass over a no
                if cards[-1]["needs_you"] and is_unopposed and tally.may_approve_together(state, proposal):
                    alike.append(proposal.id)
        self._item_previews.add_to(cards, lambda run: self._lab.open_run(run).view, questions)
        renewals = {new.renews: (state, new) for state, new in self._renewals.of_lab(self._lab, rows)}
        past, run_by_proposal = [], {}
        for row in list(rows)[-MOST_RUNS:]:
            run = self._lab.open_run(row.id)
            state = run.feed.state
            for proposal in decided(state, MOST_DECIDED):
                if (proposal.decided_at or 0) > now - DAY and proposal.id not in renewals:
                    past.append(proposal)
                    run_by_proposal[proposal.id] = run
        latest = []
        for proposal in latest_of(past, MOST_DECIDED):
            run = run_by_proposal[proposal.id]
            card = decision(run.feed.state, proposal, now, viewer)
            latest.append({**card, "receipt": receipt_of(run, card) if card["version"] else ""})
        self._trials.add_to([*cards, *latest], lambda run: self._lab.open_run(run).view)
        of_others += [question["id"] for question in questions if question["id"] not in own]
        own_cards = [card for card in (*cards, *questions) if card["id"] not in of_others]
        return {
            "own": len(own),
            "places": list(dict.fromkeys(card.get("file") or card["run"] for card in own_cards)),
            "oldest": min((card["at"] for card in own_cards), default=0.0),
            "others": len(waiting) - len(own),
            "of_others": of_others,
            "questions": questions,
            "cards": cards,
            "alike": alike if len(alike) > 1 else [],
            "expired": [{**expired(state, new, viewer), "live": True} for state, new in renewals.values()],
            "decided": latest,
        }

    def runs(self, rows: Sequence[RunRow]) -> RunsPage:
        """All runs, the latest first."""
        return self._runs.page(rows)

    def compare(self, run: Run, one: str, two: str) -> dict[str, Any]:
        """What differs between two versions ("v1"), runs ("run:weekly") or nodes ("node:fit"); by default between the
        last two versions. Without a prefix, another name is that of a node, or else of a run."""
        last = len(run.feed.state.versions)
        one, two = one or f"v{max(1, last - 1)}", two or f"v{last}"
        try:
            sides = [self._side(run, name) for name in (one, two)]
            if type(sides[0]) is not type(sides[1]):
                return {"one": one, "two": two, "error": "Choose two versions, two runs or two nodes."}
            found = run.compare(*sides)
        except (Refused, UnknownNode) as error:  # as in the address of a page that somebody has kept
            return {"one": one, "two": two, "error": str(error)}
        old, new = sides
        picture, diff = None, None
        if isinstance(old, int) and isinstance(new, int):
            picture = version_pair(run.feed.state, old, new) if old < new else None
            diff = between(run.feed.state, old, new).as_data()
        elif isinstance(new, Run):
            diff = shown(TextDiff(found.graph.text)).as_data()
        return {
            "one": one, "two": two, "error": "", "names": list(found.names),
            "params": [change.as_data() for change in found.settings],
            "metrics": [change.as_data() for change in found.metrics],
            "actions": [changed_actions(changes) for changes in found.action_changes.values()] if old != new else [],
            "dry_run": _dry_sides(found),
            "items": self._changed_items.of(found.item_changes),
            "previews": [{"node": name, "shown": [shown_as_data(each) for each in pair]}
                         for name, pair in list(found.previews.items())[:MOST_COMPARED]],
            "graph": found.as_data()["graph"][:MOST_COMPARED * 5] if found.graph else [],
            "picture": picture and {**picture, "cost": ""}, "diff": diff, "cost": str(found.cost or ""),
            "evidence": found.shown_evidence and evidence_data(found.shown_evidence, with_texts=True),
            "is_of_file": all(map(is_of_file, sides if isinstance(new, Run) else [run])),
        }  # fmt: skip

    def _side(self, run: Run, name: str) -> Run | int | str:
        kind, _, rest = name.partition(":")
        if kind in ("run", "node") and rest:
            return self._lab.open_run(rest) if kind == "run" else rest
        if name[:1] == "v" and name[1:].isdecimal():
            return int(name[1:])
        return name if name in run.feed.state.nodes else self._lab.open_run(name)

    def agents(self, state: RunState) -> AgentsPage:
        """The members of a run with their earned trust."""
        names = set(state.seats)
        if time.monotonic() > self._looked + TRUST_INTERVAL or not names <= self._standings.keys():
            self._looked = time.monotonic()
            try:
                self._standings |= self._lab.standings(names)
            except HexdagError:  # the store is unavailable, which the screen reports; keep the last known trust
                self._standings = {name: self._standings.get(name) for name in names}
        tools = trust_table(self._lab.tool_trust(), self._overruled_line)
        return {"run": state.run, "agents": tables.agents(state, self._standings), "tools": tools}

    def _overruled_line(self, id_: str) -> str:
        if id_ not in self._overruled:
            try:
                self._overruled[id_] = overruled_line(self._lab.proposal(id_).run_state, id_, self._user.viewer)
            except HexdagError:  # credit outlasts a deleted run
                return id_
        return self._overruled[id_]

    def workers(self, state: RunState | None) -> WorkersPage:
        """The workers and regions, and those that can be drained."""
        rows = self._lab.workers()
        may = self._user.role() is Role.ORCHESTRATOR
        drained = sorted(row.id for row in rows if row.state is not WorkerState.GONE) if may else []
        return {
            "workers": tables.workers(rows, time.time()),
            "run": "" if state is None else state.run,
            "work": tables.work(state),
            "regions": tables.regions(self._lab.regions()),
            "drain": drained,
        }

    def drafts(self) -> DraftsPage:
        """All drafts with their conflicts."""
        return {"drafts": [draft_data(draft) for draft in self._lab.drafts()]}


def is_of_file(run: object) -> bool:
    """Return whether a run is one that we have made for a notebook or script."""
    return isinstance(run, Run) and has_regions(run.feed.state.dag.nodes.get(CELLS))


def draft_data(draft: SharedDraft) -> DraftContent | DraftFailure:
    """Return a draft as a page or a cell shows it, or why it cannot be read."""
    now = time.time()
    try:
        held, dag = draft.conflicts, draft.dag
        return DraftContent(
            name=draft.name,
            summary=drafts.summary(draft, held),
            conflicts=[drafts.conflict(draft, one, now) for one in held],
            copies=drafts.copies(draft.copies(), now),
            picture=dag_picture(dag) if 0 < len(dag) <= MOST_DRAWN else None,
            changes=drafts.changes(draft, now),
        )
    except HexdagError as error:
        return DraftFailure(name=draft.name, error=str(error))


# -- The page Runs. Its facts are in the runs' journals, and a store may have thousands of those.


READ_FOR = 0.3  #: seconds that one update may spend on older runs; later updates read the rest
KEEP_FOR = 300.0  #: seconds for which the facts of an older run are reused while its summary stays the same


class _Read(NamedTuple):
    row: RunRow
    at: float
    facts: RunFacts | None


class RunList:
    """Lists a lab's runs. The latest and the busy ones are read at each update, the others as time allows."""

    def __init__(self, lab: Lab, viewer: str) -> None:
        self._lab, self._viewer = lab, viewer
        self._read: dict[str, _Read] = {}

    def page(self, rows: Sequence[RunRow]) -> RunsPage:
        """Return the page, without its files. `rows` are the lab's runs, the latest last."""
        latest_first, older = rows[::-1], list[RunRow]()
        for age, row in enumerate(latest_first):
            known = self._read.get(row.id)
            if age < MOST_RUNS or row.status in GOING_ON or (known and _has_study(known.facts)):
                self._update(row)
            elif known is None or known.row != row or time.monotonic() > known.at + KEEP_FOR:
                older.append(row)
        until = time.monotonic() + READ_FOR
        for row in sorted(older, key=lambda row: row.id in self._read):
            if time.monotonic() < until:
                self._update(row)
        return {"files": [], "rows": [self._listed(row) for row in latest_first]}

    def _update(self, row: RunRow) -> None:
        try:
            run = self._lab.open_run(row.id)
            facts = run_facts(run.view, run.studies, self._viewer, time.time() if row.led else run.feed.state.at)
        except StoreUnavailable:
            raise
        except HexdagError:  # a damaged run hides no other
            facts = None
        self._read[row.id] = _Read(row, time.monotonic(), facts)

    def _listed(self, row: RunRow) -> ListedRun:
        status, known = RunStatus(row.status), self._read.get(row.id)
        only_waits = status is RunStatus.RUNNING and row.open and row.done == row.nodes
        word = "Waits for a vote" if only_waits else WORDS[status]
        if status is RunStatus.RUNNING and not only_waits and not row.led:
            word = "Interrupted"
        is_goal_unmet = status is RunStatus.SUCCEEDED and (row.is_goal_unmet or row.is_goal_unchecked)
        if is_goal_unmet:
            word = GOAL_NOT_MET if row.is_goal_unmet else GOAL_NOT_CHECKED
        return {
            "id": row.id, "status": status.value, "word": marked(word, row.dry_run), "version": row.version,
            "orphaned": row.status in GOING_ON and not row.led, "nodes": row.nodes, "by": row.by,
            "started": row.started, "facts": known.facts if known else None, "is_goal_unmet": is_goal_unmet,
        }  # fmt: skip


def _dry_sides(found: Comparison) -> str:
    dry = [name for name, is_dry in zip(found.names, found.dry_runs, strict=True) if is_dry]
    if len(dry) == 1:
        return f"{dry[0]} is a dry run: its actions are only listed."
    return DRY_RUN if dry else ""


def _has_study(facts: RunFacts | None) -> bool:
    return facts is not None and any(each["kind"] == "study" for each in facts["waits"])
