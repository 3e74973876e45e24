"""A proposal as a card: everything that voters need to decide, as plain text. Text by agents is cleaned here."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from fractions import Fraction
from typing import Any

from hexdag_lab.core.base.field_types import full_repr
from hexdag_lab.core.base.wording import (
    counted,
    dollars,
    duration,
    first_few,
    first_lines,
    listed,
    shortened,
)
from hexdag_lab.core.dag.cells import CELLS, has_regions
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.source.pieces import default_values
from hexdag_lab.core.dag.code.source.text_nodes import own_params
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.regions import changed_regions, files_of, regions_in
from hexdag_lab.core.dag.shown_tasks import shown_params
from hexdag_lab.core.machine.budget.limits import counts_dollars
from hexdag_lab.core.machine.explain.answers import describe_effect, why_owner_decides
from hexdag_lab.core.machine.explain.case_report import changes_queue
from hexdag_lab.core.machine.explain.checklist import advice_lines, adviser_name, describe_choice
from hexdag_lab.core.machine.explain.needed import needed_for
from hexdag_lab.core.machine.explain.outline import CardOutline
from hexdag_lab.core.machine.explain.standing import LONGEST_REASON, MOST_REMARKS, earlier_remarks
from hexdag_lab.core.machine.explain.standing import revision_notes as revision_notes
from hexdag_lab.core.machine.explain.standing import standing as standing
from hexdag_lab.core.machine.explain.title import change_in_words
from hexdag_lab.core.machine.explain.vote_words import weighted_vote
from hexdag_lab.core.machine.model_calls.expected import calls_text, expected_calls, money_left
from hexdag_lab.core.machine.proposals.answer_reviews import answer_in
from hexdag_lab.core.machine.queues.watches import worse_now
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import ENVELOPE, MEANING, Effect, Estimate, Proposal, ProposalState, covered
from hexdag_lab.core.votes.ballot import BY_EDIT, Ballot, Choice
from hexdag_lab.core.votes.policies.people import deadline_of, opinion_of, why_person
from hexdag_lab.core.votes.policies.weights import ORCHESTRATORS, voting_weight, with_owners_no
from hexdag_lab.core.votes.policy import Opinion, Policy, Verdict, progress_of

from . import wording
from .review_data import BallotData, Card, CheckData
from .shown_diff import review

MOST_CHANGES = 12  #: lines of changes on a card
LONGEST_VOTE = 120  #: characters of a ballot's reason on a card
AS_BEFORE = "as before"
NEW_CASES = "cases that have not begun"
#: short names of passed checks on a card; a failed check shows its whole message
PASSED = {
    "acyclic": "acyclic",
    "frozen": "no work discarded",
    "inputs": "parameters filled",
    "capability": "workers can run it",
    "budget": "within the budget",
}


def card(state: RunState, proposal: Proposal, now: float, viewer: str = "") -> Card:
    """A proposal with everything that voters need to decide. Sealed ballots are shown as `viewer` may see them."""
    tally = proposal.tally(state.policy_for(proposal), now, viewer)
    outline = CardOutline(state, proposal, viewer)
    effect, reviewed = proposal.effect, review(state, proposal)
    deadline, settles = _deadline(state, proposal)
    estimated = effect is not None and (proposal.evidence is None or effect.cost > 0)  # a study has done the work
    estimated &= proposal.fix is None  # its run computes nothing
    estimated &= state.queue is None  # a queue has no end, and its test has the prices
    estimated &= not proposal.is_answer  # its result is there already
    note = reviewed.objective  # the same as in the outline, but computed only once
    advice = [f"{wording.clean(str(line), LONGEST_REASON)} (advice)" for line in advice_lines(proposal)]
    return {
        **reviewed.diff.as_data(),
        "id": proposal.id,
        "title": title(state, proposal),
        "kind": proposal.kind,
        "state": proposal.state.value,
        "alerts": outline.alerts,
        "can_revert": proposal.version == state.version and worse_now(state) is not None and not state.finished,
        "reason": "" if proposal.is_answer else wording.clean(outline.reason, LONGEST_REASON),  # words are not cut
        "deadline": deadline,
        "settles": settles,
        "changes": ()
        if proposal.is_answer
        else changes(proposal.changeset, state.dag, compare=bool(state.discussion.turns)),
        "objective": {"text": note.text, "warns": note.warns} if note else None,
        "effect": "; ".join(filter(None, [_effect(state, proposal), refused_calls(state, proposal)])),
        "estimate": _estimate(state, proposal) if estimated else "",
        "outlook": _outlook(effect) if effect and estimated else "",
        "checks": _checks(state, proposal),
        "votes": (*advice, *(vote_text(ballot, proposal, state.policy_for(proposal)) for ballot in tally.ballots)),
        "tally": _tally(state, proposal, tally.opinion, viewer),
        "standing": outline.standing,
        "thread": outline.thread,
        "since": reviewed.since.lines,
        "steps_since": reviewed.since.as_data()["steps"],
    }


def countdown(shown: Card, now: float) -> str:
    """Return what happens at the deadline, and when: "refused automatically in 2 min". Empty without a deadline."""
    if shown["deadline"] is None:
        return ""
    return f"{shown['settles'] or 'decided automatically'} in {duration(shown['deadline'] - now)}"


def _checks(state: RunState, proposal: Proposal) -> list[CheckData]:
    passed = PASSED
    if proposal.effect and proposal.effect.losses:
        passed = PASSED | {"frozen": "discards only the work named here"}
    return [
        {"ok": check.ok, "text": passed.get(check.rule, check.message) if check.ok else str(check)[4:]}
        for check in proposal.checks
        if not check.ok or (state.queue is None and not proposal.is_answer)  # ticks would seem to be about its result
    ]


def _tally(state: RunState, proposal: Proposal, opinion: Opinion, viewer: str) -> str:
    """The state of a vote, with only those voters whose yes it waits for."""
    who = needed_for(state, proposal, viewer).words()
    if not who or proposal.sealed_to(viewer, state.policy_for(proposal)):
        return opinion.text or MEANING[proposal.state]
    return ", ".join(filter(None, (progress(state, proposal, opinion, viewer), f"needs {who}")))


def progress(state: RunState, proposal: Proposal, opinion: Opinion, viewer: str) -> str:
    """How far an open vote has come, without the missing voters: "0.8 of 3.2 say yes, passes at 2.14"."""
    if why_owner_decides(state, proposal, viewer):  # no majority can pass it any more
        return ""
    weighted = weighted_vote(state, proposal, viewer)
    if weighted is None or proposal.electorate is None:
        return progress_of(opinion)
    return ", ".join(filter(None, (weighted.standing, weighted.threshold, why_person(proposal.electorate))))


def title(state: RunState, proposal: Proposal) -> str:
    """Who proposes what: "Explorer: add fit_10 … fit_15"."""
    return f"{wording.clean(proposal.proposer, 40)}: {wording.clean(change_in_words(state, proposal), 120)}"


def waits_for_person(state: RunState, proposal: Proposal) -> bool:
    """Whether an open proposal needs the ballot of a person, rather than of an agent's function."""
    people = {name for name, seat in state.seats.items() if seat.human and seat.votes is None}
    return not proposal.terminal and bool(people & set(proposal.tally(state.policy_for(proposal), state.at).needs))


def changes(changeset: Changeset, dag: Dag, most: int = MOST_CHANGES, *, compare: bool = False) -> tuple[str, ...]:
    """A change line by line: "+ fit_10 (C=2.83, gamma=0.022) after board, split". `dag` is the graph it changes.

    With `compare`, a changed node has only what differs: "~ write (words 500 → 100)"."""
    lines = []
    upstreams: dict[str, list[str]] = {}
    for (up, down), edge in changeset.edges.items():
        if edge.new:
            upstreams.setdefault(down, []).append(up)
    for sign, names in (("+", changeset.added), ("-", changeset.removed), ("~", changeset.changed)):
        for name in names:
            spec = changeset.nodes[name].new or dag.nodes.get(name)
            if has_regions(spec):
                keys = changed_regions(dag.nodes.get(name), spec) or regions_in(spec)
                lines += [f"{sign} {path}" for path in files_of(spec.params["file"], keys)]
                continue
            params = ", ".join(f"{key}={_short(value)}" for key, value in shown_params(spec).items()) if spec else ""
            sources = dict(spec.inputs) if spec else {}
            params = ", ".join(filter(None, [*(f"{key} from {up}" for key, up in sources.items()), params]))
            if compare and spec and name in dag and dag.nodes[name].digest == changeset.nodes[name].old:
                params = ", ".join(_differences(dag.nodes[name], spec))
            after = ", ".join(sorted(set(upstreams.get(name, ())) - set(sources.values())))
            line = f"{sign} {name}"
            line += f" ({params})" if params and sign != "-" else ""
            line += f" for each item of {spec.each}" if spec and spec.each and sign != "-" else ""
            lines.append(line + (f" after {after}" if after and sign == "+" else ""))
    told = {*changeset.added, *changeset.removed}
    for sign, edges in (("+", changeset.edges_added), ("-", changeset.edges_removed)):
        lines += [
            f"{sign} {up} -> {down}" for up, down in edges if down not in told and not (sign == "-" and up in told)
        ]
    lines[:0] = [f"~ {name} in the catalog" for name in changeset.operations]
    if len(lines) > most:
        lines = first_lines(lines, most - 1)
    return tuple(
        wording.clean(line, 200) if line.startswith("…") else line[:2] + wording.clean(line[2:], 200) for line in lines
    )


def _differences(old: NodeSpec, new: NodeSpec) -> Iterator[str]:
    """The parameters that get another source or another value."""
    yield from (f"{key} from {up}" for key, up in new.inputs.items() if old.inputs.get(key) != up)
    for key in {**own_params(old), **own_params(new)}:
        if key not in old.data or key not in new.data or old.data[key] != new.data[key]:
            yield f"{key} {_value_of(old, key)} → {_value_of(new, key)}"


def _value_of(spec: NodeSpec, param: str) -> str:
    values = {**default_values(spec), **shown_params(spec)}
    return _short(masked(param, values[param])) if param in values else "not set"


def _short(value: Any) -> str:
    text = f"{value:.4g}" if isinstance(value, float) else full_repr(value)
    return shortened(text, 24)


def _effect(state: RunState, proposal: Proposal) -> str:
    """One line on what applying the proposal does to the run."""
    if changes_queue(state, proposal):
        return f"applies to {NEW_CASES}"
    if proposal.is_answer:
        return describe_effect(proposal)
    if proposal.new_rules is not None:
        return "applies at once, and the code stays as it is"
    effect = proposal.effect
    if effect is None:
        return f"the run may use {proposal.increase} more" if proposal.raises else ""
    if proposal.fix is not None:
        return "the code of the file changes"
    if proposal.evidence is None or effect.restart or effect.cancel:
        return effect_text(effect)
    if CELLS in proposal.changeset.nodes and has_regions(proposal.changeset.nodes[CELLS].new):
        return "the cells change, and their scores are those of the study"
    return f"keeps {effect.keep} done or running · new results for {listed(sorted(effect.verbs()))}"


def effect_text(effect: Effect) -> str:
    """How a proposal affects work: discarded work by name, the rest as counts."""
    parts = [f"keeps {effect.keep} done or running", f"starts {len(effect.start)}" if effect.start else ""]
    named = (("restarts", effect.restart), ("cancels", effect.cancel), ("re-runs", effect.rerun))
    lost = [f"{verb} {first_few(names, 4)}" for verb, names in named if names]
    return " · ".join(part for part in (*parts, *(lost or ["no work discarded"])) if part)


def _estimate(state: RunState, proposal: Proposal) -> str:
    """One line on the work and the money that the proposal's nodes are expected to need."""
    effect = proposal.effect
    assert effect is not None
    is_guess = effect.estimate is not None and effect.estimate.untimed
    text = "work of unknown length" if is_guess else f"{effect.seconds:.1f} s of work"
    limit = None if state.budget is None else state.budget.cost
    left = money_left(state)
    expected = expected_calls(state, proposal)
    parts = [text]
    if effect.cost or (limit is not None and not counts_dollars(state)):
        of_limit = "" if limit is None or left is None else f" of the {float(left):g} left of {float(limit):g}"
        parts.append(f"cost {float(effect.cost):g}{of_limit}")
    elif limit is not None and left is not None and expected is None:
        parts.append(f"{dollars(left)} left of {dollars(limit)}")
    if expected is not None:
        parts.append(f"calls of models: {calls_text(state, expected)}")
    return " · ".join(parts)


def refused_calls(state: RunState, proposal: Proposal) -> str:
    """Say why an open request for more money is made although some is left; empty for any other proposal."""
    refused = state.ledger.refused
    if proposal.raises is None or proposal.terminal or not refused:
        return ""
    node = max(sorted(refused), key=refused.__getitem__)
    return f"a call of {node} may cost {dollars(refused[node])}"


def _outlook(effect: Effect) -> str:
    """How a proposal changes the run's end and its cost, and what an approval covers."""
    parts = [f"{effect.lost:.1f} s of work lost"] if effect.lost else []
    found = effect.estimate
    if found is not None:
        ends = "ends " + _differs(found.later, "later", "sooner", duration)
        parts.append(f"its time is not known: {untimed(found)}" if found.untimed else ends)
        parts += ["costs " + _differs(found.cost, "more", "less", "{:.2f}".format)] if any(found.cost) else []
        bound = [f"{ENVELOPE * found.work[1]:.1f} s of work"] if found.known else []
        bound += [f"cost {ENVELOPE * found.spend[1]:.2f}"] if found.spend[1] else []
        bound += [f"{covered(effect.lost):.0f} s of lost work"] if effect.losses else []
        parts += [f"approval covers {' and '.join(bound)}"] if bound else []
        parts += [] if found.known or found.untimed else ["a rough estimate (little data yet)"]
    if effect.waves is not None and effect.waves[0] != effect.waves[1]:
        parts.append(f"{effect.waves[1]} waves, were {effect.waves[0]}")
    return " · ".join(parts)


def untimed(estimate: Estimate) -> str:
    """Why an estimate says nothing about time."""
    return f"the code of {counted(estimate.untimed, 'node')} has not been timed yet"


def later(found: tuple[float, float]) -> str:
    """How much later a run ends: "6 s later, at worst 9 s", "at most 2 s later", or "as before"."""
    likely, worst = found
    if abs(likely) >= 0.5:
        return _differs(found, "later", "sooner", duration)
    return AS_BEFORE if abs(worst) < 0.5 else f"at most {duration(abs(worst))} {'later' if worst > 0 else 'sooner'}"


def _differs(found: tuple[float, float], more: str, less: str, text: Callable[[float], str]) -> str:
    """A likely difference (P50) and the worst one to expect (P90): "6 s later, at worst 9 s"; negative ones are
    less."""
    likely, worst = found
    words = more if likely >= 0 else less, more if worst >= 0 else less
    again = "" if words == (more, more) else f" {words[1]}"
    return f"{text(abs(likely))} {words[0]}, at worst {text(abs(worst))}{again}"


def shown_reason(ballot: Ballot, proposal: Proposal) -> str:
    """Return a ballot's reason, unless it may quote an answer that was given in a lab without previews."""
    return "" if proposal.is_answer and answer_in(proposal).is_private else ballot.reason


def ballot_data(ballot: Ballot, proposal: Proposal, policy: Policy) -> BallotData:
    """A ballot with its voter's trust."""
    assert proposal.electorate is not None
    electorate = with_owners_no({ballot.voter: ballot}, proposal.electorate)
    seat = next(seat for seat in electorate.seats if seat.id == ballot.voter)
    if policy.learns():
        weight = policy.weights(electorate).get(ballot.voter, Fraction(0))
    else:
        weight = voting_weight(seat, electorate, ORCHESTRATORS)
    limits = [] if ballot.most_lost is None else [f"at most {duration(ballot.most_lost)} of work lost"]
    limits += [] if ballot.most_cost is None else [f"at most {ballot.most_cost:g} spent"]
    reason = shown_reason(ballot, proposal)
    if ballot.choice is Choice.ABSENT:  # the card already says "did not answer"
        reason = reason.removeprefix("NoAnswer: ")
    data: BallotData = {
        "voter": wording.clean(ballot.voter, 40),
        "person": seat.human,
        "choice": ballot.choice.value,
        "trust": float(weight) if weight else None,
        "reason": wording.clean(reason, LONGEST_REASON),
        "limits": ", ".join(limits),
    }
    return {**data, "is_edit": True} if ballot.via == BY_EDIT else data


def advice_data(proposal: Proposal) -> list[BallotData]:
    """The advice on a study's proposal, and the reviewers that have yet to give theirs."""
    rows = [(adviser_name(advice), advice.choice.value, advice.trust, advice.reason) for advice in proposal.advice]
    rows += [(reviewer.name, "reviewing", reviewer.trust, "") for reviewer in proposal.awaited_reviewers.values()]
    return [
        {
            "voter": wording.clean(name, 60),
            "person": False,
            "choice": choice,
            "trust": trust,
            "reason": wording.clean(reason, LONGEST_REASON),
            "limits": "",
        }
        for name, choice, trust, reason in rows
    ]


def vote_text(ballot: Ballot, proposal: Proposal, policy: Policy) -> str:
    """A ballot with its weight, or "(advice)" if it is an agent's and does not count."""
    shown = ballot_data(ballot, proposal, policy)
    reason = shown_reason(ballot, proposal)
    choice = shown["choice"].replace("_", " ")
    if shown["trust"] is not None:
        said = f"{choice} ({shown['trust']:.2f})"
    elif shown["person"]:  # this person's yes may be the one that decides, although it has no weight
        said = describe_choice(shown["choice"])
    else:
        said = f"{choice} (advice)"
    return (
        f"{shown['voter']} {said}"
        + (f", {shown['limits']}" if shown["limits"] else "")
        + (f' "{wording.clean(reason, LONGEST_VOTE)}"' if reason else "")
    )


def _deadline(state: RunState, proposal: Proposal) -> tuple[float | None, str]:
    """The deadline of an open proposal, and what happens then."""
    electorate = proposal.electorate
    if electorate is None or proposal.state is not ProposalState.OPEN:
        return None, ""
    at = deadline_of(state.policy_for(proposal), electorate)
    if at is None:
        return None, ""
    verdict = opinion_of(state.policy_for(proposal), proposal.cast(), electorate, at).verdict
    outcomes = {Verdict.YES: "approved automatically", Verdict.NO: "refused automatically"}
    return at, outcomes.get(verdict, "")


def whole(state: RunState, proposal: Proposal, viewer: str = "", *, mark: str = "") -> str:
    """The full text of the reasons that a proposal's card had to shorten, line by line; empty if it shortened none.

    `mark` begins each line, so that none can pass for the lab's own."""
    earlier = earlier_remarks(state, proposal, viewer)
    texts = [(one.by, one.text, 0) for one in earlier[:-MOST_REMARKS]]
    texts += [(one.by, one.text, LONGEST_REASON) for one in earlier[-MOST_REMARKS:]]
    texts += [] if proposal.is_answer else [(proposal.proposer, proposal.reason, LONGEST_REASON)]
    texts += [
        (ballot.voter, ballot.reason, LONGEST_VOTE) for ballot in proposal.seen_by(viewer, state.policy_for(proposal))
    ]
    texts += [(adviser_name(advice), advice.reason, LONGEST_REASON) for advice in proposal.advice]
    cut = [f"{by}: {text}" for by, text, most in texts if len(text) > most]
    return "\n".join(mark + wording.plain(line) for text in cut for line in text.splitlines())
