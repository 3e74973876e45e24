"""Results of steps that ran side by side are replayed in the order in which they came."""

import asyncio
import itertools
from concurrent.futures import ThreadPoolExecutor, as_completed

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.steps.record import NEW_SCOPE, PassProgress
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.tools.desk import ME, chat, lines, note, request, result, start, until

TOPICS = ("a", "b", "c")


def after_later_topics(book, topic):
    """The first time, the last topic is found first."""
    later = TOPICS[TOPICS.index(topic) + 1 :]
    until(lambda: set(later) <= set(lines(f"{book}.found")))
    return topic


@hx.tool(read_only=True)
def search(book, topic):
    return after_later_topics(book, topic)


@hx.tool(approve=True)
def publish(book, text):
    note(book, text)
    return text


def find(book, url, topic, tools):
    return search(book, topic) if topic in tools else chat(url, topic)


def write_up(book, url, found):
    draft = chat(url, f"write {''.join(found)}")
    note(f"{book}.drafts", draft)
    return publish(book, draft)


def on_threads(book, url, tools):
    found = []
    with ThreadPoolExecutor(3) as pool:
        for job in as_completed([pool.submit(find, book, url, topic, tools) for topic in TOPICS]):
            found.append(job.result())
            note(f"{book}.found", found[-1])
    return write_up(book, url, found)


async def on_tasks(book, url, tools):
    found = []
    for task in asyncio.as_completed([asyncio.to_thread(find, book, url, topic, tools) for topic in TOPICS]):
        found.append(await task)
        note(f"{book}.found", found[-1])
    return write_up(book, url, found)


def in_turn(book, url, tools):
    return "".join(find(book, url, topic, tools) for topic in ("a", "c"))


@pytest.fixture
def writer(book):
    drafts = itertools.count(1)

    def script(prompt):
        return after_later_topics(book, prompt) if prompt in TOPICS else f"{prompt}, draft {next(drafts)}"

    with ScriptedEndpoint(script) as endpoint:
        yield endpoint


@pytest.mark.slow
@pytest.mark.parametrize("tools", ["", "b", "abc"])
@pytest.mark.parametrize("work", [on_threads, on_tasks])
def test_restarts_pay_for_nothing_again_and_need_one_vote(restartable, book, writer, work, tools):
    run = start(restartable.lab, hx.NodeSpec("work", work), book=book, url=writer.url, tools=tools)
    asked = request(restartable.lab)
    for passes in (2, 3):
        run = restartable.restart(run)
        until(lambda: len(lines(f"{book}.drafts")) == passes)  # noqa: B023
    restartable.lab.proposal(asked.id).vote(ME, "approve")
    assert result(run) == "write cba, draft 1"
    assert "".join(lines(f"{book}.found")) == "cba" * 3
    assert len(writer.asked) == 4 - len(tools)


@pytest.mark.slow
def test_edited_code_that_takes_other_steps_gets_its_results(lab, book, writer):
    run = start(lab, hx.NodeSpec("work", on_threads), book=book, url=writer.url, tools="")
    request(lab)
    run.reload(hx.NodeSpec("work", in_turn), rerun=True)
    assert result(run) == "ac"
    assert len(writer.asked) == 4


def with_results(scope, *results):
    for key, at, seconds in results:
        scope = scope.after_result(key, at, seconds, has_rivals=False)
    return scope


def test_steps_that_follow_each_other_have_no_order_to_keep():
    assert not with_results(NEW_SCOPE, ("a", 10, 2), ("b", 13, 2)).arrivals


def test_a_new_result_comes_after_the_last_recorded_one_in_whatever_order_those_were_asked_for():
    scope = with_results(NEW_SCOPE, ("a", 10, 2), ("b", 11, 3))._replace(progress=PassProgress())
    for key in ("b", "a"):
        scope = scope.after_replay(key, has_rivals=False)
    scope = with_results(scope, ("c", 99, 1))
    assert {key: arrival.after for key, arrival in scope.arrivals.items()} == {"b": "a", "c": "b"}
