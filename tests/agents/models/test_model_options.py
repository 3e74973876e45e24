"""What `instructions=`, `settings=`, `key=` and `temperature=` change in an agent's requests."""

import json

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.models.config import Endpoint, Mind
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.models.short_conversation import converse
from tests.agents.strict_provider import KEY, Fail, Say, StrictProvider
from tests.agents.writers import CLAUDE, GEMINI, GPT, decided, search, team_member, writer, written

pytestmark = NEEDS_MODELS

WORDS = "Check joins, gaps and units"
TEAM_KEY = "made-up-key-of-the-team"


def spare_answers(asked):
    return Say("The report.") if asked.model == "spare" else Fail(500, "down")


def summary(write) -> str:
    """Sum it up."""


def test_instructions_are_in_plans_votes_tasks_and_nodes(lab):
    with StrictProvider(team_member) as provider:
        lab.add_agent(hx.LLMAgent("planner", model=GPT, plans=True, votes=False, instructions=WORDS))
        lab.add_agent(writer(tools=[search], instructions=WORDS))
        lab.add_agent(hx.LLMAgent("critic", model=GPT, instructions=WORDS))
        run = lab.start(goal="Compare heat pumps", policy=hx.Majority())
        run.wait(90)
        run.propose(run.dag.add_node(hx.NodeSpec("summary", summary, agent="critic"))).wait(90)
        assert run.wait(90)["summary"] == "The report."
    assert [asked.text.count(WORDS) for asked in provider.asked] == [1] * 6


def test_instructions_are_in_the_turns_of_a_study():
    with StrictProvider(lambda asked: Say("done")) as provider:
        converse(Mind((Endpoint(GPT),), instructions=WORDS))
    assert WORDS in provider.asked[0].text


def test_voters_with_other_instructions_share_no_recording_and_no_trust(lab, tmp_path):
    tape = tmp_path / "tape.jsonl"
    with StrictProvider(team_member):
        critics = [
            hx.LLMAgent("critic", model=GPT, record=tape, instructions=words) for words in ("", WORDS, "Be kind")
        ]
        for critic in critics:
            decided(lab, critic)
    assert len({json.loads(line)["question"] for line in tape.read_text().splitlines()}) == 3
    assert len({critic.vote.votes_by for critic in critics}) == 3
    assert critics[0].vote.votes_by == repr(([GPT], "", ()))  # as in 0.10, so that its trust stays


def test_settings_and_key_are_for_the_first_model_only(lab, monkeypatch):
    monkeypatch.setenv("TEAM_KEY", TEAM_KEY)
    with StrictProvider(spare_answers) as provider:
        written(lab, writer(fallback="openai:spare", key="TEAM_KEY", settings={"extra_headers": {"x-team": "a"}}))
    sent = [(asked.headers["authorization"], asked.headers.get("x-team")) for asked in provider.asked]
    assert sent == [(f"Bearer {TEAM_KEY}", "a"), (f"Bearer {KEY}", None)]


@pytest.mark.filterwarnings("ignore:.*changes of the environment variables")
def test_settings_reach_a_worker_and_stay_when_the_limit_needs_another_name(pool):
    def script(asked):
        return Fail(400, "Unsupported parameter: 'max_tokens'") if "max_tokens" in asked.body else Say("The report.")

    with StrictProvider(script) as provider, hx.Lab(pool=pool, store="memory://") as lab:
        written(lab, writer("prod", url=provider.url, settings={"extra_body": {"min_p": 0.1}}))
    assert (provider.asked[-1].body["min_p"], provider.asked[-1].limit) == (0.1, 4000)


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"settings": {"max_tokens": 9000}}, "cannot have max_tokens; use answer_tokens="),
        ({"settings": {"extra_body": {"max_completion_tokens": 9000}}}, "use answer_tokens="),
        ({"settings": {"timeout": 90}}, "cannot have timeout; use seconds="),
        ({"settings": "low"}, "settings must be a dict"),
        ({"instructions": ["Be kind"]}, "instructions must be text"),
    ],
)
def test_a_bad_option_is_refused_with_its_fix(options, error):
    with pytest.raises(hx.SchemaError, match=error):
        writer(**options)


def test_a_setting_that_would_be_ignored_is_a_warning():
    with StrictProvider(team_member), pytest.warns(UserWarning, match="'reasoning_effort'.*did you mean 'thinking'"):
        writer(settings={"reasoning_effort": "low", "openai_store": False})


@pytest.mark.parametrize(
    ("model", "variable"),
    [
        (GPT, "OPENAI_API_KEY"),
        (CLAUDE, "ANTHROPIC_API_KEY"),
        (GEMINI, "GOOGLE_API_KEY"),
        ("ollama:gemma3", "OLLAMA_API_KEY"),
    ],
)
def test_a_key_is_sent_to_a_known_provider_whose_own_variable_is_empty(lab, monkeypatch, model, variable):
    monkeypatch.setenv("TEAM_KEY", TEAM_KEY)
    with StrictProvider(team_member) as provider, monkeypatch.context() as patch:
        patch.delenv(variable, raising=False)
        written(lab, writer(model, key="TEAM_KEY", votes=True))
    assert TEAM_KEY in str(provider.asked[0].headers)


def test_an_empty_variable_is_a_warning_for_a_known_provider_and_an_error_with_a_url(lab, monkeypatch):
    monkeypatch.setenv("TEAM_KEY", TEAM_KEY)
    with StrictProvider(team_member) as provider:
        agent = writer(key="TEAM_KEY")
        monkeypatch.setenv("TEAM_KEY", "")  # as on a worker that lacks it
        with pytest.warns(UserWarning, match="TEAM_KEY is empty, so the usual key of openai is used"):
            written(lab, agent)
        with pytest.warns(UserWarning, match="writer: the environment variable TEAM_KEY is empty"):
            writer(key="TEAM_KEY")
        with pytest.raises(hx.SchemaError, match="TEAM_KEY for 127"):
            writer("prod", url=provider.url, key="TEAM_KEY", votes=True)
    assert provider.asked[0].headers["authorization"] == f"Bearer {KEY}"


@pytest.mark.filterwarnings("error:Sampling parameters")
@pytest.mark.parametrize(
    ("model", "options", "temperature"),
    [
        ("ollama:qwen3:8b", {}, None),
        ("qwen3:8b", {}, None),
        ("deepseek-ai/DeepSeek-R1-Distill-Llama-8B", {}, None),
        ("gpt-oss:20b", {}, None),
        ("qwen3:8b", {"temperature": 0}, 0),
        ("vllm:qwen3-8b", {"temperature": 0.0}, 0),
        ("qwen3:8b", {"settings": {"temperature": 0.6}}, 0.6),
        ("qwen3-coder:30b", {}, 0),
        ("llama3", {}, 0),
        ("llama3", {"temperature": None}, None),
        ("llama3", {"settings": {"openai_reasoning_effort": "low"}}, None),
        (GPT, {"temperature": 0}, None),
        (CLAUDE, {"temperature": 0}, None),
    ],
)
def test_a_model_that_thinks_gets_only_the_users_own_temperature(lab, model, options, temperature):
    with StrictProvider(team_member) as provider:
        url = None if model.startswith(("ollama:", "vllm:", GPT, CLAUDE)) else provider.url
        written(lab, writer(model, url=url, **options))
    assert [asked.body.get("temperature") for asked in provider.asked] == [temperature]
