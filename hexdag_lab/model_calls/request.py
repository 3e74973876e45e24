"""`ModelRequest`: an HTTP request that calls a model."""

from __future__ import annotations

import json
import re
import zlib
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, lru_cache
from hashlib import sha256
from urllib.parse import SplitResult, parse_qsl, quote, unquote, urlsplit

from hexdag_lab.core.base.secrets import is_named_secret

from .formats import format_of
from .formats.format import ApiFormat, Json, TokenUsage, as_object

KEY_HEADERS = ("authorization", "x-api-key", "api-key", "x-goog-api-key")
KEY_PARAMETERS = ("key", "api_key", "api-key")
#: Headers that change the answer, or who is billed. All others are left out of a replay's key, and not forwarded.
OPTION_HEADERS = ("anthropic-", "openai-", "x-goog-user-project")
MIN_SECRET_LENGTH = 8  #: a shorter key is a stand-in such as "none", and masking it would garble the text
#: Gateways and proxies have headers and parameters of their own for keys.
_NAME_OF_SECRET = re.compile("auth|key|password|secret|sig|token", re.IGNORECASE)
_WORD = re.compile("[A-Za-z][a-z]{,11}|[A-Z]{,12}|token-abc123")  # the last is from vLLM's manual
_SORTED_JSON = json.JSONEncoder(sort_keys=True, check_circular=False)
#: magentic replaces the id of each tool call with nine random hex digits, so no request would ever be replayed.
_RANDOM_CALL_ID = re.compile(r'"tool_(?:call|use)_id": ("[0-9a-f]{9}")')
_GZIP = b"\x1f\x8b"
MAX_UNPACKED_BYTES = 100_000_000  #: of a compressed request; no provider takes more
ATTACHMENT_TOKENS = 5000  #: reserved for an image or a file
#: Its bytes say little about its tokens.
_ATTACHMENT = re.compile(rb'(?:;base64,|"(?:data|bytes)": ?"|"images": ?\[ ?")[A-Za-z0-9+/_=-]{5000,}')


@dataclass(frozen=True)
class ModelRequest:
    """A request as its client has written it.

    Attributes:
        headers: By their names in lower case.
        content: The bytes of `body`, decompressed.
        is_in_process: Whether its client hands it to a mock or an app of this process.
    """

    format: ApiFormat
    url: str
    headers: Mapping[str, str]
    content: bytes
    body: Json
    is_in_process: bool = False

    @classmethod
    def parse(
        cls, url: str, headers: Mapping[str, str], content: bytes, *, is_in_process: bool = False
    ) -> ModelRequest | None:
        """Return the call that a POST makes; None if it is other traffic."""
        path = urlsplit(url).path
        if (api_format := format_of(path)) is None:
            return None
        try:
            if content.startswith(_GZIP):
                content = zlib.decompressobj(wbits=31).decompress(content, MAX_UNPACKED_BYTES)
            body = json.loads(content)
        except ValueError, RecursionError, zlib.error:
            return None
        if not isinstance(body, dict) or not api_format.is_call(path, body):
            return None
        lowered = {name.lower(): value for name, value in headers.items()}
        return cls(api_format, url, lowered, content, body, is_in_process)

    def __repr__(self) -> str:
        return f"<ModelRequest {self.model} at {self.address}>"  # without the key, for tracebacks that show variables

    @cached_property
    def _parts(self) -> SplitResult:
        return urlsplit(self.url)

    @property
    def path(self) -> str:
        return self._parts.path

    @property
    def host(self) -> str:
        """With the port, and without a login."""
        return self._parts.netloc.rpartition("@")[2]

    @cached_property
    def address(self) -> str:
        """The URL without login and query."""
        return f"{self._parts.scheme}://{self.host}{self.path}"

    @cached_property
    def model(self) -> str:
        return self.format.model(self.path, self.body)

    @cached_property
    def _query(self) -> list[tuple[str, str]]:
        return parse_qsl(self._parts.query, keep_blank_values=True)

    @property
    def parameters(self) -> list[tuple[str, str]]:
        """Those of the query, without a key."""
        return [(name, value) for name, value in self._query if name not in KEY_PARAMETERS]

    @cached_property
    def option_headers(self) -> dict[str, str]:
        return {name: value for name, value in self.headers.items() if name.startswith(OPTION_HEADERS)}

    @property
    def is_signed(self) -> bool:
        """Whether it has a signature of AWS in place of a key."""
        return self.headers.get("authorization", "").startswith("AWS4-")

    @cached_property
    def keys(self) -> dict[str, str]:
        """Its keys, by the name of their header, or by "?NAME" in the query."""
        keys = {name: self.headers[name].removeprefix("Bearer ") for name in KEY_HEADERS if self.headers.get(name)}
        if self.is_signed:  # the rest of the header differs in each request
            keys["authorization"] = keys["authorization"].partition("/")[0]
        return keys | {f"?{name}": value for name, value in self._query if name in KEY_PARAMETERS}

    @cached_property
    def secrets(self) -> list[str]:
        """What must not be stored, even if the server repeats it."""
        return [secret for secret in self.secrets_in_errors if not is_stand_in(secret)]

    @cached_property
    def secrets_in_errors(self) -> list[str]:
        """Also what looks like a stand-in. It may be a weak key, and a mask does no harm to an error."""
        values = [value for name, value in (*self.headers.items(), *self._query) if _is_name_of_secret(name)]
        secrets = [value.strip().rpartition(" ")[2] for value in values]  # without a scheme, such as "Bearer"
        secrets.append(unquote(self._parts.password or ""))
        return [form for secret in secrets if len(secret) >= MIN_SECRET_LENGTH for form in _spellings_of(secret)]

    def content_with_usage(self) -> bytes | None:
        """Return the content that also asks for the usage; None if the request is to be sent as it is."""
        asking = self.format.with_usage(self.body)
        if asking is None or "x-amz-date" in self.headers:  # AWS signs the content
            return None
        added = {name: value for name, value in asking.items() if name not in self.body}
        if not added or not self.content.rstrip().endswith(b"}"):
            return json.dumps(asking).encode()
        return self.content.rstrip()[:-1] + b"," + json.dumps(added).encode()[1:]  # the user's bytes stay

    def digest(self) -> str:
        """Return a digest of all that decides the answer."""
        return self.unordered_digest() + schema_order(self.content)

    def unordered_digest(self) -> str:
        """Return a digest that is the same for any order of the keys."""
        parts = [self.address, self.parameters, self.option_headers, self.body]
        text = _SORTED_JSON.encode(parts)
        for number, call_id in enumerate(_RANDOM_CALL_ID.findall(text)):
            text = text.replace(f'id": {call_id}', f'id": #{number}')
        return sha256(text.encode()).hexdigest()

    def most_usage(self) -> TokenUsage:
        """Return the tokens to reserve. A token has at least one byte."""
        return self._most_usage

    @cached_property
    def _most_usage(self) -> TokenUsage:
        without_attachments, attachments = _ATTACHMENT.subn(b"", self.content)
        input_tokens = len(without_attachments) + attachments * ATTACHMENT_TOKENS
        return TokenUsage(input_tokens, self.format.token_limit(self.body))


@lru_cache(maxsize=256)
def _is_name_of_secret(name: str) -> bool:
    return bool(_NAME_OF_SECRET.search(name))


def is_stand_in(key: str) -> bool:
    """Whether a key is a word such as "anything" or "not-needed", which a prompt or an answer may have by chance."""
    return len(key) < MIN_SECRET_LENGTH or bool(_WORD.fullmatch(key)) or not is_named_secret("api_key", key)


def schema_order(content: bytes) -> str:
    """Return a suffix for a digest; empty if a request has no schema. A model writes fields in the schema's order."""
    if b'"properties"' not in content:
        return ""
    orders = []

    def note_order(part: Json) -> Json:
        if len(fields := as_object(part.get("properties"))) > 1:
            orders.append(list(fields))
        return part

    with suppress(ValueError, RecursionError):  # a mask may have damaged a stored request
        json.loads(content, object_hook=note_order)
    if not orders:
        return ""
    return "/" + sha256(json.dumps(sorted(orders)).encode()).hexdigest()[:16]


def _spellings_of(secret: str) -> set[str]:
    """The forms in which a server may repeat a secret: plain, quoted for a URL, or with JSON's escaped slashes."""
    return {secret, quote(secret, safe="", errors="replace"), secret.replace("/", "\\/")}
