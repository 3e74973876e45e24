"""`CardTrials`: adds to open cards what is slow to make: what a trial has changed, prices, and findings."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from hexdag_lab.core.base.wording import counted, dollars
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.case_tests.results import test_of, why_outdated
from hexdag_lab.core.machine.explain.case_report import case_report, changes_queue
from hexdag_lab.core.machine.hiding import may_quote_hidden
from hexdag_lab.core.machine.queues.case_offer import DEFAULT_CASES, CasesOffer, offer_test
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.trials.trials import refusal_to_try
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.runtime.publish.trial_actions import ended_trial, trial_action_changes, trial_change_lines
from hexdag_lab.runtime.publish.trial_reader import TrialReader
from hexdag_lab.views.model.assumption_box import preview_of_proposal
from hexdag_lab.views.model.changed_actions import changed_actions
from hexdag_lab.views.model.changed_items import ChangedItemLists
from hexdag_lab.views.model.finding import proposed_finding
from hexdag_lab.views.model.review_data import OfferData, TriedData
from hexdag_lab.views.model.wording import clean

MORE_CASES = 60
MAX_VALUE = 200  #: characters of a tried result
MANY_CASES = 1000  #: done cases, above which a new one does not refresh the offer, since a draw reads all keys

_Made = dict[str, tuple[object, dict[str, Any]]]  # fields of cards by proposal, with what each was made of


class CardTrials:
    """Those of one screen."""

    def __init__(self, viewer: str) -> None:
        self._viewer = viewer
        self._made: _Made = {}
        self._lines: tuple[object, list[str]] = None, []

    def lines_of(self, view: RunView, id_: str) -> list[str]:
        """Return the changes of a trial as text. A page shows one review, so only the latest is kept."""
        basis = id_ in view.state.trials and (id_, _basis(view.state, id_))
        if self._lines[0] != basis:
            self._lines = basis, list(trial_change_lines(view, id_))
        return self._lines[1]

    def add_to(self, cards: Iterable[Any], view_of: Callable[[str], RunView], *, is_review: bool = False) -> None:
        """`view_of` takes the id of a run."""
        known = self._made
        self._made = {}
        for card in cards:
            if "answer" in card:
                if is_review or card["decided_at"] is None:  # the pictures of all decided ones would slow a list
                    card.update(self._finding_of(view_of(card["run"]), card["id"], known))
                continue
            if card["has_moves"]:
                view = view_of(card["run"])
                proposal = view.state.proposals.get(card["id"])  # the renewal of an expired one is not in the run
                card["moves"] = proposal and preview_of_proposal(view, proposal)
            if card["state"] != "OPEN" or not (card["tried"] or card["is_of_queue"]):
                continue
            id_ = card["id"]
            view = view_of(card["run"])
            basis = _basis(view.state, id_)
            if id_ not in known or known[id_][0] != basis:
                known[id_] = basis, {"trial": _compare(view, id_), "offers": offers_for(view.state, id_, self._viewer)}
            self._made[id_] = known[id_]
            card.update(known[id_][1])

    def _finding_of(self, view: RunView, id_: str, known: _Made) -> dict[str, Any]:
        state = view.state
        basis = state.proposals[id_], state.trials.get(id_), state.nodes.get(state.proposals[id_].answered_node)
        if id_ not in known or known[id_][0] != basis:
            known[id_] = basis, {"finding": proposed_finding(view.seen_by(self._viewer), id_)}
        self._made[id_] = known[id_]
        return known[id_][1]


def _basis(state: RunState, id_: str) -> object:
    if (queue := state.queue) is None:
        trial = state.trials[id_]
        return trial, [state.nodes[name].state for name in trial.nodes if name in state.nodes]
    done = min(queue.count("done"), MANY_CASES)
    unmarked = [state.steps.of_node(name).unmarked for name in state.dag.nodes]
    return state.proposals[id_], test_of(state, id_), state.version, queue.ratings, queue.tests, done, unmarked


def offers_for(state: RunState, id_: str, viewer: str) -> list[OfferData]:
    """Return the buttons that start a test, complete it, or extend it."""
    test = test_of(state, id_)
    if not viewer or not changes_queue(state, state.proposals[id_]) or (test is not None and test.is_running):
        return []
    why_not = ""
    if refusal_to_try(state, ms.TryOut(state.at, id_, viewer, cases=DEFAULT_CASES), state.at):
        why_not = "Only the owner, or a person whose vote would be enough, can start a test."

    def button(text: str, cases: int, offer: CasesOffer) -> OfferData:
        price = f", about {dollars(offer.price)}" if offer.price else ""
        if offer.shortfall:
            price += " (over budget)"
        return {"label": text + price, "cases": cases, "warning": offer.warning, "why_not": why_not}

    if test is None or why_outdated(state, test):
        first = offer_test(state, id_, by=viewer)
        if count := first.rated + first.drawn:
            return [button(f"Test on {counted(count, 'past case')}", DEFAULT_CASES, first)]
        return [{"label": "Test", "cases": 0, "warning": "", "why_not": "No case is done yet."}]
    drawn = sum(key not in queue_of(state).ratings for key in test.cases)
    missing = offer_test(state, id_, 0, by=viewer)
    more = offer_test(state, id_, drawn + MORE_CASES, by=viewer)
    offers = []
    if count := missing.rated + missing.drawn:
        offers.append(button(f"Test {counted(count, 'unchecked or newly rated case')}", 0, missing))
    if count := more.drawn - missing.drawn:
        offers.append(button(f"Test {count} more", drawn + MORE_CASES, more))
    return offers


def trial_lines(view: RunView, id_: str, viewer: str) -> Iterator[str]:
    """Yield the same for a terminal. The headline of a test is repeated, since the diff may have pushed it away."""
    if (report := case_report(view.state, view.state.proposals[id_])) is not None:
        yield report["headline"]
        if report["rows"]:
            yield f"Open a case: hexdag-lab test {id_} --show KEY"
    for offer in offers_for(view.state, id_, viewer):
        option = "" if offer["cases"] == DEFAULT_CASES else f" --cases {offer['cases']}"
        yield offer["why_not"] or f"{offer['label']}: hexdag-lab test {id_}{option}"
    yield from trial_change_lines(view, id_)


def _compare(view: RunView, id_: str) -> TriedData | None:
    if (reader := ended_trial(view, id_)) is None:
        return None
    return {
        "actions": [changed_actions(changes) for changes in trial_action_changes(view, id_)],
        "items": ChangedItemLists().of({name: reader.changes(name) for name in reader.maps}),
        "values": list(_tried_values(view, id_, reader)),
    }


def _tried_values(view: RunView, id_: str, reader: TrialReader) -> Iterator[tuple[str, str, str]]:
    """Yield each tried node that is no map, with the beginnings of its results in the run and in the trial."""
    trial_view = view.in_state(reader.state)
    for name in view.state.trials[id_].nodes:
        is_single = name in reader.state.dag and name not in reader.maps
        if is_single and (new_text := _result_text(trial_view, name)):
            yield name, _result_text(view, name), new_text


def _result_text(view: RunView, name: str) -> str:
    record = view.state.nodes.get(name)
    if record is None or record.state is not NodeState.SUCCEEDED or may_quote_hidden(view.dag, name):
        return ""
    return clean(view.result_preview(name).text, MAX_VALUE)
