"""New data, a rerun or an edit run an answer's code again, without a model, and mark words that no longer fit."""

import pytest

import hexdag_lab as hx

from .answered import LARGEST, WORDS, answered, explained, follow, question
from .kit import COMPUTES, TOTAL, add_analyst, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]

TABLE_AND_CHART = """import matplotlib.pyplot as plt


def answer(sales):
    totals = sales.groupby("region").units.sum()
    figure, axes = plt.subplots()
    totals.plot.bar(ax=axes)
    return {"totals": totals, "rows": sales, "chart": figure}
"""


@hx.node
def sales(last=3):
    import pandas as pd

    return pd.DataFrame({"region": "south", "units": [0] * 200_000 + [1, 2, last]})  # large, so it stays in the pool


@hx.node
def doubled(answer):
    return 2 * answer


def test_a_fork_with_new_inputs_asks_no_model_and_asks_for_new_words_only_on_request(pool, serve):
    with hx.Lab(pool=pool, store="memory://") as lab:
        run, server = answered(lab, serve, "Nine units were sold.", nodes=[question(), doubled])
        fork = run.fork(inputs={"sales": sales_of(4, 5)})
        assert (dict(fork.wait(120)), len(server.asked)) == ({"answer": 9, "doubled": 18}, 2)
        words, notice = explained(fork)
        assert (words, "earlier data" in notice) == (WORDS, True)
        for _ in range(2):
            assert fork.explanation("answer", fresh=True) == "Nine units were sold."
        assert (fork.wait(120)["answer"], len(server.asked)) == (9, 3)
        assert explained(run) == (WORDS, "")


def test_the_words_are_marked_for_other_inputs_even_if_the_result_is_equal(lab, serve):
    run, _ = answered(lab, serve)
    fork = run.fork(inputs={"sales": sales_of(3, 3)})
    assert fork.wait(120)["answer"] == 6
    assert "earlier data" in explained(fork)[1]


def test_an_upstream_marks_the_words_only_if_its_value_is_another(pool, serve):
    with hx.Lab(pool=pool, store="memory://") as lab:
        run, server = answered(lab, serve, nodes=[sales, question()], code=TABLE_AND_CHART)
        for one in (run.fork(), run):
            assert explained(one) == (WORDS, "")
            one.reload(sales, rerun=True)
            one.wait(120)
            assert explained(one) == (WORDS, "")
            one.set_params("sales", {"last": 7})
            assert one.wait(120)["answer"]["totals"]["south"] == 10
            assert "earlier data" in explained(one)[1]
        assert len(server.asked) == 2


def test_the_error_for_a_lost_column_leads_to_a_repair_whose_tries_see_the_new_table(lab, serve):
    look = python("print('columns:', *sales.columns)")
    repair = python(TOTAL.replace("units", "pieces"))
    server = add_analyst(lab, serve, look, python(TOTAL), WORDS, look, repair, "Nine pieces.")
    run = lab.start(hx.Dag.of(sales, question(retries=1)))
    run.wait(120)
    run.set_result("sales", sales_of(4, 5).rename(columns={"units": "pieces"}))
    with pytest.raises(hx.RunFailed, match="KeyError") as failed:
        run.wait(120)
    assert len(server.asked) == 3
    failure = run.state.nodes["answer"].failure
    assert failure.message.startswith("the code of answer has failed: KeyError: 'units'; to ask for a repair")
    assert "sales['units'].sum()" in failure.trace
    assert failure.final
    follow(str(failed.value), lab)
    assert (run.wait(120)["answer"], explained(run)) == (9, ("Nine pieces.", ""))
    assert "columns: region pieces" in server.asked[4].prompt


@pytest.mark.parametrize("way", ["edit", "rewrite"])
def test_a_persons_edit_stays_in_the_answer_and_marks_the_words(lab, serve, way):
    run, server = answered(lab, serve, nodes=[question(), doubled])
    run.edit(code={"answer": LARGEST}) if way == "edit" else run.rewrite("answer", LARGEST)
    assert (dict(run.wait(120)), len(server.asked)) == ({"answer": 3, "doubled": 6}, 2)
    assert run.dag.nodes["answer"].answer.source == run.source("answer") == LARGEST
    assert "earlier code" in explained(run)[1]


@pytest.mark.parametrize(
    ("code", "error"),
    [
        ("def other(sales): ...", "must define the function answer"),
        ("async def answer(sales): ...", r"as in def answer\(sales\):"),
        ("def answer(sales, returns): ...", "answer has no input 'returns'"),
        ("def answer(sales:", "invalid Python"),
    ],
)
def test_an_edit_that_could_not_be_called_is_refused(lab, serve, code, error):
    run, _ = answered(lab, serve)
    with pytest.raises(hx.SchemaError, match=error):
        run.edit(code={"answer": code})


def test_an_assistants_edit_needs_a_person_and_stays_in_the_answer(lab, serve):
    from hexdag_lab.agents.assistants.tools.toolbox import Toolbox

    lab.add_agent(hx.Agent("claude"))
    run, _ = answered(lab, serve)
    reply = Toolbox(lab, "claude").propose_code("answer", LARGEST, "the largest says more", run=run.id)
    assert run.inbox(), reply
    (proposal,) = run.inbox()
    assert run.state.proposals[proposal.id].electorate.risky == ("answer",)
    proposal.vote("dana", "approve")
    assert run.wait(120)["answer"] == 3
    assert run.dag.nodes["answer"].answer.source == LARGEST


def test_a_result_that_is_set_by_hand_marks_the_words_until_the_code_runs_again(lab, serve):
    run, server = answered(lab, serve)
    run.set_result("answer", 7)
    assert run.wait(120)["answer"] == 7
    assert "an earlier result" in explained(run)[1]
    with pytest.raises(hx.Refused, match="set by hand") as refusal:
        run.explanation("answer", fresh=True)
    follow(str(refusal.value), lab)
    assert (run.wait(120)["answer"], explained(run), len(server.asked)) == (6, (WORDS, ""), 2)


def test_a_revert_restores_code_words_and_result_together(lab, serve):
    run, server = answered(lab, serve, python(LARGEST), "At most three.", "Six.", nodes=[sales, question()])
    first = len(run.versions)
    run.set_params("sales", {"last": 7})
    run.wait(120)
    run.steer("answer", "Give the largest instead")
    assert run.wait(120)["answer"] == 7
    run.revert(to=first)
    assert (run.wait(120)["answer"], run.source("answer"), explained(run)) == (6, TOTAL, (WORDS, ""))
    assert len(server.asked) == 4
    run.steer("answer", "Say it shorter")
    assert (run.wait(120)["answer"], explained(run)) == (6, ("Six.", ""))


def test_the_cache_neither_holds_nor_serves_it(lab, serve):
    @hx.node(agent="analyst", cache=True)
    def answer(sales) -> int:
        """How many units were sold?"""

    run, _ = answered(lab, serve, python(LARGEST), "At most three.", nodes=[answer])
    run.rerun("answer")
    run.wait(120)
    assert lab.start(hx.Dag.of(answer), inputs={"sales": sales_of(1, 2, 3)}).wait(120)["answer"] == 3
    run.edit(code={"answer": TOTAL.replace("sum", "min")})
    assert run.wait(120)["answer"] == 1


def test_a_goals_task_gets_the_new_inputs_of_a_fork(lab, serve):
    server = add_analyst(lab, serve, python(TOTAL), WORDS)
    run = lab.start(goal="How many units were sold?", inputs={"sales": sales_of(1, 2, 3)})
    run.wait(120)
    fork = run.fork(inputs={"sales": sales_of(4, 5)})
    assert (fork.wait(120)["answer"], len(server.asked)) == (9, 2)
    assert list(fork.inputs("answer")["sales"].units) == [4, 5]
