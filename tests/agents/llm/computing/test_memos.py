"""A text below an answer has its numbers looked up, and is reviewed. Planners get an answer's words."""

import json

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall, in_turn
from hexdag_lab.views.model.finding import finding_of
from tests.agents.llm.computing.kit import APPROVE, COMPUTES, add_analyst, add_reviewer, python, sales_of
from tests.agents.llm.working.long_pages import fetch, fetching, with_window

pytestmark = COMPUTES
TOTAL = "def total(sales):\n    return int(sales['units'].sum())\n"
ASSUMING = """def total(sales, returns: Annotated[Literal["kept", "dropped"], "Do returns count?"] = "kept"):
    return int(sales['units'].sum())
"""
INVENTED, TRUE = "We sold 612 units, for $1.9 million.", "We sold 612 units."
OBJECT = {"reason": "Nobody has computed the revenue.", "decision": "request_changes"}
WRITERS = pytest.mark.parametrize("options", [{"does": "Writes memos"}, {"votes": False}], ids=["replayed", "plain"])


def add_writer(lab, serve, *texts, **options):
    server = serve(in_turn(*texts))
    lab.add_agent(hx.LLMAgent("writer", model="scripted", url=server.url, **options))
    return server


def start(lab, *between):
    total = hx.task("analyst", "How many units?", name="total").after("sales")
    memo = hx.task("writer", "Write a memo.", name="memo").after(*between or ["total"])
    return lab.start(hx.Dag.of(total, *between, memo), inputs={"sales": sales_of(600, 5, 7)})


@pytest.fixture
def analyst(lab, serve):
    return add_analyst(lab, serve, python(TOTAL), "612 units.")


@WRITERS
def test_a_memo_is_told_once_and_then_marked_for_its_reviewer(lab, serve, analyst, options):
    writer, reviewer = add_writer(lab, serve, INVENTED, **options), add_reviewer(lab, serve)
    run = start(lab)
    assert run.wait(30)["memo"] == INVENTED
    assert len(writer.asked) == 2
    assert writer.asked[1].prompt.count("1.9 million") > writer.asked[1].prompt.count(INVENTED)
    assert reviewer.asked[-1].prompt.count("1.9 million") == 2
    assert (run.unsupported("memo"), run.unsupported("total")) == (["1.9 million"], [])
    assert run.explanation("memo") == f"This number is not in the result, and may be wrong: 1.9 million.\n\n{INVENTED}"
    assert run.explanation("total") == "612 units."
    assert "gets the words of writer" in str(run.story("memo"))
    finding = finding_of(run.view, "memo")
    assert (finding["remarks"], [review["voter"] for review in finding["reviews"]]) == ([], ["reviewer"])


def test_an_explanation_begins_with_the_numbers_that_are_not_in_the_result(lab, serve):
    words = "We sold 4,870 units, or 612 without the 1,300 returns."
    add_analyst(lab, serve, python(TOTAL), words)
    add_writer(lab, serve, TRUE, votes=False)
    run = start(lab)
    run.wait(30)
    assert (
        run.explanation("total") == f"These numbers are not in the result, and may be wrong: 4,870; 1,300.\n\n{words}"
    )


@WRITERS
def test_a_memo_that_is_sent_back_is_written_again_and_then_follows_a_note(lab, serve, analyst, options):
    writer = add_writer(lab, serve, INVENTED, INVENTED, TRUE, "612 units!", **options)
    add_reviewer(lab, serve, APPROVE, OBJECT, APPROVE)
    run = start(lab)
    assert run.wait(30)["memo"] == TRUE
    assert OBJECT["reason"] in writer.asked[2].prompt
    assert (run.unsupported("memo"), finding_of(run.view, "memo")["sent_back"]) == ([], 1)
    run.steer("memo", "Make it shorter").wait(30)
    assert run.wait(30)["memo"] == "612 units!"
    assert TRUE in writer.asked[3].prompt


@WRITERS
def test_after_three_texts_the_owner_decides(lab, serve, analyst, options):
    writer = add_writer(lab, serve, TRUE, **options)
    add_reviewer(lab, serve, APPROVE, OBJECT)
    run = start(lab)
    (proposal,) = run.wait_for_inbox(60)
    proposal.vote(lab.owner.id, "reject")
    with pytest.raises(hx.RunFailed):
        run.wait(30)
    assert len(writer.asked) == 3


def test_without_a_pure_reviewer_a_memo_is_only_looked_up_also_further_above(lab, serve, analyst):
    def doubled(total):
        return total * 2

    text = "From 3 rows: 612 now, 1,224 next, and 77 later."
    writer = add_writer(lab, serve, text, does="Writes memos", votes=False)
    run = start(lab, hx.node(doubled))
    assert run.wait(30)["memo"] == text
    assert (len(writer.asked), run.unsupported("memo"), run.dag.nodes["memo"].answer) == (2, ["77"], None)
    run.set_result("memo", "A person says 99.").wait(30)
    assert run.unsupported("memo") == []


@pytest.mark.parametrize("is_reviewed", [False, True])
def test_a_memo_vouches_for_no_number_of_a_memo_below_it(lab, serve, is_reviewed):
    table = "def total(sales):\n    return pd.DataFrame({'units': range(70_001, 70_400)})\n"
    text = "One shop sold 70,200 units, for $1.9 million."  # from the middle, which only the first memo's writer sees
    add_analyst(lab, serve, python(table), "All units.", votes=False)
    writer = add_writer(lab, serve, text, does="Writes memos", votes=False)
    if is_reviewed:
        add_reviewer(lab, serve)
    run = start(lab, hx.task("writer", "Write a draft.", name="draft").after("total"))
    run.wait(60)
    assert (run.unsupported("draft"), run.unsupported("memo"), len(writer.asked)) == (["1.9 million"],) * 2 + (4,)
    run.set_result("draft", "Finance says $1.9 million, and 70,200 units.").wait(30)
    run.wait(60)
    assert run.unsupported("memo") == []


def test_an_agent_that_acts_gets_no_vote_and_acts_once(lab, serve, analyst, tmp_path):
    @hx.tool
    def send(text: str) -> str:
        with (tmp_path / "sent").open("a") as file:
            file.write(text)
        return "sent"

    add_writer(lab, serve, ToolCall("send", {"text": "x"}), INVENTED, does="Sends memos", tools=[send])
    reviewer = add_reviewer(lab, serve)
    run = start(lab)
    assert run.wait(30)["memo"] == INVENTED
    assert (len(reviewer.asked), (tmp_path / "sent").read_text()) == (1, "x")
    assert run.unsupported("memo") == ["1.9 million"]


def test_on_new_data_old_words_are_looked_up_in_the_new_result_and_the_memo_is_written_again(lab, serve, analyst):
    add_writer(lab, serve, TRUE, "We sold 900 units.", does="Writes memos")
    reviewer = add_reviewer(lab, serve)
    first_run = start(lab)
    first_run.wait(30)
    run = first_run.fork(inputs={"sales": sales_of(890, 5, 5)})
    assert run.wait(30)["memo"] == "We sold 900 units."
    assert (run.unsupported("total"), run.unsupported("memo"), len(reviewer.asked)) == (["612"], [], 3)
    run.rerun("memo").wait(30)  # the same text needs no second vote
    assert run.wait(30)["memo"] == "We sold 900 units."
    assert (finding_of(run.view, "memo")["mark"], len(reviewer.asked)) == ("", 3)


@WRITERS
@pytest.mark.parametrize("is_old", [False, True])
def test_a_recording_plays_also_if_it_lacks_the_extra_turn_and_the_vote(lab, serve, tmp_path, options, is_old):
    tape = tmp_path / "writer.jsonl"
    add_analyst(lab, serve, python(TOTAL), "612 units.", python(TOTAL), "612 units.")
    add_writer(lab, serve, INVENTED, TRUE, record=tape, **options)
    add_reviewer(lab, serve)
    assert start(lab).wait(30)["memo"] == TRUE
    if is_old:
        row = json.loads(tape.read_text().splitlines()[0])
        del row["turn"]
        tape.write_text(json.dumps(row))
    add_writer(lab, serve, "unused", rehearse=tape, **options)
    run = start(lab)
    assert run.wait(30)["memo"] == (INVENTED if is_old else TRUE)
    assert run.unsupported("memo") == ["1.9 million"] * is_old


def test_only_the_reviewer_advises_on_a_plan_and_the_planner_gets_words_and_assumptions(lab, serve):
    step = {"do": "add analyst", "name": "new1", "after": ["sales"], "params": {"title": "Total", "task": "Sum it."}}
    planner = serve(in_turn({"reason": "sum it", "steps": [step]}, {"reason": "enough", "steps": []}))
    lab.add_agent(hx.LLMAgent("planner", model="scripted", url=planner.url, plans=True, watches="*"))
    add_analyst(lab, serve, python(ASSUMING), "Look at the north next.")
    add_writer(lab, serve, TRUE, does="Writes memos")
    add_reviewer(lab, serve)
    run = lab.start(goal="Why are sales up?", inputs={"sales": sales_of(600, 5, 7)})
    (plan,) = run.wait_for_inbox(60)
    assert [seat.id for seat in run.state.proposals[plan.id].electorate.seats if seat.votes] == ["reviewer"]
    plan.vote(lab.owner.id, "approve")
    run.wait(30)
    assert "Look at the north next." in planner.asked[-1].prompt
    assert "Do returns count?" in planner.asked[-1].prompt


@pytest.mark.slow
def test_on_workers_a_long_memo_finds_its_numbers_in_the_rules_and_in_a_large_table(serve, tmp_path):
    rules = tmp_path / "HEXDAG.md"
    rules.write_text("Our target is 7,500.5 units.")
    table = "def total(sales):\n    return pd.DataFrame({'units': range(100_000, 160_000)})\n"
    text = (
        " ".join(f"Shop {100_000 + 100 * shop:,} is far above 7,500.5, as planned." for shop in range(500)) + " 4.25%"
    )
    with hx.Lab(store=tmp_path / "lab", rules=rules) as lab:
        add_analyst(lab, serve, python(table), "All units.")
        add_writer(lab, serve, text, does="Writes memos")
        add_reviewer(lab, serve)
        run = start(lab)
        assert run.wait(240)["memo"] == text
        assert run.unsupported("memo") == ["4.25%"]
        assert finding_of(run.view, "memo")["is_checked"]
        assert "hx.task(" in run.code()


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*gets only a part of it")
def test_an_answer_and_a_memo_that_rest_on_cut_results_say_so_also_to_their_reviewer(lab, serve):
    analyst = serve(with_window(100_000, *fetching(150_000), python(TOTAL), "612 units."))
    writer = serve(with_window(100_000, *fetching(150_000), TRUE))
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=analyst.url, python=True, tools=[fetch]))
    lab.add_agent(hx.LLMAgent("writer", model="scripted", url=writer.url, does="Writes memos", tools=[fetch]))
    reviewer = add_reviewer(lab, serve)
    run = start(lab)
    run.wait(60)
    cautions = finding_of(run.view, "memo")["cautions"]
    assert [text.partition(" rests on a cut result")[0] for text in cautions] == ["memo", "total"]
    assert all(text in reviewer.asked[-1].prompt for text in cautions)
