"""The prompt writer's layouts, and what it makes of a model's wording."""

from __future__ import annotations

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.evidence.row_changes import CostOfPass
from hexdag_lab.core.runs.model_calls import ModelRoute
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.plan_parts import PromptFacts
from hexdag_lab.core.studies.prompt_template import MARK, PromptTemplate
from hexdag_lab.judge.built_in_agents.listing import built_in_names
from hexdag_lab.judge.built_in_agents.prompt_writer.layouts import layout_ideas
from hexdag_lab.judge.built_in_agents.prompt_writer.places import PlacedPrompt
from hexdag_lab.judge.built_in_agents.prompt_writer.search import negligible_lead
from hexdag_lab.judge.built_in_agents.prompt_writer.wording import prompt_from
from hexdag_lab.judge.plain_files.study.options import StudyOptions
from hexdag_lab.judge.plain_files.study.prompt_opening import with_limit
from hexdag_lab.judge.plain_files.study.wishes import with_wishes

LABELS = ("good", "bad")
OLD = PromptTemplate.parse("How was the meal?\n\nReview: {text}\nMood:", "format")


def ideas_for(text, labels=LABELS):
    ideas = layout_ideas(text.replace("@", MARK), labels, has_other_answers=True)
    return [idea.text.replace(MARK, "@") for idea in ideas]


def test_it_lists_the_labels_in_three_layouts_with_the_prompts_own_word():
    assert ideas_for("How was it?\n\nReview: @\nMood:") == [
        "How was it?\nChoose the mood from these: good, bad.\nAnswer with the mood only.\n\nReview: @\nMood:",
        "Classify the input as one of these: good, bad.\nHow was it?\nAnswer with the mood only.\n\nReview: @\nMood:",
        "How was it?\n\nReview: @\n\nOptions:\n- good\n- bad\n\nMood:",
    ]


@pytest.mark.parametrize(
    ("text", "ending"),
    [("Rate this: ", "\n\nRate this: "), ("Rate it.\nReview:\n@", "\n\nReview:\n@"), ("Rate reviews.", "label only.")],
)
def test_it_puts_nothing_between_the_input_and_what_leads_to_it(text, ending):
    assert ideas_for(text)[0].endswith(ending)


def test_labels_that_are_listed_get_another_layout_and_free_texts_none():
    assert "Say one of:\n- good\n- bad\nReview: @" in ideas_for("Say one of: good or bad.\nReview: @")
    [only] = ideas_for("Translate: @", ())
    assert only.startswith("Give only the answer")


@pytest.mark.parametrize(
    ("answer", "new"),
    [
        ("good", None),
        ("How was the meal?", None),
        ("<prompt>It was cut off before its", None),
        ("Rate {text}, and then rate {text} again.", None),
        ("The soup was far too salty: bad", None),
        ("Say good or bad, as {'a': 1}.", "Say good or bad, as {{'a': 1}}.\n\nReview: {text}\nMood:"),
        ("Sarcasm is usually negative.", "Sarcasm is usually negative.\n\nReview: {text}\nMood:"),
        ("Sure!\n```text\nIs {text} good or bad?\nThe soup was far too salty: bad\n```", "Is {text} good or bad?"),
        ("<think>hm {text}</think><prompt>Is {text} good or bad?</prompt>", "Is {text} good or bad?"),
    ],
)
def test_it_makes_a_prompt_of_a_wording_or_else_drops_it(answer, new):
    prompt = prompt_from(answer, OLD, LABELS, ["The soup was far too salty"])
    assert (prompt and prompt.value()) == new


def test_an_instruction_keeps_the_list_of_labels_and_the_indentation():
    old = PlacedPrompt(
        PromptTemplate.parse("\n    Say good or bad.\n\n    Review: {text}\n    ", "format"), lambda new: new
    )
    new = prompt_from("Sarcasm is usually negative.", old.template, LABELS, [])
    assert (
        old.submission(new).value()
        == "\n    Say good or bad.\n    Sarcasm is usually negative.\n\n    Review: {text}\n"
    )


@pytest.mark.parametrize(("rows", "more_right", "is_negligible"), [(60, 2, True), (60, 4, False), (1000, 12, False)])
def test_a_lead_of_a_row_or_two_is_no_reason_for_a_longer_prompt(rows, more_right, is_negligible):
    assert (more_right / rows <= negligible_lead(0.9, rows)) == is_negligible


OWN = ModelRoute("http://127.0.0.1:9/v1/chat/completions", "small", "authorization", "OWN_KEY")


def test_another_model_is_asked_with_the_users_key_unless_it_has_an_address(monkeypatch):
    def route_of(**options):
        route = hx.PromptWriter(**options).experiment.route([OWN])
        return route.model, route.address, route.key_variable

    monkeypatch.setenv("OTHER_KEY", "made-up")
    monkeypatch.delenv("ANTHROPIC_API_KEY", raising=False)
    assert route_of() == ("small", OWN.address, "OWN_KEY")
    assert route_of(model="llama3:70b") == ("llama3:70b", OWN.address, "OWN_KEY")
    other = route_of(model="big", url="http://127.0.0.1:8/v1", key="OTHER_KEY")
    assert other == ("big", "http://127.0.0.1:8/v1/chat/completions", "OTHER_KEY")
    with pytest.raises(hx.SchemaError, match="ANTHROPIC_API_KEY is not set"):
        hx.PromptWriter(model="anthropic:big")
    with pytest.raises(hx.SchemaError, match="name of a model"):
        hx.PromptWriter(url="http://127.0.0.1:8/v1")


def plan_with(prompt, seconds=1.0):
    return FilePlan(
        "a.py", "/a.py", "/", "accuracy", 0.5, 9, "", "max", (3, 3), 30, 30, 1, seconds=seconds, prompt=prompt
    )


def test_each_built_in_agent_keeps_to_its_kind_of_file():
    of_prompt, of_table = plan_with(PromptFacts((), CostOfPass(30, 0.1, 60))), plan_with(None)
    assert [agent.id for agent in StudyOptions().team(plan=of_prompt)] == built_in_names(of_prompt) == ["prompts"]
    assert [agent.id for agent in StudyOptions().team(plan=of_table)] == built_in_names(of_table)
    for plan, agent in ((of_prompt, "tuner"), (of_table, "prompts")):
        with pytest.raises(Refused, match=f"leave out {agent}"):
            with_wishes(plan, StudyOptions(agents=(agent,)), ())


def test_the_plan_has_the_price_and_the_limits_suit_a_slow_model():
    plan = with_limit(plan_with(PromptFacts((), CostOfPass(30, 0.1, 120)), seconds=120), 0.25)
    assert "costs about $0.10, for 30 calls" in dict(plan.rows())["Cost"]
    assert [finding.check for finding in plan.findings if finding.is_problem] == ["cost"]
    options = StudyOptions(is_short_search=True)
    assert (options.time_limit_for(plan), options.timeout_for(plan)) == (3600, 1200)
    with pytest.raises(Refused, match="unknown"):
        with_limit(plan_with(PromptFacts((), CostOfPass(30, None, 1, ("local",)))), 0)
