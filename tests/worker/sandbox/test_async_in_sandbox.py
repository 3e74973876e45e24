"""An async node in a study's sandbox."""

from __future__ import annotations

import asyncio

import hexdag_lab as hx
from tests.worker.sandbox.confined import MARKS, confined

pytestmark = MARKS


def test_its_tasks_threads_and_safe_points_work() -> None:
    async def name() -> str:
        await asyncio.sleep(0.001)
        hx.context().checkpoint(1)
        return hx.context().node

    async def asks() -> list[str]:
        return list(await asyncio.gather(name(), asyncio.to_thread(lambda: hx.context().node)))

    assert confined(asks).value == ["n", "n"]
