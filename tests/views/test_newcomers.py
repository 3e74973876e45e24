"""What the screens say about counts, and after a newcomer's mistakes."""

import pytest
from IPython.core.formatters import DisplayFormatter

import hexdag_lab as hx
from hexdag_lab.core.base.wording import dollars
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.lab.notebook.live_graph import live_graph_of
from hexdag_lab.views.model import run_panel, tables
from hexdag_lab.views.model.calls import box_labels, money_line
from hexdag_lab.views.model.run_list import run_facts
from hexdag_lab.views.model.shown_diff import review
from hexdag_lab.views.notebook.node_outputs import outputs_of
from hexdag_lab.worker.failures import failure_of
from tests.lab.notebook.conftest import notebook as notebook
from tests.runtime.pools.cluster_of_others import free_port
from tests.tools.conftest import model as model
from tests.tools.desk import ME, open_gate, pass_gate, until
from tests.tools.spending_cell import CASES, WORK, sent
from tests.tools.spending_cell import run as run
from tests.views.screens import Screen

WAIT = "run.wait(60)"


def test_a_node_counts_its_latest_pass_and_the_run_all_that_was_paid(notebook, run):
    notebook.cells(WORK, WAIT)
    first = run.spent
    notebook.cells(CASES.format(5), WAIT)
    assert box_labels(run.state) == {"work": ("3 calls", dollars(run.spent - first))}
    notebook.cells(WORK + ".upper()", WAIT)
    assert box_labels(run.state) == {"work": ("replayed", dollars(0))}
    assert money_line(run.state) == f"5 calls (+5 replayed) · {dollars(run.spent)}"
    assert run_facts(run.view, [], ME, 0)["cost"] == dollars(run.spent)
    latest = run_panel.history(run.state, [], {}, "")["versions"][0]
    assert latest["reason"] == "work.ipynb: + return chat(URL, f'case {case}').upper()"


def test_a_renamed_function_asks_first_and_its_old_node_spends_no_more(notebook, run):
    notebook.cells(WORK, WAIT, "del work\n" + WORK.replace("work", "solve"), "run.status")
    until(lambda: "solve" in run.state.ledger.holds)
    assert sent(run) == 2
    notebook.cell(WAIT)
    before = sent(run)
    said = notebook.cells(CASES.format(5), "solve.result(60)")
    until(lambda: run.resting)
    assert sent(run) == before + 3
    assert "work (no cell defines it" in said


def test_a_quick_pass_over_kept_items_does_not_make_an_edit_look_cheap(notebook):
    slow = "import time\n@hx.node(each='cases')\ndef work(case):\n    time.sleep(0.4)\n    return case"
    notebook.open().cells(CASES.format(4), slow, WAIT, CASES.format(3), WAIT, "run.follow(repeat=0.29);")
    assert "not rerun automatically: work" in notebook.cells(slow + " + 1", "run.status")


@pytest.mark.parametrize(
    ("value", "html"), [("'# Costs'", "<h1>Costs</h1>"), ("[{'a': '<b>'}] * 200", "<td>&lt;b&gt;")]
)
def test_a_cell_shows_a_report_and_records_in_a_box_that_scrolls(notebook, value, html):
    notebook.open().cells(f"@hx.node\ndef work():\n    return {value}", WAIT)
    run = notebook.get("run")
    graph = live_graph_of(run._connection, run.id)
    [output] = outputs_of(run.view, "work", graph.feed, graph.read, graph.owner)
    assert html in output.data["text/html"]
    assert "max-height" in output.data["text/html"]


def plan(topic, api_key):
    raise PermissionError("401")


def test_a_failed_run_is_listed_with_its_inputs_and_a_retry_tells_voters_why(lab):
    inputs = {"topic": "heat pumps", "api_key": "sk-" + "a1B2" * 8}
    run = lab.start(hx.Dag.of(plan, hx.node(lambda plan: plan, name="report")), inputs=inputs)
    until(lambda: run.resting)
    facts = run_facts(run.view, [], ME, 0)
    assert (facts["done"], facts["cost"]) == (0, "")
    assert "topic: heat pumps" in facts["inputs"]
    assert "a1B2" not in facts["inputs"]
    screen = Screen(lab, ME, only=run)
    until(lambda: "run" in screen.parts)
    screen.act("retry")
    screen.bench.stop()
    [retry] = run.state.proposals.values()
    assert "such as a key" in retry.reason


def tidy(text):
    text = text.strip()
    text = text.lower()
    text = text.replace("!", ".")
    text = text.replace("?", ".")
    return text.title()


def draft(gate):
    pass_gate(gate)
    return tidy("draft")


def check():
    return tidy("checked")


def report(draft, **checks):
    return [draft, *checks.values()]


def with_proposal(lab, gate, **options):
    lab.add_agent(hx.Agent("scout", role="executor"))
    run = lab.start(hx.Dag.of(draft, hx.node(report, **options)), inputs={"gate": str(gate)})
    return run, run.propose(hx.Changeset.on(run.dag).add_node(check).add_edge("check", "report"), by="scout")


@pytest.mark.parametrize(("effects", "expected"), [(False, ["Draft", "Checked"]), (True, ["Draft"])])
def test_proposing_again_reruns_what_has_finished_since_but_no_side_effect(lab, tmp_path, effects, expected):
    run, proposal = with_proposal(lab, tmp_path / "gate", effects=effects)
    proposal.vote(ME, "reject")
    open_gate(tmp_path / "gate")
    run.wait(60)
    proposal.propose_again()
    assert run.wait(60)["report"] == expected


def test_a_card_only_names_the_helpers_that_the_graph_has(lab, tmp_path):
    run, proposal = with_proposal(lab, tmp_path / "gate")
    open_gate(tmp_path / "gate")
    lines = review(run.state._replace(defined_in=""), run.state.proposals[proposal.id]).diff.lines
    assert {"+def check():", "+# It also uses tidy, as other nodes do."} <= set(lines)
    assert "+def tidy(text):" not in lines


def test_a_cell_that_runs_twice_names_the_run_that_still_waits(lab, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr("hexdag_lab.lab.lab.in_kernel", lambda: True)
    first, _ = with_proposal(lab, tmp_path / "gate")
    assert capsys.readouterr().out == ""
    second, proposal = with_proposal(lab, tmp_path / "gate")
    assert [request.id for request in second.inbox()] == [proposal.id]
    open_gate(tmp_path / "gate")
    assert f"lab.attach({first.id!r}).cancel()" in capsys.readouterr().out


def test_the_header_names_a_node_that_has_lost_its_worker(lab):
    run = lab.start(hx.Dag.of(check))
    run.wait(60)
    state = run.state
    lost = ev.NodeRetrying(seq=state.seq + 1, at=state.at, node="check", version=1, why="its worker is gone")
    assert run_panel.header(state, {})["lost"] == ""
    assert run_panel.header(evolve(state, lost), {})["lost"].startswith("check started again")


@pytest.mark.slow
def test_an_agent_is_one_line_in_a_cell_and_has_its_goal_on_its_page(lab, model):
    agent = lab.add_agent(hx.LLMAgent("critic", model="gpt-4o", url=model.url, goal="Keep it sound."))
    assert DisplayFormatter().format(agent)[0]["text/plain"] == "LLMAgent('critic', trust=0.5)"
    table = tables.agents(lab.start(hx.Dag.of(check)).state, {})
    row = dict(zip(table["heads"], table["rows"][0], strict=True))
    assert (row["goal"], row["role"]["text"]) == ("Keep it sound.", "votes")


@pytest.mark.slow
def test_a_server_that_is_down_is_named_without_its_login():
    import openai

    server = f"127.0.0.1:{free_port()}"
    client = openai.OpenAI(base_url=f"http://dana:hunter2@{server}/v1", api_key="none", max_retries=0)
    with client, pytest.raises(openai.APIConnectionError) as raised:
        client.models.list()
    assert f"no answer from {server};" in failure_of(raised.value).message
