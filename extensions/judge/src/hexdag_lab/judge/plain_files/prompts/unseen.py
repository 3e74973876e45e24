"""Tells why a file seems to score a language model, although hardly a call of one was seen."""

from __future__ import annotations

import re
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import counted

from .values import MIN_ROWS

RULE = "no-rows"
_SCORES = re.compile(r"accura|score|correct|f1|pass(ed|_rate)|\bmean\(", re.IGNORECASE)
_TRAINS = re.compile(r"\.backward\(|\bTrainer\(|\.fit\(")
_API_PATH = r"chat/completions|/api/(chat|generate)|/v1/(messages|responses|completions)|:generateContent"
_SDK = r"\b(import|from) (openai|anthropic|groq|ollama|mistralai|litellm|langchain\w*|dspy|google\.genai)\b"
_CLIENT = f"{_SDK}|{_API_PATH}"
_LOCAL_MODEL = r"\b(import|from) (vllm|llama_cpp|gpt4all|mlx_lm|ctranslate2)\b|For(Causal|Seq2Seq)LM|text-generation"
_WORDS_OF_MODELS = r"(?i)(?<![a-z])(llm|gpt|claude|gemini|prompts?|completions?|answers?)(?![a-z])"
_USE_SEEN_CLIENT = "send the requests with the provider's SDK, `requests` or `httpx`"


class _Cause(NamedTuple):
    """It applies if the code has all of its `patterns`."""

    patterns: tuple[str, ...]
    text: str
    fix: str


_CAUSES = (
    _Cause((_API_PATH, r"\burlopen\("), "asks its model through urllib, whose calls are not seen", _USE_SEEN_CLIENT),
    _Cause((_API_PATH, r"\baiohttp\b"), "asks its model through aiohttp, whose calls are not seen", _USE_SEEN_CLIENT),
    _Cause(
        (_CLIENT, r"ProcessPoolExecutor|\bmultiprocessing\b|\bjoblib\b"),
        "asks its model from other processes, whose calls are not seen",
        "use threads, as with `multiprocessing.pool.ThreadPool` or `ThreadPoolExecutor`",
    ),
    _Cause(
        (_LOCAL_MODEL,),
        "runs its model inside the process, where no call is seen",
        "serve the model over HTTP, as with Ollama, vLLM or llama.cpp, and ask it there",
    ),
    _Cause(
        (_CLIENT,),
        "has a client of a model, but has sent no request",
        "see that its key is set, and that it asks for the answers in place of reading saved ones",
    ),
    _Cause(
        (_WORDS_OF_MODELS, r"read_|\bloads?\(|Reader\("),
        "asks no model, and seems to score saved answers",
        "ask the model in this file, so that each answer is seen with its prompt",
    ),
)


def explain_unseen_calls(name: str, code: str, seen_calls: int) -> Refused | None:
    """Return the reason and the fix; None if the code, with that of its modules, does not look like such a file."""
    if not _SCORES.search(code) or _TRAINS.search(code):
        return None
    if seen_calls:
        text = f"{name} has made only {counted(seen_calls, 'call')} of a model"
        return Refused(text, rule=RULE, fix=f"score at least {MIN_ROWS} rows, and send a separate request for each")
    for cause in _CAUSES:
        if all(re.search(pattern, code) for pattern in cause.patterns):
            return Refused(f"{name} {cause.text}", rule=RULE, fix=cause.fix)
    return None
