"""A run as plain data for the workbench: its header, its waves, the table of its results, and its history."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Container, Iterable, Mapping, Sequence
from itertools import chain, islice
from typing import Any

from hexdag_lab.core.base.field_types import full_repr
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import counted, duration, first_few, listed, natural
from hexdag_lab.core.dag.answer import REPAIR
from hexdag_lab.core.evidence.digits import margin_of, rounded_pair
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.machine.answers import standing_answer
from hexdag_lab.core.machine.discussion.goal_checks import has_check_failed
from hexdag_lab.core.machine.events import AnyEvent
from hexdag_lab.core.machine.execution.holds import held_by
from hexdag_lab.core.machine.explain.dry_runs import dry_run_note
from hexdag_lab.core.machine.explain.goal import check_line, present_check, stale_in_check
from hexdag_lab.core.machine.explain.outdated import outdated
from hexdag_lab.core.machine.explain.story import seen_by, sentence
from hexdag_lab.core.machine.explain.turns import thinking_agents, troubles
from hexdag_lab.core.machine.explain.vote_words import in_weights
from hexdag_lab.core.machine.questions.questions import may_answer
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.metrics import NodeMetrics, directed_objective, objective_of, rankings
from hexdag_lab.core.runs.question import Question
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState, RunStatus
from hexdag_lab.core.votes.agent import Role
from hexdag_lab.lab.tracebacks import with_cell_names
from hexdag_lab.runtime.publish.node_output import Line
from hexdag_lab.runtime.publish.receipts import VersionScore
from hexdag_lab.runtime.publish.results_shown import Receipt, told_apart
from hexdag_lab.runtime.publish.run_view import RunView, settings_of
from hexdag_lab.scores.metrics import as_json

from . import outcomes, wording
from .calls import money_line
from .changed_lines import changed_lines
from .decision import heading
from .due_votes import awaited
from .queue_panel import MAX_COUNTED, queue_head, waiting_line, with_stage_states
from .shown_diff import between
from .tool_calls import is_about_call, is_person

MOST_ROWS, MOST_EVENTS, MOST_LINES = 500, 300, 500  #: rows of a table, events of the history, lines of the log
MOST_NAMES = 3  #: nodes that the header names
MAX_CALL_EVENTS = 30  #: of the events of the history, those about calls of tools
MAX_QUOTED_EDITS = 30  #: the latest versions, since each needs a diff
MOST_COLUMNS = 40  #: parameters, and metrics, in a table
AFTER_LOSS = "started again after a worker or a result was lost"
GOAL_NOT_MET = "Goal not met"  #: in place of the word for success
GOAL_NOT_CHECKED = "Goal not checked"
WORDS = {
    RunStatus.RUNNING: "Running", RunStatus.PAUSED: "Paused", RunStatus.SUCCEEDED: "Succeeded",
    RunStatus.FAILED: "Failed", RunStatus.CANCELLED: "Cancelled",
}  # fmt: skip
#: states that need attention, with the words for a chip
ATTENTION = {NodeState.FAILED: "failed", NodeState.BLOCKED: "blocked", NodeState.SUSPENDED: "suspended"}
#: the words of a search that only the graph answers: "state:failed", "score>0.9", "+fit" and "fit+"
GRAPH_QUERY = re.compile(r"state:\w*|[\w.]+[<>]-?[\d.e-]+|\+\w+\+?|\w+\+")


def text_of(search: str) -> str:
    """The part of a search that filters the panes below the graph."""
    return " ".join(word for word in search.split() if not GRAPH_QUERY.fullmatch(word))


def header(state: RunState, found: NodeMetrics, viewer: str = "", left: float | None = None) -> dict[str, Any]:
    """The line above a run. `chips`: what needs attention, each with the search that finds it; `left`: the
    estimated remaining seconds."""
    count = Counter(rec.state for rec in _own_records(state))
    done = count_done(count)
    due = _due(state, viewer)
    attention = count.copy()
    attention[NodeState.SUSPENDED] -= _count_suspended_for(state, due)
    chips = [
        {"text": f"{attention[each]} {word}", "search": f"state:{each.value.lower()}", "tone": each.value.lower()}
        for each, word in ATTENTION.items()
        if attention[each] > 0
    ]
    old = outdated(state)
    chips += [{"text": f"{len(old)} stale", "search": "state:stale", "tone": "stale"}] if old else []
    chips += _holds(state)
    role = state.seats[viewer].role if viewer in state.seats else None
    best = None
    objective = directed_objective(state.dag, state.nodes)
    if objective is not None and (value := objective.top(found)) is not None:
        best = {"metric": objective.metric, "text": wording.number(value)}
    return {
        "run": state.run, "status": state.status.value, "version": state.version,
        "word": _word(state, due), "dry_run": dry_run_note(state),
        "done": done, "nodes": count.total(), "running": count[NodeState.RUNNING], "open": len(state.open),
        "goal": wording.clean(masked_words(state.discussion.goal), 1000), "thinking": thinking_agents(state),
        "goal_check": _goal_check(state),
        "troubles": troubles(state), "queue": None if state.queue is None else queue_head(state),
        "chips": chips, "best": best, "lost": lost_line(state),
        "calls": state.ledger.totals.calls, "spent": _spent(state), "left": None if left is None else round(left),
        "starting": not state.slots and not state.resting and state.started, "resting": state.resting,
        "finished": state.finished, "paused": state.status is RunStatus.PAUSED, "stale": len(old),
        "failed": count[NodeState.FAILED] + count[NodeState.CANCELLED],
        "failures": failures(state) if count[NodeState.FAILED] else [],
        "failed_answers": _failed_answers(state) if count[NodeState.FAILED] else [],
        "is_observer": role is Role.OBSERVER, "may_steer": role in (None, Role.ORCHESTRATOR),
        "versions": [{"number": v.number, "at": v.at} for v in state.versions],
    }  # fmt: skip


def _goal_check(state: RunState) -> dict[str, str] | None:
    """The header's line about `done_when`. Only an answer about the present version has a color."""
    if not (text := check_line(state)):
        return None
    check = present_check(state)
    if check is not None and has_check_failed(state):
        return {"text": text, "tone": "bad"}
    tones = {True: "warn" if stale_in_check(state) else "ok", False: "bad", None: "warn"}
    return {"text": text, "tone": "" if check is None else tones[check.met]}


def _own_records(state: RunState) -> Iterable[NodeRecord]:
    """Leave out the stages of a queue, whose cases are counted instead."""
    if state.queue is None:
        return state.nodes.values()
    return (rec for name, rec in state.nodes.items() if not is_stage(state, name))


def count_done(count: Counter[NodeState]) -> int:
    """Failed, blocked and cancelled nodes have ended, but are not done."""
    return count[NodeState.SUCCEEDED] + count[NodeState.SKIPPED]


def lost_line(state: RunState) -> str:
    """Name the nodes that have lost their worker, since that explains extra time and calls."""
    names = sorted(name for name, rec in state.nodes.items() if rec.lost or rec.repeats)
    return f"{first_few(names, MOST_NAMES)} {AFTER_LOSS}" if names else ""


def _holds(state: RunState) -> list[dict[str, str]]:
    """One chip for all nodes that wait for agents."""
    waiting = {name for name in held_by(state, state.holds) if state.nodes[name].state not in SETTLED}
    if not waiting:
        return []
    holds = [hold for hold in state.holds if not waiting.isdisjoint(held_by(state, [hold]))]
    agents = sorted({wording.clean(hold.agent, 40) for hold in holds})
    holders = listed(agents) if len(agents) <= 2 else f"{len(agents)} agents"
    node, *others = {hold.node for hold in holds}
    search = "state:waiting" if others else node and f"{node}+"
    return [{"text": f"{counted(len(waiting), 'node')} held by {holders}", "search": search, "tone": "suspended"}]


def failures(state: RunState) -> list[dict[str, str]]:
    """The failed nodes with their errors, a few of them."""
    failed = sorted(name for name, rec in state.nodes.items() if rec.state is NodeState.FAILED)[:5]
    found = [(name, state.nodes[name].failure) for name in failed]
    return [
        {"node": name, "error": str(why or ""), "trace": with_cell_names(why.trace) if why else ""}
        for name, why in found
    ]


def _failed_answers(state: RunState) -> list[dict[str, str]]:
    """The notes that ask for repairs. A retry of these nodes would only run the same code again."""
    failed = sorted(name for name, rec in state.nodes.items() if rec.state is NodeState.FAILED)
    return [{"node": name, "text": REPAIR} for name in failed if standing_answer(state, name) is not None]


def _due(state: RunState, viewer: str) -> list[Proposal | Question]:
    """The decisions that wait for the viewer; at most one more than `MAX_COUNTED`."""
    if not viewer:
        return []
    proposals = (state.proposals[id_] for id_ in state.open)
    votes = (proposal for proposal in proposals if viewer in awaited(state, proposal, viewer).names)
    questions = state.open_questions() if state.queue is None else ()
    answers = (question for question in questions if viewer in may_answer(state, question))
    return list(islice(chain(votes, answers), MAX_COUNTED + 1))


def _count_suspended_for(state: RunState, due: Sequence[Proposal | Question]) -> int:
    """Count the nodes that wait for the viewer's decisions, so that the header does not count one wait twice."""
    if len(due) > MAX_COUNTED:  # the other decisions were not looked at
        return len(state.nodes)
    steps = [step for request in due for step in state.steps.awaited.get(request.id, ())]
    names = {request.node for request in due} | {state.steps.entries[step].node for step in steps}
    records = [state.nodes[name] for name in names if name and name in state.nodes and not is_stage(state, name)]
    return sum(rec.state is NodeState.SUSPENDED for rec in records)


def _word(state: RunState, due: Sequence[Proposal | Question]) -> str:
    """The run's status in a few words for the header. What waits for the viewer comes first."""
    if due and (state.queue is not None or len(due) > MAX_COUNTED):
        return waiting_line(due)
    if due:
        return "Waits for you" if len(due) == 1 else f"{len(due)} decisions wait for you"
    if state.lacks_plan and state.discussion.open:
        return "Planning"
    voted_on = any(state.proposals[id_].state is ProposalState.OPEN for id_ in state.open)
    if voted_on and state.status is RunStatus.RUNNING and not state.left:
        return "Waits for a vote"
    if state.status is RunStatus.SUCCEEDED and (check := present_check(state)) is not None and check.met is False:
        return GOAL_NOT_MET
    if state.status is RunStatus.SUCCEEDED and has_check_failed(state):
        return GOAL_NOT_CHECKED
    return "Finished" if state.finished else WORDS[state.status]


def _spent(state: RunState) -> str:
    used = state.used(state.at)
    limits = state.budget or Budget()
    has_today = state.queue is not None and state.day is not None  # `queue_head` has that money
    parts = [] if has_today else [money_line(state)]
    parts += [f"{used.nodes} of {limits.nodes} nodes started"] if limits.nodes is not None else []
    if limits.seconds is not None:
        parts.append(f"{duration(used.seconds or 0)} of {duration(limits.seconds)} used")
    return " · ".join(filter(None, parts))


def receipt(found: Receipt, evidence: Evidence | None = None) -> str:
    """The outcome of a decision: "12 s of work, cost 5, best score 0.96 → 0.983". `evidence` is that of its study."""
    parts = []
    if (work := duration(found.seconds)) != duration(0):
        parts.append(f"{work} of work")
    if found.cost:
        parts.append(f"cost {found.cost:g}")
    if evidence is not None and found.after is not None and found.before == evidence.before:
        scores = rounded_pair(evidence.before, found.after, margin_of(evidence.noise))
        parts.append(f"{found.label} {' → '.join(scores)}")
    elif found.after is not None:
        before = "" if found.before is None else f"{wording.number(found.before)} → "
        value = "unchanged" if found.before == found.after else f"{before}{wording.number(found.after)}"
        if found.before is not None and before == f"{wording.number(found.after)} → " and value != "unchanged":
            value = " → ".join(told_apart(found.before, found.after))
        parts.append(f"{found.label} {value}")
    elif found.done and found.before is not None:
        parts.append(f"{found.label} {wording.number(found.before)} → no value")
    if parts and not found.done:
        parts[-1] += " so far"
    if evidence is not None:
        parts.append(f"verdict {evidence.verdict}")
    return ", ".join(parts)


def results(view: RunView, found: NodeMetrics, search: str) -> dict[str, Any]:
    """A table with a row for each node: its state, seconds, parameters and metrics."""
    state = with_stage_states(view.state)
    objective, ranked = directed_objective(view.dag, state.nodes), rankings(view.dag, found, state.nodes)
    groups = sorted(set(ranked.values()), key=lambda group: (group != objective, min(map(natural, group.nodes))))
    order: list[str] = []  # the objective first, then function by function, each from best to worst
    for group in groups:
        values = group.values(found)
        order += sorted(values, key=lambda name: (group.key(values[name]), natural(name)))
    order += sorted(state.nodes.keys() - set(order), key=natural)
    names = [name for name in order if search.lower() in name.lower()]
    given = {name: settings_of(view, name) for name in names[:MOST_ROWS]}
    params = sorted({key for values in given.values() for key in values}, key=natural)[:MOST_COLUMNS]
    own = {key for name in given for key in found.get(name, {}) if key not in given[name]}
    first = [group.metric for group in groups if group.metric in own]
    metrics = list(dict.fromkeys([*first, *sorted(own, key=natural)]))[:MOST_COLUMNS]
    rows = []
    for name, settings in given.items():
        rec, numbers = state.nodes[name], found.get(name, {})
        texts = [short(settings[key]) if key in settings else "" for key in params]
        rows.append([name, rec.state.value, round(rec.seconds, 3), *texts, *(cell(numbers.get(m)) for m in metrics)])
    heads = ["node", "state", "seconds", *params, *metrics]
    stale = [name for name in outdated(state) if name in given]
    return {"heads": heads, "metrics": len(metrics), "rows": rows, "more": len(names) - len(given), "stale": stale}


def cell(value: float | None) -> float | str | None:
    """A metric for a page; None if the node does not have it."""
    return None if value is None else as_json(value)


def short(value: Any) -> str:
    """A parameter in a few characters."""
    text = wording.number(value) if isinstance(value, float) else value if isinstance(value, str) else full_repr(value)
    return wording.clean(text, 40)


def history(
    state: RunState, events: Sequence[AnyEvent], scores: Mapping[int, VersionScore], search: str, viewer: str = ""
) -> dict[str, Any]:
    """The versions with their reasons, votes and objective, the proposals that were not applied, and the latest
    events."""
    objective, texts = outcomes.objective_column(scores)
    at = {version.number: version.at for version in state.versions}
    made = {version.number: state.proposals.get(version.proposal or "") for version in state.versions}
    versions = [{**row._asdict(), "at": at[row.number],
                 "change": heading(state, p) if (p := made[row.number]) else row.change,
                 "score": texts.get(row.number, "")}
                for row in reversed(outcomes.versions(state))]  # fmt: skip
    for row in versions[:MAX_QUOTED_EDITS]:
        row["reason"] = _edited_line(state, row["number"]) or row["reason"]
    refused = [{**row._asdict(), "at": p.at, "change": heading(state, p), "state": p.state.value.capitalize(),
                "why": in_weights(state, p, row.why, viewer)}
               for row in reversed(outcomes.unapplied(state)) if (p := state.proposals[row.id]).terminal]  # fmt: skip
    refused += [{**row._asdict(), "at": state.proposals[row.id].at} for row in outcomes.tool_votes(state)]
    told: list[dict[str, Any]] = []
    room_for_calls = MAX_CALL_EVENTS if is_person(state, viewer) else 0  # a voter's reason may quote arguments
    for event in reversed(events):
        if state.tools.opened and is_about_call(state, event):
            if not room_for_calls:
                continue
            room_for_calls -= 1
        text = sentence(seen_by(event, viewer, state), proposals=state.proposals)
        if text and search.lower() in text.lower():
            told.append({"seq": event.seq, "at": event.at, "text": wording.clean(text, 300)})
            if len(told) == MOST_EVENTS:
                break
    is_cut = len(told) == MOST_EVENTS or len(events) < state.seq
    return {"versions": versions, "refused": refused, "events": told, "is_cut": is_cut, "objective": objective}


def _edited_line(state: RunState, number: int) -> str:
    """The first changed line of a notebook's edit. It tells edits apart, since all have the same reason."""
    version = state.versions[number - 1]
    proposal = state.proposals.get(version.proposal or "")
    if not version.from_cells or proposal is None or not proposal.changeset.changed:
        return ""
    diff = between(state, number - 1, number)
    for line in changed_lines(diff.lines, "", most=1)["lines"]:
        sign = "+" if line["is_added"] else "−"
        return wording.clean(f"{proposal.follows}: {sign} {line['text'].strip()}", 240)
    for step in diff.steps:
        return wording.clean(f"{proposal.follows}: {step._replace(doc='')}", 240)
    return ""


def log(lines: Iterable[Line], search: str, longest: int = 400) -> list[list[Any]]:
    """The latest lines that nodes have printed: node, text, stream, and how many lines before were left out."""
    wanted = search.lower()
    found = [
        [line.node, wording.printed(line.text, longest), line.stream, line.left_out]
        for line in lines
        if wanted in line.node.lower() or wanted in line.text.lower()
    ]
    return found[-MOST_LINES:]


def label_metrics(state: RunState, found: NodeMetrics, nodes: Container[str]) -> dict[str, str]:
    """Return the name of the metric in the label of each of some nodes."""
    return {name: ranking.metric for name, ranking in rankings(state.dag, found).items() if name in nodes}


def labels(state: RunState, found: NodeMetrics) -> Mapping[str, str]:
    """The label of each node in the graph: the metric that ranks it, or the kind of its failure. Beside an objective,
    only that metric and those that nodes name are shown."""
    objective = objective_of(state.dag)
    texts = {
        name: wording.number(found[name][ranking.metric])
        for name, ranking in rankings(state.dag, found).items()
        if ranking.metric in found.get(name, {})
        and (objective is None or ranking.metric in (objective.metric, state.dag.nodes[name].metric))
    }
    for name, rec in state.nodes.items():
        if rec.state is NodeState.FAILED and rec.failure is not None:
            texts[name] = rec.failure.kind
    return texts
