"""The vote on an answer in a real lab: what voters see, who is asked, and what follows from a no."""

import json
import re

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.proposals.answer_reviews import approved_answer
from hexdag_lab.core.machine.proposals.outcomes import lessons
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, add_analyst, add_reviewer, python, sales_of
from tests.agents.llm.computing.voters import PATIENCE, answers_of, ask, results_of, total_times, voter, waiting_for

pytestmark = [*COMPUTES, pytest.mark.slow]
CHART = """import matplotlib.pyplot as plt
def answer(sales):
    figure, axes = plt.subplots()
    axes.plot(sales['units'])
    return {'total': int(sales['units'].sum()) * 1111, 'chart': figure}
"""


def under(policy):
    return pytest.mark.parametrize("lab_options", [{"policy": policy}])


def ask_below(lab, upstream):
    return lab.start(hx.Dag.of(upstream, hx.task("analyst", "How many units?", name="answer").after("sales")))


@hx.node
def sales():
    return sales_of(1, 2, 3)


@hx.node(name="sales", preview=False)
def hidden_sales():
    return sales_of(1, 2, 3)


# -- what voters see


@pytest.mark.parametrize("on_dask", [False, pytest.param(True, marks=pytest.mark.dask)])
def test_a_model_sees_the_whole_answer_with_its_picture(request, serve, on_dask):
    with hx.Lab(pool=request.getfixturevalue("dask") if on_dask else "inline", store="memory://") as lab:
        add_analyst(lab, serve, python(CHART), "It grows.")
        reviewer = add_reviewer(lab, serve, {"reason": "fine " * 380, "decision": "approve"})
        run = ask(lab)
        assert results_of(run)["answer"]["total"] == 6666
        (asked,) = reviewer.asked
        sent = json.dumps(asked.body)
        assert all(part in sent for part in ("region", "It grows.", "axes.plot", "6666", "data:image/png"))
        assert sent.count("How many units?") == 1
        (proposal,) = answers_of(run)
        assert len(proposal.tally.ballots[0].reason) > 1800
        assert proposal.proposed_answer.review.approvers == ("reviewer",)
        assert approved_answer(run.state, "answer").id == proposal.id


def test_a_function_sees_the_answer_to_a_docstring(lab, serve):
    @hx.node(agent="analyst")
    def answer(sales) -> int:
        """Count the units."""

    def vote(context):
        seen = context.proposal.proposed_answer
        return hx.Ballot("approve", f"{seen.question} {seen.words} {seen.result} {'region' in seen.inputs}")

    add_analyst(lab, serve, *total_times(1))
    lab.add_agent(hx.Agent("auditor", vote=vote))
    run = lab.start(hx.Dag.of(sales, answer))
    results_of(run)
    assert answers_of(run)[0].tally.ballots[0].reason == "Count the units. Scaled x1. 6 True"


@under("pair")
def test_nodes_below_wait_and_a_yes_keeps_the_result_that_was_shown(lab, serve):
    @hx.node
    def below(answer):
        return answer

    add_analyst(
        lab, serve, python("import random\ndef answer(sales):\n    return random.random() * len(sales)"), "Any."
    )
    run = lab.start(hx.Dag.of(sales, hx.task("analyst", "Draw one", name="answer").after("sales"), below))
    proposal = waiting_for(run, "dana")
    assert (proposal.deadline, run.node("below").state) == (None, "WAITING")
    shown = proposal.proposed_answer.result
    proposal.vote("dana", "approve")
    assert results_of(run)["below"] == shown


def test_a_yes_after_new_inputs_runs_the_code_on_them_without_a_model(lab, serve):
    lab.add_agent(voter("critic", False))
    analyst = add_analyst(lab, serve, *total_times(1))
    run = ask_below(lab, sales)
    proposal = waiting_for(run, "dana")
    run.set_result("sales", sales_of(10, 20))
    waiting_for(run, "dana")
    proposal.vote("dana", "approve")
    assert (results_of(run)["answer"], len(analyst.asked)) == (30, 2)


def test_a_recorded_review_plays_without_its_model(serve, tmp_path):
    ballots = [{"reason": "doubled", "decision": "request_changes"}, APPROVE]
    for option in ("record", "rehearse"):
        with hx.Lab(pool="inline", store="memory://") as lab:
            add_analyst(lab, serve, *total_times(2), python(CHART), "It grows.")
            reviewer = add_reviewer(lab, serve, *ballots, **{option: tmp_path / "tape.json"})
            run = ask(lab)
            assert results_of(run)["answer"]["total"] == 6666
            assert answers_of(run)[1].proposed_answer.review.approvers == ("reviewer",)
    assert reviewer.asked == []


# -- who is asked


def test_agents_with_other_work_are_not_paid_to_vote_beside_a_reviewer(lab, serve):
    add_analyst(lab, serve, *total_times(1))
    writer = add_reviewer(lab, serve, name="writer", does="writes")
    mute = add_reviewer(lab, serve, name="mute", votes=False)
    reviewer = add_reviewer(lab, serve)
    lab.add_agent(hx.HumanAgent("lena"))
    lab.add_agent(hx.Agent("by_hand"))
    results_of(ask(lab))
    assert [len(server.asked) for server in (writer, mute, reviewer)] == [0, 0, 1]


def test_without_a_reviewer_the_agents_with_other_work_vote(lab, serve):
    add_analyst(lab, serve, *total_times(1))
    add_reviewer(lab, serve, name="writer", does="writes")
    run = ask(lab)
    results_of(run)
    assert answers_of(run)[0].proposed_answer.review.approvers == ("writer",)


@pytest.mark.parametrize(
    ("ballot", "options"),
    [(APPROVE, {"votes": False}), ({"reason": "I cannot tell", "decision": "abstain"}, {})],
    ids=["no voter", "all abstain"],
)
def test_an_answer_that_nobody_can_review_passes_as_not_reviewed(lab, serve, ballot, options):
    add_analyst(lab, serve, *total_times(1))
    add_reviewer(lab, serve, ballot, **options)
    run = ask(lab)
    assert results_of(run)["answer"] == 6
    assert answers_of(run)[0].proposed_answer.review.is_unreviewed


@under(hx.Majority() & hx.Deadline(0.2))
@pytest.mark.filterwarnings("ignore:.*failed to vote")
def test_at_the_deadline_a_silent_agent_is_absent_and_the_owner_decides(lab, serve):
    add_analyst(lab, serve, *total_times(1))
    lab.add_agent(hx.Agent("by_hand"))
    run = ask(lab)
    proposal = waiting_for(run, "dana")
    assert (proposal.proposed_answer.review.why_owner, proposal.deadline) == ("policy_unmet", None)
    assert [waiting.id for waiting in lab.inbox()] == [proposal.id]
    proposal.vote("dana", "approve")
    assert results_of(run)["answer"] == 6


# -- sent back


def test_all_reasons_go_back_twice_and_then_the_owner_decides(lab, serve):
    analyst = add_analyst(lab, serve, *total_times(2), *total_times(2), *total_times(3), *total_times(1))
    lab.add_agent(voter("first", hx.Ballot("reject", "it is doubled")))
    lab.add_agent(voter("second", hx.Ballot("request_changes", "name the unit")))
    run = ask(lab)
    third = waiting_for(run, "dana", 3)
    assert all(reason in analyst.asked[2].prompt for reason in ("it is doubled", "name the unit"))
    assert (third.proposed_answer.review.why_owner, third.proposed_answer.earlier.result) == ("last_answer", 12)
    third.vote("dana", "request_changes", "no factor at all")
    waiting_for(run, "dana", 4).vote("dana", "approve")
    assert (results_of(run)["answer"], len(analyst.asked)) == (6, 8)
    assert "no factor at all" in analyst.asked[-1].prompt
    assert (run.state.discussion.turns, dict(run.state.suspended)) == ((), {})


def test_a_persons_rejection_fails_the_task_with_the_reason_and_a_note_asks_again(lab, serve):
    analyst = add_analyst(lab, serve, *total_times(2), *total_times(1))
    lab.add_agent(voter("critic", False))
    run = lab.start(hx.Dag.of(sales, hx.task("analyst", "How many?", name="answer", retries=2).after("sales")))
    proposal = waiting_for(run, "dana")
    assert proposal.proposed_answer.review.why_owner == "no_reason"
    proposal.vote("dana", "reject", "wrong table")
    with pytest.raises(hx.RunFailed, match="dana has rejected its answer: wrong table"):
        run.wait(PATIENCE)
    assert len(analyst.asked) == 2
    run.steer("answer", "Leave out the factor")
    waiting_for(run, "dana", 2).vote("dana", "approve")
    assert results_of(run)["answer"] == 6


def test_many_answers_at_once_count_against_no_cap(lab, serve):
    def script(prompt):
        name = re.search(r"count_\d", prompt)[0]
        return "Done." if "3333" in prompt else python(f"def {name}(sales):\n    return len(sales) * 1111")

    caps = hx.Caps(proposals=1, depth=0, cost=0)
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=serve(script).url, python=True, caps=caps))
    lab.add_agent(voter("critic", hx.Ballot("reject", "think again"), True))
    tasks = [hx.task("analyst", f"count_{number}", name=f"count_{number}").after("sales") for number in range(4)]
    run = lab.start(hx.Dag.of(sales, *tasks))
    assert [results_of(run)[task.name] for task in tasks] == [3333] * 4
    assert sorted(proposal.state for proposal in answers_of(run)) == ["APPLIED"] * 4 + ["REJECTED"] * 4


@pytest.mark.filterwarnings("ignore:the price of scripted")
def test_an_answer_is_not_charged_as_a_second_run_of_its_task(lab, serve):
    add_analyst(lab, serve, *total_times(1))
    lab.add_agent(voter("lenient", True))
    task = hx.task("analyst", "How many?", name="answer", cost=5).after("sales")
    assert results_of(lab.start(hx.Dag.of(sales, task), budget=hx.Budget(cost=6)))["answer"] == 6


@pytest.mark.parametrize(
    "change",
    [
        lambda run: run.steer("answer", "Leave out the factor"),
        lambda run: run.set_params("answer", {"task": "How many units, really?"}),
    ],
    ids=["note", "edit"],
)
def test_another_question_ends_the_open_answer(lab, serve, change):
    add_analyst(lab, serve, *total_times(2), *total_times(1))
    lab.add_agent(voter("critic", False))
    run = ask(lab)
    first = waiting_for(run, "dana")
    change(run)
    waiting_for(run, "dana", 2).vote("dana", "approve")
    assert (results_of(run)["answer"], first.state) == (6, "SUPERSEDED")


@pytest.mark.parametrize(
    "end",
    [lambda run: run.remove("answer"), lambda run: run.set_result("answer", 5), lambda run: run.cancel()],
    ids=["removed", "set by hand", "cancelled"],
)
def test_an_open_answer_ends_with_its_node(lab, serve, end):
    add_analyst(lab, serve, *total_times(1))
    lab.add_agent(voter("critic", False))
    run = ask_below(lab, sales)
    proposal = waiting_for(run, "dana")
    end(run)
    assert proposal.wait(PATIENCE) in ("SUPERSEDED", "WITHDRAWN")
    assert list(lab.inbox()) == []


# -- hidden data


@pytest.mark.parametrize("has_model", [True, False])
def test_no_model_votes_on_hidden_data_and_the_result_has_no_preview(lab, serve, has_model):
    add_analyst(lab, serve, *total_times(1))
    reviewer = add_reviewer(lab, serve, votes=has_model)
    run = ask_below(lab, hidden_sales)
    if has_model:
        proposal = waiting_for(run, "dana")
        seen = proposal.proposed_answer
        assert (seen.review.why_owner, seen.inputs, seen.preview.kind, seen.result) == ("hidden_data", "", "none", 6)
        with pytest.raises(hx.NotAllowed):
            _ = run.seen_by("reviewer").proposals[proposal.id].proposed_answer.result
        proposal.vote("dana", "approve")
    assert (results_of(run)["answer"], run.result_preview("answer").kind, reviewer.asked) == (6, "none", [])
    run.rerun("answer")
    assert (results_of(run)["answer"], run.result_preview("answer").kind) == (6, "none")


# -- trust, and the goal


def test_code_that_runs_earns_its_voters_no_trust_but_a_judgement_does(lab, serve):
    add_analyst(lab, serve, *total_times(1))
    lab.add_agent(voter("lenient", True))
    run = ask(lab)
    results_of(run)
    assert lessons(run.state) == ()
    answers_of(run)[0].judge(True)
    assert len(lessons(run.state)) == 1


def is_six(result):
    return result == 6, f"{result} is too much"


@under("committee")
def test_the_checks_reason_reaches_the_task_without_a_vote(lab, serve):
    analyst = add_analyst(lab, serve, *total_times(2), *total_times(1))
    reviewer = add_reviewer(lab, serve)
    run = ask(lab, done_when=is_six)
    assert (results_of(run)["answer"], run.goal_check.met, len(reviewer.asked)) == (6, True, 2)
    assert "12 is too much" in analyst.asked[2].prompt


def test_the_check_asks_again_three_times_at_most(lab, serve):
    add_analyst(lab, serve, *total_times(2), "It is right.")
    run = ask(lab, done_when=is_six)
    with pytest.raises(hx.GoalNotMet, match="12 is too much"):
        results_of(run)
    assert len(run.state.nodes["answer"].notes.given) == 3
