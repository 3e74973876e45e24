"""Snapshots of a run's state, so that attaching a long run need not fold its whole journal.

A snapshot is a pickle, which is five times as fast as JSON. It is only loaded if it is signed with the lab's key
(`HmacKey`), and if the core's source code has not changed, because other versions of its records would be read wrongly.
Otherwise the journal is folded. Functions are not included. Graphs of later versions are not included either: they are
rebuilt from their proposals.
"""

from __future__ import annotations

import hashlib
import pickle
import zlib
from functools import cache
from pathlib import Path
from typing import Any

from hexdag_lab import core
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.code.source.definitions import NodeSource
from hexdag_lab.core.dag.formats.spec_data import spec_from_data, spec_to_data
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.state import RunState


class _SnapshotPickler(pickle.Pickler):
    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, NodeSpec):
            return _spec, (spec_to_data(value), value.source)  # the pickle has a source that nodes share only once
        return NotImplemented


class _Compressing:
    """Compresses a pickle while it is written, so that a large state is not in memory twice."""

    def __init__(self) -> None:
        self._packer = zlib.compressobj(1)
        self._blocks: list[bytes] = []

    def write(self, data: bytes) -> None:
        self._blocks.append(self._packer.compress(data))

    def finish(self) -> bytes:
        return b"".join([*self._blocks, self._packer.flush()])


def _spec(data: dict[str, Any], source: NodeSource | None) -> NodeSpec:
    return spec_from_data(data) if source is None else spec_from_data(data | {"source": 0}, sources=[source])


def packed(state: RunState) -> bytes:
    """The state of a started run as bytes, without the functions of its nodes."""
    first, *later = state.versions
    out = _Compressing()
    nothing: Any = None  # `unpacked` restores the graphs
    lean = state._replace(versions=(first, *(version._replace(dag=nothing) for version in later)), dag=nothing)
    _SnapshotPickler(out, 5).dump((lean, [version.digest for version in state.versions]))
    return out.finish()


def unpacked(data: bytes) -> RunState:
    """The inverse of `packed`. Raises `SchemaError` if the graphs cannot be restored exactly. Unpickling can run code,
    so check the signature first."""
    state, digests = pickle.loads(zlib.decompress(data))
    versions = [state.versions[0]]
    for version in state.versions[1:]:
        dag = versions[-1].dag.apply(state.proposals[version.proposal].changeset).numbered(version.number)
        versions.append(version._replace(dag=dag))
    if [version.digest for version in versions] != digests:
        raise SchemaError("the versions of this snapshot do not match their digests")
    made: RunState = state._replace(versions=tuple(versions), dag=versions[-1].dag)
    return made


@cache
def code() -> str:
    """The SHA-256 of the core's source code in hexadecimal; "" if there is no source."""
    files = sorted(Path(core.__path__[0]).rglob("*.py"))
    whole = hashlib.sha256()
    for file in files:
        whole.update(file.read_bytes() + b"\0")
    return whole.hexdigest() if files else ""
