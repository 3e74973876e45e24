"""Google's async client takes aiohttp if that is installed, which is not tapped. Otherwise it takes httpx."""

from __future__ import annotations

from functools import wraps
from typing import Any

from hexdag_lab.model_calls.recorder import current_recorder


def hook_google_genai(api_client: Any) -> None:
    uses_aiohttp = getattr(getattr(api_client, "BaseApiClient", None), "_use_aiohttp", None)
    if uses_aiohttp is None:
        return

    @wraps(uses_aiohttp)
    def use_aiohttp(client: Any) -> bool:
        # A client that was built for aiohttp, outside of a node, may have no client of httpx to fall back on.
        has_httpx = getattr(client, "_async_httpx_client", True) is not None
        if has_httpx and current_recorder() is not None:
            return False
        return bool(uses_aiohttp(client))

    api_client.BaseApiClient._use_aiohttp = use_aiohttp
