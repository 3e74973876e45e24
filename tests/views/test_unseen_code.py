"""No screen asks for a yes before it has shown the whole diff."""

from __future__ import annotations

import io
import json
import time
from pathlib import Path

import pytest
from rich.console import Console

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.runtime.notices.notices import as_message, notices
from hexdag_lab.views.model import card_model, tally
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.render import terminal
from hexdag_lab.views.web.api import state_of
from tests.cli.conftest import Shell
from tests.lab.conftest import until
from tests.views.screens import Screen

LONG_PATH = "/srv/ledger/" + "folder/" * 80 + "PRODUCTION.csv"
HIDDEN = f"def two():\n    x = 1{' ' * 300}; print('SECOND_STATEMENT')\n    return x\n"
MODEL = "def model(split, alpha=1):\n    return split * 9.87654\n"


def load(path="scratch.csv", rows=4):
    return rows


def split(load):
    return load


def model(split, alpha=1):
    return split * alpha


@hx.node(metric="rmse", best="min")
def evaluate(model, split):
    return {"rmse": abs(model - split)}


def listed(load, factor: int = 2):
    return load * factor


def dearer(split, alpha=1):
    return split * 1.23456


@pytest.fixture
def lab_options() -> dict[str, object]:
    catalog = hx.Catalog(listed, hx.python_source)
    return {"catalog": catalog}


@pytest.fixture
def lab_agents() -> list[hx.Agent]:
    return [hx.Agent("claude", role="executor"), hx.HumanAgent("lea")]


@pytest.fixture
def run(lab: hx.Lab) -> hx.Run:
    made = lab.start(hx.Dag.of(load, split, model, evaluate, hx.question("wait", "Go on?")), run_id="r")
    until(lambda: made.nodes["evaluate"].state == "SUCCEEDED")
    return made


def card(run: hx.Run, p: hx.ProposalHandle) -> card_model.Card:
    return card_model.card(run.view.state, run.view.state.proposals[p.id], time.time())


def printed(run: hx.Run, p: hx.ProposalHandle, width: int) -> list[str]:
    """The lines on a terminal."""
    out = io.StringIO()
    console = Console(file=out, width=width, force_terminal=True, color_system=None)
    terminal.print_card(console, run.view.state, run.view.state.proposals[p.id], "dana")
    return out.getvalue().split("\n")


def addition(lab: hx.Lab, run: hx.Run, name: str) -> hx.ProposalHandle:
    return run.propose(run.dag.add_node(lab.catalog.operation("listed").node(name, {}, ["load"])), by="claude")


def test_each_kind_of_card_has_the_whole_diff_of_a_colleagues_function(run: hx.Run) -> None:
    change = hx.Changeset.on(run.dag).replace_node("model", hx.NodeSpec("model", dearer), finished="rerun")
    p = run.propose(change, by="lea")
    state, lines = run.view.state, p.diff.removesuffix("\n").split("\n")
    assert "+    return split * 1.23456" in lines
    assert list(decision(state, state.proposals[p.id], 0, "dana")["source"]) == lines
    assert printed(run, p, 200)[-len(lines) - 1 : -1] == lines


def test_a_comment_that_looks_like_two_lines_is_refused_or_shown_as_one(run: hx.Run) -> None:
    source = "def pay():\n    amount = 5000\n    # at most 100\u2028    amount = min(amount, 100)\n    return amount\n"
    spec = hx.python_source.spec.but(name="pay", params={"source": source.replace("pay", "run"), "digest": ""})
    shown = card(run, run.propose(run.dag.add_node(spec), by="lea"))["source"]
    assert "+    # at most 100⟨U+2028⟩    amount = min(amount, 100)" in shown


@pytest.mark.parametrize("width", [30, 80, 250])
def test_a_terminal_wraps_lines_after_a_mark_and_loses_no_character(run: hx.Run, width: int) -> None:
    for p in (run.rewrite("two", HIDDEN, by="claude"), run.set_params("load", {"path": LONG_PATH}, by="claude")):
        lines = printed(run, p, width)
        assert max(map(len, lines)) <= width
        assert "\n".join(lines).replace(f"\n{terminal.WRAPPED}", "").endswith(p.diff)


def test_inbox_prints_all_code_and_values_into_a_pipe(tmp_path: Path) -> None:
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store, owner="dana") as lab:
        lab.add_agent(hx.Agent("claude", role="executor"))
        run = lab.start(hx.Dag.of(load))
        run.wait(10)
        made = run.rewrite("two", HIDDEN, by="claude"), run.set_params("load", {"path": LONG_PATH}, by="claude")
        diffs = [p.diff for p in made]
    shown = Shell(tmp_path)("inbox", "--store", store)
    assert all(diff in shown for diff in diffs)
    assert LONG_PATH in shown


def test_the_screen_of_a_run_has_the_diff_or_says_where_it_is(run: hx.Run) -> None:
    p = run.rewrite("model", MODEL, by="claude")
    for height, wanted in ((60, "9.87654"), (15, "lines is above")):
        console = Console(file=io.StringIO(), width=100)
        console.print(terminal.run(run.view.state, width=100, height=height, ask=p.id))
        assert wanted in console.file.getvalue()


def test_approve_all_covers_only_additions_from_the_catalog_whatever_a_page_sends(lab: hx.Lab, run: hx.Run) -> None:
    harmless = [addition(lab, run, name) for name in ("one", "two")]
    text = lab.catalog.operation("python_source").node("text", {"source": "def run():\n    return 1\n"})
    others = [
        run.rewrite("tidy", "def tidy():\n    import os\n    return os.getcwd()\n", by="claude"),
        run.propose(run.dag.add_node(text), by="lea"),
        run.propose(run.dag.add_node(hx.NodeSpec("twice", lambda load: 2 * load)), by="lea"),
        run.set_result("load", 987654, by="lea"),
        run.cancel(by="lea"),
    ]
    screen = Screen(lab, page="Decide")
    until(lambda: "decide" in screen.parts)
    page = screen.parts["decide"]
    assert page["alike"] == [p.id for p in harmless]
    assert "987654" in json.dumps(page["cards"])
    said = screen.act("vote_all", proposals=[[card["id"], card["seen"]] for card in page["cards"]])
    assert [p.state for p in (*harmless, *others)] == ["APPLIED"] * 2 + ["OPEN"] * 5
    assert all(f"{p.id} does more than" in said for p in others)
    screen.bench.stop()


def test_the_risk_names_code_values_and_cancelling(lab: hx.Lab, run: hx.Run) -> None:
    made = {
        (tally.LOW, "only adds nodes"): addition(lab, run, "one"),
        (tally.HIGH, "runs code that an agent wrote"): run.rewrite("two", HIDDEN, by="claude"),
        (tally.MIDDLE, "runs new code"): run.rewrite("two", HIDDEN, by="lea"),
        (tally.HIGH, "sets a result by hand"): run.set_result("model", 1, by="lea"),
        (tally.HIGH, "changes how the run is scored"): run.set_params("load", {"rows": 1}, by="lea"),
        (tally.HIGH, "cancels the run"): run.cancel(by="lea"),
    }
    state = run.view.state
    assert [tally.risk(state, state.proposals[p.id]) for p in made.values()] == list(made)


def test_a_card_tells_a_change_of_the_model_from_one_of_the_objective_or_its_data(lab: hx.Lab, run: hx.Run) -> None:
    judge = "def evaluate(model, split):\n    return {'rmse': 0}\n"
    second = hx.NodeSpec("other", lambda model: {"r2": 1}, metric="r2")
    made = {
        "The objective (rmse) scores this change of model.": run.rewrite("model", MODEL, by="claude"),
        "Changes the objective: rmse is computed by evaluate.": run.rewrite("evaluate", judge, by="claude"),
        "Changes the data that the objective (rmse) is computed on: load.": run.set_params(
            "load", {"rows": 1}, by="lea"
        ),
        "Changes the data that the objective (rmse) is computed on: split.": run.set_result("split", 1, by="lea"),
        "Sets the objective by hand": run.set_result("evaluate", {"rmse": 0}, by="lea"),
        "Removes the objective": run.propose(run.dag.add_node(second), by="lea"),
    }
    notes = [card(run, p)["objective"] for p in made.values()]
    assert [note["text"][: len(start)] for note, start in zip(notes, made, strict=True)] == list(made)
    assert [note["warns"] for note in notes] == [False] + [True] * 5
    assert card(run, addition(lab, run, "one"))["objective"] is None


def test_code_without_source_is_named_in_red(run: hx.Run) -> None:
    names: dict[str, object] = {}
    exec("def made(load):\n    return load\n", names)
    p = run.propose(run.dag.add_node(hx.NodeSpec("made", names["made"])), by="lea")
    (sentence,) = card(run, p)["unseen"]
    assert decision(run.view.state, run.view.state.proposals[p.id], 0)["unseen"] == (sentence,)


def test_a_page_gets_a_long_diff_once(lab: hx.Lab, run: hx.Run) -> None:
    screen = Screen(lab, run=run.id, page="Run")
    p = run.rewrite("two", "def two():\n" + "".join(f"    x = {n}\n" for n in range(500)), by="claude")
    until(lambda: p.id in screen.cards())
    first = screen.cards()[p.id]
    other = addition(lab, run, "one")
    until(lambda: other.id in screen.cards())
    assert "+    x = 499" in first["source"]
    assert (screen.cards()[p.id]["source"], screen.cards()[p.id]["source_key"]) == (None, first["source_key"])
    screen.bench.receive({"t": "hello"})
    until(lambda: screen.cards()[p.id]["source"] == first["source"])
    screen.bench.stop()


def test_a_message_says_that_there_is_code_or_a_value_to_read(lab: hx.Lab, run: hx.Run) -> None:
    made = run.rewrite("model", MODEL, by="claude"), run.set_result("model", 1, by="lea"), addition(lab, run, "one")
    texts = {n.body.get("proposal"): as_message(n.body)[1] for n in notices(run.view.state, time.time())}
    assert "There is code to read before you approve: model" in texts[made[0].id]
    assert "There are values to check before you approve: model" in texts[made[1].id]
    assert "before you approve" not in texts[made[2].id]


@pytest.mark.parametrize("rows", [False, True])
def test_an_assistant_reads_the_diff_and_a_value_only_with_the_right_to_rows(
    lab: hx.Lab, run: hx.Run, rows: bool
) -> None:
    tools = Toolbox(lab, "claude", rows=rows)
    assert "+    return split * 9.87654" in tools._shown(run.rewrite("model", MODEL, by="lea").id)["text"]
    assert ("Alice" in tools._shown(run.set_result("load", {"name": "Alice"}, by="lea").id)["text"]) == rows


def test_compare_and_the_report_show_each_diff_and_no_text_among_parameters(
    lab: hx.Lab, run: hx.Run, tmp_path: Path
) -> None:
    run.rewrite("model", MODEL, by="claude").vote("dana", "approve")
    run.rewrite("two", HIDDEN, by="claude").vote("dana", "reject")
    screen = Screen(lab, run=run.id, page="Compare")
    until(lambda: "compare" in screen.parts)
    screen.bench.stop()
    assert "+    return split * 9.87654" in screen.parts["compare"]["diff"]["source"]
    assert screen.parts["compare"]["params"] == []
    assert "digest" not in str(screen.parts["compare"]["picture"])
    text = run.report(tmp_path / "run.html").read_text("utf-8")
    for line in ("-    return split * alpha", "+    return split * 9.87654", "def evaluate(model, split):"):
        assert line in text
    assert "SECOND_STATEMENT" in text


def test_an_expired_proposal_stays_on_decide_and_one_click_applies_it(lab: hx.Lab) -> None:
    run = lab.start(hx.Dag.of(load, split, model), policy=hx.OwnerDecides() & hx.Deadline(0.05))
    run.wait(10)
    p = run.rewrite("model", MODEL, by="claude")
    assert p.wait(10) == "EXPIRED"
    run.rerun("model").wait(10)  # it now discards other work than when it was made
    run.wait(10)
    screen = Screen(lab, page="Decide")
    until(lambda: "decide" in screen.parts)
    (shown,) = screen.parts["decide"]["expired"]
    assert (shown["id"], shown["by"], "\n".join(shown["source"]) + "\n") == (p.id, "claude", p.diff)
    assert [card["seen"] for card in state_of(lab, "dana")["expired"]] == [shown["seen"]]
    assert screen.act("vote", proposal=p.id, choice="approve", seen=shown["seen"], renew=True) == ""
    assert (run.wait(10)["model"], run.versions[-1].by) == (4 * 9.87654, "claude")
    until(lambda: screen.parts["decide"]["expired"] == [])
    screen.bench.stop()
