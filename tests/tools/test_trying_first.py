"""New code is tried on a few items, or from one of their steps, and the run stays as it is."""

import pytest

import hexdag_lab as hx
from tests.tools.desk import ME, PATIENCE, chat, lines, look_up, pay, request, result, start


def writer(prompt):
    @hx.node(each="cases")
    def work(case, url):
        return chat(url, f"{prompt} {case}")

    return work


def agent(prompt, what="order"):
    @hx.node(each="cases", concurrency=1)
    def work(case, url, book):
        plan = chat(url, f"{prompt} {case}")
        found = look_up(book, what) if what else None
        return [plan, found, pay(book, case), chat(url, f"{prompt} {plan} {found}")]

    return work


def sent(run):
    return sum(not call.replayed for call in run.calls)


def test_a_trial_makes_no_version_and_its_answers_are_not_paid_again(any_lab, model):
    run = start(any_lab, writer("old"), cases=list("abbc"), url=model.url)
    before, spent = result(run), run.spent
    trial = run.try_out(writer("new"), items=[2, 3])
    changed = trial.changed_items(timeout=PATIENCE)
    assert changed["item"].to_dict() == {2: "b", 3: "c"}
    assert changed["before"].tolist() == before[2:]
    assert (result(run), len(run.versions), sent(run)) == (before, 1, 6)
    assert run.spent > spent
    run.reload(writer("new"), rerun=True)
    assert (result(run)[2:], sent(run)) == (changed["after"].tolist(), 8)
    assert trial.changed_items().equals(changed)


def test_the_few_items_of_a_proposal_never_become_the_result(lab):
    @hx.node(each="cases", cost=1)
    def work(case):
        return 2 * case

    @hx.node(each="work")
    def more(number):
        return number + 1

    lab.add_agent(hx.Agent("critic"))
    run = start(lab, hx.NodeSpec("cases", lambda: [1, 2, 3]))
    run.wait(PATIENCE)
    proposal = run.propose(run.dag.add_node(work).add_node(more), by="critic")
    changed = proposal.try_out(items=[2]).changed_items(more, timeout=PATIENCE)
    assert (changed.to_dict("index"), run.spent) == ({2: {"item": 6, "before": None, "after": 7}}, 1)
    proposal.vote(ME, "approve")
    assert result(run, "more") == [3, 5, 7]


def test_an_item_that_would_act_says_so_after_a_restart(restartable, book):
    def payer(most):
        return hx.node(each="cases", name="work")(lambda case: pay(book, min(case, most)))

    run = start(restartable.lab, payer(100), cases={"a": 1, "b": 20, "c": 30})
    result(run)
    run.try_out("work", items=1).wait(PATIENCE)
    result(run)
    run = restartable.restart(run)
    changed = run.try_out(payer(10), items=2).changed_items(timeout=PATIENCE)
    assert list(changed.index) == ["b"]
    assert "would call pay(" in changed["after"]["b"]
    assert (len(lines(book)), len(result(run))) == (3, 3)


def test_a_trial_ends_at_the_budget(lab, model):
    run = start(lab, writer("old"), cases=[1], url=model.url, budget=0.02)
    result(run)
    with pytest.raises(hx.RunFailed, match="budget"):
        run.try_out(writer("long " * 20_000), items=1).changed_items(timeout=PATIENCE)
    assert (result(run), sent(run)) == (["draft 1"], 1)


def test_a_rewind_keeps_the_first_steps_under_a_new_prompt_but_not_for_the_run(any_lab, model, book):
    run = start(any_lab, agent("old"), cases=[5, 6], url=model.url, book=book)
    result(run)
    trial = run.try_out(agent("new"), items=[1], from_step=1, result="gone")
    assert trial.wait(PATIENCE)["work"] == [["draft 3", "gone", "receipt 2", "draft 5"]]
    assert [step.result for step in trial.steps(item=1)] == trial["work"][0]
    assert [step.replayed for step in trial.steps()] == [True, True, True, False]
    assert [step.result for step in run.steps("work", 1)] == result(run)[1]
    assert run.try_out(agent("new"), items=[1]).wait(PATIENCE)["work"][0][0] == "draft 6"


def test_a_rewind_goes_on_afresh_and_leaves_the_recorded_answers(lab, model, book):
    run = start(lab, agent("old"), cases=[5], url=model.url, book=book)
    before = result(run)
    assert run.try_out("work", items=[0], from_step=3).wait(PATIENCE)["work"][0][3] == "draft 3"
    assert run.try_out("work", items=[0], from_step=1).steps()[1].result == 2
    assert run.try_out("work").wait(PATIENCE)["work"] == before


@pytest.mark.parametrize(("what", "from_step"), [("customer", 4), ("", 2)])
def test_a_rewind_into_other_steps_fails_before_it_pays(lab, model, book, what, from_step):
    run = start(lab, agent("old"), cases=[5], url=model.url, book=book)
    result(run)
    with pytest.raises(hx.RunFailed, match=r"other steps.*repeated a call of look_up"):
        run.try_out(agent("old", what), items=[0], from_step=from_step).changed_items(timeout=PATIENCE)
    assert sent(run) == 2


def test_a_rewind_can_give_another_answer(lab):
    run = start(lab, hx.NodeSpec("work", lambda: hx.context().question("Which?", ["a", "b"])))
    request(lab).answer(ME, "a")
    result(run)
    trial = run.try_out("work", from_step=0, result="b")
    assert (trial.wait(PATIENCE)["work"], trial.steps()[0].result, result(run)) == ("b", "b", "a")
    with pytest.raises(hx.SchemaError, match="does not answer"):
        run.try_out("work", from_step=0, result="c")


def test_bad_arguments_start_no_trial(lab, model):
    run = start(lab, writer("old"), cases=[1, 2], url=model.url)
    result(run)
    for options, words in [
        ({"items": 0}, "above 0"),
        ({"items": "a"}, "a list"),
        ({"items": [7]}, "but not 7"),
        ({"items": 2, "from_step": 0}, "one item"),
        ({"items": [0], "from_step": 2}, "has 1 step"),
        ({"items": [0], "from_step": 0, "result": None}, "cannot be replaced"),
        ({"result": 1}, "from_step="),
    ]:
        with pytest.raises(hx.SchemaError, match=words):
            run.try_out("work", **options)
    assert not run.state.trials
