"""Which price a call gets. Public prices change, so they are compared with `genai-prices`' own, and with each other."""

from __future__ import annotations

from fractions import Fraction

import pytest
from genai_prices import Usage, calc_price
from genai_prices.data_snapshot import get_snapshot

import hexdag_lab as hx
from hexdag_lab.model_calls.formats.format import TokenUsage
from hexdag_lab.model_calls.prices import _flat_rates, price_at, price_of

PUBLIC = hx.Models()
LOCAL = "http://127.0.0.1:8080/v1/chat/completions"
OPENAI = "https://api.openai.com/v1/chat/completions"
ANTHROPIC = "https://api.anthropic.com/v1/messages"
USAGE = TokenUsage(1000, 100)


@pytest.mark.parametrize(
    ("model", "millionths"), [("llama3.2", 1200), ("llama3.2-vision", 10_000), ("llama3.3", 1200), ("gpt-4o", 0)]
)
def test_an_own_price_counts_by_the_longest_prefix_and_beats_the_public_one(model: str, millionths: int) -> None:
    models = hx.Models(prices={"llama": (1, 2), "llama3.2-v": (5, 50), "gpt": (0, 0)})
    assert price_of(models, OPENAI, model, USAGE) == Fraction(millionths, 10**6)


@pytest.mark.parametrize(
    ("address", "model", "provider", "listed"),
    [
        (OPENAI, "gpt-4o-mini", "openai", "gpt-4o-mini"),
        ("https://api.groq.com/openai/v1/chat/completions", "openai/gpt-oss-120b", "groq", "openai/gpt-oss-120b"),
        ("https://openrouter.ai/api/v1/chat/completions", "openai/gpt-4o", "openrouter", "openai/gpt-4o"),
        ("anthropic", "claude-haiku-4-5", "anthropic", "claude-haiku-4-5"),
        (LOCAL, "gpt-4o-mini-2024-07-18", "openai", "gpt-4o-mini"),
        (LOCAL, "openai/gpt-4o", "openai", "gpt-4o"),
        (LOCAL, "ft:gpt-4o-mini-2024-07-18:ours::1", "openai", "ft:gpt-4o-mini-2024-07-18:ours::1"),
        (LOCAL, "claude-haiku-4-5@20251001", "anthropic", "claude-haiku-4-5"),
        (LOCAL, "gemini-2.5-flash", "google", "gemini-2.5-flash"),
        (LOCAL, "text-embedding-3-small", "openai", "text-embedding-3-small"),
        (LOCAL, "gemini-embedding-001", "google", "gemini-embedding-001"),
    ],
)
def test_a_public_price_is_found_by_host_and_name_or_by_name(
    address: str, model: str, provider: str, listed: str
) -> None:
    expected = calc_price(Usage(input_tokens=1000, output_tokens=100), listed, provider_id=provider).total_price
    assert price_of(PUBLIC, address, model, USAGE) == Fraction(expected) > 0


@pytest.mark.parametrize(
    "model",
    [
        *("", "scripted", "classifier", "model", "default", "llama", "llama3.2", "mistral", "google/flan-t5-base"),
        *("ada", "me/curie", "gemma-3-27b-it", "deepseek-r1:7b", "gpt-oss:20b", "my-claude-clone", "my-embedding"),
    ],
)
def test_a_name_of_ones_own_gets_no_providers_price(model: str) -> None:
    assert price_of(PUBLIC, LOCAL, model, USAGE) is None


def test_reading_the_cache_is_cheaper_and_writing_it_dearer() -> None:
    caches = [(800, 0, 0), (0, 0, 0), (0, 800, 0), (0, 800, 800)]
    prices = [price_of(PUBLIC, ANTHROPIC, "claude-haiku-4-5", TokenUsage(1000, 100, *cache)) for cache in caches]
    assert prices == sorted(set(prices))


@pytest.mark.parametrize("cache", [(5000, 0, 0), (0, 800, 0), (0, 800, 800)])
def test_odd_counts_of_the_cache_do_not_lose_the_price(cache: tuple[int, int, int]) -> None:
    usage = TokenUsage(1000, 100, *cache)
    assert price_of(PUBLIC, OPENAI, "gpt-4o", usage) == price_of(PUBLIC, OPENAI, "gpt-4o", USAGE)


def test_flat_rates_give_the_listed_price_of_each_model_that_has_them() -> None:
    usage = Usage(input_tokens=300_001, output_tokens=77)  # above every tier
    models = [(provider, model) for provider in get_snapshot().providers for model in provider.models]
    flat = [(provider, model, rates) for provider, model in models if (rates := _flat_rates(model))]
    assert len(flat) > len(models) / 2
    for provider, model, rates in flat:
        assert price_at(rates, TokenUsage(300_001, 77)) == model.calc_price(usage, provider).total_price, model.id
