"""How long an agent waits for its model, and what it tries again. The tests shorten its minute and its ten minutes."""

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.llm import agent as llm_agent
from hexdag_lab.agents.llm.proposing import occasions
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.strict_provider import Fail, Say, StrictProvider
from tests.agents.writers import (
    APPROVAL,
    CLAUDE,
    GEMINI,
    GPT,
    PLAN,
    REPORT,
    decided,
    in_order,
    planned,
    writer,
    written,
)

pytestmark = NEEDS_MODELS

DROP, ANSWER = Fail(0, "hangs up"), Say("The report.")
LIMITED = Fail(429, "Rate limit reached for tokens per min")


@pytest.fixture
def short_minute(monkeypatch):
    monkeypatch.setattr(llm_agent, "SECONDS", 0.5)
    monkeypatch.setattr(llm_agent, "GRACE", 0.1)
    monkeypatch.setattr(occasions, "GRACE", 0.1)


@pytest.fixture
def short_waits(monkeypatch):
    from hexdag_lab.agents.models import requests as model_requests

    monkeypatch.setattr(model_requests, "FIRST_WAIT", 0.01)


def timeouts(provider):
    return [round(float(asked.headers["x-stainless-read-timeout"])) for asked in provider.asked]


@pytest.mark.parametrize(
    ("options", "seconds"),
    [
        ({}, [600]),
        ({"seconds": 90}, [90]),
        ({"fallback": "openai:spare"}, [30, 600]),
        ({"fallback": "openai:spare", "seconds": 2000}, [1000, pytest.approx(2000, abs=60)]),
    ],
)
def test_a_call_of_a_task_has_ten_minutes_unless_the_user_sets_its_time(lab, options, seconds):
    def script(asked):
        return Fail(500, "down") if "fallback" in options and asked.model != "spare" else ANSWER

    with StrictProvider(script) as provider:
        written(lab, writer(**options))
    assert timeouts(provider) == seconds


def test_a_planners_vote_keeps_its_minute(lab):
    with StrictProvider(lambda asked: Say(APPROVAL)) as provider:
        assert decided(lab, hx.LLMAgent("critic", model=GPT)).state == "APPLIED"
        planner = hx.LLMAgent("planner", model=GPT, plans=True)
    assert timeouts(provider) == [60]
    assert (planner.vote.mind.total_seconds, planner.seconds, planner.reply.turn_seconds) == (60, 65, 605)


@pytest.mark.slow
def test_the_lab_waits_longer_for_a_plan_than_for_a_vote(lab, short_minute):
    with StrictProvider(lambda asked: Say(PLAN, seconds=1)):
        assert planned(lab, hx.LLMAgent("planner", model=GPT, plans=True, votes=False)) == "The report."


@pytest.mark.slow
def test_a_task_waits_out_a_rate_limit_that_outlasts_a_vote(lab, short_minute):
    limited = Fail(429, "Rate limit reached", headers={"retry-after": "1"})
    with StrictProvider(in_order(limited, ANSWER)) as provider:
        assert written(lab, writer()) == "The report."
    assert provider.asked[1].at - provider.asked[0].at >= 1


@pytest.mark.slow
def test_the_error_says_how_to_give_a_model_with_a_fallback_more_time(lab, short_minute):
    def script(asked):
        return Fail(401, "no such key") if asked.model == "spare" else Say("The report.", seconds=1)

    with StrictProvider(script):
        with pytest.raises(hx.RunFailed, match=r"within 0\.25 s; raise seconds above 0\.5, since a model with a fallb"):
            written(lab, writer(fallback="openai:spare"))
        assert written(lab, writer(fallback="openai:spare", seconds=120)) == "The report."


@pytest.mark.parametrize("model", [GPT, CLAUDE, GEMINI])
def test_rate_limits_do_not_use_up_the_tries_after_errors_and_dropped_connections(lab, short_waits, model):
    script = in_order(LIMITED, LIMITED, DROP, Fail(500, "oops"), ANSWER)
    with StrictProvider(script) as provider:
        assert written(lab, writer(model)) == "The report."
    assert ([asked.status for asked in provider.asked], provider.refusals) == ([429, 429, 0, 500, 200], [])


@pytest.mark.parametrize("model", [GPT, CLAUDE, GEMINI])
@pytest.mark.parametrize(
    ("options", "requests", "error"), [({}, 3, "is unreachable"), ({"cost": 0.35}, 2, r"cost limit of 0\.35")]
)
def test_dropped_connections_are_booked_and_end_within_the_limits(lab, short_waits, model, options, requests, error):
    with StrictProvider(lambda asked: DROP) as provider:
        lab.add_agent(writer(model, price=(0, 40), **options))
        run = lab.start(REPORT)
        with pytest.raises(hx.RunFailed, match=error):
            run.wait(90)
    assert len(provider.asked) == requests
    assert float(run.state.paid) == pytest.approx(0.16 * requests)


def test_after_a_dropped_connection_a_fallback_is_asked_at_once(lab):
    with StrictProvider(in_order(DROP, ANSWER)) as provider:
        written(lab, writer(fallback="openai:spare"))
    assert provider.asked[1].model == "spare"


@pytest.mark.slow
def test_a_rate_limit_for_ever_ends_with_the_time_of_the_call_and_costs_nothing(lab, monkeypatch):
    monkeypatch.setattr(llm_agent, "LONG_SECONDS", 5)
    with StrictProvider(lambda asked: LIMITED) as provider:
        lab.add_agent(writer())
        run = lab.start(REPORT)
        with pytest.raises(hx.RunFailed, match=r"rate limit of openai is reached.*raise seconds.*tokens per min"):
            run.wait(90)
    assert len(provider.asked) <= 5
    assert run.state.paid == 0
