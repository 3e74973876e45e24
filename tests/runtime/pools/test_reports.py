"""How the reports of a Dask worker travel: with the end of the task, before it, in one message to the scheduler."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.serial import loads
from hexdag_lab.worker.context import Note
from hexdag_lab.worker.dask import outbox
from hexdag_lab.worker.dask.tasks import _reporters
from tests.runtime.kit import PATIENCE, until
from tests.runtime.pools.own_client import client_of

pytestmark = pytest.mark.dask

SAID = "_hexdag_test_said"


@pytest.fixture
def dask_lab() -> Iterator[hx.Lab]:
    with hx.Lab(pool="dask", store="memory://", workers=1, grouping=False) as lab:
        until(lambda: lab.workers())
        yield lab


def listen(dask_worker: Any) -> None:
    """Write down what a worker says to its scheduler, by kinds; nothing goes by the clock alone."""
    outbox.BATCH_WINDOW = 600.0
    said: list[str] = []
    send = dask_worker.batched_send

    def batched_send(message: dict[str, Any]) -> None:
        said.append(f"{message['op']} {message.get('msg', '')}")
        send(message)

    dask_worker.batched_send = batched_send
    setattr(dask_worker, SAID, said)


def said(dask_worker: Any) -> list[str]:
    return list(getattr(dask_worker, SAID))


def deafen(dask_worker: Any) -> None:
    """Make a worker one of a Dask that takes no plugins."""
    dask_worker.plugin_add = None


def chain() -> hx.Dag:
    nodes = [hx.NodeSpec(f"n{i}", lambda **ups: 1).after(*([f"n{i - 1}"] if i else [])) for i in range(5)]
    return hx.Dag.of(*nodes)


@pytest.mark.slow
def test_the_end_of_an_attempt_is_told_right_before_the_end_of_its_task(dask_lab: hx.Lab) -> None:
    with client_of(dask_lab) as client:
        client.run(listen)
        dask_lab.start(chain()).wait(PATIENCE)
        until(lambda: str(client.run(said)).count("task-finished") == 5, "also the last task has ended")
        (told,) = client.run(said).values()
    ends = [number for number, line in enumerate(told) if line.startswith("task-finished")]
    for number, end in enumerate(ends):
        report = told[end - 1]
        assert report.startswith("log-event")
        assert '"!":"Succeeded"' in report
        assert f'"node":"n{number}"' in report


@pytest.mark.slow
def test_a_dask_without_such_a_plugin_tells_it_all_the_same(dask_lab: hx.Lab) -> None:
    with client_of(dask_lab) as client:
        client.run(deafen)
        assert dask_lab.start(chain()).wait(PATIENCE)["n4"] == 1


def tell_twice(run: str, dask_worker: Any) -> list[list[str]]:
    """On a worker's loop, where nothing leaves meanwhile: the texts in each message that waits there."""
    (desk,) = _reporters.values()
    for text in ("one", "two"):
        desk.outbox.say(run, Note(time.time(), "n0", 1, text))
        desk.outbox.flush()
    waiting = [message["msg"] for message in dask_worker.batched_stream.buffer if message["op"] == "log-event"]
    return [[loads(data).text for _, data in rows] for rows in waiting]


@pytest.mark.slow
def test_what_is_told_before_the_last_message_has_left_goes_in_it(dask_lab: hx.Lab) -> None:
    run = dask_lab.start(chain())
    run.wait(PATIENCE)
    with client_of(dask_lab) as client:
        assert list(client.run(tell_twice, run.id).values()) == [[["one", "two"]]]
