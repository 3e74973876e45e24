"""`CallTexts`: a request with its response, as they are stored. They have no header, no query and no key."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any, NamedTuple

from ..core.base.errors import SchemaError
from ..core.base.secrets import masked_known
from .formats import format_of
from .formats.format import ChatMessage, ModelAnswer, as_object, well_formed
from .request import ModelRequest
from .response import ResponseReader, read_response


class CallTexts(NamedTuple):
    """The `path` tells the format. A `status` of 0 means that there was no response."""

    path: str
    request: str
    status: int = 0
    content_type: str = ""
    response: str = ""

    @classmethod
    def of(cls, request: ModelRequest, response: ResponseReader | None) -> CallTexts:
        def mask(content: bytes, secrets: Sequence[str] = request.secrets) -> str:
            return masked_known(content.decode(errors="replace"), secrets)

        path = mask(request.path.encode())
        if response is None:
            return cls(path, mask(request.content))
        said = mask(response.content, request.secrets_in_errors if response.has_error else request.secrets)
        return cls(path, mask(request.content), response.status, response.content_type, said)

    def messages(self) -> list[ChatMessage]:
        api_format = format_of(self.path)
        try:
            return [] if api_format is None else api_format.messages(as_object(json.loads(self.request)))
        except (ValueError, RecursionError):
            return []

    def results_for(self, earlier: CallTexts) -> list[str]:
        """Return the results that this request has for all tools that an earlier answer has asked for; else none."""
        api_format = format_of(self.path)
        try:
            results = [] if api_format is None else api_format.tool_results(as_object(json.loads(self.request)))
        except (ValueError, RecursionError):
            return []
        count = len(earlier.answer().tools)
        results = [result for result in results if result.id in earlier.response][-count:]
        results.sort(key=lambda result: earlier.response.find(f'{result.id}"'))  # they may have ended in any order
        return [well_formed(result.text) for result in results] if len(results) == count else []

    def answer(self) -> ModelAnswer:
        api_format = format_of(self.path)
        if api_format is None:
            return ModelAnswer()
        response = read_response(api_format, self.status, self.content_type, self.response.encode())
        if not response.answer.error and not (response.is_ok and response.is_readable):
            response.answer.error = self.response.strip()  # such as a proxy's page
        return response.answer


def encode_batch(texts: Sequence[CallTexts]) -> bytes:
    return json.dumps(texts, ensure_ascii=False, separators=(",", ":")).encode(errors="replace")


def texts_at(batch: Any, position: int) -> CallTexts:
    """Return one entry of a decoded batch. Raises `SchemaError` if it is not there."""
    match batch[position] if isinstance(batch, list) and 0 <= position < len(batch) else None:
        case [str(path), str(request), int(status), str(content_type), str(response)]:
            return CallTexts(path, request, status, content_type, response)
    raise SchemaError("the stored text of this call is damaged")
