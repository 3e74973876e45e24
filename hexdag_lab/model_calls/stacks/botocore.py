"""Hooks botocore, through which boto3 and Strands call Bedrock."""

from __future__ import annotations

from functools import wraps
from importlib import import_module
from typing import Any

from hexdag_lab.model_calls.exchange import BlockingResponse, TappedCall, exchange
from hexdag_lab.model_calls.recorder import current_recorder, recording

from .requests import RawResponse, chunks_of, headers_of


def hook_botocore(httpsession: Any) -> None:
    """Route botocore's model calls through the current recorder."""
    real_send = httpsession.URLLib3Session.send

    @wraps(real_send)
    def send(session: Any, request: Any) -> Any:
        def send_as_signed(content: bytes | None) -> BlockingResponse:
            with recording(None):
                got = real_send(session, request)
            chunks = chunks_of(got.raw) if request.stream_output else iter([got.content])
            return BlockingResponse(got.status_code, got.headers, chunks, got.raw.close, got)

        recorder = current_recorder()
        if recorder is None or request.method != "POST" or not isinstance(request.body, bytes):
            return real_send(session, request)
        if (call := TappedCall.begin(recorder, request.url, headers_of(request), request.body)) is None:
            return real_send(session, request)
        response = exchange(call, send_as_signed)
        as_botocore = import_module("botocore.awsrequest").AWSResponse
        return as_botocore(request.url, response.status, response.headers, RawResponse(response))

    httpsession.URLLib3Session.send = send
