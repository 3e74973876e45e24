"""The settings of a request that come from the user's options: `settings=` and the temperature."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from difflib import get_close_matches
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any, cast

from hexdag_lab.core.base.errors import SchemaError

from .model_config import Endpoint, Mind

if TYPE_CHECKING:  # pydantic-ai takes seconds to import, and an agent checks its options before its first question
    from pydantic_ai.models import Model
    from pydantic_ai.settings import ModelSettings

#: The lab reserves money and time by its own options, so these settings would get around its limits.
_OWN_OPTIONS = {
    "max_tokens": "use answer_tokens=",
    "max_completion_tokens": "use answer_tokens=",
    "max_output_tokens": "use answer_tokens=",
    "timeout": "use seconds=",
    "request_timeout": "use seconds=",
    "max_retries": "leave it out, since the agent tries again by itself within seconds=",
}
#: Open models, and those behind a gateway, of which pydantic-ai does not know that they think.
_THINKERS = re.compile(
    r"qwen-?3(?!.*(coder|instruct))|qwq|deepseek-(r1|v3\.[1-9]|v[4-9])|gpt-oss|magistral|glm-?(4\.[5-9]|[5-9])"
    r"|minimax-m|smollm3|exaone-deep|gemini-(2\.5|[3-9])|claude-[a-z]+-[5-9]|(?<!non-)(think|reason)",
    re.IGNORECASE,
)
_ABOUT_THINKING = re.compile(r"thinking|reasoning")


def checked_settings(agent: str, settings: object) -> dict[str, Any]:
    """Return a copy of an agent's `settings=`. Raises `SchemaError` for those that the lab has to set itself."""
    if settings is None:
        return {}
    if not isinstance(settings, Mapping) or not all(isinstance(name, str) for name in settings):
        raise SchemaError(f"{agent}: settings must be a dict, such as {{'thinking': 'low'}}")
    extra_body = settings.get("extra_body")
    for name in (*settings, *(extra_body if isinstance(extra_body, Mapping) else ())):
        if name in _OWN_OPTIONS:
            raise SchemaError(f"{agent}: settings cannot have {name}; {_OWN_OPTIONS[name]}")
    return dict(settings)


def unknown_settings(settings: Mapping[str, Any]) -> Iterator[str]:
    """Yield a sentence for each setting that pydantic-ai would ignore in silence."""
    if not settings:
        return
    from pydantic_ai.settings import ModelSettings

    known = list(ModelSettings.__annotations__)
    for name in settings:
        provider = name.partition("_")[0]  # as in "openai_reasoning_effort"
        if name in known or (provider.isidentifier() and find_spec(f"pydantic_ai.providers.{provider}")):
            continue
        near = ["thinking"] if _ABOUT_THINKING.search(name) else get_close_matches(name, known, 1)
        fix = f"did you mean {near[0]!r}?" if near else "put a server's own fields into 'extra_body'"
        yield f"pydantic-ai has no setting {name!r}, and ignores it; {fix}"


def settings_for(mind: Mind, endpoint: Endpoint, model: Model) -> ModelSettings:
    """Return the user's settings for a request to one of an agent's models."""
    settings = dict(mind.settings_of(endpoint))
    if mind.temperature is not None and _takes_temperature(mind, endpoint, model):
        settings.setdefault("temperature", mind.temperature)
    effort = settings.get("thinking")
    if effort not in (None, True) and not model.profile.get("supports_thinking") and _THINKERS.search(endpoint.name):
        # pydantic-ai would drop it in silence. Ollama and vLLM take OpenAI's field, and other providers ignore that.
        settings.setdefault("openai_reasoning_effort", effort or "none")
    return cast("ModelSettings", settings)


def _takes_temperature(mind: Mind, endpoint: Endpoint, model: Model) -> bool:
    if mind.temperature != 0:
        return True
    profile = model.profile
    thinks_by_default = profile.get("thinking_enabled_by_default")
    if mind.has_own_temperature:
        # These models take no temperature at all, and pydantic-ai would warn of it at each request.
        is_fixed = profile.get("openai_supports_reasoning") and thinks_by_default
        return not (is_fixed or profile.get("anthropic_disallows_sampling_settings"))
    # At the temperature 0, thinking may repeat without end: https://huggingface.co/Qwen/Qwen3-8B#best-practices
    settings = mind.settings_of(endpoint)
    is_asked_to_think = any(value and _ABOUT_THINKING.search(name) for name, value in settings.items())
    may_think = endpoint.url is None and profile.get("supports_thinking")
    return not (thinks_by_default or may_think or is_asked_to_think or _THINKERS.search(endpoint.name))
