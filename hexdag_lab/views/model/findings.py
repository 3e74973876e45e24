"""The order in which a run's findings are read: its final answer, what people have decided, and then its tasks."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence, Set
from itertools import islice, takewhile
from typing import NamedTuple

from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.speedups import last_answer, last_answer_to_all
from hexdag_lab.core.base.wording import counted, natural
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.tasks import is_task, task_of
from hexdag_lab.core.machine.hiding import may_quote_hidden
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import BY_EDIT, OBJECTIONS, Ballot, Choice

from .findings_data import PersonDecision as PersonDecision
from .plan_title import shown_title
from .tool_calls import item_name, item_noun, shown_to
from .wording import clean

MAX_FINAL = 6  #: last nodes; more of them are a sweep, and no answer
MAX_TITLE = 120  #: characters
MAX_QUESTION = 300  #: characters
MAX_REASON = 2000  #: characters
_VERBS = {
    Choice.APPROVE: "approved",
    Choice.REJECT: "rejected",
    Choice.REQUEST_CHANGES: "asked for changes to",
    Choice.WAS_DONE: "marked as done",
}


class TaskGroup(NamedTuple):
    """The tasks of one agent in one wave, and like tasks of earlier waves on which they do not build."""

    wave: int
    agent: str
    nodes: tuple[str, ...]


def has_tasks(state: RunState) -> bool:
    return bool(all_groups(state))


def task_groups(state: RunState) -> list[TaskGroup]:
    """Return the tasks that are not in the final answer, later waves first."""
    final = set(final_nodes(state.dag))
    groups = []
    for group in all_groups(state):
        if not final.isdisjoint(group.nodes):
            group = group._replace(nodes=tuple(name for name in group.nodes if name not in final))
        if group.nodes:
            groups.append(group)
    return groups


def all_groups(state: RunState) -> list[TaskGroup]:
    """Return all tasks, later waves first. A queue has none."""
    return [] if state.queue is not None else _groups_of(state.dag, state.seats)


@last_answer_to_all  # screens ask at every update
def _groups_of(dag: Dag, seats: Mapping[str, Seat]) -> list[TaskGroup]:
    computing = {name for name, seat in seats.items() if seat.computes}
    members: dict[tuple[int, str], list[str]] = {}
    for name, entry in dag.entries.items():
        spec = entry.spec
        if spec.agent is not None and (is_task(spec) or spec.answer is not None or spec.agent in computing):
            members.setdefault((dag.level(name), spec.agent), []).append(name)
    groups = [TaskGroup(wave, agent, tuple(sorted(names, key=natural))) for (wave, agent), names in members.items()]
    return _join_like_groups(dag, sorted(groups, key=lambda group: (-group.wave, natural(group.agent))))


def _join_like_groups(dag: Dag, groups: Sequence[TaskGroup]) -> list[TaskGroup]:
    """A correction above "Edition Polish" moves it to a later wave, but it is still one of the editions."""
    joined: list[TaskGroup] = []
    places: dict[tuple[str, str], int] = {}  # by agent, and the first word of all titles
    for group in groups:
        word = shared_start([node_title(dag, name) for name in group.nodes]).partition(" ")[0]
        place = places.get((group.agent, word)) if word else None
        if place is None or _builds_on(dag, joined[place], group):
            places[group.agent, word] = len(joined)
            joined.append(group)
        else:
            nodes = sorted(joined[place].nodes + group.nodes, key=natural)
            joined[place] = joined[place]._replace(nodes=tuple(nodes))
    return joined


def _builds_on(dag: Dag, later: TaskGroup, earlier: TaskGroup) -> bool:
    names = set(later.nodes)
    while names and names.isdisjoint(earlier.nodes):
        names = {up for name in names for up in dag.dependencies(name) if dag.level(up) >= earlier.wave}
    return bool(names)


@last_answer
def final_nodes(dag: Dag) -> list[str]:
    """Return the nodes that no other node reads, later waves first. Of too many, only the last wave counts, or none."""
    ends = (name for wave in reversed(dag.waves) for name in wave if not dag.dependents(name))
    names = list(islice(ends, MAX_FINAL + 1))
    if len(names) > MAX_FINAL:
        names = list(dag.waves[-1])
    return names if len(names) <= MAX_FINAL else []


def node_title(dag: Dag, name: str) -> str:
    task = task_of(dag.nodes[name]) if name in dag else None
    return name if task is None else clean(task.shown_title, MAX_TITLE)


def long_title(dag: Dag, name: str) -> str:
    """Return the title, or the whole question if the title is only its first words."""
    task = task_of(dag.nodes[name])
    if task is None or (task.shown_title == task.title and not task.title.endswith("…")):
        return node_title(dag, name)
    return clean(masked_words(task.text), MAX_QUESTION)


def group_title(dag: Dag, nodes: Sequence[str]) -> str:
    """Return "Translate × 24" if all titles begin alike, and else "24 tasks"."""
    if len(nodes) == 1:
        return node_title(dag, nodes[0])
    start = shared_start([node_title(dag, name) for name in nodes])
    return f"{start} × {len(nodes):,}" if start else counted(len(nodes), "task")


def shared_start(titles: Sequence[str]) -> str:
    """Return the words with which all titles begin."""
    columns = zip(*(title.split() for title in titles), strict=False)
    return " ".join(words[0] for words in takewhile(lambda words: len(set(words)) == 1, columns))


def decisions_of_people(state: RunState, viewer: str | None = None) -> list[PersonDecision]:
    """Return people's votes on what others have proposed, oldest first. Without a viewer, sealed ones are left out."""
    decisions: list[PersonDecision] = []
    for proposal in state.proposals.values():
        people = _people_in(state, proposal)
        if proposal.call is None:
            people.discard(proposal.by)
        decisions += _votes_on(state, proposal, people, viewer)
    return sorted(decisions, key=lambda decision: decision["at"])


def objections_of_agents(state: RunState) -> list[PersonDecision]:
    """Return what agents have said against the plans of a run with a goal or with tasks, oldest first.

    Sealed votes are left out."""
    if not (state.discussion.goal or has_tasks(state)):
        return []
    objections: list[PersonDecision] = []
    for proposal in state.proposals.values():
        if not proposal.changes_graph or proposal.is_answer:  # an answer has its reviews below it
            continue
        objectors = {ballot.voter for ballot in proposal.ballots if ballot.choice in OBJECTIONS}
        outcome = "applied all the same" if proposal.version else proposal.state.lower()
        for vote in _votes_on(state, proposal, objectors - _people_in(state, proposal), None):
            objections.append({**vote, "verb": "objected to", "subject": f"{vote['subject']} ({outcome})"})
    return sorted(objections, key=lambda objection: objection["at"])


def _people_in(state: RunState, proposal: Proposal) -> set[str]:
    return {ballot.voter for ballot in proposal.ballots_of_people} | {state.owner}


def _votes_on(state: RunState, proposal: Proposal, voters: Set[str], viewer: str | None) -> Iterator[PersonDecision]:
    if voters.isdisjoint(proposal.cast()):
        return
    node = proposal.node if proposal.call is None else proposal.call.node
    dag = state.versions[proposal.base - 1].dag
    subject = shown_title(state, proposal)
    if proposal.call is not None:
        subject = node_title(dag, proposal.call.node)
    elif proposal.is_answer:
        subject = f"the answer to {node_title(dag, proposal.answered_node)}"
    is_private = may_quote_hidden(dag, node or "")  # a reason may quote arguments, or a result
    if proposal.call is not None and proposal.call.item is not None and not (is_private or proposal.call.is_private):
        subject += f", {item_noun(state, proposal.call.node)} {masked_words(item_name(proposal.call.item))}"
    for ballot in shown_to(state, proposal, viewer or "").seen_by(viewer or "", state.policy_for(proposal)):
        if ballot.voter in voters and ballot.present and ballot.choice in _VERBS:
            yield {
                "proposal": proposal.id,
                "at": ballot.at,
                "by": clean(ballot.voter, MAX_TITLE),
                "verb": _verb(ballot),
                "is_no": ballot.overrules,
                "tool": "" if proposal.call is None else clean(proposal.call.name, MAX_TITLE),
                "subject": clean(subject, MAX_TITLE),
                "reason": "" if is_private else clean(masked_words(ballot.reason), MAX_REASON),
            }


def _verb(ballot: Ballot) -> str:
    if ballot.via == BY_EDIT:
        return "edited"
    return "corrected and approved" if ballot.arguments else _VERBS[ballot.choice]
