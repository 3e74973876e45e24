"""A note on an answer outlives a rewritten question, can be taken back, and never takes the answer off the screen."""

import threading

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.llm.computing.prompts import NOTE_IS_REMOVED
from hexdag_lab.agents.llm.working.note_reader import QUESTION_IS_NEWER
from hexdag_lab.testing.endpoint import Misbehaviour, ToolCall, in_turn
from hexdag_lab.views.model.finding import finding_line, finding_of
from hexdag_lab.views.render.finding import finding_html, finding_text
from hexdag_lab.views.session.reports import report_of
from tests.agents.llm.working.clerks import Desk
from tests.runtime.kit import open_gate, pass_gate, until
from tests.views.reports import everything_in

from .kit import COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of
from .voters import waiting_for

pytestmark = [*COMPUTES, pytest.mark.slow]
NOTE = "Leave out the south"
NORTH = "def answer(sales):\n    return int(sales['units'].iloc[0])\n"
FIRST = [python(TOTAL), "All regions count."]
NOTED = [python(NORTH), "Only the north counts."]
DOWN = Misbehaviour(status=400)


def ask(lab, *others, **options):
    task = hx.task("analyst", "How many units?", name="answer", **options)
    run = lab.start(hx.Dag.of(task, *others), inputs={"sales": sales_of(321, 4000)})
    run.wait(120)
    return run


def steer(run, text=NOTE):
    run.steer("answer", text).wait(120)
    return run.wait(120)["answer"]


def fail_on_note(run):
    with pytest.raises(hx.RunFailed):
        steer(run)


def rewrite(run, text):
    run.set_params("answer", {"task": text}).wait(120)
    return run.wait(120)["answer"]


def test_after_a_removal_the_agent_is_asked_again_and_reads_the_note_no_more(pool, serve, tmp_path):
    with hx.Lab(pool=pool, store=f"sqlite:///{tmp_path}/lab.db") as lab:
        analyst = add_analyst(lab, serve, *FIRST, *NOTED, *FIRST, "Briefly.")
        run = ask(lab)
        assert steer(run) == 321
        run.remove_notes("answer")
        assert run.wait(120)["answer"] == 4321
        assert (NOTE in analyst.asked[-1].prompt, NOTE_IS_REMOVED in analyst.asked[-1].prompt) == (False, True)
        steer(run, "Be brief")
        assert (NOTE in analyst.asked[-1].prompt, NOTE_IS_REMOVED in analyst.asked[-1].prompt) == (False, False)


def test_a_fork_asks_again_too(lab, serve):
    add_analyst(lab, serve, *FIRST, *NOTED, *FIRST)
    run = ask(lab)
    steer(run)
    fork = run.fork()
    fork.wait(120)
    fork.remove_notes("answer")
    assert fork.wait(120)["answer"] == 4321


@pytest.mark.parametrize("is_removed", [False, True])
def test_code_that_waits_for_a_worker_does_not_run_once_its_notes_have_changed(serve, tmp_path, is_removed):
    gate = tmp_path / "gate"
    with hx.Lab(pool="inline", store="memory://", workers=1) as lab:
        add_analyst(lab, serve, *FIRST, *NOTED, *FIRST)
        run = ask(lab)
        if is_removed:
            steer(run)
        run.propose(run.dag.add_node(hx.NodeSpec("busy", lambda: pass_gate(str(gate))))).wait(120)
        until(lambda: run.state.nodes["busy"].state == "RUNNING")
        run.rerun("answer").wait(120)
        until(lambda: run.state.nodes["answer"].submitted)
        (run.remove_notes("answer") if is_removed else run.steer("answer", NOTE)).wait(120)
        open_gate(gate)
        assert run.wait(120)["answer"] == (4321 if is_removed else 321)


def test_an_action_for_a_removed_note_is_neither_repeated_nor_forgotten(lab, serve, tmp_path):
    desk = Desk(tmp_path)
    pay = ToolCall("pay")
    analyst = add_analyst(lab, serve, *FIRST, pay, *NOTED, pay, *FIRST, tools=desk.tools())
    run = ask(lab)
    steer(run)
    run.remove_notes("answer")
    assert run.wait(120)["answer"] == 4321
    assert (desk.begun, analyst.asked[-3].prompt.count("pay(")) == (["pay"], 1)


def test_a_removal_ends_the_vote_on_the_answer_to_that_note(lab, serve):
    def vote(context):
        answer = context.proposal.proposed_answer
        return answer is None or not answer.notes

    lab.add_agent(hx.Agent("critic", vote=vote))
    add_analyst(lab, serve, *FIRST, *NOTED)
    run = ask(lab)
    run.steer("answer", NOTE).wait(120)
    answer = waiting_for(run, "dana", 2)
    finding = finding_of(run.view, "answer")
    assert (finding["words"], finding["earlier"]["finding"]["words"]) == (NOTED[1], FIRST[1])
    run.remove_notes("answer").wait(120)
    assert (run.wait(120)["answer"], answer.state) == (4321, "SUPERSEDED")


def test_the_agent_and_its_reviewer_are_told_which_notes_the_question_is_newer_than(lab, serve):
    analyst = add_analyst(lab, serve, *FIRST, *NOTED, *FIRST, "Briefly.")
    reviewer = add_reviewer(lab, serve)
    run = ask(lab)
    steer(run)
    assert QUESTION_IS_NEWER not in analyst.asked[-1].prompt + reviewer.asked[-1].prompt
    assert rewrite(run, "How many units, with the south?") == 4321
    fork = run.fork()
    fork.wait(120)
    for each in (run, fork):
        steer(each, "Be brief")
        for prompt in (analyst.asked[-1].prompt, reviewer.asked[-1].prompt):
            assert prompt.index(NOTE) < prompt.index(QUESTION_IS_NEWER) < prompt.index("Be brief")
        assert [note.get("is_older") for note in finding_of(each.view, "answer")["notes"]] == [True, None]


def test_a_task_that_does_not_compute_keeps_its_prompt(lab, serve):
    endpoint = serve(in_turn("Done."))
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=endpoint.url, does="Counts"))
    run = lab.start(hx.Dag.of(hx.task("analyst", "How many units?", name="answer")))
    run.wait(120)
    steer(run)
    rewrite(run, "How many units, with the south?")
    assert endpoint.asked[-1].prompt.endswith(f"- {NOTE}")


def test_screens_keep_the_answer_while_a_note_is_answered(lab, serve):
    may_answer, replies = threading.Event(), in_turn(*FIRST, *NOTED)
    endpoint = serve(lambda prompt: (NOTE not in prompt or may_answer.wait(120)) and replies(prompt))
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=endpoint.url, python=True))
    run = ask(lab)
    run.steer("answer", NOTE).wait(120)
    finding = finding_of(run.view, "answer")
    may_answer.set()
    assert (finding["result"], finding["earlier"]["finding"]["words"]) == ([], FIRST[1])
    assert run.wait(120)["answer"] == 321
    assert finding_of(run.view, "answer")["earlier"] is None


def test_screens_keep_the_answers_if_the_model_fails_on_a_note_and_a_removal_brings_them_back(lab, serve):
    half = [python("def half(answer):\n    return answer / 2\n"), "That is the half."]
    analyst = add_analyst(lab, serve, *FIRST, *half, DOWN)
    add_reviewer(lab, serve)
    run = ask(lab, hx.task("analyst", "And the half?", name="half").after("answer"))
    fail_on_note(run)

    finding = finding_of(run.view, "answer")
    earlier = finding["earlier"]
    assert (finding["state"], earlier["finding"]["is_checked"]) == ("failed", False)
    for text in (finding_text(finding), finding_html(finding), everything_in(report_of(run, "dana"))):
        assert all(part in text for part in (earlier["headline"], FIRST[1], "4,321", "read by", "Failed"))
    assert "on the present data" not in finding_text(finding)
    assert finding_text(finding).count("def answer") == 1
    assert finding_line(run.view, "answer")["mark"] == "has an earlier answer"
    assert finding_of(run.view, "half")["earlier"]["finding"]["words"] == half[1]

    calls = len(analyst.asked)
    run.remove_notes("answer").wait(120)
    assert (run.wait(120)["half"], len(analyst.asked)) == (2160.5, calls)


def test_a_hidden_answer_stays_hidden(lab, serve):
    add_analyst(lab, serve, *FIRST, DOWN)
    task = hx.task("analyst", "How many units?", name="answer", preview=False)
    run = lab.start(hx.Dag.of(task), inputs={"sales": sales_of(321, 4000)})
    run.wait(120)
    fail_on_note(run)
    assert finding_of(run.view, "answer")["earlier"] is None


def test_the_answer_to_another_question_is_not_shown(lab, serve):
    add_analyst(lab, serve, *FIRST, DOWN)
    run = ask(lab)
    fail_on_note(run)
    with pytest.raises(hx.RunFailed):
        rewrite(run, "How many regions?")
    assert finding_of(run.view, "answer")["earlier"] is None
