"""A run in sentences: its whole history, or that of one node. `why` explains why a node waits."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, listed, span, spell_cost
from hexdag_lab.core.evidence.digits import margin_of, rounded_score
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.proposals.tool_voters import visible_to
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, made_by
from hexdag_lab.core.replica.clock import Clock
from hexdag_lab.core.replica.order import Happened, OrderPlace, merged
from hexdag_lab.core.runs.items import ItemReport
from hexdag_lab.core.runs.model_calls import dollars
from hexdag_lab.core.runs.region import clock

from .case_story import CaseEvent, about_cases
from .dry_runs import marked
from .goal import describe_check
from .notes import about_look
from .step_story import StepEvent, about_step
from .turns import about_turn

SHORT = 8  #: hexadecimal digits of a code hash in a sentence
LONGEST_TEXT = 200  #: characters of a question or an answer in a sentence
MOST_NAMES = 3  #: a sentence names so many nodes and counts more

_ANSWERS_VARY = "the control shows that only the model's answers vary"
_CONTROL = {
    "faithful": "the control gives the run's results",
    "random": "the control shows that the code is random",
    "changed": "the control shows that the sandbox changes the code",
}


def story(events: Iterable[ev.AnyEvent], node: str, notes: Iterable[tuple[int, str]] = ()) -> list[str]:
    """One line for each event that concerns a node, in order. If its code has changed, attempts name the version of
    it. `notes` are further lines, each with a seq."""
    events = tuple(events)
    proposals = {event.proposal.id: event.proposal for event in events if isinstance(event, ev.ProposalMade)}
    codes = _codes(events, node)
    told = [(event, sentence(event, node, proposals=proposals)) for event in events]
    lines = [(event.seq, text + codes.get(event.seq, "")) for event, text in told if text]
    return [f"{seq:>4}  {text}" for seq, text in sorted([*lines, *notes], key=lambda line: line[0])]


def _codes(events: Iterable[ev.AnyEvent], node: str) -> dict[int, str]:
    """By seq, a remark on the code of a node at its attempts and changes; empty if its code never changed."""
    code, found, seen = "", dict[int, str](), set[str]()
    for event in events:
        match event:
            case ev.RunStarted() if node in event.dag:
                code = event.dag.nodes[node].code.digest.hex()[:SHORT]
            case ev.VersionCommitted() if (change := event.changeset.nodes.get(node)) is not None and change.new:
                code, before = change.new.code.digest.hex()[:SHORT], code
                found[event.seq] = f" (code {before} -> {code})" if before not in ("", code) else ""
            case ev.AttemptsSubmitted() if any(name == node for name, _ in event.nodes):
                found[event.seq] = f" with code {code}"
        seen.add(code)
    return found if len(seen - {""}) > 1 else {}


def sentence(event: ev.AnyEvent, node: str | None = None, *, proposals: Mapping[str, Proposal] = FrozenDict()) -> str:
    """An event in one line; with `node`, empty unless it concerns that node. Empty where nothing happened to see.

    With the run's `proposals`, a version is credited to the node that has proposed it."""
    if node is not None and not _concerns(event, node):
        return ""
    if isinstance(event, ev.ItemsReported) and event.report.total is None:  # a map reports thousands of times
        return ""
    if isinstance(event, ev.ShardChanged):
        return safe_line(_about_shard(event))
    if isinstance(event, ev.ModelCalled):  # `run.calls` has the others
        return safe_line(_about_lost_call(event)) if event.is_lost else ""
    if isinstance(event, ev.TurnBegan | ev.TurnEnded):
        return safe_line(about_turn(event))
    if isinstance(event, StepEvent):
        return safe_line(about_step(event))
    if isinstance(event, ev.NotesRead | ev.NoteMissed):
        return safe_line(about_look(event))
    if isinstance(event, CaseEvent):
        return safe_line(about_cases(event))
    if isinstance(event, ev.NodePaced):
        return safe_line(f"{event.node} is {event.pace or 'no longer paced'}")
    if isinstance(event, ev.CallRefused):
        return safe_line(f"{event.node} lacks the money for a call that may cost {dollars(event.amount)}")
    if isinstance(event, ev.BudgetRenewed | ev.BudgetRaised):
        return _about_budget(event, proposals)
    named_proposal = proposals.get(event.proposal) if isinstance(event.proposal, str) else None
    if (text := _about_answer(event, named_proposal)) is not None:
        return safe_line(text)
    if isinstance(event, ev.VersionCommitted):
        event = replace(event, by=made_by(event.by, proposals.get(event.proposal)))
    if event.node is not None:
        return safe_line(_about_node(event))
    return safe_line(_about_proposal(event) if event.proposal is not None else _about_run(event, node))


def seen_by(event: ev.AnyEvent, viewer: str, state: RunState) -> ev.AnyEvent:
    """An event as a viewer may see it now: of a ballot that is sealed to them, only that it was cast."""
    if isinstance(event, ev.ProposalMade) and event.proposal.call is not None:
        return replace(event, proposal=visible_to(state, event.proposal, viewer))
    if not isinstance(event, ev.BallotCast):
        return event
    proposal = state.proposals.get(event.proposal)
    if proposal is not None and visible_to(state, proposal, viewer) is not proposal:
        return replace(event, ballot=event.ballot.sealed)
    if proposal is None or not proposal.sealed_to(viewer, state.policy_for(proposal)):
        return event
    return replace(event, ballot=proposal.shown_to(viewer, event.ballot, state.policy_for(proposal)))


def _about_check(event: ev.AnswerCheckBegan | ev.AnswerCheckEnded) -> str:
    if isinstance(event, ev.AnswerCheckBegan):
        return f"{event.by} has the answer of {event.node} checked against the changed rules"
    if event.failure is None:
        return f"{event.node} keeps its answer under the changed rules"
    return f"{event.node} could not be checked against the changed rules: {event.failure}"


def _about_shard(event: ev.ShardChanged) -> str:
    match event.change:
        case "started":
            return f"{event.node} uses worker {event.worker}"
        case "lost":
            return f"{event.node} repeats the unfinished items of worker {event.worker}: {event.why}"
        case "unfit" if event.why.partition(":")[0].endswith("AuthenticationError"):
            return f"the provider has refused the key that {event.node} sent from worker {event.worker}: {event.why}"
        case "unfit":
            return f"worker {event.worker} cannot run the items of {event.node}: {event.why}"
    return ""


def _about_lost_call(event: ev.ModelCalled) -> str:
    text = f"{event.node or event.source.agent} has lost an answer of {event.call.model}"
    if not event.call.cost:
        return text
    return f"{text}, which is charged {spell_cost(event.call.cost, is_estimate=event.call.is_estimate)}"


def _concerns(event: ev.AnyEvent, node: str) -> bool:
    match event:
        case ev.RunStarted():
            return node in event.dag
        case ev.AttemptsSubmitted() | ev.LeasesClaimed() | ev.ResultsLost():
            return any(name == node for name, _ in event.nodes)
        case ev.AttemptsWithdrawn() | ev.NodesBlocked() | ev.NodesSkipped():
            return node in event.nodes
        case ev.VersionCommitted():
            ends = {name for edge in event.changeset.edges for name in edge}
            return node in ends.union(event.changeset.touches, event.restarted, event.rerun)
        case ev.ResultsMissed():
            return bool(event.why.get(node))
        case ev.FilesMarked():
            return node in event.why
        case ev.RunAttached() | ev.RunPaused() | ev.RunResumed() | ev.RunEnding():
            return True
        case ev.RunFinished() | ev.RunWoken() | ev.RunClosed() | ev.GoalChecked() | ev.GoalCheckReopened():
            return True
        case ev.CaseEnded():
            return event.stage == node
    return bool(event.node == node)


def _about_run(event: ev.AnyEvent, node: str | None) -> str:  # noqa: C901
    match event:
        case ev.RunStarted():
            return f"run {marked(event.run, event.dry_run)} started by {event.by}"
        case ev.RunAttached():
            lost = "; its result was not kept" if node in event.again else ""
            return f"another controller resumes the run{lost}"
        case ev.RunPaused():
            if event.short is None:
                return f"paused by {event.by}"
            return f"paused by {event.by}: its budget lacks {event.short.describe(in_dollars=event.in_dollars)}"
        case ev.RunResumed():
            return f"{event.by} resumed the run"
        case ev.RunFinished():
            return f"the run ended: {event.status}" + (f", by {event.by}" if event.by else "")
        case ev.GoalChecked():
            return f"the goal is {describe_check(event.check)}"
        case ev.GoalCheckReopened():
            return f"{event.by} has the goal checked once more"
        case ev.RunEnding():
            return f"{event.by} ends the run: it is {event.status} once it has cleaned up"
        case ev.StudyOpened():
            return f"{event.opening} of {event.by} opens the study"
        case ev.ExperimenterCharged():
            return f"{event.agent} has spent or reserved ${event.total:.2f}"
        case ev.StudySlept():
            return f"the machine slept for {span(event.seconds)}, which do not count"
        case ev.StudyAttached():
            return "another controller resumes the study"
        case ev.ExperimentSubmitted():
            return f"{event.experiment.by} submits {event.experiment.id}, based on {event.experiment.parent}"
        case ev.EvaluationChanged():
            return f"an evaluation of {event.evaluation.node} is {event.evaluation.state}"
        case ev.EvaluationPlaced():
            return f"{event.experiment} runs on worker {event.worker}"
        case ev.ExperimentEnded():
            score = None if event.score is None else rounded_score(event.score, margin_of(event.noise))
            outcome = "has ended" if score is None else f"scores {score}"
            return f"{event.experiment} {outcome if event.failure is None else f'failed: {event.failure}'}"
        case ev.ControlEnded():
            return _ANSWERS_VARY if event.control.answers_vary else _CONTROL[event.control.outcome]
        case ev.ExperimenterFailed():
            return f"{event.agent} made no experiment: {event.why}"
        case ev.ExperimenterFinished():
            return f"{event.agent} runs no more experiments" + (f": {event.why}" if event.why else "")
        case ev.ExperimenterPaused():
            return f"{event.agent} is idle: {event.why}"
        case ev.ExperimentDiscarded():
            return f"{event.by} discards {event.experiment}" + (f": {event.reason}" if event.reason else "")
        case ev.ColumnDecided():
            return f"{event.by} {'knows' if event.is_known else 'does not know'} {event.column} when predicting"
        case ev.UsesCounted():
            return f"the test rows have scored {counted(event.uses.count, 'version')} of the file"
        case ev.NoteWritten():
            return f"{event.by} notes: {event.text}"
        case ev.ExperimentFlagged():
            return f"{event.by} flags {event.experiment}: {event.reason}"
        case ev.ExperimentUnflagged():
            return f"{event.by} unflags {event.experiment}"
        case ev.ExperimenterLeft():
            return f"{event.agent} leaves the study"
        case ev.StudyExtended():
            asked = "" if event.request is None else f"the request of {event.request.by} for changes to "
            return f"{asked}{event.approval} extends the study"
        case ev.StudyEnded():
            return f"the study ends: {event.why}"
        case ev.ExperimentChosen():
            return f"{event.experiment} is chosen" if event.experiment else "the smaller change has failed"
        case ev.ExperimentProposed():
            return f"{event.experiment} is proposed as {event.id}"
        case ev.EvaluationsDropped():
            return "the results of the other experiments are deleted"
        case ev.JournalRepaired():
            return f"{event.by} repaired the journal" if event.copy else ""
        case ev.ResultsPruned(is_data=True):
            return f"{event.by} pruned the data of the study"
        case ev.ResultsPruned(are_inputs=True):
            return f"{event.by} pruned {counted(len(event.results), 'large input')} of old versions"
        case ev.ResultsPruned():
            count = len(event.results)
            return f"{event.by} pruned {counted(count, 'large result')} of old versions"
        case ev.RunWoken():
            return "the run continues"
        case ev.RunClosed():
            return f"{event.by} finished the run: nothing changes any more"
        case ev.WaveCompleted():
            return f"wave {event.wave} of {event.waves} is done ({counted(event.nodes, 'node')})"
        case ev.SeatTaken():
            return f"{event.seat.id} takes part as {event.seat.role}"
        case ev.SeatLeft():
            return f"{event.by} withdrew the invitation of {event.agent}"
        case ev.PoolOffered():
            away = "".join(f"; {reach}" for reach in event.regions if reach.since is not None)
            return f"the pool offers {counted(event.slots, 'slot')}{away}"
        case ev.WorkerChanged():
            return f"worker {event.worker} {event.state.meaning}" + (f": {event.why}" if event.why else "")
        case ev.AttemptsSubmitted():
            return _named(node, [name for name, _ in event.nodes], "submitted")
        case ev.LeasesClaimed():
            return _named(node, [name for name, _ in event.nodes], "claimed a lease")
        case ev.AttemptsWithdrawn():
            return _named(node, event.nodes, f"taken back: {event.why}")
        case ev.ResultsMissed():
            told = {name: why for name, why in event.why.items() if why and node in (None, name)}
            return "; ".join(f"{name}: {why}" for name, why in told.items())
        case ev.FilesMarked():
            marks = {name: why for name, why in event.why.items() if node in (None, name)}
            return "; ".join(f"{name}: {why or 'its files are as they were'}" for name, why in marks.items())
        case ev.ReadingAsked() | ev.ResultsSought():
            return ""
        case ev.ResultsLost():
            return _named(node, [name for name, _ in event.nodes], "lost with the workers that had the result")
        case ev.HooksSeen():
            return f"{event.agent} looked at what happened" + (f": {event.failure}" if event.failure else "")
        case ev.AgentCalled():
            call = event.call
            return (
                f"{event.agent} asked {call.model} ({call.purpose} {call.about}): {call.outcome}, {call.seconds:.1f} s"
            )
        case ev.CallsReserved() | ev.StudyCharged() | ev.SpendingExpected():
            return ""
        case ev.SpendingAllowed():
            return f"{event.by} lets {_names(event.nodes)} go on"
        case ev.OptionsSet():
            return f"{event.by} gave the run its options, and the policy is {event.policy}"
        case ev.ToolPolicySet():
            return f"{event.by} changed who decides later calls of tools: {event.tool_policy}"
        case ev.ModelsSet():
            return f"{event.by} changed the prices or settings for calls of models"
        case ev.RulesFileRead():
            return f"{event.by} gave the run the team's present rules"
        case ev.RuleWritten():
            return f"{event.by} wrote the line of {event.source} into the team's rules"
        case ev.ResultsHidden():
            return f"{event.by} hides the results of {listed(event.nodes)}"
        case ev.HoldsPaused():
            return f"{event.agent} waits while other agents are called; its holds do not run out"
        case ev.HoldsResumed():
            return f"{event.agent} is called, and the time of its holds begins again"
        case ev.AgentSuspended():
            return f"{event.agent} is no longer called: {event.why}; add it again when that is fixed"
    return str(event.kind)


def _about_node(event: ev.AnyEvent) -> str:  # noqa: C901
    name = event.node
    match event:
        case ev.AnswerCheckBegan() | ev.AnswerCheckEnded():
            return _about_check(event)
        case ev.NodeStarted():
            where = f" on {event.worker}" if event.worker else ""
            return f"{name} started{where}" + (f" ({event.why})" if event.why else "")
        case ev.NodeRepeated() if event.in_vain:
            why = f"in vain: {event.why}" if event.why else "after it had been taken back"
            return f"{name} ran on {event.worker} {why}"
        case ev.NodeRepeated():
            return f"{name} runs again on {event.worker}, and keeps its result ({event.why})"
        case ev.NodeSucceeded():
            return f"{name} succeeded in {event.seconds:.2f} s"
        case ev.NodeReused():
            return f"{name} {event.why}"
        case ev.ResultHeld():
            return f"{name} has a result, which waits for its upstreams' reports"
        case ev.NodeKept():
            return f"the result of {name} is kept"
        case ev.NodePreviewed():
            return f"the preview of {name} is ready"
        case ev.LeaseHeld():
            return f"{name} holds its lease"
        case ev.LeaseAwaited():
            return f"{name} waits for its lease, which {event.holder} holds"
        case ev.NodeRetrying():
            return f"{name}: {event.why}"
        case ev.RetryDue():
            return f"{name} may be tried again"
        case ev.NodeFailed():
            return f"{name} failed: {event.failure}" + (" (final: not retried)" if event.failure.final else "")
        case ev.NodesBlocked():
            return f"{_names(event.nodes)} blocked: upstream {name} failed"
        case ev.NodeCheckpointed() if event.saved is not None:
            return f"{name} saved its state at safe point {event.number}"
        case ev.NodeCheckpointed():
            return f"{name} has safe points: it can be moved"
        case ev.ItemsReported():
            return f"{name} has {_items_told(event.report)}"
        case ev.HoldBegan():
            return f"{_held_nodes(event.node)} wait for {event.agent}"
        case ev.HoldAnswered():
            return f"{_held_nodes(event.node)} wait for the decision on {event.proposal}"
        case ev.HoldFailed():
            return f"{_held_nodes(event.node)} wait for the answer to {event.question}"
        case ev.HoldRenewed():
            return f"{event.agent} is asked again about {event.node}"
        case ev.HoldEnded():
            return f"{_held_nodes(event.node)} no longer wait for {event.agent}: {event.why}"
        case ev.NodeMoving():
            return f"{name} will move to {event.to or 'another worker'} at its next safe point"
        case ev.NodeMoved():
            verb = "restarts" if event.afresh else "resumes"
            return f"{name} {verb} on {event.to or 'another worker'}: {event.why}"
        case ev.NodeSkipped():
            return f"{name} skipped: {event.why}"
        case ev.NodesSkipped():
            need = "it needs" if len(event.nodes) == 1 else "they need"
            return f"{_names(event.nodes)} skipped: {need} {name}, which has no result"
        case ev.NodeSuspended():
            return f"{name} waits for {event.waits_for}"
        case ev.SpendingHeld() if event.by:
            return f"{event.by} stops {name}"
        case ev.SpendingHeld():
            return f"{name} asks first, because its new calls would cost about {dollars(event.cost)}"
        case ev.TrialProgressed() | ev.ReadingMoved():
            return ""
        case ev.NodeTried():
            verbs = {"RUNNING": "is tried", "SUCCEEDED": "worked in the trial", "FAILED": "failed in the trial"}
            verb = verbs.get(event.tried.state.value, f"was {event.tried.state.value.lower()} in the trial")
            return f"{name} {verb} of {event.proposal}" + (f": {event.tried.why}" if event.tried.why else "")
        case ev.QuestionAsked():
            to = f" {_names(event.ask.to)}" if event.ask.to else ""
            return f"{name} asks{to}: {event.ask.text[:LONGEST_TEXT]}"
        case ev.QuestionAnswered():
            said = "the default counts" if event.value is None else event.value[:LONGEST_TEXT]
            return f"{event.by} on {event.question}: {said}"
        case ev.AnswerMissing():
            return f"{event.agent} has no answer to {event.question}: {event.why}"
        case ev.NodeResumed() if event.decision == "ANSWERED":
            return f"{name} continues with the answer"
        case ev.NodeResumed():
            return f"{name} continues: the proposal is {event.decision}"
    return f"{name}: {event.kind}"


def _about_proposal(event: ev.AnyEvent) -> str:
    match event:
        case ev.ProposalMade() if (proposal := event.proposal).renews:
            return f"{proposal.renews} of {proposal.proposer} is renewed as {proposal.id}: {proposal.summary}"
        case ev.ProposalMade():
            proposal = event.proposal
            return f"{proposal.proposer} proposes {proposal.id}: {proposal.without_call_text().summary}"
        case ev.TrialStarted():
            return f"{event.by} tries {event.proposal} out: {_names(event.nodes)}"
        case ev.ProposalApproved() if event.waits:
            return f"{event.proposal} approved: {event.why}; it waits for {_names(event.waits)}"
        case ev.BallotCast():
            ballot = event.ballot
            reason = f' "{ballot.reason}"' if ballot.reason else ""
            caveat = ", but could not see the pictures" if ballot.missed_pictures else ""
            return f"{ballot.voter} on {event.proposal}: {ballot.choice.value.replace('_', ' ')}{reason}{caveat}"
        case ev.AdviceGiven():
            return f"{event.advice.by} advises on {event.proposal}: {event.advice.choice.value.replace('_', ' ')}"
        case ev.VoterAdded():
            return f"{event.seat.id} joins the vote on {event.proposal}"
        case ev.VotersAskedAgain():
            return f"{event.by} asks {_names(event.agents)} again to review {event.proposal}"
        case ev.ChangeReferred(why=""):
            return f"{event.proposal} no longer waits for a test"
        case ev.CallReferred() | ev.ChangeReferred():
            return f"{event.proposal} goes to a person: {event.why}"
        case ev.RequestAnswered():
            return f"{event.proposal}: {event.answer}"
        case ev.ProposalJudged():
            return f"{event.proposal}: {event.judged}"
        case ev.ProposalRenamed() | ev.ProposalRevised():
            return _about_refit(event)
        case ev.VersionCommitted():
            what = [f"v{event.version} by {event.by}: {event.changeset.summary}"]
            what += [f"restarts {_names(event.restarted)}"] if event.restarted else []
            rerun = [name for name in event.rerun if name not in event.changeset.results]
            what += [f"re-runs {_names(rerun)}"] if rerun else []
            return ", ".join(what)
    verb = event.kind.removeprefix("Proposal").lower()
    return f"{event.proposal} {verb}" + (f": {event.why}" if isinstance(event, ev._Moved) and event.why else "")


def _about_budget(event: ev.BudgetRenewed | ev.BudgetRaised, proposals: Mapping[str, Proposal]) -> str:
    if isinstance(event, ev.BudgetRenewed):
        return f"a new day has renewed the budget of {event.budget.describe(in_dollars=event.in_dollars)}"
    in_dollars = event.proposal in proposals and proposals[event.proposal].in_dollars
    return f"the budget is {event.budget.describe(in_dollars=in_dollars)} from now on"


def _about_answer(event: ev.AnyEvent, proposal: Proposal | None) -> str | None:
    """An answer's result is stored as a trial, and its yes as a restart, but neither happens. None for other events."""
    if isinstance(event, ev.TrialStarted) and event.plan is not None and event.plan.check is not None:
        return f"{event.by} runs code to check {event.plan.check.proposal}"
    if isinstance(event, ev.NodeTried) and event.tried.is_check:
        return f"the check {event.proposal} has not run to its end: {event.tried.why}" if event.tried.why else ""
    if proposal is None or not proposal.is_answer:
        return None
    match event:
        case ev.TrialStarted() | ev.NodeTried():
            return ""
        case ev.VersionCommitted():
            answer = proposal.changeset.new_specs[proposal.answered_node].answer
            parts = "code and words" if answer is not None and answer.source else "words"
            return f"v{event.version}: {proposal.node} gets the {parts} of {proposal.by}"
    return None


def _about_refit(event: ev.ProposalRenamed | ev.ProposalRevised) -> str:
    if isinstance(event, ev.ProposalRenamed):
        changes = ", ".join(f"{old} is now {new}" for old, new in event.names.items())
        return f"in {event.proposal}, {changes}"
    if event.keeps_effect:
        return f"{event.proposal} is open again, because {', '.join(event.asks)} has edited it"
    return f"{event.proposal} needs a new vote: {event.why}"


def _held_nodes(node: str) -> str:
    return f"the nodes below {node}" if node else "all nodes"


def _named(node: str | None, names: Collection[str], text: str) -> str:
    if not names:
        return ""
    return f"{_names(names) if node is None else node} {text}"


def _items_told(report: ItemReport) -> str:
    items = counted(report.total or 0, "item")
    if report.done:
        return f"{items}, and keeps the results of {report.done:,}"
    return items


def _names(names: Collection[str]) -> str:
    return ", ".join(names) if len(names) <= MOST_NAMES else f"{len(names)} nodes"


# -- A run's events in the order in which they happened in its regions. The journal has them in the order of their
# reports.
#
# Places are the regions, and the controller. An attempt is caused by its submission, and its report by the earlier
# events of its region. The controller knows of a report, and of everything before it, when it journals the report. So
# the vector clock of each event follows from the journal, and with it the event's place in the order.

CONTROLLER = "controller"  #: the place of events outside of all regions


class OrderedEvent(NamedTuple):
    """An event where it stands in the order.

    region   where it happened; `CONTROLLER` if in none
    at       unix seconds by the clock there;  seen  which events of each place were known there
    late     seconds by which what happened after it was heard of before it; 0.0: it came in order
    """

    event: ev.AnyEvent
    region: str
    at: float
    seen: Clock
    late: float

    def __str__(self) -> str:
        late = f"  (late by {self.late:.1f} s)" if self.late else ""
        return f"{clock(self.at)}  {self.region}: {sentence(self.event) or self.event.kind}{late}"


def chronicle(events: Iterable[ev.AnyEvent]) -> tuple[OrderedEvent, ...]:
    """A journal, from its first event, in the order in which things happened."""
    return tuple(
        OrderedEvent(one.what, one.dot.replica, one.at, one.seen, late) for one, late in merged(_happened(events))
    )


def _happened(events: Iterable[ev.AnyEvent]) -> Iterable[Happened]:
    """Each event with its clock, in the order of the journal."""
    home = OrderPlace(CONTROLLER)
    places: dict[str, OrderPlace] = {}
    submitted: dict[str, Happened] = {}
    where: dict[str, str] = {}
    for event in events:
        region = where.get(event.node) if isinstance(event, REPORTS) else None
        if isinstance(event, ev.PoolOffered):
            places |= {reach.name: OrderPlace(reach.name) for reach in event.regions if reach.name not in places}
        if worker := getattr(event, "worker", ""):
            region = worker.partition("/")[0]
        if region not in places or not isinstance(event, REPORTS):
            home, one = home.does(event.at, event)
            yield one
            if isinstance(event, ev.AttemptsSubmitted):
                submitted |= dict.fromkeys((name for name, _ in event.nodes), one)
            continue
        place = places[region]
        if (cause := submitted.get(event.node)) is not None:
            place = place.hears(cause)
        places[region], one = place.does(event.at if event.happened is None else event.happened, event)
        where[event.node], home = region, home.hears(one)
        yield one


REPORTS = (
    ev.NodeStarted, ev.NodeRepeated, ev.ResultHeld, ev.NodeSucceeded, ev.NodeKept, ev.NodeRetrying, ev.NodeFailed,
    ev.NodeSkipped, ev.NodeCheckpointed, ev.NodeSuspended, ev.NodePreviewed, ev.ItemsReported,
)  #: what a region says; all else the controller does  # fmt: skip
