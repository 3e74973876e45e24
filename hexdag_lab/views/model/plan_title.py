"""The title of a proposal for people, who know a task by its title and not by the name of its node."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from graphlib import CycleError, TopologicalSorter

from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import listed, natural, shortened
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import is_task, task_of
from hexdag_lab.core.machine.explain.title import title_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.proposals.subjects import MAX_NAMED, GraphChange

MAX_TITLE = 120  #: characters
MAX_TASK_TITLE = 60  #: characters


def shown_title(state: RunState, proposal: Proposal) -> str:
    """Return "Add “Find prices” and “Write report”" for a plan without a title, and else the proposal's own title.

    That one keeps the names of nodes, because programs and agents need those."""
    subject = proposal.subject
    change = proposal.changeset
    if proposal.title or proposal.evidence is not None or not isinstance(subject, GraphChange) or change.notes:
        return title_of(state, proposal)
    if not any(map(is_task, change.new_specs.values())):
        return title_of(state, proposal)
    base = state.versions[proposal.base - 1].dag
    names_by_verb = subject.nodes_by_verb
    specs = {name: base.nodes[name] for names in names_by_verb.values() for name in names if name in base}
    specs |= change.new_specs
    titles = {verb: _titles(_in_order(names, change), specs) for verb, names in names_by_verb.items()}
    for most in range(MAX_NAMED, 0, -1):
        text = "; ".join(f"{verb} {listed(each, most=most)}" for verb, each in titles.items())
        if len(text) <= MAX_TITLE:
            break
    return text[:1].upper() + text[1:]


def _in_order(names: Sequence[str], change: Changeset) -> list[str]:
    """Return nodes in the order in which they would run."""
    upstreams: dict[str, list[str]] = {name: [] for name in sorted(names, key=natural)}
    for (up, down), edge in change.edges.items():
        if edge.new and up in upstreams and down in upstreams:
            upstreams[down].append(up)
    sorter = TopologicalSorter[str](dict.fromkeys(upstreams, ()))
    for name, ups in upstreams.items():
        sorter.add(name, *ups)
    try:
        return list(sorter.static_order())
    except CycleError:  # a plan that fails its checks has a card too
        return list(upstreams)


def _titles(names: Sequence[str], specs: Mapping[str, NodeSpec]) -> list[str]:
    titles = []
    for name in names:
        task = task_of(specs[name]) if name in specs else None
        titles.append(name if task is None else f"“{shortened(masked_words(task.shown_title), MAX_TASK_TITLE)}”")
    return titles
