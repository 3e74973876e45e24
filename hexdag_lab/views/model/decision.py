"""A proposal as plain data for its card, which is the same in the dashboard, in a cell and in JupyterLab's side bar.

Times are in unix seconds, so that the card counts by itself. All texts are cleaned, and none is markup.
"""

from __future__ import annotations

import heapq
from collections.abc import Sequence
from dataclasses import replace
from fractions import Fraction
from typing import Any

from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.shown_tasks import shown_params
from hexdag_lab.core.machine.explain.answers import why_owner_decides
from hexdag_lab.core.machine.explain.cancelling import is_owners_cancel
from hexdag_lab.core.machine.explain.case_report import changes_queue
from hexdag_lab.core.machine.explain.conversation import rivals, thread, why_only_one
from hexdag_lab.core.machine.explain.dry_runs import marked
from hexdag_lab.core.machine.explain.influence import deciders_without_advisers, may_decide
from hexdag_lab.core.machine.explain.needed import as_seen_by, needed_for
from hexdag_lab.core.machine.explain.outline import CardOutline
from hexdag_lab.core.machine.explain.standing import MOST_RIVALS, edit_in_words, present_plan
from hexdag_lab.core.machine.explain.title import change_in_words
from hexdag_lab.core.machine.explain.vote_words import in_weights
from hexdag_lab.core.machine.model_calls.expected import calls_text, expected_calls, money_left
from hexdag_lab.core.machine.proposals.electorate import may_vote
from hexdag_lab.core.machine.proposals.lineage import is_revisable, task_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import taken_over, terms_of
from hexdag_lab.core.machine.studies.requests import cannot_read
from hexdag_lab.core.proposals.proposal import Effect, Estimate, Proposal, ProposalState
from hexdag_lab.core.studies.terms import StudyTerms
from hexdag_lab.core.votes.agent import Role

from . import card_model, tally, tool_calls, wording
from .answer_card import answer_facts
from .assumption_box import has_moves
from .change_summary import is_drawn_whole, summary, with_values
from .due_votes import awaited, is_due
from .evidence import evidence_data, fix_data, terms_data
from .letters import letter_of
from .plan_title import shown_title
from .review_data import CardData, FactData, LostWork, ParameterRow, ParameterTable, StepRemarkData

MAX_REMARK_LENGTH = 2000  #: characters; the card's full text has the rest
MAX_GOAL = 1000  #: characters
MOST_ROWS = 50  #: nodes in the table of parameters
MAX_DECIDED_CALLS = 5  #: approved calls of tools among the decided cards, and as many rejected and other ones
LONGEST_VALUE = 400  #: characters of a parameter in it
LONGEST_ROUTINE = 120  #: characters of a line of the diff, if the buttons are to stay in sight above it
ENDED_WITHOUT_VOTE = (ProposalState.WITHDRAWN, ProposalState.SUPERSEDED, ProposalState.CONFLICTED)


def decision(
    state: RunState, proposal: Proposal, now: float, viewer: str = "", *, with_texts: bool = False
) -> dict[str, Any]:
    """Everything that a voter needs, as `viewer` may see it: a `CardData`, to which screens add their fields.

    The API and `run.report` have these cards too, so the texts of changed rows come only `with_texts`."""
    proposal = tool_calls.shown_to(state, proposal, viewer)
    shown = card_model.card(state, proposal, now, viewer)
    risk, share = tally.risk(state, proposal), tally.share(state, proposal, viewer)
    votes, needed = proposal.tally(state.policy_for(proposal), now, viewer), needed_for(state, proposal, viewer)
    outline = CardOutline(state, proposal, viewer)
    evidence, terms = outline.evidence, outline.terms
    open_ = not proposal.terminal
    study = None if evidence is None else terms_of(state, evidence.study)
    is_editable = open_ and evidence is None and proposal.fix is None  # an edit would lose what was measured
    is_narrow = all(len(line) <= LONGEST_ROUTINE for line in shown["source"] or ())
    action = with_values(state, proposal) or (change_in_words(state, proposal) if proposal.title else "")
    progress = in_weights(state, proposal, shown["tally"], viewer)
    if needed.names:
        progress = card_model.progress(state, proposal, votes.opinion, viewer)
    elif proposal.state in ENDED_WITHOUT_VOTE:  # its tally would still name missing voters
        progress = ""
    data: CardData = {
        **shown,  # type: ignore[typeddict-item]  # mypy expects the optional keys here
        "run": state.run,
        "run_label": marked(state.run, state.dry_run),
        "letter": letter_of(state, proposal.id),
        "summary": summary(state, proposal),
        "is_drawn_whole": is_drawn_whole(state, proposal) and not outline.alerts,
        "remarks": _remarks_on_steps(state, proposal, viewer),
        "heading": heading(state, proposal),
        "action": wording.clean(action, 300),
        "relations": [wording.clean(text, 300) for text in _relations(state, proposal)],
        "is_suspended": state.is_suspended(proposal),
        "by": wording.clean(proposal.byline, 80),
        "at": proposal.at,
        "why": wording.clean(in_weights(state, proposal, proposal.why, viewer), 300) if proposal.terminal else "",
        "risk": risk.tier,
        "risk_why": risk.why,
        "evidence": None if evidence is None else evidence_data(evidence, with_texts=with_texts),
        "handover": outline.handover,
        "fix": None if proposal.fix is None else fix_data(proposal.fix),
        "file": wording.clean(_file_of(state, proposal, study), 80),
        "cannot_read": wording.clean(cannot_read(state, study), 80) if study else "",
        "terms": None if terms is None else terms_data(terms),
        "facts": facts(state, proposal) if open_ and proposal.fix is None else [],
        "lost": lost(state, proposal) if open_ and proposal.fix is None else None,
        "routine": tally.is_routine(state, proposal) and is_narrow,
        "renewable": False,
        "added": added(proposal) if is_editable else None,
        "ballots": [card_model.ballot_data(ballot, proposal, state.policy_for(proposal)) for ballot in votes.ballots],
        "advice": card_model.advice_data(proposal),
        "progress": progress,
        "waits": f"Waits for {awaited(state, proposal, viewer).words(viewer)}" if needed.names else "",
        "share": None if share is None else {"yes": share.yes, "no": share.no, "needed": share.needed},
        "vote": tally.vote_data(state, proposal, viewer),
        "is_own": bool(viewer) and viewer == proposal.by,
        "whole": card_model.whole(state, proposal, viewer),
        "seen": proposal.seen or "",
        "in_reply_to": wording.clean(proposal.in_reply_to, 80),
        "rivals": [wording.clean(rival.proposal, 80) for rival in rivals(state, proposal, MOST_RIVALS)],
        "may_vote": may_vote(state, proposal, viewer),
        "may_decide": may_decide(state, proposal, viewer),
        "is_due": is_due(state, proposal, viewer),
        "comes_first": is_owners_cancel(state, proposal.id),
        "barred": barred(state, viewer),
        "needs_you": viewer in needed.names,
        "has_voted": any(ballot.voter == viewer for ballot in votes.ballots),
        "needs": tuple(as_seen_by(needed.names, viewer)),
        "decided_at": proposal.decided_at,
        "decided_by": wording.clean(deciders_without_advisers(state, proposal), 40),
        "version": proposal.version,
        "runs": sorted(proposal.effect.verbs()) if open_ and proposal.effect else [],
        "tried": proposal.id in state.trials,
        "has_moves": has_moves(state, proposal),
        "editable": is_editable and proposal.changes_graph,
        "is_of_queue": state.queue is not None and proposal.call is None,
        "test": outline.test,
    }
    if proposal.call is None and task_of(state, proposal) is not None:
        data["goal"] = wording.clean(masked_words(state.discussion.goal), MAX_GOAL)
    if _gets_no_turn(state, proposal):
        data["no_revision"] = f"{data['by']} has no reply function, so the lab will not ask it for a revision."
    if outline.answer is not None:  # nothing is lost or run again, and the proposal's effect would say so
        data["answer"] = answer_facts(state, proposal, viewer)
        data["action"] = wording.clean(shown["effect"], 300)
        data["facts"], data["lost"], data["runs"] = [], None, []
        data["editable"] = data["routine"] = False
    if why_owner_decides(state, proposal, viewer):
        data["vote"] = data["share"] = None
    if proposal.call is not None:
        data["calls"] = tool_calls.calls_data(state, [proposal], viewer)
    return dict(data)


def calls_decision(state: RunState, proposals: Sequence[Proposal], now: float, viewer: str) -> dict[str, Any]:
    """One card for the waiting calls of a tool: that of the oldest, with a row for each."""
    return decision(state, proposals[0], now, viewer) | {"calls": tool_calls.calls_data(state, proposals, viewer)}


def _gets_no_turn(state: RunState, proposal: Proposal) -> bool:
    """Whether an agent has proposed a change that it cannot be asked to revise."""
    seat = state.seats.get(proposal.by)
    return seat is not None and not seat.human and seat.replies is None and is_revisable(proposal)


def _relations(state: RunState, proposal: Proposal) -> list[str]:
    """Return a sentence each for its original, its edits and its rivals, named by their letters."""
    if proposal.terminal:
        return []
    sentences = []
    if proposal.edits:
        origin = f"An edit of {letter_of(state, proposal.edits)}"
        sentences.append(": it ".join(filter(None, [origin, edit_in_words(state, proposal)])))
    if edits := [letter_of(state, id_) for id_ in proposal.edited_by if id_ in state.open]:
        sentences.append(f"Suspended until its edit {listed(edits)} is decided")
    others = [state.proposals[rival.proposal] for rival in rivals(state, proposal, MOST_RIVALS)]
    others = [other for other in others if other.id not in (proposal.edits, *proposal.edited_by)]
    if others:
        letters = listed([letter_of(state, other.id) for other in others])
        text = f"Competes with {letters}"
        if len(others) == 1:
            text += f" ({with_values(state, others[0]) or why_only_one(state, proposal, others[0])})"
        sentences.append(text)
    return sentences


def _remarks_on_steps(state: RunState, proposal: Proposal, viewer: str) -> list[StepRemarkData]:
    return [
        {
            "by": wording.clean(remark.by, 40),
            "text": wording.clean(remark.text, MAX_REMARK_LENGTH),
            "nodes": remark.nodes,
            "is_own": remark.by == viewer and remark.proposal == proposal.id,
        }
        for remark in thread(state, proposal, viewer)
        if remark.nodes
    ]


def _file_of(state: RunState, proposal: Proposal, study: StudyTerms | None) -> str:
    if proposal.fix is not None:
        return str(state.dag.nodes[CELLS].params["file"])
    return study.plan.file if study and study.plan else ""


def expired(state: RunState, renewal: Proposal, viewer: str = "") -> dict[str, Any]:
    """The card of an expired proposal that still fits.

    It shows the votes that it had got, and what its renewal would do to the run as it is now."""
    old = state.proposals[renewal.renews]
    ballots = [ballot for ballot in old.seen_by(viewer, state.policy_for(old)) if ballot.present]
    card = decision(state, replace(renewal, state=ProposalState.OPEN), renewal.at, viewer)
    return card | {
        "id": old.id,
        "at": old.at,
        "state": ProposalState.EXPIRED.value,
        "why": wording.clean(old.why, 300),
        "decided_at": old.decided_at,
        "ballots": [card_model.ballot_data(ballot, old, state.policy_for(old)) for ballot in ballots],
        "progress": "Votes from before it expired do not count again." if ballots else card["progress"],
        "deadline": None,
        "needs_you": False,
        "may_decide": False,
        "is_due": False,
        "waits": "",
        "vote": None,
        "is_own": False,
        "editable": False,
        "renewable": True,
    }


def barred(state: RunState, viewer: str) -> str:
    """Why a viewer cannot vote in a run, and what to do about it; empty if they can."""
    if (seat := state.seats.get(viewer)) is not None:
        if seat.role is Role.OBSERVER:
            return f"You cannot vote, because {wording.clean(viewer, 40)} is an observer of run {state.run}."
        return ""
    if not viewer:
        return wording.NOT_SIGNED_IN.format("vote")
    name = wording.clean(viewer, 40)
    fix = f"Its owner can add you with Request a review, or in a program with lab.add_agent(hx.HumanAgent({name!r}))."
    return f"You cannot vote, because {name} is not a member of run {state.run}. {fix}"


def heading(state: RunState, proposal: Proposal) -> str:
    """The title that its proposer gave, or else what would be done, with a verb and names: "Add fit_10 … fit_15"."""
    return wording.clean(shown_title(state, proposal), 120)


def facts(state: RunState, proposal: Proposal) -> list[FactData]:
    """Its cost, the delay of the run's end, and whether it can be undone. `tone`: "" or "warn"."""
    if changes_queue(state, proposal):
        return [
            {"label": "Applies to", "text": card_model.NEW_CASES, "tone": ""},
            {"label": "Can be undone", "text": f"yes, back to v{state.version}, for later cases", "tone": ""},
        ]
    effect = proposal.effect
    found = [_cost(state, effect), _calls(state, proposal)] if effect is not None else []
    if effect is not None and effect.estimate is not None and proposal.evidence is None:  # a study's nodes have run
        found.append(("The run ends", _ends(effect.estimate), ""))
    elif proposal.raises is not None:
        found.append(("The run may use", f"{proposal.increase} more", "warn"))
        found.append(("Needed because", card_model.refused_calls(state, proposal), ""))
    found.append(("Can be undone", _undone(state, proposal), ""))
    return [{"label": label, "text": text, "tone": tone} for label, text, tone in found if text]


def _ends(estimate: Estimate) -> str:
    if estimate.untimed:
        return f"not known: {card_model.untimed(estimate)}"
    later = card_model.later(estimate.later)
    if later == card_model.AS_BEFORE:
        return ""
    return later if estimate.known else f"{later} (a rough estimate)"


def _calls(state: RunState, proposal: Proposal) -> tuple[str, str, str]:
    expected = expected_calls(state, proposal)
    if expected is None:
        return "Calls of models", "", ""
    left = money_left(state)
    is_dear = left is not None and expected.cost > left
    return "Calls of models", calls_text(state, expected), "warn" * is_dear


def _cost(state: RunState, effect: Effect) -> tuple[str, str, str]:
    cost, limit = effect.cost, None if state.budget is None else state.budget.cost
    if not cost:
        return "Costs", "", ""
    if limit is None:
        return "Costs", f"{float(cost):g}", ""
    left = max(limit - state.paid_of_budget, Fraction(0))
    return "Costs", f"{float(cost):g} of the {float(left):g} left", "warn" * (cost * 2 > left)


def _undone(state: RunState, proposal: Proposal) -> str:
    """Say whether a proposal can be undone, and which effects would remain after going back."""
    if proposal.raises is not None:
        return "no: spent budget cannot be recovered"
    if proposal.effect is None or not proposal.changes_graph:
        return ""
    specs = {name: change.new for name, change in proposal.changeset.nodes.items() if change.new is not None}
    runs = {*proposal.effect.start, *proposal.effect.restart, *proposal.effect.rerun}
    declared = {name for name in runs if (spec := specs.get(name) or state.dag.nodes.get(name)) and spec.effects}
    outside = sorted(declared | runs.intersection(state.steps.actors))
    text = f"yes, back to v{state.version}"
    return text if not outside else f"{text}, but not what {', '.join(outside[:3])} changes outside"


def lost(state: RunState, proposal: Proposal) -> LostWork | None:
    """The work that it throws away: seconds of finished attempts, and since when others run, as theirs grow."""
    if state.queue is not None or (effect := present_plan(state, proposal)) is None:
        return None
    replaced = set(taken_over(state, proposal)) - {*effect.restart}  # a study has done their work
    losses = [(name, fence) for name, fence in effect.losses if name not in replaced]
    if not losses:
        return None
    seconds, since = 0.0, []
    for name, fence in losses:
        rec = state.nodes.get(name)
        if rec is None or rec.fence != fence:
            continue
        if rec.is_under_way:
            since.append(rec.began)
        else:
            seconds += rec.seconds
    return {"seconds": seconds, "since": since, "nodes": [name for name, _ in losses][:5]}


def added(proposal: Proposal) -> ParameterTable | None:
    """The changed nodes with their parameters, as Python literals, to be read and edited before a vote."""
    change = proposal.changeset
    signs = {"+": change.added, "~": change.changed, "−": change.removed}
    rows, given = list[ParameterRow](), list[dict[str, str]]()
    for sign, names in signs.items():
        for name in names:
            spec = change.nodes[name].new
            try:
                given.append({} if spec is None else {key: repr(value) for key, value in shown_params(spec).items()})
            except ValueError:  # an int with too many digits
                return None
            rows.append({"node": name, "sign": sign, "params": given[-1]})
    if not rows or any(len(text) > LONGEST_VALUE for params in given[:MOST_ROWS] for text in params.values()):
        return None  # such a change is shown as lines
    columns = sorted({key for params in given for key in params})
    return {"columns": columns, "rows": rows[:MOST_ROWS], "more": max(0, len(rows) - MOST_ROWS)}


def decided(state: RunState, most: int) -> list[Proposal]:
    """The latest decided proposals, the last one first."""
    ended = [p for p in state.proposals.values() if p.terminal and not p.replaced_by]
    ended = [p for p in ended if p.state is not ProposalState.SUPERSEDED or p.was_done]
    return latest_of(ended, most)


def latest_of(proposals: Sequence[Proposal], most: int) -> list[Proposal]:
    """Return `most` changes and a few calls. Thousands of approved calls push out no change and no rejection."""
    latest = heapq.nlargest(most, (p for p in proposals if p.call is None), key=_decided_at)
    calls = [p for p in proposals if p.call is not None]
    approved = [p for p in calls if p.state is ProposalState.APPLIED]
    rejected = [p for p in calls if p.state is ProposalState.REJECTED]
    others = [p for p in calls if p.state not in (ProposalState.APPLIED, ProposalState.REJECTED)]
    for group in (approved, rejected, others):
        latest += heapq.nlargest(MAX_DECIDED_CALLS, group, key=_decided_at)
    return sorted(latest, key=_decided_at, reverse=True)


def _decided_at(proposal: Proposal) -> float:
    return proposal.decided_at or proposal.at
