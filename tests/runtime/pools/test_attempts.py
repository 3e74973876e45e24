"""What a Dask pool knows of its attempts: one record for each, whose state follows from the reports of workers."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine.messages import Started
from hexdag_lab.core.runs.attempt import Input, Task
from hexdag_lab.core.runs.attempt_kind import WALKER
from hexdag_lab.runtime.pools.dask.attempts import (
    MAX_RECURRING,
    STUCK_AFTER,
    TRANSITIONS,
    Attempts,
    AttemptState,
    ImpossibleReport,
)
from tests.depth import DEEP, either

FIT, REPORT = ("run", "fit", 1), ("run", "report", 1)
S = AttemptState


class Future:
    released = False

    def release(self) -> None:
        assert not self.released, "Dask counts"
        self.released = True


def task(node: str, *ups: str, shares: bool = True) -> Task:
    inputs = tuple(Input("x", up, 1) for up in ups)
    return Task("run", node, 1, 1, 1, 1, "code", FrozenDict(), inputs, shares=shares)


def tasks(count: int) -> list[Task]:
    return [task(f"n{number}") for number in range(count)]


def begins(attempts: Attempts, attempt: Any, worker: str) -> Started:
    return attempts.note_start(attempt, Started(0.0, attempt[1], attempt[2], worker))


def state(attempts: Attempts, attempt: Any) -> AttemptState:
    return attempts._records[attempt].state


# -- growth


@pytest.mark.parametrize(("node", "is_source"), [("inbox", True), (WALKER, False)])
def test_a_queues_old_attempts_are_forgotten_unless_they_run_or_are_needed(node, is_source):
    attempts = Attempts()
    attempts.add("fit", [task("fit")], Future())
    attempts.release([FIT])
    for fence in range(1, 3 * MAX_RECURRING):
        recurring = task(node)._replace(fence=fence, is_source=is_source)
        attempts.add(f"key-{fence}", [recurring], Future())
        begins(attempts, recurring.id, "w0")
        if fence != 1:
            attempts.note_success(recurring.id, "w0")
        if fence != 2:
            attempts.release([recurring.id])
    latest = range(2 * MAX_RECURRING, 3 * MAX_RECURRING)
    assert list(attempts._records) == [FIT, *(("run", node, fence) for fence in (1, 2, *latest))]
    assert len(attempts._tasks) == len(attempts._records)


# -- states


def test_the_state_of_an_attempt_follows_from_its_reports() -> None:
    attempts = Attempts()
    attempts.wait(task("fit"), lambda reference: b"")
    assert state(attempts, FIT) is S.WAITING
    ((waited, _),) = attempts.taken_to_submit()
    attempts.add("key", [waited], Future())
    assert state(attempts, FIT) is S.SUBMITTED
    begins(attempts, FIT, "w0")
    assert (state(attempts, FIT), attempts.nodes_by_worker()) == (S.RUNNING, {"w0": ["fit"]})
    assert attempts.note_success(FIT, "w0") == "code"
    assert (state(attempts, FIT), attempts.nodes_by_worker()) == (S.SUCCEEDED, {})
    begins(attempts, FIT, "w1")
    assert state(attempts, FIT) is S.REPEATING
    assert attempts.note_success(FIT, "w1") == "", "only its first duration is recorded"
    assert state(attempts, FIT) is S.SUCCEEDED


def test_a_report_that_cannot_be_is_refused_with_the_name_of_its_attempt() -> None:
    attempts = Attempts()
    attempts.wait(task("fit"), lambda reference: b"")
    with pytest.raises(ImpossibleReport, match="run run: attempt 1 of fit is WAITING, not RUNNING"):
        begins(attempts, FIT, "w0")


def test_every_state_is_in_the_table_and_can_be_reached() -> None:
    assert TRANSITIONS.keys() == set(S)
    assert set().union(*TRANSITIONS.values()) == set(S) - {S.WAITING}


class Reports(RuleBasedStateMachine):
    """All that a scheduler and its workers can say of three attempts, of which two share a task, in any order."""

    attempts = st.sampled_from([task(name).id for name in ("a", "b", "c")])

    def __init__(self) -> None:
        super().__init__()
        self.pool, self.futures = Attempts(), [Future(), Future()]
        self.pool.add("bundle", [task("a"), task("b")], self.futures[0])
        self.pool.add("single", [task("c", "a")], self.futures[1])

    @rule(attempt=attempts, worker=st.sampled_from(["w0", "w1"]))
    def begins(self, attempt: Any, worker: str) -> None:
        begins(self.pool, attempt, worker)

    @rule(attempt=attempts, worker=st.sampled_from(["w0", "w1"]))
    def succeeds(self, attempt: Any, worker: str) -> None:
        self.pool.note_report(attempt, 1.0)
        self.pool.note_success(attempt, worker)

    @rule(attempt=attempts)
    def ends(self, attempt: Any) -> None:
        self.pool.note_end(attempt)
        self.pool.release([attempt])

    @rule(attempt=attempts)
    def is_released(self, attempt: Any) -> None:
        self.pool.release([attempt])

    @rule(key=st.sampled_from(["bundle", "single"]))
    def is_dropped(self, key: str) -> None:
        self.pool.note_dropped(self.pool.of_tasks([key]), "w0")

    @rule(live=st.booleans())
    def is_forgotten(self, live: bool) -> None:
        self.pool.forget({"run"} if live else set(), {"w1"})

    @invariant()
    def what_is_needed_has_a_future_that_is_not_released(self) -> None:
        needed = {record.dask.future for record in self.pool.needed.values() if record.dask}
        assert {future for future in self.futures if not future.released} == needed
        assert all(record.dask is not None for record in self.pool.needed.values())

    @invariant()
    def what_runs_has_a_worker(self) -> None:
        running = {a for a, r in self.pool._records.items() if r.state in (S.RUNNING, S.REPEATING)}
        assert running == {a for a, r in self.pool._records.items() if r.worker} == set(self.pool._running)


TestReports = Reports.TestCase
TestReports.settings = settings(
    max_examples=either(20, 1000), stateful_step_count=20, derandomize=not DEEP, database=None, deadline=None
)


# -- repeats


def test_an_attempt_that_begins_twice_was_run_again_by_the_pool() -> None:
    attempts = Attempts()
    assert (begins(attempts, FIT, "w0").repeat, begins(attempts, REPORT, "w0").repeat) == (0, 0)
    again = begins(attempts, FIT, "w1")
    assert (again.repeat, again.why) == (1, "its worker w0 is gone; the pool ran it again")
    attempts.note_success(FIT, "w1")
    again = begins(attempts, FIT, "w2")
    assert (again.repeat, again.why) == (2, "Dask lost its result with worker w1, and something waits for it")


def test_one_that_has_failed_and_is_run_again_counts_as_repeated() -> None:
    attempts = Attempts()
    attempts.add("key", [task("fit")], Future())
    assert begins(attempts, FIT, "w0").repeat == 0
    attempts.note_end(FIT)
    attempts.release([FIT])
    assert not attempts.is_unheard(FIT, "w0")
    assert attempts.is_unheard(FIT, "w1"), "if it dies before it reports"
    again = begins(attempts, FIT, "w1")
    assert (again.repeat, again.worker) == (1, "w1")
    assert "it had ended" in again.why


def test_one_that_a_dying_worker_had_says_so_even_if_nobody_heard_it_begin() -> None:
    attempts = Attempts()
    attempts.note_dropped([FIT], "w0")
    again = begins(attempts, FIT, "w1")
    assert (again.repeat, again.why) == (0, "worker w0 died, to which it was assigned; it may have started there")


def test_a_result_that_was_released_is_known_while_its_run_goes_on() -> None:
    attempts = Attempts()
    attempts.add("key", [task("fit")], Future())
    begins(attempts, FIT, "w0")
    attempts.note_success(FIT, "w0")
    attempts.release([FIT])
    attempts.forget({"run"}, set())
    assert begins(attempts, FIT, "w1").repeat == 1


def test_nothing_is_remembered_of_runs_that_are_over_but_what_is_needed_or_still_runs() -> None:
    attempts = Attempts()
    attempts.add("key", [task("report")], Future())
    begins(attempts, FIT, "w0")
    begins(attempts, REPORT, "w1")
    attempts.note_success(REPORT, "w1")
    attempts.forget(set(), {"w0"})
    assert attempts.has_begun(REPORT)
    attempts.release([REPORT])
    attempts.forget(set(), {"w0"})
    assert not attempts.has_begun(REPORT)
    assert attempts.nodes_by_worker() == {"w0": ["fit"]}, "it was withdrawn, and still runs"
    attempts.forget(set(), set())
    assert begins(attempts, FIT, "w9").repeat == 0


def test_what_takes_long_to_be_made_again_is_named_once() -> None:
    """What needs it can have the result that is kept, and need not wait."""
    attempts = Attempts()
    begins(attempts, FIT, "w0")
    assert attempts.slow_repeats(0) == attempts.slow_repeats(60) == []
    attempts.note_success(FIT, "w0")
    begins(attempts, FIT, "w1")
    assert [attempts.slow_repeats(now) for now in (60, 60.5, 62, 63)] == [[], [], [FIT], []]
    attempts.note_success(FIT, "w1")
    assert attempts.slow_repeats(64) == []
    begins(attempts, FIT, "w2")
    assert [attempts.slow_repeats(now) for now in (65, 67)] == [[], [FIT]]


def test_what_was_taken_back_or_has_failed_is_not_measured() -> None:
    attempts = Attempts()
    attempts.add("key", tasks(2), Future())
    attempts.release([task("n0").id])
    assert attempts.note_success(task("n0").id, "w0") == ""
    assert attempts.note_success(task("n1").id, "w0") == "code"


# -- futures and bundles


def test_a_bundle_is_released_with_the_last_that_is_needed() -> None:
    attempts, future, (a, b) = Attempts(), Future(), [one.id for one in tasks(2)]
    attempts.add("key", tasks(2), future)
    attempts.release([a])
    assert not future.released
    assert attempts.in_bundles([a, b]) == [b]
    attempts.release([a, b])
    assert future.released
    assert attempts.needed == {}
    assert attempts.of_tasks(["key", "of others"]) == [a, b], "Dask may still be at work on it"
    attempts.forget({"another run"}, set())
    assert attempts.of_tasks(["key"]) == []


def test_what_is_chained_to_a_bundle_is_known_while_it_is_needed() -> None:
    attempts, made, waits = Attempts(), tasks(2), task("waits", "n0", "n1", "elsewhere")
    attempts.add("key", made, Future())
    attempts.add("alone", [waits], Future())
    attempts.release([one.id for one in made])
    assert attempts.chained_to("key") == [waits.id]
    attempts.release([waits.id])
    assert attempts.chained_to("key") == []


def test_what_leaves_a_bundle_is_no_longer_in_it_and_nothing_is_lost_of_the_rest() -> None:
    attempts, made = Attempts(), tasks(3)
    a, b, c = [one.id for one in made]
    attempts.add("key", made, Future())
    attempts.release([a])
    assert attempts.taken_out([b, a]) == [made[1]], "one that is not needed does not come back"
    assert attempts.of_tasks(["key"]) == [a, c]
    assert list(attempts.needed) == [c]
    attempts.add("alone", [made[1]], Future())
    assert attempts.in_bundles([b, c]) == [c]


def test_a_bundle_is_stuck_when_it_runs_and_nothing_is_heard_of_it() -> None:
    attempts, made = Attempts(), tasks(2)
    attempts.add("key", made, Future())
    assert list(attempts.stuck(1000.0)) == [], "it has not begun"
    attempts.note_report(made[0].id, 1000.0)
    begins(attempts, made[0].id, "w0")
    assert list(attempts.stuck(1000.0 + STUCK_AFTER / 2)) == []
    assert list(attempts.stuck(1000.1 + STUCK_AFTER)) == [[one.id for one in made]]
    assert list(attempts.stuck(1000.2 + STUCK_AFTER)) == [], "once is enough"


def test_what_must_not_start_is_named_until_it_has_ended_and_what_waits_is_removed() -> None:
    attempts, (running, waiting) = Attempts(), tasks(2)
    attempts.add("key", [running], Future())
    attempts.wait(waiting, lambda reference: b"")
    assert attempts.stop([running.id, waiting.id, FIT]) == [("n1", 1)]
    assert attempts.stopped == [running.id]
    assert list(attempts.taken_to_submit()) == []
    attempts.note_success(running.id, "w0")
    assert attempts.stopped == []
