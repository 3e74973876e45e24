"""Cards, the node's panel, the terminal and MCP show an answer, and say nothing false about it."""

import json
import subprocess
import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.machine.explain.answers import NOT_COMPUTED, NOT_REVIEWED
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.model.node_panel import node_panel
from hexdag_lab.views.session.card_trials import CardTrials

from .kit import COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]
QUESTION = "How many units?"
WORDS = "South [bold]leads[/bold] by far."
CODE = "def answer(sales):\n" + "".join(f"    step_{number} = {number}\n" for number in range(9))
CODE += "    return int(sales['units'].sum())\n"


@pytest.fixture
def store(tmp_path):
    return f"sqlite:///{tmp_path}/lab.db"


@pytest.fixture
def lab_options(store):
    return {"store": store, "owner": None}


def load(extra=0):
    return sales_of(4000, 321 + extra)


def start(lab, **options):
    task = hx.task("analyst", QUESTION, name="answer", **options).after("sales")
    return lab.start(hx.Dag.of(hx.NodeSpec("sales", load), task))


def open_answer(lab, serve, code=CODE, *, sandbox=None, **options):
    """Return a run and its answer, which waits for the owner."""
    add_analyst(lab, serve, python(code), WORDS, WORDS, **({} if sandbox is None else {"sandbox": sandbox}))
    add_reviewer(lab, serve, {"reason": "", "decision": "reject"})
    run = start(lab, **options)
    [proposal] = run.wait_for_inbox(120)
    return run, proposal


def card_of(run, proposal):
    card = decision(run.state, run.state.proposals[proposal.id], run.state.at, run.state.owner)
    CardTrials(run.state.owner).add_to([card], lambda _: run.view)
    return card


def panel_of(run):
    return node_panel(run.view, "answer", {}, [])["finding"]


def printed(store, *words):
    command = [sys.executable, "-m", "hexdag_lab", *words, "--store", store]
    return subprocess.run(command, capture_output=True, text=True, check=True, timeout=120).stdout


def test_every_reader_of_an_open_answer_gets_its_question_words_code_and_result(lab, serve, store):
    run, proposal = open_answer(lab, serve)

    card = card_of(run, proposal)
    inbox = printed(store, "inbox")
    for_assistant = Toolbox(lab, "reviewer", rows=True).proposal(proposal.id)["text"]

    assert (card["answer"]["question"], card["answer"]["words"]) == (QUESTION, WORDS)
    assert [part["text"].replace(",", "") for part in card["finding"]["result"]] == ["4321"]
    assert [line[1:] for line in card["source"][3:]] == CODE.splitlines()
    assert (card["vote"], card["standing"][0]) == (
        None,
        "the owner decides, because it was voted down without a reason",
    )
    assert (card["facts"], card["lost"], card["estimate"]) == ([], None, "")
    for text in (inbox, for_assistant):
        assert all(part in text for part in (QUESTION, WORDS, "4321", "step_8 = 8"))
    for text in (inbox, for_assistant, json.dumps(list(card.values())), run.why("answer")):
        assert not any(word in text for word in ("restart", "trial", "tried by", "do_task", "calls of models"))


def test_a_card_names_the_doubts_about_an_answer(lab, serve):
    run, proposal = open_answer(lab, serve, "def answer():\n    return 1\n", sandbox=False)

    [alert] = card_of(run, proposal)["alerts"]

    assert "without a sandbox" in alert["headline"]
    assert "reads none of its inputs" in alert["details"][0]


def test_no_screen_has_the_words_or_the_result_of_a_hidden_answer(lab, serve, store):
    run, proposal = open_answer(lab, serve, preview=False)
    tools = Toolbox(lab, "reviewer", rows=True)
    texts = [json.dumps(card_of(run, proposal)), printed(store, "inbox"), str(tools.proposal(proposal.id))]
    texts.append(lab.proposal(proposal.id).to_markdown())
    lab.vote(proposal.id, lab.owner, "approve")
    run.wait(120)
    texts += [str(panel_of(run)), printed(store, "result", run.id, "answer"), str(tools.node("answer"))]

    assert "South" not in str(run.versions[-1].reason)
    for text in texts:
        assert "step_8" in text
        assert "South" not in text
        assert "4321" not in text


def test_an_answered_node_shows_its_words_and_marks_them_after_new_data(lab, serve, store):
    add_analyst(lab, serve, python(TOTAL), WORDS)
    run = start(lab)
    run.wait(120)
    expected = {"question": QUESTION, "words": WORDS, "code": TOTAL, "stale_words": None, "remarks": [NOT_REVIEWED]}
    assert {field: panel_of(run)[field] for field in expected} == expected
    assert not any(word in "\n".join(run.story("answer")) for word in ("restart", "trial", "tried", "~1 node"))

    run.set_params("sales", {"extra": 1})
    run.wait(120)

    assert "earlier data" in panel_of(run)["stale_words"]["headline"]
    for_assistant = Toolbox(lab, "assistant", rows=True).node("answer")["text"]
    for text in (printed(store, "result", run.id, "answer"), for_assistant):
        assert all(part in text for part in (WORDS, "earlier data", "4322", "def answer(sales):"))
    without_rows = Toolbox(lab, "assistant")
    assert "South" not in str([without_rows.node("answer"), without_rows.versions()])


def test_words_alone_are_not_computed(lab, serve):
    add_analyst(lab, serve, "Many.", "Many.")
    run = start(lab)
    run.wait(120)

    assert panel_of(run)["remarks"] == [NOT_COMPUTED, NOT_REVIEWED]


@pytest.mark.parametrize(("end", "mark"), [("?", ""), (" and the south?", "…")])
def test_a_title_that_is_only_the_start_of_a_question_is_shown_with_an_ellipsis(lab, serve, end, mark):
    add_analyst(lab, serve, python(TOTAL), WORDS)
    run = lab.start(goal=f"How many units were sold in the north{end}", inputs={"sales": load()})
    run.wait(120)
    [proposal] = run.state.proposals.values()
    title = run.dag.nodes["answer"].params["title"]

    assert title.removesuffix("?") == proposal.title.removesuffix("?") == "How many units were sold in the north"
    assert node_panel(run.view, "answer", {}, [])["task"]["title"] == title + mark
    assert card_of(run, proposal)["heading"] == title + mark


def test_the_terminal_has_the_code_first_and_unwrapped_and_the_mark_last(lab, serve, store):
    long_line = f"    return int(sales['units'].sum()){' + 0' * 40}"
    add_analyst(lab, serve, python(f"def answer(sales):\n{long_line}\n"), WORDS)
    run = start(lab)
    run.wait(120)
    run.set_params("sales", {"extra": 1})
    run.wait(120)

    text = printed(store, "result", run.id, "answer")

    assert text.splitlines()[:3] == ["Code", "  def answer(sales):", f"  {long_line}"]
    assert text.index("4322") < text.index(WORDS) < text.index("earlier data")


def test_the_diff_of_a_later_answer_has_the_whole_code_against_the_earlier(lab, serve):
    add_analyst(lab, serve, python(CODE), WORDS, python(CODE.replace("sum()", "max()")), "At most 4000.")
    run = start(lab)
    run.wait(120)
    first = run.state.version
    run.steer("answer", "Give the most")
    run.wait(120)

    lines = run.diff(first, run.state.version).text.splitlines()

    assert " def answer(sales):" in lines
    assert lines[-2:] == ["-    return int(sales['units'].sum())", "+    return int(sales['units'].max())"]


def test_a_conversation_has_a_try_as_code_with_its_output(lab, serve):
    add_analyst(lab, serve, python("rows = len(sales)\nprint(rows * 111)"), python(TOTAL), WORDS)
    run = start(lab)
    run.wait(120)

    lines = [line.strip() for line in str(run.conversation("answer")).splitlines()]

    assert lines[lines.index("rows = len(sales)") :][:3] == ["rows = len(sales)", "print(rows * 111)", "-> 222"]
