"""The keys of agents: signing and verifying ballots and proposals with Ed25519 (RFC 8032).

Each agent has its own key. The lab creates it in a file of mode 0600 in the folder `keys` beside the lab's key. An
external agent can instead register the public half of a key that the lab never sees. A process can sign for all agents
whose key files it can read. Secret halves never leave this module: they are in no journal, log or repr.

What is signed is canonical JSON (RFC 8785), so that agents elsewhere can sign with the tools of any language.
"""

from __future__ import annotations

import os
import secrets
import threading
import time
from dataclasses import replace
from functools import lru_cache
from hashlib import sha256
from pathlib import Path
from typing import Any
from urllib.parse import quote

from hexdag_lab.core.base.errors import NotAllowed, Refused, SchemaError
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.proposals import renewal as proposal_renewal
from hexdag_lab.core.machine.proposals.signatures import Signable, claims, expired
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.votes.signed import LIFETIME, Proof, canonical_text, is_canonical

from .hmac_key import make_secret, secret_of


@lru_cache(maxsize=1000)
def _pair(secret: bytes) -> tuple[Any, str]:
    """The two halves of a key."""
    from cryptography.hazmat.primitives.asymmetric.ed25519 import (
        Ed25519PrivateKey,  # imported here because it takes 6 ms
    )

    key = Ed25519PrivateKey.from_private_bytes(secret)
    return key, key.public_key().public_bytes_raw().hex()


def sign(secret: bytes, text: str) -> Proof:
    """Sign a text with the secret half of a key (32 bytes)."""
    key, public = _pair(secret)
    return Proof(text, key.sign(text.encode()).hex(), public)


def public_half(secret: bytes) -> str:
    """The public half of a key, 64 hexadecimal digits."""
    return _pair(secret)[1]


def good(proof: Proof) -> bool:
    """Whether the signature of a proof matches its text and its key."""
    from cryptography.exceptions import InvalidSignature
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

    try:
        key, signature = bytes.fromhex(proof.key), bytes.fromhex(proof.signature)
        Ed25519PublicKey.from_public_bytes(key).verify(signature, proof.text.encode())
    except InvalidSignature, ValueError, TypeError, AttributeError:
        return False
    return (key.hex(), signature.hex()) == (proof.key, proof.signature)  # accept only the canonical spelling


def admitted(message: Signable, now: float) -> Signable | Refused:
    """Check the signature of a message, if it has one: it must be valid, not expired, and of a canonical text. Returns
    the message, or a refusal.

    `now` is the time of this process, because the time in the message could be forged."""
    proof = message.proof
    if proof is None:
        return message
    if not good(proof):
        text = f"the signature of {message.by} does not match the signed text"
        return NotAllowed(text, rule="bad-signature", fix="sign exactly the text that is sent, with the given key")
    if not is_canonical(proof.text):
        text = f"the text that {message.by} has signed is not canonical JSON (RFC 8785)"
        return NotAllowed(text, rule="not-canonical", fix="convert it to the canonical form before signing and sending")
    return expired(proof, now) or message


def _with_renewal(state: RunState, message: Signable) -> RunState:
    """Return the state as it will be once a ballot has renewed an expired proposal; unchanged for other messages.

    Such a ballot opens a copy of the proposal, the *renewal*, and is the first vote on that copy. Its signature has to
    cover the copy, which does not exist yet. So the copy is computed here, just as the leader will compute it."""
    if not isinstance(message, ms.CastBallot) or not message.renews:
        return state
    renewal = proposal_renewal.renewal(state, message.renews, max(message.at, state.at))
    return state if isinstance(renewal, Refused) else proposal_renewal.with_renewal(state, renewal)


def _has_unknown_subject(state: RunState, message: Signable) -> bool:
    """Whether the run lacks the proposal or question that a message is about, which its signature has to cover."""
    if isinstance(message, ms.TryOut) and message.own_change is not None:  # this trial needs no proposal
        return False
    if isinstance(message, ms.CastBallot | ms.TryOut):
        return message.proposal not in state.proposals
    return isinstance(message, ms.AnswerQuestion) and message.question not in state.questions


class Keys:
    """The secret keys of this process. `folder`: the folder of their files, or None to keep them only in memory."""

    def __init__(self, folder: Path | None = None) -> None:
        self._folder = folder
        self._secrets: dict[str, bytes] = {}
        self._counters: dict[str, int] = {}  # the last ones that were used here
        self._lock = threading.Lock()

    def path(self, agent: str) -> Path | None:
        """The file of an agent's key. Its name has a hash, because some file systems do not distinguish "Marie" and
        "marie"."""
        if self._folder is None:
            return None
        return self._folder / f"{quote(agent, safe='')[:80]}-{sha256(agent.encode()).hexdigest()[:8]}.key"

    def public(self, agent: str) -> str:
        """The public half of an agent's key. The key is created if it does not exist."""
        path = self.path(agent)
        if agent not in self._secrets:
            if path is None:
                self._secrets[agent] = secrets.token_bytes(32)
            elif not path.exists():
                make_secret(path, f"the key of {agent}")
        found = self._public(agent)
        if found is None:
            raise SchemaError(f"the key of {agent} in {path} cannot be read; move it elsewhere to get a new one")
        return found

    def hold(self, agent: str, path: Path | str) -> str:
        """Use the key in a file for an agent, and return its public half. Raises `SchemaError` without a valid key."""
        self._secrets[agent] = secret_of(Path(path), f"the key of {agent}")
        return public_half(self._secrets[agent])

    def _public(self, agent: str) -> str | None:
        """The public half of an agent's key; None if this process cannot read it."""
        if agent not in self._secrets and (path := self.path(agent)) is not None and os.access(path, os.R_OK):
            self._secrets[agent] = secret_of(path, f"the key of {agent}")
        secret = self._secrets.get(agent)
        return None if secret is None else public_half(secret)

    def signed(self, state: RunState, message: ms.Message) -> ms.Message:
        """Return a ballot, an answer or a proposal with its sender's signature, if this process has the sender's key.

        Any other message is returned unchanged, and the core refuses it if it needs a signature. Raises `SchemaError`
        if the reason is not valid Unicode."""
        if not isinstance(message, Signable) or message.proof is not None:  # it needs no signature, or has one
            return message
        member = state.seats.get(message.by)
        if member is None or not member.key:  # the run knows no key of this sender
            return message
        if self._public(message.by) != member.key:  # this process does not have that key
            return message
        state = _with_renewal(state, message)  # adds the proposal that the message itself opens, if any
        if _has_unknown_subject(state, message):  # a signature has to cover the proposal or question
            return message
        # Each signature has a higher counter than the last, so that none can be used twice.
        counter = self._next_counter(message.by, state.counters.get(message.by, 0))
        now = max(time.time(), state.at)  # the run's time is ahead if the clock was set back
        text = canonical_text({**claims(state, message), "counter": counter, "expires": int(now) + LIFETIME})
        return replace(message, proof=sign(self._secrets[message.by], text))

    def _next_counter(self, agent: str, counted: int) -> int:
        """The time in milliseconds, so that two processes can sign for the same agent without a common counter. Each
        signature of this process gets a higher counter than the one before, even within one millisecond."""
        with self._lock:
            last = max(counted, self._counters.get(agent, 0))
            found = self._counters[agent] = max(last + 1, time.time_ns() // 1_000_000)
        return found

    def __repr__(self) -> str:
        return f"<Keys of {len(self._secrets)} agents>"
