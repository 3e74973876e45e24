"""The hooks into HTTP libraries, by the module that each adapts. `tests/model_calls/test_libraries.py` tries them.

Begin with `httpx`, which most providers' SDKs use.
"""

from __future__ import annotations

from collections.abc import Callable
from types import ModuleType

from .botocore import hook_botocore
from .dspy import hook_dspy
from .google_genai import hook_google_genai
from .httpx import hook_httpx
from .requests import hook_requests
from .uncounted import hook_aiohttp, hook_http_client

STACKS: dict[str, Callable[[ModuleType], None]] = {
    "httpx": hook_httpx,
    "httpx2": hook_httpx,
    "requests.adapters": hook_requests,
    "botocore.httpsession": hook_botocore,
    "google.genai._api_client": hook_google_genai,
    "dspy._vendor.lm15.transports": hook_dspy,
    "http.client": hook_http_client,
    "aiohttp.client": hook_aiohttp,
}
