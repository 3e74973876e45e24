"""`LimitedModel`: the model of an endpoint, through which every request goes.

Before a request it reserves the most that the request can take, and afterwards it books what it took. It waits out rate
limits, asks again for an answer that was cut off, and records or replays answers. The SDK's own retries are off.
`answer_room` decides how long an answer may be, and `errors` what an error means.
"""

from __future__ import annotations

import asyncio
import inspect
import logging
import os
import re
import secrets
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import replace
from fractions import Fraction
from functools import cache, partial
from hashlib import sha256
from http import HTTPStatus
from json import dumps
from ssl import SSLContext
from typing import Any
from urllib.parse import urlsplit

import httpx2
from openai import AsyncOpenAI, DefaultAsyncHttpxClient
from pydantic_ai import exceptions as errors
from pydantic_ai.messages import BinaryContent, ModelMessage, ModelMessagesTypeAdapter, ModelResponse
from pydantic_ai.models import Model, ModelRequestParameters, infer_model
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.models.wrapper import WrapperModel
from pydantic_ai.profiles.openai import OpenAIModelProfile
from pydantic_ai.providers import Provider, infer_provider, infer_provider_class
from pydantic_ai.providers.openai import OpenAIProvider
from pydantic_ai.settings import ModelSettings

from hexdag_lab.agents.prompts.context import tokens_of
from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.runs.agent_calls import Call, CallOutcome
from hexdag_lab.core.runs.model_calls import DEFAULT_MODELS, AgentLimits, CallIntent, Leeway, assumed_price
from hexdag_lab.model_calls import tap
from hexdag_lab.model_calls.failures import has_provider_failed
from hexdag_lab.model_calls.formats.format import ModelAnswer, TokenUsage
from hexdag_lab.model_calls.listener import CallListener, HeardCall
from hexdag_lab.model_calls.prices import is_sold_by, price_at, price_of, price_of_answer, rates_shown
from hexdag_lab.model_calls.question import REJECTED, has_renamed_limit
from hexdag_lab.model_calls.receipts import may_be_billed
from hexdag_lab.model_calls.recorder import recording
from hexdag_lab.worker.reporter.attempt_calls import NeedsRoom
from hexdag_lab.worker.surroundings.notices import warn_user

from . import errors as model_errors
from .answer_room import AnswerRoom
from .config import (
    ContextFull,
    Endpoint,
    Mind,
    MissingExtra,
    ModelQuestion,
    ModelServer,
    NoAnswer,
    advice_on_name,
)
from .gateways import GatewayModel
from .quirks import ServerQuirks, with_answer_as_call, with_portable_form
from .recordings import Tape, TapeQuestion
from .responses import is_prompt_cut, with_thoughts_apart
from .settings import settings_for

_log = logging.getLogger(__name__)

FIRST_WAIT = 0.25  #: seconds before the first retry; it doubles with each one
LONGEST_WAIT = 20.0  #: seconds, unless the endpoint asks for more
BEFORE_FALLBACK = 3.0  #: seconds for which a rate limit is waited out if there is another endpoint
PART_TOKENS = 10  #: what a server adds around each part of a message, at most
IMAGE_TOKENS = 5000  #: reserved for an image; see `shown_pictures.MAX_SIDE`
CACHE_WRITE = Fraction(5, 4)  #: the price of a token that is written to a provider's cache, against a plain one
MAX_RETRIES = 2  #: after an error of the server or a dropped connection, as in the SDKs
FILTER_REASON = "hexdag_lab_filter_reason"  #: in the metadata of a filtered answer: the end of an error's message
CUT_RESULTS = "hexdag_lab_cut_results"  #: in the metadata of an answer: the `cut_results` of its attempt
_VARIABLE = re.compile(r"\b[A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+\b")
_EXTRA = re.compile(r"pydantic-ai-slim\[[\w,-]+\]")
_QUIRKS: dict[ModelServer, ServerQuirks] = {}
_SHOWN_RATES: dict[Endpoint, tuple[Fraction, Fraction]] = {}  # of the model that has answered for a deployment

RecordingKey = Callable[[list[ModelMessage]], TapeQuestion]
"""Returns that by which a recording finds the answer to some messages."""


def check_provider(endpoint: Endpoint) -> None:
    """Check that the provider of an endpoint without `url` can be used here. Asks no model.

    Raises:
        MissingExtra: If its package is not installed.
        SchemaError: If there is no such provider.
        NoAnswer: If its key is not set.
    """
    try:
        infer_provider_class(endpoint.host)
    except ImportError as error:
        extra = found[0] if (found := _EXTRA.search(str(error))) else f"pydantic-ai-slim[{endpoint.host}]"
        raise MissingExtra(f"model {endpoint.model!r} needs its provider's package; pip install '{extra}'") from error
    except ValueError:
        text = f"model {endpoint.model!r} has the unknown provider {endpoint.host!r}"
        raise SchemaError(f"{text}; {advice_on_name(endpoint.model)}") from None
    try:
        _provider_with(_own_key(endpoint), endpoint.host)
    except errors.UserError as error:
        own_name = [endpoint.key] if endpoint.key and not os.environ.get(endpoint.key) else []
        names = " or ".join(dict.fromkeys([*own_name, *_VARIABLE.findall(str(error))]))
        what = f"the environment variable {names}" if names else "credentials"
        text = f"model {endpoint.model!r} needs {what}; set it in the process of the lab"
        if endpoint.host == "ollama":
            text += ", usually to http://127.0.0.1:11434/v1"
        raise NoAnswer(CallOutcome.UNAUTHORISED, text) from None


def why_key_is_unused(endpoint: Endpoint) -> str:
    """Return why the `key` of a known provider is not sent, so that another account may pay; empty if it is."""
    if endpoint.key is None:
        return ""
    if not _takes_key(endpoint.host):
        return f"{endpoint.host} takes no key, so its own login is used; leave out key={endpoint.key!r}"
    if not os.environ.get(endpoint.key):
        text = f"the environment variable {endpoint.key} is empty, so the usual key of {endpoint.host} is used"
        return f"{text}; set it where the lab and its workers run"
    return ""


def _takes_key(provider: str) -> bool:
    return provider.startswith("gateway/") or "api_key" in inspect.signature(infer_provider_class(provider)).parameters


def _own_key(endpoint: Endpoint) -> str | None:
    """Return the key that the user has named for a known provider; None if that has to find its own."""
    return None if why_key_is_unused(endpoint) else endpoint.secret()


def _provider_with(key: str | None, name: str) -> Provider[Any]:
    if key is None:
        return infer_provider(name)
    if name.startswith("gateway/"):
        from pydantic_ai.providers.gateway import gateway_provider

        return gateway_provider(name.removeprefix("gateway/"), api_key=key)
    make_provider: Callable[..., Provider[Any]] = infer_provider_class(name)
    return make_provider(api_key=key)


@asynccontextmanager
async def connected(endpoint: Endpoint, mind: Mind) -> AsyncIterator[Model]:
    """The model of an endpoint, whose connections are closed afterwards."""
    model, client = _model(endpoint, mind)
    try:
        async with model:
            yield model
    finally:
        if client is not None:
            await client.close()


def _model(endpoint: Endpoint, mind: Mind) -> tuple[Model, AsyncOpenAI | None]:
    """The model of an endpoint, and a client that has to be closed after the question. A rehearsal needs no key."""
    if mind.rehearse is not None or endpoint.url is not None:
        key = None if mind.rehearse is not None else endpoint.secret()
        url = endpoint.url or "http://127.0.0.1:9/rehearsal"
        certificates = _ssl_context(os.environ.get("SSL_CERT_FILE"), os.environ.get("SSL_CERT_DIR"))
        http_client = DefaultAsyncHttpxClient(verify=certificates)
        client = AsyncOpenAI(base_url=url, api_key=key or "none", max_retries=0, http_client=http_client)
        profile = OpenAIModelProfile(
            openai_chat_supports_max_completion_tokens=has_renamed_limit(url),
            openai_chat_function_tools_require_reasoning_off=False,  # a gateway may take them; else it says so
        )
        return GatewayModel(endpoint.name, provider=OpenAIProvider(openai_client=client), profile=profile), client
    try:
        model = _known_model(endpoint)
    except ImportError, errors.UserError:  # this process lacks what the one that made the agent had
        try:
            check_provider(endpoint)
        except (MissingExtra, SchemaError) as error:
            raise NoAnswer(CallOutcome.REFUSED, str(error)) from None
        raise
    if type(model) is OpenAIChatModel and model.provider is not None:  # as for "litellm:…"
        model = GatewayModel(model.model_name, provider=model.provider)
    sdk: Any = getattr(model, "client", None)
    if hasattr(sdk, "max_retries"):
        sdk.max_retries = 0
    return model, None


def _known_model(endpoint: Endpoint) -> Model:
    if (key := _own_key(endpoint)) is not None:
        return infer_model(endpoint.model, partial(_provider_with, key))
    if why := why_key_is_unused(endpoint):  # a worker may lack a variable that the agent's own process has
        warn_user(why)
        _log_once(why)  # a vote is no attempt, and has only the log
    return infer_model(endpoint.model)


@cache
def _ssl_context(*environment: str | None) -> SSLContext:
    """The SDK's default, once for each `environment` that selects certificates. It takes 50 ms to read them."""
    return httpx2.create_ssl_context()


class ModelAttempt:
    """The requests to one endpoint that are journaled as one `Call`, with their totals and their deadline."""

    def __init__(self, mind: Mind, question: ModelQuestion, endpoint: Endpoint, seconds: float) -> None:
        self.mind, self.question, self.endpoint, self.seconds = mind, question, endpoint, seconds
        self.began = time.monotonic()
        self.tokens, self.cost, self.requests = (0, 0), Fraction(0), 0
        self.room = AnswerRoom(mind, question, ModelServer(endpoint))  # of the request that is under way
        self.answer_tokens = mind.answer_tokens  # the length that the latest request allowed
        self.leeway: Leeway = ""  # of the length that is being reserved
        self.was_cut_off = False
        self.id = secrets.token_hex(8)
        self.listener = CallListener()
        self.heard: HeardCall | None = None  # the latest request, if the lab has seen it
        self.is_priced, self.is_estimate = True, False
        self.last_answer = 0  # its tokens
        self.cut_results: list[str] = []  # the tools of whose results the latest request has only a part
        self.objections: list[str] = []  # against the latest answer
        self.timeout: asyncio.Timeout | None = None  # while its requests run
        self.paused_seconds = 0.0

    @property
    def has_fallback(self) -> bool:
        return self.endpoint is not self.mind.endpoints[-1]

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Stop its clock during a wait that is not the endpoint's."""
        assert self.timeout is not None
        due, began = self.timeout.when(), time.monotonic()
        self.timeout.reschedule(None)
        yield
        seconds = time.monotonic() - began
        self.began += seconds
        self.paused_seconds += seconds
        self.timeout.reschedule(None if due is None else due + seconds)

    def start_over(self) -> None:
        """Forget the totals of its earlier requests, which were journaled one by one."""
        self.tokens, self.cost, self.requests = (0, 0), Fraction(0), 0
        self.is_estimate, self.heard = False, None

    def may_wait(self, seconds: float) -> bool:
        """Whether there is time for another request after waiting."""
        patience = min(self.seconds, BEFORE_FALLBACK) if self.has_fallback else self.seconds
        return time.monotonic() + seconds < self.began + 0.9 * patience

    @contextmanager
    def listening(self) -> Iterator[None]:
        """Hear one request, in place of a node's recorder, which would charge it a second time."""
        earlier = len(self.listener.calls)
        tap.install()
        try:
            with recording(self.listener):
                yield
        finally:
            self.heard = self.listener.calls[-1] if self.listener.calls[earlier:] else None

    async def reserve(self, tokens: int, cost: Fraction | None) -> str:
        """Reserve a request within the agent's limits and the run's budget. Return why it does not fit, if so."""
        link = self.question.link
        spending = self.question.spending()
        limits = AgentLimits(self.mind.tokens, self.mind.cost)
        is_in_item = link is not None and link.item is not None  # the budget may limit only that
        if limits == AgentLimits() and spending.budget is None and not is_in_item:
            return ""
        # The call is journaled once, so its reservation also covers its earlier requests.
        tokens += sum(self.tokens)
        amount = None if cost is None else self.cost + cost
        if link is not None:
            intent = CallIntent(self.id, self.endpoint.name, self.endpoint.host, amount, tokens=tokens, limits=limits)
            with suppress(HexdagError):  # nobody leads the lab, or the agent is no member of this run
                return await link.reserve(replace(intent, seconds=self.seconds, leeway=self.leeway))
        return spending.why_over(limits, tokens, amount)

    def book(self, tokens: tuple[int, int], cost: Fraction) -> None:
        """Add a request to the totals."""
        self.last_answer = tokens[1] or self.last_answer
        self.tokens = (self.tokens[0] + tokens[0], self.tokens[1] + tokens[1])
        self.cost += cost
        self.requests += 1

    def call(self, outcome: CallOutcome) -> Call:
        """Return the call for the journal."""
        rehearsed = self.mind.rehearse is not None
        link = self.question.link
        text = None
        if link is not None and self.listener.calls and self.question.spending().models.text:
            text = link.keep(self.listener.calls[-1])  # it has the earlier messages too
        return Call(
            purpose=self.question.purpose,
            model=self.endpoint.name,
            prompt=sha256(self.question.text.encode()).hexdigest(),
            outcome=outcome,
            about=self.question.about,
            endpoint=self.endpoint.host,
            tokens=self.tokens,
            requests=self.requests,
            seconds=time.monotonic() - self.began,
            cost=Fraction(0) if rehearsed else self.cost,
            rehearsed=rehearsed,
            price=self.cost if self.is_priced else None,
            is_estimate=self.is_estimate and not rehearsed,
            item=None if link is None else link.item,
            reservation=self.id,
            text=text,
            was_cut_off=self.was_cut_off,
        )

    def outcome_of(self, error: Exception) -> CallOutcome:
        """Return what an error means. pydantic-ai takes an outage inside a 200 for a bad answer."""
        outcome = model_errors.outcome_by_class(error)
        if outcome not in (CallOutcome.REFUSED, CallOutcome.MALFORMED) or self.heard is None:
            return outcome
        end = self.heard.end
        if end.response is not None and end.response.has_error and has_provider_failed(end):
            return CallOutcome.SERVER_ERROR
        return outcome

    def failure(self, error: Exception) -> NoAnswer:
        """Return the outcome of an error, with its cause, its fix and the provider's reason."""
        if isinstance(error, NoAnswer):
            return error
        outcome = self.outcome_of(error)
        status = model_errors.status_of(error)
        host, name = self.endpoint.host, self.endpoint.name
        code = f" (HTTP {status})" if status else ""
        reason = self.reason(error, outcome)
        if model_errors.is_context_full(error):
            text = f"the prompt is too long for {name} at {host}{code}"
            return ContextFull(CallOutcome.REFUSED, f"{text}{ContextFull.FIX}{reason}")
        if outcome is CallOutcome.SERVER_ERROR and status in (HTTPStatus.BAD_REQUEST, HTTPStatus.PAYMENT_REQUIRED):
            text = f"{host} refuses the account{code}; check its credit and its key"
            return NoAnswer(CallOutcome.UNAUTHORISED, text + reason)
        if isinstance(error, errors.ModelQuotaExceededError):
            return NoAnswer(outcome, f"the quota at {host} is used up{code}; check the account's credit{reason}")
        return NoAnswer(outcome, self._cause_and_fix(error, outcome, code) + reason)

    def reason(self, error: Exception, outcome: CallOutcome) -> str:
        """Return what the provider or pydantic-ai has said against a request, as the end of a message."""
        if model_errors.status_of(error) is None and outcome not in (CallOutcome.REFUSED, CallOutcome.SERVER_ERROR):
            return ""
        keys = [os.environ.get(self.endpoint.key or "", "")]
        keys += [] if self.heard is None else self.heard.request.secrets_in_errors
        reason = model_errors.reason_of(error, keys)
        return f'. The reason given is "{reason}"' if reason else ""

    def _cause_and_fix(self, error: Exception, outcome: CallOutcome, code: str) -> str:
        host, name = self.endpoint.host, self.endpoint.name
        has_own_key = self.endpoint.key is not None and os.environ.get(self.endpoint.key)
        key = f" in {self.endpoint.key}" if has_own_key else ""
        wrong = f": {'; '.join(self.objections)}" if self.objections else ""
        requests = counted(self.requests, "request")
        more_time = "raise seconds"
        more_patience = "raise seconds to wait longer"
        if self.has_fallback:
            more_time += f" above {self.mind.seconds:g}, since a model with a fallback gets half of them"
            more_patience = "leave out fallback= to wait for it"
        sentences = {
            CallOutcome.SLOW: f"{name} at {host} did not respond within {self.seconds:.3g} s; {more_time}",
            CallOutcome.DOWN: f"{host} is unreachable; check the address, and that it is running",
            CallOutcome.UNAUTHORISED: f"{host} refuses the key{key}{code}; check the key and its access to {name}",
            CallOutcome.RATE_LIMITED: f"the rate limit of {host} is reached{code}; {more_patience}",
            CallOutcome.SERVER_ERROR: f"{host} has an internal error{code}; retry later",
            CallOutcome.TRUNCATED: self.cut_off(),
            CallOutcome.OVER_LIMIT: f"{name} gave no answer in {requests}; raise looks or retries",
            CallOutcome.MALFORMED: f"{name} gave no valid answer in {requests}{wrong}",
            CallOutcome.NOT_RECORDED: str(error),
        }
        if outcome in sentences and not model_errors.refuses_tools(error):
            return sentences[outcome]
        advice = model_errors.advice_after_refusal(error, has_settings=bool(self.mind.settings_of(self.endpoint)))
        return f"{name} at {host} refuses the request{code}; {advice}".removesuffix("; ")

    def cut_off(self) -> str:
        """Say that the answer was cut off, and by which limit."""
        fixes = {
            "option": "raise answer_tokens",
            "server": "the server allows no more, so ask for a shorter answer, or enlarge the model's context",
            "money": "no more tokens were available, so raise tokens, cost or the run's budget",
        }
        fix = fixes[self.room.bound_of(self.answer_tokens)]
        return f"{self.endpoint.name}'s answer was cut off at {self.answer_tokens} tokens; {fix}"


class _NoMoreRoom(Exception):
    """The money or the server allows no longer answer than the one that was cut off."""


class LimitedModel(WrapperModel):
    """A model whose requests keep to the limits, and count for an attempt."""

    def __init__(
        self, wrapped: Model, attempt: ModelAttempt, recording_key: RecordingKey, *, cached: bool = False
    ) -> None:
        super().__init__(wrapped)
        self._attempt, self._recording_key = attempt, recording_key
        self._mind, self._endpoint = attempt.mind, attempt.endpoint
        self._cached = cached and attempt.endpoint.url is None  # other servers may refuse the fields
        self._server = ModelServer(attempt.endpoint, wrapped.base_url)
        self._quirks = _QUIRKS.get(self._server) or ServerQuirks.foreseen(wrapped, attempt.endpoint)
        self._prompt_tokens = 0  # of the request that is under way, as far as they are known
        self._may_call_tools = True  # in that request

    async def request(
        self, messages: list[ModelMessage], model_settings: ModelSettings | None, parameters: ModelRequestParameters
    ) -> ModelResponse:
        """Return the answer. If it is cut off, ask once more with all the room that there is.

        Of `model_settings`, only `tool_choice="none"` counts. The others come from the agent's options."""
        attempt = self._attempt
        self._may_call_tools = (model_settings or {}).get("tool_choice") != "none"
        attempt.room = room = AnswerRoom(self._mind, attempt.question, self._server)
        response = await self._request_with_retries(messages, parameters)
        if not self._is_asked_again(response):
            return response
        room.note_cut(attempt.answer_tokens)
        attempt.was_cut_off = True
        self._prompt_tokens = response.usage.input_tokens
        try:
            return await self._request_with_retries(messages, parameters)
        except _NoMoreRoom:
            attempt.answer_tokens = room.cut_at
            return response

    def _is_asked_again(self, response: ModelResponse) -> bool:
        return response.finish_reason == "length" and self._attempt.room.may_ask_again(self._attempt.answer_tokens)

    async def _request_with_retries(
        self, messages: list[ModelMessage], parameters: ModelRequestParameters
    ) -> ModelResponse:
        """Return an answer. Retries after the provider's trouble, and without what the server refuses."""
        room = self._attempt.room
        is_first_turn = len(messages) == 1
        retries = Counter[bool]()  # by whether the server was only busy, which must not use up those for its errors
        while True:
            try:
                response = await self._request_once(messages, parameters)
            except NeedsRoom:
                room.grow()
            except (errors.ModelAPIError, errors.UnexpectedModelBehavior) as error:
                if self._learn_from(error, parameters):
                    continue
                if model_errors.refuses_length(error):
                    refused = self._attempt.answer_tokens
                    refusal = model_errors.message_of(error)
                    if not room.shrink(refused, refusal, self._prompt_tokens, is_first_turn=is_first_turn):
                        raise
                    continue
                is_busy = isinstance(error, errors.ModelRateLimitError | errors.ModelUnavailableError)
                if (wait := self._wait_after(error, retries[is_busy], is_busy=is_busy)) is None:
                    raise
                retries[is_busy] += 1
                await asyncio.sleep(wait)
            else:
                room.note_accepted(is_first_turn=is_first_turn)
                _QUIRKS[self._server] = self._quirks
                return response

    def _wait_after(self, error: Exception, retries: int, *, is_busy: bool) -> float | None:
        """Return the seconds after which the same request may get an answer; None if it is not sent again."""
        attempt = self._attempt
        status = model_errors.status_of(error)
        is_filtered = model_errors.is_filtered(error)
        if status in REJECTED and not is_filtered:
            return None
        if not is_busy:
            has_failed = attempt.outcome_of(error) in (CallOutcome.SERVER_ERROR, CallOutcome.DOWN)
            may_pass = has_failed or is_filtered or status == HTTPStatus.REQUEST_TIMEOUT
            if attempt.has_fallback or not may_pass or retries >= MAX_RETRIES:
                return None
        wait = max(getattr(error, "retry_after", None) or 0.0, min(FIRST_WAIT * 2.0**retries, LONGEST_WAIT))
        return wait if attempt.may_wait(wait) else None

    def _learn_from(self, error: Exception, parameters: ModelRequestParameters) -> bool:
        """Return whether an error shows how to ask in another way."""
        if model_errors.refuses_tools(error) and self._needs_tools(parameters):
            return False
        known = self._quirks
        heard = self._attempt.heard
        self._quirks = known.after(error, self._endpoint, {} if heard is None else heard.request.body)
        return self._quirks != known

    def _needs_tools(self, parameters: ModelRequestParameters) -> bool:
        """The only tool of a vote or a proposal shows more of the graph."""
        return bool(parameters.function_tools) and self._attempt.question.purpose not in ("vote", "propose")

    async def _request_once(self, messages: list[ModelMessage], parameters: ModelRequestParameters) -> ModelResponse:
        """Reserve the most that a request may cost, send it, and book what it has cost."""
        counted, text = _unsent(messages, parameters, self._attempt.question.instructions)
        prompt = counted + tokens_of(text)
        self._prompt_tokens = max(self._prompt_tokens, prompt)
        await self._reserve(prompt, counted + len(text.encode()))
        tokens, cost = (0, 0), None
        try:
            response = await self._send(messages, parameters)
            for call in response.tool_calls:
                call.tool_name = self._attempt.question.old_tools.get(call.tool_name, call.tool_name)
            usage = response.usage
            if usage.input_tokens or usage.output_tokens:
                tokens, cost = (usage.input_tokens, usage.output_tokens), self._billed(response)
            else:  # the server does not count
                tokens = prompt, tokens_of(_text_of([response]))
        except BaseException as error:
            heard = self._attempt.heard
            is_lost = isinstance(error, asyncio.CancelledError) or model_errors.may_have_been_billed(error)
            if is_lost and (heard is None or may_be_billed(heard.end)):
                tokens = (prompt, self._attempt.answer_tokens)
                self._attempt.is_estimate = True
            raise
        finally:
            self._book(tokens, self._price(tokens) if cost is None else cost)
        if why := self._why_prompt_is_cut(messages, response):
            raise ContextFull(CallOutcome.REFUSED, f"{why}{ContextFull.FIX}")
        return response

    def _why_prompt_is_cut(self, messages: list[ModelMessage], response: ModelResponse) -> str:
        """Return what shows that the model has not read its whole prompt; empty if nothing does.

        Only a first request tells, since some servers do not count what they have read in the request before."""
        if self._mind.rehearse is not None or any(isinstance(message, ModelResponse) for message in messages):
            return ""
        words = len(self._attempt.question.text.split())
        if not is_prompt_cut(response.usage, words):
            return ""
        count = f"it has counted {response.usage.input_tokens:,} tokens for {words:,} words"
        return f"{self._endpoint.host} has cut the prompt of {self._endpoint.name}: {count}"

    def _book(self, tokens: tuple[int, int], cost: Fraction | None) -> None:
        """Book an answer's tokens and cost. `cost` is None if the model's price is unknown."""
        if cost is None and (cost := self._assumed_price(tokens)):
            self._attempt.is_estimate = True
        self._attempt.book(tokens, cost or Fraction(0))
        self._attempt.is_priced = cost is not None

    def _assumed_price(self, tokens: tuple[int, int]) -> Fraction | None:
        """What a limit in money counts for the tokens of a model without a price; None if nothing."""
        has_limit = self._mind.cost is not None or self._attempt.question.spending().budget is not None
        if not has_limit or self._mind.rehearse is not None:
            return None
        # A provider's name does not tell its address, which a variable such as OPENAI_BASE_URL may have set.
        address = self._endpoint.url or self.wrapped.base_url or ""
        return assumed_price(urlsplit(address).netloc, *tokens)

    async def _reserve(self, prompt: int, prompt_bytes: int) -> None:
        """Reserve a request, with a short answer if a long one does not fit. A token has at least one byte."""
        attempt, why = self._attempt, ""
        priced = int(prompt_bytes * CACHE_WRITE) if self._cached else prompt_bytes
        for length in attempt.room.lengths(attempt.last_answer or attempt.question.spending().last_answer):
            price = self._price((priced, length.tokens))
            if price is None:
                price = self._assumed_price((priced, length.tokens))
            if price is None and self._endpoint.url is not None:  # it may be free, so an empty budget does not stop it
                price = Fraction(0)
            attempt.leeway = length.leeway
            why = await self._reserve_exactly(prompt + length.tokens, price)
            if not why:
                attempt.answer_tokens = length.tokens
                return
        if attempt.room.cut_at:
            raise _NoMoreRoom
        raise NoAnswer(CallOutcome.OVER_LIMIT, why)

    async def _reserve_exactly(self, tokens: int, cost: Fraction | None) -> str:
        """Reserve this much. Return why it does not fit; empty if it does."""
        return await self._attempt.reserve(tokens, cost)

    async def _send(self, messages: list[ModelMessage], parameters: ModelRequestParameters) -> ModelResponse:
        mind = self._mind
        node = self._attempt.question.about if self._attempt.question.purpose == "run" else ""
        if mind.rehearse is not None:
            run = self._attempt.question.spending().run
            text, turn = self._recording_key(messages)
            return _response(tape_of(mind.rehearse).play(text, run, node=node, turn=turn))
        attempt = self._attempt
        settings = settings_for(mind, self._endpoint, self.wrapped, attempt.answer_tokens)
        settings |= ModelSettings(max_tokens=attempt.answer_tokens, timeout=attempt.seconds)
        if self._cached:
            settings.setdefault("cache", True)
        if not self._may_call_tools:
            settings["tool_choice"] = "none"
        if attempt.question.purpose == "propose":
            parameters = with_portable_form(parameters, self._endpoint)
        quirks = self._quirks._replace(refuses_tools=False) if self._needs_tools(parameters) else self._quirks
        try:
            with attempt.listening():
                response = await quirks.request(self.wrapped, messages, settings, parameters)
        except errors.ModelHTTPError as error:
            if attempt.question.purpose != "run" or not model_errors.is_filtered(error):
                raise
            # Most filters say so in an answer. As one, this is journaled, and the task's model is told of it.
            reason = attempt.reason(error, CallOutcome.REFUSED)
            response = ModelResponse([], finish_reason="content_filter", metadata={FILTER_REASON: reason})
        response = with_thoughts_apart(response, attempt.heard)
        response = with_answer_as_call(response, parameters)
        if attempt.cut_results:  # it is stored with the answer, since a replay or a rehearsal makes no cuts
            response = replace(response, metadata={**(response.metadata or {}), CUT_RESULTS: attempt.cut_results})
        if mind.record is None or self._why_prompt_is_cut(messages, response):
            return response
        # Whether a rehearsal would be cut off here too depends on which of its tasks has run first.
        if not self._is_asked_again(response):
            answer = ModelMessagesTypeAdapter.dump_json([response])
            text, turn = self._recording_key(messages)
            tape_of(mind.record).record(text, answer, node=node, turn=turn)
        return response

    def _billed(self, response: ModelResponse) -> Fraction | None:
        """The price of an answer, by what its response says. A rehearsal has only what pydantic-ai has read of it."""
        usage = response.usage
        tokens = TokenUsage(usage.input_tokens, usage.output_tokens, usage.cache_read_tokens, usage.cache_write_tokens)
        if self._own_rates() is not None:
            return self._price(tokens)
        heard = self._attempt.heard
        answer = ModelAnswer(usage=tokens, model=response.model_name or "")
        if heard is not None and heard.end.response is not None:
            answer = heard.end.response.answer
        elif usage.cost is not None:
            answer.stated_cost = Fraction(usage.cost).limit_denominator(10**9)
        if answer.stated_cost is None and self._is_free(answer.model):
            return None
        endpoint = self._endpoint
        asked = self._attempt.question.spending().models, endpoint.url or endpoint.host, endpoint.name
        if rates := rates_shown(*asked, answer):
            _SHOWN_RATES[endpoint] = rates
        return price_of_answer(*asked, answer, answer.usage or tokens)

    def _own_rates(self) -> tuple[Fraction, Fraction] | None:
        return self._endpoint.price or self._attempt.question.spending().models.price_of(self._endpoint.name)

    def _is_free(self, served: str = "") -> bool:
        """Whether calls to the user's own server count as free, because the budget has its own units."""
        # The dollars that a name costs elsewhere must not eat a budget that may count GPU hours.
        spending = self._attempt.question.spending()
        if not spending.has_own_units or spending.budget is None or self._mind.cost is not None:
            return False
        # A model of OpenAI runs on nobody's own machine, so that server is a gateway.
        return self._endpoint.is_own_server and not is_sold_by("openai", served or self._endpoint.name)

    def _price(self, tokens: tuple[int, ...]) -> Fraction | None:
        """The price of tokens, as in `TokenUsage`; None if it is unknown."""
        usage = TokenUsage(*tokens)
        if own := self._own_rates():
            return price_at(own, usage)
        public = None if self._is_free() else _public_price(self._endpoint, usage)
        if shown := _SHOWN_RATES.get(self._endpoint):
            return max(public or Fraction(0), price_at(shown, usage))
        return public


@cache
def _log_once(warning: str) -> None:
    _log.warning("%s", warning)


def _public_price(endpoint: Endpoint, usage: TokenUsage) -> Fraction | None:
    return price_of(DEFAULT_MODELS, endpoint.url or endpoint.host, endpoint.name, usage)


def _unsent(messages: list[ModelMessage], parameters: ModelRequestParameters, instructions: str) -> tuple[int, str]:
    """The size of a request: the tokens that the server has counted or that are reserved, and the rest as text."""
    for place, message in reversed(list(enumerate(messages))):
        if isinstance(message, ModelResponse) and message.usage.input_tokens:
            counted, new, head = message.usage.total_tokens, messages[place + 1 :], ""
            break
    else:
        tools = [*parameters.function_tools, *parameters.output_tools]
        schemas: list[object] = [(tool.name, tool.description, tool.parameters_json_schema) for tool in tools]
        schemas += [parameters.output_object.json_schema] if parameters.output_object else []
        counted, new, head = 0, messages, instructions + dumps(schemas)
    counted += sum(IMAGE_TOKENS if isinstance(each, BinaryContent) else PART_TOKENS for each in _contents(new))
    return counted, head + _text_of(new)


def _text_of(messages: list[ModelMessage]) -> str:
    return "\n".join(str(each) for each in _contents(messages) if not isinstance(each, BinaryContent))


def _contents(messages: list[ModelMessage]) -> Iterator[object]:
    for message in messages:
        for part in message.parts:
            content = getattr(part, "content", None) or getattr(part, "args", None) or ""
            yield from content if isinstance(content, list) else [content]


def _response(answer: bytes) -> ModelResponse:
    (message,) = ModelMessagesTypeAdapter.validate_json(answer)
    if not isinstance(message, ModelResponse):
        raise SchemaError("a recording must be a model's answer, but this one is a question; record it again")
    return message


_TAPES: dict[str, Tape] = {}


def tape_of(path: str) -> Tape:
    """The recording in a file. Each process has one for each file, because it counts the answers that it has
    replayed."""
    return _TAPES.setdefault(path, Tape(path))
