"""Finds the name that a user has meant, if a model's name has a usual but wrong form."""

from __future__ import annotations

import re
from difflib import get_close_matches

#: by how the names of its models begin
_PROVIDERS = {
    "openai": re.compile(r"gpt-(?!oss)|chatgpt|o\d"),
    "anthropic": re.compile(r"claude"),
    "google": re.compile(r"gemini"),
    "xai": re.compile(r"grok"),
    "deepseek": re.compile(r"deepseek-(chat|reasoner)"),
    "mistral": re.compile(r"(mistral|magistral|codestral)-"),
    "ollama": re.compile(r"llama|qwen|qwq|gemma|phi|gpt-oss|deepseek-r1|mistral|smollm"),
}
#: the prefixes of pydantic-ai 1 and of LiteLLM, and the names of models in place of their makers'
_OTHER_PREFIXES = {
    "google-gla": "google",
    "gemini": "google",
    "google-vertex": "google-cloud",
    "vertex_ai": "google-cloud",
    "claude": "anthropic",
    "grok": "xai",
    "ollama_chat": "ollama",
}
_PREFIXES = {name: name for name in (*_PROVIDERS, "azure", "bedrock", "groq", "openrouter")} | _OTHER_PREFIXES
_SEPARATOR = re.compile(r"[:/]")
_NO_MODELS = ("openai", "anthropic", "google", "ollama")  #: unlike "mistral:7b", no server's own name begins with these


def likely_name(model: str) -> str:
    """Return "provider:name" for a name without a provider that pydantic-ai knows; empty if nothing hints at one."""
    prefix, *rest = _SEPARATOR.split(model, maxsplit=1)
    if rest and prefix.lower() in _PREFIXES:
        return f"{_PREFIXES[prefix.lower()]}:{rest[0]}"
    if "/" in model:  # as on Hugging Face, whose models many providers serve
        return ""
    for provider, start in _PROVIDERS.items():
        if start.match(model.lower()):
            return f"{provider}:{model}"
    if rest and (near := get_close_matches(prefix.lower(), _PREFIXES, 1, 0.8)):
        return f"{_PREFIXES[near[0]]}:{rest[0]}"
    return ""


def name_without_provider(model: str) -> str:
    """Return the name after a prefix that only pydantic-ai would understand; empty if there is no such prefix."""
    prefix, _, name = model.partition(":")
    return name if prefix in _NO_MODELS else ""
