"""The tables of a lab as plain data: agents with their trust, workers, regions, and versions."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence

from hexdag_lab.core.base.wording import counted, first_few, size, spell_cost
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.agent_calls import Call, CallOutcome, Usage
from hexdag_lab.core.runs.region import Region, clock
from hexdag_lab.core.runs.worker import Worker
from hexdag_lab.core.votes.agent import EXECUTOR, Role, Seat
from hexdag_lab.core.votes.trust import Standing
from hexdag_lab.runtime.publish.receipts import VersionScore

from . import models, outcomes, wording
from .page_data import TableCell, TableData, TonedText
from .review_data import Tone
from .wording import clean

MOST_EVIDENCE = 20  #: past votes that are listed for an agent, the latest ones

_Row = Sequence[str | TableCell]


def table(heads: Sequence[str], rows: Iterable[_Row], numbers: Sequence[str] = ()) -> TableData:
    """Return a table without the columns that are empty in all rows."""
    rows = list(rows)
    shown = [k for k in range(len(heads)) if any(row[k] for row in rows)]
    return {
        "heads": [heads[k] for k in shown],
        "rows": [[row[k] for k in shown] for row in rows],
        "numbers": [*numbers],
    }


def toned(text: str, tone: Tone = "") -> TableCell:
    """Return a cell that has a colour."""
    return {"text": text, "tone": tone}


def agents(state: RunState, standings: Mapping[str, Standing | None]) -> TableData:
    """The members of a run: role, weight, activity, and earned trust with its evidence."""
    heads = ("agent", "role", "goal", "weight", "proposals", "ballots", "model calls", "earned trust")
    # Each run has a seat from which nodes propose. The user has not added it, so it is listed only once one has.
    is_used = any(proposal.by == EXECUTOR and proposal.node for proposal in state.proposals.values())
    seats = [seat for _, seat in sorted(state.seats.items()) if not seat.is_built_in or is_used]
    return table(heads, (_agent(state, seat, standings.get(seat.id)) for seat in seats))


def _agent(state: RunState, seat: Seat, standing: Standing | None) -> _Row:
    name = toned(clean(seat.id, 40))
    if why := state.suspended.get(seat.id):
        name["note"] = {"text": f"suspended: {clean(why, 300)}", "tone": "bad"}
    elif seat.is_built_in:
        name["note"] = {"text": "built in; it proposes for your nodes", "tone": "dim"}
    made = [p.state for p in state.proposals.values() if p.by == seat.id]
    return (
        name,
        _role(seat),
        clean(seat.goal, 300),
        "decides" if seat.implicit else f"{float(seat.weight):g}",
        f"{len(made)}, {made.count(ProposalState.APPLIED)} applied" if made else toned("none", "dim"),
        _ballots(state, seat),
        _calls(state.calls[seat.id]) if seat.id in state.calls else "",
        _earned(standing),
    )


def _role(seat: Seat) -> TableCell:
    """The table cell that says what a member does, and below that whether it is a person, a model or a program."""
    if seat.role is Role.OBSERVER:
        does = ["watches"]
    else:
        is_by_hand = seat.human or not (seat.votes or seat.hooks or seat.runs or seat.answers or seat.experiments)
        vote = "votes" if seat.role is Role.ORCHESTRATOR else "advises"
        tasks = {"proposes": seat.hooks or is_by_hand, vote: seat.votes or is_by_hand, "answers": seat.answers}
        does = [task for task, has in tasks.items() if has] or ["runs nodes" if seat.runs else "experiments"]
    kind = "person" if seat.human else "model" if "llm" in seat.capabilities else "program"
    about = [f"{kind} {seat.family}".strip(), *sorted(seat.capabilities - {"llm"})]
    return {"text": " and ".join(does), "tone": "", "note": {"text": clean(", ".join(about), 80), "tone": "dim"}}


def _ballots(state: RunState, seat: Seat) -> str | TableCell:
    """An agent's ballots by choice. It also says what became of the votes for which an agent was asked in vain."""
    proposals = list(state.proposals.values())
    ballots = Counter(b.choice for p in proposals for b in p.seen_by("", state.policy_for(p)) if b.voter == seat.id)
    parts = [f"{count} {choice.value.replace('_', ' ')}" for choice, count in sorted(ballots.items())]
    if voided := sum(p.voided.count(seat.id) for p in proposals):
        parts.append(f"{voided} void after a new vote")
    if late := sum(_was_decided_without(p, seat) for p in proposals):
        parts.append(f"{late} decided without it")
    return ", ".join(parts) or toned("none in this run", "dim")


def _was_decided_without(proposal: Proposal, seat: Seat) -> bool:
    if seat.votes is None or proposal.electorate is None or not proposal.terminal:
        return False
    was_open = all(check.ok for check in proposal.checks)
    is_voter = any(voter.id == seat.id for voter in proposal.electorate.seats)
    return was_open and is_voter and seat.id not in proposal.cast()


def _calls(usage: Usage) -> TableCell:
    """An agent's calls of language models: the totals, and the latest calls one by one."""
    details = [
        TonedText(text=_call_line(call), tone="ok" if call.outcome is CallOutcome.ANSWERED else "bad")
        for call in reversed(usage.recent)
    ]
    if earlier := usage.calls - len(usage.recent):
        details.append({"text": f"… and {earlier} earlier calls, in the journal", "tone": "dim"})
    money = spell_cost(usage.cost, is_estimate=usage.is_estimate)
    if any(map(_is_unpriced, usage.recent)):
        money = f"{money} + unknown" if usage.cost else "price unknown"
    parts = [counted(usage.calls, "call"), money]
    if failed := usage.calls - usage.answered:
        parts.append(f"{failed} without an answer")
    return {"text": " · ".join(parts), "tone": "", "details": details}


def _is_unpriced(call: Call) -> bool:
    return call.price is None and not call.cost and not call.rehearsed and any(call.tokens)


def _call_line(call: Call) -> str:
    money = "price unknown" if _is_unpriced(call) else spell_cost(call.cost, is_estimate=call.is_estimate)
    tokens = f"{call.tokens[0]:,} in, {call.tokens[1]:,} out"
    parts = [f"{call.purpose} {call.about}: {call.outcome}", call.model, tokens, f"{call.seconds:.1f} s"]
    return clean(" · ".join([*parts, "rehearsed" if call.rehearsed else money]), 300)


def _earned(standing: Standing | None) -> TableCell:
    """The cell with a voter's earned trust, and the ballots behind it."""
    if standing is None or not standing.evidence:
        return toned("not known" if standing is None else "no evidence yet", "dim")
    known = len(standing.evidence)
    cell = toned(f"{standing.chance:.2f} from {counted(known, 'ballot')} in all runs")
    cell["details"] = [
        {"text": clean(str(point), 200), "tone": "ok" if point.sign > 0 else "bad"}
        for point in reversed(standing.evidence[-MOST_EVIDENCE:])
    ]
    if known > MOST_EVIDENCE:
        cell["details"].append({"text": f"… and {known - MOST_EVIDENCE} earlier ballots", "tone": "dim"})
    alike = [f"makes the same mistakes as {name}: {share:.2f}" for name, share in standing.alike[:3] if share > 0.1]
    cell["note"] = {"text": "; ".join([str(standing.record), *alike]), "tone": "dim"}
    return cell


def workers(rows: Sequence[Worker], now: float) -> TableData:
    """The workers as the leader knows them at `now`, in unix seconds."""
    heads = ("worker", "host", "state", "running", "slots", "capabilities", "memory", "last heartbeat", "reason")
    return table(heads, (_worker(row, now) for row in sorted(rows, key=lambda row: row.id)))


def _worker(row: Worker, now: float) -> _Row:
    used = size(row.memory) if row.memory else ""
    limit = f" of {size(row.limit)}" if row.memory and row.limit else ""
    heartbeat = "this process" if row.heartbeat is None else wording.ago(now - row.heartbeat)
    return (
        clean(row.id, 80), clean(row.host, 80), row.state.value, _some(row.nodes), str(row.slots),
        clean(", ".join(row.capabilities), 80), used + limit, heartbeat, clean(row.why, 300),
    )  # fmt: skip


def work(state: RunState | None) -> TableData:
    """The nodes of a run on each worker. Every process can read these from the journal."""
    rows = () if state is None else models.workers(state)
    return table(
        ("worker", "running", "finished"), ((clean(r.worker, 80), _some(r.running), str(r.done)) for r in rows)
    )


def _some(names: Sequence[str], most: int = 8) -> str:
    return first_few([clean(name, 40) for name in names], most) or "nothing"


def regions(rows: Sequence[Region]) -> TableData:
    """All regions, home first: which are unreachable, and how far their labs are behind."""
    heads = ("region", "state", "workers", "labs", "last contact")
    return table(heads, map(_region, sorted(rows, key=lambda row: (not row.home, row.name))))


def _region(row: Region) -> _Row:
    behind = toned(f"{counted(row.events or 0, 'event')} behind", "warn")
    return (
        clean(row.name, 40) + (" (home, leads)" if row.home else ""),
        toned("reachable", "ok") if row.reachable else toned(f"unreachable since {clock(row.since or 0)}", "bad"),
        f"{row.workers} with {counted(row.slots, 'slot')}",
        "" if row.events is None else behind if row.events else toned("up to date", "ok"),
        "" if row.seconds is None else wording.ago(row.seconds),
    )


def versions(state: RunState, scores: Mapping[int, VersionScore]) -> TableData:
    """All versions with their scores, then the proposals that were not applied."""
    heads, rows = outcomes.history_table(state, scores)
    return table(heads, rows, numbers=heads[5:])
