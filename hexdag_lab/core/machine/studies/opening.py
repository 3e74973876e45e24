"""A study as its run sees it: the checks of its opening, what has changed since, and the results that it hands over."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.cells import CELLS, Prompts
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.regions import changed_regions
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.pruning import has_pruned_inputs
from hexdag_lab.core.machine.explain.outdated import why_outdated
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.inheritance import actions_to_inherit
from hexdag_lab.core.proposals.proposal import Check, Proposal, ProposalState
from hexdag_lab.core.runs.reuse import Made
from hexdag_lab.core.runs.run import NodeRecord, NodeState, Outcome
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.studies.plan_parts import ModelFacts
from hexdag_lab.core.studies.terms import Basis, StudyExtension, StudyTerms, is_study, parent_of

from .planners import planners_of
from .progress import NEVER, key_of
from .scope import chain, needed, unfit_graph
from .seed_advice import is_about_seed_of, settles_seed

DATA_PRUNED = "the data of this study were pruned"
START_ANEW = "start a new one with `hexdag-lab improve FILE --again` (again=True)"


def openings(state: RunState) -> dict[str, Proposal]:
    """Return the latest opening of each study of a run, by the study's id."""
    found = sorted((p for p in state.proposals.values() if p.opens is not None), key=lambda p: (_opened(p), p.at))
    latest = {p.opens.id: p for p in found if p.opens is not None}
    return dict(sorted(latest.items(), key=lambda item: (len(item[0]), item[0])))


def prompts_of(state: RunState, proposal: Proposal | None = None) -> Prompts:
    """Return the numbers that the owner saw beside the cells when a proposal's study began, or else the latest."""
    if proposal is not None and proposal.fix is not None:
        return proposal.fix.prompts
    if proposal is not None and proposal.evidence is not None:
        return terms_of(state, proposal.evidence.study).prompts
    studies = [opening.opens for opening in openings(state).values() if opening.opens]
    return studies[-1].prompts if studies else ()


def opened(state: RunState) -> list[str]:
    """Return the ids of the studies whose opening was approved."""
    return [id_ for id_, proposal in openings(state).items() if _opened(proposal)]


def _opened(proposal: Proposal) -> bool:
    return proposal.state is ProposalState.APPLIED


def basis_of(state: RunState, objective: str, may_change: tuple[str, ...], holdout: str) -> dict[str, Basis]:
    """Return the nodes that a study would depend on, as they are now."""
    judges = (objective, holdout) if holdout else (objective,)
    later = chain(state.dag, may_change, *judges) - chain(state.dag, may_change, objective)
    found = {}
    for name in sorted(needed(state.dag, may_change, *judges)):
        rec, spec = state.nodes[name], state.dag.nodes[name].digest.hex()
        sha256 = rec.result.sha256 if rec.result is not None else ""
        found[name] = Basis(spec, attempt=NEVER) if name in later else Basis(spec, sha256, (rec.fence, rec.version))
    return found


def unready(state: RunState, basis: Mapping[str, Basis]) -> Check | None:
    """Return why the results of a run are no baseline; None if they are current and successful."""
    for name in sorted((name for name in basis if basis[name].attempt != NEVER), key=state.dag.level):
        rec = state.nodes[name]
        if not rec.passed:
            fix = f"fix it first: {rec.why}" if rec.failure is not None else "wait for it: run.wait()"
            return Check("baseline", False, f"a study needs a baseline, and {name} is {rec.state}", name, fix)
        if why := why_outdated(state, name, {}):
            text = f"a study needs a current baseline, and {name} is outdated ({why})"
            return Check("baseline", False, text, name, "run.run_stale(), and wait for it")
    return None


def opening_checks(state: RunState, terms: StudyTerms) -> tuple[Check, ...]:
    """The facts that speak for or against opening a study now."""
    again = "open it again with run.improve(…)"
    if (flaw := unfit_graph(state.dag, terms.objective, terms.may_change, terms.holdout_node)) is not None:
        return (Check("study", False, flaw.message, fix=flaw.fix),)
    if not 0 < terms.version <= state.version:
        return (Check("baseline", False, f"there is no version {terms.version}", fix=again),)
    if not is_study(terms.id) or parent_of(terms.id) != state.run:
        return (Check("study", False, f"{terms.id} cannot be the id of a study of {state.run}", fix=again),)
    if terms.id in opened(state):
        return (Check("study", False, f"study {terms.id} already exists", fix=again),)
    now = basis_of(state, terms.objective, terms.may_change, terms.holdout_node)
    why = next(_changes(state, terms, everything=True), "")
    if why or now.keys() != terms.basis.keys():
        return (Check("baseline", False, f"the baseline has changed: {why or 'its edges changed'}", fix=again),)
    return (unready(state, now) or Check("baseline", True, f"v{state.version} is a current, successful baseline"),)


def _changes(state: RunState, terms: StudyTerms, *, everything: bool) -> Iterator[str]:
    """How a run's graph and results differ from a study's basis. Without `everything`, only the results that
    experiments take from the run count."""
    dag, nodes, old = state.dag, state.nodes, state.versions[terms.version - 1].dag
    if state.inputs != state.versions[terms.version - 1].inputs:
        yield "the run's inputs were changed"
    rerun = frozenset[str]() if everything else old.below(*terms.may_change) | {*terms.may_change}
    for name, basis in terms.basis.items():
        if name not in dag:
            yield f"{name} was removed"
        elif dag.nodes[name].digest.hex() != basis.spec or dag.wires(name) != old.wires(name):
            yield f"{name} was changed"
    for name, basis in terms.basis.items():
        if name in dag and name not in rerun and basis.attempt != NEVER and not _is_same(nodes[name], basis):
            yield f"{name} has another result"


def _is_same(rec: NodeRecord, basis: Basis) -> bool:
    if rec.result is None or not rec.result.sha256 or not basis.sha256:  # only workers had it, or it was skipped
        return rec.passed and (rec.fence, rec.version) == basis.attempt
    return rec.result.sha256 == basis.sha256


def terms_of(state: RunState, study: str) -> StudyTerms:
    """Return the terms of one of a run's studies."""
    terms = openings(state)[study].opens
    assert terms is not None
    return terms


def study_terms_in(state: RunState, proposal: Proposal) -> StudyTerms | None:
    """Return the terms under which a proposal lets code run: those of the study that it opens or extends."""
    extension = proposal.extends
    if extension is None or extension.study not in opened(state):
        return proposal.opens
    terms = extended_terms(state, extension.study)
    return terms if proposal.state is ProposalState.APPLIED else extension.added_to(terms)


def extensions_of(state: RunState, study: str) -> list[Proposal]:
    """Return the proposals that ask to extend one of a run's studies, the latest last."""
    asking = (p for p in state.proposals.values() if p.extends is not None and p.extends.study == study)
    return sorted(asking, key=lambda p: (p.decided_at or p.at, p.id))


def extended_terms(state: RunState, study: str) -> StudyTerms:
    """Return the terms of one of a run's studies, with all extensions that were applied."""
    terms = terms_of(state, study)
    for proposal in extensions_of(state, study):
        if proposal.extends is not None and proposal.state is ProposalState.APPLIED:
            terms = proposal.extends.added_to(terms)
    return terms


def extension_checks(state: RunState, extension: StudyExtension) -> tuple[Check, ...]:
    """The facts that speak for or against extending a study now."""
    study = extension.study
    if study not in opened(state):
        return (Check("study", False, f"study {study} has not started", fix="wait for the vote on its terms"),)
    if has_pruned_inputs(state):
        return (Check("study", False, DATA_PRUNED, fix=START_ANEW),)
    if not (0 <= extension.experiments < 10**9 and 0 <= extension.seconds < 1e9 and extension.cost >= 0):
        return (Check("study", False, "an extension adds to the limits", fix="give numbers of 0 or more"),)
    terms = terms_of(state, study)
    if why := next(_changes(state, terms, everything=False), ""):
        return (_left_baseline(state, terms, why),)
    return (Check("baseline", True, f"the run still has the baseline of study {study}"),)


def _left_baseline(state: RunState, terms: StudyTerms, why: str) -> Check:
    """Return why a study cannot be extended. The owner of a file knows neither its run nor its nodes."""
    text = f"the run has left the study's baseline: {why}"
    if terms.plan is None:
        return Check("baseline", False, text, fix="open another study with run.improve(…) or `hexdag-lab improve`")
    if state.dag.digest != state.versions[terms.version - 1].dag.digest:
        text = "this study cannot go on, because a change was approved since it began"
    return Check("baseline", False, text, fix=START_ANEW)


def evidence_now(state: RunState, proposal: Proposal) -> Evidence | None:
    """Return a proposal's evidence, marked if the run has left the study's inputs before the proposal was applied."""
    if proposal.evidence is None:
        return None
    terms = terms_of(state, proposal.evidence.study)
    if proposal.version is not None and proposal.version <= state.version:  # its version is the next event
        last = state.versions[proposal.version - 2]
        state = state._replace(dag=last.dag, nodes=last.nodes, inputs=last.inputs)
    why = next(_changes(state, terms, everything=False), "")
    why = why or next(filter(None, (why_outdated(state, name, {}) for name in terms.basis)), "")
    evidence = proposal.evidence
    if terms.plan is not None and not evidence.found:  # up to release 0.4, evidence left out the notes of its plan
        notes = (finding for finding in terms.plan.findings if not finding.weakens_evidence)
        evidence = replace(evidence, found=(*evidence.recorded_findings, *notes))
    if terms.plan is not None:
        evidence = _without_settled_seed(state, proposal, evidence, terms.plan.model)
    return replace(evidence, outdated=f"since the study was opened, {why}") if why else evidence


def _without_settled_seed(state: RunState, proposal: Proposal, evidence: Evidence, model: ModelFacts) -> Evidence:
    """Drops the plan's findings about the seed, which are about the unchanged file, if the change has set one."""
    # The change may have followed their advice.
    others = tuple(finding for finding in evidence.found if not is_about_seed_of(finding, model))
    new = proposal.changeset.new_specs.get(CELLS)
    if len(others) == len(evidence.found) or new is None:
        return evidence
    old = state.versions[proposal.base - 1].dag.nodes.get(CELLS)
    return replace(evidence, found=others) if settles_seed(model, changed_regions(old, new)) else evidence


def open_study(step: Step, proposal: Proposal, terms: StudyTerms) -> None:
    """Start the run that journals a study, with the baseline's results. The checks of its opening hold."""
    state, done, known = step.state, dict[str, ValueRef](), dict[str, Outcome]()
    version = state.versions[terms.version - 1]
    for name, basis in terms.basis.items():
        rec = state.nodes[name]
        result = None if basis.attempt == NEVER else basis.saved or rec.result
        known[name] = Outcome(rec.state, files=rec.files, preview=result and rec.preview)
        done |= {} if result is None else {name: result}
    judges = filter(None, (terms.objective, terms.holdout_node))
    run = ms.StartRun(
        at=step.at,
        run=terms.id,
        dag=version.dag,
        inputs=version.inputs,
        policy=state.policy,
        seats=tuple(state.seats.values()),
        owner=state.owner,
        by=proposal.by,
        done=FrozenDict(done),
        known=FrozenDict(known),
        models=state.ledger.models,
        dry_run=state.dry_run,
        inherited=actions_to_inherit(state, chain(version.dag, terms.may_change, *judges)),
    )
    step.act(ef.Send(terms.id, ms.StartStudy(step.at, run, terms, proposal.id, planners_of(state, terms))))


def extend_study(step: Step, proposal: Proposal) -> None:
    """Pass an applied extension on to its study."""
    extension, seats = proposal.extends, tuple(step.state.seats.values())
    assert extension is not None
    step.act(ef.Send(extension.study, ms.ExtendStudy(step.at, proposal.id, extension, seats)))


def tell_studies(step: Step, message: ms.Message) -> None:
    """Pass a message on to the studies of a run."""
    for study in opened(step.state):
        step.act(ef.Send(study, message))


def reuse_study_results(step: Step, proposal: Proposal) -> None:
    """A study's proposal is applied: sign and use the results that exactly this code made of exactly these inputs.

    A node that wrote files runs again, because the sandbox has discarded them."""
    if proposal.evidence is None:
        return
    terms, made = terms_of(step.state, proposal.evidence.study), {one.node: one for one in proposal.made}
    why = f"made by experiment {proposal.evidence.experiment} of study {terms.id}"
    dag = step.state.dag
    for name in sorted(made.keys() & dag.nodes.keys(), key=lambda name: (dag.level(name), name)):
        state, one = step.state, made[name]
        rec = state.nodes[name]
        if rec.state is not NodeState.READY or rec.submitted or one.result is None or _lacks_files(terms, one.wrote):
            continue
        results = {up: _digest(state, terms, up) for up in state.dag.dependencies(name) if not state.nodes[up].void}
        if key_of(state.dag.entries[name], results, state.inputs) == one.key:
            result = Made(terms.id, name, state.version, one.seconds, step.sign(one.result), one.preview)
            fields = {"node": name, "version": state.version, "files": one.files, "output": one.output}
            step.emit(ev.NodeReused, **fields, made=result, why=why)


def handover(state: RunState, proposal: Proposal) -> str:
    """Say which results an approval takes over from a study, and which nodes then run. Empty for other proposals, and
    for those that are decided."""
    if (found := _handover(state, proposal)) is None:
        return ""
    assert proposal.evidence is not None
    return terms_of(state, proposal.evidence.study).subject.describe_approval(*found)


def taken_over(state: RunState, proposal: Proposal) -> list[str]:
    """Return the nodes whose results the approval of an open proposal takes over from a study."""
    found = _handover(state, proposal)
    return [] if found is None else found[0]


def runs_after_approval(state: RunState, proposal: Proposal) -> bool:
    """Return whether a node may have to run if an open proposal is approved."""
    nodes = _handover(state, proposal)
    return nodes is None or bool(nodes[1])


def _handover(state: RunState, proposal: Proposal) -> tuple[list[str], list[str]] | None:
    """The nodes that get a study's results, and those that run."""
    if proposal.evidence is None or proposal.effect is None or proposal.terminal:
        return None
    rebased = proposal.changeset.rebase(state.dag)
    if isinstance(rebased, Conflict) or rebased.target is None:
        return None
    dag, effect, terms = rebased.target, proposal.effect, terms_of(state, proposal.evidence.study)
    affected = {*effect.start, *effect.restart, *effect.rerun} & dag.nodes.keys()
    made, taken, running = {one.node: one for one in proposal.made}, dict[str, str](), list[str]()
    for name in sorted(affected, key=lambda name: (dag.level(name), name)):
        ups, one = dag.dependencies(name), made.get(name)
        results = {up: taken[up] for up in ups if up in taken}
        results |= {up: _digest(state, terms, up) for up in ups if up not in affected and not state.nodes[up].void}
        is_whole = one is not None and one.result is not None and not _lacks_files(terms, one.wrote)
        if one and one.result and is_whole and key_of(dag.entries[name], results, state.inputs) == one.key:
            taken[name] = one.result.sha256
        else:
            running.append(name)
    return list(taken), running


def _lacks_files(terms: StudyTerms, wrote: tuple[str, ...]) -> bool:
    """What the cells of a notebook write is discarded outside the sandbox too, so running them again gains nothing."""
    return bool(wrote) and not terms.subject.holdout.is_managed


def _digest(state: RunState, terms: StudyTerms, name: str) -> str:
    """The digest of a result as the study knows it: that of its copy, if it had to make one."""
    rec, basis = state.nodes[name], terms.basis.get(name)
    if basis is not None and basis.saved is not None and _is_same(rec, basis):
        return basis.saved.sha256
    return "" if rec.result is None else rec.result.sha256
