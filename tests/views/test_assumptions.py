"""What screens say about an answer's assumptions, a decision, its checks and its numbers."""

import json
import re
import threading

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.readings import await_readings
from hexdag_lab.lab.rules import check_answers
from hexdag_lab.views.model import outcomes
from hexdag_lab.views.model.assumption_box import preview_of_proposal
from hexdag_lab.views.model.changed_findings import changed_findings
from hexdag_lab.views.model.finding import BEFORE_RULES, finding_line, finding_of, proposed_finding
from hexdag_lab.views.render.finding import finding_html, finding_text
from hexdag_lab.views.session.reading_requests import send_readings
from hexdag_lab.views.session.user_session import Identity, UserSession, perform
from tests.agents.conftest import serve as serve
from tests.agents.llm.computing.kit import COMPUTES
from tests.runtime.kit import until

from .assuming_run import NORTH, assuming_run

pytestmark = [*COMPUTES, pytest.mark.timeout(300)]
OTHER = "does not count"


@pytest.fixture
def lab_options(tmp_path):
    return {"rules": tmp_path / "HEXDAG.md"}


def lines_of(run, node="total"):
    return {line["name"]: line for line in finding_of(run.view, node)["assumptions"]["all"]}


def clicked(run, node="total", viewer="dana"):
    """Ask for a preview as a page does, until it is over. Return it, or the refusal."""

    def ask():
        replies = []
        request = {"t": "preview", "n": 1, "run": run.id, "node": node, "name": "north", "option": OTHER}
        send_readings(request, lambda: run, viewer, replies.append)
        [reply] = until(lambda: replies)
        return reply["text"] or (reply["answer"]["is_over"] and reply["answer"])

    return until(ask, seconds=120)


def decide(lab, run, **choice):
    perform(UserSession(lab, Identity("dana", "token")), run, {"act": "decide", "name": "north", **choice})
    run.wait(120)


def test_only_what_is_known_to_give_the_same_is_folded(lab, serve):
    run, _ = assuming_run(lab, serve)
    before = run.view
    box = finding_of(before, "total")["assumptions"]
    assert (box["is_due"], box["fold"]) == (True, "")

    await_readings(run, "total")
    finding = finding_of(run.view, "total")
    lines = lines_of(run)
    outcomes = {name: (line["others"][0]["state"], line["is_folded"]) for name, line in lines.items()}
    assert outcomes == {"north": ("changed", False), "gaps": ("same", True), "unit": ("failed", False)}
    assert lines["north"]["others"][0]["then"] == "121"
    assert not finding["assumptions"]["is_due"]
    assert changed_findings(before, run.view) == {"total"}
    assert all(part in finding_html(finding) for part in ("174 → 121", "KeyError", "1 &lt; 2 &amp; *this*"))
    assert finding_text(finding) == finding_text(finding_of(before, "total"))  # nbval must not depend on their speed
    assert proposed_finding(run.view, finding["proposal"])["assumptions"]["all"][0]["question"] == NORTH


def test_a_new_node_changes_no_earlier_finding(lab, serve):
    run, _ = assuming_run(lab, serve)
    before = run.view
    run.propose(run.dag.add_node(hx.NodeSpec("other", lambda: 1))).wait()
    run.wait(120)
    assert changed_findings(before, run.view) == {"other"}
    assert all(finding_of(before, node) == finding_of(run.view, node) for node in before.dag)


def test_a_review_says_what_it_rests_on_and_an_invented_number_is_marked(lab, serve):
    run, _ = assuming_run(lab, serve)
    total = finding_of(run.view, "total")
    assert "checked on the data by reviewer" in "".join(total["byline"])
    assert "read by reviewer" in "".join(finding_of(run.view, "double")["byline"])
    [check] = total["reviews"][0]["checks"]
    assert "3 of NORTH" in check["output"]
    html = finding_html(total)
    assert "NORTH" not in html  # a saved page has no printed rows
    assert re.findall(r"<mark [^>]*>(.*?)</mark>", html) == total["unsupported"] != []


def test_a_decision_moves_what_its_preview_and_its_card_have_shown(lab, serve, tmp_path):
    run, server = assuming_run(lab, serve)
    calls = len(server.asked)
    preview = clicked(run)
    values = {answer["node"]: answer["then"] for answer in preview["answers"]}
    assert (values["total"], values["double"], len(values)) == ("121", "242", 3)
    assert "Sign in" in clicked(run, viewer="")

    decide(lab, run, option=OTHER)
    assert (run.result("total"), run.result("double"), len(server.asked)) == (121, 242, calls)
    until(lambda: (tmp_path / "HEXDAG.md").exists() and preview["line"] in (tmp_path / "HEXDAG.md").read_text())
    assert lines_of(run)["north"]["standing"] == "decided"
    assert outcomes.versions(run.state)[-1].change == f'Decide north = "{OTHER}" for all answers'

    decide(lab, run, option="counts", only="total")
    line = lines_of(run)["north"]
    assert (line["is_own"], line["is_folded"], OTHER in line["remark"]) == (True, False, True)
    decide(lab, run, option=None, only="total")
    assert (run.result("total"), lines_of(run)["north"]["remark"]) == (121, "")


def test_the_card_of_a_decision_has_the_preview_of_the_click(lab, serve):
    lab.add_agent(hx.HumanAgent("marie"))
    run, _ = assuming_run(lab, serve)
    preview = clicked(run)
    proposal = run.decide("north", OTHER, by="marie")
    card = preview_of_proposal(run.view, run.state.proposals[proposal.id])
    assert card == preview | {"keep": None}


def test_an_answer_that_lacks_a_decision_is_marked_and_stays_in_sight_while_it_is_checked(lab, serve):
    gate = threading.Event()
    gate.set()
    run, _ = assuming_run(lab, serve, gate=gate)
    decide(lab, run, option=OTHER)
    until(lambda: OTHER in run.rules)
    assert [finding_line(run.view, node)["mark"] == BEFORE_RULES for node in ("total", "double")] == [False, True]

    gate.clear()
    check_answers(connection_of(lab), run.id, ["double"])
    earlier = finding_of(run.view, "double")["earlier"]
    gate.set()
    assert earlier["finding"]["result"][0]["text"] == "242"


@pytest.mark.filterwarnings("ignore:.*cannot be written")
def test_the_card_and_the_cell_say_that_a_line_is_not_written(lab, serve, tmp_path):
    run, _ = assuming_run(lab, serve)
    (tmp_path / "HEXDAG.md").mkdir()
    proposal = run.decide("north", OTHER)
    run.wait(120)
    card = preview_of_proposal(run.view, run.state.proposals[proposal.id])
    assert card["is_unwritten"]
    assert any(card["line"] in caution for caution in finding_of(run.view, "shares")["cautions"])


def test_a_hidden_answer_shows_no_reading_and_no_check(lab, serve):
    run, _ = assuming_run(lab, serve, preview=False)
    preview = clicked(run)
    finding = finding_of(run.view, "total")
    assert {line["others"][0]["state"] for line in finding["assumptions"]["all"]} == {"missing"}
    hidden = [finding | {"run": "", "proposal": ""}, [each for each in preview["answers"] if each["node"] != "shares"]]
    assert not re.search(r"\b(174|121|348|242|1\.9)\b", json.dumps(hidden))
