"""`ApiFormat`: how one endpoint writes its requests and responses. `ModelAnswer`: what a response has said so far."""

from __future__ import annotations

import json
import re
from abc import ABC, abstractmethod
from collections.abc import Iterable
from dataclasses import dataclass, field
from fractions import Fraction
from typing import Any, ClassVar, NamedTuple

Json = dict[str, Any]
ChatMessage = dict[str, str]
"""A "role" and a "content". What is not text stands in it as "[image]", and a tool call as `name({"city": "Oslo"})`."""

DEFAULT_TOKEN_LIMIT = 4096  #: reserved for a request that sets no limit
MAX_TOKENS = 10**9  #: a larger count is a server's mistake
MAX_DOLLARS = 10**4  #: and so is a higher cost of one call
_ROLES = {"system": "system", "developer": "system", "assistant": "assistant", "model": "assistant"}


class TokenUsage(NamedTuple):
    """The tokens that a server has counted. `input_tokens` includes the cached ones, and `output_tokens` reasoning.

    Attributes:
        cache_write_1h_tokens: Those of `cache_write_tokens` that are kept for an hour, which costs more.
    """

    input_tokens: int = 0
    output_tokens: int = 0
    cache_read_tokens: int = 0
    cache_write_tokens: int = 0
    cache_write_1h_tokens: int = 0


@dataclass(slots=True)
class ToolUse:
    """A model's call of a tool. A stream sends the `arguments` in pieces."""

    name: str = ""
    arguments: str = ""
    id: str = field(default="", compare=False)

    def __str__(self) -> str:
        return f"{self.name}({self.arguments})"


class ToolResult(NamedTuple):
    """What a request tells the model of a tool's result. `id` is the provider's for that call, if it has any."""

    id: str
    text: str


class PromptPart(NamedTuple):
    """A message of a prompt, a tool call in it, or a tool's result. Thinking that is sent back is no part.

    Attributes:
        role: "system", "user", "assistant", "tool_call" or "tool_result".
        text: Of a tool call, its arguments.
        name: That of the tool. `id` is the provider's for its call. A result may lack either.
        images: Their addresses, which are `data:` URLs if the request holds them.
        author: The name of the agent that has written it, if the request says so.
    """

    role: str
    text: str
    name: str = ""
    id: str = ""
    images: tuple[str, ...] = ()
    author: str = ""

    @classmethod
    def of_message(cls, role: object, text: str, images: Iterable[str] = ()) -> PromptPart:
        return cls(_ROLES.get(as_text(role), "user"), text, images=tuple(filter(None, images)))

    @classmethod
    def of_call(cls, tool: ToolUse) -> PromptPart:
        return cls("tool_call", tool.arguments, tool.name, tool.id)

    @classmethod
    def of_result(cls, text: str, name: object, id_: object, images: Iterable[str] = ()) -> PromptPart:
        return cls("tool_result", text, as_text(name), as_text(id_), tuple(filter(None, images)))


@dataclass(slots=True)
class ModelAnswer:
    """A response, or the events of a stream so far.

    Attributes:
        tools: By their index in the answer.
        thoughts: The pieces of its readable thinking.
        provider_tools: The names of those that the provider has run itself, such as a search.
        unshown_bytes: The size of the output that no other field has, such as encrypted thinking. It is billed too.
        side_usages: What is billed besides `usage`, such as a compaction, each with its model if that is another.
        stated_cost: Dollars, if the response says what it has cost.
        tier: The "service_tier" and the "speed" at which it was served, if it says so.
        is_counting: Whether `usage` is only a first count, until it `is_complete`.
        is_cut: Whether it has hit its token limit.
        is_complete: Whether the model has finished. The usage may still follow.
        has_ended: Whether the stream's last event has come.
        error: The message of the server. `error_kind` has its type and code, and `error_status` a status in its body.
        ids: Those by which a later request may refer to it.
        response_id: That under which the provider keeps it, so that a later request can fetch its usage.
    """

    pieces: list[str] = field(default_factory=list)
    tools: dict[Any, ToolUse] = field(default_factory=dict)
    usage: TokenUsage | None = None
    thoughts: list[str] = field(default_factory=list)
    reasoning_tokens: int = 0
    side_usages: list[tuple[str, TokenUsage]] = field(default_factory=list)
    stated_cost: Fraction | None = None
    tier: dict[str, str] = field(default_factory=dict)
    model: str = ""
    is_counting: bool = False
    is_cut: bool = False
    is_complete: bool = False
    has_ended: bool = False
    error: str = ""
    error_kind: str = ""
    error_status: int = 0
    ids: set[str] = field(default_factory=set)
    provider_tools: tuple[str, ...] = ()
    response_id: str = ""
    unshown_bytes: int = 0

    @property
    def text(self) -> str:
        return well_formed("".join(self.pieces))

    @property
    def thinking(self) -> str:
        return well_formed("".join(self.thoughts))

    @property
    def shown_output(self) -> str:
        """Its text, its thinking and its calls."""
        return "".join([self.text, self.thinking, *map(str, self.tools.values())])

    def think(self, text: object) -> None:
        """Add to the thinking, if this is text."""
        if isinstance(text, str) and text:
            self.thoughts.append(text)

    def note_error(self, error: object) -> None:
        """Take the value of a field "error". The first one is the cause."""
        if not error or self.error:
            return
        fields = as_object(error)
        self.error = well_formed(as_text(error) or as_text(fields.get("message")) or json.dumps(error))
        codes = [str(fields[name]) for name in ("type", "code", "status", "status_code") if fields.get(name)]
        self.error_kind = " ".join(codes)
        self.error_status = next((int(code) for code in codes if re.fullmatch("[45][0-9][0-9]", code)), 0)

    def write(self, text: object) -> None:
        """Add to the text, if this is text."""
        if isinstance(text, str) and text:
            self.pieces.append(text)

    def count_unshown(self, output: object) -> None:
        """Note a piece of output that is neither text, readable thinking, nor a call of the caller's tools."""
        if output:
            self.unshown_bytes += len(as_json(output).encode(errors="replace"))

    def add_tool(self, name: object, arguments: object, id_: object = "") -> None:
        """Add a tool call that has come whole."""
        self.tools[len(self.tools)] = tool_use(name, arguments, id_)


class RemoteServer(NamedTuple):
    """An MCP server that a provider calls. One of the provider's own connectors has no `url`."""

    name: str
    url: str


class ApiFormat(ABC):
    """One endpoint. Requests and responses may hold anything, so no method relies on the type of a field.

    Attributes:
        paths: The endings of its paths.
        prompt_fields: The fields of a request that have content. One without any of them is not a model call.
        sampling_fields: Those that an experiment may set freely.
        option_groups: Those that only group further options. These are named like "options.seed".
        provider_tool_fields: Those besides "tools" that make the provider search or call a server.
        part_types: The values of "type" in content that the request itself holds.
        data_keys: The keys in content whose values are the user's own data, such as the arguments of a tool.
    """

    provider: ClassVar[str]
    operation: ClassVar[str] = "chat"
    paths: ClassVar[tuple[str, ...]]
    prompt_fields: ClassVar[tuple[str, ...]]
    sampling_fields: ClassVar[frozenset[str]] = frozenset()
    option_groups: ClassVar[frozenset[str]] = frozenset()
    provider_tool_fields: ClassVar[tuple[str, ...]] = ()
    part_types: ClassVar[frozenset[str]] = frozenset()
    data_keys: ClassVar[frozenset[str]] = frozenset()

    def model(self, path: str, body: Json) -> str:
        """Return the name of the model that a request asks. Azure has only the name of a deployment, in the path."""
        return as_text(body.get("model")) or path.partition("/deployments/")[2].partition("/")[0]

    def is_call(self, path: str, body: Json) -> bool:
        """Whether a request is a call of a model. Other services have paths such as "/messages" too."""
        return bool(self.model(path, body)) and any(name in body for name in self.prompt_fields)

    @abstractmethod
    def messages(self, body: Json) -> list[ChatMessage]:
        """Return the prompt."""

    @abstractmethod
    def token_limit(self, body: Json, default: int = DEFAULT_TOKEN_LIMIT) -> int:
        """Return the output tokens to reserve. `default` stands for a limit that the request does not set."""

    @abstractmethod
    def read(self, event: Json, answer: ModelAnswer) -> None:
        """Add a whole response, or an event of a stream."""

    def parts(self, body: Json) -> Iterable[PromptPart]:
        """Return the prompt with its tool calls and their results apart. Only readers of a conversation need this."""
        return [PromptPart.of_message(each["role"], each["content"]) for each in self.messages(body)]

    def speaker(self, body: Json) -> str:
        """Return the name that a request gives to the agent that is to answer; empty if it gives none."""
        return ""

    def has_stored_history(self, body: Json) -> bool:
        """Whether the provider keeps the earlier messages, so that a request has only the new ones."""
        return False

    def is_retrieval(self, method: str, path: str) -> bool:
        """Whether a request returns the response of an earlier call, which may have its usage by now."""
        return False

    def tool_results(self, body: Json) -> list[ToolResult]:
        """Return the results of tools in the prompt."""
        return [ToolResult("", each["content"]) for each in self.messages(body) if each["role"] == "tool"]

    def with_usage(self, body: Json) -> Json | None:
        """Return a request that also asks for the usage; None if the response will have it anyway."""
        return None

    def is_only_usage(self, event: Json) -> bool:
        """Whether an event is the one that `with_usage` has asked for."""
        return False

    def tools(self, body: Json) -> object:
        """Return the list of the tools that a request offers."""
        return body.get("tools")

    def is_function_tool(self, tool: Json) -> bool:
        """Whether the caller runs a tool, and not the provider."""
        return tool.get("type") == "function"

    def remote_servers(self, body: Json) -> list[RemoteServer]:
        """Return the MCP servers whose tools the provider may run during a call."""
        servers = [tool for tool in objects_in(body.get("tools")) if tool.get("type") == "mcp"]
        approvals = [item for item in objects_in(body.get("input")) if item.get("type") == "mcp_approval_response"]
        if not any(item.get("approve") for item in approvals):
            # Providers differ in the default, so only an explicit "always" keeps a tool from running.
            servers = [tool for tool in servers if tool.get("require_approval") != "always"]
        return [RemoteServer(as_text(tool.get("server_label")), as_text(tool.get("server_url"))) for tool in servers]

    def writes_conversation(self, body: Json) -> bool:
        """Whether the provider adds a call and its answer to a conversation that it stores."""
        return False

    def referred_ids(self, body: Json) -> Iterable[object]:
        """Return the ids of what the provider has stored, other than files, that a request refers to."""
        return ()

    def error_body(self, status: int, message: str) -> Json:
        """Return a refusal of ours in the form in which this provider's SDK reads an error."""
        return {"type": "error", "error": {"type": "hexdag_lab_refusal", "code": status, "message": message}}


def as_text(value: object) -> str:
    return value if isinstance(value, str) else ""


def well_formed(text: str) -> str:
    """Join the halves of a character that a stream has split, and replace lone ones, which no screen can take."""
    return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace")


def as_object(value: object) -> Json:
    return value if isinstance(value, dict) else {}


def objects_in(value: object) -> list[Json]:
    """Return the objects in a list."""
    return [each for each in value if isinstance(each, dict)] if isinstance(value, list) else []


def first_count(source: Json, *names: str) -> int:
    """Return the first of these fields that is a count above 0, or else 0."""
    for name in names:
        value = source.get(name)
        if isinstance(value, (int, float)) and 1 <= value < MAX_TOKENS:
            return int(value)
    return 0


def tier_in(source: Json) -> dict[str, str]:
    """Return the fields of a request or a response that choose other rates."""
    return {name: value for name in ("service_tier", "speed") if (value := as_text(source.get(name)))}


def stated_cost_in(usage: Json) -> Fraction | None:
    """Return the dollars that a usage states, as OpenRouter's and Perplexity's do."""
    cost = _as_dollars(as_object(usage.get("cost")).get("total_cost", usage.get("cost")))
    if cost is None or not usage.get("is_byok"):
        return cost
    # With the user's own key at the provider, "cost" is only the gateway's fee.
    upstream = _as_dollars(as_object(usage.get("cost_details")).get("upstream_inference_cost"))
    return None if upstream is None else cost + upstream


def _as_dollars(value: object) -> Fraction | None:
    if isinstance(value, bool) or not isinstance(value, int | float) or not 0 <= value < MAX_DOLLARS:
        return None
    return Fraction(f"{value:.12f}")


def as_json(value: object) -> str:
    """Return text as it is, and anything else as JSON."""
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)


def tool_use(name: object, arguments: object, id_: object = "") -> ToolUse:
    return ToolUse(well_formed(as_text(name)), "" if arguments is None else as_json(arguments), as_text(id_))


def chat_message(role: object, *parts: str) -> ChatMessage:
    return {"role": well_formed(as_text(role)) or "user", "content": well_formed("\n".join(filter(None, parts)))}


def plain_inputs(value: object) -> list[ChatMessage]:
    """Return a message for each text of a request that has no roles."""
    is_batch = isinstance(value, list) and not all(isinstance(each, int) for each in value)  # else it is one of tokens
    inputs = value if isinstance(value, list) and is_batch else [value]
    return [chat_message("user", as_json(each)) for each in inputs if each is not None]


def placeholder(part: Json) -> str:
    """Return "[image]" for a part of the type "image_url" or "input_image"."""
    return f"[{as_text(part.get('type')).removeprefix('input_').removesuffix('_url') or 'data'}]"


def image_url(media_type: object, data: object) -> str:
    """Return base64 as a `data:` URL; empty unless it is an image. Google's SDK uses the alphabet for URLs."""
    if not as_text(media_type).startswith("image/") or not as_text(data):
        return ""
    return f"data:{media_type};base64,{as_text(data).replace('-', '+').replace('_', '/')}"
