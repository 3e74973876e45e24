"""A change is shown as steps in words, with only the code that somebody wrote, and with all that a yes covers."""

from __future__ import annotations

import ast
import io
from collections.abc import Iterator
from html import escape

import pytest
from rich.console import Console

import hexdag_lab as hx
from hexdag_lab.lab.pull import file_diff
from hexdag_lab.views.model import shown_diff
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.model.review import review_data
from hexdag_lab.views.model.shown_diff import between, review
from hexdag_lab.views.render import terminal
from hexdag_lab.views.web.api import state_of

from . import plans
from .plans import MARKUP, OWN_CODE, add_members, diagnose, new_lab, plan, pull_logs, start


@pytest.fixture
def team_lab() -> Iterator[hx.Lab]:
    with new_lab() as made:
        add_members(made)
        yield made


@pytest.fixture
def run(team_lab) -> hx.Run:
    return start(team_lab)


def card(run, proposal):
    state = run.view.state._replace(defined_in=plans.__file__)
    return decision(state, state.proposals[proposal.id], 0, "dana")


def lines_of(run, proposal):
    state = run.view.state
    return list(review(state, state.proposals[proposal.id]).diff.with_steps)


def adding(run, *specs):
    change = hx.Changeset.on(run.dag)
    for spec in specs:
        change = change.add_node(spec)
    return run.propose(change, by="sre")


def peak(alert, minutes=5):
    return "WRITTEN"


def fill(alert, fix=None):
    return fix


CART = [
    '+ cart_logs (pull_logs): Fetch the logs of a service. · service "cart" · from alert',
    "+ cart_check (diagnose): Say how suspect a service is. · logs from cart_logs",
    "~ root_cause: Name the most likely cause. · findings from cart_check",
]


def test_a_plan_from_the_catalog_is_steps_without_code_on_every_screen(run):
    proposal = run.propose(plan(run, ["cart"]), by="sre")
    assert lines_of(run, proposal) == CART
    assert card(run, proposal)["summary"] == "2 nodes · 1 changed · no new code · runs 1 node again"
    state, console = run.view.state, Console(file=io.StringIO(), width=200)
    terminal.print_card(console, state, state.proposals[proposal.id], "dana")
    for screen in (console.file.getvalue(), proposal._repr_mimebundle_()["text/html"]):
        assert "Fetch the logs of a service." in screen
        assert "NodeSpec" not in screen
        assert "def " not in screen


def test_programs_and_pull_requests_still_get_the_whole_diff(team_lab, run):
    proposal = run.propose(plan(run, ["cart"]), by="sre")
    (listed,) = state_of(team_lab, "dana")["inbox"]
    assert '+cart_logs.service = "cart"' in listed["source"]
    assert (len(listed["steps"]), listed["code"]) == (3, ())
    state = run.view.state
    assert '+cart_logs.service = "cart"' in review_data(state, state.proposals[proposal.id], 0)["markdown"][0]


def test_a_version_diff_has_the_same_steps_and_a_revert_has_no_code(run):
    run.propose(plan(run, ["cart"]), by="sre", title="Look at the cart").vote("dana", "approve")
    run.wait(30)
    assert "Look at the cart" in run.diff(1, 2)._repr_mimebundle_()["image/svg+xml"]
    assert list(between(run.view.state, 1, 2).with_steps) == CART
    assert "Fetch the logs of a service." in run.diff(1, 2)._repr_mimebundle_()["text/html"]
    revert = run.revert(1, by="sre")
    assert card(run, revert)["heading"] == "Back to v1"
    assert lines_of(run, revert) == [
        "~ root_cause: Name the most likely cause. · findings no longer from cart_check",
        "- cart_check (diagnose): Say how suspect a service is.",
        "- cart_logs (pull_logs): Fetch the logs of a service.",
    ]


def test_new_code_is_shown_once_for_all_its_steps(run):
    proposal = adding(run, *(hx.NodeSpec(f"peak_{n}", peak, params={"minutes": n}) for n in range(3)))
    shown = card(run, proposal)
    assert [line for line in shown["source"] if line.startswith("+") and "+++" not in line] == [
        "+def peak(alert, minutes=5):",
        '+    return "WRITTEN"',
    ]
    assert shown["summary"] == "3 nodes · 2 lines of new code"


def test_a_changed_step_has_its_old_and_new_values_and_only_the_options_that_change(run):
    spec = run.dag.nodes["root_cause"].but(params={"depth": 3}, retries=2)
    proposal = run.propose(hx.Changeset.on(run.dag).replace_node("root_cause", spec, finished="rerun"), by="sre")
    assert lines_of(run, proposal) == ["~ root_cause: Name the most likely cause. · depth 1 → 3 · retries 0 → 2"]


@pytest.mark.parametrize(
    ("spec", "wanted"),
    [
        (hx.NodeSpec("x", lambda alert: "WRITTEN"), "WRITTEN"),
        (hx.NodeSpec("x", pull_logs, when=peak), "WRITTEN"),
        (hx.NodeSpec("x", pull_logs, when=lambda alert: "WRITTEN"), "WRITTEN"),
        (hx.NodeSpec("x", pull_logs, preview=peak), "WRITTEN"),
        (hx.NodeSpec("x", pull_logs, params={"service": "long " * 100 + "END"}), "END"),
        (hx.NodeSpec("x", pull_logs, params={"service": "a\u200bb"}), "u200b"),
        (hx.NodeSpec("x", diagnose, params={"logs": ["rm"]}), '["rm"]'),
        (hx.NodeSpec("x", pull_logs, params={"service": "ftp://a:pass@b"}), "a:pass@b"),
        (hx.NodeSpec("x", pull_logs, timeout=7), "timeout 7"),
        (hx.NodeSpec("x", pull_logs, params={"service": "s" * 60}), "s" * 60),
    ],
)
def test_what_only_the_review_shows_is_in_it_and_keeps_approve_from_the_graph(run, spec, wanted):
    proposal = adding(run, spec)
    assert wanted in "\n".join(lines_of(run, proposal))
    assert card(run, proposal)["is_drawn_whole"] is (wanted == "u200b")


TASK = f"Write the runbook. {'Be brief. ' * 40}\n+ Name {MARKUP} first."


def test_a_task_is_a_step_with_its_agent_and_its_whole_text(team_lab, run):
    team_lab.add_agent(hx.Agent("writer", does="Writes", run=len))
    proposal = adding(run, hx.task("writer", TASK, title="Runbook", retries=1).after("alert"))
    first, second = TASK.splitlines()
    assert lines_of(run, proposal) == [
        "+ runbook: A task for writer: Runbook · results from alert · retries 1",
        f"  task │ {first}",
        f"  task │ {second}",
    ]
    shown = card(run, proposal)
    assert (shown["summary"], shown["is_drawn_whole"]) == ("1 task · no new code", False)
    assert escape(second) in proposal._repr_mimebundle_()["text/html"]
    proposal.vote("dana", "approve")
    run.wait(30)
    assert escape(second) in run.diff(1, 2)._repr_mimebundle_()["text/html"]


@pytest.mark.parametrize("old_text", ["Write it.", TASK], ids=["short", "long"])
def test_a_changed_task_shows_both_texts(team_lab, run, old_text):
    team_lab.add_agent(hx.Agent("writer", does="Writes", run=len))
    adding(run, hx.task("writer", old_text, title="Runbook")).vote("dana", "approve")
    run.wait(30)
    lines = lines_of(run, run.set_params("runbook", {"task": "Skip it."}, by="sre"))
    assert "  task │ Skip it." in lines
    assert old_text.splitlines()[-1] in "\n".join(lines)


def reader(alert):
    return hx.context().notes()


def test_a_note_is_a_step_in_its_review_its_version_and_a_revert(team_lab):
    team_lab.add_agent(hx.HumanAgent("marie"))
    run = team_lab.start(hx.Dag.of(plans.alert, reader), policy=hx.OwnerDecides())
    run.wait(30)
    note = run.steer("reader", TASK, by="marie")
    lines = ["~ reader", *(f"  note │ {line}" for line in TASK.splitlines())]
    assert lines_of(run, note) == lines
    state = run.view.state
    shown = review_data(state, state.proposals[note.id], 0, "dana")
    assert (shown["card"]["summary"], shown["card"]["is_drawn_whole"]) == ("a note · runs 1 node again", False)
    assert "reader" in shown["picture"]["names"]
    note.vote("dana", "approve")
    run.wait(30)
    assert list(between(run.view.state, 1, 2).with_steps) == lines
    assert lines_of(run, run.revert(1, by="marie"))[:3] == [line.replace("note │", "former note │") for line in lines]


def test_other_code_under_a_known_version_is_shown(team_lab):
    run = team_lab.start(hx.Dag.of(hx.NodeSpec("a", lambda: 1, version="1")), policy=hx.OwnerDecides())
    proposal = adding(run, hx.NodeSpec("b", lambda: "WRITTEN", version="1"))
    assert "WRITTEN" in "\n".join(card(run, proposal)["source"])


def test_a_short_step_from_the_catalog_is_drawn_whole_and_has_no_fact_that_says_none(run):
    shown = card(run, adding(run, hx.NodeSpec("x", pull_logs, params={"service": "cart"})))
    assert (shown["is_drawn_whole"], shown["letter"]) == (True, "A")
    assert not {"nothing", "none", "as before"} & {fact["text"] for fact in shown["facts"]}


def test_changes_that_merge_are_no_rivals(run):
    proposals = [
        run.set_params("root_cause", {"depth": 2}, by="sre"),
        run.set_params("root_cause", {"width": 2}, by="dba"),
        run.propose(plan(run, ["cart"]), by="sre"),
        run.propose(plan(run, ["mail"]), by="dba"),
    ]
    assert [proposal.rivals for proposal in proposals] == [()] * 4
    assert [card(run, proposal)["standing"] for proposal in proposals] == [()] * 4


def why_only_one(run, proposal):
    state = run.view.state
    return [rival["why"] for rival in review_data(state, state.proposals[proposal.id], 0)["rivals"]]


def test_a_review_says_why_only_one_of_two_rivals_can_pass(run):
    run.propose(run.dag.add_node(hx.NodeSpec("note", pull_logs))).wait(30)
    run.wait(30)
    removal = run.propose(hx.Changeset.on(run.dag).remove_node("note", finished="keep"), by="sre")
    adding(run, hx.NodeSpec("later", peak).after("note"))
    assert why_only_one(run, removal) == ["one removes note, which the other needs"]
    deep = run.set_params("root_cause", {"depth": 2}, by="sre")
    run.set_params("root_cause", {"depth": 3}, by="dba")
    assert why_only_one(run, deep) == ["both change root_cause"]


def test_the_card_of_a_known_step_parses_no_more_after_many_nodes(team_lab, monkeypatch):
    parsed, parse = [], ast.parse
    monkeypatch.setattr(ast, "parse", lambda *args, **options: parsed.append(1) or parse(*args, **options))
    monkeypatch.setattr(file_diff, "merge", lambda *args: parsed.extend([1] * 1000))

    def parses_after(count):
        run = start(team_lab)
        run.propose(plan(run, [f"s{n}" for n in range(count)]), by="sre").vote("dana", "approve")
        run.wait(30)
        proposal = adding(run, hx.NodeSpec("one_more", pull_logs))
        parsed.clear()
        card(run, proposal)
        return len(parsed)

    assert parses_after(2) >= parses_after(22) < 10


@pytest.mark.parametrize("free_places", [100, 1], ids=["with room", "nearly full"])
def test_cards_with_new_code_share_the_first_merge_of_their_version(run, monkeypatch, free_places):
    monkeypatch.setattr(shown_diff, "_kept", dict.fromkeys(range(shown_diff.MOST_KEPT - free_places), "another diff"))
    merges, merge = [], file_diff.merge
    monkeypatch.setattr(file_diff, "merge", lambda *args: merges.append(1) or merge(*args))
    for number in range(3):
        card(run, run.rewrite("root_cause", OWN_CODE.replace('"deploy"', str(number)), by="sre"))
    assert len(merges) == 1 + 3


def test_a_new_version_repeats_no_merge_for_an_open_card(run, monkeypatch):
    proposal = run.rewrite("root_cause", OWN_CODE, by="sre")
    source = card(run, proposal)["source"]
    merges, merge = [], file_diff.merge
    monkeypatch.setattr(file_diff, "merge", lambda *args: merges.append(1) or merge(*args))
    run.propose(run.dag.add_node(hx.NodeSpec("one_more", pull_logs))).wait(30)
    assert (run.view.state.version, proposal.state) == (2, "OPEN")
    assert (card(run, proposal)["source"], merges) == (source, [])
