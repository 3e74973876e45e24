"""A report begins with the goal, the answer and the findings, and then has each decision of a person."""

from __future__ import annotations

from contextlib import suppress

import pytest

import hexdag_lab as hx
from hexdag_lab.runtime.journal.journal import Damaged
from hexdag_lab.views.model.decision import heading
from hexdag_lab.views.model.result_parts import parts_of_value
from hexdag_lab.views.render import report_text
from hexdag_lab.views.render.finding import result_html
from tests.runtime.kit import until
from tests.views.reports import assert_in_order, everything_in, text_of
from tests.views.screens import Screen

KEY = "sk-proj-" + "a1B2c3D4" * 6


@hx.tool(approve=True)
def publish(language: str) -> str:
    return "published"


def edition():
    day = hx.context().question("Which day?", options=["Monday", "Friday"])
    with suppress(hx.CallRejected):
        publish("Japanese".upper())
    return day


def work():
    with suppress(hx.CallRejected):
        publish("Dutch")


def patient():
    return "lovelace".upper()


def load():
    return 1


def shout(inputs):
    hx.context().notes()
    return inputs["task"].upper()


def echo(inputs):
    return " ".join([inputs["task"], *(str(value) for name, value in inputs.items() if name != "task")])


@pytest.fixture
def lab_options():
    return {"owner": "dana"}


@pytest.fixture
def page_of(tmp_path):
    return lambda run: run.report(tmp_path / "report.html").read_text("utf-8")


def test_a_report_has_the_goal_then_the_answer_then_the_findings_and_then_the_decisions(lab, page_of):
    lab.add_agent(hx.Agent("writer", run=shout))
    first, last = hx.task("writer", "Two typos.", name="review"), hx.task("writer", "It is ready.", title="Letter")
    run = lab.start(hx.Dag.of(first, last.after("review")), goal="A <catalogue> for climbers")
    run.wait(30)
    run.steer("letter", "Be brief")
    run.wait(30)
    page = page_of(run)
    assert "<title>A &lt;catalogue&gt; for climbers</title>" in page
    parts = "A <catalogue> for climbers", "IT IS READY.", "TWO TYPOS.", "dana sent a note to Letter: “Be brief”"
    assert_in_order(text_of(page), *parts)


@pytest.mark.slow
def test_a_report_has_each_decision_with_its_reason_and_no_argument(lab, page_of):
    lab.add_agent(hx.Agent("scout"))
    run = lab.start(hx.Dag.of(edition))
    (question,) = run.wait_for_inbox(30)
    question.answer("dana", "Friday")
    (call,) = run.wait_for_inbox(30)
    run.propose(run.dag.add_node(load), by="scout").vote("dana", "approve", "we need it")
    call.vote("dana", "reject", f"the mark is missing, see {KEY}")
    run.wait(30)
    page = page_of(run)
    assert_in_order(
        text_of(page),
        "dana rejected publish in edition: “the mark is missing",
        "dana answered “Which day?” in edition: “Friday”",
        "dana approved Add load: “we need it”",
    )
    assert [secret for secret in (KEY, "JAPANESE") if secret in everything_in(page)] == []


@pytest.mark.slow
def test_nothing_with_preview_false_is_anywhere_in_a_report(lab, page_of):
    def quote(inputs):
        print(inputs["patient"])
        if inputs["task"] == "Fail.":
            raise ValueError(inputs["patient"])
        return "done"

    lab.add_agent(hx.Agent("writer", run=quote))
    tasks = [hx.task("writer", text, retries=1, backoff=0).after("patient") for text in ("Quote.", "Fail.")]
    run = lab.start(hx.Dag.of(hx.NodeSpec("patient", patient, preview=False), *tasks))
    with pytest.raises(hx.RunFailed, match="LOVELACE"):
        run.wait(30)
    page = page_of(run)
    assert "preview=False" in text_of(page)
    assert "LOVELACE" not in everything_in(page)


def test_a_new_run_is_said_plainly_and_what_follows_a_notebooks_cells_is_no_decision(lab, page_of):
    run = lab.start(hx.Dag.of(load))
    run.wait(30)
    run.rerun("load")
    run.wait(30)
    change = hx.Changeset.on(run.dag).with_results({"load": None})
    run.proposed(None, change, "as in clinic.ipynb", notebook="clinic.ipynb")
    run.wait(30)
    text = text_of(page_of(run))
    assert "dana asked for a new run of load" in text
    assert "as in clinic.ipynb" not in text


def test_a_key_in_the_goal_or_in_a_result_is_masked(lab, page_of):
    lab.add_agent(hx.Agent("writer", run=echo))
    run = lab.start(hx.Dag.of(hx.task("writer", f"Log in with {KEY}", title="Log in")), goal=f"Use {KEY} well")
    run.wait(30)
    assert KEY not in everything_in(page_of(run))


@pytest.mark.slow
def test_long_findings_are_shortened_but_the_answer_and_short_ones_are_whole(lab, page_of, monkeypatch):
    monkeypatch.setattr(report_text, "MAX_BYTES", 2000)
    texts = {"long": "word " * 600 + "END-OF-LONG", "short": "all is well", "last": "word " * 600 + "END-OF-LAST"}
    lab.add_agent(hx.Agent("writer", run=lambda inputs: texts[inputs["task"]]))
    tasks = [hx.task("writer", "long"), hx.task("writer", "short"), hx.task("writer", "last").after("long", "short")]
    run = lab.start(hx.Dag.of(*tasks))
    run.wait(30)
    text = text_of(page_of(run))
    assert_in_order(text, "END-OF-LAST", "All of it is in run.result('long').", "all is well")
    assert "END-OF-LONG" not in text


def test_equal_decisions_share_a_line_and_no_reason_is_left_out(monkeypatch):
    monkeypatch.setattr(report_text, "MAX_PLAIN_YESES", 1)
    yes = {"at": 0, "by": "dana", "verb": "approved", "is_no": False, "tool": "refund", "subject": "a", "reason": ""}
    decisions = [yes | {"reason": "checked"}, yes, yes, yes | {"subject": "b"}, yes | {"subject": "b"}]
    text = text_of(f"<article>{report_text._decisions(decisions)}</article>")
    assert_in_order(text, "“checked”", "refund in b (2 times)", "And 2 earlier decisions without a reason.")


def test_a_decision_that_is_made_again_comes_last_and_has_its_latest_time():
    made = {"by": "dana", "verb": "decided", "is_no": False, "tool": "", "reason": ""}
    options = ("excluded", "included", "excluded")
    decisions = [made | {"at": 60 * minute, "subject": option} for minute, option in enumerate(options)]
    text = text_of(f"<article>{report_text._decisions(decisions)}</article>")
    assert_in_order(text, "included", "00:01", "excluded (2 times)", "00:02")


@pytest.mark.slow
@pytest.mark.parametrize(("viewer", "may_read"), [("dana", True), ("clerk", False), (None, False)])
def test_a_screen_gets_the_report_that_its_viewer_may_read(lab, viewer, may_read):
    lab.add_agent(hx.Agent("clerk"))
    run = lab.start(hx.Dag.of(work))
    (call,) = run.wait_for_inbox(30)
    call.vote("dana", "reject", "the prices are old")
    run.wait(30)
    screen = Screen(lab, viewer, run=run.id, page="Run")
    until(lambda: "run" in screen.parts)
    screen.bench.receive({"t": "report", "n": 1})
    text = text_of(until(lambda: screen.answers.get(1)))
    screen.bench.stop()
    assert "dana rejected publish" in text
    assert ("the prices are old" in text) == may_read


def test_a_damaged_journal_of_another_run_does_not_prevent_a_report(lab, page_of, monkeypatch):
    def damaged(*_):
        raise Damaged("torn", 13, "it is missing", run.state, ())

    run = lab.start(hx.Dag.of(hx.NodeSpec("count", lambda: 4217)))
    run.wait(60)
    monkeypatch.setattr(hx.Lab, "standings", damaged)

    assert "4,217" in text_of(page_of(run))


def test_a_plan_goes_by_the_titles_of_its_tasks_in_their_order_and_has_the_objections_of_agents(lab, page_of):
    lab.add_agent(hx.Agent("writer", run=echo))
    lab.add_agent(hx.Agent("critic", vote=lambda _: hx.Ballot(False, "Nobody checks the prices.")))
    run = lab.start(hx.Dag.of(load), goal="A catalogue", policy=hx.OwnerDecides() & hx.Quorum(1))
    plan = hx.Changeset.on(run.dag).add_node(hx.task("writer", "Look them up.", title="Find prices"))
    plan = plan.add_node(hx.task("writer", "Sum it up.", title="Compare them").after("find_prices"))
    proposal = run.propose(plan, by="writer")
    until(lambda: proposal.tally.ballots)
    proposal.vote("dana", "approve")
    run.wait(30)
    title = "Add “Find prices” and “Compare them”"
    assert heading(run.state, run.state.proposals[proposal.id]) == title
    objection = f"critic objected to {title} (applied all the same): “Nobody checks the prices.”"
    assert_in_order(text_of(page_of(run)), "Objections of agents", objection, f"dana approved {title}")


def test_the_title_of_a_long_plan_counts_the_tasks_that_do_not_fit(lab):
    lab.add_agent(hx.Agent("writer", run=echo))
    run = lab.start(hx.Dag.of(load))
    plan = hx.Changeset.on(run.dag)
    for number in range(1, 12):
        plan = plan.add_node(hx.task("writer", "Write to them.", title=f"Ask the supplier number {number} for a quote"))
    proposal = run.propose(plan, by="writer")
    assert heading(run.state, run.state.proposals[proposal.id]) == (
        "Add “Ask the supplier number 1 for a quote”, “Ask the supplier number 2 for a quote” and 9 more"
    )


@pytest.mark.parametrize(
    ("text", "tag"),
    [("It is ready.", "p"), ("Dear Ann,\nthank you.", "p"), ('{"a": 1}', "pre"), ("name    age\nAnn     41", "pre")],
)
def test_only_a_text_whose_spaces_matter_has_the_font_of_code(text, tag):
    assert result_html(parts_of_value(text)).startswith(f"<{tag} ")
