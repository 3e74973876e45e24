"""What a card, a panel or a report says is true of its run, and has what a reader needs to decide."""

import pytest

import hexdag_lab as hx
from hexdag_lab.serialization.preview import preview_of
from hexdag_lab.views.model.boxes.data import CODES
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.model.findings import decisions_of_people
from hexdag_lab.views.model.findings_rows import TaskRows, group_row, task_row
from hexdag_lab.views.model.node_panel import node_panel
from hexdag_lab.views.model.result_parts import parts_of_value
from hexdag_lab.views.model.review import review_data
from hexdag_lab.views.model.run_panel import header
from hexdag_lab.views.session.card_trials import CardTrials
from hexdag_lab.views.session.user_session import Identity, UserSession, perform
from tests.tools.desk import ME, PATIENCE, request, requests, result, start, until
from tests.views.reports import text_of
from tests.views.screens import Screen

APPLIED = "It needed no further vote, and is applied."


@hx.tool(approve=True)
def refund(order, amount):
    return "paid"


@hx.tool
def mail(text):
    return "sent"


def price(rate=2):
    return 4500 * rate


def total(price=0, extra=1):
    return price + extra


def broken():
    raise ValueError("no data")


@pytest.fixture
def lab_options():
    return {"owner": ME}


def card(run, proposal, viewer=ME):
    return decision(run.state, run.state.proposals[proposal.id], 0, viewer)


def act(lab, run, name, **fields):
    return perform(UserSession(lab, Identity(ME, "token")), run, {"act": name, **fields})


def finished(lab, *nodes, **options):
    run = lab.start(hx.Dag.of(*nodes), **options)
    until(lambda: run.state.resting)
    return run


@pytest.mark.parametrize(
    ("second", "warning"),
    [
        (("A1", 89), "A similar call, with amount=90, was rejected before: dana said no: fraud"),
        (("B2", 15), ""),
    ],
)
def test_a_call_that_returns_slightly_changed_shows_the_earlier_no(lab, second, warning):
    run = start(lab, hx.NodeSpec("work", lambda: [str(refund("A1", 90)), str(refund(*second))]))
    request(lab).vote(ME, "reject", "fraud")
    again = until(lambda: [call for call in lab.inbox() if call.step.arguments["amount"] != 90])[0]
    assert card(run, again)["calls"]["rows"][0]["why_person"] == warning


@pytest.mark.parametrize(("preview", "subject"), [(None, "work, item INV-7"), (False, "work")])
def test_a_decision_on_a_call_of_a_map_names_its_item_unless_that_is_hidden(lab, preview, subject):
    @hx.node(each="orders", preview=preview)
    def work(order):
        return str(refund(order, 5))

    run = start(lab, work, orders={"INV-7": "A1"})
    (call,) = requests(lab, 1)
    call.vote(ME, "request_changes", "Ask for a photo")
    result(run)
    assert [each["subject"] for each in decisions_of_people(run.state, ME)] == [subject]
    assert card(run, call)["calls"]["rows"][0]["status"] == "Sent back by dana"


@pytest.mark.filterwarnings("ignore:this edit runs")
def test_after_a_failed_rerun_a_report_claims_no_met_goal_and_no_skipped_mail(lab, tmp_path):
    lab.add_agent(hx.Agent("writer", run=lambda inputs: mail(inputs["task"])))
    tasks = hx.task("writer", "Send it", name="send").after("price"), hx.task("writer", "Sum up").after("send")
    run = finished(lab, price, *tasks, goal="Mail the price", done_when=lambda result: True)
    run.set_params("price", {"rate": None}).wait(PATIENCE)
    until(lambda: run.status == "FAILED")
    text = text_of(run.report(tmp_path / "report.html").read_text("utf-8"))
    assert "The goal is not checked in v2; it was met in v1" in text
    assert "has acted earlier" in text
    assert "skipped" not in text


def test_a_colleague_sees_the_goal_of_a_plan_and_no_advice_for_the_owner_and_their_no_is_quoted(lab):
    plan = hx.task("writer", "Write it")
    lab.add_agent(hx.Agent("planner", plans=True, reply=lambda turn, context: context.change().add_node(plan)))
    lab.add_agent(hx.Agent("writer", role="executor", run=lambda inputs: "text"))
    lab.add_agent(hx.HumanAgent("marie"))
    run = lab.start(goal="A catalogue", policy=hx.Majority())
    proposal = request(lab)
    assert "owns the lab" in str(card(run, proposal)["standing"])
    shown = card(run, proposal, "marie")
    assert (shown["goal"], shown["standing"], "no_revision" in shown) == ("A catalogue", (), False)
    proposal.vote("marie", "reject", "Too thin")
    until(lambda: run.state.resting)
    assert "is rejected (marie said no: Too thin)" in header(run.state, {})["troubles"][0]


def test_a_trial_shows_its_value_and_an_applied_change_says_so_and_has_its_states(lab):
    lab.add_agent(hx.Agent("scout", role="executor"))
    run = finished(lab, price, policy=hx.OwnerDecides())
    proposal = run.set_params("price", {"rate": 3}, by="scout")
    assert "has no reply function" in card(run, proposal)["no_revision"]
    proposal.try_out()
    until(lambda: run.state.trials[proposal.id].over)
    shown = card(run, proposal)
    CardTrials(ME).add_to([shown], lambda _: run.view)
    assert shown["trial"]["values"] == [("price", "9000", "13500")]

    proposal.vote(ME, "reject")
    assert act(lab, run, "again", proposal=proposal.id) == APPLIED
    assert run.wait(PATIENCE) == {"price": 13500}
    applied = run.state.proposals[run.state.versions[-1].proposal]
    assert review_data(run.state, applied, 0, ME)["picture"]["codes"] == [CODES["SUCCEEDED"]]
    assert act(lab, run, "revert", to=1) == APPLIED


def test_a_default_can_be_changed_and_a_failed_function_takes_no_note(lab):
    run = finished(lab, price, total, broken)
    panels = {name: node_panel(run.view, name, {}, []) for name in run.dag}
    assert (panels["price"]["params"], panels["total"]["params"]) == ({"rate": "2"}, {"extra": "1"})
    assert (panels["broken"]["takes_notes"], panels["broken"]["follows_cell"]) == (False, False)
    with pytest.raises(hx.HexdagError, match="nothing has changed"):
        act(lab, run, "change", node="total", params={"extra": "1"})
    assert act(lab, run, "change", node="total", params={"extra": "5"}) == ""
    until(lambda: run.state.version == 2 and run.state.resting)
    assert run.result("total") == 9005


def test_the_graph_is_told_which_metric_a_label_shows(lab):
    run = finished(lab, hx.NodeSpec("fit", lambda: {"accuracy": 0.9}))
    screen = Screen(lab, only=run)
    until(lambda: any(message.get("metrics") == {"fit": "accuracy"} for message in screen.graph))
    screen.bench.stop()


def test_the_row_of_a_group_does_not_repeat_a_heading_that_names_its_task(lab):
    texts = {"French": "# French\n\nUne corde", "Dutch": "# Dutch prices\n\nToo low", "Czech": "Lano", "Greek": "Rope"}
    lab.add_agent(hx.Agent("writer", run=lambda inputs: inputs["task"]))
    tasks = [hx.task("writer", text, name=name.lower(), title=f"Edition {name}") for name, text in texts.items()]
    run = finished(lab, *tasks, hx.task("writer", "Sum up").after(*map(str.lower, texts)))
    rows = {name: task_row(run.view, name) for name in ("french", "dutch")}
    found = group_row(run.view, TaskRows(run.state), ["czech", "dutch", "french", "greek"], rows)["found"]
    assert found == [("French", "Une corde"), ("Dutch", "Dutch prices: Too low")]


def test_the_distinct_texts_of_a_column_are_shown_as_a_table():
    import pandas as pd

    regions = pd.Series(["north", "south", "north"], dtype="string").unique()
    assert preview_of(regions).data["rows"] == [["north"], ["south"]]
    assert parts_of_value(regions)[0]["table"]["rows"] == [["north"], ["south"]]
