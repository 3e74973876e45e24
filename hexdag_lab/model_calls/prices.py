"""The price of a call: the user's own, or else the public one from `genai-prices`, which works offline."""

from __future__ import annotations

from contextlib import suppress
from datetime import UTC, datetime
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache
from typing import TYPE_CHECKING

from ..core.runs.model_calls import MILLION, Models
from .formats.format import TokenUsage

if TYPE_CHECKING:
    from genai_prices.types import ModelInfo, Provider

#: The names of their embedding models do not tell the provider.
_EMBEDDING_PROVIDERS = ("openai", "google")


def price_of(models: Models, address: str, model: str, usage: TokenUsage) -> Fraction | None:
    """Return what some tokens cost, in dollars; None if that is unknown.

    Args:
        address: The URL of the request, or the name of a provider.
    """
    own = models.price_of(model)
    if own is not None:
        return price_at(own, usage)
    listed = _find_public(address, model)
    return None if listed is None else _public_price(*listed, usage)


def price_at(rates: tuple[Fraction, Fraction], usage: TokenUsage) -> Fraction:
    """Return what some tokens cost at these rates for a million, in and out."""
    return (usage.input_tokens * rates[0] + usage.output_tokens * rates[1]) / MILLION


@lru_cache(maxsize=256)
def _find_public(address: str, model: str) -> tuple[Provider, ModelInfo] | None:
    """Look a model up by host and name, and then by name alone."""
    from genai_prices.data_snapshot import get_snapshot  # takes most of a second

    by_host = (None, address) if "://" in address else (address, None)
    places: list[tuple[str | None, str | None]] = [by_host]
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


def _public_price(provider: Provider, model: ModelInfo, usage: TokenUsage) -> Fraction | None:
    from genai_prices import Usage

    if usage.cache_read_tokens + usage.cache_write_tokens > usage.input_tokens:  # the server counts in another way
        usage = TokenUsage(usage.input_tokens, usage.output_tokens)
    if usage == TokenUsage(usage.input_tokens, usage.output_tokens) and (rates := _flat_rates(model)):
        return price_at(rates, usage)
    counts = {name: count for name, count in usage._asdict().items() if count}
    try:
        return Fraction(model.calc_price(Usage(**counts), provider).total_price)
    except (LookupError, ValueError):
        return None


def _flat_rates(model: ModelInfo) -> tuple[Fraction, Fraction] | None:
    """Return a model's rates, unless it has tiers or a fee for each request. `calc_price` takes a millisecond."""
    listed = vars(model.get_prices(datetime.now(UTC)))
    rate_in = listed.get("input_mtok")
    rate_out = listed.get("output_mtok")
    if isinstance(rate_in, Decimal) and isinstance(rate_out, Decimal) and not listed.get("requests_kcount"):
        return Fraction(rate_in), Fraction(rate_out)
    return None
