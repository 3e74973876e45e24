"""Proposals that several people, processes and threads make at the same time."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

import hexdag_lab as hx


def add(run: hx.Run, name: str) -> hx.ProposalHandle:
    return run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec(name, lambda: 1)), by="dana")


def counted(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The ids of the proposals that a lab sends to its leader, as they come."""
    command, ids = lab._connection.command, []

    def noted(run: str, message: Any) -> Any:
        ids.append(message.id)
        return command(run, message)

    monkeypatch.setattr(lab._connection, "command", noted)
    return ids


@pytest.mark.slow
def test_many_threads_propose_at_once_and_each_is_heard_at_once(
    labs: tuple[hx.Lab, hx.Lab], slow_dag: hx.Dag, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second = labs
    first.start(slow_dag, run_id="r")
    run, ids = second.attach("r"), counted(second, monkeypatch)
    with ThreadPoolExecutor(8) as threads:
        made = list(threads.map(lambda number: add(run, f"n{number}"), range(8)))
    assert [p.state for p in made] == ["APPLIED"] * 8
    assert sorted(ids) == [f"r/p{number}" for number in range(1, 9)]


@pytest.mark.slow
def test_who_is_far_behind_does_not_try_each_id_that_others_have_taken(
    labs: tuple[hx.Lab, hx.Lab], slow_dag: hx.Dag, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second = labs
    here = first.start(slow_dag, run_id="r")
    run = second.attach("r")
    ids, command = counted(second, monkeypatch), second._connection.command

    def late(run_id: str, message: Any) -> Any:
        if not ids:
            for number in range(10):
                add(here, f"n{number}")
        return command(run_id, message)

    monkeypatch.setattr(second._connection, "command", late)
    assert add(run, "late").state == "APPLIED"
    assert len(ids) < 6
    assert len(here.proposals) == 11
