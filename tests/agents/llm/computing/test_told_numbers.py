"""An analyst is told once of the numbers of its words that nothing bears out."""

import pytest

import hexdag_lab as hx
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, TOTAL, add_analyst, add_reviewer, python, sales_of
from tests.agents.llm.computing.talks import ask, latest

pytestmark = COMPUTES
INVENTED = "6 units, 38.4% more."
OBJECTION = {"reason": "say it plainly", "decision": "request_changes"}


@pytest.mark.parametrize(("words", "unsupported"), [(INVENTED, ("38.4%",)), ("6 units.", ())])
def test_the_model_is_told_once_and_what_stays_is_stored(lab, serve, words, unsupported):
    analyst = add_analyst(lab, serve, python(TOTAL), INVENTED, words)
    run = ask(lab)
    run.wait(60)
    assert len(analyst.asked) == 3
    assert "38.4%" in latest(analyst.asked[2], "user")
    answer = run.dag.nodes["answer"].answer
    assert (answer.words, answer.unsupported) == (words, unsupported)
    caution = "This number is not in the result, and may be wrong: 38.4%.\n\n" if unsupported else ""
    assert run.explanation("answer") == caution + words


def test_numbers_of_the_question_a_note_the_rules_and_the_count_of_rows_are_found(serve, tmp_path):
    (tmp_path / "rules.md").write_text("A box has 48 units.")
    with hx.Lab(pool="inline", store="memory://", rules=tmp_path / "rules.md") as lab:
        analyst = add_analyst(lab, serve, python(TOTAL), "6 of 77 in 3 rows, and 48 in a box.", "6, and not 91.")
        run = lab.start(goal="How many of 77?", inputs={"sales": sales_of(1, 2, 3)})
        run.wait(60)
        run.steer("answer", "Is it 91?").wait(60)
        run.wait(60)
    assert len(analyst.asked) == 3


def test_two_corrections_share_a_turn(lab, serve):
    analyst = add_analyst(lab, serve, python(TOTAL), python("def answer(sales):\n    return 1 / 0"), INVENTED)
    ask(lab).wait(60)
    assert len(analyst.asked) == 4
    assert all(part in latest(analyst.asked[3], "user") for part in ("38.4%", "earlier function"))


def test_without_a_call_left_the_words_are_only_marked(lab, serve):
    add_analyst(lab, serve, python(TOTAL), INVENTED, calls=2)
    run = ask(lab)
    run.wait(60)
    assert run.dag.nodes["answer"].answer.unsupported == ("38.4%",)


@pytest.mark.parametrize(
    ("replies", "units"),
    [([INVENTED, "6 units.", "Plainly six."], (1, 2, 3)), (["6 units.", "Plainly six."], (10, 20, 30))],
    ids=["with that turn", "without it"],
)
def test_a_recording_plays_up_to_its_last_turn(serve, tmp_path, replies, units):
    for option, sales in (("record", sales_of(1, 2, 3)), ("rehearse", sales_of(*units))):
        with hx.Lab(pool="inline", store="memory://") as lab:
            add_analyst(lab, serve, python(TOTAL), *replies, **{option: tmp_path / "tape.jsonl"})
            reviewer = add_reviewer(lab, serve, OBJECTION, APPROVE)
            run = ask(lab, sales=sales)
            run.wait(60)
            assert "6 units." in reviewer.asked[0].prompt
            assert run.explanation("answer") == "Plainly six."
