"""The page Review, and what cards say about studies and about who is needed."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Iterator
from importlib import import_module
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.cli.main import main
from hexdag_lab.core.machine.explain.needed import Needed
from hexdag_lab.core.runs.sandbox import UNCONFINED
from hexdag_lab.core.votes.policy import Opinion, Verdict, joined, progress_of, waiting_for
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.model.run_panel import header
from tests.lab.study.conftest import improved, slope
from tests.runtime.kit import until
from tests.views.protocol import only_declared_messages
from tests.views.reviewed_run import CODE, started
from tests.views.screens import Screen


@pytest.fixture
def strict_lab() -> Iterator[hx.Lab]:
    with only_declared_messages(), hx.Lab(pool="inline", store="memory://", owner="dana") as made:
        made.add_agent(hx.Agent("claude", role="executor"))
        made.add_agent(hx.HumanAgent("lea", trust=0.5))
        made.add_agent(hx.HumanAgent("sam"))
        yield made


def card(run: hx.Run, p: hx.ProposalHandle, viewer: str = "dana") -> dict[str, Any]:
    return decision(run.view.state, run.view.state.proposals[p.id], p.at, viewer)


def review(lab: hx.Lab, id_: str) -> dict[str, Any]:
    screen = Screen(lab, page="Review", proposal=id_)
    try:
        return until(lambda: screen.parts.get("review"))
    finally:
        screen.bench.stop()


@pytest.mark.parametrize(
    ("policy", "waits", "needs_sam"),
    [
        ("solo", "Waits for you", False),
        ("pair", "Waits for you or lea or sam", True),
        (hx.Owners({"report": "lea"}), "Waits for lea", False),
        (hx.Owners({"report": "lea"}) & hx.OwnerDecides(), "Waits for you and lea", False),
        (hx.Owners({"report": ["lea", "sam"]}) & hx.OwnerDecides(), "Waits for you, and lea or sam", True),
    ],
)
def test_a_card_waits_only_for_those_whose_yes_counts(
    strict_lab: hx.Lab, policy: Any, waits: str, needs_sam: bool
) -> None:
    run = started(strict_lab, policy)
    p = run.rewrite("report", CODE, by="claude")
    shown = card(run, p)
    assert (shown["waits"], shown["progress"]) == (waits, "report: high risk")
    assert ("sam" in shown["tally"], card(run, p, "sam")["needs_you"]) == (needs_sam, needs_sam)


@pytest.mark.parametrize(
    ("rule", "needs"), [(hx.HumanApproval(), ("lead",)), (hx.OwnerDecides(), ("you", "lead"))], ids=["anybody", "owner"]
)
def test_an_owner_without_weight_is_waited_for_only_if_that_yes_helps(rule: Any, needs: tuple[str, ...]) -> None:
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.HumanAgent("lead"))
        lab.add_agent(hx.Agent("claude", role="executor"))
        run = started(lab, hx.Majority() & rule)
        shown = card(run, run.rewrite("report", CODE, by="claude"))
        assert (shown["needs"], shown["needs_you"]) == (needs, "you" in needs)
        assert header(run.state, {}, "dana")["word"] == ("Waits for you" if "you" in needs else "Waits for a vote")


def test_a_long_list_of_voters_is_shortened_and_a_policys_own_words_stay() -> None:
    assert Needed(tuple("abcdef"), passes=bool).words("e") == "you or a or b or 3 others"
    waiting = waiting_for(("a.b", "a"), "0.61 of 0.66")
    assert (
        progress_of(waiting) == progress_of(joined(Verdict.PENDING, [waiting_for(("c",)), waiting])) == "0.61 of 0.66"
    )
    assert waiting == Opinion(Verdict.PENDING, "0.61 of 0.66, needs a.b or a", ("a.b", "a"))
    assert progress_of(waiting._replace(text="her own words")) == "her own words"
    assert progress_of(Opinion(Verdict.PENDING, "needs a second look", ("a",))) == "needs a second look"


def test_an_opening_says_what_it_allows_and_approve_all_does_not_cover_it(strict_lab: hx.Lab) -> None:
    run = started(strict_lab, "pair")
    study = improved(run, agents=["claude"], sandbox=False)
    shown = card(run, study.opening, "lea")
    told = [
        f"{finding['text']}. {finding['fix']}" if finding["fix"] else finding["text"]
        for finding in shown["terms"]["findings"]
    ]
    assert sorted([*shown["terms"]["allows"], *told]) == sorted(study.terms.lines())
    assert UNCONFINED in told
    assert (shown["risk"], shown["routine"]) == ("high", False)
    screen = Screen(strict_lab, "lea", page="Decide")
    assert "read its card" in screen.act("vote_all", proposals=[[shown["id"], shown["seen"]]])
    assert not study.open
    screen.bench.stop()


@pytest.mark.slow
def test_a_review_has_the_evidence_the_steps_the_votes_and_the_whole_diff(strict_lab: hx.Lab) -> None:
    run = started(strict_lab, hx.Majority() & hx.OwnerDecides())
    study = improved(run, agents=["claude"], sandbox=False)
    for voter in ("lea", "sam"):
        study.opening.vote(voter, "approve")
    for value in (2.0, 9.0, 3.0):
        study.submit(**slope(value), by="claude", reason=f"try\x1b {value}").wait(30)
    p = study.propose()
    p.vote("lea", "approve", "it holds")
    page = review(strict_lab, p.id)
    shown, evidence = page["card"], page["card"]["evidence"]
    assert "\n".join(shown["source"]) + "\n" == p.diff
    assert (evidence["verdict"], evidence["tried"]) == ("better", 3)
    assert evidence["objective"] == {
        "name": "mean of loss",
        "before": p.evidence.before,
        "after": 0.0,
        "best": "min",
        "before_text": "7.7",
        "after_text": "0.0",
        "share": "-100 %",
        "tone": "ok",
    }
    assert evidence["holdout"].items() >= {"name": "final", "before": p.evidence.holdout_before, "after": 0.0}.items()
    warnings = [finding["text"] for finding in evidence["findings"] if finding["state"] != "passed"]
    assert (evidence["interval"], warnings) == (p.evidence.interval, [UNCONFINED])
    assert [(step["experiment"], step["reason"]) for step in page["steps"]] == [("e1", "try 2.0"), ("e3", "try 3.0")]
    assert [(one["voter"], one["trust"], one["reason"]) for one in shown["ballots"]] == [("lea", 0.5, "it holds")]
    assert not shown["editable"]
    screen = Screen(strict_lab, page="Decide")
    assert "read its card" in screen.act("vote_all", proposals=[[p.id, shown["seen"]]])
    screen.bench.stop()


@pytest.mark.slow
def test_a_card_says_that_its_evidence_is_outdated(strict_lab: hx.Lab) -> None:
    run = started(strict_lab)
    study = improved(run, sandbox=False)
    study.submit(**slope(3.0)).wait(30)
    p = study.propose()
    run.set_params("valid", {"rows_count": 20}).wait(30)
    assert card(run, p)["evidence"]["findings"][0]["text"].startswith("Outdated: since the study was opened")


@pytest.mark.slow
def test_a_review_has_its_thread_and_rivals_and_leads_to_the_next_revision(strict_lab: hx.Lab) -> None:
    run = started(strict_lab)
    first = run.rewrite("report", CODE, by="claude", reason="shorter")
    first.vote("dana", "request_changes", "keep the number")
    second = run.rewrite("report", CODE.replace("'fine'", "sum(loss)"), by="claude", in_reply_to=first)
    rival = run.rewrite("report", CODE.replace("fine", "good"), by="lea")
    page = review(strict_lab, second.id)
    assert [(one["by"], one["text"]) for one in page["thread"]] == [("claude", "shorter"), ("dana", "keep the number")]
    assert "+    return sum(loss)" in page["card"]["since"]
    assert page["card"]["rivals"] == [rival.id]
    assert review(strict_lab, first.id)["next"] == second.id


@pytest.mark.parametrize(("id_", "why"), [("", "names no proposal"), ("fit/p9", "no proposal fit/p9"), ("x/p1", "x")])
def test_an_address_without_a_proposal_says_so(strict_lab: hx.Lab, id_: str, why: str) -> None:
    started(strict_lab)
    page = review(strict_lab, id_)
    assert page["card"] is None
    assert why in page["error"]


def test_one_yes_that_meets_several_nested_rules_is_named_once(strict_lab: hx.Lab) -> None:
    run = started(strict_lab, hx.Owners({"report": "lea"}) & hx.OwnerDecides())
    p = run.rewrite("report", CODE, by="claude")
    p.vote("dana", "approve")
    p.vote("lea", "approve")
    assert card(run, p)["why"] == "lea approved; dana approved"


SCRIPT = "import hexdag_lab as hx\n\n\n@hx.node\ndef total(n=3):\n    return n\n\n\ndag = hx.Dag.of(total)\n"


@pytest.mark.parametrize(
    ("store", "has_file", "is_advised"),
    [
        pytest.param("sqlite:///.hexdag/lab.db", True, True, marks=pytest.mark.slow),
        pytest.param("sqlite:///other lab.db", True, True, marks=pytest.mark.slow),
        ("sqlite:///.hexdag/lab.db", False, False),
        ("memory://", True, False),
    ],
)
def test_a_pull_is_advised_only_as_a_command_that_works(store, has_file, is_advised, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("HEXDAG_STORE", raising=False)
    monkeypatch.syspath_prepend(tmp_path)
    script = tmp_path / "advised_sums.py"
    script.write_text(SCRIPT)
    try:
        with hx.Lab(pool="inline", store=store, owner="dana") as lab:
            run = lab.start(import_module("advised_sums").dag)
            p = run.set_params("total", {"n": 552})
            run.wait(30)
            if not has_file:
                script.unlink()
            command = review(lab, p.id)["pull"]
    finally:
        del sys.modules["advised_sums"]
    assert bool(command) is is_advised
    if is_advised:
        assert main(shlex.split(command)[1:]) == 0
        assert "552" in script.read_text()
