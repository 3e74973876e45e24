"""A global semaphore, lock or retry decorator does its job on workers, or is refused with advice that keeps a limit."""

import asyncio
import threading
from hashlib import sha256

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.code.identity.function_code import code_of
from hexdag_lab.pickling import ship
from tests.worker.notebook_cells import new_notebook


def on_worker(value, run="a run"):
    data = ship.pack_value(value, "it")
    return ship.unpack(data, sha256(data).hexdigest(), scope=run)


@pytest.mark.parametrize("kind", [asyncio.Semaphore, asyncio.BoundedSemaphore, asyncio.Lock])
def test_use_changes_no_digest_and_the_nodes_of_a_run_share_one(kind, monkeypatch):
    gate = kind()
    monkeypatch.setitem(globals(), "gates", [gate])

    async def ask():
        async with gate:
            await asyncio.sleep(0)
        return gate

    async def twice(fn):
        return (await asyncio.gather(fn(), fn()))[0]

    before = code_of(ask)
    asyncio.run(twice(ask))
    assert code_of(ask) == before
    first, second, other = (asyncio.run(twice(on_worker(ask, run))) for run in "aab")
    assert first is second is not other


def test_a_lock_inside_a_librarys_object_is_copied_with_it():
    condition = asyncio.Condition()
    assert on_worker(condition)._lock is not on_worker(condition)._lock


def test_a_waiter_that_is_cancelled_loses_no_place():
    gate = on_worker(asyncio.Semaphore(1))

    async def scene():
        await gate.acquire()
        early, late, last = (asyncio.create_task(gate.acquire()) for _ in range(3))
        await asyncio.sleep(0)
        early.cancel()
        await asyncio.sleep(0)
        gate.release()
        late.cancel()
        await last
        assert gate.locked()
        gate.release()
        assert not gate.locked()

    asyncio.run(scene())


CROWD = """
gate = asyncio.Semaphore(2)

async def visit(inside):
    async with gate:
        inside.touch()
        await asyncio.sleep(0.02)
        count = len(list(inside.parent.glob('inside*')))
        inside.unlink()
    return count

async def visits(folder):
    (folder / f'ready{os.getpid()}').touch()
    while len(list(folder.glob('ready*'))) < 2:
        await asyncio.sleep(0.01)
    return max(await asyncio.gather(*(visit(folder / f'inside{os.getpid()}-{n}') for n in range(10))))

def one(folder): return asyncio.run(visits(folder))
def other(folder): return asyncio.run(visits(folder))
"""


@pytest.mark.slow
@pytest.mark.dask
def test_a_semaphore_limits_nodes_in_two_processes(monkeypatch, tmp_path):
    names = new_notebook(monkeypatch, tmp_path)(CROWD)
    with hx.Lab(workers=2, store="memory://") as lab:
        run = lab.start(hx.Dag.of(names["one"], names["other"]), inputs={"folder": tmp_path})
        assert max(run.wait(100).values()) == 2


@pytest.mark.parametrize("kind", [threading.Semaphore, threading.Lock, threading.RLock])
def test_a_limit_for_threads_is_refused_with_its_helpers_name_and_the_options_that_replace_it(kind):
    gate = kind()
    node = eval("lambda: limited()", {"limited": lambda: gate})
    with pytest.raises(hx.SchemaError, match=r"`limited`.*concurrency=.*exclusive="):
        on_worker(node)


def test_a_helper_under_tenacity_retries_on_a_worker(monkeypatch):
    tenacity = pytest.importorskip("tenacity")
    for method in {"__getstate__", "__setstate__"} & vars(tenacity.BaseRetrying).keys():  # as before its release 9.2
        monkeypatch.delattr(tenacity.BaseRetrying, method)

    @tenacity.retry(stop=tenacity.stop_after_attempt(3))
    def flaky(divisors):
        return 6 / divisors.pop()

    assert on_worker(flaky)([2, 0, 0]) == 3
