"""`Mind`: the configuration of an agent's language models as plain data: endpoints, limits and recordings.

An endpoint only names the environment variable with its key. Only a header in the user's `settings` may be a secret.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from fractions import Fraction
from importlib.util import find_spec
from ipaddress import ip_address
from typing import Any, Literal, NamedTuple
from urllib.parse import urlsplit

from hexdag_lab.agents.prompts.context import TOKENS
from hexdag_lab.agents.prompts.shown_pictures import ShownPicture
from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.dag.options import exact
from hexdag_lab.core.runs.agent_calls import Call, CallOutcome
from hexdag_lab.core.runs.attempt import Spending
from hexdag_lab.model_calls.formats.format import TokenUsage
from hexdag_lab.model_calls.prices import price_at
from hexdag_lab.worker.reporter.agent_link import AgentLink

from .answer_turns import AnswerTurn
from .names import likely_name

_VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
SECONDS = 60.0
EXAMPLE = "openai:gpt-6.1-terra"  #: the provider's model that messages and documentation name
ANSWER = 4000  #: tokens of an answer, for models that reason first
LONG_ANSWER = 25_000  #: tokens in a study, and after an answer was cut off; OpenAI's guide "Reasoning models" says so
LONG_SECONDS = 600.0  #: for a call of a task, a plan or a study, as in the SDKs
SHORT = 800  #: tokens that are enough without reasoning, where limits or a server leave no room for more


class NoAnswer(HexdagError):
    """A model gave no valid answer. The message has the cause and the fix. The agent then counts as absent."""

    def __init__(self, outcome: CallOutcome, text: str) -> None:
        self.outcome = outcome
        super().__init__(text)


class ContextFull(NoAnswer):
    """The prompt or the conversation is too long for the model."""

    FIX = "; lower context_tokens"

    @property
    def cause(self) -> str:
        """The message without its fix, for a caller who knows better what is long."""
        return str(self).replace(self.FIX, "")


class MissingExtra(HexdagError, ImportError):
    """A package of an optional extra is not installed. The message says how to install it."""


def check_extra() -> None:
    """Raise `MissingExtra` if the packages for language models are not installed."""
    if any(find_spec(package) is None for package in ("pydantic_ai", "openai")):
        raise MissingExtra("an agent with a language model needs the extra llm; in a clone, run pip install '.[llm]'")


def advice_on_name(model: str) -> str:
    """Return how to name a model whose provider is missing or unknown."""
    if name := likely_name(model):
        return f"use {name!r}, or add url="
    return f"use a name of pydantic-ai such as {EXAMPLE!r}, or add url="


@dataclass(frozen=True)
class Endpoint:
    """A language model and its address.

    Args:
        model: "provider:name", or the model's name at `url`.
        url: The address of an OpenAI-compatible server.
        key: The name of the environment variable with the key. Known providers have their own, which is used without
            `key`, and with a warning if that variable is empty.
        output: How the schema of the answer is sent: "native" as a JSON schema, "tool" as a tool. None chooses one.
        price: The price of a million tokens as (in, out). Defaults to that of the lab's `Models`, or the public one.

    Raises:
        SchemaError: If an argument is invalid, or `key` or `url` contains a secret.

    Example:
        >>> hx.LLMAgent("reviewer", model="openai:…", fallback=hx.Endpoint("qwen", "http://127.0.0.1:8080/v1"))
    """

    model: str
    url: str | None = None
    key: str | None = None
    output: Literal["native", "tool"] | None = None
    price: tuple[Any, Any] | None = None

    def __post_init__(self) -> None:
        self._check_name()
        if self.key is not None and not _VARIABLE.fullmatch(self.key):
            owner = "MY" if self.url else self.host.partition("-")[0].upper()
            text = "key must be the name of an environment variable, not the key"
            raise SchemaError(f"{text}; set {owner}_API_KEY to it, and write key='{owner}_API_KEY'")
        if self.url is not None:
            object.__setattr__(self, "url", str(self.url))  # it may be a URL object, or a path by mistake
            parts = urlsplit(self.url)
            if parts.scheme not in ("http", "https") or not parts.hostname:
                raise SchemaError("url must point to an OpenAI-compatible server, such as 'http://127.0.0.1:8080/v1'")
            if parts.username or parts.password or parts.query:
                raise SchemaError("url contains a secret; put the key in an environment variable and use key='NAME'")
        if self.output not in (None, "native", "tool"):
            raise SchemaError(f"output must be 'native', 'tool' or None, not {self.output!r}")
        if self.price is not None:
            try:
                price_in, price_out = self.price
            except TypeError, ValueError:
                raise SchemaError(f"price must be (in, out) for a million tokens, not {self.price!r}") from None
            object.__setattr__(self, "price", (exact(price_in, "price"), exact(price_out, "price")))

    def _check_name(self) -> None:
        model: object = self.model  # it is checked here
        if not model:
            raise SchemaError(f"model is empty; add a name, such as model={EXAMPLE!r}")
        if not isinstance(model, str):
            text = f"model must be a name such as {EXAMPLE!r}, not a ready {type(model).__name__}"
            raise SchemaError(f"{text}; pass its settings as settings=, its address as url=, and its key with key=")
        if self.url is None and ":" not in model:
            raise SchemaError(f"model {model!r} has no provider; {advice_on_name(model)}")

    @property
    def name(self) -> str:
        """The name of the model at its provider."""
        return self.model if self.url else self.model.partition(":")[2]

    @property
    def host(self) -> str:
        """The host or provider, for display, without secrets."""
        return urlsplit(self.url).netloc if self.url else self.model.partition(":")[0]

    @property
    def is_own_server(self) -> bool:
        """Whether it is probably the user's own: it needs no key, or is in a private network.

        :meta private:"""
        if self.url is None:
            return False
        host = urlsplit(self.url).hostname or ""
        with suppress(ValueError):
            return self.key is None or ip_address(host).is_private
        return "." not in host

    @property
    def native(self) -> bool:
        """Whether the schema of the answer is sent as a JSON schema."""
        return self.output == "native" if self.output else bool(self.url) or self.model.startswith("openai:")

    def secret(self) -> str | None:
        """Read the key from the environment; None if `key` is not set.

        Raises:
            NoAnswer: If the variable is empty.
        """
        if self.key is None:
            return None
        value = os.environ.get(self.key, "")
        if not value:
            text = f"the environment variable {self.key} for {self.host} is empty; set it in the process of the lab"
            raise NoAnswer(CallOutcome.UNAUTHORISED, text)
        return value

    def cost(self, tokens: tuple[int, int]) -> Fraction | None:
        """Return the cost of tokens, given as (in, out); None if there is no `price`."""
        return None if self.price is None else price_at(self.price, TokenUsage(*tokens))


class ModelServer(NamedTuple):
    """An endpoint and the address that its requests go to, which a variable such as `OPENAI_BASE_URL` may change."""

    endpoint: Endpoint
    address: str | None = None


@dataclass(frozen=True)
class Mind:
    """The configuration of an agent's questions to language models.

    endpoints  the first one, and fallbacks for the case that it does not answer
    seconds    the timeout for one question, with all endpoints and retries
    retries    how often a model may correct an invalid answer
    looks      how often it may ask for more of the graph before it answers
    tokens, cost   limits on the sum of its calls in one run; None: only the run's budget
    record, rehearse   a file to record answers in, or to replay them from
    reads      the nodes whose results it gets whole when it proposes or votes: names, or patterns such as "fit_*"
    plans, watches, instructions, settings   as in `LLMAgent`

    An agent that was stored by an earlier release lacks the later fields, and goes on with their defaults.
    """

    endpoints: tuple[Endpoint, ...]
    goal: str = ""
    seconds: float = SECONDS
    retries: int = 2
    looks: int = 0
    answer_tokens: int = ANSWER
    context_tokens: int = TOKENS
    temperature: float | None = 0.0
    tokens: int | None = None
    cost: Fraction | None = None
    record: str | None = None
    rehearse: str | None = None
    reads: tuple[str, ...] = ()
    plans: bool = False
    watches: tuple[str, ...] = ()
    #: the room of an answer after one was cut off at `answer_tokens`; None: it is not asked for again
    most_tokens: int | None = field(default=None, kw_only=True)
    #: the time of the last endpoint, in place of what the others have left of `seconds`
    last_seconds: float | None = field(default=None, kw_only=True)
    has_own_temperature: bool = field(default=False, kw_only=True)
    instructions: str = field(default="", kw_only=True)
    settings: Mapping[str, Any] | None = field(default=None, kw_only=True, repr=False, hash=False)

    def __post_init__(self) -> None:
        if self.record is not None and self.rehearse is not None:
            raise SchemaError("an agent either records answers or replays them; use record= or rehearse=, not both")
        for name, least in (("retries", 0), ("looks", 0), ("answer_tokens", 1), ("context_tokens", 100)):
            value = getattr(self, name)
            if type(value) is not int or value < least:
                raise SchemaError(f"{name} must be a whole number, {least} or more, not {value!r}")
        if self.tokens is not None and (type(self.tokens) is not int or self.tokens < 0):
            raise SchemaError(f"tokens must be a whole number, 0 or more, or None, not {self.tokens!r}")
        for option, names in (("reads", self.reads), ("watches", self.watches)):
            if any(type(name) is not str or not name for name in names):
                raise SchemaError(
                    f"{option} must have the names of nodes, such as {option}={{'research'}}, not {names!r}"
                )
        if self.cost is not None:
            object.__setattr__(self, "cost", exact(self.cost, "cost"))

    @property
    def sees_inputs(self) -> bool:
        """Whether its prompts have short values of the run's inputs."""
        return self.plans or bool(self.watches)

    @property
    def total_seconds(self) -> float:
        """The most that one question takes, with all endpoints."""
        if self.last_seconds is None:
            return self.seconds
        share = self.seconds / len(self.endpoints)
        return self.seconds - share + self.last_seconds

    def settings_of(self, endpoint: Endpoint) -> Mapping[str, Any]:
        """Return the user's settings for an endpoint. The fallback gets none, since it may be of another provider."""
        if self.settings is None or endpoint is not self.endpoints[0]:
            return {}
        return self.settings

    def with_instructions(self, question: ModelQuestion) -> ModelQuestion:
        """Return a question with the user's `instructions` after the lab's own, and then the team's rules."""
        own_words = f"\n\nInstructions from the people you work for:\n{self.instructions}" if self.instructions else ""
        return replace(question, instructions=question.instructions + own_words + question.rules_text)


@dataclass(frozen=True)
class ModelQuestion:
    """One question to a model, with the schema of its answer.

    spending      returns the agent's journaled totals and the run's budget; called before each request
    objections    returns what is wrong with an answer;  called  records a call
    look          look(focus, depth) returns more of the graph
    matter        identifies the question in a recording, independent of the progress of the run
    link          to the ledger of the run; None outside of a run
    pictures      those whose ids are in the prompt of a node
    answer_turn   for an answer with code, or a vote on one: returns what finds its first request in a recording
    saw_pictures  is told after each answer whether the model has got all `pictures`
    old_tools     the present name of each tool that a model may call by an earlier one
    rules         the team's rules, which `Mind.with_instructions` adds
    """

    purpose: str
    about: str
    instructions: str
    prompt: str
    form: Any = str
    spending: Callable[[], Spending] = Spending
    objections: Callable[[Any], list[str]] = field(default=lambda answer: [])
    called: Callable[[Call], None] = field(default=lambda call: None)
    look: Callable[[str, int], str] | None = None
    matter: str = ""
    link: AgentLink | None = None
    pictures: tuple[ShownPicture, ...] = ()
    answer_turn: Callable[[], AnswerTurn] | None = None
    old_tools: Mapping[str, str] = field(default_factory=dict)
    saw_pictures: Callable[[bool], None] = field(default=lambda has_all: None, kw_only=True)
    rules: str = ""

    @property
    def rules_text(self) -> str:
        rules = self.rules.strip()
        return f"\n\nRules from the people you work for:\n{rules}" if rules else ""

    @property
    def recorded_instructions(self) -> str:
        """The instructions in a recording. They lack the rules, or each decision would break all recordings."""
        return self.instructions.removesuffix(self.rules_text)

    @property
    def text(self) -> str:
        return f"{self.instructions}\n\n{self.prompt}"


class ToolImage(NamedTuple):
    """An image in the result of a tool."""

    data: bytes
    media_type: str = "image/png"


class ModelTool(NamedTuple):
    """A tool that a model may call in a conversation.

    Attributes:
        name: Its name.
        description: What it does, for the model.
        schema: The JSON schema of its arguments. Unknown and missing arguments are refused; types are not checked.
        function: Called in a thread with the arguments. Returns text, or several texts and images, in which it has to
            mark the text of others as untrusted. The model is told of a `HexdagError`; any other ends the conversation.
    """

    name: str
    description: str
    schema: Mapping[str, Any]
    function: Callable[[dict[str, Any]], str | Sequence[str | ToolImage]]


class ConversationEnd(NamedTuple):
    """Why a conversation has ended, after how many turns, and the model's last words if it has answered."""

    reason: Literal["answered", "stopped", "out of turns"]
    turns: int
    text: str = ""
