"""Checks the content of a signed ballot or proposal against its message and the run.

The controller has already checked the signature itself. Each difference between the signed text and the message is a
refusal of its own. A seat without a key, as in journals from before there were keys, needs no signature.

A signature is Ed25519 over canonical JSON (RFC 8785). A ballot has these fields:

- `type`: "hexdag-lab ballot 1".
- `run`, `origin`: the run's id, and a hash of its start, because two labs can both have a `run-1`.
- `proposal`, `digest`: the proposal's id, and a hash of what voters see: proposer, title, reason, change, code and
  lost work.
- `agent`, `role`: the voter.
- `choice`, `reason`, `via`: the vote; also `most_lost`, `most_cost`, `nodes`, `in_bulk` and `for_all`, if used.
- `arguments`: those that the voter has corrected in a call, as JSON text, if any.
- `counter`: a number above all that this agent has signed in this run.
- `expires`: Unix time. The lab's own signatures last an hour.

The other types are "hexdag-lab proposal 1" (with `base`, `apply_from` and `priority`), "hexdag-lab answer 1" (with
`question` and `value`), "hexdag-lab rating 1" (with `case` and a hash of the `rating`) and "hexdag-lab trial 1".

The signatures in old journals must still verify, so what a released type signs never changes. That is why an optional
field is left out when it is empty.
"""

from __future__ import annotations

from dataclasses import replace
from functools import lru_cache

from hexdag_lab.core.base.canon import hash_of
from hexdag_lab.core.base.codec import signable
from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, effect_digest
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.signed import ANSWER, BALLOT, EXPERIMENT, MESSAGE, PROPOSAL, RATING, TRIAL, Claims, Proof

Signable = ms.Propose | ms.CastBallot | ms.AnswerQuestion | ms.TryOut | ms.SubmitExperiment | ms.TellAgent | ms.RateCase

_ELSEWHERE = "sign it for this run and this proposal"
_EDITED = "sign what you mean, and send just that"
#: field -> (rule, fix), in the order of the checks
_RULES: dict[str, tuple[str, str]] = {
    "type": ("signed-elsewhere", _ELSEWHERE),
    "run": ("signed-elsewhere", _ELSEWHERE),
    "origin": ("signed-elsewhere", _ELSEWHERE),
    "proposal": ("signed-elsewhere", _ELSEWHERE),
    "question": ("signed-elsewhere", _ELSEWHERE),
    "agent": ("signed-by-another", "each agent signs for itself"),
    "role": ("signed-role", "sign with the role that the run gives you"),
    "digest": ("signed-other-text", "look at the proposal as it is now, and sign that"),
}


def origin(state: RunState) -> str:
    """Distinguishes a run from others with the same id: 64 hexadecimal digits."""
    first = state.versions[0]
    return _origin(state.run, first.at, first.digest)


@lru_cache(maxsize=64, typed=True)
def _origin(run: str, at: float, digest: bytes) -> str:
    return hash_of((run, at, digest)).hex()


def claims(state: RunState, message: Signable) -> Claims:
    """Return the fields that a message's signature has to cover, without the counter and the expiry.

    The message's agent and proposal must be in the run.
    """
    role = state.seats[message.by].role.value
    signer = {"run": state.run, "origin": origin(state), "agent": message.by, "role": role}
    match message:
        case ms.Propose():
            return {"type": PROPOSAL, **signer, **_proposal_fields(message)}
        case ms.SubmitExperiment():
            return {"type": EXPERIMENT, **signer, **_experiment_fields(message)}
        case ms.AnswerQuestion():
            return {"type": ANSWER, **signer, **_answer_fields(state, message)}
        case ms.RateCase():
            return {"type": RATING, **signer, **_rating_fields(message)}
        case ms.TellAgent():
            return {"type": MESSAGE, **signer, "to": message.agent, "text": message.text, "via": message.via}
        case ms.TryOut():
            return {"type": TRIAL, **signer, **_trial_fields(state, message)}
    return {"type": BALLOT, **signer, **_ballot_fields(state, message)}


def _proposal_fields(message: ms.Propose) -> Claims:
    """Return what a proposer signs. Empty optional fields are left out, so that older signatures still verify."""
    fields: dict[str, str | int] = {
        "proposal": message.id,
        "reason": message.reason,
        "priority": message.priority,
        "digest": message.changeset.digest.hex(),
        "base": message.changeset.base.hex(),
        "apply_from": message.apply_from,
    }
    optional_fields = {
        "raises": "" if message.raises is None else signable(message.raises).decode(),
        "steers": "" if message.steers is None else signable(message.steers).decode(),
        "in_reply_to": message.in_reply_to,
        "notebook": message.notebook,
        "back_to": str(message.back_to) if message.back_to else "",
        "title": message.title,
        "edits": message.edits,
        "node": message.node,
        "fix": "" if message.fix is None else hash_of(signable(message.fix)).hex(),
    }
    return fields | {name: value for name, value in optional_fields.items() if value}


def _experiment_fields(message: ms.SubmitExperiment) -> Claims:
    digest = message.change.digest.hex()
    fields = {"reason": message.reason, "digest": digest, "parent": message.parent, "look": message.look}
    if message.summary is not None:
        fields["summary"] = hash_of(signable(message.summary)).hex()
    if message.authors:
        fields["authors"] = hash_of(signable(message.authors)).hex()
    return fields


def _answer_fields(state: RunState, message: ms.AnswerQuestion) -> Claims:
    question = state.questions[message.question]
    digest = hash_of((question.id, question.number, signable(question.ask))).hex()
    return {"question": message.question, "digest": digest, "value": message.value, "via": message.via}


def _rating_fields(message: ms.RateCase) -> Claims:
    rating = message.rating
    content = () if rating is None else (rating.value, rating.note, rating.expect_json, rating.stages)
    return {"case": message.key, "rating": hash_of(content).hex(), "via": message.via}


def _ballot_fields(state: RunState, message: ms.CastBallot) -> Claims:
    fields = {"proposal": message.proposal, "digest": voted_on(state.proposals[message.proposal])}
    # `str`, because a forged message may have any type as its choice.
    fields |= {"choice": str(message.choice), "reason": message.reason, "via": message.via}
    fields |= {"nodes": " ".join(message.nodes)} if message.nodes else {}
    fields |= {"most_lost": repr(message.most_lost)} if message.most_lost is not None else {}
    fields |= {"most_cost": repr(message.most_cost)} if message.most_cost is not None else {}
    fields |= {"in_bulk": "yes"} if message.in_bulk else {}
    fields |= {"arguments": message.arguments} if message.arguments else {}
    fields |= {"for_all": "yes"} if message.for_all else {}
    fields |= {"checks": " ".join(message.checks)} if message.checks else {}
    fields |= {"missed_pictures": "yes"} if message.missed_pictures else {}
    return fields


def _trial_fields(state: RunState, message: ms.TryOut) -> Claims:
    fields = {"proposal": message.proposal, "via": message.via, "sample": "yes" if message.sample else "no"}
    own_change = message.own_change  # a change that is tried without a proposal
    fields["digest"] = voted_on(state.proposals[message.proposal]) if own_change is None else own_change.digest.hex()
    if message.plan is not None:
        fields["plan"] = hash_of(signable(replace(message.plan, changeset=None))).hex()
    if message.cases is not None:
        fields["plan"] = f"{message.cases} cases, budget {message.budget}"
    return fields


def voted_on(proposal: Proposal) -> str:
    """The digest that a ballot is signed for, 64 hexadecimal digits: it covers everything that its voter is shown."""
    effect = effect_digest(proposal.changeset, proposal.effect) if proposal.effect else b""
    call = None if proposal.call is None else replace(proposal.call, speaker="")
    shown = (proposal.raises, proposal.steers, proposal.evidence, proposal.fix, call)
    asked = [signable(ask) for ask in shown if ask is not None]
    title = [proposal.title] if proposal.title else []  # so that older signatures still match
    return hash_of((proposal.id, proposal.by, proposal.reason, effect, *asked, *title)).hex()


def why_invalid(state: RunState, message: Signable, at: float) -> Refused | None:
    """Return a refusal unless a message is properly signed at the time `at`, or its sender needs no signature."""
    key = state.seats[message.by].key  # the member's public key; empty if it has none
    proof = message.proof  # the signed text, with the key that has signed it
    if proof is None and not key:
        return None
    if proof is None:
        text = f"{message.by} has a key in this run, and this is not signed with it"
        fix = "do it from a process that can read the key file of that agent, or pass it with --key"
        return NotAllowed(text, rule="unsigned", fix=fix)
    if proof.key != key:
        text = f"this is signed with the key {proof.key[:16]}…, which does not belong to {message.by}"
        fix = f"sign with the key {key[:16]}…" if key else "add it with a key"
        return NotAllowed(text, rule="unknown-key", fix=fix)
    return _mismatch(claims(state, message), proof) or _replayed(state, message.by, proof) or expired(proof, at)


def _mismatch(expected_claims: Claims, proof: Proof) -> Refused | None:
    """Return a refusal for the first field in which the signed text differs from the expected; None if none does."""
    signed_claims = proof.claims
    # The fields of `_RULES` come first, because they have refusals of their own.
    fields = [field for field in _RULES if field in expected_claims]
    fields += [field for field in expected_claims if field not in _RULES]
    for field in fields:
        signed_value, expected_value = signed_claims.get(field), expected_claims[field]
        # Types are compared too, because in Python 1 == True == 1.0.
        if signed_value != expected_value or type(signed_value) is not type(expected_value):
            rule, fix = _RULES.get(field, ("signed-edited", _EDITED))
            signed_text, expected_text = _short_repr(signed_value), _short_repr(expected_value)
            text = f"the {field} that was signed is {signed_text}, and here it is {expected_text}"
            return NotAllowed(text, rule=rule, fix=fix)
    # The counter and the expiry have their own checks.
    unknown_fields = sorted(signed_claims.keys() - expected_claims.keys() - {"counter", "expires"})
    if unknown_fields:
        text = f"a signed text has no field {_short_repr(unknown_fields[0])}"
        return NotAllowed(text, rule="signed-edited", fix=_EDITED)
    return None


def _short_repr(value: object) -> str:
    return shortened(repr(value), 60)


def _replayed(state: RunState, who: str, proof: Proof) -> Refused | None:
    last = state.counters.get(who, 0)
    if proof.counter > last:
        return None
    text = f"this signature of {who} has the counter {proof.counter}, but {last} has already been used"
    return NotAllowed(text, rule="replayed", fix="sign again with a higher counter")


def expired(proof: Proof, now: float) -> Refused | None:
    """Whether a signature has stopped to count."""
    if proof.expires > now:
        return None
    text = f"this signature expired at {proof.expires}, and the time is now {now:.0f} (unix seconds)"
    return NotAllowed(text, rule="signature-expired", fix="sign again; compare the clocks of the two hosts")


def signed_original(proposal: Proposal, rebased: Changeset) -> Changeset | None:
    """The signed change, if it differs from the one that is voted on."""
    return None if proposal.proof is None or rebased.digest == proposal.changeset.digest else proposal.changeset


def key_dropped(state: RunState, seat: Seat) -> Refused | None:
    """Whether a seat with a key would be replaced by one without that key."""
    old = state.seats.get(seat.id)
    if old is None or not old.key or seat.key:
        return None
    return NotAllowed(f"{seat.id} has a key in this run, and would lose it", rule="key-dropped", fix="give it a key")


def moved_on(proposal: Proposal, then: str) -> Refused:
    """The refusal of a vote or a trial by somebody who has looked at an earlier state of a proposal."""
    why = f": {proposal.why}" if proposal.why else ""
    text = f"{proposal.id} has changed since you looked at it{why}"
    return Refused(text, rule="moved-on", fix=f"look at it again, then {then}")
