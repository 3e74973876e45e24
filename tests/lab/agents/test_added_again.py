"""An agent that is added again runs each attempt that starts from then on, and a warning names the others."""

from __future__ import annotations

import time
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from tests.lab.conftest import until

WAIT = 60


def clerk(answer: str, folder: Path, *, approve: bool = True) -> hx.Agent:
    """An agent that pays if its task says so, and waits for the file `go` if its task says that."""

    @hx.tool(approve=approve)
    def pay(amount: int) -> int:
        return amount

    def work(inputs: dict[str, Any]) -> str:
        if inputs["task"] == "Pay.":
            pay(900)
        while inputs["task"] == "Wait." and not (folder / "go").exists():
            time.sleep(0.01)
        return answer

    return hx.Agent("clerk", does="Pays", run=work)


def one_task(text: str) -> hx.Dag:
    return hx.Dag.of(hx.task("clerk", text, title="Job"))


def wait_until_running(run: hx.Run, node: str) -> None:
    until(lambda: run.state.nodes[node].state == "RUNNING", WAIT)


def warnings_of(call: Callable[[], object]) -> list[str]:
    with warnings.catch_warnings(record=True, action="always") as warned:
        call()
    return [str(warning.message) for warning in warned]


def leave_a_run_at_work(url: str, folder: Path) -> None:
    with hx.Lab(pool="inline", store=url) as lab:
        lab.add_agent(clerk("old", folder))
        lab.start(one_task("Pay."), run_id="bills").wait_for_inbox(WAIT)


def test_attach_resumes_a_run_with_the_agent_that_was_just_added(url: str, tmp_path: Path, pool: str) -> None:
    with hx.Lab(pool="inline", store=url) as lab:
        lab.add_agent(clerk("old", tmp_path))
        wait_until_running(lab.start(one_task("Wait."), run_id="bills"), "job")
    (tmp_path / "go").touch()

    with hx.Lab(pool=pool, store=url) as lab:
        lab.add_agent(clerk("new", tmp_path))

        assert warnings_of(lambda: lab.attach("bills")) == []
        assert lab.attach("bills").wait(WAIT) == {"job": "new"}


def test_an_agent_that_is_not_added_again_goes_on_as_it_was_stored(url: str, tmp_path: Path) -> None:
    leave_a_run_at_work(url, tmp_path)

    with hx.Lab(pool="inline", store=url) as lab:
        run = lab.attach("bills")
        run.wait_for_inbox(WAIT)[0].vote(lab.owner, "approve")

        assert run.wait(WAIT) == {"job": "old"}


def test_an_attempt_that_has_begun_keeps_the_old_agent_and_is_named(pool: str, tmp_path: Path) -> None:
    def gate() -> None:
        while not (tmp_path / "go").exists():
            time.sleep(0.01)

    # A task below another agent's node would not be submitted ahead.
    dag = one_task("Wait.").add_node(gate).add_node(hx.task("clerk", "Sum up.", title="Summary").after("gate"))
    with hx.Lab(pool=pool, store=f"sqlite:///{tmp_path}/lab.db") as lab:
        lab.add_agent(clerk("old", tmp_path))
        run = lab.start(dag)
        wait_until_running(run, "job")
        assert run.state.nodes["summary"].submitted, "the pool has got it ahead"

        (warning,) = warnings_of(lambda: lab.add_agent(clerk("new", tmp_path)))
        (tmp_path / "go").touch()

        assert "has begun job with the earlier clerk" in warning
        assert run.wait(WAIT) == {"gate": None, "job": "old", "summary": "new"}


@pytest.mark.parametrize(("approve", "count"), [(True, 0), (False, 1)], ids=["the same", "another mark on a tool"])
def test_only_another_agent_gets_a_warning(lab: hx.Lab, tmp_path: Path, approve: bool, count: int) -> None:
    lab.add_agent(clerk("old", tmp_path))
    run = lab.start(one_task("Wait."))
    wait_until_running(run, "job")

    warned = warnings_of(lambda: lab.add_agent(clerk("old", tmp_path, approve=approve)))
    (tmp_path / "go").touch()

    assert len(warned) == count


def test_the_advice_of_the_warning_starts_the_attempt_with_the_new_agent(lab: hx.Lab, tmp_path: Path) -> None:
    lab.add_agent(clerk("old", tmp_path))
    run = lab.start(one_task("Pay."))
    run.wait_for_inbox(WAIT)
    (warning,) = warnings_of(lambda: lab.add_agent(clerk("new", tmp_path, approve=False)))

    run.cancel().wait(WAIT)
    run.retry().wait(WAIT)

    assert "run.cancel().wait() and run.retry()" in warning
    assert run.wait(WAIT) == {"job": "new"}


def test_a_busy_queue_gives_its_next_cases_to_the_new_agent(lab: hx.Lab, tmp_path: Path) -> None:
    @hx.node(agent="clerk", each="task")
    def handle(task: str) -> str:
        """Handle a ticket."""
        raise NotImplementedError

    lab.add_agent(clerk("old", tmp_path))
    queue = lab.queue("desk", hx.Dag.of(handle), source="task", concurrency=1)
    queue.add({"first": "Wait.", "second": "Answer."})
    until(lambda: queue.cases["first"].state == "running", WAIT)

    (warning,) = warnings_of(lambda: lab.add_agent(clerk("new", tmp_path)))
    (tmp_path / "go").touch()
    until(lambda: queue.cases["second"].state == "done", WAIT)

    assert "has begun first with the earlier clerk" in warning
    assert [queue.cases[key].results["handle"] for key in ("first", "second")] == ["old", "new"]
