"""Repairs a journal with doubled rows, as `journal.doubled_rows` has planned it.

A store cannot replace rows. So the sound journal is written to blobs, as if it had been compacted, and one commit
registers them as the run's archive, which hides the damaged rows. A kill leaves the journal as it was, or repaired.
"""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Sequence
from typing import NamedTuple

from hexdag_lab.core.base.errors import LabInUse, SchemaError, error_with_fix
from hexdag_lab.core.base.serial import dumps
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.ports import Blobs, Store
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.journal import hash_chain, store_schema
from hexdag_lab.runtime.journal.agent_keys import public_half
from hexdag_lab.runtime.journal.archive import Archive, Segment, packed_segment
from hexdag_lab.runtime.journal.audit import AuditFinding, audited
from hexdag_lab.runtime.journal.compaction import SEGMENT, Compaction
from hexdag_lab.runtime.journal.doubled_rows import RepairPlan, plan_repair
from hexdag_lab.runtime.journal.hash_chain import Link
from hexdag_lab.runtime.journal.journal import Damaged, Journal, Whole, summary
from hexdag_lab.runtime.stores.memory import MemoryStore

from .brief_leads import briefly


class Repaired(NamedTuple):
    """`copy` is the blob with the damaged journal. `left_out` has a sentence for each command that is not in force."""

    copy: str
    left_out: list[str]


class _SoundJournal(NamedTuple):
    """Its last link covers exactly the rows after those that the store has."""

    rows: list[bytes]
    links: list[Link]
    summary: bytes


async def repair(store: Store, shipping: Shipping, run: str, by: str) -> Repaired | None:
    """Repair a run's journal. Returns None if an audit finds it sound.

    Raises `SchemaError` for other damage, and `LabInUse` while a process leads the lab. Then nothing is changed."""
    journal = Journal(store, shipping.blobs)
    if not (findings := await _findings(store, shipping, run, shipping.blobs)):
        return None
    await _plan(journal, shipping, run, findings)  # so that nobody stops a service for a repair that cannot work
    async with briefly(store) as lead:
        if lead is None:
            text = f"run {run} can be repaired, but not while another process leads this lab"
            fix = "stop that process and any standby, as with `hexdag-lab down`, repair the run, and start them again"
            raise error_with_fix(LabInUse, text, rule="lease", fix=fix)
        lead.has_read(run, await store.get(store_schema.summary(run)))
        if not (findings := await _findings(store, shipping, run, shipping.blobs)):
            return None  # another repair was first
        archive_rev = (await journal.archive(run)).rev
        whole, plan = await _plan(journal, shipping, run, findings)
        copy = await asyncio.to_thread(shipping.blobs.put, _copy_of(whole))
        sound = _rewrite(run, whole, plan, shipping, by, copy)
        if findings := await _findings(await _store_with(run, sound), shipping, run, None):
            raise _other_damage(run, f"without its doubled rows, an audit still finds: {findings[0]}")
        archive = await asyncio.to_thread(_archive, shipping.blobs, sound, len(whole.links))
        archive_key = store_schema.archive(run)
        append = {
            store_schema.journal(run): sound.rows[archive.seq :],
            store_schema.chain(run): [hash_chain.pack(sound.links[-1])],
        }
        puts = {archive_key: archive.pack(), store_schema.summary(run): sound.summary}
        await lead.commit(puts, append, {archive_key: archive_rev})
        await Compaction(store, shipping.blobs, shipping.key).compact(run)  # it deletes the hidden rows
    return Repaired(copy, plan.left_out)


async def _findings(store: Store, shipping: Shipping, run: str, blobs: Blobs | None) -> list[AuditFinding]:
    """Return what an audit finds in the journal itself. Missing blobs have fixes of their own."""
    report = await audited(store, run, public_half(shipping.key.signer), blobs=blobs)
    return [finding for finding in report.findings if finding not in report.missing]


async def _plan(
    journal: Journal, shipping: Shipping, run: str, findings: Sequence[AuditFinding]
) -> tuple[Whole, RepairPlan]:
    whole = await journal.whole(run)
    try:
        await journal.state(run)
    except Damaged as damaged:  # a command that is decided again may need a user's own policy
        await asyncio.to_thread(shipping.know, *damaged.state.policies)
    try:
        plan = await asyncio.to_thread(plan_repair, run, whole, shipping.seal)
        # The repair signs a new head, so it must not accept a chain that the lab has never signed.
        head = hash_chain.unpacked_head(json.loads(whole.summary or b"{}").get("head"))
        last_hash = hash_chain.unpack(whole.links[-1]).hash
        if head.key != public_half(shipping.key.signer) or head.claims.get("hash") != last_hash:
            raise SchemaError("its last commit is not signed with the lab's key")
    except (SchemaError, ValueError) as error:
        raise _other_damage(run, f"{error} (the audit begins with {findings[0]})") from None
    return whole, plan


def _other_damage(run: str, why: str) -> SchemaError:
    text = f"run {run} cannot be repaired, and nothing was changed: {why}"
    fix = f"`hexdag-lab audit {run}` lists all findings. Restore the lab from a backup"
    return error_with_fix(SchemaError, text, rule="damaged", fix=fix)


def _copy_of(whole: Whole) -> bytes:
    """Return the damaged journal as lines of JSON: its summary, its rows, and the links of its chain."""
    return b"\n".join([whole.summary or b"{}", *(row.data for row in whole.rows), *whole.links, b""])


def _rewrite(run: str, whole: Whole, plan: RepairPlan, shipping: Shipping, by: str, copy: str) -> _SoundJournal:
    state = plan.state
    events = list(plan.events)
    now = max(state.at, time.time())
    # A row's number is its place in the store's stream, so the sound journal must be longer than the damaged one.
    fillers = [""] * (len(whole.rows) - state.seq)
    for blob in (*fillers, copy):
        events.append(ev.JournalRepaired(state.seq + 1, now, by, blob))
        state = evolve(state, events[-1])
    unchained, *commits = (commit.rows for commit in plan.line)
    new_rows = [dumps(event) for event in events]
    cut = len(whole.rows) - plan.line[-1].link.seq
    commits += [new_rows[:cut], new_rows[cut:]]
    rows = list(unchained)
    links = [hash_chain.begin(run, len(rows))]
    for commit_rows in commits:
        rows += commit_rows
        links.append(hash_chain.linked(links[-1], commit_rows))
    head = hash_chain.packed_head(hash_chain.signed_head(run, links[-1], state.at, shipping.key))
    return _SoundJournal(rows, links[1:], json.dumps({**summary(state), "leader": "", "head": head}).encode())


async def _store_with(run: str, sound: _SoundJournal) -> Store:
    """Return a scratch store with a journal, for its audit."""
    store = MemoryStore()
    links = [hash_chain.pack(link) for link in sound.links]
    append = {store_schema.journal(run): sound.rows, store_schema.chain(run): links}
    await store.commit(puts={store_schema.summary(run): sound.summary}, append=append)
    return store


def _archive(blobs: Blobs, sound: _SoundJournal, stored_links: int) -> Archive:
    """Write all commits but the last to segments. They take the place of all rows and links in the store."""
    segments: list[Segment] = []
    links = sound.links[:-1]
    pending: list[bytes] = []
    for number, link in enumerate(links, stored_links - len(links) + 1):
        pending.append(hash_chain.pack(link))
        after = segments[-1].seq if segments else 0
        if link.seq - after >= SEGMENT or number == stored_links:
            blob = blobs.put(packed_segment(sound.rows[after : link.seq], pending))
            segments.append(Segment(after, link.seq, number, blob))
            pending = []
    return Archive(tuple(segments))
