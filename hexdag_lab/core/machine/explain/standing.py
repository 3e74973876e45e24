"""Where a proposal stands, in words: what it waits for, what has happened since it was made, and its revisions."""

from __future__ import annotations

from hexdag_lab.core.base.safe_text import clean
from hexdag_lab.core.base.wording import (
    first_few,
    listed,
    natural,
    span,
)
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.machine.proposals.apply_proposal import keeps_ballots, still_awaited_nodes
from hexdag_lab.core.machine.proposals.impact import discards_unforeseen_work
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.unmarked_tools import describe_unmarked
from hexdag_lab.core.machine.studies.opening import extensions_of, terms_of
from hexdag_lab.core.machine.studies.requests import how_to_propose
from hexdag_lab.core.proposals.proposal import Effect, Proposal, ProposalState
from hexdag_lab.core.runs.plan import Plan, plan
from hexdag_lab.core.runs.run import is_set_by_hand

from .answers import answer_notes
from .conversation import Remark, previous, requests_in, rivals, thread, why_only_one
from .listeners import listening_notes
from .needed import describe_weightless_owner, needed_for
from .outcome import outcome_notes
from .work import records_in

LONGEST_REASON = 300  #: characters of a proposal's reason on a card
MOST_RIVALS, MOST_REMARKS = 5, 8  #: on a card; the full text has all remarks


def standing(state: RunState, proposal: Proposal, viewer: str = "") -> tuple[str, ...]:
    """Notes on a proposal's progress: a repeated vote, what it waits for, how newer versions affect it, and which
    changes voters request."""
    requests = map(_request, requests_in(state, proposal, viewer))
    notes = [*progress_notes(state, proposal, viewer), *answer_notes(state, proposal, viewer)]
    return (*notes, *requests, *revision_notes(state, proposal, viewer))


def progress_notes(state: RunState, proposal: Proposal, viewer: str = "") -> list[str]:
    """The part of `standing` that does not depend on the ballots that a viewer may see."""
    notes = []
    if state.is_suspended(proposal):
        edits = [id_ for id_ in proposal.edited_by if id_ in state.open]
        notes.append(f"suspended until its edit {first_few(edits, 3)} is decided")
    if proposal.edits:
        notes.append(f"an edit of {proposal.edits}, which is superseded if this is applied")
        notes += [f"the edit {edit}"] if (edit := edit_in_words(state, proposal)) else []
    if proposal.state is ProposalState.OPEN and proposal.why:
        notes.append(f"needs a new vote, earlier ballots no longer count: {clean(proposal.why, 200)}")
    if held := still_awaited_nodes(state, proposal):
        notes.append(f"approved, waits for {first_few(held, 3)}")
    elif proposal.apply_from != "now" and not proposal.terminal:
        notes.append(f"to be applied {_FROM.get(proposal.apply_from, proposal.apply_from.replace(':', ' '))}")
    if revalidated := _revalidated(state, proposal):
        notes.append(revalidated)
    if proposal.in_reply_to and any(turn.agent == proposal.by for turn in state.discussion.turns):
        number = revision_number(state, proposal)  # as the discussion calls them
        notes.append(f"revision {number}, replaces revision {number - 1}")
    elif proposal.in_reply_to:
        notes.append(f"replaces {clean(proposal.in_reply_to, 80)}")
    if proposal.renews and proposal.id in state.proposals:
        notes.append(f"renews {proposal.renews}, which had expired")
    if viewer in ("", state.owner):  # only the owner can follow its advice
        notes += filter(None, [describe_weightless_owner(state, proposal)])
    notes += outcome_notes(state, proposal)
    notes += listening_notes(state, proposal)
    notes += _unmarked(state, proposal)
    notes += _dropped(state, proposal)
    if proposal.effect is not None and proposal.effect.not_undone and state.queue is None:
        notes.append(proposal.effect.warning)
    notes += _tried(state, proposal)
    return notes


def edit_in_words(state: RunState, edit: Proposal) -> str:
    """Return how a person's edit differs from its original: "leaves out mail, and changes values of fit"."""
    base = state.versions[edit.base - 1].dag
    left_out, changed = [], []
    for name, wanted in state.proposals[edit.edits].changeset.nodes.items():
        own = edit.changeset.nodes.get(name)
        if own is None and base.nodes.get(name) != wanted.new:  # else a later version had it already
            left_out.append(name)
        elif own and own.new and wanted.new and own.new.data != wanted.new.data:
            changed.append(name)
    verbs = (("leaves out", left_out), ("changes values of", changed))
    return ", and ".join(f"{verb} {listed(sorted(names, key=natural), most=5)}" for verb, names in verbs if names)


def revision_number(state: RunState, proposal: Proposal) -> int:
    """1 for a proposal that replaces none, 2 for the one that replaces it, and so on."""
    number = 1
    while proposal.in_reply_to in state.proposals:
        proposal = state.proposals[proposal.in_reply_to]
        number += 1
    return number


def review_so_far(state: RunState, proposal: Proposal, viewer: str) -> list[str]:
    """The earlier revisions of a study's proposal, all requests for changes, and what has come of them."""
    requests = map(_request, requests_in(state, proposal, viewer))
    return [*thread_lines(state, proposal, viewer), *requests, *revision_notes(state, proposal, viewer)]


def revision_notes(state: RunState, proposal: Proposal, viewer: str = "") -> list[str]:
    """Notes on a study's open proposal: whether it is worse than the one before, and the answer to its requests."""
    evidence, earlier = proposal.evidence, previous(state, proposal)
    if evidence is None or proposal.terminal:
        return []
    notes = []
    if earlier is not None and earlier.evidence is not None and (loss := evidence.loss_against(earlier.evidence)):
        if denied := [name for name in earlier.evidence.new_columns if name in evidence.denied_columns]:
            notes.append(f"without {listed(denied)}, it scores worse than {earlier.id}: {loss}")
        else:
            way_back = how_to_propose(terms_of(state, evidence.study), earlier.evidence.experiment)
            notes.append(f"scores worse than {earlier.id}: {loss}; {way_back} proposes that one again")
    notes += _more_time(state, proposal, evidence.study, viewer)
    if proposal.answer:
        notes.append(proposal.answer)
    elif requests_in(state, proposal, viewer):
        notes.append(f"study {evidence.study} reopens once a process leads the run: hexdag-lab attach {state.run}")
    return [clean(note, 500) for note in notes]


def _more_time(state: RunState, proposal: Proposal, study: str, viewer: str) -> list[str]:
    """Say what has become of the last wish for more time since a study made its proposal."""
    later = [extension for extension in extensions_of(state, study) if extension.at > proposal.at]
    if not later:
        return []
    extension = later[-1]
    if extension.state is ProposalState.APPLIED:
        return [f"{extension.by} gave the search more time; if it finds something better, that replaces this proposal"]
    if voters := needed_for(state, extension, viewer).words(viewer):
        return [f"{extension.by} asks to give the search more time; that waits for {voters} as {extension.id}"]
    return []


def rival_notes(state: RunState, proposal: Proposal) -> list[str]:
    found = rivals(state, proposal, MOST_RIVALS + 1)
    notes = [
        f"competes with {rival.proposal} (by {clean(rival.by, 40)}): "
        + why_only_one(state, proposal, state.proposals[rival.proposal])
        for rival in found[:MOST_RIVALS]
    ]
    return [clean(note, 300) for note in notes] + ["competes with further proposals"] * (len(found) > len(notes))


def _request(request: Remark) -> str:
    where = clean(f"on {', '.join(request.nodes[:5])}", 200) if request.nodes else ""
    head = f"{clean(request.by, 40)} requests changes {where}".rstrip()
    return f"{head}: {clean(request.text, LONGEST_REASON) or 'no reason given'}"


def earlier_remarks(state: RunState, proposal: Proposal, viewer: str) -> tuple[Remark, ...]:
    """The thread before this revision."""
    old = previous(state, proposal)
    return () if old is None else thread(state, old, viewer)


def thread_lines(state: RunState, proposal: Proposal, viewer: str) -> tuple[str, ...]:
    """The latest revisions and requests for changes that led to a proposal, one line each."""
    remarks = earlier_remarks(state, proposal, viewer)
    lines = [
        _request(one)
        if one.kind == "request"
        else f"{clean(one.by, 40)} proposed {clean(one.proposal, 80)}: "
        + (clean(one.text, LONGEST_REASON) or "no reason given")
        for one in remarks[-MOST_REMARKS:]
    ]
    return (f"… {len(remarks) - len(lines)} earlier", *lines) if len(remarks) > len(lines) else tuple(lines)


def _unmarked(state: RunState, proposal: Proposal) -> list[str]:
    """The unmarked tools of the nodes that its approval or its trial would run."""
    if proposal.effect is None or proposal.terminal or state.queue is not None:
        return []
    again = {*proposal.effect.rerun, *proposal.effect.restart, *proposal.changeset.changed}
    return [clean(text, 500) for name in sorted(again) if (text := describe_unmarked(state.steps, name))]


def _dropped(state: RunState, proposal: Proposal) -> list[str]:
    """The results that people have set and that it drops."""
    if proposal.effect is None:
        return []
    nodes = state.nodes if proposal.version is None else records_in(state, proposal.version - 1)
    again = {*proposal.effect.rerun, *proposal.changeset.results, *proposal.changeset.removed}
    return [
        f"drops the value that {clean(rec.set_by, 40)} has set for {name}"
        for name in sorted(again)
        if (rec := nodes.get(name)) is not None and is_set_by_hand(rec)
    ]


def _tried(state: RunState, proposal: Proposal) -> list[str]:
    """The state of the nodes in its trial."""
    trial = state.trials.get(proposal.id)
    if trial is None or proposal.is_answer:  # an answer comes with its result, which is only stored as a trial
        return []
    if trial.is_outdated:
        return [f"tried by {clean(trial.by, 40)} before it changed, so those results are not used"]
    words = {"SUCCEEDED": "worked", "FAILED": "failed"}
    return [
        f"tried by {clean(trial.by, 40)}: {name} {words.get(tried.state.value, tried.state.value.lower())}"
        + (f" in {span(tried.seconds, digits=2)}" if tried.seconds else "")
        + (" on a sample" if tried.sampled else "")
        + (" with a dry run, so it runs again if approved" if tried.used_dry_run else "")
        + (f": {clean(tried.why, 200)}" if tried.why else "")
        for name, tried in trial.nodes.items()
    ]


_FROM = {"wave": "after the wave that is running when it is approved"}


def _revalidated(state: RunState, proposal: Proposal) -> str:
    """How versions that were made after its checks affect a proposal."""
    if not proposal.changes_graph or proposal.effect is None:
        return ""
    if proposal.version is not None:
        head = proposal.version - 1
        return f"revalidated at v{head}: {_SAME}" if 0 < proposal.checked < head and state.queue is None else ""
    if proposal.terminal or not proposal.checked:
        return ""
    rebased = proposal.changeset.rebase(state.dag)
    if isinstance(rebased, Conflict):
        return f"conflicts with v{state.version}: {rebased}"
    if rebased.empty:
        return f"already applied in v{state.version}"
    if rebased.digest != proposal.changeset.digest:
        if keeps_ballots(state, rebased, proposal.changeset):
            return f"v{state.version} has a part of it already, which does not run twice"
        return f"partly applied in v{state.version} already; if approved, the rest needs a new vote"
    if state.queue is not None:  # it has no work to lose
        return ""
    assert rebased.target is not None
    made = plan(state.dag, rebased.target, rebased, state.nodes.get, state.cleanups)
    if made.refusals:
        return f"would be rejected now: {made.refusals[0].message}"
    if discards_unforeseen_work(state, proposal, made.losses):
        return "would now discard more work than it says here; if approved, it needs a new vote"
    if since := _begun_since(proposal, made):
        return f"would now also discard the work of {first_few(since, 4)}"
    if state.version == proposal.checked or proposal.is_answer:  # other answers pass all the time
        return ""
    return f"revalidated at v{state.version}: {_SAME}"


def present_plan(state: RunState, proposal: Proposal) -> Plan | Effect | None:
    """Return the work that a proposal would repeat and lose if it were applied now; its effect may be older."""
    if proposal.effect is None or proposal.terminal or not proposal.changes_graph or proposal.evidence is not None:
        return proposal.effect
    rebased = proposal.changeset.rebase(state.dag)
    if isinstance(rebased, Conflict) or rebased.target is None:
        return proposal.effect
    change_plan = plan(state.dag, rebased.target, rebased, state.nodes.get, state.cleanups)
    return proposal.effect if change_plan.refusals else change_plan


def _begun_since(proposal: Proposal, made: Plan) -> list[str]:
    """The nodes whose work a proposal discards by now, although its effect does not say so."""
    assert proposal.effect is not None
    named = {name for name, _ in proposal.effect.losses}
    if proposal.evidence is not None:  # to replace results is the purpose of a study
        named.update(proposal.effect.verbs())
    return sorted((name for name, _ in made.losses if name not in named), key=natural)


_SAME = "the same change, no further work lost"
