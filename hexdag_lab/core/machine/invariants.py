"""What must hold in every state of a run. Checked after each message in the simulated world."""

from __future__ import annotations

from collections.abc import Iterator

from hexdag_lab.core.base.persistent.heap import items
from hexdag_lab.core.proposals.proposal import TERMINAL, ProposalState
from hexdag_lab.core.runs.experiment import BASELINE
from hexdag_lab.core.runs.run import SETTLED, NodeState, RunStatus
from hexdag_lab.core.votes.policies.people import opinion_of
from hexdag_lab.core.votes.policy import Verdict

from .execution.attempt_failures import FAULTS
from .execution.attempts import capable
from .execution.concurrency import MAIN, lane_of
from .execution.holds import HeldNodes, holders, may_hold_below
from .execution.readiness import lacks
from .queues.invariants import group_violations, verdict_violations
from .queues.table import is_stage
from .state import RunState
from .steps.announced import is_decided
from .studies.ranking import library_margin
from .studies.state import StudyState


def violations(state: RunState) -> list[str]:
    """Sentences about violated invariants; empty if all hold."""
    if not state.started:
        return []
    if (study := state.study) is not None:  # the nodes of its graph never run
        return [*_experiments(study), *_evaluations(study), *_ending(state, study), *_money(state)]
    parts = (_nodes, _counts, _queues, _at_work, _items, _order, _claims, _holds, _versions, _proposals, _money)
    return [text for part in (*parts, _steps, _waits, _groups, _verdicts) for text in part(state)]


def _groups(state: RunState) -> Iterator[str]:
    if state.queue is not None and state.queue.terms.group:
        yield from group_violations(state.queue)


def _verdicts(state: RunState) -> Iterator[str]:
    if state.queue is not None:
        yield from verdict_violations(state)


def _nodes(state: RunState) -> Iterator[str]:  # noqa: C901
    """Yields each way in which a node's state contradicts the graph, its upstreams or its own record."""
    if set(state.cleanups) != {name for name, entry in state.dag.entries.items() if entry.spec.always}:
        yield "the clean-up of the run is not that of the head version"
    if set(state.nodes) != set(state.dag.entries):
        yield "the nodes of the run are not the nodes of the head version"
    for name, rec in state.nodes.items():
        ups = state.dag.dependencies(name) if name in state.dag else ()
        above = [] if name in state.cleanups else [state.nodes[up] for up in ups]
        if rec.state is NodeState.SUCCEEDED and rec.result is None:
            yield f"{name} succeeded without a result"
        if rec.reuse.origin and (rec.state is not NodeState.SUCCEEDED or rec.submitted):
            yield f"{name} has a result that was taken over, but it is {rec.state}"
        if rec.reuse.origin and rec.in_pool:
            yield f"{name} was given a result that is not kept"
        if rec.state is NodeState.READY and not all(up.passed for up in above):
            yield f"{name} is ready, but an upstream has not succeeded"
        if rec.state is NodeState.BLOCKED and not any(up.state in FAULTS and not up.excused for up in above):
            yield f"{name} is blocked, but no upstream failed"
        if rec.state is NodeState.SKIPPED and not (rec.declined or lacks(state.dag.entries[name], state.nodes)):
            yield f"{name} is skipped, but nothing that it needs has no result"
        if rec.state in (NodeState.READY, NodeState.RUNNING) and lacks(state.dag.entries[name], state.nodes):
            yield f"{name} is {rec.state}, though what it needs has no result"
        if rec.declined and (rec.state is not NodeState.SKIPPED or rec.unmet):
            yield f"{name} was skipped by its condition, but is {rec.state} or waits for something"
        if rec.excused and rec.state is not NodeState.FAILED:
            yield f"{name} is excused, but has not failed"
        if rec.submitted and rec.state in SETTLED:
            yield f"{name} is settled, but still submitted"
        if rec.submitted and not all(up.passed or up.submitted for up in above):
            yield f"{name} is submitted, but an upstream is neither done nor submitted"
        if name in state.moves and not (rec.state is NodeState.RUNNING and rec.movable):
            yield f"{name} is to move from its next safe point, but it has none: it is {rec.state}"
        if rec.state is NodeState.RUNNING and not rec.submitted:
            yield f"{name} runs, but is not submitted"


def _money(state: RunState) -> Iterator[str]:
    """Yields each total of the ledger that disagrees with its accounts, reservations or receipts."""
    ledger = state.ledger
    accounts = dict(ledger.accounts.items())
    if state.paid != sum(each.charged for each in accounts.values()) + sum(paid for paid, _ in ledger.studies.values()):
        yield "the run has paid another sum than its accounts and its studies"
    if ledger.held != sum(each.held for each in accounts.values()) + sum(held for _, held in ledger.studies.values()):
        yield "the run holds another sum than its accounts and its studies"
    if sum(each.reserved for each in accounts.values()) != sum(each.amount or 0 for each in ledger.open.values()):
        yield "money is reserved for a call that is not under way"
    ended = filter(None, map(ledger.entries.get, ledger.open))
    if any(entry.lost is None and not entry.source.agent for entry in ended):
        yield "a call that has ended is reserved again"
    archived = 0 if state.queue is None else state.queue.archived_cost
    if ledger.totals.cost != archived + sum(entry.receipt.cost or 0 for entry in ledger.entries.values()):
        yield "the calls of the run have cost another sum than their receipts"


def _steps(state: RunState) -> Iterator[str]:
    """Yields each broken rule about actions, such as one that has started without its own approval."""
    steps = state.steps
    actions = [entry for entry in steps.entries.values() if entry.intent.kind == "action"]
    if actions and state.dry_run is not None:
        yield "a dry run has an action"
    if set(steps.running) != {entry.id for entry in actions if entry.state == "running"}:
        yield "the list of running actions is wrong"
    started = [entry for entry in actions if entry.call and not entry.is_replay]
    first_tries = {entry.call: entry.id for entry in sorted(started, key=lambda entry: entry.seq, reverse=True)}
    for entry in started:
        if entry.may_have_acted and entry.key not in steps.scope(entry.node, entry.intent.place.scope).tools:
            yield f"{entry.node} has forgotten its action {entry.intent}"
        if entry.intent.needs_vote and not entry.approved_by and first_tries[entry.call] == entry.id:
            yield f"{entry.intent} has started without a yes"
        vote = state.proposals.get(entry.request)
        if vote is None or vote.call is None:
            continue
        if vote.state is not ProposalState.APPLIED or vote.call.digest != entry.intent.digest:
            yield f"{entry.intent} has started, but {vote.id} has not approved it"
    shared = {id_ for id_, question in state.questions.items() if question.ask.covers_all}
    used: list[object] = [entry.request for entry in started if entry.request and entry.request not in shared]
    # An answer for all calls of a node starts each of them once.
    used += [(entry.request, entry.intent.place.scope, entry.key) for entry in started if entry.request in shared]
    if len(used) != len(set(used)):
        yield "one yes has started two actions"


def _waits(state: RunState) -> Iterator[str]:
    """Yields each mismatch between the waiting steps, their requests and the states of their nodes."""
    steps = state.steps
    for id_, request in steps.waits.items():
        entry = steps.entries[id_]
        if entry.state != "waiting" or (request not in state.proposals and request not in state.questions):
            yield f"{entry.intent} is listed as waiting for {request}, and is {entry.state}"
        has_ended = entry.node not in state.nodes or state.nodes[entry.node].state in SETTLED
        if has_ended and not entry.intent.place.stage:
            yield f"{entry.node} has ended, but waits for {request}"
    requests = {entry.request for entry in steps.entries.values()}
    for id_ in sorted(requests.intersection(state.open).difference(steps.waits.values())):
        yield f"{id_} is open, but no call waits for it"
    for name in sorted(steps.parked | steps.given_up):
        rec = state.nodes[name]
        if rec.state is not NodeState.SUSPENDED or rec.submitted != (name in steps.parked):
            yield f"{name} is listed as waiting, and is {rec.state}"
        if name in steps.given_up and all(is_decided(state, entry.request) for entry in steps.waiting_in(name)):
            yield f"{name} has given up its attempt, and nothing will start it again"


def _claims(state: RunState) -> Iterator[str]:
    """Yields each broken rule about the leases of nodes with `exclusive=`."""
    held = [claim.name for claim in state.claims.values() if claim.held]
    if len(held) != len(set(held)):
        yield f"two nodes hold one lease: {sorted(held)}"
    for name, claim in state.claims.items():
        rec = state.nodes.get(name)
        if rec is None or rec.state in SETTLED:
            yield f"{name} claims the lease {claim.name!r}, but it is not about to run"
        elif not rec.submitted and state.dag.entries[name].spec.exclusive != claim.name:
            yield f"{name} claims the lease {claim.name!r}, which is not its own"
        elif rec.submitted and not claim.held:
            yield f"{name} is submitted without the lease {claim.name!r}"


def _holds(state: RunState) -> Iterator[str]:
    """Yields each hold that should have ended, and each node that was submitted ahead of a coming hold."""
    for hold in state.holds:
        if state.resting or hold.agent not in state.seats or (hold.node and hold.node not in state.nodes):
            yield f"{hold.agent} holds the nodes below {hold.node}, but one of them is gone, or the run rests"
        if state.has_seen(hold) and not (hold.question or state.is_under_review(hold)):
            yield f"{hold.agent} holds the nodes below {hold.node}, but nothing is left to wait for"
    for seat in holders(state):
        submitted = (name for name, rec in state.nodes.items() if rec.submitted)
        watched = [name for name in submitted if may_hold_below(seat, state.dag.nodes[name])]
        for name in watched:
            if ahead := sorted(down for down in state.dag.dependents(name) if _is_chained(state, down)):
                yield f"{ahead[0]} is submitted ahead, though {seat.id} will hold it after {name}"


def _is_chained(state: RunState, name: str) -> bool:
    return state.nodes[name].submitted and state.nodes[name].unmet > 0


def _counts(state: RunState) -> Iterator[str]:
    """Yields each counter, clock or status of the run that disagrees with the records of its nodes."""
    records = state.nodes.values()
    if state.outstanding != sum(rec.submitted for rec in records):
        yield f"outstanding is {state.outstanding}, but {sum(r.submitted for r in state.nodes.values())} are submitted"
    if state.left != sum(rec.state not in SETTLED for rec in state.nodes.values()):
        yield f"left is {state.left}, but {sum(r.state not in SETTLED for r in state.nodes.values())} are not settled"
    for name, rec in state.nodes.items():
        if name in state.cleanups:
            open_ = any(state.nodes[up].state not in SETTLED for up in state.dag.above(name))
            if rec.state in (NodeState.WAITING, NodeState.READY) and (rec.unmet, rec.unsent) != (open_, open_):
                yield f"{name} cleans up, and unmet is {rec.unmet}"
            continue
        ups = [state.nodes[up] for up in state.dag.dependencies(name)]
        if rec.unmet != sum(not up.passed for up in ups):
            yield f"{name}: unmet is {rec.unmet}"
        if rec.unsent != sum(not up.passed and not up.submitted for up in ups):
            yield f"{name}: unsent is {rec.unsent}"
    if (state.since is None) == (state.status is RunStatus.RUNNING and state.at_work > 0):
        yield "the budget's clock must run just while attempts are in the pool and the run is not paused"
    if state.short is not None and state.status is RunStatus.RUNNING:
        yield "the run lacks budget, but is not paused"
    if state.status in (RunStatus.SUCCEEDED, RunStatus.FAILED) and (state.left or state.open):
        yield f"the run is {state.status}, but something is left"


def _queues(state: RunState) -> Iterator[str]:
    """Yields each forgotten node: a ready one must be in the frontier, and a retry must have its time."""
    if state.resting:
        return
    heaps = (state.frontier, *(lane.waiting for lane in state.lanes.values()))
    waiting = {name for heap in heaps for name in items(heap)}
    held = HeldNodes(state)
    for name, rec in state.nodes.items():
        if (rec.due is not None) != (name in state.dues):
            yield f"{name}: its record and the list of retries do not agree on when it is due"
        idle = rec.state is NodeState.READY and not rec.submitted and rec.due is None
        if (
            idle
            and not rec.reuse.asked
            and name not in waiting
            and name not in held
            and not is_stage(state, name)
            and (name not in state.claims or state.claims[name].held)
            and capable(state, state.dag.entries[name].spec.requires)
        ):
            yield f"{name} is ready, but not in the frontier"
        if name in state.held and not (rec.submitted and rec.unmet):
            yield f"{name}: a result is held that should have been accepted, or dropped"
    for name in {*state.dues, *state.held}:
        if name not in state.nodes:
            yield f"{name} is not in the graph, but something waits for it"


def _at_work(state: RunState) -> Iterator[str]:
    for name, rec in state.nodes.items():
        lane = lane_of(state, state.dag.entries[name].spec)
        if lane != MAIN and rec.submitted and not any(name in found.at_work for found in state.lanes.values()):
            yield f"{name} is in the pool, but does not count in its lane"


def _items(state: RunState) -> Iterator[str]:
    for name, rec in state.nodes.items():
        total = rec.items.total
        ended = rec.items.done + len(rec.items.failed)
        if ended > (total or 0):
            yield f"{ended} items of {name} have ended, and it has {total}"
        if rec.state is NodeState.SUCCEEDED and total is not None and rec.items.done != total:
            yield f"{name} has succeeded with {rec.items.done} of {total} items"


def _order(state: RunState) -> Iterator[str]:
    for name in state.nodes:
        if state.ranks.get(name) is None:
            yield f"{name} has no rank"
        below = [state.ranks.get(down) or 0 for down in state.dag.dependents(name)]
        if state.ranks.get(name) != max((rank + 1 for rank in below), default=0):
            yield f"{name} has rank {state.ranks.get(name)}, and those below it {sorted(below)}"
    if any(state.nodes[n].state not in SETTLED for names in state.dag.waves[: state.wave] for n in names):
        yield f"{state.wave} waves are done, but something is left in them"


def _versions(state: RunState) -> Iterator[str]:
    if [v.number for v in state.versions] != list(range(1, len(state.versions) + 1)):
        yield "version numbers are not 1, 2, 3, ..."
    if state.versions and state.versions[-1].dag != state.dag:
        yield "the head is not the last version"
    applied = [p.version for p in state.proposals.values() if p.state is ProposalState.APPLIED and p.changes_graph]
    if sorted(applied, key=lambda number: number or 0) != [v.number for v in state.versions[1:]]:
        yield "applied proposals and versions do not match one to one"


def _proposals(state: RunState) -> Iterator[str]:
    """Yields each broken rule about proposals, such as one that was applied against its checks or ballots."""
    if set(state.open) != {p.id for p in state.proposals.values() if p.state not in TERMINAL}:
        yield "the list of open proposals is wrong"
    if set(state.approved) != {id_ for id_ in state.open if state.proposals[id_].state is ProposalState.APPROVED}:
        yield "the list of approved proposals is wrong"
    for proposal in state.proposals.values():
        if proposal.state is ProposalState.APPLIED and any(not check.ok for check in proposal.checks):
            yield f"{proposal.id} was applied against its checks"
        if proposal.state is ProposalState.APPLIED and proposal.electorate is not None:
            opinion = opinion_of(
                state.policy_for(proposal), proposal.cast(), proposal.electorate, proposal.decided_at or 0.0
            )
            if opinion.verdict not in (Verdict.YES, Verdict.NONE):
                yield f"{proposal.id} was applied, but its ballots say {opinion.verdict}"
        if proposal.terminal and (proposal.decided_at is None or not proposal.decided_by):
            yield f"{proposal.id} is decided, but nobody did it"
        voters = [ballot.voter for ballot in proposal.ballots]
        if len(set(voters)) != len(voters):
            yield f"{proposal.id}: somebody is counted twice"


def _experiments(study: StudyState) -> Iterator[str]:
    """Yields each mismatch between a study's experiments and its counters, its queue or its best score."""
    made = [one for one in study.experiments.values() if one.id != BASELINE]
    looks = sum(bool(one.look) for one in made)
    if (study.tried, study.looks) != (len(made) - looks, looks):
        yield f"{study.tried} experiments and {study.looks} looks are counted, of {len(made) - looks} and {looks}"
    if study.used > study.terms.experiments:
        yield f"there are {study.used} experiments, and {study.terms.experiments} are allowed"
    if sorted(study.queue) != sorted(one.id for one in made if one.state is NodeState.RUNNING):
        yield "the queue does not have exactly the experiments that have not ended"
    top = study.experiments[study.best].score
    if top is None or study.best in study.excluded:
        yield f"the best, {study.best}, has no score or is discarded"
    for one in made:
        if one.parent not in study.experiments:
            yield f"{one.id} is based on {one.parent}, which does not exist"
        if (one.score is not None) != (one.state is NodeState.SUCCEEDED and not one.look):
            yield f"{one.id} is {one.state}, and its score is {one.score}"
        if (one.failure is not None) != (one.state is NodeState.FAILED):
            yield f"{one.id} is {one.state}, and its failure is {one.failure}"
        if one.score is None or one.id in study.excluded:
            continue
        if study.terms.gain(top or 0.0, one.score) > max(one.handicap, library_margin(study, one)):
            yield f"{one.id} is better than the best, {study.best}"


def _evaluations(study: StudyState) -> Iterator[str]:
    """Yields each broken rule about a study's evaluations, such as a holdout that is scored before the end."""
    running = {str(one.fence): key for key, one in study.evaluations.items() if one.state is NodeState.RUNNING}
    if running != dict(study.running) or set(study.payers) != set(running.values()):
        yield "the list of running evaluations is wrong"
    for one in study.evaluations.values():
        if (one.result is not None) != (one.state is NodeState.SUCCEEDED):
            yield f"an evaluation of {one.node} is {one.state}, and has {'no' if one.result is None else 'a'} result"
        if (
            one.node == study.terms.holdout_node
            and not study.ended
            and (one.key in study.payers or not study.extensions)
        ):
            yield "the holdout is evaluated before the end"


def _ending(state: RunState, study: StudyState) -> Iterator[str]:
    """Yields each broken rule about how a study ends and proposes, and whether its own graph has run."""
    if study.ended and study.queue:
        yield "the study has ended, but some of its experiments have not"
    if (study.proposing or (study.proposed and not study.extensions)) and not study.ended:
        yield "an experiment is proposed before the end"
    if study.proposing and study.experiments[study.proposing].score is None:
        yield f"{study.proposing} is proposed without a score"
    if state.resting and (study.running or study.proposing or not study.ended):
        yield "the study rests, but something is left"
    if state.outstanding or state.proposals or state.version != 1:
        yield "a study's own graph runs or changes"
