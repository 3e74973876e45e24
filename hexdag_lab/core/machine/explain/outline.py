"""The outline of a proposal's card: what a voter reads before the diff and the votes.

The screen, a saved notebook, the terminal, Markdown and an agent's prompt are all drawn from it, so they agree. The
properties of `CardOutline` are in the order of reading. To put a new fact at the top of all cards, write a function
that returns an `Alert`, and list it in `ALERTS`. A smaller remark belongs in `standing.py`.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from typing import Literal, TypedDict

from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import evidence_now, handover, study_terms_in
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.studies.terms import StudyTerms

from .alert import Alert
from .answers import ShownAnswer, answer_alert, proposed_answer
from .approvals import approval_alert
from .cancelling import cancel_alert
from .case_report import CaseReport, case_report
from .checklist import reason_of
from .listeners import listening_alert
from .new_rules import rules_alert
from .notes import note_alert
from .outcome import outcome_alert
from .repeat_alert import repeat_alert
from .review import ObjectiveNote, objective_note
from .standing import rival_notes, standing, thread_lines
from .task_alerts import hidden_result_alert, unasked_action_alert, unread_input_alert
from .undoing import undo_alert

#: The rules for alerts, the most urgent first. Each returns None for a proposal that it has nothing to say about.
ALERTS: tuple[Callable[[RunState, Proposal], Alert | None], ...] = (
    cancel_alert,
    outcome_alert,
    approval_alert,
    answer_alert,
    hidden_result_alert,
    unasked_action_alert,
    unread_input_alert,
    rules_alert,
    undo_alert,
    listening_alert,
    repeat_alert,
    note_alert,
)


class CaseLine(TypedDict):
    """The "result" of the earlier stage `name`, the last "words" of that agent, or the case's "actions" so far.

    Its `text` is untrusted. Each medium gets these lines from `runtime/publish/case_so_far.py`, which reads values."""

    kind: Literal["result", "actions", "words"]
    name: str
    text: str


def case_label(line: CaseLine) -> str:
    """Return "match came to", "done so far" or "reviewer said"."""
    if line["kind"] == "actions":
        return line["name"]
    return f"{line['name']} {'said' if line['kind'] == 'words' else 'came to'}"


@dataclass(frozen=True)
class CardOutline:
    """The sections of a card, as `viewer` may see them. Each is computed when it is first read.

    A proposal has at most one of `test`, `terms` and `evidence`."""

    state: RunState
    proposal: Proposal
    viewer: str = ""
    names_cases: bool = True  # even the key of a case is data, which not every agent may read

    @cached_property
    def alerts(self) -> tuple[Alert, ...]:
        """What a voter must not miss. Every card begins with these."""
        found = (rule(self.state, self.proposal) for rule in ALERTS)
        alerts = tuple(alert for alert in found if alert is not None)
        for alert in alerts:
            cases = alert.pop("cases", ())
            if self.names_cases:
                alert["details"] = [*cases, *alert["details"]]
        return alerts

    @cached_property
    def answer(self) -> ShownAnswer | None:
        """The question, words and code, if the proposal is the answer of an agent that computes."""
        return proposed_answer(self.state, self.proposal)

    @cached_property
    def test(self) -> CaseReport | None:
        """How a change of a queue has done on past cases."""
        return case_report(self.state, self.proposal)

    @cached_property
    def terms(self) -> StudyTerms | None:
        """The limits of the study that the proposal opens, if any."""
        return study_terms_in(self.state, self.proposal)

    @cached_property
    def evidence(self) -> Evidence | None:
        """The measurements of the study that made the proposal, if any."""
        return evidence_now(self.state, self.proposal)

    @cached_property
    def handover(self) -> str:
        """Which of that study's results an approval takes over."""
        return handover(self.state, self.proposal)

    @cached_property
    def thread(self) -> tuple[str, ...]:
        """The earlier revisions and the requests for changes to them, the oldest first."""
        return thread_lines(self.state, self.proposal, self.viewer)

    @cached_property
    def reason(self) -> str:
        """The proposer's own words. They are untrusted, so each medium quotes them in its own way."""
        if self.answer is not None:
            return self.answer.words
        return reason_of(self.state, self.proposal)

    @cached_property
    def objective(self) -> ObjectiveNote | None:
        """How the change touches the run's objective."""
        return objective_note(self.state, self.proposal)

    @cached_property
    def standing(self) -> tuple[str, ...]:
        """Notes on its progress: waits, the effect of newer versions, and competing proposals."""
        return (*standing(self.state, self.proposal, self.viewer), *rival_notes(self.state, self.proposal))
