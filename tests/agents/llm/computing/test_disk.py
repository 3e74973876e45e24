"""`gc` and `export` keep the result that an analyst may still propose, and `gc` frees those of its earlier tries."""

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.testing.endpoint import ToolCall
from tests.agents.llm.computing.kit import COMPUTES, add_analyst, python, sales_of
from tests.cli.conftest import Shell
from tests.lab.large_results import opened, url_of

pytestmark = [*COMPUTES, pytest.mark.slow]
SIZE = 100_000


@hx.tool(approve=True)
def publish() -> str:
    """Publish the result."""
    return "published"


def text_of(letter, *, draws=False):
    """A try whose function returns a large text. With a chart, the value of its step is a blob too."""
    chart = "    sales.plot()\n" if draws else ""
    return python(f"def answer(sales):\n{chart}    return {letter!r} * {SIZE} * len(sales)\n")


def letters_on_disk(lab):
    blobs = connection_of(lab).shipping.blobs
    starts = (blobs.get(blob.sha256)[-SIZE // 2 :][:1].decode() for blob in blobs.listed() if blob.size > 2 * SIZE)
    return "".join(sorted(starts))


def command(home, *words, store="lab"):
    return Shell(home)("--store", url_of(home, store), *words)


def paused_after(lab, serve, *tries):
    """Return a run whose analyst has made these tries, and waits for a person before it says its words."""
    server = add_analyst(lab, serve, *tries, ToolCall("publish"), "Done.", tools=[publish])
    run = lab.start(goal="Repeat a letter.", inputs={"sales": sales_of(1, 2, 3)}, run_id="r")
    run.wait_for_inbox(200)
    return run, server


def finished(run):
    run.wait_for_inbox(200)[0].vote("dana", "approve")
    return run.wait(200)["answer"]


@pytest.mark.parametrize("draws", [False, True], ids=["a small step", "a step with a chart"])
def test_gc_keeps_the_latest_working_try_of_a_waiting_task_and_no_earlier_one(serve, tmp_path, draws):
    later_tries = [python("def answer(sales):\n    return 1 / 0\n"), python(f"print({'f' * 64!r})")]
    with opened(tmp_path) as lab:
        _, server = paused_after(lab, serve, text_of("a"), text_of("b", draws=draws), *later_tries)
        assert letters_on_disk(lab) == "ab"
    command(tmp_path, "gc", "--older-than", "0")
    with opened(tmp_path) as lab:
        assert letters_on_disk(lab) == "b"
        assert finished(lab.attach("r")) == "b" * SIZE * 3
    assert len(server.asked) == 7  # five calls of tools, the words, and the words after the news of the failed try


def test_gc_keeps_all_tries_that_a_model_has_asked_for_at_once(serve, tmp_path):
    with opened(tmp_path) as lab:
        paused_after(lab, serve, text_of("a"), [text_of("b"), text_of("c")])
        command(tmp_path, "gc", "--older-than", "0")
        assert letters_on_disk(lab) == "bc"


def test_an_export_has_the_try_of_a_waiting_task(serve, tmp_path):
    with opened(tmp_path) as lab:
        paused_after(lab, serve, text_of("a"), text_of("b"))
    command(tmp_path, "export", "r", "r.zip")
    (tmp_path / "other").mkdir()
    command(tmp_path, "import", "r.zip", store="other/lab")
    with opened(tmp_path, "other/lab") as lab:
        assert letters_on_disk(lab) == "b"


def test_a_model_that_returns_to_a_try_whose_result_was_freed_gets_it_computed_again(serve, tmp_path, pool):
    with hx.Lab(pool=pool, store=url_of(tmp_path), owner="dana") as lab:
        add_analyst(lab, serve, text_of("a"), text_of("b"), "It is b.", text_of("a"), "It is a.")
        run = lab.start(goal="Repeat a letter.", inputs={"sales": sales_of(1, 2, 3)})
        run.wait(200)
        command(tmp_path, "gc", "--older-than", "0")
        assert letters_on_disk(lab) == "b"
        run.steer("answer", "Take your first letter")
        assert run.wait(200)["answer"] == "a" * SIZE * 3
        assert run.explanation("answer") == "It is a."
        run.prune(keep=1)
        assert letters_on_disk(lab) == "a"
