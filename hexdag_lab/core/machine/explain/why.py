"""Why a node does not move, in one sentence; None while it does.

The first that holds counts, in this order: it has ended or waits for a decision; the run is paused; a retry has its
time; an agent, something upstream, a wave, the workers or a limit keeps it from being submitted.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import islice

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.speedups import last_answer
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.budget.budget_requests import paused
from hexdag_lab.core.machine.execution.attempts import capable, cut_off
from hexdag_lab.core.machine.execution.concurrency import MAIN, at_work, is_serial, lane_of, limit_of
from hexdag_lab.core.machine.execution.holds import held_by, held_for_changes
from hexdag_lab.core.machine.execution.readiness import current_wave
from hexdag_lab.core.machine.model_calls.cost_guard import open_holds, why_held
from hexdag_lab.core.machine.queues import groups as case_groups
from hexdag_lab.core.machine.queues import troubles as queue_troubles
from hexdag_lab.core.machine.queues.table import graph_of, is_stage, queue_of
from hexdag_lab.core.machine.state import AgentHold, RunState
from hexdag_lab.core.machine.steps import announced as announced_steps
from hexdag_lab.core.machine.steps.record import StepEntry
from hexdag_lab.core.proposals.proposal import MEANING
from hexdag_lab.core.runs.inputs import LOGIN
from hexdag_lab.core.runs.region import LABEL, regions_of
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState, RunStatus
from hexdag_lab.core.runs.steps import StepPlace

from .needed import needed_for, tally_of

LONGEST_TEXT = 120  #: characters of a question
MOST_NAMES = 5  #: that a sentence lists
ENDED = frozenset({NodeState.FAILED, NodeState.BLOCKED, NodeState.CANCELLED, NodeState.SKIPPED})


def why(state: RunState, node: str, fixes: Mapping[str, str] = FrozenDict()) -> str | None:
    """Why a node does not move; None while it moves or is done. Of a result that its code has not made in this run:
    where it is from. `fixes`: advice by rule, for a reader who cannot call Python."""
    explain = _why_stage if is_stage(state, node) else _why
    text = explain(state, node, fixes)
    return text and safe(text)


def _why(state: RunState, node: str, fixes: Mapping[str, str]) -> str | None:
    """The most relevant remark on a node's state, such as what it waits for; None if there is nothing to explain."""
    rec = state.nodes.get(node)
    if rec is None:
        return state.gone[node].why if node in state.gone else f"there is no node {node!r} in v{state.version}"
    if (hold := open_holds(state).get(node)) is not None:
        return why_held(hold)
    if rec.state is NodeState.SUCCEEDED and rec.rescue is not None:
        return f"on_error stands in for its result: {rec.rescue}"
    if rec.state is NodeState.SUCCEEDED and rec.items.rescued and not rec.why_stale:
        return f"on_error stands in for {rec.items.rescued:,} of its items"
    if rec.state is NodeState.RUNNING and (away := cut_off(state, [LABEL + rec.worker.partition("/")[0]])):
        return f"{away}; nodes that are running there continue"
    if rec.state is NodeState.SUCCEEDED and rec.why_stale:
        return f"stale: {rec.why_stale}"
    if (rec.is_under_way or node in state.steps.given_up) and (waits := _waits_in_place(state, node, fixes)):
        is_paced = rec.state is NodeState.RUNNING and rec.items.pace is not None
        return f"{waits}; {rec.items.pace}" if is_paced else waits
    if rec.state is NodeState.RUNNING and rec.items.pace is not None:
        return str(rec.items.pace)
    if rec.state in (NodeState.RUNNING, NodeState.SUCCEEDED):
        return rec.reuse.origin or (rec.why if rec.set_by else None)
    if rec.state in ENDED:
        return rec.why
    if rec.state is NodeState.SUSPENDED and rec.waits_for:
        return _undecided(state, rec.waits_for)
    if state.status is RunStatus.PAUSED:
        return paused(state, fixes)
    if rec.due is not None:
        return f"{rec.why}; next try in {max(0.0, rec.due - state.at):.0f} s"
    return _held_by_agent(state, node, rec) or _held_up(state, node, rec)


def _why_stage(state: RunState, stage: str, fixes: Mapping[str, str]) -> str | None:
    """A stage waits for cases, and never for the stage above it."""
    queue = queue_of(state)
    graph = graph_of(state)
    if state.status is RunStatus.PAUSED:
        return paused(state, fixes)
    if state.status is not RunStatus.RUNNING:
        return "the queue has ended"
    if decisions := _open_decisions(state, stage):
        return decisions
    if queue.count("running", stage):
        pace = state.nodes[stage].items.pace
        return None if pace is None else str(pace)
    if queue.outage is not None:
        return f"waits for the end of an outage: {queue.outage.failure}"
    if obstacle := why_no_case_begins(state):
        return obstacle
    is_first = stage == graph.stages[0]
    if queue.ready if is_first else queue.count("waiting", stage):
        return "its cases wait for their turn" if state.slots else "there are no workers yet"
    return _waits_in_groups(state, stage, is_first=is_first) or "waits for cases"


def _waits_in_groups(state: RunState, stage: str, *, is_first: bool) -> str:
    """Counts the cases that wait for a message or their turn. It names none, since agents may not read cases."""
    queue = queue_of(state)
    parts = []
    if listening := queue.count("listening", stage):
        parts.append(f"{counted(listening, 'case')} {'listens' if listening == 1 else 'listen'} for a message")
    if is_first and queue.behind:
        verb = "waits" if queue.behind == 1 else "wait"
        parts.append(f"{counted(queue.behind, 'case')} {verb} behind an earlier one of the same group")
        if case_groups.holding_cases(queue):
            parts.append("a failed case holds its group until it is retried or cancelled")
    return "; ".join(parts)


def why_no_case_begins(state: RunState) -> str:
    """Return what is wrong with a version of a queue, or what the newest still needs; empty if it is ready."""
    if unloadable := queue_troubles.describe_load_failures(state):
        return unloadable
    missing = [name for name in graph_of(state).needed if not state.nodes[name].passed]
    if not missing:
        return ""
    reason = why(state, missing[0])
    return f"new cases wait for {_names(missing)}" + (f" ({missing[0]}: {reason})" if reason else "")


def _open_decisions(state: RunState, node: str) -> str:
    """Says which votes or questions the steps of `node` wait for; empty if there are none."""
    waiting = [entry for entry in state.steps.waiting_in(node) if not announced_steps.is_decided(state, entry.request)]
    if not waiting:
        return ""
    if approval := _needs_approval(state, waiting):
        return approval
    first = waiting[0].intent
    who = [] if first.place.item is None else [_item_at(first.place)]
    if first.kind != "question":
        who.append(first.name)
    text = f"{': '.join(who)} {_undecided(state, waiting[0].request)}".lstrip()
    decisions = len({entry.request for entry in waiting})  # many steps may share one question
    return text if decisions == 1 else f"{text}; {decisions:,} decisions are open"


def _item_at(place: StepPlace) -> str:
    return f"{'case' if place.stage else 'item'} {place.item!r}"


def _waits_in_place(state: RunState, node: str, fixes: Mapping[str, str]) -> str:
    """Says what the steps of a running node wait for: the oldest request, or else money or an earlier action."""
    steps = state.steps
    if decisions := _open_decisions(state, node):
        return decisions
    if node in state.ledger.refused and state.status is RunStatus.PAUSED:
        return paused(state, fixes)
    for entry in map(steps.entries.__getitem__, steps.running):
        if entry.node == node and entry.pass_id[0] != state.nodes[node].fence:
            return f"waits up to a minute for {entry.intent.name}, which an earlier attempt still runs"
    return ""


def _needs_approval(state: RunState, waiting: Sequence[StepEntry]) -> str:
    """Return "5 calls of refund need approval from dana"; empty unless the oldest request is the vote on a call."""
    proposal = state.proposals.get(waiting[0].request)
    if proposal is None or proposal.call is None:
        return ""
    first = waiting[0].intent
    count = sum(entry.intent.name == first.name and entry.request in state.proposals for entry in waiting)
    voters = needed_for(state, proposal).words()
    approval = f"approval from {voters}" if voters else "approval"
    which = proposal.id if first.place.item is None else f"{proposal.id} for {_item_at(first.place)}"
    if count == 1:
        text = f"a call of {first.name} needs {approval} ({which})"
    else:
        text = f"{count:,} calls of {first.name} need {approval} (the first is {which})"
    decisions = len({entry.request for entry in waiting})
    return text if count == decisions else f"{text}; {decisions:,} decisions are open"


def _held_by_agent(state: RunState, node: str, rec: NodeRecord) -> str:
    """Says which agent's hold keeps `node` from starting, and what that agent is doing; empty if none does."""
    hold = holds_by_node(state).get(node) if state.holds and not rec.submitted else None
    if hold is None:
        change = _changes_by_node(state).get(node) if state.unapplied and not rec.submitted else None
        return "" if change is None else f"held for {change}, which is approved and will change it"
    undecided = state.undecided(hold)
    doing = _undecided(state, undecided[-1].id) if undecided else "may propose a change"
    if state.discussion.is_revising(hold.proposals):
        doing = "is revising its proposal"
    if hold.question:
        doing = f"has failed; {state.owner} decides by answering {hold.question}"
    if not hold.node:
        return f"held for the first plan of {hold.agent}, which {doing}"
    return f"held after {hold.node} by {hold.agent}, which {doing}"


@last_answer
def _changes_by_node(state: RunState) -> dict[str, str]:
    return held_for_changes(state)


@last_answer  # a screen asks for each node
def holds_by_node(state: RunState) -> dict[str, AgentHold]:
    """The oldest hold of each node that has one."""
    return {node: hold for hold in reversed(state.holds) for node in held_by(state, [hold])}


def _held_up(state: RunState, node: str, rec: NodeRecord) -> str | None:
    """Why a node has not started: it lacks a worker, an upstream, its wave or a lease. None if nothing holds it up."""
    spec = state.dag.entries[node].spec
    if said := _in_no_region(state, spec.requires):
        return said
    if not capable(state, spec.requires):
        return _no_worker(state, spec.requires)
    if rec.unmet:
        return _upstream(state, node)
    fence, why_no_slot = state.steps.without_slot.get(node, (0, ""))
    if rec.submitted and fence == rec.fence and why_no_slot:
        return f"waits for a free worker: {why_no_slot}; decide its request, or add a worker"
    if rec.submitted:
        return None if state.slots else "there are no workers yet"
    if state.schedule == "waves" and state.dag.level(node) > (wave := current_wave(state)):
        left = (name for name in state.dag.waves[wave] if state.nodes[name].state not in SETTLED)
        return f"waits for wave {wave + 1} to be done: {_names(tuple(islice(left, MOST_NAMES + 1)))}"
    claim = state.claims.get(node)
    if claim is not None and not claim.held:
        return str(claim)
    if not state.slots:
        return "there are no workers yet"
    return _in_its_lane(state, spec) or ("waits for a free worker" if state.at_work >= state.slots else None)


def _undecided(state: RunState, id_: str) -> str:
    """Says that a node waits for the question or proposal `id_`, and who has to decide it."""
    if id_.startswith(LOGIN):
        return f"waits for {id_}; run the question's cell again, or call hx.Database(engine) in its program"
    if id_ in state.questions:
        ask = state.questions[id_].ask
        return f"waits for {f'{_names(ask.to)} to answer' if ask.to else 'an answer'}: {ask.text[:LONGEST_TEXT]}"
    proposal = state.proposals.get(id_)
    if proposal is None or proposal.electorate is None:
        return f"waits for proposal {id_}"
    tally = tally_of(state, proposal)
    unnamed = [name for name in tally.needs if name not in tally.text]  # mostly the text has them
    parts = [tally.text, f"needs {' or '.join(unnamed)}" if unnamed else ""]
    said = ", ".join(part for part in parts if part)
    if proposal.is_answer:
        return f"waits for the vote on its answer, {id_}" + (f" ({said})" if said else "")
    return f"waits for proposal {id_} ({MEANING[proposal.state]}{': ' if said else ''}{said})"


def _no_worker(state: RunState, requires: Iterable[str]) -> str:
    """Which capability no worker has, or which no worker has together."""
    there = frozenset[str]().union(*(state.capabilities or ()))
    missing = sorted(frozenset(requires) - there)
    if missing:
        return "no worker has " + " or ".join(f'"{name}"' for name in missing)
    return "no worker has all of " + ", ".join(f'"{name}"' for name in sorted(requires))


def _in_no_region(state: RunState, requires: Iterable[str]) -> str | None:
    """Of a node that asks for a region: that there is none of that name, or that it is cut off."""
    wanted = regions_of(requires)
    if not wanted or not state.regions:
        return None
    names = [region.name for region in state.regions]
    if len(wanted) > 1:
        return f"asks for regions {' and '.join(wanted)}, and no worker is in two"
    if wanted[0] not in names:
        return f'there is no region "{wanted[0]}"; the regions are {", ".join(names)}'
    away = cut_off(state, requires)
    return None if away is None else str(away)


def _upstream(state: RunState, node: str) -> str:
    """The upstreams that have not ended, and the reason why the first of them waits."""
    ups = sorted(up for up in state.dag.dependencies(node) if not state.nodes[up].passed)
    if node in state.cleanups:
        ups = [up for up in ups if state.nodes[up].state not in SETTLED] or [state.cleanups[node]]
    stuck = next(
        (up for up in ups[:MOST_NAMES] if not state.nodes[up].unmet and (why(state, up) or "") not in BUSY), None
    )
    return f"waits for {_names(ups)}" + (f" ({stuck}: {why(state, stuck)})" if stuck is not None else "")


#: upstream states that need no explanation
BUSY = ("", "waits for a free worker", "there are no workers yet")


def _in_its_lane(state: RunState, spec: NodeSpec) -> str | None:
    lane = lane_of(state, spec)
    busy = at_work(state, lane) if lane != MAIN else ()
    if len(busy) < limit_of(state, spec):
        return None
    if is_serial(state, spec):
        return f"waits for its turn: {spec.agent} runs one node at a time, to stay within its limits ({_names(busy)})"
    most = f"{len(busy)} of at most {limit_of(state, spec)}"
    return f"waits for its turn: {most} of {spec.code.name.rpartition('.')[2]}() are running ({_names(busy)})"


def _names(names: Sequence[str]) -> str:
    return ", ".join(names[:MOST_NAMES]) + (", …" if len(names) > MOST_NAMES else "")
