"""The formats of providers' APIs. A request's path tells its format, because its host may be anybody's.

Begin with `format`, the base class. Each other module is one provider's API.
"""

from __future__ import annotations

from functools import lru_cache

from .anthropic import AnthropicMessages, AnthropicOnVertex
from .bedrock import BedrockConverse
from .format import ApiFormat
from .gemini import GeminiContent, GeminiEmbeddings
from .ollama import OllamaChat, OllamaEmbeddings, OllamaGenerate
from .openai import OpenAIChat, OpenAICompletions, OpenAIEmbeddings
from .openai_responses import OpenAIResponses

#: The first match counts, so "/chat/completions" stands above "/completions".
FORMATS: tuple[ApiFormat, ...] = (
    OpenAIChat(),
    OpenAICompletions(),
    OpenAIResponses(),
    AnthropicMessages(),
    AnthropicOnVertex(),
    BedrockConverse(),
    GeminiContent(),
    GeminiEmbeddings(),
    OllamaChat(),
    OllamaGenerate(),
    OllamaEmbeddings(),
    OpenAIEmbeddings(),
)


@lru_cache(maxsize=256)
def format_of(path: str) -> ApiFormat | None:
    """Return the format of a POST to this path; None if it is no call of a model."""
    return next((each for each in FORMATS if path.rstrip("/").endswith(each.paths)), None)


def format_of_retrieval(method: str, path: str) -> ApiFormat | None:
    """Return the format of the earlier response that a request fetches or cancels; None for any other request."""
    return next((each for each in FORMATS if each.is_retrieval(method, path)), None)
