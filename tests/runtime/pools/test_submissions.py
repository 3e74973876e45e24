"""What a Dask scheduler keeps of the tasks that a pool has submitted."""

import asyncio

import pytest
from distributed import Scheduler

from hexdag_lab.runtime.pools.dask.connection import DaskConnection
from tests.runtime.stores.load import until


@pytest.mark.dask
def test_the_scheduler_keeps_nothing_of_a_submission_that_is_over() -> None:
    async def scenario() -> None:
        async with Scheduler(host="127.0.0.1", port=0, dashboard_address="127.0.0.1:0") as scheduler:
            connection = DaskConnection(scheduler.address, blobs=None)
            await connection.open({})
            for number in range(3):
                key = f"fit-{number}"
                future = connection.get({key: (int, number)}, None, order={key: number})[key]
                await until(lambda key=key: key in scheduler.tasks)
                future.release()
            await until(lambda: not scheduler.tasks)
            spans = scheduler.extensions["spans"].spans.values()
            assert len(spans) > 0
            await connection.close()
            assert [entry for span in spans for entry in span.metadata["collections"]] == []

    asyncio.run(scenario())
