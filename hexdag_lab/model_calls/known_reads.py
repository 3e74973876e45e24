"""The requests that change nothing, although their method is POST. In doubt, a request is not among them."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping

LOGIN_PATH = re.compile(r"/(token|access_?token|authenticate|login)/?$", re.IGNORECASE)
_READING_PATHS = (
    r"/messages/count_tokens|/responses/input_tokens|:countTokens|/count-tokens(:rawPredict)?",
    r"/v1/moderations|/vector_stores/[^/]+/search",  # OpenAI
    r"/model/.+/(converse(-stream)?|invoke(-with-response-stream)?)",  # Bedrock
    r"/_(search|msearch|count|mget)",  # Elasticsearch
    r"/collections/[^/]+/points/(search|query|scroll|count)",  # Qdrant
    r"/v1/(databases|data_sources)/[^/]+/query",  # Notion
    r"/api/(auth\.test|[a-z.]+\.(history|info|list|lookupByEmail|members|replies))",  # Slack
)
_READING_PATH = re.compile(f"({'|'.join(_READING_PATHS)})/?$")
#: The JSON APIs of AWS name their operation in a header, as "DynamoDB_20120810.GetItem".
_AWS_READ = re.compile(r"[\w.]+\.((Batch|Transact)?Get[A-Z]\w*|Describe[A-Z]\w*|List[A-Z]\w*|Query|Scan)")
_AWS_LOGIN = re.compile(rb"Action=(AssumeRole\w*|GetCallerIdentity|GetSessionToken)&")
_AWS_LOGIN_PATH = "/latest/api/token"  #: where a machine of AWS begins to fetch its credentials
_GRAPHQL_PATHS = ("/graphql", "/graphql.json")


def is_known_read(method: str, path: str, headers: Mapping[str, str], body: bytes) -> bool:
    if method != "POST":
        return (method, path) == ("PUT", _AWS_LOGIN_PATH)
    if LOGIN_PATH.search(path) or _READING_PATH.search(path):
        return True
    if _AWS_READ.fullmatch(headers.get("x-amz-target", "")) or _AWS_LOGIN.match(body):
        return True
    if headers.get("x-http-method-override") == "GET":  # Google's client, for a long query
        return True
    if path == "/v1/search" and "notion-version" in headers:
        return True
    return is_read_by_body(path) and _is_graphql_query(body)


def is_read_by_body(path: str) -> bool:
    """Whether a POST to this path can be a read or a write."""
    return path.rstrip("/").endswith(_GRAPHQL_PATHS)


def _is_graphql_query(body: bytes) -> bool:
    try:
        query = json.loads(body)["query"]
    except ValueError, LookupError, TypeError, RecursionError:
        return False
    return isinstance(query, str) and bool(query) and "mutation" not in query
