"""Notices paid requests that pass the tap, in a library or a format that it cannot read. They must not look free."""

from __future__ import annotations

import re
from typing import Protocol, runtime_checkable
from urllib.parse import urlsplit

from hexdag_lab.model_calls.recorder import current_recorder

#: Only the APIs of models have these paths, so they count at any host.
_MODEL_PATH = re.compile(
    r"(/chat/completions|/v1/(completions|embeddings|responses)|/images/generations|/v1/audio/(speech|transcriptions)"
    r"|/model/.+/(converse(-stream)?|invoke(-with-response-stream)?)|:(generate|streamGenerate|embed)Content)$"
)
_PROVIDER = re.compile(
    r"api\.(anthropic|cohere|deepseek|fireworks|groq|mistral|openai|perplexity|together|voyageai|x)\.(ai|com|xyz)"
    r"|openrouter\.ai|.*\.(openai|services\.ai)\.azure\.com|.*(aiplatform|generativelanguage)\.googleapis\.com"
    r"|.*bedrock(-agent)?-runtime.*\.amazonaws\.com"
)
#: At a provider, these cost money too. Traces, files and counts of tokens do not.
_PAID_PATH = re.compile(
    r"(batches|chat|completions|edits|embed(dings|Contents)?|generate(Content|Stream)?|interactions|invoke|messages|ocr"
    r"|predict(LongRunning)?|rerank|responses|speech|text|transcriptions|translations|videos)$",
    re.IGNORECASE,
)


@runtime_checkable
class KeepsBill(Protocol):
    def note_uncounted(self, host: str, endpoint: str) -> None:
        """A paid request is being sent, of which nothing else is known."""


def paid_endpoint(host: str, path: str) -> str:
    """Return the last word of a path, such as "invoke", if a POST to it is billed; else an empty text."""
    if _MODEL_PATH.search(path) or (_PROVIDER.fullmatch(host) and _PAID_PATH.search(path)):
        return re.split("[/:]", path)[-1]
    return ""


def note_if_paid(method: str, url: str, host: str = "") -> None:
    """A tapped call has no recorder while it is sent. `host` is that of a `url` which is only a path."""
    recorder = current_recorder()
    if recorder is None or method.upper() != "POST":
        return
    try:
        parts = urlsplit(url)
    except ValueError:  # the library has its own error for that
        return
    host = parts.hostname or host
    if (endpoint := paid_endpoint(host, parts.path)) and isinstance(recorder, KeepsBill):
        recorder.note_uncounted(host, endpoint)
