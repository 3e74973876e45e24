"""A service whose store does not answer now and then, while it continues the runs of the last leader."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.connection import service
from hexdag_lab.lab.connection.connect import LeaderOptions
from hexdag_lab.lab.connection.registry import Announcement
from hexdag_lab.ports import Row, StoreAway, Value
from hexdag_lab.runtime.leader import led_runs
from hexdag_lab.runtime.stores.sqlite import SqliteStore
from tests.lab.conftest import until

PATIENCE = 30  #: seconds


class Unsteady(SqliteStore):
    """Each key and each stream has no answer when it is read for the first time after `begin`."""

    answered: set[str] | None = None
    missed = 0

    def begin(self) -> None:
        self.answered = set()

    def _reach(self, *names: str) -> None:
        if self.answered is not None and (new := {*names} - self.answered):
            self.answered |= new
            self.missed += 1
            raise StoreAway("the store does not answer")

    async def get(self, key: str) -> Value | None:
        self._reach(key)
        return await super().get(key)

    async def get_all(self, keys: Sequence[str]) -> list[Value | None]:
        self._reach(*keys)
        return await super().get_all(keys)

    async def read(self, stream: str, after: int = 0, limit: int = 1000) -> list[Row]:
        self._reach(stream)
        return await super().read(stream, after, limit)


class Told(Announcement):
    """Tells the store when the service begins to lead."""

    def __init__(self, url: str, store: Unsteady) -> None:
        super().__init__(url, "dana")
        self._store = store

    def made(self, leads: bool) -> None:
        super().made(leads)
        self._store.begin()


@pytest.fixture
def _at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (service, led_runs):
        monkeypatch.setattr(module, "AGAIN", 0.01)


@pytest.mark.slow
@pytest.mark.usefixtures("_at_once")
def test_runs_go_on_however_often_the_store_does_not_answer_at_first(url: str) -> None:
    asks = hx.question("column", "Which column?", ["price", "rooms"])
    ids = ["flats", "houses"]
    with hx.Lab(pool="inline", store=url, owner="dana") as lab:
        runs = [lab.start(hx.Dag.of(asks), run_id=run_id) for run_id in ids]
        until(lambda: all(run.questions for run in runs))
    with hx.Lab(store=url, leader=False, owner="dana") as lab:  # nobody leads: this answer waits in the inbox
        lab.answer("flats/column.1", "dana", "price")

    def use() -> list[Any]:
        with hx.Lab(store=url, leader=False, owner="dana") as lab:
            lab.answer("houses/column.1", "dana", "rooms")
            return [lab.attach(run_id).wait(PATIENCE) for run_id in ids]

    async def serve() -> list[Any]:
        store, said = Unsteady(url.removeprefix("sqlite:///")), list[str]()
        entrance = LeaderOptions.of("inline", url, None, None, 1, 0, may_lead=True)._replace(store=store)
        leading = asyncio.create_task(service.Service(entrance, "dana", said.append, Told(url, store)).up())
        try:
            return await asyncio.wait_for(asyncio.to_thread(use), PATIENCE)
        finally:
            leading.cancel()
            assert store.missed > 3, said

    assert asyncio.run(serve()) == [{"column": "price"}, {"column": "rooms"}]
