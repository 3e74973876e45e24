"""The demo's story, held against what the shop, the model's server and the system have seen."""

import getpass
import json
import re
import signal
from contextlib import suppress
from types import SimpleNamespace

import psutil
import pytest

import hexdag_lab as hx
from hexdag_lab.cli.demo_desk import DeskDemo
from hexdag_lab.demo import desk, desk_script
from hexdag_lab.demo.shop import Shop
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from tests.cli.conftest import shell, until
from tests.demo.terminals import read_on, reader, words

__all__ = ["shell"]  # the fixture
ME = getpass.getuser()
INLINE = ("demo", "desk", "--pool", "inline")
QUESTION = "Pay this refund? [y/n]"
REFUND = ("B-04", "refund")
REQUESTS = 26  #: before the test of the fix, which asks again on purpose
WRITES = [
    ("A-17", "mail"),
    ("A-17", "refund"),
    ("A-23", "mail"),
    ("B-04", "mail"),
    ("B-04", "pickup"),
    REFUND,
    ("B-31", "mail"),
    ("B-31", "refund"),
    ("C-12", "mail"),
    ("C-12", "refund"),
    ("D-08", "mail"),
]
pytestmark = pytest.mark.timeout(300)


@pytest.fixture
def outside(tmp_path, monkeypatch):
    """The shop and the model's server of a demo in this process, which outlive it."""
    ledger = tmp_path / "ledger.jsonl"
    ledger.touch()
    shop = Shop(str(ledger))
    with ScriptedEndpoint(desk_script.answer) as server:
        monkeypatch.setattr("hexdag_lab.cli.demo_desk._open_shop", lambda stack: shop)
        monkeypatch.setattr("hexdag_lab.cli.demo_desk.ScriptedEndpoint", lambda script: server)
        yield SimpleNamespace(shop=shop, server=server)


def writes_of(shop):
    return sorted((entry.order, entry.action) for entry in shop.entries())


def has_died(pid):
    with suppress(psutil.NoSuchProcess):
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    return True


@pytest.mark.slow
@pytest.mark.dask
@pytest.mark.parametrize("choice", ["approve", "reject"])
def test_a_worker_dies_and_only_what_was_approved_is_done_and_only_once(shell, outside, monkeypatch, choice):
    def vote(person, proposal, console):
        (pickup,) = (entry for entry in outside.shop.entries() if entry.action == "pickup")
        until(lambda: has_died(pickup.pid))
        assert REFUND not in writes_of(outside.shop)
        assert proposal.speaker == "clerk"
        assert proposal.messages == [{"customer": "Dee", "text": desk_script.SECOND_MESSAGE}]
        proposal.vote(person, choice, "I have read it")
        proposal.wait()

    monkeypatch.setattr("hexdag_lab.cli.demo_vote.approve_for", vote)
    text = words(shell("demo", "desk"))
    expected = [write for write in WRITES if write != REFUND or choice == "approve"]
    assert writes_of(outside.shop) == expected
    pids = {entry.action: entry.pid for entry in outside.shop.entries() if entry.order == "B-04"}
    assert pids["pickup"] != pids["mail"]
    requests = [json.dumps(request.body) for request in outside.server.asked[:REQUESTS]]
    assert len(requests) == len(set(requests)) == REQUESTS
    assert ("said no: I have read it" in requests[-1]) == (choice == "reject")
    assert desk_script.SECOND_MESSAGE in requests[-1]
    for said in (
        "are scripted",
        f"process {pids['pickup']}",
        f"{len(expected) - 1} writes, 0 repeated",
        f"{REQUESTS} requests, 0 repeated",
        "replays 3 answers",
        "T3 Cal screener: dropped as spam",
        "agent clerk in solve wants to call refund",
        desk_script.SECOND_MESSAGE,
    ):
        assert said in text
    with reader(shell) as lab:
        run = lab.open_run("run-1")
        first, revision, replaced, call, fix = run.proposals.values()
        assert replaced.other == call.id
        assert run.cases["T4b"].received_by == "T4"
        assert {(each.node, each.speaker) for each in run.calls} == {("triage", "screener"), ("solve", "clerk")}
        assert (first.state, revision.state) == (hx.ProposalState.REJECTED, hx.ProposalState.APPLIED)
        assert sorted(ballot.choice for ballot in revision.tally.ballots) == ["approve", "reject"]
        assert list(run.result("solve")) == ["T1", "T2", "T4", "T5", "T6", "T7"]
        assert (fix.last_test.fixed, fix.last_test.broken) == (["T5", "T6"], [])
        assert run.cases["T7"].version == 3
        assert run.status == "SUCCEEDED"


@pytest.mark.slow
def test_the_count_at_the_end_shows_a_write_that_was_repeated(shell, outside):
    outside.shop.write("A-17", "refund", "$40")
    assert "11 writes, 1 repeated" in shell(*INLINE, "--store", "memory://")


@pytest.mark.slow
def test_with_threads_nothing_is_killed_and_a_second_demo_acts_again(shell, recwarn):
    for arguments in ((), ("--run-id", "show", "--owner", "dana", "--yes")):
        text = shell(*INLINE, *arguments)
        assert "leaves this part out" in text
        assert "approves for you" in text
        assert "10 writes, 0 repeated" in text
    assert "That was an earlier demo" in text
    assert not any("repeats" in str(warning.message) for warning in recwarn)
    assert "Its lab stays in the folder .hexdag" in text
    with reader(shell) as lab:
        assert [step.approved_by for step in lab.open_run("show").actions if step.approved_by] == [("dana",)]
    (command,) = re.findall(r"To read a case: \S+ (.*)", text)
    conversation = words(shell(*command.split()))
    assert "espresso machine" in conversation
    assert desk_script.SECOND_MESSAGE in conversation
    assert "show" in shell(*INLINE, "--run-id", "show", code=2)
    assert "SUCCEEDED" in shell("attach", "show", "--pool", "inline")
    assert "T4" in shell("items", "show", "solve")


@pytest.mark.slow
@pytest.mark.dask
def test_no_worker_of_another_cluster_is_killed(shell, outside, dask):
    assert "leaves this part out" in shell("demo", "desk", "--pool", dask)
    assert writes_of(outside.shop) == WRITES
    assert not any(has_died(entry.pid) for entry in outside.shop.entries())


@pytest.mark.slow
@pytest.mark.dask
def test_no_worker_is_killed_after_a_vote_from_another_terminal(shell, outside, monkeypatch):
    kill_worker = DeskDemo.kill_worker

    def vote_first(demo, call, **options):
        call.vote(ME, "approve")
        kill_worker(demo, call, **options)

    monkeypatch.setattr(DeskDemo, "kill_worker", vote_first)
    assert "the refund is already decided" in shell("demo", "desk")
    assert writes_of(outside.shop) == WRITES


@pytest.mark.slow
@pytest.mark.process
def test_ctrl_c_leaves_nothing_to_decide_and_the_next_demo_is_rejected_on_a_small_terminal(shell):
    shell.environment["COLUMNS"] = "80"
    first = shell.on_terminal(*INLINE, "--no-serve", lines=25)
    read_on(first, QUESTION)
    assert "start the demo in another folder" in shell(*INLINE, code=2)
    first.child.send_signal(signal.SIGINT)
    assert first.end() == 130
    assert "Traceback" not in first.shown
    assert "no open proposals" in shell("inbox")
    second = shell.on_terminal(*INLINE, "--no-serve", lines=25)
    assert desk_script.SECOND_MESSAGE in read_on(second, QUESTION)[-1]  # on the page that asks
    second.type("no too dear\n")
    text = words("".join(read_on(second, "More demos")))
    assert "said no: too dear" in text
    assert "9 writes, 0 repeated" in text
    assert "We only refund within 30 days" in text
    assert second.end() == 0


@pytest.mark.slow
@pytest.mark.process
def test_with_serve_and_no_terminal_it_waits_for_a_vote_from_elsewhere(shell):
    demo = shell.start(*INLINE, "--serve")
    assert any("You can vote in the dashboard: http://127.0.0.1:" in line for line in demo.stdout)
    shell("vote", "run-1/t2", "reject")
    assert any("9 writes, 0 repeated" in line for line in demo.stdout)
    assert any("The dashboard stays open" in line for line in demo.stdout)
    demo.terminate()
    assert demo.wait(100) == 0


def test_the_desks_nodes_still_take_tickets_that_are_only_texts(outside):
    inputs = {
        "tickets": {key: desk_script.TICKETS[key] for key in ("T1", "T3")},
        "model": hx.Endpoint(desk_script.MODEL, outside.server.url),
        "shop": outside.shop,
    }
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(desk.triage, desk.drop_spam, desk.solve.spec.but(each="drop_spam")), inputs)
        run.wait()
        assert run.result("triage") == {"T1": False, "T3": True}
        assert run.result("solve") == {"T1": "We have refunded $40."}
