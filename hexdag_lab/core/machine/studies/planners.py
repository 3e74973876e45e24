"""What a study needs to run a planner: a node that reads the graph, or proposes changes, while it runs.

The graph of a study does not change. So such a node gets the graph that it saw in the run, and the decisions that it
got there.
"""

from __future__ import annotations

import re

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.source.text_nodes import full_source, is_text
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.formats.spec_data import spec_from_data, spec_to_data
from hexdag_lab.core.dag.node import TEXT_PARAMS, NodeSpec
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.attempt import content_of
from hexdag_lab.core.runs.planners import PlannerNode, Planners
from hexdag_lab.core.studies.terms import StudyTerms

from .withheld import holdout_only

_READS_GRAPH = re.compile(r"\.dag\b")


def planners_of(state: RunState, terms: StudyTerms) -> Planners | None:
    """Return the planners among the nodes of a study; None if there are none."""
    if terms.plan is not None:  # the nodes of a file's run are our own
        return None
    proposed: dict[str, list[Proposal]] = {}
    for proposal in state.proposals.values():
        proposed.setdefault(proposal.node or "", []).append(proposal)
    dag = state.versions[terms.version - 1].dag
    nodes = {
        name: PlannerNode(state.nodes[name].saw or terms.version, _decisions(proposed.get(name, [])))
        for name in terms.basis
        if name in proposed or _reads_graph(dag.nodes[name])
    }
    if not nodes:
        return None
    withheld = holdout_only(dag, terms.objective, terms.holdout_node)
    versions = sorted({planner.version for planner in nodes.values()})
    graphs = tuple(_without_code(state.versions[number - 1].dag, number, withheld) for number in versions)
    return Planners(FrozenDict(nodes), graphs)


def _reads_graph(spec: NodeSpec) -> bool:
    """Whether a node's text seems to read the graph, which leaves no record. Sending it to all would be slow."""
    source = full_source(spec)
    return source is not None and any(_READS_GRAPH.search(part.text) for part in source.definitions)


def _decisions(proposals: list[Proposal]) -> FrozenDict[str]:
    """The decisions on the changes that the graph has got, or had already, by each of their digests."""
    found: dict[str, str] = {}
    for proposal in sorted(proposals, key=lambda proposal: proposal.at):
        was_there = proposal.state is ProposalState.SUPERSEDED and not proposal.other
        if proposal.state is ProposalState.APPLIED or was_there:
            content = content_of(proposal.sent or proposal.first or proposal.changeset)
            found |= {digest.hex(): proposal.state.value for digest in (content, proposal.portable) if digest}
    return FrozenDict(found)


def _without_code(dag: Dag, version: int, withheld: frozenset[str]) -> Dag:
    """The graph as an experiment's planner may see it: without the code that the study withholds."""
    # An experiment may change the planner.
    entries = sorted(dag.entries.items())
    return Dag.from_entries([(_bare(entry.spec, name in withheld), entry.wires) for name, entry in entries], version)


def _bare(spec: NodeSpec, is_withheld: bool) -> NodeSpec:
    secret = spec.data.keys() if is_withheld else TEXT_PARAMS if is_text(spec) else ()
    params = {name: HIDDEN if name in secret else masked(name, value) for name, value in spec.data.items()}
    data = spec_to_data(spec if params == dict(spec.data) else spec.but(fn=None, code=spec.code, params=params))
    data.pop("blob", None)
    data["code"].pop("defaults", None)
    return spec_from_data(data)
