"""A finding says what the answer is, how it was computed, who has checked it, and whether it fits the data."""

import json
import threading

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.explain.answers import NOT_COMPUTED, NOT_REVIEWED
from hexdag_lab.core.runs.metrics import rankings
from hexdag_lab.lab.notebook.taken_answers import take_answer
from hexdag_lab.testing.endpoint import Misbehaviour, in_turn
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.model.finding import finding_line, finding_of, proposed_finding
from hexdag_lab.views.model.question_cell import question_cell
from hexdag_lab.views.model.table_files import table_file
from hexdag_lab.views.render.finding import finding_html, finding_text
from hexdag_lab.views.session.reports import report_of
from tests.runtime.kit import until
from tests.views.reports import everything_in

from .kit import APPROVE, COMPUTES, add_analyst, add_reviewer, python, sales_of
from .voters import voter, waiting_for

pytestmark = [*COMPUTES, pytest.mark.slow]
PRESENT = " · on the present data"
SUMS = "def answer(sales):\n    return sales.groupby('region')['units'].sum()\n"
WORDS = "**South** leads."
NO = {"reason": "Take the sum.", "decision": "reject"}


def load(south=4000, column="units"):
    return sales_of(321, south, 1).rename(columns={"units": column})


def start(lab, **options):
    task = hx.task("analyst", "Who leads?", name="answer").after("sales")
    return lab.start(hx.Dag.of(hx.NodeSpec("sales", load, **options), task))


def finding(run):
    run.wait(120)
    return finding_of(run.view, "answer")


def test_an_approved_answer_names_its_reviewers_and_what_was_sent_back(lab, serve):
    add_analyst(lab, serve, python(SUMS.replace("sum", "max")), "South.", python(SUMS), WORDS)
    add_reviewer(lab, serve, NO, APPROVE)
    run = start(lab)

    found = finding(run)
    [proposed] = proposed_finding(run.view, found["proposal"])["result"]

    assert (found["state"], found["text"], found["words"], found["code"]) == ("done", "South leads.", WORDS, SUMS)
    assert found["result"][0]["table"]["rows"] == [["north", "321"], ["south", "4,001"]]
    assert "".join(found["byline"]) == "By analyst · read by reviewer · v2 · on the present data"
    assert (found["tries"], found["sent_back"], found["is_checked"]) == (2, 1, True)
    assert [(review["verdict"], review["reason"]) for review in found["reviews"]] == [
        ("sent answer 1 back", NO["reason"]),
        ("approved answer 2", APPROVE["reason"]),
    ]
    assert proposed["table"]["was"] == [(1, 1, "4,000")]
    revision = found["revision"]
    assert (revision["since"], revision["summary"]) == ("answer 1", "1 of 2 values has changed.")
    assert revision["result"] == [proposed]
    assert [(line[0], line[-5:]) for line in revision["code"][2:]] == [("-", "max()"), ("+", "sum()")]
    assert all(part in finding_html(found) for part in (revision["summary"], "max()"))
    assert all(part in finding_text(found) for part in (WORDS, "4,001", "read by reviewer", SUMS.strip()))


def test_after_new_data_the_words_are_marked_and_the_offered_note_renews_them(lab, serve):
    add_analyst(lab, serve, python(SUMS), WORDS, "North leads.")
    add_reviewer(lab, serve, APPROVE, APPROVE)
    run = start(lab)
    run.wait(120)
    run.set_params("sales", {"south": 7})

    found = finding(run)
    stale = found["stale_words"]

    assert (stale["headline"], stale["change"]) == ("Written for earlier data.", "1 of 2 values has changed.")
    assert stale["earlier"][0]["table"]["rows"][1] == ["south", "4,001"]
    assert (found["mark"], found["is_checked"]) == ("words for earlier data", False)
    assert "".join(found["byline"]) == (
        "Ran again on new data, without a model · approved code of v2 · nobody has reviewed this result"
    )
    run.steer("answer", stale["note"])
    renewed = finding(run)
    assert (renewed["words"], renewed["stale_words"]) == ("North leads.", None)
    assert proposed_finding(run.view, renewed["proposal"])["result"][0]["table"]["was"] == [(1, 1, "4,001")]


def test_edited_code_is_not_called_approved(lab, serve):
    add_analyst(lab, serve, python(SUMS), WORDS)
    add_reviewer(lab, serve)
    run = start(lab)
    run.wait(120)
    run.edit(code={"answer": SUMS.replace("sum", "max")})

    found = finding(run)

    assert (found["stale_words"]["headline"], found["is_checked"]) == ("Written for earlier code.", False)
    assert "approved" not in "".join(found["byline"])


def test_code_that_fails_on_new_data_offers_a_note_that_repairs_it(lab, serve):
    add_analyst(lab, serve, python(SUMS), WORDS, python(SUMS.replace("units", "pieces")), WORDS)
    run = start(lab)
    run.wait(120)
    run.set_params("sales", {"column": "pieces"})
    with pytest.raises(hx.HexdagError):
        run.wait(120)

    found = finding_of(run.view, "answer")

    assert (found["state"], found["words"], found["result"]) == ("failed", "", [])
    assert found["error"].startswith("the code of answer has failed: KeyError")
    assert (finding_text(found).count("steer"), found["error"].count("steer")) == (1, 0)
    run.steer("answer", found["repair"])
    assert finding(run)["result"][0]["table"]["heads"] == ["region", "pieces"]


@pytest.mark.parametrize(
    ("answers", "mark", "remarks"),
    [
        ((python(SUMS), WORDS), "not reviewed", [NOT_REVIEWED]),
        (("Many.", "Many."), "not computed", [NOT_COMPUTED, NOT_REVIEWED]),
    ],
)
def test_an_answer_without_a_review_or_without_code_says_so(lab, serve, answers, mark, remarks):
    add_analyst(lab, serve, *answers)

    found = finding(start(lab))

    assert (found["mark"], found["remarks"], found["is_checked"]) == (mark, remarks, False)


def test_a_task_at_work_has_its_latest_step_and_the_next_waits_for_it(lab, serve):
    is_reading, may_answer = threading.Event(), threading.Event()

    script = in_turn(python(SUMS), WORDS)

    def reply(prompt):
        if (answer := script(prompt)) == WORDS:
            is_reading.set()
            may_answer.wait(120)
        return answer

    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=serve(reply).url, python=True))
    first = hx.task("analyst", "Who leads?", name="answer").after("sales")
    run = lab.start(hx.Dag.of(hx.NodeSpec("sales", load), first, hx.NodeSpec("end", lambda answer: 1)))
    assert is_reading.wait(120)
    run.feed.wait(lambda _: "reading the output" in finding_line(run.view, "answer")["text"], 120)
    working, waiting = finding_line(run.view, "answer"), finding_line(run.view, "end")
    may_answer.set()
    run.wait(120)

    assert (working["state"], working["text"]) == ("working", "is reading the output of try 1")
    assert (waiting["state"], waiting["text"]) == ("waiting", "waits for “Who leads?”")


def test_a_proposed_table_is_saved_whole(lab, serve):
    add_analyst(lab, serve, python("def answer(sales):\n    return sales.sample(900, replace=True)\n"), WORDS)
    add_reviewer(lab, serve, {"reason": "", "decision": "reject"})
    run = start(lab)
    run.wait_for_inbox(120)
    run.feed.wait(lambda state: bool(state.nodes["answer"].waits_for), 120)

    found = finding_of(run.view, "answer")

    assert (found["state"], found["words"], found["is_checked"]) == ("proposed", WORDS, False)
    assert len(table_file(run.view, found["result"][0]["address"])["csv"].splitlines()) == 901


def test_nothing_of_an_answer_below_a_hidden_node_is_shown_but_its_code(lab, serve):
    add_analyst(lab, serve, python(SUMS), WORDS)
    add_reviewer(lab, serve)
    run = start(lab, preview=False)
    [proposal] = run.wait_for_inbox(120)
    findings = [proposed_finding(run.view, proposal.id)]
    lab.vote(proposal.id, lab.owner, "approve", reason="South has 4001")
    findings.append(finding(run))
    run.set_params("sales", {"south": 7})
    findings.append(finding(run))

    for found in findings:
        text = json.dumps([found, finding_html(found), finding_text(found)])
        assert "groupby" in text
        assert not any(part in text for part in ("South", "4001", "4,001", "north"))


@pytest.mark.parametrize("is_reviewed", [True, False])
def test_a_fork_and_its_fork_say_who_has_approved_an_answer_or_that_nobody_has(lab, serve, is_reviewed):
    add_analyst(lab, serve, python(SUMS), WORDS)
    if is_reviewed:
        add_reviewer(lab, serve)
    run = start(lab)
    run.wait(120)
    fork = run.fork()
    fork.wait(120)

    found = finding(fork.fork())

    assert "".join(found["byline"]) == f"By analyst{' · read by reviewer' * is_reviewed} in {run.id}{PRESENT}"
    assert (found["is_checked"], found["mark"]) == (is_reviewed, "" if is_reviewed else "not reviewed")


def test_a_lab_without_previews_shows_no_words_reasons_or_rows_of_an_answer(serve):
    with hx.Lab(pool="inline", store="memory://", previews=False) as lab:
        add_analyst(lab, serve, python(SUMS), "South has 864209.")
        add_reviewer(lab, serve, {"reason": "864209 is right", "decision": "approve"})
        run = lab.start(goal="Who leads?", inputs={"sales": sales_of(321, 864209)})

        found = finding(run)

        assert "864209" not in json.dumps([found, proposed_finding(run.view, found["proposal"])])
        assert "864209" not in everything_in(report_of(run, lab.owner))
        assert "864209" not in json.dumps(decision(run.state, run.state.proposals[found["proposal"]], run.state.at))
        assert (found["is_checked"], run.explanation("answer")) == (True, "South has 864209.")


def test_the_numbers_of_two_answers_are_not_ranked_against_each_other(lab, serve):
    codes = [python(f"def {name}(sales):\n    return {{'rows': len(sales)}}\n") for name in ("first", "second")]
    add_analyst(lab, serve, codes[0], WORDS, codes[1], WORDS)
    first = hx.task("analyst", "How many?", name="first").after("sales")
    second = hx.task("analyst", "And now?", name="second").after("sales", "first")
    run = lab.start(hx.Dag.of(hx.NodeSpec("sales", load), first, second))
    results = run.wait(120)

    assert rankings(run.dag, {name: results[name] for name in ("first", "second")}) == {}


def test_notes_stand_in_the_finding_and_above_the_code_that_leaves_the_lab(lab, serve):
    add_analyst(lab, serve, python(SUMS), WORDS, python(SUMS.replace("sum()", "sum()[1:]")), WORDS, WORDS)
    run = start(lab)
    first = finding(run)
    run.steer("answer", "Leave out <north>\n%% at once")
    run.wait(120)
    run.steer("answer", "Explain the present result")

    found = finding(run)
    heading = "# > Who leads?\n# > Note: Leave out <north>\n# > %% at once\n# Written by the agent analyst."

    assert found["notes"] == [{"by": "dana", "text": "Leave out <north>\n%% at once"}]
    assert "Note from dana: Leave out &lt;north&gt;" in finding_html(found)
    assert "Note: Leave out <north>" in finding_text(found)
    assert proposed_finding(run.view, first["proposal"])["notes"] == []
    assert heading in take_answer(run.state, "answer", [], {}).cell
    assert heading in str(run.code())


@pytest.mark.filterwarnings("ignore:.*failed to vote")
def test_a_failed_reviewer_is_named_with_its_error_and_the_advice_gets_a_review(lab, serve):
    add_analyst(lab, serve, python(SUMS), WORDS, WORDS)
    ballots = [Misbehaviour(status=401)]
    lab.add_agent(hx.LLMAgent("reviewer", model="scripted", url=serve(lambda _: ballots[-1]).url))
    run = start(lab)
    run.wait_for_inbox(120)[0].vote(lab.owner, "approve")

    (remark,) = finding(run)["remarks"]
    ballots.append(APPROVE)
    run.steer("answer", "Answer again")
    reviewed = finding(run)

    assert all(part in remark for part in ("reviewer could not review it: ", "401", "“Answer again”"))
    assert (reviewed["remarks"], reviewed["is_checked"]) == ([], True)


def test_a_cell_has_the_objection_and_no_old_try_while_its_answer_is_revised(lab, serve):
    reached, may_go_on = threading.Semaphore(0), threading.Semaphore(0)
    answers = [python(SUMS.replace("sum", "max")), "South.", python(SUMS), WORDS]

    def reply(_):
        if len(answers) <= 2:
            reached.release()
            may_go_on.acquire(timeout=120)
        return answers.pop(0)

    def cell_when(doing):
        assert reached.acquire(timeout=120)
        until(lambda: question_cell(run.view, "answer", "dana")["doing"] == doing, doing)
        cell = question_cell(run.view, "answer", "dana")
        may_go_on.release()
        return cell

    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=serve(reply).url, python=True))
    add_reviewer(lab, serve, NO, APPROVE)
    run = start(lab)
    revising = cell_when("is revising its answer, which reviewer sent back")
    tried_again = cell_when("is reading the output of try 2")
    run.wait(120)

    assert (revising["step"], tried_again["step"]["code"]) == (None, SUMS)
    assert [(no["voter"], no["reason"]) for no in revising["objections"]] == [("reviewer", NO["reason"])]
    assert tried_again["objections"] == revising["objections"]
    assert question_cell(run.view, "answer", "dana")["objections"] == []


def test_a_node_below_a_vote_waits_in_plain_words_and_a_rejected_task_keeps_its_tries(lab, serve):
    add_analyst(lab, serve, python(SUMS), WORDS)
    lab.add_agent(voter("critic", False))
    task = hx.task("analyst", "Who leads?", name="answer").after("sales")
    run = lab.start(hx.Dag.of(hx.NodeSpec("sales", load), task, hx.NodeSpec("end", lambda answer: 1)))
    proposal = waiting_for(run, "dana")

    assert question_cell(run.view, "end", "dana")["waits"] == "waits for “Who leads?”"
    proposal.vote("dana", "reject", "wrong table")
    with pytest.raises(hx.RunFailed):
        run.wait(120)
    assert finding_of(run.view, "answer")["tries"] == 1


@pytest.mark.parametrize("options", [{}, {"preview": False}])
def test_a_reviewer_gets_the_answers_above_unless_they_are_hidden(lab, serve, options):
    add_analyst(lab, serve, python(SUMS), WORDS, python("def top(answer):\n    return int(answer.max())\n"), "Many.")
    reviewer = add_reviewer(lab, serve)
    first = hx.task("analyst", "Who leads?", name="answer").after("sales")
    second = hx.task("analyst", "By how much?", name="top").after("answer")
    run = lab.start(hx.Dag.of(hx.NodeSpec("sales", load, **options), first, second))
    if options:
        waiting_for(run, "dana").vote("dana", "approve")
        assert (waiting_for(run, "dana", 2).proposed_answer.above, reviewer.asked) == ((), [])
        return
    run.wait(120)

    assert all(part in reviewer.asked[-1].prompt for part in ("By how much?", SUMS.strip(), WORDS))


def test_the_step_that_runs_the_present_code_has_a_plain_name(lab, serve):
    may_answer, answers = threading.Event(), [python(SUMS), WORDS]
    server = serve(lambda _: answers.pop(0) if answers else may_answer.wait(120) and WORDS)
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=server.url, python=True))
    run = start(lab)
    run.wait(120)
    run.steer("answer", "Be brief")

    until(lambda: finding_line(run.view, "answer")["text"] == "is reading the output of its earlier code")
    may_answer.set()
    run.wait(120)


def test_a_lab_without_previews_shows_no_message_of_an_answer_that_fails_on_new_data(serve):
    code = "def answer(sales):\n    return {4000: 'usual'}[int(sales['units'].max())]\n"
    with hx.Lab(pool="inline", store="memory://", previews=False) as lab:
        add_analyst(lab, serve, python(code), WORDS)
        run = start(lab)
        run.wait(120)
        run.set_params("sales", {"south": 864209})
        with pytest.raises(hx.RunFailed):
            run.wait(120)

        found = finding_of(run.view, "answer")

        assert "864209" not in json.dumps(found)
        assert found["repair"]
        assert "864209" in run.why("answer")


def test_a_hidden_finding_leaves_out_the_code_that_was_sent_back(lab, serve):
    add_analyst(lab, serve, python("def answer(sales):\n    return 864209\n"), WORDS, python(SUMS), WORDS)
    add_reviewer(lab, serve)
    run = start(lab, preview=False)
    waiting_for(run, "dana").vote("dana", "request_changes", "Compute it")
    waiting_for(run, "dana", 2).vote("dana", "approve")

    found = finding(run)

    assert (found["sent_back"], found["code"]) == (1, SUMS)
    assert "864209" not in json.dumps(found)


def test_code_that_reads_no_input_is_not_said_to_be_on_the_present_data(lab, serve):
    add_analyst(lab, serve, python("def answer(sales):\n    return 4001\n"), WORDS)

    assert "".join(finding(start(lab))["byline"]) == "By analyst · v2"


def test_a_report_does_not_call_an_answer_present_after_its_file_has_changed(lab, serve, tmp_path):
    data = tmp_path / "sales.csv"
    data.write_text("1")
    add_analyst(lab, serve, python(SUMS), WORDS)
    run = start(lab, files=[str(data)])
    run.wait(120)
    assert PRESENT in run.report(tmp_path / "before.html").read_text("utf-8")
    data.write_text("22")

    report = run.report(tmp_path / "after.html").read_text("utf-8")

    assert PRESENT not in report
    assert "Stale: sales is stale" in report


def test_a_reviewer_is_not_told_that_a_set_result_comes_from_the_code_above(lab, serve):
    add_analyst(lab, serve, python(SUMS), WORDS, python("def top(answer):\n    return int(max(answer))\n"), "Many.")
    reviewer = add_reviewer(lab, serve)
    run = start(lab)
    run.wait(120)
    run.set_result("answer", [5, 6])
    run.propose(run.dag.add_node(hx.task("analyst", "By how much?", name="top").after("answer")))

    until(lambda: "By how much?" in reviewer.asked[-1].prompt and "Many." in reviewer.asked[-1].prompt, seconds=120)

    assert SUMS.strip() not in reviewer.asked[-1].prompt
