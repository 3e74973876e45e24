"""Audits a run from its store alone, without opening a lab or needing a leader."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path
from typing import Any

from ...core.base.errors import SchemaError
from ...core.votes.signed import Proof
from ...runtime.journal.agent_keys import public_half
from ...runtime.journal.audit import Report, audited
from ...runtime.journal.hash_chain import packed_head, unpacked_head
from ...text_files import read_text
from .storage_admin import storage_of


def audit(store: Any, run: str, head: Path | str | None = None, blobs: Any = None) -> Report:
    """Whether a run's journal is as it was written, and who approved what.

    head   a file that `save_head` has written, kept where whoever can write the store cannot
    blobs  where the blobs are; default: the location recorded in the store

    Raises `Refused` if there is no such run, `SchemaError` if the file holds no head, `StoreUnavailable`.
    """
    saved = None if head is None else _head_of(Path(head))
    return asyncio.run(_audit(store, run, saved, blobs))


async def _audit(store: Any, run: str, saved: Proof | None, blobs: Any) -> Report:
    async with storage_of(store, blobs) as storage:
        lab_key = None if storage.hmac_key is None else public_half(storage.hmac_key.signer)
        report = await audited(storage.store, run, lab_key, saved, storage.blobs)
    if storage.unknown_place and report.missing:  # they may well exist where the lab has them
        findings = tuple(finding for finding in report.findings if finding not in report.missing)
        note = f"the blobs were not checked: {storage.unknown_place}"
        return report._replace(findings=findings, missing=(), notes=(*report.notes, note))
    return report


def save_head(report: Report, path: Path | str) -> None:
    """Write a report's head to a file. Raises `SchemaError` if the journal is not as it was written, or has no head."""
    if set(report.findings) - set(report.missing) or report.head is None:
        raise SchemaError(f"the head of {report.run} is not saved: its journal was changed, or has no hash chain")
    Path(path).write_text(json.dumps(packed_head(report.head), indent=1) + "\n", "utf-8")


def _head_of(path: Path) -> Proof:
    try:
        return unpacked_head(json.loads(read_text(path)))
    except (ValueError, RecursionError, OSError) as error:
        why = str(error).removeprefix(f"{path}: ")
        raise SchemaError(f"{path}: {why}; `hexdag-lab audit RUN --save FILE` writes such a file") from error
