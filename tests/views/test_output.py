"""What nodes print and how they fail, as it is shown: the last lines, with names, harmless, and counted."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.worker import Worker, WorkerState
from hexdag_lab.runtime.publish.node_output import Line
from hexdag_lab.views.model import card_model, run_panel, tables, wording
from tests.runtime.kit import open_gate, pass_gate, until
from tests.views.screens import Screen


def line(node: str, text: str, **more: Any) -> Line:
    return Line(1, 0.0, node, 1, text, **more)


def fails(x: int = 0) -> float:
    print("<i>close</i> to the edge")
    return 1 / x  # the user's own line


def talks() -> int:
    for epoch in range(20):
        print(f"epoch {epoch}")
    return 1


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("a\tb", "a       b"),
        ("  kept", "  kept"),
        ("\x1b[1;31mred\x1b[0m", "red"),
        ("\u202edetrevni\x07", " detrevni "),
        ("y" * 500, "y" * 399 + "…"),
    ],
)
def test_a_line_is_shown_as_a_terminal_would_but_harmlessly(text: str, shown: str) -> None:
    assert wording.printed(text, 400) == shown


def test_a_cell_shows_prints_tracebacks_and_the_count_of_what_is_not_there() -> None:
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(fails, talks))
        with pytest.raises(hx.RunFailed):
            run.wait(20)
        cell = Screen(lab, only=run)
        until(lambda: len(cell.parts.get("pane", {}).get("lines", ())) == 21)
        shown = [f"{node} | {text}" for node, text, *_ in cell.parts["pane"]["lines"]]
        assert "talks | epoch 19" in shown
        assert "fails | <i>close</i> to the edge" in shown
        (failed,) = cell.parts["run"]["failures"]
        assert (failed["node"], failed["error"]) == ("fails", "ZeroDivisionError: division by zero")
        assert "return 1 / x  # the user's own line" in failed["trace"]
        assert "execute.py" not in failed["trace"], "no lines of ours"
        cell.bench.stop()
    assert run_panel.log([line("talks", "end", left_out=1_234_567)], "") == [["talks", "end", "", 1_234_567]]


def test_a_cell_of_a_lab_that_is_closed_says_how_to_go_on(tmp_path: Path) -> None:
    gate = tmp_path / "gate"
    lab = hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db")
    run = lab.start(hx.Dag.of(hx.NodeSpec("waits", pass_gate, params={"gate": str(gate)})))
    cell = Screen(lab, only=run)
    until(lambda: "pane" in cell.parts)
    lab.close()
    until(lambda: "lab.attach(run_id) resumes the run" in cell.parts["notice"])
    assert not run.feed._observers
    cell.parts.clear()
    cell.bench.receive({"t": "hello"})  # as when a notebook shows the cell once more
    until(lambda: "lab.attach(run_id) resumes the run" in cell.parts.get("notice", ""))
    cell.bench.stop()
    open_gate(gate)


def test_the_whole_of_what_a_card_cuts_can_be_seen() -> None:
    long = "<b>because</b>\nof " + "this and \u202e" * 100
    with hx.Lab(pool="inline", store="memory://", policy="committee") as lab:
        lab.add_agent(hx.Agent("critic"))
        lab.add_agent(hx.Agent("lea"))
        run = lab.start(hx.Dag.of(hx.NodeSpec("talks", talks, requires={"gpu"})))  # it waits for that
        change = hx.Changeset.on(run.dag).add_node(hx.NodeSpec("more", talks))
        short = run.propose(change, by="critic", reason="short")
        assert card_model.whole(run.feed.state, run.feed.state.proposals[short.id]) == ""
        short.vote("lea", "approve", long)
        shown = card_model.whole(run.feed.state, run.feed.state.proposals[short.id])
        assert shown.endswith("lea: <b>because</b>\nof " + "this and  " * 100)


def test_the_workers_page_says_who_runs_what_also_far_from_the_workers() -> None:
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(talks))
        run.wait(20)
        assert tables.work(run.feed.state)["rows"] == [["inline", "nothing", "1"]]
        assert tables.workers(lab.workers(), 0.0)["rows"][0][0] == "inline"


def test_a_worker_is_told_in_words_and_what_no_worker_has_is_no_column() -> None:
    rows = [
        Worker("w1", "h1", WorkerState.BUSY, ("fit_1", "fit_2"), 2, ("gpu",), 96.6, 68_400_000, 2_000_000_000),
        Worker("w0", "h1", WorkerState.PAUSED, heartbeat=10.0, memory=1_500, why="asked to drain"),
        Worker("inline", heartbeat=None),
    ]
    table = tables.workers(rows, now=100.0)
    assert table["heads"] == [
        "worker",
        "host",
        "state",
        "running",
        "slots",
        "capabilities",
        "memory",
        "last heartbeat",
        "reason",
    ]
    assert table["rows"] == [
        ["inline", "", "idle", "nothing", "1", "", "", "this process", ""],
        ["w0", "h1", "paused", "nothing", "1", "", "2 kB", "2 min ago", "asked to drain"],
        ["w1", "h1", "busy", "fit_1, fit_2", "2", "gpu", "68 MB of 2 GB", "3 s ago", ""],
    ]
    assert tables.workers(rows[-1:], 0.0)["heads"] == ["worker", "state", "running", "slots", "last heartbeat"]
