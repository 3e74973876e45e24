"""The README says what a user gets, its examples can be pasted and run twice, and each picture is on a page."""

from __future__ import annotations

import re

import pytest

from tests.docs import research_picture
from tests.docs.readme import (
    ANALYSTS,
    APPROVE_CALLS,
    APPROVE_PLAN,
    DESK,
    README,
    REAL_DESK,
    ROOT,
    TEAM,
    desk_clerk,
    desk_with_ledger,
    model,
    printed_by,
)


def test_the_first_screen_has_the_promise_and_the_commands_to_install_run_and_test():
    first_screen = README.partition("\n## ")[0]
    assert len(first_screen.splitlines()) <= 30
    wanted = (
        "LLM",
        "prompt",
        "Jupyter",
        "multi-agent workbench",
        "waves",
        "version diffs",
        "Dask",
        "trust-weighted votes",
        "Panel",
    )
    wanted += ("![", "panel serve notebooks/dashboard.py", "pytest --nbval notebooks")
    wanted += ("\npip install ", "\nmake demo ", "\nmake test ")
    assert [word for word in wanted if word not in first_screen] == []


def test_it_is_short_and_its_first_example_has_a_reviewer_that_verifies():
    assert len(README.split()) <= 1200
    assert "verifies=True" in ANALYSTS
    assert "HEXDAG.md" in README


def test_the_pictures_show_a_team_at_work_and_an_answer():
    assert re.findall(r"!\[.*\]\((.*)\)", README) == ["docs/images/team.png", "docs/images/ask.png"]


@pytest.mark.parametrize("example", [ANALYSTS, TEAM, DESK], ids=["question", "team", "desk"])
def test_an_example_has_about_fifteen_lines(example):
    assert len([line for line in example.splitlines() if line]) <= 17


@pytest.mark.slow
@pytest.mark.dask
@pytest.mark.timeout(240)
def test_both_examples_run_twice_and_after_a_restart_and_each_refund_is_paid_once(tmp_path, monkeypatch):
    ledger = tmp_path / "ledger"
    desk = desk_with_ledger(ledger)
    twice = [TEAM, "waiting = run.wait_for_inbox()", TEAM, APPROVE_PLAN]
    twice += [desk, "waiting = desk.wait_for_inbox()", desk, APPROVE_CALLS, desk, APPROVE_CALLS]
    state = "print(len(desk.versions), len(desk.inbox()), 'planner' in desk.agents)"
    dry_run = re.search(r"`(lab.start\(.*dry_run=True\))`", REAL_DESK)[1]
    edited = [
        f"draft = {dry_run}; draft.wait(); print(len(draft.planned_actions), 'planned')",
        desk.replace("Refund orders", "Refund no orders"),
        APPROVE_CALLS,
        "print(list(desk.inbox()[0].test().changed_actions()['change']))",
    ]
    with model(desk_clerk, monkeypatch) as endpoint:
        first = printed_by([*twice, state], tmp_path).splitlines()
        assert len(endpoint.asked) == 4
        restarted = printed_by([desk, APPROVE_CALLS, state, *edited], tmp_path).splitlines()
    assert "The Aero is cheaper. The goal is met in v2" in first
    assert (first + restarted).count("T2 {'order': 'B-4', 'amount': 900}") == 1
    for lines in (first, restarted):
        assert lines.count("{'T1': 'Refunded $12 for A-17.', 'T2': 'Refunded $900 for B-4.'}") == 2
        assert "1 0 False" in lines
    assert "2 planned" in restarted
    assert "['dropped', 'dropped']" in restarted
    assert sorted(ledger.read_text("utf-8").splitlines()) == ["A-17 12", "B-4 900"]


@pytest.mark.slow
@pytest.mark.dask
def test_in_the_run_of_the_picture_the_voters_disagree_and_the_approved_step_reaches_the_report(tmp_path, monkeypatch):
    cells = [
        research_picture.CELL,
        'print(sorted(f"{ballot.voter} {ballot.choice}" for ballot in run.wait_for_inbox()[0].tally.ballots))',
        'run.inbox()[0].vote(lab.owner.id, "approve")',
        'print(run.wait()["report"], len(run.calls.table()))',
        "lab.close()",
    ]
    with model(research_picture.answer, monkeypatch) as endpoint:
        printed = printed_by(cells, tmp_path)
    assert "['critic approve', 'treasurer reject']" in printed
    assert f"Heat pumps work.\nThe second figure is doubtful. {len(endpoint.asked)}" in printed


def test_every_picture_is_on_a_page():
    pages = README + "".join(page.read_text("utf-8") for page in ROOT.glob("docs/**/*.md"))
    assert [image.name for image in ROOT.glob("docs/images/*") if f"images/{image.name})" not in pages] == []
