"""The pace against each kind of limiter, on a simulated clock, and what is read from a 429."""

import json
import random

import pytest

from hexdag_lab.core.runs.pacing import RateRefusal
from hexdag_lab.model_calls.formats import format_of
from hexdag_lab.model_calls.pacing.limits import read_refusal
from hexdag_lab.model_calls.response import read_response
from tests.model_calls.limiters import (
    HINTS,
    Bucket,
    Changing,
    FixedWindow,
    Flaky,
    Picky,
    SimulatedMap,
    SlidingWindow,
    least_seconds,
)

CALLS = [1] * 600
_sizes = random.Random(1)
TOKENS = [int(_sizes.lognormvariate(6, 0.8)) for _ in CALLS]
NOW = 1_800_000_000  # 2027-01-15, 08:00 UTC


@pytest.mark.parametrize("hint", HINTS)
@pytest.mark.parametrize("kind", [Bucket, FixedWindow, SlidingWindow])
@pytest.mark.parametrize(
    ("limit", "seconds", "factor", "sizes", "at_once", "workers"),
    [
        pytest.param(20, 1, 1, CALLS, 100, 1, id="by the second"),
        pytest.param(20, 1, 1, CALLS, 100, 2, id="two workers"),
        pytest.param(20, 1, 0.5, CALLS, 100, 1, id="halves"),
        pytest.param(5, 1, 5, CALLS, 100, 1, id="rises"),
        pytest.param(100, 60, 1, CALLS, 16, 1, id="by the minute"),
        pytest.param(10, 60, 1, CALLS[:60], 1, 1, id="one at a time"),
        pytest.param(30_000, 60, 1, TOKENS, 16, 1, id="tokens"),
        pytest.param(4, 0.2, 1, CALLS, 100, 1, id="four at once"),
    ],
)
def test_all_calls_get_through_soon_and_with_few_refusals(limit, seconds, factor, sizes, at_once, workers, kind, hint):
    def limiter():
        return Changing(kind(limit, seconds), len(sizes) // 2, factor)

    outcome = SimulatedMap(limiter(), sizes, hint=hint, at_once=at_once, workers=workers).run()
    assert outcome.failed == 0
    assert outcome.refusals < 200
    assert outcome.seconds <= 1.3 * least_seconds(limiter(), sizes, at_once)


@pytest.mark.parametrize("hint", HINTS)
@pytest.mark.parametrize(("answers", "most_seconds"), [(0, 10), (100, 80)])
def test_a_provider_that_refuses_everything_is_given_up(answers, most_seconds, hint):
    limiter = Changing(FixedWindow(20, 1), answers, 0) if answers else Flaky(1)
    outcome = SimulatedMap(limiter, CALLS, hint=hint).run()
    assert outcome.failed == len(CALLS) - answers
    assert outcome.seconds < most_seconds
    assert outcome.refusals < 1.5 * outcome.failed


@pytest.mark.parametrize("share", [0.01, 0.1, 0.2])
def test_refusals_by_chance_do_not_bring_a_map_to_a_crawl(share):
    outcome = SimulatedMap(Flaky(share), CALLS, at_once=25).run()
    assert outcome.failed == 0
    assert outcome.seconds < 40


@pytest.mark.parametrize("hint", HINTS)
@pytest.mark.parametrize(("count", "at_once"), [(60, 1), (200, 4), (600, 16), (1000, 100)])
def test_refusing_a_tenth_at_random_slows_a_map_at_most_twofold(count, at_once, hint):
    def run(share, seed=0):
        return SimulatedMap(Flaky(share, seed), [1] * count, hint=hint, at_once=at_once, latency=0.5).run()

    outcomes = [run(0.1, seed) for seed in range(5)]
    assert not any(outcome.failed for outcome in outcomes)
    assert max(outcome.seconds for outcome in outcomes) <= 2 * run(0).seconds


@pytest.mark.parametrize("hint", HINTS)
@pytest.mark.parametrize(("limit", "seconds", "at_once"), [(20, 1, 5), (2, 1, 1), (100, 60, 4)])
def test_a_limit_that_is_barely_passed_is_not_taken_for_chance(limit, seconds, at_once, hint):
    outcome = SimulatedMap(SlidingWindow(limit, seconds), CALLS, hint=hint, at_once=at_once).run()
    assert outcome.failed == 0
    assert outcome.refusals < 200
    assert outcome.seconds <= 1.3 * least_seconds(SlidingWindow(limit, seconds), CALLS, at_once)


def test_calls_that_are_always_refused_fail_alone_and_soon():
    outcome = SimulatedMap(Picky(), [0, 1, 0, *CALLS[:37]], at_once=4).run()
    assert (outcome.failed, outcome.refusals) == (2, 12)
    assert outcome.seconds < 10


def read(headers, error="slow down"):
    response = read_response(format_of("/chat/completions"), 429, "", json.dumps({"error": error}).encode())
    return read_refusal(response, headers, 100, NOW)


def alibaba(message):
    link = "https://help.aliyun.com/zh/model-studio/error-code#token-limit"
    return {"code": "insufficient_quota", "message": f"{message} For details, see: {link}"}


def limit_headers(pattern, limit, remaining, reset):
    return {pattern.format("limit"): limit, pattern.format("remaining"): remaining, pattern.format("reset"): reset}


@pytest.mark.parametrize(
    ("headers", "expected"),
    [
        ({}, RateRefusal()),
        ({"Retry-After": "7"}, RateRefusal(7)),
        ({"Retry-After": "Fri, 15 Jan 2027 08:00:09 GMT"}, RateRefusal(9)),
        ({"retry-after": "1", "retry-after-ms": "250"}, RateRefusal(0.25)),
        (limit_headers("x-ratelimit-{}-requests", "120", "0", "1m0s"), RateRefusal(60, 2)),
        (limit_headers("x-ratelimit-{}-requests", "120", "7", "1m0s"), RateRefusal()),
        (limit_headers("x-ratelimit-{}-tokens", "6000", "40", "6s"), RateRefusal(6, 10, True)),
        (
            limit_headers("anthropic-ratelimit-input-tokens-{}", "3000", "0", "2027-01-15T08:00:30Z"),
            RateRefusal(30, 1, True),
        ),
        (limit_headers("X-RateLimit-{}", "20", "0", f"{NOW + 10}000"), RateRefusal(10, 2)),
        ({"x-rate-limit-reset-tokens": "55"}, RateRefusal(55, None, True)),
        ({"Retry-After": "86400"}, None),
        ({"x-should-retry": "false"}, None),
    ],
)
def test_what_headers_say(headers, expected):
    assert read(headers) == expected


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        (
            "on tokens per min (TPM): Limit 900, Used 800, Requested 200. Please try again in 1.5s.",
            RateRefusal(1.5, None, True),
        ),
        ("Please retry after 45 seconds.", RateRefusal(45)),
        (
            {
                "message": "You exceeded your current quota",
                "status": "RESOURCE_EXHAUSTED",
                "details": [{"retryDelay": "34s"}],
            },
            RateRefusal(34),
        ),
        ("on tokens per min (TPM): Limit 30000, Requested 30601.", None),
        ("on requests per day (RPD): Please try again in 8s.", None),
        ({"code": "insufficient_quota"}, None),
        (alibaba("You exceeded your current quota, please check your plan."), RateRefusal(is_for_tokens=True)),
        (alibaba("Allocated quota exceeded, please increase your quota limit."), RateRefusal(is_for_tokens=True)),
        (alibaba("Free allocated quota exceeded."), None),
    ],
)
def test_what_a_body_says(error, expected):
    assert read({}, error) == expected


@pytest.mark.parametrize(
    "text", ["", "0", "-1", "nan", "inf", "1e999", "999999999", "9" * 400, "soon", "²", "9999-12-31"]
)
def test_absurd_headers_count_as_none(text):
    headers = {"retry-after": text, **limit_headers("x-ratelimit-{}-tokens", text, text, text)}
    assert read(headers) == RateRefusal()
