"""A function that is called again gets each answer and each decision for what it had asked, and for nothing else."""

from __future__ import annotations

import pytest

import hexdag_lab as hx
from tests.lab.conftest import until


def answering(lab, fn, answers, **options):
    """Run a node and give these answers in order. Returns the questions' texts, and the node's result."""
    run, texts = lab.start(hx.Dag.of(hx.NodeSpec("n", fn, **options))), []
    for answer in answers:
        question = next_question(lab, run)
        texts.append(question.text)
        question.answer("dana", answer)
    result = run.wait(10)["n"]
    assert len(run.questions) == len(answers)
    return texts, result


def next_question(lab, run):
    until(lambda: lab.inbox() or run.resting)
    (question,) = lab.inbox()
    return question


def test_after_a_checkpoint_each_answer_goes_to_the_item_that_it_was_given_for(pool):
    def tidy():
        ctx = hx.context()
        decided = ctx.restored or {}
        for table in ("tmp", "customers", "invoices"):
            if table not in decided:
                decided[table] = ctx.question(f"Delete {table}?", options=["yes", "no"])
                ctx.checkpoint(decided)
        return decided

    with hx.Lab(pool=pool, store="memory://", owner="dana") as lab:
        texts, result = answering(lab, tidy, ["yes", "no", "no"])
    assert texts == ["Delete tmp?", "Delete customers?", "Delete invoices?"]
    assert result == {"tmp": "yes", "customers": "no", "invoices": "no"}


def plain():
    return [hx.context().question("Next?") for _ in range(4)]


def saves_after():
    ctx = hx.context()
    said = ctx.restored or []
    while len(said) < 4:
        said.append(ctx.question("Next?"))
        ctx.checkpoint(said)
    return said


def saves_before():
    ctx = hx.context()
    said = ctx.restored or []
    while len(said) < 4:
        ctx.checkpoint(said)
        said.append(ctx.question("Next?"))
    return said


def saves_every_other():
    ctx = hx.context()
    said = ctx.restored or []
    while len(said) < 4:
        said.append(ctx.question("Next?"))
        said.append(ctx.question("Sure?"))
        ctx.checkpoint(said)
    return said


def never_restores():
    said = []
    for _ in range(4):
        said.append(hx.context().question("Next?"))
        hx.context().checkpoint(said)
    return said


def yields():
    said = hx.context().restored or []
    while len(said) < 4:
        said = [*said, hx.context().question("Next?")]
        yield said


def fails_after_saving():
    ctx = hx.context()
    said = ctx.restored or []
    while len(said) < 4:
        said.append(ctx.question("Next?"))
        ctx.checkpoint(said)
        if len(said) == 2:
            raise OSError("the cable is out")
    return said


@pytest.mark.parametrize(
    "fn", [plain, saves_after, saves_before, saves_every_other, never_restores, yields, fails_after_saving]
)
def test_the_same_question_asked_again_gets_its_own_answer(lab, fn):
    assert answering(lab, fn, list("abcd"), retries=1, backoff=0)[1] == list("abcd")


@pytest.mark.parametrize("restores_first", [True, False])
def test_a_question_at_the_top_is_asked_once_whatever_is_saved_below(lab, restores_first):
    def fill():
        ctx = hx.context()
        said = ctx.restored if restores_first else None
        column = ctx.question("Which column?")
        said = said or ctx.restored or []
        while len(said) < 2:
            said.append(ctx.question(f"Row {len(said)} of {column}?"))
            ctx.checkpoint(said)
        return said

    texts, result = answering(lab, fill, ["price", "a", "b"])
    assert (texts, result) == (["Which column?", "Row 0 of price?", "Row 1 of price?"], ["a", "b"])


@pytest.mark.parametrize(
    "other", [{"text": "Delete customers?"}, {"options": ["yes", "no", "later"]}, {"to": "dana"}, {"options": None}]
)
def test_a_retry_that_asks_something_else_is_not_given_the_earlier_answer(lab, other):
    def tidy():
        ctx, first = hx.context(), {"text": "Delete tmp?", "options": ["yes", "no"]}
        answer = ctx.question(**(first if ctx.attempt <= 2 else first | other))
        if ctx.attempt == 2:
            raise OSError("the cable is out")
        return answer

    assert answering(lab, tidy, ["yes", "no"], retries=1, backoff=0)[1] == "no"


def test_another_form_makes_another_question_although_the_answer_would_fit(lab):
    def ask():
        ctx = hx.context()
        return ctx.question("How much?", form=int if ctx.attempt == 1 else float)

    assert answering(lab, ask, [1, 2.5])[1] == 2.5


def test_questions_and_options_may_come_in_another_order(lab):
    def ask():
        ctx = hx.context()
        step = 1 if ctx.attempt < 3 else -1
        return {name: ctx.question(f"{name}?", ["yes", "no"][::step]) for name in ["a", "b"][::step]}

    assert answering(lab, ask, ["yes", "no"])[1] == {"a": "yes", "b": "no"}


def test_a_key_keeps_the_answer_of_a_question_whose_text_changes(lab):
    def ask():
        ctx = hx.context()
        return [ctx.question(f"Go on? (call {ctx.attempt})", key=key) for key in (0, 1)]

    assert answering(lab, ask, ["a", "b"])[1] == ["a", "b"]


def test_one_key_for_several_questions_does_not_mix_their_answers(lab):
    def tidy():
        return [hx.context().question(f"Delete {table}?", key="sure") for table in ("tmp", "customers", "tmp")]

    assert answering(lab, tidy, ["yes", "no"])[1] == ["yes", "no", "yes"]


def test_new_code_does_not_get_the_answer_to_the_question_of_the_old_code(lab):
    run = lab.start(hx.Dag.of(hx.NodeSpec("n", lambda: hx.context().question("Delete tmp?"))))
    old = next_question(lab, run)
    run.reload(hx.NodeSpec("n", lambda: hx.context().question("Delete customers?")))
    old.answer("dana", "yes")
    next_question(lab, run).answer("dana", "no")
    assert run.wait(10) == {"n": "no"}


def test_a_late_answer_does_not_reach_the_question_that_has_replaced_its_own(lab):
    run = lab.start(hx.Dag.of(hx.question("n", "Delete tmp?")))
    old = next_question(lab, run)
    run.propose(hx.Changeset.on(run.dag).replace_node("n", hx.question("n", "Delete customers?"), running="restart"))
    until(lambda: [question.text for question in lab.inbox()] == ["Delete customers?"])
    with pytest.raises(hx.AlreadyDecided, match="is no longer waiting"):
        old.answer("dana", "yes")
    next_question(lab, run).answer("dana", "no")
    assert run.wait(10) == {"n": "no"}


def test_after_a_checkpoint_each_decision_goes_to_the_change_that_it_was_about(lab):
    def grow():
        ctx = hx.context()
        decided = ctx.restored or {}
        for name in ("a", "b", "c"):
            if name not in decided:
                decided[name] = ctx.wait_for(ctx.propose(ctx.dag.add_node(hx.NodeSpec(name, lambda: 1))))
                ctx.checkpoint(decided)
        return decided

    run = lab.start(hx.Dag.of(hx.NodeSpec("n", grow)), policy=hx.OwnerDecides())
    for choice in ("approve", "reject", "approve"):
        next_question(lab, run).vote("dana", choice)
    assert run.wait(10) == {"n": {"a": "APPLIED", "b": "REJECTED", "c": "APPLIED"}, "a": 1, "c": 1}
    assert len(run.proposals) == 3


def test_new_code_that_proposes_another_change_gets_another_vote(lab):
    def grow(name):
        def propose():
            ctx = hx.context()
            return ctx.wait_for(ctx.propose(ctx.dag.add_node(hx.NodeSpec(name, lambda: 1))))

        return hx.NodeSpec("n", propose)

    run = lab.start(hx.Dag.of(grow("a")), policy=hx.OwnerDecides())
    next_question(lab, run).vote("dana", "approve")
    run.wait(10)
    run.reload(grow("b"), rerun=True)
    next_question(lab, run).vote("dana", "reject")
    assert run.wait(10) == {"n": "REJECTED", "a": 1}
