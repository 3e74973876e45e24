"""A node that would fail of its own timeout around a question waits for the answer, and starts again."""

import asyncio
import contextlib
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import anyio
import pytest

import hexdag_lab as hx
from tests.tools.desk import ME, chat, error_of, lines, open_gate, pass_gate, pay, request, result, start, until

ADVICE = "'work' gave up on a question"


def ask():
    return hx.context().question("Send it?", ["yes", "no"])


async def ask_in_task():
    return ask()


@contextlib.asynccontextmanager
async def at_gate(book, expire):
    """The test decides for each attempt whether its time runs out."""

    async def clock():
        is_open = Path(f"{book}.{hx.context().attempt}").exists
        while not is_open():  # noqa: ASYNC110 - the test may be in another process
            await asyncio.sleep(0.01)
        expire()

    task = asyncio.create_task(clock())
    try:
        yield
    finally:
        task.cancel()


async def limited(book, work=ask_in_task):
    async with asyncio.timeout(None) as limit, at_gate(book, lambda: limit.reschedule(0)):
        return await work()


async def in_task(book):
    return await limited(book, lambda: asyncio.create_task(ask_in_task()))


async def in_thread(book):
    return await limited(book, lambda: asyncio.to_thread(ask))


async def under_anyio(book):
    with anyio.fail_after(None) as limit:
        async with at_gate(book, lambda: setattr(limit, "deadline", 0)):
            return ask()


async def in_pool(book):
    future = ThreadPoolExecutor(1).submit(ask)
    pass_gate(book, 1)
    return future.result(timeout=0 if hx.context().attempt == 1 else None)


async def in_group(book):
    async with asyncio.TaskGroup() as group:
        task = group.create_task(limited(book))
    return task.result()


async def with_own_error(book):
    try:
        return await limited(book)
    except TimeoutError as error:
        raise RuntimeError("too slow") from error


def sender(caller=limited, **options):
    @hx.node(effects=True, **options)
    async def work(book, url):
        draft = chat(url, "Draft it")
        pay(book, 1)
        return await caller(book), draft

    return work


def time_out(lab, run, book):
    """Return the question as it was before the timeout."""
    question = request(lab)
    open_gate(book, 1)
    until(lambda: any(entry.intent.renews for entry in run.state.steps.waiting_in("work")))
    return question


@pytest.mark.parametrize("caller", [limited, in_task, in_thread, under_anyio, in_pool, in_group, with_own_error])
def test_the_question_stays_open_and_nothing_is_repeated(lab, book, model, caller):
    run = start(lab, sender(caller), book=book, url=model.url)
    time_out(lab, run, book).answer(ME, "yes")
    assert result(run) == ("yes", "draft 1")
    assert (lines(book), len(run.state.questions)) == (["1"], 1)


def test_the_question_outlasts_a_restart_of_the_lab(restartable, book, model):
    run = start(restartable.lab, sender(), book=book, url=model.url)
    question = time_out(restartable.lab, run, book)
    run = restartable.restart(run)
    assert request(restartable.lab).id == question.id
    request(restartable.lab).answer(ME, "no")
    assert result(run) == ("no", "draft 1")


def test_a_cancel_ends_that_wait(any_lab, book, model):
    run = start(any_lab, sender(), book=book, url=model.url)
    time_out(any_lab, run, book)
    run.cancel()
    until(lambda: run.status == "CANCELLED" and not any_lab.inbox())


async def catching(book):
    with contextlib.suppress(TimeoutError):
        return await limited(book)


@pytest.mark.parametrize("node", [sender(catching), sender(on_error=lambda failure: (None, "draft 1"))])
def test_code_that_handles_the_timeout_goes_on_and_is_warned(lab, book, model, node, recwarn):
    run = start(lab, node, book=book, url=model.url)
    request(lab)
    open_gate(book, 1)
    until(lambda: run.state.resting)
    assert result(run) == (None, "draft 1")
    assert any(ADVICE in str(warning.message) for warning in recwarn)
    assert not lab.inbox()


@hx.tool(read_only=True)
async def ask_in_tool():
    return ask()


def test_a_timeout_around_a_tool_that_asks_is_explained(lab, book, model, recwarn):
    run = start(lab, sender(lambda book: limited(book, ask_in_tool)), book=book, url=model.url)
    request(lab)
    open_gate(book, 1)
    until(lambda: run.state.resting)
    assert "TimeoutError" in error_of(run)
    assert any(ADVICE in str(warning.message) for warning in recwarn)


def test_a_node_that_has_acted_without_the_answer_fails(lab, book, model, recwarn):
    async def acting(book):
        await catching(book)
        pay(book, 2)
        raise TimeoutError

    run = start(lab, sender(acting), book=book, url=model.url)
    request(lab)
    open_gate(book, 1)
    until(lambda: run.state.resting)
    assert "TimeoutError" in error_of(run)
    assert any(ADVICE in str(warning.message) for warning in recwarn)


def test_a_node_whose_restart_loses_the_answer_does_not_ask_for_ever(lab, book, model, recwarn):
    @hx.node(effects=True)
    async def work(book, url):
        chat(url, f"It is {time.time()}.")
        return await limited(book)

    run = start(lab, work, book=book, url=model.url)
    time_out(lab, run, book).answer(ME, "yes")
    request(lab)
    open_gate(book, 2)
    until(lambda: run.status == "FAILED")
    assert "TimeoutError" in error_of(run)
    assert any(ADVICE in str(warning.message) for warning in recwarn)
