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

The signatures in old journals must still verify, so what a released type signs never changes.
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


def claims(state: RunState, m: Signable) -> Claims:
    """The expected content of a signature, without counter and expiry. Its agent and proposal must be in the run."""
    who = {"run": state.run, "origin": origin(state), "agent": m.by, "role": state.seats[m.by].role.value}
    if isinstance(m, ms.Propose):
        text = {"digest": m.changeset.digest.hex(), "base": m.changeset.base.hex(), "apply_from": m.apply_from}
        asked = {} if m.raises is None else {"raises": signable(m.raises).decode()}
        asked |= {} if m.steers is None else {"steers": signable(m.steers).decode()}
        asked |= {"in_reply_to": m.in_reply_to} if m.in_reply_to else {}
        asked |= {"notebook": m.notebook} if m.notebook else {}
        asked |= {"back_to": str(m.back_to)} if m.back_to else {}
        asked |= {"title": m.title} if m.title else {}
        asked |= {"edits": m.edits} if m.edits else {}
        asked |= {"node": m.node} if m.node else {}
        asked |= {} if m.fix is None else {"fix": hash_of(signable(m.fix)).hex()}
        return {"type": PROPOSAL, **who, "proposal": m.id, "reason": m.reason, "priority": m.priority, **text, **asked}
    if isinstance(m, ms.SubmitExperiment):
        change = {"digest": m.change.digest.hex(), "parent": m.parent, "look": m.look}
        if m.summary is not None:  # so that older signatures still match
            change["summary"] = hash_of(signable(m.summary)).hex()
        if m.authors:
            change["authors"] = hash_of(signable(m.authors)).hex()
        return {"type": EXPERIMENT, **who, "reason": m.reason, **change}
    if isinstance(m, ms.AnswerQuestion):
        question = state.questions[m.question]
        digest = hash_of((question.id, question.number, signable(question.ask))).hex()
        return {"type": ANSWER, **who, "question": m.question, "digest": digest, "value": m.value, "via": m.via}
    if isinstance(m, ms.RateCase):
        rating = () if m.rating is None else (m.rating.value, m.rating.note, m.rating.expect_json, m.rating.stages)
        return {"type": RATING, **who, "case": m.key, "rating": hash_of(rating).hex(), "via": m.via}
    if isinstance(m, ms.TellAgent):
        return {"type": MESSAGE, **who, "to": m.agent, "text": m.text, "via": m.via}
    if isinstance(m, ms.TryOut):
        return {"type": TRIAL, **who, "proposal": m.proposal, "via": m.via, **_tried(state, m)}
    digest = voted_on(state.proposals[m.proposal])
    # `str`, because a forged message may have any type there
    said = {"choice": str(m.choice), "reason": m.reason, "via": m.via}
    said |= {"nodes": " ".join(m.nodes)} if m.nodes else {}
    said |= {"most_lost": repr(m.most_lost)} if m.most_lost is not None else {}
    said |= {"most_cost": repr(m.most_cost)} if m.most_cost is not None else {}
    said |= {"in_bulk": "yes"} if m.in_bulk else {}
    said |= {"arguments": m.arguments} if m.arguments else {}
    said |= {"for_all": "yes"} if m.for_all else {}
    return {"type": BALLOT, **who, "proposal": m.proposal, "digest": digest, **said}


def _tried(state: RunState, m: ms.TryOut) -> dict[str, str]:
    own = m.own_change
    said = {"sample": "yes" if m.sample else "no"}
    said["digest"] = voted_on(state.proposals[m.proposal]) if own is None else own.digest.hex()
    if m.plan is not None:
        said["plan"] = hash_of(signable(replace(m.plan, changeset=None))).hex()
    if m.cases is not None:
        said["plan"] = f"{m.cases} cases, budget {m.budget}"
    return said


def voted_on(proposal: Proposal) -> str:
    """The digest that a ballot is signed for, 64 hexadecimal digits: it covers everything that its voter is shown."""
    effect = effect_digest(proposal.changeset, proposal.effect) if proposal.effect else b""
    call = None if proposal.call is None else replace(proposal.call, speaker="")
    shown = (proposal.raises, proposal.steers, proposal.evidence, proposal.fix, call)
    asked = [signable(ask) for ask in shown if ask is not None]
    title = [proposal.title] if proposal.title else []  # so that older signatures still match
    return hash_of((proposal.id, proposal.by, proposal.reason, effect, *asked, *title)).hex()


def refused(state: RunState, m: Signable, at: float) -> Refused | None:
    """Why a message may not count at a time as far as its signature goes; None if nothing speaks against it."""
    key, proof = state.seats[m.by].key, m.proof
    if proof is None and not key:
        return None
    if proof is None:
        return NotAllowed(
            f"{m.by} has a key in this run, and this is not signed with it",
            rule="unsigned",
            fix="do it from a process that can read the key file of that agent, or pass it with --key",
        )
    if proof.key != key:
        text = f"this is signed with the key {proof.key[:16]}…, which does not belong to {m.by}"
        return NotAllowed(
            text, rule="unknown-key", fix=f"sign with the key {key[:16]}…" if key else "add it with a key"
        )
    return _mismatch(claims(state, m), proof) or _replayed(state, m.by, proof) or expired(proof, at)


def _mismatch(wanted: Claims, proof: Proof) -> Refused | None:
    """The first field in which the signed text differs from the expected one."""
    said = proof.claims
    for field in sorted(wanted, key=lambda name: list(_RULES).index(name) if name in _RULES else len(_RULES)):
        if said.get(field) != wanted[field] or type(said[field]) is not type(wanted[field]):
            rule, fix = _RULES.get(field, ("signed-edited", _EDITED))
            signed, here = shortened(repr(said.get(field)), 60), shortened(repr(wanted[field]), 60)
            text = f"the {field} that was signed is {signed}, and here it is {here}"
            return NotAllowed(text, rule=rule, fix=fix)
    strange = sorted(said.keys() - wanted.keys() - {"counter", "expires"})
    if strange:
        return NotAllowed(
            f"a signed text has no field {shortened(repr(strange[0]), 60)}", rule="signed-edited", fix=_EDITED
        )
    return None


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


def sent(proposal: Proposal, rebased: Changeset) -> Changeset | None:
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
