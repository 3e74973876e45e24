"""Notices: which people a run needs or has news for, and the texts for them. Pure: computed from a state and the
time."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from enum import StrEnum
from itertools import takewhile
from math import inf
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, urlencode, urlsplit, urlunsplit

from hexdag_lab.core.base.canon import hash_of
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import counted, duration, listed
from hexdag_lab.core.evidence.digits import margin_of, rounded_pair
from hexdag_lab.core.machine.explain.approvals import describe_change
from hexdag_lab.core.machine.explain.dry_runs import marked, status_text
from hexdag_lab.core.machine.explain.new_rules import rules_alert
from hexdag_lab.core.machine.explain.outcome import describe_outcome, revert_advice
from hexdag_lab.core.machine.explain.review import new_code, set_by_hand
from hexdag_lab.core.machine.explain.title import change_without_reasons
from hexdag_lab.core.machine.hiding import NOT_SHOWN, is_private, nodes_of
from hexdag_lab.core.machine.proposals.tool_voters import people_who_decide_calls
from hexdag_lab.core.machine.questions.questions import may_answer, unanswered
from hexdag_lab.core.machine.queues.groups import holding_cases
from hexdag_lab.core.machine.queues.state import QueueState
from hexdag_lab.core.machine.queues.troubles import failed_shared_nodes, load_failures
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.control import describe_control
from hexdag_lab.core.machine.studies.finding import noise_of
from hexdag_lab.core.machine.studies.idle import why_idle
from hexdag_lab.core.machine.studies.opening import evidence_now
from hexdag_lab.core.machine.studies.state import StudyState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.tool_call import caller_in
from hexdag_lab.core.runs.budget import DAY
from hexdag_lab.core.runs.experiment import BASELINE, ControlOutcome
from hexdag_lab.core.runs.question import Question
from hexdag_lab.core.runs.run import NodeState, RunStatus
from hexdag_lab.core.studies.terms import describe_count, parent_of
from hexdag_lab.core.votes.agent import Role, Seat
from hexdag_lab.core.votes.policies.people import deadline_of
from hexdag_lab.core.votes.policy import Electorate

WORDS = 500  #: characters of the proposer's reason that go along
MIN_FAILURES = 3  #: in a row, to poll or to load a version, before people are told
MOST_NAMES = 20  #: nodes with new code, or with values set by hand, that are named
WORSE = "worse"  #: the kind of a notice that more cases go wrong since a change
APPROVALS = "approvals"  #: the kind of a warning that a change touches `approve=`
WAITED = "waited"  #: the field of a reminder that has the seconds for which its request has waited
RULES = "rules"  #: that of a warning that somebody has lost a say
#: the fields with words of people, agents or nodes, which may quote a key
_TEXTS = frozenset({"summary", "action", "title", "reason", "effect", "options", "otherwise", "study", APPROVALS})


class NoticeKind(StrEnum):
    """Which notice it is: the first, the one before the deadline, how a run rests, or a warning."""

    NEEDED = "needed"
    REMINDER = "reminder"
    FAILED = "failed"
    RESTS = "rests"
    WARNING = "warning"


DECISIONS = (NoticeKind.NEEDED, NoticeKind.REMINDER)  #: notices that want something of a person


def chosen_notices(about: Iterable[str] | None, webhook: bool = False) -> frozenset[NoticeKind]:
    """The kinds of notices that a person wants. Raises ValueError for an unknown kind."""
    if about is None:
        return frozenset(DECISIONS if webhook else NoticeKind)
    words = [about] if isinstance(about, str) else list(about)
    if not words or not set(words) <= set(NoticeKind):
        raise ValueError(f"about has {', '.join(NoticeKind)}, not {about!r}")
    return frozenset(map(NoticeKind, words))


class Notice(NamedTuple):
    """One thing to tell one person. `id` stays the same however often it is sent.

    Those with the same `topic`, such as the calls of one tool, are sent as one, which has their ids in `covers`.
    Of a `series`, at most one is sent in an hour, and only if its `news_at` is later than that of the last one."""

    id: str
    body: dict[str, Any]
    topic: str = ""
    covers: frozenset[str] = frozenset()
    series: str = ""
    news_at: float = 0.0

    def is_among(self, kinds: Collection[str]) -> bool:
        """Whoever hears of decisions also hears of a change that may take those away, or is to be reverted."""
        if self.body.get("kind") == WORSE and NoticeKind.NEEDED in kinds:
            return True
        is_of_say = self.body["type"] == NoticeKind.WARNING and self.body.get("kind") in (APPROVALS, RULES)
        return self.body["type"] in kinds or (is_of_say and NoticeKind.NEEDED in kinds)


def notices(state: RunState, now: float, since: float = inf) -> Iterator[Notice]:
    """All notices for the people of a run at a time, in unix seconds, including earlier ones.

    For a resting run there is a notice if it came to rest after `since`. A study has one if its control finds
    something, if it is idle, and if it ends without a proposal, because its run tells of a proposal."""
    for notice in _notices(state, now, since):
        body = {key: _masked(value) if key in _TEXTS else value for key, value in notice.body.items()}
        yield notice._replace(body={**body, "dry_run": True} if state.dry_run else body)


def _masked(value: Any) -> Any:
    if isinstance(value, list):
        return [_masked(each) for each in value]
    return masked_words(value) if isinstance(value, str) else value


def _cut(text: str) -> str:
    """Mask a text before it is cut, because half a key is no longer recognised."""
    return masked_words(text)[:WORDS]


def _notices(state: RunState, now: float, since: float) -> Iterator[Notice]:
    """Yields all notices that a run or study calls for now, with those of one topic bundled."""
    if state.study is not None:
        yield from _study_notices(state, state.study, since)
        return
    yield from _approval_notices(state, now, since)
    yield from _lost_say_notices(state, since)
    if state.resting:
        if state.at >= since:
            yield _at_rest(state)
        return
    if state.queue is not None:
        yield from _worse_notices(state, state.queue, since)
        yield from _queue_notices(state, state.queue)
    by_topic: dict[str, list[Notice]] = {}
    decisions = list(_decisions(state, now))
    for notice in decisions:
        by_topic.setdefault(notice.topic or notice.id, []).append(notice)
    for group in by_topic.values():
        yield _bundle(group) if group[0].topic else group[0]
    if state.queue is not None:
        yield from _long_wait_notices(state, decisions, now)
        yield from _failed_case_notices(state, state.queue)


def _long_wait_notices(state: RunState, decisions: list[Notice], now: float) -> Iterator[Notice]:
    """Yields one reminder for each person whom requests have needed for a day: that of the latest of them."""
    overdue: dict[str, list[Notice]] = {}
    for notice in decisions:
        if notice.body["type"] == NoticeKind.NEEDED and now >= notice.body["opened_at"] + DAY:
            overdue.setdefault(notice.body["person"], []).append(notice)
    for person, group in overdue.items():
        latest = max(group, key=lambda notice: notice.body["opened_at"])
        opened = latest.body["opened_at"]
        series = f"{state.run}/waited/{person}"
        id_ = f"{series}/{opened:.3f}"
        body = {**latest.body, "id": id_, "type": NoticeKind.REMINDER.value, "count": len(group), WAITED: now - opened}
        yield Notice(id_, body, series if latest.topic else "", series=series, news_at=opened)


def _failed_case_notices(state: RunState, queue: QueueState) -> Iterator[Notice]:
    """Yields the number of failed cases, unless the notices of an outage or of held groups tell of them."""
    failed = queue.count("failed")
    if queue.outage is not None or failed <= len(holding_cases(queue)):
        return
    reason = f"`hexdag-lab cases {state.run} --state failed` lists them. You hear of further ones at most once an hour."
    for notice in _of_queue(state, f"failed/{queue.failed_at:.3f}", f"has {counted(failed, 'failed case')}", reason):
        series = f"{state.run}/failed/{notice.body['person']}"
        yield notice._replace(body={**notice.body, "count": failed}, series=series, news_at=queue.failed_at)


def _bundle(group: list[Notice]) -> Notice:
    """One notice for many: that of the oldest, with their number."""
    first = group[0]
    ids = [notice.id for notice in group]
    id_ = first.id if len(group) == 1 else f"{first.id}/{hash_of(ids)[:6].hex()}"
    return Notice(id_, {**first.body, "id": id_, "count": len(group)}, first.topic, frozenset(ids))


def _decisions(state: RunState, now: float) -> Iterator[Notice]:
    """Yields a notice for each person whom an open vote or question needs, and a reminder near its deadline."""
    for proposal in state.open_proposals():
        electorate = proposal.electorate
        if proposal.state is not ProposalState.OPEN or electorate is None:
            continue
        due = deadline_of(state.policy_for(proposal), electorate, now)
        for seat in needed(state, proposal, electorate, now):
            yield _notice(NoticeKind.NEEDED, state, proposal, seat, now, due)
            if due is not None and now >= remind_at(seat, electorate.opened_at, due):
                yield _notice(NoticeKind.REMINDER, state, proposal, seat, now, due)
    asked = {wanted.question for wanted in unanswered(state)}  # an agent may answer these
    for question in state.open_questions():
        for name in may_answer(state, question) if question.id not in asked else ():
            seat = state.seats[name]
            if seat.human and seat.answers is None:
                yield _question(NoticeKind.NEEDED, state, question, seat)
                if question.due is not None and now >= remind_at(seat, question.at, question.due):
                    yield _question(NoticeKind.REMINDER, state, question, seat)


def _approval_notices(state: RunState, now: float, since: float) -> Iterator[Notice]:
    """Tell those who decide a tool's calls of a change to its `approve=`, even if it was applied at once."""
    if state.dry_run:
        return
    versions = takewhile(lambda version: version.at >= since, reversed(state.versions))
    applied = filter(None, (state.proposals.get(version.proposal or "") for version in versions))
    for proposal in (*state.open_proposals(), *applied):
        if not proposal.touches_approve or proposal.electorate is None:
            continue
        calls = {(node, change.tool) for change in proposal.approval_changes for node in change.nodes}
        people = {person for node, tool in calls for person in people_who_decide_calls(state, node, tool)}
        people -= {proposal.by, *proposal.cast()}
        if proposal.state is ProposalState.OPEN:  # the notice that asks for their vote says it
            people -= {seat.id for seat in needed(state, proposal, proposal.electorate, now)}
        yield from (_approval_notice(state, proposal, person) for person in sorted(people))


def _approval_notice(state: RunState, proposal: Proposal, person: str) -> Notice:
    tools = listed([change.tool for change in proposal.approval_changes], most=MOST_NAMES)
    verb = "has changed" if proposal.state is ProposalState.APPLIED else "would change"
    summary = f"{proposal.id} by {proposal.proposer} {verb} which calls of {tools} need your vote"
    return _warning(state, proposal, person, APPROVALS, summary, " ".join(_approval_lines(proposal)))


def _warning(state: RunState, proposal: Proposal, person: str, kind: str, summary: str, reason: str) -> Notice:
    id_ = f"{proposal.id}/{person}/{kind}"
    body = {
        "schema": 1,
        "id": id_,
        "type": NoticeKind.WARNING.value,
        "person": person,
        "run": state.run,
        "proposal": proposal.id,
        "kind": kind,
        "summary": summary,
        "by": proposal.proposer,
        "reason": reason,
    }
    return Notice(id_, body)


def _approval_lines(proposal: Proposal) -> list[str]:
    return [describe_change(change) for change in proposal.approval_changes[:MOST_NAMES]]


def _lost_say_notices(state: RunState, since: float) -> Iterator[Notice]:
    for replaced in takewhile(lambda replaced: replaced.at >= since, reversed(state.earlier_rules)):
        proposal = state.proposals[replaced.proposal]
        summary = f"{proposal.id} by {proposal.proposer} has changed the rules, and you have lost a say"
        for person in replaced.lost_say:
            yield _warning(state, proposal, person, RULES, summary, _rules_headline(state, proposal))


def _rules_headline(state: RunState, proposal: Proposal) -> str:
    alert = rules_alert(state, proposal)
    return "" if alert is None else alert["headline"]


def _queue_notices(state: RunState, queue: QueueState) -> Iterator[Notice]:
    """Yields notices of a queue's troubles. They name only an error's type: its message may have customers' data."""
    outage, polls = queue.outage, queue.polls
    if outage is not None:
        reason = (
            f"{queue.failed_in_a_row} cases in a row have failed, the last with {outage.failure.kind}. "
            "The queue tries one waiting case at growing intervals, until one succeeds. Then retry the failed cases."
        )
        yield from _of_queue(state, f"outage/{outage.since:.3f}", "has an outage", reason)
    if polls.failure is not None and polls.failures >= MIN_FAILURES:
        reason = f"{polls.failures} polls in a row have failed, the last with {polls.failure.kind}. It keeps trying."
        yield from _of_queue(state, f"poll/{polls.ended - polls.failures}", f"cannot read {queue.terms.source}", reason)
    for version, failed in load_failures(state).items():
        if failed.tries >= MIN_FAILURES:
            reason = f"A worker has failed to load it, with {failed.failure.kind}. Cases wait, and it keeps trying."
            yield from _of_queue(state, f"load/{version}/{failed.since:.3f}", f"cannot load v{version}", reason)
    for name in failed_shared_nodes(state) if queue.fresh is not None else ():
        reason = f"{name} has failed. New cases wait until you retry or change it."
        yield from _of_queue(state, f"shared/{name}/{state.version}", "cannot begin its cases", reason)
    for case in holding_cases(queue):
        reason = f"Case {case.key} has failed, and holds its group until you retry or cancel it. Later messages wait."
        yield from _of_queue(state, f"group/{case.number}/{case.retries}", "has a group that is held", reason)


def _worse_notices(state: RunState, queue: QueueState, since: float) -> Iterator[Notice]:
    """Yields a notice of each verdict "worse". Of those before `since`, only that on the newest version is news.

    Each is a series of its own, so the store remembers whether it was sent, and no quiet hour delays the next."""
    for outcome in queue.outcomes.values():
        if outcome.verdict != "worse" or (outcome.at < since and outcome.version != state.version):
            continue
        headline, details = describe_outcome(state, outcome)
        reason = " ".join([headline, *details, *revert_advice(state, outcome)])
        for notice in _of_queue(state, f"{WORSE}/{outcome.version}", f"is worse since v{outcome.version}", reason):
            body = {**notice.body, "kind": WORSE, "proposal": outcome.proposal}
            yield notice._replace(body=body, series=notice.id, news_at=outcome.at)


def _of_queue(state: RunState, subject: str, problem: str, reason: str) -> Iterator[Notice]:
    """Yields a notice of a queue's problem for its owner and for each person who is an orchestrator."""
    steering = (seat.id for seat in state.seats.values() if seat.human and seat.role is Role.ORCHESTRATOR)
    for person in sorted({state.owner, *steering}):
        id_ = f"{state.run}/{subject}/{person}"
        body = {
            "schema": 1,
            "id": id_,
            "type": NoticeKind.FAILED.value,
            "person": person,
            "run": state.run,
            "kind": "queue",
            "summary": f"queue {state.run} {problem}",
            "by": state.owner,
            "reason": reason,
        }
        yield Notice(id_, body)


def _study_notices(state: RunState, study: StudyState, since: float) -> Iterator[Notice]:
    if study.control is not None and study.control.outcome != "faithful" and study.control_at >= since:
        yield _control_found(state, study, study.control.outcome)
    if study.paused_at >= since and (why := why_idle(state)):
        summary = f"study {state.run} is idle, because no agent can work"
        yield _of_study(state, study, NoticeKind.WARNING, summary, why, f"/idle/{study.paused_at:.3f}")
    if state.resting and state.at >= since and len(study.proposed) == study.proposed_before:
        yield _study_ended(state, study)


def needed(state: RunState, proposal: Proposal, electorate: Electorate, now: float) -> list[Seat]:
    """The people whose ballots could still decide it; none while a function that could also decide is being called."""
    wanted = set(proposal.tally(state.policy_for(proposal), now).needs)
    seats = [seat for seat in electorate.seats if seat.id in wanted]
    return [seat for seat in seats if seat.human] if all(seat.votes is None for seat in seats) else []


def remind_at(seat: Seat, opened: float, due: float) -> float:
    """When a person gets a reminder: as long before the deadline as they have chosen, but not in the first half of
    their time."""
    return due - min(seat.remind, (due - opened) / 2)


def _notice(told: NoticeKind, state: RunState, proposal: Proposal, seat: Seat, now: float, due: float | None) -> Notice:
    """The notice that asks or reminds `seat` to vote on a proposal."""
    assert proposal.electorate is not None
    opened = proposal.electorate.opened_at
    topic = ""
    subject = proposal.id
    if (call := proposal.call) is not None:
        topic = f"{state.run} {call.node} {call.name} {seat.id} {told}"
        subject = call.original or subject  # or each message in its group would send the notice again
        proposal = proposal.without_call_text()  # customers' data stays in the lab
    id_ = f"{subject}/{seat.id}/{told}/{opened:.3f}"  # a revised proposal is opened again, and so told again
    body: dict[str, Any] = {
        "schema": 1,
        "id": id_,
        "type": told.value,
        "person": seat.id,
        "run": state.run,
        "proposal": proposal.id,
        "kind": proposal.kind,
        "summary": proposal.summary,
        "action": proposal.action,
        "title": change_without_reasons(state, proposal),
        "by": proposal.proposer,
        "reason": _cut(proposal.reason),
        "effect": None if proposal.effect is None else str(proposal.effect),
        "new_code": list(new_code(state, proposal)[:MOST_NAMES]),
        "set_by_hand": [*set_by_hand(proposal.changeset), *sorted(proposal.changeset.inputs)][:MOST_NAMES],
        "tally": proposal.tally(state.policy_for(proposal), now, seat.id).text,
        "opened_at": opened,
        "deadline": due,
        "otherwise": seat.otherwise and seat.otherwise.value,
    }
    if any(is_private(state, name) for name in nodes_of(proposal)):
        body["reason"] = NOT_SHOWN if proposal.reason else ""
    if call is not None and call.speaker:
        body["speaker"] = call.speaker
    if proposal.touches_approve:
        body[APPROVALS] = _approval_lines(proposal)
    if proposal.new_rules is not None:
        body["effect"] = _rules_headline(state, proposal)
    if proposal.opens is not None:
        body["study"] = list(proposal.opens.lines())
    elif (evidence := evidence_now(state, proposal)) is not None:
        body["study"] = list(evidence.lines(steps=False))
        body["evidence"] = replace(evidence, steps=()).to_dict()  # hundreds of steps would not fit a message
    return Notice(id_, body, topic)


def _question(told: NoticeKind, state: RunState, question: Question, seat: Seat) -> Notice:
    id_ = f"{question.id}/{seat.id}/{told}/{question.number}"
    body = {
        "schema": 1, "id": id_, "type": told.value, "person": seat.id, "run": state.run, "question": question.id,
        "kind": "question", "summary": _cut(question.ask.text), "by": question.node,
        "options": [str(option) for option in question.ask.options], "opened_at": question.at,
        "deadline": question.due, "otherwise": question.ask.default,
    }  # fmt: skip
    is_hidden = not question.ask.watcher and is_private(state, question.node)  # the lab's own text has only names
    if is_hidden:
        body |= {"summary": f"a question that is {NOT_SHOWN}", "options": [], "otherwise": None}
    if question.ask.item is None:
        return Notice(id_, body)
    if not is_hidden:
        body["item"] = _cut(str(question.ask.item))
    return Notice(id_, body, f"{state.run} {question.node} {seat.id} {told}")


def _at_rest(state: RunState) -> Notice:
    """How a run has ended, for its owner. Clean-up that failed is a failure, too: something may be left running."""
    failed = [_failure_text(state, name) for name, rec in state.nodes.items() if rec.state is NodeState.FAILED]
    unclean = any(state.nodes[name].state is NodeState.FAILED for name in state.cleanups)
    told = NoticeKind.FAILED if state.status is RunStatus.FAILED or unclean else NoticeKind.RESTS
    id_ = f"{state.run}/{told}/{state.ran:.3f}"  # a new id each time that the run comes to rest
    body = {
        "schema": 1, "id": id_, "type": told.value, "person": state.owner, "run": state.run, "kind": "run",
        "summary": f"run {state.run} is {status_text(state)}", "by": state.owner, "reason": _cut("; ".join(failed)),
    }  # fmt: skip
    return Notice(id_, body)


def _failure_text(state: RunState, name: str) -> str:
    failure = state.nodes[name].failure
    if failure is not None and is_private(state, name):
        return f"{name}: {failure.kind}: {NOT_SHOWN}"
    return f"{name}: {failure}"


def _control_found(state: RunState, study: StudyState, outcome: ControlOutcome) -> Notice:
    if outcome == "random":
        kind, summary = NoticeKind.WARNING, f"the code of study {state.run} is random"
    else:
        kind, summary = NoticeKind.FAILED, f"the sandbox changes the code of study {state.run}"
    return _of_study(state, study, kind, summary, describe_control(study))


def _study_ended(state: RunState, study: StudyState) -> Notice:
    terms, best = study.terms, study.experiments[study.best]
    before, after = rounded_pair(terms.baseline.mean, best.score or 0.0, margin_of(noise_of(study, best)))
    outcome = f"none beats {before}" if best.id == BASELINE else f"the best, {best.id}, has {before} -> {after}"
    reason = f"{study.ended}; {terms.label} in {describe_count(study.used)}: {outcome}"[:WORDS]
    summary = f"study {state.run} has ended without a {'revision' if study.was_asked else 'proposal'}"
    again = "".join(f"/{id_}" for id_ in study.extensions)
    return _of_study(state, study, NoticeKind.RESTS, summary, reason, again)


def _of_study(
    state: RunState, study: StudyState, kind: NoticeKind, summary: str, reason: str, suffix: str = ""
) -> Notice:
    id_ = f"{state.run}/{kind}{suffix}"
    body = {
        "schema": 1,
        "id": id_,
        "type": kind.value,
        "person": state.owner,
        "run": parent_of(state.run),
        "kind": "study",
        "summary": summary,
        "by": study.opener,
        "reason": reason[: 4 * WORDS],
    }
    return Notice(id_, body)


def linked(notice: Notice, address: str) -> Notice:
    """A notice with a link to its subject. `address`: that of a dashboard. Opening the link decides nothing."""
    parts = urlsplit(address)
    page = "Decide" if notice.topic else "Run"
    where = {"run": notice.body["run"], "page": page, "for": notice.body["person"]}
    query = urlencode({**dict(parse_qsl(parts.query)), **where})
    return notice._replace(body={**notice.body, "link": urlunsplit(parts._replace(query=query))})


def as_message(body: dict[str, Any]) -> tuple[str, str]:
    """A notice as a title and a text. Texts that others have written are quoted, and kept to one line each."""
    title, lines = _wording(body)
    return safe_line(title), "\n".join(safe_line(line) for line in (*lines, body.get("link")) if line)


_TO_READ = {
    "new_code": "There is code to read before you approve: {}",
    "set_by_hand": "There are values to check before you approve: {}",
}


def _wording(body: dict[str, Any]) -> tuple[str, list[str]]:
    """The title and the lines of text for a notice's JSON body."""
    person = body["person"]
    run = marked(body["run"], body.get("dry_run"))
    about = body["summary"]
    if body["type"] not in DECISIONS:
        return f"{person}: {about}", [body["reason"]]
    what = "asks" if body["kind"] == "question" else "proposes"
    title = f"{person}: run {run} needs you" + (" soon" if body["type"] == NoticeKind.REMINDER else "")
    action = body.get("title" if "evidence" in body else "action", about)
    who = f"item {body['item']} of {body['by']}" if "item" in body else body["by"]
    who = caller_in(who, [body.get("speaker", "")])
    lines = [f"{who} {what}: {action}", *body.get(APPROVALS, ()), f"“{body['reason']}”" if body.get("reason") else ""]
    if WAITED in body:
        title = f"{person}: run {run} still needs you"
        verb = "has" if body["count"] == 1 else "have"
        lines.append(f"{counted(body['count'], 'request')} {verb} waited for {duration(body[WAITED])} or more")
    elif body.get("count", 1) > 1:
        lines.append(f"{body['count']:,} {'questions' if body['kind'] == 'question' else 'calls'} like this wait")
    lines += body.get("study", ())
    lines += [f"Answers: {', '.join(body['options'])}" if body.get("options") else "", body.get("effect") or ""]
    for key, sentence in _TO_READ.items():
        lines += [sentence.format(", ".join(body[key]))] if body.get(key) else []
    return title, lines
