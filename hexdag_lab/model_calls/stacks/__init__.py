"""The hooks into the libraries that send requests, by the module that each adapts.

Begin with `httpx`, which most providers' SDKs use. `tests/model_calls/test_libraries.py` tries their calls of models,
and `tests/queues/test_guards_of_tests.py` their other requests.
"""

from __future__ import annotations

from collections.abc import Callable
from types import ModuleType
from typing import NamedTuple

from .aiohttp import hook_aiohttp, watch_aiohttp
from .botocore import hook_botocore
from .dspy import hook_dspy, watch_dspy
from .google_genai import hook_google_genai
from .http_client import hook_http_client, watch_http_client, watch_urllib3
from .httpx import hook_httpx, watch_httpx
from .requests import hook_requests, watch_requests
from .smtplib import watch_smtplib

Hook = Callable[[ModuleType], None]


class Stack(NamedTuple):
    """The hooks into one module.

    Attributes:
        tap: Shows its calls of models to a `Recorder`.
        watch: Shows all that it sends to a `Watcher`. None only if it sends through another stack.
    """

    tap: Hook | None
    watch: Hook | None


STACKS = {
    "httpx": Stack(hook_httpx, watch_httpx),
    "httpx2": Stack(hook_httpx, watch_httpx),
    "requests.adapters": Stack(hook_requests, None),
    "requests.sessions": Stack(None, watch_requests),
    "botocore.httpsession": Stack(hook_botocore, None),
    "google.genai._api_client": Stack(hook_google_genai, None),
    "dspy._vendor.lm15.transports": Stack(hook_dspy, watch_dspy),
    "http.client": Stack(hook_http_client, watch_http_client),
    "urllib3.connection": Stack(None, watch_urllib3),
    "aiohttp.client": Stack(hook_aiohttp, watch_aiohttp),
    "smtplib": Stack(None, watch_smtplib),
}
