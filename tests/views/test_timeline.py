"""Who did what when, from events alone: also attempts that were lost, tried again, or not wanted any more."""

from __future__ import annotations

from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.runs.run import Failure, RunStatus
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.views.model.spans import Span, Spans, spans_of

NOTHING = ValueRef("inline", 0, "")


def started(seq: int, at: float, node: str, worker: str = "w1") -> ev.NodeStarted:
    return ev.NodeStarted(seq, at, node, 1, seq, worker)


def succeeded(seq: int, at: float, node: str, seconds: float = 1.0) -> ev.NodeSucceeded:
    return ev.NodeSucceeded(seq, at, node, 1, seq, seconds, NOTHING, "w1")


def test_an_attempt_is_a_span_from_its_start_to_its_end() -> None:
    found = spans_of([started(1, 10.0, "a"), succeeded(2, 12.5, "a")])
    assert found == [Span("a", "w1", 1, 10.0, 12.5, "done")]


def test_one_whose_start_was_never_heard_of_began_as_long_before_as_it_took() -> None:
    assert spans_of([succeeded(1, 12.0, "a", 1.5)]) == [Span("a", "w1", 1, 10.5, 12.0, "done")]


@pytest.mark.parametrize(
    ("event", "how"),
    [
        (ev.NodeFailed(2, 11.0, "a", 1, Failure("E", "x")), "failed"),
        (ev.NodeRetrying(2, 11.0, "a", 1, "lost"), "again"),
        (ev.NodeSuspended(2, 11.0, "a", 1, "p1"), "waits"),
        (ev.AttemptsWithdrawn(2, 11.0, ("a",), "no"), "dropped"),
        (ev.RunFinished(2, 11.0, RunStatus.CANCELLED), "dropped"),
        (started(2, 11.0, "a"), "again"),
    ],
)
def test_each_way_to_end_is_told_apart(event: object, how: str) -> None:
    first = spans_of([started(1, 10.0, "a"), event])[0]
    assert (first.ended, first.how) == (11.0, how)


def test_attempts_count_and_one_that_runs_has_no_end() -> None:
    found = spans_of([started(1, 1.0, "a"), ev.NodeRetrying(2, 2.0, "a", 1, "lost"), started(3, 3.0, "a", "w2")])
    assert [(s.attempt, s.worker, s.ended) for s in found] == [(1, "w1", 2.0), (2, "w2", None)]


def test_what_was_taken_is_not_taken_twice() -> None:
    events = [started(1, 1.0, "a"), succeeded(2, 2.0, "a"), started(3, 2.0, "b"), succeeded(4, 4.0, "b")]
    found = Spans()
    for upto in range(5):
        found.take(events[:upto])
    assert found.all == spans_of(events)


def test_a_real_run_has_a_span_for_each_attempt(tmp_path: Path) -> None:
    def flaky(path: str) -> int:
        file = Path(path)
        file.write_text(file.read_text() + "x" if file.exists() else "x")
        if len(file.read_text()) < 3:
            raise ValueError("not yet")
        return 1

    with hx.Lab(pool="inline", store="memory://") as lab:
        spec = hx.NodeSpec("flaky", flaky, params={"path": str(tmp_path / "f")}).but(retries=5, backoff=0.01)
        run = lab.start(hx.Dag.of(spec))
        run.wait(30)
        ways = [span.how for span in spans_of(run.events())]
        assert ways[-1] == "done"
        assert all(span.ended is not None for span in spans_of(run.events()))
