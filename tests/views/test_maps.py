"""A map on screens and in Python: one box with its progress, and a list of its items."""

from __future__ import annotations

import io
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.assistant_view import AssistantView
from hexdag_lab.agents.assistants.tools.node_text import node_text
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.runs.items import FailedItem, ItemRecord, ItemRow
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.runtime.publish.item_list import ItemList, ItemReader
from hexdag_lab.views.model.graph import Stream
from hexdag_lab.views.notebook.node_outputs import state_of
from hexdag_lab.views.render import terminal
from hexdag_lab.views.render.svg import run_svg
from hexdag_lab.views.session.run_screen import RunScreen

# -- the list, from reported rows


def batch(data: Any, codec: str = "json") -> ValueRef:
    text = json.dumps(data).encode()
    return ValueRef(codec, len(text), str(hash(text)), text)


def reported(**positions: Any) -> ValueRef:
    return batch([ItemRow(at, str(at), state) for state, many in positions.items() for at in many])


def record(total: int, *rows: ValueRef, state: NodeState = NodeState.RUNNING, failed: int = 0) -> NodeRecord:
    return NodeRecord(state=state, items=ItemRecord(total=total, rows=rows, failed=(FailedItem(0, ""),) * failed))


class Reading:
    """A reader that notes each batch that it reads. Those in `lost` cannot be read."""

    def __init__(self) -> None:
        self.reader, self.batches, self.lost = ItemReader(), list[ValueRef](), list[ValueRef]()

    def __call__(self, rec: NodeRecord) -> ItemList:
        return self.reader.items("read", rec, self._read, shows_items=True)

    def _read(self, kept: ValueRef) -> Any:
        self.batches.append(kept)
        if kept in self.lost:
            raise OSError("the store is away")
        return json.loads(kept.inline)


def states(items: Any) -> list[tuple[int, str]]:
    return [(row.position, row.state) for row in items]


def test_failed_items_come_first_then_running_ones_and_the_rest_in_order():
    rec = record(6, reported(running=range(5)), reported(done=[0, 2], failed=[4, 1]), failed=2)
    expected = [(1, "failed"), (4, "failed"), (3, "running"), (0, "done"), (2, "done"), (5, "waiting")]
    assert states(Reading()(rec)) == expected


def test_items_wait_again_after_their_attempt_has_ended_or_a_retry_was_asked_for():
    rec = record(3, reported(running=[2], failed=[1], done=[0]), state=NodeState.WAITING)
    assert states(Reading()(rec)) == [(0, "done"), (1, "waiting"), (2, "waiting")]


def test_an_update_reads_only_new_batches():
    first, second, reading = reported(done=range(500)), reported(failed=[70_000]), Reading()
    reading(record(100_000, first))
    items = reading(record(100_000, first, second, failed=1))
    assert reading.batches == [first, second]
    assert [row.position for row in (*items[:3], items[-1])] == [70_000, 0, 1, 99_999]


def test_the_rows_of_another_attempt_replace_all_earlier_ones():
    reading = Reading()
    reading(record(2, reported(failed=[1]), failed=1))
    assert states(reading(record(2, reported(done=[0])))) == [(0, "done"), (1, "waiting")]


def test_a_batch_that_cannot_be_read_is_named_and_read_later():
    started, reading = reported(running=[0, 1]), Reading()
    rec = record(2, started, reported(done=[0]))
    reading.lost = [started]
    assert "the store is away" in reading(rec).unreadable
    reading.lost = []
    assert (states(reading(rec)), reading(rec).unreadable) == ([(1, "running"), (0, "done")], "")


def test_malformed_rows_are_left_out_and_a_pickle_is_never_read():
    odd = [None, [0], ["0", *"abcdef"], ItemRow(0, "0", "asleep"), ItemRow(-1, "", "failed"), ItemRow(9, "", "failed")]
    pickle, reading = batch([], "pickle"), Reading()
    assert states(reading(record(1, batch(odd), batch({"a": 1}), pickle, failed=1))) == [(0, "waiting")]
    assert pickle not in reading.batches


# -- a real run


@hx.node
def papers() -> list[str]:
    return ["voting", "<b>trust</b>\x1b[2J", "graphs"]


@hx.node(each="papers", retries=1, backoff=0)
def read(paper: str) -> int:
    if "trust" in paper:
        raise ValueError(f"cannot read {paper}")
    return len(paper)


def failed_run(lab: hx.Lab, source: Any = papers) -> hx.Run:
    run = lab.start(hx.Dag.of(source, read))
    with pytest.raises(hx.RunFailed):
        run.wait(60)
    return run


@pytest.fixture(scope="module")
def run() -> Iterator[hx.Run]:
    with hx.Lab(pool="inline", store="memory://") as lab:
        yield failed_run(lab)


def test_python_lists_the_items_with_their_results_and_errors(run: hx.Run):
    items = run.items(read)
    assert [(row.key, row.state, row.result) for row in items] == [
        ("1", "failed", ""),
        ("0", "done", "6"),
        ("2", "done", "6"),
    ]
    assert "raise ValueError" in items[0].trace
    assert repr(items).splitlines()[:2] == [
        "read: 2 of 3, 1 failed",
        "  1 failed  <b>trust</b> -> ValueError: cannot read <b>trust</b>",
    ]
    assert items.table().loc[2, "item"] == "graphs"
    with pytest.raises(SchemaError, match="each="):
        run.items("papers")


def test_every_screen_has_the_progress(run: hx.Run):
    state, line = run.view.state, "▰▰▰▱▱ 2 of 3, 1 failed"
    assert Stream().hello(state)[0]["items"] == [[1, 2, 1, 3]]
    assert state_of(run.view, "read", 0)[1].endswith(line)
    assert line in run_svg(state)
    console = terminal.SafeConsole(text := io.StringIO())
    console.print(terminal.run(state, width=80, height=25), width=80)
    assert f"✕ read {line}" in text.getvalue()
    assert "read: item 1: ValueError: cannot read <b>trust</b>" in text.getvalue()


def test_only_the_opened_item_is_sent_with_its_traceback(run: hx.Run):
    screen = RunScreen(run, "", lambda message: None)
    screen.node = "read"
    assert "raise ValueError" not in str(screen.parts()["item_table"])
    screen.items = {"node": "read", "opened": 1}
    assert "raise ValueError" in screen.node_parts()["opened_item"]["failure"]["trace"]


def test_the_story_has_one_line_for_the_items_of_an_attempt(run: hx.Run):
    assert sum(event.kind == "ItemsReported" for event in run.events()) > 1
    assert [line.split(maxsplit=1)[1] for line in run.story("read") if "items" in line] == ["read has 3 items"]


def test_an_assistant_gets_the_progress_and_the_failed_items_unless_the_node_is_hidden(run: hx.Run):
    text = node_text(run, "read")
    assert "read() for each item of papers (2 of 3, 1 failed)" in text
    assert '<untrusted from="failed items of read">\nitem 1: ValueError' in text
    hidden = node_text(AssistantView(run, rows=True, hidden=frozenset({"read"})), "read")
    assert "cannot read" not in hidden
    assert "2 of 3" not in hidden


def test_the_items_of_a_source_without_a_preview_are_not_shown_also_from_the_journal(tmp_path: Path):
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store) as lab:
        run = failed_run(lab, papers.spec.but(preview=False))
        assert {row.item for row in run.items("read")} == {""}
    with hx.Lab(pool="inline", store=store) as lab:
        assert [(row.item, row.result) for row in lab.open_run(run.id).items("read")[1:]] == [("", "6")] * 2


def test_a_diff_says_which_options_are_for_each_item():
    changed = read.spec.but(retries=3, cost=2)
    (step,) = hx.diff(hx.Dag.of(papers, read), hx.Dag.of(papers, changed)).in_words().steps
    assert "retries 1 for each item → 3 for each item" in step.text
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(papers))
        lines = run.propose(hx.Changeset.on(run.dag).add_node(changed)).diff.splitlines()
    assert {'+read: each="papers"', "+read: retries=3  # for each item", "+read: cost=2  # for each item"} <= {*lines}
