"""The result of an agent that computes depends on its `files=` and on what its code reads, and on no other file."""

from pathlib import Path

import pytest

import hexdag_lab as hx

from .answered import WORDS, answered, question
from .kit import COMPUTES, add_analyst, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]
SCALED = "def answer(sales):\n    return int(sales['units'].sum()) * int(open('factor.txt').read())\n"


@pytest.fixture
def lab_options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return {}


def watched_paths(run):
    run.wait(120)
    return run.state.nodes["answer"].files.paths


def test_what_the_lab_reads_for_the_sandbox_is_not_watched(lab, serve):
    run, _ = answered(lab, serve)

    fork = run.fork(inputs={"sales": sales_of(4, 5)})

    assert watched_paths(fork) == watched_paths(run) == ()
    assert "It reads" not in fork.code()


def test_words_alone_depend_only_on_the_declared_files(lab, serve):
    Path("notes.txt").write_text("1")
    add_analyst(lab, serve, python("len(sales)"), WORDS, WORDS)

    run = lab.start(hx.Dag.of(question(files=["notes.txt"])), inputs={"sales": sales_of(1, 2, 3)})

    assert watched_paths(run) == ("notes.txt",)


@pytest.mark.parametrize("sandbox", [hx.Sandbox(read=["factor.txt", "unread.txt"]), False], ids=["read", "none"])
def test_a_file_that_the_code_reads_makes_its_result_stale(lab, serve, sandbox):
    for name in ("factor.txt", "notes.txt", "unread.txt"):
        Path(name).write_text("1")
    add_analyst(lab, serve, python(SCALED), WORDS, sandbox=sandbox)
    run = lab.start(hx.Dag.of(question(files=["notes.txt"])), inputs={"sales": sales_of(1, 2, 3)})
    assert watched_paths(run) == ("factor.txt", "notes.txt")

    Path("factor.txt").write_text("10")

    assert "factor.txt" in run.stale["answer"]
    run.run_stale()
    assert run.wait(120)["answer"] == 60
    assert watched_paths(run) == ("factor.txt", "notes.txt")
    assert not run.stale
