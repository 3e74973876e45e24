"""Decides a tool call: it runs, it is replayed, or people are asked.

In doubt, a person decides. No action is repeated in silence, and none is skipped.

A corrected call keeps its key and digest. The record has the tool's own result, which the worker amends on each
delivery. A call that "was done" is a replay under a new key.
"""

from __future__ import annotations

import json
from dataclasses import replace
from hashlib import sha256

from hexdag_lab.core.machine.proposals.tool_votes import (
    approvers,
    open_tool_vote,
    rejection_text,
)
from hexdag_lab.core.machine.queues.groups import with_messages
from hexdag_lab.core.machine.queues.retries import earlier_in_other_stage
from hexdag_lab.core.machine.queues.table import queue_of, records_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.tool_call import EarlierCall, ProposedCall, RepeatedCall
from hexdag_lab.core.runs.injected_fields import differing_fields, list_fields, uncovered_fields
from hexdag_lab.core.runs.question import HAS_FAILED, WAS_DONE, Question, asks_for_repeat
from hexdag_lab.core.runs.result_metrics import is_hidden
from hexdag_lab.core.runs.steps import MAX_ARGUMENTS, StepGrant, StepIntent, StepOutcome, StepPlace, call_text
from hexdag_lab.core.runs.value import ValueRef

from .announced import AGAIN, ONLY_REPLAY, AnnouncedStep, drop
from .decisions import Lapse, first_of, rejections_of, why_lapsed
from .doubts import Doubt, ask_about, doubt_about, is_harmless_to_repeat, shared_question
from .equal_calls import match_by_injected
from .failed_runs import ask_about_failed_run
from .flagged_errors import flagged_try
from .idempotency_keys import idempotency_key, last_try, new_idempotency_key
from .noes import describe_later_note, describe_rejection, inherited_no, noes_of_people
from .note_restarts import is_told
from .other_scopes import ask_about_other_scopes
from .record import StepEntry
from .replay_rules import UNCHANGED
from .reworded import match_earlier
from .shown_data import last_shown, with_changes

FINISH_SECONDS = 60.0  #: that a pass waits for an action of the one before
MAX_REJECTIONS = 3  #: in a row, after which only people are asked
MAX_DONE_BEFORE = 50  #: earlier actions that a card lists


def decide_in_trial(state: RunState, node: str, intent: StepIntent) -> StepGrant:
    """Decides a tool call in a trial: replays what the run has recorded if it can, and never runs an action."""
    steps = state.steps
    recorded = steps.entries.get(steps.scope(node, intent.place.scope).tools.get(intent.key, ""))
    if recorded is not None and _has_value(recorded, intent) and intent.has_inputs_of(recorded.intent):
        is_undone = recorded.is_superseded or recorded.stamp.cleanups != steps.of_node(node).stamp.cleanups
        is_unchanged = (recorded.intent.code, recorded.intent.inputs) == (intent.code, intent.inputs)
        if not is_undone and (recorded.may_have_acted or is_unchanged):
            arrival = steps.arrival(node, intent.place, intent.key)
            return StepGrant("replay", recorded.outcome, correction=recorded.intent.correction, arrival=arrival)
    return StepGrant("dry_run" if intent.kind == "action" else "run")


def _has_value(recorded: StepEntry, intent: StepIntent) -> bool:
    if recorded.outcome is None or recorded.state == "unknown":
        return False
    return recorded.outcome.value is not None and not intent.is_unreadable


class AnnouncedCall(AnnouncedStep):
    """A tool call in a run."""

    def decide(self) -> StepGrant:
        """Answers the worker: replay the call's recorded outcome, run it, wait for people, or announce it again."""
        if self.intent.subject:
            if (matched := match_by_injected(self.current, self.intent)) is None:
                return AGAIN
            self.intent = matched
        recorded = self.current.tool(self.intent.key)
        if recorded is not None and not self.current.counts(recorded):
            recorded = None
        if self.intent.kind == "read_only":
            if recorded is not None and self.step.state.ledger.models.replay and self._is_still_true(recorded):
                return self._replay(recorded)
            return self.record("running")
        if self._waits_for_earlier_action():
            return AGAIN
        self._note_changed_data()
        asked = self.current.request(self.intent.key)
        if asked is not None and why_lapsed(self.current, asked, self.intent) is not None:
            asked = None
        if asked is not None and asked.request in self.step.state.proposals:
            return self._follow_vote(asked)
        action = self.current.action(self.intent.key)
        if asked is None and recorded is not None and self._is_same_error(recorded):
            return self._replay(recorded)
        if action is not None and (not self._has_raised() or self._is_in_doubt_with_message(action)):
            return self._repeat(action, asked)
        failed = flagged_try(self.current, self.intent) or self.current.failed_try(self.intent)
        if failed is not None and failed.has_raised_in_doubt:
            return self._repeat(failed, asked)
        if self.intent.place.stage:
            return self._begin()
        return ask_about_other_scopes(self) or ask_about_failed_run(self) or self._begin()

    def _is_still_true(self, recorded: StepEntry) -> bool:
        has_same_code = self.current.restart_since(recorded) in UNCHANGED or recorded.intent.code == self.intent.code
        # If a keyed item has a new value, only what has led to its actions stands.
        is_outdated = recorded.intent.inputs != self.intent.inputs and recorded.origin not in self.current.scope.pinned
        if is_outdated or not has_same_code:
            return False
        return self.intent.has_inputs_of(recorded.intent) and _has_value(recorded, self.intent)

    def _has_raised(self) -> bool:
        """Whether the latest try of this very call has raised. What has allowed that try also covers the next."""
        latest = self.current.tool(self.intent.key)
        if latest is None or latest.has_raised_in_doubt:
            return False
        return latest.state == "raised" and self.intent.has_inputs_of(latest.intent)

    def _is_in_doubt_with_message(self, action: StepEntry) -> bool:
        """Whether a message has come since a try that may have acted. A later try that has raised leaves that doubt."""
        is_in_doubt = action.may_have_acted and not action.has_result
        return is_in_doubt and why_lapsed(self.current, action, self.intent) is Lapse.MESSAGE

    def _is_same_error(self, recorded: StepEntry) -> bool:
        return recorded.state == "raised" and self._is_still_true(recorded)

    def _waits_for_earlier_action(self) -> bool:
        """A stop lets an action finish, and its outcome may decide this call."""
        if not self.current.scope.expected:
            return False
        steps = self.step.state.steps
        running = (steps.entries[id_] for id_, node in steps.running.items() if node == self.node)
        in_scope = (entry for entry in running if entry.intent.place.scope == self.intent.place.scope)
        earlier = (entry for entry in in_scope if not self.current.owns(entry))
        # A pass has no time of its own until its first step is journaled, which may be this one.
        began = steps.scope(self.node, self.intent.place.scope).began
        if not self.intent.place.stage:
            began = max(began, self.step.state.nodes[self.node].began)
        return any(self.step.at < max(began, entry.at) + FINISH_SECONDS for entry in earlier)

    def _note_changed_data(self) -> None:
        """Note the injected fields that differ from the call's last request."""
        shown = last_shown(self.current, self.intent)
        if shown is None or shown.digest != self.intent.digest:
            return
        self.intent = with_changes(self.intent, shown)
        if uncovered := uncovered_fields(shown, self.intent):
            self.why_dropped = f"the call now has another {list_fields(uncovered)}, and is requested again"

    def _replay(self, recorded: StepEntry) -> StepGrant:
        self._drop_old_request()
        grant = self.record(recorded.state, replays=recorded.id, diverges=not self.current.has_repeated(recorded))
        return grant._replace(why=self._replay_warning(recorded) or self._fresh_value_warning(recorded))

    def _fresh_value_warning(self, recorded: StepEntry) -> str:
        """Warns that a call is replayed although its injected data has a new value, which may mean a new customer."""
        # A random id is nearly always that of a request, so the call is still replayed.
        if self.intent.is_keyed or not recorded.intent.subject or self.intent.has_exact_subject_of(recorded.intent):
            return ""
        if self.intent.has_drifted:
            fields = list_fields(differing_fields(recorded.intent, replace(self.intent, drawn_fields=()))) or "value"
            return (
                f"{self.intent.name} is replayed in a retry, although its injected data has another {fields}. "
                "If that says whose case it is, pass it as an argument. If not, begin its field's name with _"
            )
        return (
            f"{self.intent.name} is replayed, although its injected data has a new random value or time. "
            "If that says whose case it is, make it in a tool. If not, begin its field's name with _"
        )

    def _replay_warning(self, recorded: StepEntry) -> str:
        """Say so if the user may expect a replayed action to run, as after filling in a stub."""
        if (
            self.intent.kind != "action"
            or recorded.state != "done"
            or self.current.restart_since(recorded) in UNCHANGED
        ):
            return ""
        done = self.step.state.steps.entries.get(recorded.origin, recorded).intent
        if not self.intent.has_code_of(done):
            change = "has new code"
        elif done.digest != self.intent.digest and done.key == self.intent.key:
            change = "has other arguments under the same key="
        else:
            return ""
        fix = f"To act again, call run.rerun({self.node!r}, actions=True)"
        return f"{self.intent.name} {change}, but has not run: an action that was done is replayed. {fix}"

    def _drop_old_request(self) -> None:
        old = self.current.request(self.intent.key)
        if old is not None and old.id in self.step.state.steps.waits and old.request in self.step.state.open:
            drop(self.step, self.node, [old], self.why_dropped)

    # -- an action that is in the record

    def _repeat(self, recorded: StepEntry, asked: StepEntry | None) -> StepGrant:
        """Decides a call that is on record: replays it, reruns it if that is safe, or asks whether it was done."""
        doubt = doubt_about(self.current, recorded, self.intent)
        if doubt is None:
            return self._replay(recorded)
        is_same_call = not doubt.may_be_another and (recorded.ran_as or recorded.intent).digest == self.intent.digest
        if is_same_call or not (doubt.may_be_another or self.intent.needs_vote):
            # People are asked about the call as it ran, and a retry repeats that.
            self.intent = replace(self.intent, correction=recorded.intent.correction)
        lapse = why_lapsed(self.current, recorded, self.intent)
        needs_vote = self.intent.needs_vote or lapse is Lapse.MESSAGE or self._was_rejected()
        is_approved = not needs_vote or (is_same_call and lapse is None)
        is_retry = is_same_call or (recorded.has_raised_in_doubt and not doubt.may_be_another)
        # Voters who read "do not refund" have to know first whether the refund is paid.
        if is_retry and self.intent.is_idempotent and lapse is not Lapse.MESSAGE:
            if not is_approved:
                return self._put_to_vote([])
            return self._run(recorded.call, approved_by=recorded.approved_by)
        if is_retry and is_approved and is_harmless_to_repeat(self.current, recorded, self.step.at):
            return self._run(recorded.call, approved_by=recorded.approved_by, repeats=recorded.id)
        question = self._question_about(doubt, asked)
        if question is None:
            return self._ask_whether_done(recorded, doubt)
        if not question.by:
            return self.wait_for(question.id)
        if question.value == json.dumps(HAS_FAILED):
            return self._take_as_failed(recorded, question)
        if not asks_for_repeat(question.value):
            return self._take_as_done(recorded, question)
        if is_same_call and is_approved:
            approved_by = tuple(dict.fromkeys((*recorded.approved_by, question.by)))
            return self._run(recorded.call, approved_by=approved_by, request=question.id)
        left_out = self.current.left_out() if recorded.is_superseded else []  # they had followed in its place
        if needs_vote:
            return self._put_to_vote(left_out, repeat=RepeatedCall(recorded.state == "done", question.by))
        supersedes = tuple(entry.id for entry in left_out)
        key = new_idempotency_key(self.step.state, self.intent)
        return self._run(key, approved_by=(question.by,), request=question.id, supersedes=supersedes)

    def _question_about(self, doubt: Doubt, asked: StepEntry | None) -> Question | None:
        own = None if asked is None else self.step.state.questions[asked.request]
        if own is not None and own.ask.takes_result:
            return own
        self._drop_old_request()
        return shared_question(self.current, doubt)

    def _ask_whether_done(self, recorded: StepEntry, doubt: Doubt) -> StepGrant:
        if (held := self.hold_back(is_in_doubt=self.current.has_skipped(recorded))) is not None:
            return held
        if not self.intent.arguments:  # without `text`, they are sent only when people have to read them
            return AGAIN
        question = self.open_question(ask_about(self.current, recorded, self.intent, doubt))
        return self.record("waiting", request=question, diverges=not self.current.has_repeated(recorded))

    def _take_as_done(self, recorded: StepEntry, question: Question) -> StepGrant:
        """Replays an action that a person says was done, with their result, the stored one or a placeholder."""
        answer = json.loads(question.value or "null")
        shown = self.step.state.steps.entries[question.ask.step].intent
        is_shown = (shown.place.scope, shown.key) == (self.intent.place.scope, self.intent.key)
        outcome = None
        if isinstance(answer, dict) and (is_shown or not question.ask.covers_all):
            outcome = outcome_with(answer[WAS_DONE])
        elif recorded.state != "done" or not _has_value(recorded, self.intent):
            outcome = outcome_with(f"{self.intent.name} was done, but its result was lost.")
        return self.record("done", request=question.id, replays=recorded.id, outcome=outcome)

    def _take_as_failed(self, recorded: StepEntry, question: Question) -> StepGrant:
        """Replays an action that a person says has failed, with the action's own error if there is one."""
        outcome = recorded.outcome
        if outcome is None or outcome.value is None or recorded.state == "done" or self.intent.is_unreadable:
            text = f"{self.intent.name} has failed, according to {question.by}"
            outcome = replace(outcome_with(text), error=text)
        outcome = replace(outcome, state="raised", doubt="")
        return self.record("raised", request=question.id, replays=recorded.id, outcome=outcome)

    # -- a new action

    def _begin(self) -> StepGrant:
        """Runs a call that has not acted yet, unless it needs a vote or departs from what earlier passes did."""
        entries = self.step.state.steps.entries
        rejected = self.current.scope.progress.rejected.get(self.intent.whole_digest)
        if rejected is not None and why_lapsed(self.current, entries[rejected], self.intent) is None:
            return self._follow_vote(entries[rejected])
        left_out = self._left_out()
        earlier = match_earlier(self.current, self.intent, left_out) or earlier_in_other_stage(
            self.current, self.intent
        )
        if left_out or earlier or self._was_rejected() or self.intent.needs_vote or self._retries_corrected():
            return self._put_to_vote(left_out, earlier)
        return self._run(idempotency_key(self.current, self.intent))

    def _was_rejected(self) -> bool:
        return bool(rejections_of(self.current, self.intent) or inherited_no(self.step.state, self.node, self.intent))

    def _retries_corrected(self) -> bool:
        """Whether the last try was corrected and has failed. The uncorrected values must not then run unasked."""
        old = last_try(self.current, self.intent)
        return old is not None and old.state in ("raised", "unknown") and old.intent.correction is not None

    def _left_out(self) -> list[StepEntry]:
        entries = (entry for entry in self.current.left_out() if entry.key != self.intent.key)
        # An agent need not repeat what it was told of. But a call of the same tool may be that action in other words.
        return [
            entry for entry in entries if entry.intent.name == self.intent.name or not is_told(self.step.state, entry)
        ]

    def _run(self, call: str, **fields: object) -> StepGrant:
        if self.may_only_replay:
            return ONLY_REPLAY
        if self.intent.turn == "early":  # it waits unbegun, so that a crash leaves no doubt, and a note can stop it
            return AGAIN
        self._drop_old_request()
        return self.record("running", call=call, **fields)

    def _put_to_vote(
        self, left_out: list[StepEntry], earlier: EarlierCall | None = None, *, repeat: RepeatedCall | None = None
    ) -> StepGrant:
        """Opens a vote on the call. `left_out` are the earlier actions that this pass has not repeated."""
        intent = self.intent = replace(self.intent, correction=None)
        differs = bool(left_out or earlier)
        was_asked = self.current.request(intent.key) is not None
        if (held := self.hold_back(is_in_doubt=differs or was_asked)) is not None:
            return held
        if not intent.arguments:  # without `text`, they are sent only when people have to read them
            return AGAIN
        if intent.is_cut:
            text = f"{intent.name} needs a vote, but its arguments are too long to be read"
            return StepGrant("refuse", why=f"{text} (over {MAX_ARGUMENTS:,} characters); pass a path or an id instead")
        self._drop_old_request()
        answer = self.step.state.tools.answer_for_all(self.step.state.version, self.node, intent.name)
        if answer and earlier is not None and earlier.is_reworded:
            return self._take_earlier(earlier, answer)
        rejected_steps = rejections_of(self.current, intent)
        rejections = [self.step.state.proposals[entry.request] for entry in rejected_steps]
        no_before_fork = inherited_no(self.step.state, self.node, intent)
        earlier_no = no_before_fork
        if rejections:
            earlier_no = describe_rejection(self.step.state, self.node, rejected_steps[0])
        is_of_model = intent.name in self.current.scope.progress.asked_tools
        call = ProposedCall(
            self.node,
            intent.place.item,
            intent.place.scope,
            intent.name,
            intent.arguments,
            intent.digest,
            intent.code,
            needs_person=self._why_person(left_out, earlier) or _why_person_after(rejections, no_before_fork),
            done_before=self._done_before(earlier) if differs else (),
            is_private=intent.is_private or _has_private_input(self.step.state, self.node, intent.place),
            earlier_run=self.step.state.steps.earlier_actions.get(intent.digest, ""),
            injected=intent.injected,
            earlier=earlier,
            editable=intent.editable,
            has_edited=intent.has_edited,
            tells_model=is_of_model and not intent.has_edited,
            speaker=intent.speaker,
            earlier_no=earlier_no,
            later_note=describe_later_note(self.step.state, self.node, rejected_steps[0]) if rejections else "",
            repeat=repeat or self._unasked_repeat(),
        )
        if intent.place.stage:
            call = self._with_messages(call)
        self.record("waiting", request=open_tool_vote(self.step, call))
        return self._follow_vote(self.step.state.steps.entries[intent.id])

    def _unasked_repeat(self) -> RepeatedCall | None:
        """Return the repeat of a finished action that no longer counts, as after `rerun(actions=True)`."""
        action = self.step.state.steps.last_action(self.current.scope.tools.get(self.intent.key, ""))
        return RepeatedCall(is_done=True) if action is not None and action.state == "done" else None

    def _with_messages(self, call: ProposedCall) -> ProposedCall:
        state = self.step.state
        tried = last_try(self.current, self.intent)
        if tried is None or not tried.may_have_acted:
            return with_messages(queue_of(state), call)
        return with_messages(queue_of(state), call, tried_in=first_of(state, tried).seq)

    def _done_before(self, earlier: EarlierCall | None) -> tuple[str, ...]:
        actions = list({entry.action_key: entry for entry in self.current.actions()}.values())
        if earlier is not None and (moved := self.step.state.steps.entries[earlier.step]).node != self.node:
            actions.append(moved)
        return tuple(call_text(entry.intent.name, entry.arguments) for entry in actions[-MAX_DONE_BEFORE:])

    def _why_person(self, left_out: list[StepEntry], earlier: EarlierCall | None) -> str:
        """Why a person must decide this call, rather than an agent or a policy; empty if anyone may."""
        if self.intent.unfit_correction:
            return self.intent.unfit_correction
        if earlier is not None:
            return "it differs from what was done"
        if left_out:
            return f"it differs from what was done: {left_out[0].intent.name} ran before, and has not been repeated"
        if self._retries_corrected():
            return "its last try was corrected, and these are the uncorrected arguments"
        if self.current.scope.progress.rejected_in_a_row >= MAX_REJECTIONS:
            return f"the last {MAX_REJECTIONS} calls were rejected"
        return ""

    def _follow_vote(self, asked: StepEntry) -> StepGrant:
        """Acts on the call's vote: waits while it is open, runs the call if approved, or records the rejection."""
        proposal = self.step.state.proposals[asked.request]
        if asked.state == "rejected":
            return self.record("rejected", request=proposal.id, replays=asked.id)
        if not proposal.terminal:
            return self.wait_for(proposal.id)
        assert proposal.call is not None
        if proposal.was_done and proposal.call.earlier is not None:
            return self._take_earlier(proposal.call.earlier, proposal.id)
        if proposal.state is not ProposalState.APPLIED:
            outcome = StepOutcome("rejected", error=rejection_text(proposal))
            return self.record("rejected", request=proposal.id, outcome=outcome)
        self.intent = replace(self.intent, correction=proposal.correction)
        left_out = self._left_out() if proposal.call.done_before else []
        supersedes = tuple(entry.id for entry in left_out)
        key = idempotency_key(self.current, self.intent)
        return self._run(key, request=proposal.id, approved_by=approvers(proposal), supersedes=supersedes)

    def _take_earlier(self, earlier: EarlierCall, request: str) -> StepGrant:
        done = self.step.state.steps.entries[earlier.step]
        taken = self.current.action(self.current.taken_by(done))
        if taken is not None and taken.key != done.key:
            # Another call has got that result since the card was made, so this one may be new.
            return self._put_to_vote(self._left_out(), EarlierCall(taken.id, taken.arguments))
        outcome = None if done.has_result else outcome_with(f"{self.intent.name} was done, but its result was lost.")
        return self.record("done", request=request, replays=done.id, outcome=outcome)


def _why_person_after(rejections: list[Proposal], no_before_fork: str) -> str:
    """No agent may overrule a person, and nobody may ask agents until one of them says yes."""
    if no_before_fork or any(map(noes_of_people, rejections)):
        return "a person has rejected it before"
    if len(rejections) >= MAX_REJECTIONS:
        return f"it was rejected {MAX_REJECTIONS} times or more"
    return ""


def _has_private_input(state: RunState, node: str, place: StepPlace) -> bool:
    if place.stage:
        case = queue_of(state).cases[place.item]
        above = state.versions[case.version - 1].dag.above(node)
        records = records_of(state, case.version)
        return any(case.results[up].is_private if up in case.results else is_hidden(records[up]) for up in above)
    return any(is_hidden(state.nodes[name]) for name in state.dag.above(node))


def outcome_with(value: object) -> StepOutcome:
    data = json.dumps(value).encode()
    return StepOutcome("done", ValueRef("json", len(data), sha256(data).hexdigest(), data))
