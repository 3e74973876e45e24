"""Keeps the surroundings of a queue's versions in the store, encrypted with the lab's key: see `core.runs.pinned`."""

from __future__ import annotations

import pickle
import zlib
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.state import Version
from hexdag_lab.core.runs.pinned import pin_name
from hexdag_lab.core.runs.surroundings import Surroundings, with_all_fields
from hexdag_lab.pickling import module_files
from hexdag_lab.pickling.ship import modules_in
from hexdag_lab.pickling.stored_pickles import load_stored
from hexdag_lab.ports import Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.hmac_key import HmacKey

Pins = dict[str, Surroundings]
"""By `pin_name`."""


async def read_pins(store: Store, run: str, hmac_key: HmacKey) -> tuple[Pins, int]:
    """Return the surroundings of a queue's versions and proposals, and the revision of their key."""
    value = await store.get(store_schema.pins(run))
    if value is None:
        return {}, 0
    data = hmac_key.decrypt("pins", value.data, run.encode())
    pins: Pins = {} if data is None else load_stored(zlib.decompress(data))
    return {name: with_all_fields(pinned) for name, pinned in pins.items()}, value.rev


def encrypt_pins(pins: Pins, run: str, hmac_key: HmacKey) -> bytes:
    return hmac_key.encrypt("pins", zlib.compress(pickle.dumps(pins)), run.encode())


def blobs_of(dag: Dag) -> set[str]:
    return {spec.blob for spec in dag.nodes.values() if spec.blob}


def codes_of(blobs: Iterable[str], read_code: Callable[[str], bytes]) -> list[bytes]:
    codes = []
    for blob in sorted(blobs):
        with suppress(HexdagError):  # the node whose code is lost says so
            codes.append(read_code(blob))
    return codes


def files_in(codes: Iterable[bytes]) -> dict[str, module_files.ModuleFile]:
    return {name: file for code in codes for name, file in module_files.loads(modules_in(code)).items()}


def modules_of(versions: Sequence[Version], pinned: Surroundings, read_code: Callable[[str], bytes]) -> bytes:
    """Return the user's modules for the last of some versions. All of its nodes share one copy of each.

    The cell proposes modules apart from nodes, so an edited node cannot bring a rejected setting along. A node that
    was proposed in another way, as by `reload`, brings the texts that it was made from."""
    last = versions[-1]
    blobs = blobs_of(last.dag)
    files = files_in(codes_of(blobs, read_code)) | module_files.loads(pinned.modules or b"")
    earlier = blobs_of(versions[0].dag)
    for version in versions[1:]:
        new = (blobs_of(version.dag) & blobs) - earlier
        earlier |= new
        if not version.from_cells and pin_name(version.inputs) == pin_name(last.inputs):
            brought = files_in(codes_of(new, read_code))
            files |= {name: file for name, file in brought.items() if file.text != files[name].text}
    return module_files.dumps(dict(sorted(files.items())))
