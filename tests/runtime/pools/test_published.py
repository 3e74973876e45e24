"""A version of a run is sent when a worker asks for it, and once; who asks after its end is told so."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.serial import loads
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.runtime.pools.dask import worker_commands
from hexdag_lab.runtime.pools.dask.worker_commands import GraphVersions
from hexdag_lab.worker.versions import OVER
from tests.runtime.kit import open_gate, pass_gate, until


class Metadata:
    """Stands for the way to a scheduler, and remembers what was written there."""

    def __init__(self) -> None:
        self.written: list[tuple[str, bytes]] = []
        self.up = True

    async def publish(self, keys: list[str], value: bytes) -> None:
        await asyncio.sleep(0)
        if not self.up:
            raise ConnectionError("there is no scheduler now")
        self.written.append((keys[-1], value))

    @property
    def versions(self) -> list[str]:
        return [version for version, _ in self.written]


@pytest.fixture
def metadata() -> Metadata:
    return Metadata()


@pytest.fixture
def published(metadata: Metadata) -> GraphVersions:
    """Three versions of a run."""
    made = GraphVersions("topic", metadata)
    dag = hx.Dag.of(hx.NodeSpec("n1", int))
    made.add("run", 1, dag)
    for version in (2, 3):
        change = hx.Changeset.on(dag).add_node(hx.NodeSpec(f"n{version}", int))
        made.add("run", version, change)
        dag = dag.apply(change)
    return made


def asked(published: GraphVersions, *versions: int) -> None:
    """Workers ask for these, all at once."""

    async def ask() -> None:
        await asyncio.gather(*(published.show("run", version) for version in versions))

    asyncio.run(ask())


def test_nothing_is_sent_until_a_worker_asks_and_then_what_it_needs(
    published: GraphVersions, metadata: Metadata
) -> None:
    assert metadata.written == []
    asked(published, 3)
    assert metadata.versions == ["2", "3"]  # the worker may have the graph already
    asked(published, 1)
    second, third, first = (loads(data) for _, data in metadata.written)
    assert list(first.apply(second).apply(third)) == ["n1", "n2", "n3"]


def test_no_version_before_a_whole_graph_is_sent(published: GraphVersions, metadata: Metadata) -> None:
    dag = hx.Dag.of(hx.NodeSpec("n4", int))
    published.add("run", 4, dag)
    published.add("run", 5, hx.Changeset.on(dag).add_node(hx.NodeSpec("n5", int)))
    asked(published, 5, 4)
    assert metadata.versions == ["5", "4"]


def test_each_version_is_sent_once_also_to_many_who_ask_at_once(published: GraphVersions, metadata: Metadata) -> None:
    asked(published, 3, 1, 3, 2)
    assert sorted(metadata.versions) == ["1", "2", "3"]


def test_what_did_not_arrive_is_sent_when_a_worker_asks_again(published: GraphVersions, metadata: Metadata) -> None:
    metadata.up = False
    asked(published, 1)
    metadata.up = True
    asked(published, 1)
    assert metadata.versions == ["1"]


def test_a_new_scheduler_is_told_anew(published: GraphVersions, metadata: Metadata) -> None:
    asked(published, 1)
    published.clear()
    asked(published, 1)
    assert metadata.versions == ["1", "1"]


def test_who_asks_after_the_end_is_told_so(published: GraphVersions, metadata: Metadata) -> None:
    published.end("run")
    asked(published, 2)
    assert metadata.written == [("2", OVER)]
    assert not published.runs


def test_a_run_that_ends_while_a_version_is_written_leaves_nothing(
    published: GraphVersions, metadata: Metadata, monkeypatch: pytest.MonkeyPatch
) -> None:
    def ends_meanwhile(change: object) -> bytes:
        published.end("run")
        return b"{}"

    monkeypatch.setattr(worker_commands, "dumps", ends_meanwhile)
    asyncio.run(published.show("run", 3))
    assert metadata.written == []


@pytest.mark.slow
@pytest.mark.dask
def test_a_node_that_outlives_its_run_hears_that_it_has_ended(tmp_path: Path) -> None:
    gate, said = tmp_path / "gate", tmp_path / "said"

    def straggler() -> Any:
        (said.parent / "began").touch()
        pass_gate(str(gate))
        try:
            return len(hx.context().dag)
        except HexdagError as error:
            said.write_text(str(error))
            raise

    with hx.Lab(pool="dask", store="memory://", workers=1) as lab:
        run = lab.start(hx.Dag.of(hx.node(straggler, effects=True)))  # any other would be stopped
        until((said.parent / "began").exists)
        run.cancel()
        until(lambda: not connection_of(lab).client._pool._versions.runs, "the run is over")
        open_gate(gate)
        until(said.exists, "it has asked")
        until(said.read_text)
        assert said.read_text().endswith("the run has ended")
