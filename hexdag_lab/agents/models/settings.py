"""The settings of a request that come from the user's options: `settings=` and the temperature."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from difflib import get_close_matches
from functools import wraps
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any, cast

from hexdag_lab.core.base.errors import SchemaError

from .config import ANSWER, Endpoint, Mind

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
#: pydantic-ai's efforts, each with the tokens that it allows a Claude that thinks within a budget
_THINKING_BUDGETS = {"minimal": 1024, "low": 2048, "medium": 10_000, "high": 16_384, "xhigh": 32_768, "max": 32_768}
_MIN_BUDGET = min(_THINKING_BUDGETS.values())  #: Anthropic refuses a smaller one, and one that fills all the room
#: what the SDKs call the options of an agent
_SDK_OPTIONS = _OWN_OPTIONS | {
    "api_key": "put the key into an environment variable, and name that in key=",
    "base_url": "use url=",
    "api_base": "use url=",
    "system_prompt": "use instructions=",
    "model_settings": "use settings=",
    "reasoning_effort": "use settings={'thinking': 'low'}",
    "thinking": "use settings={'thinking': 'low'}",
}


def with_advice_on_options[AgentClass: type[Any]](agent_class: AgentClass) -> AgentClass:
    """Let a dataclass answer an option of the SDKs with the name of its own."""

    # A wrapper around `__init__` would move the line that its warnings point to.
    @wraps(agent_class.__init__)  # for `help`, which shows the signature of `__new__`
    def new(kind: type[Any], /, *args: Any, **options: Any) -> Any:
        is_own_init = kind.__init__ is agent_class.__init__  # a subclass may take more
        if is_own_init and (name := next(filter(_SDK_OPTIONS.get, options), None)):
            raise TypeError(f"{kind.__name__} has no option {name}; {_SDK_OPTIONS[name]}")
        return object.__new__(kind)

    type.__setattr__(agent_class, "__new__", staticmethod(new))
    return agent_class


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
    effort = settings.get("thinking")
    if not isinstance(effort, bool | None) and effort not in list(_THINKING_BUDGETS):
        efforts = ", ".join(map(repr, _THINKING_BUDGETS))
        raise SchemaError(f"{agent}: the setting thinking must be {efforts}, True or False, not {effort!r}")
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


def why_thinking_is_cut(mind: Mind) -> str:
    """Return why the first model thinks less than its settings ask for; empty if it does not."""
    endpoint = mind.endpoints[0]
    budget = _thinking_budget(mind, endpoint)
    if budget < mind.answer_tokens:
        return ""
    outcome = "does not think" if mind.answer_tokens <= _MIN_BUDGET else "thinks less"
    need = f"{endpoint.name} needs {budget:,} tokens for this effort of thinking"
    return f"{need}, but an answer has {mind.answer_tokens:,}, so it {outcome}; set answer_tokens={budget + ANSWER}"


def _thinking_budget(mind: Mind, endpoint: Endpoint) -> int:
    """Return the tokens that the setting "thinking" takes from the room of an answer; 0 if the model has no budget."""
    effort = mind.settings_of(endpoint).get("thinking")
    if not effort or endpoint.url is not None or endpoint.host != "anthropic":
        return 0
    from pydantic_ai.profiles.anthropic import anthropic_model_profile

    profile = anthropic_model_profile(endpoint.name) or {}
    if profile.get("anthropic_supports_adaptive_thinking") or not profile.get("supports_thinking"):
        return 0
    return _THINKING_BUDGETS["medium" if effort is True else effort]


def settings_for(mind: Mind, endpoint: Endpoint, model: Model, room: int) -> ModelSettings:
    """Return the user's settings for a request to one of an agent's models, whose answer may have `room` tokens."""
    settings = dict(mind.settings_of(endpoint))
    if room <= _MIN_BUDGET and _thinking_budget(mind, endpoint):
        del settings["thinking"]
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
