"""Decisions and remembered notes go into HEXDAG.md, and each answer either follows that file or is marked."""

import os
import re
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.rules import decided_line
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.core.machine.invariants import violations
from hexdag_lab.core.machine.rules import disagreements, is_unwritten, rule_changes
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.testing.endpoint import Misbehaviour, ToolCall
from tests.agents.llm.computing.kit import COMPUTES, python
from tests.lab.notebook.asking_kit import DOUBLE, PATIENCE, TOTAL, compute, team  # noqa: F401
from tests.runtime.kit import until

pytestmark = [*COMPUTES, pytest.mark.slow]

FILE = Path("HEXDAG.md")
QUESTION = "Are refunds subtracted?"
IGNORED, SUBTRACTED = decided_line("refunds", QUESTION, "ignored"), decided_line("refunds", QUESTION, "subtracted")
REVENUE = "%%ask revenue(sales)\nWhat is our revenue?"
WITH_REFUNDS = f"""from typing import Annotated, Literal
def revenue(sales, refunds: Annotated[Literal["subtracted", "ignored"], "{QUESTION}"] = "subtracted"):
    return sum(sales) - (refunds == "subtracted")
print('I have', 'tried')"""


def analyst(prompt):
    """Compute what the rules say with "Always <…>". Keep an answer if they say nothing of the kind."""
    if "The model is down" in prompt:
        return Misbehaviour(status=400)
    orders = re.findall(r"Always <(.*?)>", prompt)
    if "keep_answer" in prompt and not orders:
        return ToolCall("keep_answer", {})
    if "What is our revenue?" in prompt:
        return "That is it." if "I have tried" in prompt else python(WITH_REFUNDS)
    return compute(f"Compute <{orders[0]}>\n{prompt}" if orders and "def total(" in prompt else prompt)


@pytest.fixture
def ask(notebook, team):  # noqa: F811
    """Runs cells in a new kernel, waits, and returns the run. Its states around a check have to be sound."""
    team.analyst._script = analyst

    def run_all(*cells, lab="", live="", pool="inline"):
        notebook.close()
        notebook.restart()
        notebook.cells(team.first_cell(lab, pool=pool), f"run = lab.live({live})\nsales = [1, 2, 3]", *cells)
        notebook.cell(f"run.wait({PATIENCE})")
        return notebook.get("run")

    yield run_all
    state = RunState()
    for event in notebook.get("run").feed.events[:]:
        state = evolve(state, event)
        if event.kind == "AnswerCheckEnded" or (event.kind == "RunWoken" and state.rulebook.checks):
            assert violations(state) == []


def marked(run):
    return [name for name in sorted(run.dag) if rule_changes(run.state, name)]


# -- marks and checks


@pytest.mark.parametrize("pool", ["inline", pytest.param("dask", marks=pytest.mark.dask)])
def test_a_kept_answer_stands_without_a_version_and_nothing_below_runs(ask, notebook, team, pool):  # noqa: F811
    first = ask(TOTAL, DOUBLE).state
    FILE.write_text("Amounts are in euros.")
    run = ask(TOTAL, pool=pool)
    assert "+ Amounts are in euros." in team.server.asked[-1].prompt
    assert (notebook.get("total.result()"), marked(run), run.stale, team.calls) == (6, ["double"], {}, 5)
    assert (run.state.version, run.state.nodes["double"]) == (first.version, first.nodes["double"])
    assert marked(run.fork()) == ["double"]
    FILE.write_text("  Amounts are\nin euros.\n")
    assert (marked(ask(TOTAL, DOUBLE)), team.calls) == ([], 6)


def test_any_other_reply_is_a_new_answer_and_a_revert_brings_the_mark_back(ask, notebook):
    version = ask(TOTAL, DOUBLE).state.version
    FILE.write_text("Always <max(sales)>")
    run = ask(TOTAL, "seen = total.result()")
    assert (notebook.get("seen"), run.result("double"), marked(run)) == (3, 6, ["double"])
    run.revert(to=version).wait(PATIENCE)
    assert (run.wait(PATIENCE)["double"], marked(run)) == (12, ["double", "total"])


def test_a_new_answer_with_the_value_and_words_of_a_kept_one_is_not_marked(ask, team):  # noqa: F811
    team.analyst._script = lambda prompt: "That is it." if "I have tried" in prompt else analyst(prompt)
    ask(TOTAL)
    FILE.write_text("Amounts are in euros.")
    ask(TOTAL)
    FILE.write_text("Always <sum(sorted(sales))>")
    run = ask(TOTAL)
    assert ("sorted" in run.source("total"), marked(run)) == (True, [])


def test_a_new_answer_repeats_no_effect_unasked(ask, notebook):
    mail = "@hx.node(effects=True)\ndef mail(total):\n    return total"
    run = ask(TOTAL, mail)
    FILE.write_text("Always <max(sales)>")
    notebook.cell(TOTAL)
    [question] = run.wait_for_inbox(PATIENCE)
    assert (question.node, run.state.nodes["mail"].started) == ("mail", 1)


@pytest.mark.parametrize(("text", "marks"), [("The model is down", ["double", "total"]), ("In euros.", [])])
@pytest.mark.parametrize(("data", "value"), [("", 12), ("sales = [10]", 20)])
def test_the_value_fits_the_data_and_the_mark_stays_if_no_model_answers(ask, notebook, text, marks, data, value):
    ask(TOTAL, DOUBLE)
    FILE.write_text(text)
    run = ask(data, TOTAL, DOUBLE)
    assert (notebook.get("double.result()"), marked(run), run.stale) == (value, marks, {})


@pytest.mark.parametrize(("data", "value"), [("", 12), ("sales = [10]", 20)])
@pytest.mark.filterwarnings("ignore:.*failed to vote")  # on the increase
def test_a_check_that_gets_no_money_leaves_the_mark_and_a_value_that_fits(ask, notebook, data, value):
    ask(TOTAL, DOUBLE, live="budget=hx.Budget(cost=1)", lab="models=hx.Models(prices={'scripted': (0, 0)})")
    run = ask(data, live="budget=hx.Budget(cost=1)", lab="models=hx.Models(prices={'scripted': (9000, 9000)})")
    FILE.write_text("Amounts are in euros.")
    notebook.cell(TOTAL)
    [increase] = run.wait_for_inbox(PATIENCE)
    increase.vote(run.state.owner, "reject")
    assert (run.wait(40)["double"], marked(run), violations(run.state)) == (value, ["double", "total"], [])


def test_a_cancelled_check_leaves_value_and_mark(ask, notebook, team):  # noqa: F811
    run = ask(TOTAL, DOUBLE)
    FILE.write_text("Always <max(sales)>")
    team.reviewer.close()
    notebook.cells(team.agent("reviewer"), TOTAL)
    assert team.reviewer.reached.wait(PATIENCE)
    run.cancel().wait(PATIENCE)
    assert (run.results(), marked(run), violations(run.state)) == ({"double": 12, "total": 6}, ["double", "total"], [])


def test_other_instructions_mark_and_fresh_words_wait_for_the_check(ask, notebook, team):  # noqa: F811
    run = ask(TOTAL)
    notebook.cell(team.agent().replace("python=True", "python=True, instructions='Always <max(sales)>'"))
    assert (marked(run), team.calls) == (["total"], 2)
    assert notebook.get("total.explanation(fresh=True), total.result()") == ("It is max(sales).", 3)
    assert marked(run) == []


def test_a_fork_keeps_value_and_mark_and_a_missing_file_changes_nothing(ask, team):  # noqa: F811
    FILE.write_text("Net.")
    ask(TOTAL)
    FILE.unlink()
    run = ask(TOTAL)
    assert (run.rules, run.fork().rules, marked(run)) == ("Net.", "Net.", [])
    FILE.write_text("Gross.")
    fork = run.fork(inputs={"sales": [7]})
    assert (fork.wait(PATIENCE)["total"], marked(fork), team.calls) == (7, ["total"], 2)


def test_a_copied_notebook_keeps_the_rules_that_its_answer_was_checked_against(ask, team, monkeypatch):  # noqa: F811
    ask(TOTAL)
    FILE.write_text("In euros.")
    ask(TOTAL)
    for name, text, calls in (("april", "In euros.", 3), ("may", "In dollars.", 4)):
        FILE.write_text(text)
        monkeypatch.setenv("JPY_SESSION_NAME", str(Path(f"{name}.ipynb").absolute()))
        run = ask(TOTAL)
        assert (run.result("total"), marked(run), team.calls) == (6, [], calls)


# -- lines


def test_a_decision_is_written_once_and_marks_only_answers_that_lack_it_once(ask, notebook, team):  # noqa: F811
    run = ask(REVENUE, TOTAL)
    run.decide("refunds", "ignored").wait(PATIENCE)
    assert (FILE.read_text(), run.rules, marked(run)) == (f"{IGNORED}\n", f"{IGNORED}\n", ["total"])
    run = ask(REVENUE, TOTAL)
    run.decide("refunds", "subtracted").wait(PATIENCE)
    assert (FILE.read_text(), marked(run), team.calls) == (f"{SUBTRACTED}\n", [], 5)
    FILE.write_text("")
    run = ask(REVENUE, TOTAL)
    assert (FILE.read_text(), run.result("revenue"), team.calls) == ("", 5, 5)
    assert not run.assumptions("revenue")["refunds"].decided


def test_a_line_edited_by_hand_decides_once_and_a_revert_holds(ask, team):  # noqa: F811
    version = ask(REVENUE).state.version
    FILE.write_text(IGNORED)
    run = ask(REVENUE)
    assert (run.result("revenue"), FILE.read_text(), team.calls) == (6, IGNORED, 2)
    run.revert(to=version).wait(PATIENCE)
    run = ask(REVENUE)
    assert (run.result("revenue"), disagreements(run.state, "revenue")) == (5, {"refunds": "ignored"})


def test_a_line_edited_by_hand_needs_the_votes_of_the_policy(ask, notebook):
    ask(REVENUE)
    notebook.cell("lab.add_agent(hx.HumanAgent('bob'))\nrun = lab.live(policy='pair')")
    run = notebook.get("run")
    for line in (IGNORED, SUBTRACTED):
        FILE.write_text(line)
        notebook.cell(REVENUE)
        [proposal] = run.inbox()
    proposal.vote("bob", "reject")
    notebook.cell(REVENUE)
    assert (run.inbox(), run.result("revenue"), FILE.read_text()) == ([], 5, SUBTRACTED)
    assert violations(run.state) == []  # the answer has passed under the earlier policy


def test_a_misspelt_option_is_named_and_never_passed(ask, notebook):
    run = ask(REVENUE)
    FILE.write_text(IGNORED.replace("ignored", "ignord"))
    with pytest.warns(UserWarning, match="did you mean 'ignored'"):
        notebook.cell(REVENUE)
    assert run.wait(PATIENCE)["revenue"] == 5


def test_a_remembered_note_marks_the_other_answers(ask):
    run = ask(TOTAL, DOUBLE)
    run.steer("total", "Use fiscal quarters.", remember=True).wait(PATIENCE)
    run.wait(PATIENCE)
    assert (FILE.read_text(), marked(run)) == ("- Use fiscal quarters.\n", ["double"])


def test_forks_dry_runs_and_decisions_for_one_answer_write_nothing(ask):
    run = ask(REVENUE)
    run.fork().decide("refunds", "ignored").wait(PATIENCE)
    run.decide("refunds", "ignored", only="revenue").wait(PATIENCE)
    ask(REVENUE, live="'dry', dry_run=True").decide("refunds", "ignored").wait(PATIENCE)
    assert not FILE.exists()


def test_a_line_waits_for_its_own_lab(ask, notebook):
    run_id = ask(REVENUE).id
    notebook.close()
    with hx.Lab(pool="inline", rules="other.md") as other_lab:
        run = other_lab.attach(run_id)
        proposal = run.decide("refunds", "ignored")
        run.wait(PATIENCE)
        assert is_unwritten(run.state, run.state.proposals[proposal.id])
    assert list(Path().glob("*.md")) == []
    run = ask()
    assert (FILE.read_text(), run.state.rulebook.unwritten) == (f"{IGNORED}\n", ())


def test_a_line_is_written_also_if_nobody_waits_for_its_vote(ask, notebook):
    run = ask(REVENUE)
    notebook.cell("lab.add_agent(hx.Agent('bob', trust=1, vote=lambda *_: __import__('time').sleep(0.5) or 'approve'))")
    notebook.cell("lab.live(policy='committee')")
    run.decide("refunds", "ignored")
    assert not FILE.exists()
    until(lambda: IGNORED in run.rules)


def test_a_file_that_cannot_be_written_loses_no_decision(ask, notebook, monkeypatch):
    run = ask(REVENUE)
    open_file = os.open

    def refuse_rules(path, *arguments, **options):  # permissions do not stop root
        if str(path).endswith(FILE.name):
            raise PermissionError(13, "Permission denied")
        return open_file(path, *arguments, **options)

    with monkeypatch.context() as patch:
        patch.setattr(os, "open", refuse_rules)
        with pytest.warns(UserWarning, match="cannot be written"):
            run.decide("refunds", "ignored").wait(PATIENCE)
    notebook.cell(REVENUE)
    assert (run.wait(PATIENCE)["revenue"], FILE.read_text()) == (6, f"{IGNORED}\n")


def test_a_note_is_remembered_in_a_run_without_an_analyst(notebook):
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(hx.node(lambda: len(hx.context().notes()), name="count")), policy="solo")
        run.wait(PATIENCE)
        run.steer("count", "Amounts are in euros.", remember=True).wait(PATIENCE)
        assert FILE.read_text() == run.rules == "- Amounts are in euros.\n"


def test_a_line_that_is_due_is_written_before_its_run_is_finished(ask):
    run = ask(REVENUE)
    FILE.mkdir()
    with pytest.warns(UserWarning, match="cannot be written"):
        run.decide("refunds", "ignored").wait(PATIENCE)
    run.wait(PATIENCE)
    FILE.rmdir()
    run.finish()
    assert FILE.read_text() == f"{IGNORED}\n"
