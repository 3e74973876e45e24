"""`up` leads a lab for others, `standby` waits for it to end, and both say what is wrong in one line."""

from __future__ import annotations

import signal
import time

import pytest

import hexdag_lab as hx
from tests.cli.conftest import Shell, until
from tests.runtime.hook_server import hooks


@pytest.mark.slow
def test_up_leads_alone_and_hands_over_to_a_standby_when_it_is_told_to_end(shell: Shell) -> None:
    up = shell.start("up", "--pool", "inline")
    assert up.stdout is not None
    assert ": leads" in up.stdout.readline()
    assert "another process leads this lab" in shell("up", "--pool", "inline", code=2)
    standby = shell.start("standby", "--pool", "inline")
    assert standby.stdout is not None
    assert ": stands by" in standby.stdout.readline()
    assert "the service has ended" in shell("down")
    assert "has ended" in up.stdout.read()
    assert up.wait(20) == 0
    takeover = standby.stdout.readline()
    assert ": leads" in takeover
    assert time.strptime(takeover[:10], "%Y-%m-%d")
    standby.send_signal(signal.SIGINT)
    assert "has ended" in standby.stdout.read()
    assert standby.wait(20) == 0


GRAPH = """
import hexdag_lab as hx

@hx.node
def answer():
    return 42

dag = hx.Dag.of(answer)
"""


@pytest.mark.slow
def test_a_graph_of_a_file_runs_in_the_service_that_leads(shell: Shell) -> None:
    up = shell.start("up", "--pool", "inline")
    assert up.stdout is not None
    assert ": leads" in up.stdout.readline()
    (shell.home / "graph.py").write_text(GRAPH)
    assert "answer = 42" in shell("run", "graph.py")
    assert "SUCCEEDED" in shell("runs")
    assert up.poll() is None


@pytest.mark.slow
def test_a_client_that_names_no_blobs_uses_those_of_the_service(shell):
    up = shell.start("up", "--pool", "inline", "--blobs", "elsewhere")
    assert ": leads" in up.stdout.readline()
    (shell.home / "graph.py").write_text(GRAPH)
    assert "answer = 42" in shell("run", "graph.py")
    assert not (shell.home / ".hexdag" / "blobs").exists()


@pytest.mark.slow
@pytest.mark.process
def test_a_service_tells_people_while_no_notebook_is_open(shell: Shell) -> None:
    question = hx.question("column", "Which column?", ["price", "rooms"])
    with hooks() as all_of_it, hooks() as hers:
        shell.environment["HEXDAG_NOTIFY"] = f"marie=json://127.0.0.1:{hers.port}/?verify=no"
        up = shell.start(
            "up", "--pool", "inline", "--owner", "dana", "--notify", f"json://127.0.0.1:{all_of_it.port}",
            "--link", "https://lab.example.org/",
        )  # fmt: skip
        assert up.stdout is not None
        assert ": leads" in up.stdout.readline()
        with hx.Lab(store=f"sqlite:///{shell.home}/.hexdag/lab.db", leader=False, owner="dana") as lab:
            lab.start(hx.Dag.of(question), run_id="flats")
        until(lambda: all_of_it.told)
        assert all_of_it.told[0]["title"] == "dana: run flats needs you"
        assert "https://lab.example.org/?run=flats" in all_of_it.told[0]["message"]
        shell("answer", "flats/column.1", "price", "--by", "dana")
        until(lambda: len(all_of_it.told) == 2)
        assert all_of_it.told[1]["title"] == "dana: run flats is SUCCEEDED"
        assert not hers.told, "it needs nothing of her"


def test_there_is_nothing_to_end_where_nobody_leads(shell: Shell) -> None:
    assert "there is no lab in sqlite:///.hexdag/lab.db yet" in shell("down", code=2)


@pytest.mark.slow
def test_up_with_nothing_to_do_ends_after_its_idle_time(shell: Shell) -> None:
    up = shell.start("up", "--pool", "inline", "--idle", "0.5")
    until(lambda: up.poll() is not None)
    assert up.stdout is not None
    assert "nothing to do for 0.5 s" in up.stdout.read()
    assert up.returncode == 0


@pytest.mark.slow
def test_a_store_that_is_down_is_said_within_5_seconds(shell: Shell) -> None:
    began = time.monotonic()
    said = shell("up", "--store", "redis://127.0.0.1:9", code=2)
    assert "the store redis://127.0.0.1:9/0 does not answer" in said
    assert time.monotonic() - began < 5 + 3, "5 s, and what a Python takes to start"


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (("--ttl", "0.1"), "--ttl must be 1 s or more, not 0.1"),
        (("--ttl", "nan"), "--ttl must be 1 s or more"),
        (("--store", "memory://"), "other processes cannot use a store in memory"),
        (("--pool", "nonsense"), "nonsense"),
        (("--notify", "marie=nonsense://x"), "'nonsense' is not a service that apprise supports"),
        (("--notify", "json://127.0.0.1:9", "--link", "https://lab/?token=x"), "name the recipient"),
    ],
)
def test_what_cannot_be_is_said(shell: Shell, words: tuple[str, ...], said: str) -> None:
    assert said in shell("up", *words, code=2)
