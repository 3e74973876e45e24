"""Finds the studies of an agent, and the nodes that it must not see while they are open."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from types import MappingProxyType

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.code.display.hidden import HiddenCode
from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.studies.experiments import barred
from hexdag_lab.core.machine.studies.withheld import Withheld, holdout_only
from hexdag_lab.core.studies.terms import StudyTerms, is_study, parent_of
from hexdag_lab.lab import Lab, Run
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.run_index import GOING_ON, RunRow, run_rows
from hexdag_lab.lab.study.study import Study


def open_studies(lab: Lab, agent: str) -> list[Study]:
    """Return the open studies in which an agent may work."""
    return [one for one in _unfinished(lab) if one.open and barred(one.feed.state, agent) is None]


def study_for(lab: Lab, agent: str, *, run: str = "", study: str = "") -> Study:
    """Return the study that an agent means: the one that it names, its open one, or else its latest.

    Raises:
        Refused: If there is none, if several are open, or if the opening still waits for its vote.
    """
    if is_study(named := study or run):
        found = [one for one in lab.open_run(parent_of(named)).studies if one.id == named]
        if found and found[0].state is not None and (refused := barred(found[0].feed.state, agent)):
            raise refused
    elif named:
        found = [one for one in lab.open_run(named).studies if _admits(one, agent)]
    else:
        found = open_studies(lab, agent) or _latest(lab, agent)
    if not found:
        text = f"there is no study {named!r}" if is_study(named) else f"no study names {agent}"
        fix = f'ask the owner to open one: improve("OBJECTIVE", may_change=[…], agents=["{agent}"]) of the run'
        raise Refused(text, rule="no-study", fix=f"{fix}; without one, `propose_code` proposes a change")
    if len(live := [one for one in found if one.open]) > 1:
        text = f"{agent} works in the studies {listed([one.id for one in live])}"
        raise Refused(text, rule="no-study", fix="pass one of them as study=")
    chosen = (live or found)[-1]
    if chosen.state is None:
        fix = f"call `outcome` with proposal={chosen.opening.id!r}, and then this tool again"
        raise Refused(f"study {chosen.id} waits for its vote", rule="study-unopened", fix=fix)
    return chosen


def hidden_nodes(lab: Lab, agent: str, run: Run) -> frozenset[str]:
    """Return the nodes of a run whose results would show an agent the holdout of one of its unfinished studies."""
    hidden = set[str]()
    for terms, dag in _guarded(lab, agent, run):
        own = holdout_only(dag, terms.objective, terms.holdout_node)
        hidden |= _in_run(own | dag.below(*own), terms, dag, run)
    return frozenset(hidden | run.dag.below(*hidden.intersection(run.dag)))


def hidden_code(
    lab: Lab, agent: str, run: Run, offered: Mapping[GlobalName, Definition] = MappingProxyType({})
) -> HiddenCode:
    """Return the code and the parameters of those holdouts. `offered`: the owner's further names."""
    hidden = HiddenCode()
    for terms, dag in _guarded(lab, agent, run):
        inputs = lab.open_run(parent_of(terms.id)).state.inputs
        nodes, names = Withheld(dag, terms.may_change, terms.objective, terms.holdout_node, offered, inputs).hidden
        hidden = hidden.union(HiddenCode(_in_run(nodes, terms, dag, run), names))
    return hidden


def _guarded(lab: Lab, agent: str, run: Run) -> Iterator[tuple[StudyTerms, Dag]]:
    """Yield the terms of an agent's unfinished studies with a holdout: with the baseline, and the current graph."""
    for study in dict.fromkeys([*run.studies, *_unfinished(lab)]):
        terms = study.terms
        if agent not in terms.agents or not terms.holdout or (study.state is not None and not study.open):
            continue
        home = lab.open_run(parent_of(study.id))
        baseline, now = home.versions[terms.version - 1].dag, home.dag
        yield terms, baseline
        if now != baseline and all(name in now for name in (terms.objective, terms.holdout_node)):
            yield replace(terms, may_change=tuple(name for name in terms.may_change if name in now)), now


def _in_run(nodes: frozenset[str], terms: StudyTerms, dag: Dag, run: Run) -> frozenset[str]:
    """Some nodes of a study's graph in a run. In other runs, such as forks, those with the same name and code."""
    if parent_of(terms.id) == run.id:
        return nodes
    theirs = run.dag.nodes
    return frozenset(name for name in nodes if name in theirs and theirs[name].code.name == dag.nodes[name].code.name)


def _admits(study: Study, agent: str) -> bool:
    return agent in study.terms.agents if study.state is None else barred(study.feed.state, agent) is None


def _rows(lab: Lab) -> list[RunRow]:
    return connection_of(lab).in_store(lambda store: run_rows(store, None, studies=True))


def _unfinished(lab: Lab) -> Iterator[Study]:
    for run in dict.fromkeys(parent_of(row.id) for row in _rows(lab) if is_study(row.id) and row.status in GOING_ON):
        yield from lab.open_run(run).studies


def _latest(lab: Lab, agent: str) -> list[Study]:
    """The studies of the latest run that has one for this agent. A study that waits for its vote has no row yet."""
    rows = sorted(_rows(lab), key=lambda row: (bool(row.open), row.started), reverse=True)
    for run in dict.fromkeys(parent_of(row.id) for row in rows if is_study(row.id) or row.open):
        if found := [one for one in lab.open_run(run).studies if _admits(one, agent)]:
            return found
    return []
