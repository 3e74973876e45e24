"""The price of a call: the user's own, or the one that its response states, or the public one from `genai-prices`."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache
from math import ceil
from typing import TYPE_CHECKING

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.runs.model_calls import DEFAULT_MODELS, MILLION, Models

from .formats.bedrock import BedrockConverse
from .formats.format import ModelAnswer, TokenUsage

if TYPE_CHECKING:
    from genai_prices.types import ModelInfo, Provider

#: The names of their embedding models do not tell the provider.
_EMBEDDING_PROVIDERS = ("openai", "google")
_STANDARD: Mapping[str, str] = FrozenDict()
_SHORT_TEXT = 1000  #: tokens; some models have other rates for long prompts


def price_of(
    models: Models, address: str, model: str, usage: TokenUsage, tier: Mapping[str, str] = _STANDARD
) -> Fraction | None:
    """Return what some tokens cost, in dollars; None if that is unknown.

    Args:
        address: The URL of the request, or the name of a provider.
        tier: As in `ModelAnswer`.
    """
    own = models.price_of(model)
    if own is not None:
        return price_at(own, usage)
    listed = _find_public(address, model)
    return None if listed is None else _public_price(*listed, usage, tier)


def billed_model(models: Models, address: str, asked: str, served: str) -> str:
    """Return the name whose price counts. A deployment, an alias or a router answers with another than it was asked."""
    if not served or served == asked or models.price_of(asked) is not None:
        return asked
    if asked.startswith(f"{served}:") and _find_public(address, asked):  # a variant, such as ":free"
        return asked
    return served if models.price_of(served) or _find_public(address, served) else asked


def price_of_answer(
    models: Models, address: str, asked: str, answer: ModelAnswer, usage: TokenUsage
) -> Fraction | None:
    """Return what an answer has cost. `usage` is its own, or an estimate."""
    model = billed_model(models, address, asked, answer.model)
    if answer.stated_cost is not None and models.price_of(model) is None:
        return answer.stated_cost
    price = price_of(models, address, model, usage, answer.tier)
    if price is None:
        return None
    for side_model, side_usage in answer.side_usages:
        name = side_model if models.price_of(side_model) else billed_model(models, address, model, side_model)
        price += price_of(models, address, name, side_usage, answer.tier) or 0
    return price


def rates_shown(models: Models, address: str, asked: str, answer: ModelAnswer) -> tuple[Fraction, Fraction] | None:
    """Return the rates that an answer has had, if the name that was asked does not tell them."""
    of_asked = _rates_of(models, address, asked)
    of_served = _rates_of(models, address, billed_model(models, address, asked, answer.model))
    if of_served is not None:
        return None if of_served == of_asked else of_served
    if answer.stated_cost is None or answer.usage is None:
        return None
    mean = Fraction(ceil(answer.stated_cost * MILLION**2 / max(1, sum(answer.usage[:2]))), MILLION)
    return mean, mean


def _rates_of(models: Models, address: str, model: str) -> tuple[Fraction, Fraction] | None:
    return models.price_of(model) or _public_rates(address, model)


@lru_cache(maxsize=256)
def _public_rates(address: str, model: str) -> tuple[Fraction, Fraction] | None:
    price_in = price_of(DEFAULT_MODELS, address, model, TokenUsage(input_tokens=_SHORT_TEXT))
    price_out = price_of(DEFAULT_MODELS, address, model, TokenUsage(output_tokens=_SHORT_TEXT))
    if price_in is None or price_out is None:
        return None
    return price_in * MILLION / _SHORT_TEXT, price_out * MILLION / _SHORT_TEXT


def is_sold_by(provider: str, model: str) -> bool:
    """Whether a provider has a public price for a model."""
    listed = _find_public(provider, model)
    return listed is not None and listed[0].id == provider


def price_at(rates: tuple[Fraction | Decimal, Fraction | Decimal], usage: TokenUsage) -> Fraction:
    """Return what some tokens cost at these rates for a million, in and out."""
    # In whole numbers, because each operation on fractions reduces its result.
    dollars_in, parts_in = rates[0].as_integer_ratio()
    dollars_out, parts_out = rates[1].as_integer_ratio()
    total = usage.input_tokens * dollars_in * parts_out + usage.output_tokens * dollars_out * parts_in
    return Fraction(total, parts_in * parts_out * MILLION)


@lru_cache(maxsize=256)
def _find_public(address: str, model: str) -> tuple[Provider, ModelInfo] | None:
    """Look a model up by host and name, and then by name alone."""
    from genai_prices.data_snapshot import get_snapshot  # takes most of a second

    by_host = (None, address) if "://" in address else (address, None)
    places: list[tuple[str | None, str | None]] = [by_host]
    if address.endswith(BedrockConverse.paths):  # a private endpoint has another host
        places.append(("aws", None))
    if model.startswith("ft:"):  # OpenAI's mark of a fine-tuned model
        places.append(("openai", None))
    if ":" not in model:  # a tag, as in "deepseek-r1:7b", marks somebody's own copy
        places.append((None, None))
    if "embedding" in model:
        places += [(provider, None) for provider in _EMBEDDING_PROVIDERS]
    without_vendor = model.rpartition("/")[2]  # gateways write "openai/gpt-4o"
    for provider, url in places:
        for name in dict.fromkeys((model, without_vendor)):
            with suppress(LookupError):
                return get_snapshot().find_provider_model(name, None, provider, url)
    return None


def _public_price(provider: Provider, model: ModelInfo, usage: TokenUsage, tier: Mapping[str, str]) -> Fraction | None:
    if usage.cache_read_tokens + usage.cache_write_tokens > usage.input_tokens:  # the server counts in another way
        usage = TokenUsage(usage.input_tokens, usage.output_tokens)
    has_variant = bool(tier and model.price_variants)
    if (
        usage == TokenUsage(usage.input_tokens, usage.output_tokens)
        and not has_variant
        and (rates := _flat_rates(model))
    ):
        return price_at(rates, usage)
    from genai_prices import Usage

    counts = {name: count for name, count in usage._asdict().items() if count}
    try:
        return Fraction(model.calc_price(Usage(**counts), provider, price_context=dict(tier)).total_price)
    except LookupError, ValueError:
        return None


def _flat_rates(model: ModelInfo) -> tuple[Decimal, Decimal] | None:
    """Return a model's rates, unless it has tiers or a fee for each request. `calc_price` takes a millisecond."""
    listed = vars(model.get_prices(datetime.now(UTC)))
    rate_in = listed.get("input_mtok")
    rate_out = listed.get("output_mtok")
    if isinstance(rate_in, Decimal) and isinstance(rate_out, Decimal) and not listed.get("requests_kcount"):
        return rate_in, rate_out
    return None


def context_window(address: str, model: str) -> int:
    """Return how many tokens a model reads, as the list of prices has it; 0 if it lacks the model."""
    listed = _find_public(address, model)
    if listed is None:
        return 0
    return listed[1].context_window or MILLION  # it omits some of the longest
