"""The rules in the prompts of a team, and the conversation about an answer from before they changed."""

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall
from tests.agents.llm.computing.kit import COMPUTES, TOTAL, add_analyst, add_reviewer, python
from tests.agents.llm.computing.talks import ask, latest

pytestmark = COMPUTES
RULE = "Count <whole> units.\n\n- Quarters are fiscal."
NEW_RULE = "Leave out the north."
KEEP = ToolCall("keep_answer", {})
SOUTH = "def answer(sales):\n    return int(sales.units[1:].sum())\n"


@pytest.fixture
def rules(tmp_path):
    path = tmp_path / "rules.md"
    path.write_text(f"{RULE}\n")
    return path


def open_lab(rules):
    return hx.Lab(pool="inline", store="memory://", rules=rules)


def run_team(serve, rules, *, computes=True, **options):
    """Let a planner give a writer a task, and return the servers of all who were asked."""
    step = {"do": "add writer", "name": "new1", "after": [], "params": {"title": "Memo", "task": "Write it."}}
    planner, writer = serve({"reason": "one task", "steps": [step]}), serve("The memo.")
    with open_lab(rules) as lab:
        if computes:
            add_analyst(lab, serve, "Never.", votes=False)
        reviewer = add_reviewer(lab, serve, **options)
        lab.add_agent(hx.LLMAgent("planner", "scripted", url=planner.url, plans=True, votes=False, **options))
        lab.add_agent(hx.LLMAgent("writer", "scripted", url=writer.url, does="Writes", votes=False, **options))
        assert lab.start(goal="A memo", policy=hx.Majority()).wait(60) == {"memo": "The memo."}
    return planner, reviewer, writer


@pytest.mark.parametrize("computes", [True, False])
def test_a_whole_team_gets_the_rules_only_if_one_of_it_computes(serve, rules, computes):
    servers = run_team(serve, rules, computes=computes)
    assert [RULE in latest(server.asked[0], "system") for server in servers] == [computes] * 3


def test_other_rules_break_no_recording(serve, rules, tmp_path):
    run_team(serve, rules, record=tmp_path / "tape.jsonl")
    rules.write_text(NEW_RULE)
    assert not any(server.asked for server in run_team(serve, rules, rehearse=tmp_path / "tape.jsonl"))


def check_answer(serve, rules, *replies, **options):
    """Change an analyst's instructions after its answer. Return the outcome, and the requests of both models."""
    with open_lab(rules) as lab:
        analyst = add_analyst(lab, serve, python(TOTAL), "Six.", *replies, **options)
        reviewer = add_reviewer(lab, serve)
        run = ask(lab)
        run.wait(60)
        lab.add_agent(
            hx.LLMAgent("analyst", "scripted", url=analyst.url, python=True, instructions=NEW_RULE, **options)
        )
        words = run.explanation("answer", fresh=True, timeout=60)
        return (run.wait(60)["answer"], words), analyst.asked, reviewer.asked


@pytest.mark.parametrize(
    ("replies", "outcome", "votes"),
    [
        ([KEEP], (6, "Six."), 1),
        ([python("print(1)"), ToolCall("keep_answer", {"reason": "It fits"})], (6, "Six."), 1),
        (["Six."], (6, "Six."), 1),
        (["Still six."], (6, "Still six."), 2),
        ([python(SOUTH), "Five."], (5, "Five."), 2),
    ],
)
def test_a_marked_answer_is_kept_without_a_vote_or_replaced(serve, rules, tmp_path, replies, outcome, votes):
    tape = tmp_path / "tape.jsonl"
    result, requests, reviews = check_answer(serve, rules, *replies, record=tape)
    assert (result, len(requests), len(reviews)) == (outcome, 2 + len(replies), votes)
    assert RULE in latest(requests[0], "system")
    assert "keep_answer" not in str(requests[0].body)
    assert all(part in latest(requests[2], "user") for part in (f"+ {NEW_RULE}", TOTAL.strip()))
    assert check_answer(serve, rules, rehearse=tape)[:2] == (outcome, [])


def test_a_kept_answer_keeps_its_tries_in_the_conversation(serve, rules):
    with open_lab(rules) as lab:
        analyst = add_analyst(lab, serve, python(TOTAL), "Six.", KEEP, KEEP, python(SOUTH), "Five.")
        run = ask(lab)
        run.wait(60)
        calls = []
        for instructions in ("Be brief.", "Be kind.", NEW_RULE):
            lab.add_agent(hx.LLMAgent("analyst", "scripted", url=analyst.url, python=True, instructions=instructions))
            run.explanation("answer", fresh=True, timeout=60)
            turns = [turn for turn in run.conversation("answer").turns if turn.role == "tool"]
            calls.append([turn.arguments.get("code", turn.name) for turn in turns if turn.name != "present_code"])
    assert calls == [[TOTAL, "keep_answer"], [TOTAL, "keep_answer", "keep_answer"], [SOUTH]]


def test_an_own_tool_cannot_take_the_name_keep_answer():
    def keep_answer() -> str:
        return "kept"

    with pytest.raises(hx.SchemaError, match="keep_answer"):
        hx.LLMAgent("analyst", "scripted", url="http://127.0.0.1:9/v1", python=True, tools=[keep_answer])
