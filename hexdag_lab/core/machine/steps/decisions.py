"""Whether a decision on a call still holds. A first run, a repeat, a retry, a move and a restart all ask `why_lapsed`.

A yes covers the arguments, the tool's code, the injected data, and the messages of the group up to then. A no covers
an equal call, until its caller reads a message or a note and tries again. If a no has lapsed, that call is asked for
again: it never runs unasked. `noes` has what a person's no means for other nodes.

`tests/queues/groups/test_decisions.py` has the table of all cases.

A call that is approved while its node starts again after a change stays `APPROVED`. It is applied if the node makes
that call again, and withdrawn otherwise.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum, auto

from hexdag_lab.core.machine.proposals.tool_votes import objections_to
from hexdag_lab.core.machine.queues.edits import has_news
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.injected_fields import uncovered_fields
from hexdag_lab.core.runs.steps import StepIntent

from .noes import has_read_note_since, rejections_elsewhere
from .passes import ScopePass
from .record import StepEntry
from .replay_rules import UNCHANGED, Restart
from .shown_data import last_shown


class Lapse(Enum):
    """Why a decision does not hold for a call."""

    OTHER_CALL = auto()  # it has other arguments, or is for another case
    MESSAGE = auto()
    NOTE = auto()
    CODE = auto()
    INJECTED_DATA = auto()
    REJECTED = auto()  # voters have said no since
    RESTART = auto()  # see `RULES`; or the scope has come to the call by other steps


def why_lapsed(current: ScopePass, decided: StepEntry, intent: StepIntent) -> Lapse | None:
    """Return why the decision on an earlier step does not hold for the call `intent`; None if it holds.

    `decided` is a step that waits for a vote or an answer, one that was rejected, or a try that has used a yes."""
    is_try = decided.state not in ("waiting", "rejected")
    if is_try and _has_news_since(current, decided):
        return Lapse.MESSAGE
    if (decided.ran_as or decided.intent).digest != intent.digest or not intent.has_inputs_of(decided.intent):
        return Lapse.OTHER_CALL
    if is_try:
        seq = first_of(current.state, decided).seq
        if any(rejected.seq > seq for rejected in rejections_of(current, intent)):
            return Lapse.REJECTED
        return _why_not_covered(current, decided, decided.intent, intent)
    if decided.state == "rejected" and decided.key != intent.key:  # the caller tries again
        if intent.place.stage:
            return Lapse.MESSAGE if has_received_since(current.state, decided) else None
        return Lapse.NOTE if has_read_note_since(current.state, decided) else None
    vote = current.state.proposals.get(decided.request)
    if vote is not None and _overrules_person(current, vote, intent):
        return Lapse.REJECTED
    # A message replaces a request at once, so none can have come since this one was made.
    if vote is not None and (not vote.terminal or vote.state is ProposalState.APPLIED):
        shown = last_shown(current, intent) or decided.intent
        if (lapse := _why_not_covered(current, decided, shown, intent)) is not None:
            return lapse
        if vote.call is not None and not vote.terminal and intent.has_edited > vote.call.has_edited:
            return Lapse.CODE  # the user has added `edited=` in order to correct this very call
    return None if current.stands(decided) else Lapse.RESTART


def _overrules_person(current: ScopePass, vote: Proposal, intent: StepIntent) -> bool:
    """Whether agents have approved a call while a person has rejected an equal one of another node."""
    if vote.state is not ProposalState.APPLIED or vote.ballots_of_people:
        return False
    return bool(rejections_elsewhere(current.state, current.node, intent))


def _has_news_since(current: ScopePass, tried: StepEntry) -> bool:
    """Whether a try has used a yes, and its group has got a message or an edit after it began."""
    place = tried.intent.place
    if not place.stage:
        return False
    first = first_of(current.state, tried)
    vote = _vote_before(current, first)
    if vote is None or vote.call is None:
        return False
    queue = queue_of(current.state)
    # A field that changes at every poll must not stop an automatic repeat. Before a later try, nobody has seen it.
    is_automatic = current.restart_since(tried) in (Restart.CRASH, Restart.FAILURE)
    return has_news(queue, queue.cases[place.item], first.seq, besides=vote.call.edited_fields if is_automatic else ())


def _why_not_covered(current: ScopePass, decided: StepEntry, shown: StepIntent, intent: StepIntent) -> Lapse | None:
    if uncovered_fields(shown, intent):
        return Lapse.INJECTED_DATA
    return None if _has_code_of(current, decided, intent) else Lapse.CODE


def _has_code_of(current: ScopePass, earlier: StepEntry, intent: StepIntent) -> bool:
    """Whether the tool has the code that `earlier` had. Other settings count only after an edit."""
    # Without an edit, other settings are only the tool's changing state.
    then = earlier.intent
    is_edited = current.restart_since(earlier) not in UNCHANGED
    if is_edited and then.settings and intent.settings and then.settings != intent.settings:
        return False
    return intent.has_code_of(then)


def first_of(state: RunState, entry: StepEntry) -> StepEntry:
    """Return the step that a replay has its outcome from; any other step itself."""
    return state.steps.entries.get(entry.origin, entry)


def has_received_since(state: RunState, entry: StepEntry) -> bool:
    """Whether the case of a step has received a message after that step was first taken."""
    place = entry.intent.place
    if not place.stage:
        return False
    seq = first_of(state, entry).seq
    receives = queue_of(state).cases[place.item].receives
    return any(receive.message and state.steps.entries[receive.step].seq > seq for receive in receives)


def _voted_steps(current: ScopePass, intent: StepIntent) -> Iterator[StepEntry]:
    """Yield the steps in which an equal call was put to the vote, the latest first."""
    state = current.state
    scopes = [current.scope]
    if intent.place.stage:  # a new version may make the call in another stage
        scopes = [state.steps.scope(*name) for name in queue_of(state).cases[intent.place.item].scopes]
    entries = [state.steps.entries[id_] for scope in scopes for id_ in scope.votes.get(intent.digest, ())]
    for entry in sorted(entries, key=lambda entry: entry.seq, reverse=True):
        is_for_another = current.owns(entry) and entry.intent.subject != intent.subject and entry.state == "rejected"
        if entry.request in state.proposals and intent.has_inputs_of(entry.intent) and not is_for_another:
            yield entry


def _vote_before(current: ScopePass, tried: StepEntry) -> Proposal | None:
    """Return the vote that has allowed a try, or the one that it repeats; None if it has needed none."""
    steps = _voted_steps(current, tried.intent)
    request = next((entry.request for entry in steps if entry.call == tried.call and entry.seq <= tried.seq), "")
    return current.state.proposals.get(request)


def rejections_of(current: ScopePass, intent: StepIntent) -> list[StepEntry]:
    """Return a step for each vote in which somebody has said no to an equal call, the latest first.

    In other nodes, only a person's no counts. A later yes overrules a no once its call may have acted. Until then,
    that yes can lapse."""
    rejected: dict[str, StepEntry] = {}
    for entry in _voted_steps(current, intent):
        if entry.may_have_acted:
            break
        vote = current.state.proposals[entry.request]
        if vote.state in (ProposalState.REJECTED, ProposalState.EXPIRED) and objections_to(vote):
            rejected.setdefault(vote.id, entry)
    entries = [*rejected.values(), *rejections_elsewhere(current.state, current.node, intent)]
    return sorted(entries, key=lambda entry: entry.seq, reverse=True)
