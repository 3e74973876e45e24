"""Calls of language models as the journal has them: figures, and a reference to their text.

An attempt announces each call with a `CallIntent`, and sends it only when it has a `CallGrant`. When the call has
ended, it hands in a `CallReceipt`. So the run knows of a call before anybody is billed for it.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import field, replace
from fractions import Fraction
from ipaddress import ip_address
from typing import Any, Literal, NamedTuple
from urllib.parse import urlsplit

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief, builtin, check_nested
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import counted, spell_cost
from hexdag_lab.core.base.wording import dollars as dollars
from hexdag_lab.core.dag.options import exact

from .attempt_kind import WALKER, AttemptKind
from .cases import CaseLeases, WalkerReport
from .earlier import EarlierRecord, EarlierRequest
from .items import ItemReport
from .pacing import PaceReply, SlotRequest
from .shards import ItemLease, ShardReport
from .steps import NO_STEPS, Arrival, Repeats, StepGrant, StepIntent, StepPlace, StepReport
from .value import ValueRef

FREE = Fraction(0)
MILLION = 10**6  #: tokens that a rate is for
ASSUMED_RATES = (15, 75)  #: dollars for a million tokens, in and out, at which a budget counts a model without a price
_PRIVATE_DOMAINS = (".localhost", ".local", ".internal", ".lan", ".home.arpa", ".svc")
AGAIN = " again"  #: ends the name of a study's fit that gets the recorded answers of the fit with the rest of that name
MAX_ROUTE_OPTIONS = 200  #: an option such as `user` may differ in every call


@record
class Models:
    """How a lab treats calls of language models.

    Your own client sends each request as you wrote it, except that the lab asks an OpenAI stream for its usage. If the
    lab cannot record a call, the call goes through, and the node's log says so. What the requests of one attempt repeat
    is stored once. A key that is a plain word, such as "anything", is hidden only in errors. Under a budget:

    - A call that does not fit gets the HTTP status 402. Its node or item then waits for money, even if your code
      catches the error. In a node that may have acted, the call waits in place instead. A node with `always=True` is
      never refused.
    - A call that waits for others to end does not use up its SDK's timeout, but it does use up an `asyncio.wait_for`.
      Calls also wait while the store cannot be reached.
    - An error before the answer has begun costs nothing. A lost answer is charged its reservation, because the provider
      may bill it. So is a background response, until a node of the run retrieves or cancels it, and gets its usage. An
      answer without token counts is charged by its bytes, so read a stream to its end.
    - The price of an Azure deployment or a gateway's alias is known from its first answer on. For such a name, or if
      nodes declare a cost, calls without a token limit go one at a time once 4,096 tokens no longer fit.

    The replay of a response with `background=True` gets the first answer, with the same id, so your code fetches the
    response from the provider again.

    If a timeout of your own, such as `asyncio.wait_for`, runs out while the lab holds a call for a rate limit:

    - An item that fails of it runs once more without the pace, so your fallback gets the 429 at once. Its finished
      steps are replayed, and this uses none of its `retries=`.
    - If your code catches it, the code goes on, and you get a warning.
    - In a map with `effects=True`, or whose model has asked for tools of which none is marked, the item fails with a
      warning, because running it again could repeat an effect.

    When the lab paces a map for a rate limit:

    - If a provider refuses a call here and there, only those calls wait.
    - An empty account, a daily quota and a request that can never fit are no rate limits. Your code gets these errors
      at once.

    Args:
        prices: Dollars for a million tokens, as (in, out), by the beginning of a model's name. The longest match
            counts. Other models have their public price.
        replay: Whether a request that the run has paid for gets its recorded answer.
        text: Whether prompts and answers are stored. Without them nothing can be replayed.

    Raises:
        SchemaError: If an argument is not valid.

    Example:
        >>> hx.Lab(models=hx.Models(prices={"llama": (0.1, 0.4)}))
    """

    prices: FrozenDict[tuple[Fraction, Fraction]] = FrozenDict()
    replay: bool = True
    text: bool = True

    def __init__(
        self, prices: Mapping[str, tuple[Any, Any]] | None = None, *, replay: bool = True, text: bool = True
    ) -> None:
        object.__setattr__(self, "prices", _check_prices({} if prices is None else prices))
        for name, given in (("replay", replay), ("text", text)):
            if not isinstance(value := builtin(given), bool):
                raise SchemaError(f"Models: {name} must be True or False, not {brief(given)}")
            object.__setattr__(self, name, value)

    def price_of(self, model: str) -> tuple[Fraction, Fraction] | None:
        """Return the entry of `prices` for a model, or None."""
        prefixes = [prefix for prefix in self.prices if model.startswith(prefix)]
        if not prefixes:
            return None
        return self.prices[max(prefixes, key=len)]


def _check_prices(given: object) -> FrozenDict[tuple[Fraction, Fraction]]:
    example = 'as in prices={"llama": (0.1, 0.4)}'
    if not isinstance(given, Mapping):
        raise SchemaError(f"Models: prices must be a dict, {example}, not {brief(given)}")
    prices = {}
    for name, price in given.items():
        if not isinstance(name, str) or not isinstance(price, tuple | list) or len(price) != 2:
            found = f"{brief(name)}: {brief(price)}"
            raise SchemaError(f"Models: give dollars for a million tokens, in and out, {example}, not {found}")
        what = f"Models: the price of {name!r}"
        prices[str(name)] = exact(price[0], what), exact(price[1], what)
    return FrozenDict(prices)


DEFAULT_MODELS = Models()


def assumed_price(host: str, tokens_in: int, tokens_out: int) -> Fraction | None:
    """Return the most that some tokens are assumed to cost; None at a private host, which is taken for free."""
    if is_private_host(host):
        return None
    return Fraction(tokens_in * ASSUMED_RATES[0] + tokens_out * ASSUMED_RATES[1], MILLION)


def is_private_host(host: str) -> bool:
    """Whether a host, which may have a port, is this machine or in a private network. No name is looked up."""
    try:
        name = urlsplit(f"//{host}").hostname or ""
    except ValueError:  # a worker can report anything
        return False
    try:
        return not ip_address(name).is_global
    except ValueError:
        return "." not in name or name.endswith(_PRIVATE_DOMAINS)


def advise_price(model: str) -> str:
    """Return the line that sets the price of a model."""
    return f"hx.Lab(models=hx.Models(prices={{{model!r}: (0.1, 0.4)}}))"


def explain_uncounted(endpoint: str) -> str:
    text = f"Requests to {endpoint} are not counted: the budget does not limit them, and a restart pays them again"
    return f"{text}. To have their results replayed, send them from a function with @hx.tool(read_only=True)"


@record
class ModelRoute:
    """An address and a model that a run has used, so that its experiments may use them too. It holds no secret.

    Attributes:
        address: The URL without login and query.
        key_place: The header that had the key, or "?NAME" for a parameter of the query; empty if there was no key.
        key_variable: The environment variable that had the key; empty if none had it.
        key_digest: A short digest, by which a key that stands in the code is known again.
        address_variables: The environment variables that had the beginning of the address, with their values.
        options: Short digests of the other headers, parameters and fields that were sent, each with its value.
        api_version: The parameter "api-version", without which Azure answers no request.
    """

    address: str
    model: str
    key_place: str = ""
    key_variable: str = ""
    key_digest: str = ""
    address_variables: FrozenDict[str] = FrozenDict()
    options: tuple[str, ...] = ()
    api_version: str = ""

    @property
    def name(self) -> str:
        return f"{self.model} at {self.address}"

    def merge(self, later: ModelRoute) -> ModelRoute:
        """Return the later use of the same route, with the options of both."""
        options = tuple(dict.fromkeys((*self.options, *later.options)))
        return replace(later, options=options[:MAX_ROUTE_OPTIONS])


@record
class AgentLimits:
    """What all calls of an `LLMAgent` may take in one run. None means no limit."""

    tokens: int | None = None
    cost: Fraction | None = None


Leeway = Literal["", "less", "more"]


@record
class CallIntent:
    """A call that is about to be sent.

    Attributes:
        id: Unique in the run.
        amount: The most that it is expected to cost; None if the price is unknown.
        digest: Identifies the item, the request and its count in the attempt; empty if it is never replayed.
        item: In a map, the position or key of its item.
        item_failures: How often that item has failed in this attempt.
        is_fresh: Whether it must be sent, because the recorded answer cannot be read.
        agent: The `LLMAgent` that makes it, and reports it as an `AgentCalled`.
        seconds: How long that agent waits for the answer at most.
        tokens: The most that it is expected to take of that agent's `limits`.
        most_tokens: Those behind `amount`, in and out.
        least: If it sets no token limit, about what its prompt costs.
        place: The pass that makes it; None outside of one. `step` is its key there.
        old_step: Its key under releases 0.6 and 0.7, which knew the item of a dict by its value.
        payer: The `LLMAgent` for whose `limits` and totals it counts, if it is a step of that agent's node.
        leeway: Whether that agent would rather ask for "less" room for the answer than wait for money, or for "more"
            if one of its answers in this run has been cut off.
        turn: Identifies the conversation so far of that agent's task, whatever its model, instructions and tools.
    """

    id: str
    model: str
    host: str = ""
    amount: Fraction | None = None
    digest: str = ""
    item: Any = None
    item_failures: int = 0
    is_fresh: bool = False
    agent: str = ""
    seconds: float = 0.0
    tokens: int = 0
    limits: AgentLimits = AgentLimits()
    most_tokens: tuple[int, int] = (0, 0)
    least: Fraction | None = None
    place: StepPlace | None = None
    step: str = ""
    old_step: str = ""
    payer: str = field(default="", kw_only=True)
    leeway: Leeway = field(default="", kw_only=True)
    turn: str = field(default="", kw_only=True)


@record
class CallText:
    """Where the request and the response of a call are stored: at a position in a JSON list."""

    batch: ValueRef
    position: int = 0


@record
class CallReceipt:
    """The figures of a call that has ended.

    Attributes:
        operation: "chat", "text_completion", "generate_content" or "embeddings", as OpenTelemetry names them.
        provider: Whose format it has.
        served_model: The model that the response names, if that is another.
        input_tokens: As the server has counted them; None if it has not. So is `output_tokens`.
        price: What its answer has cost when it was sent, also if it is `replayed`; None if the price is unknown.
        is_estimate: Whether `price` is an upper bound, as for a lost answer, or at assumed rates.
        error: Why it has no answer, in words of ours. The server's message is part of the text.
        is_cut: Whether the answer has hit its token limit.
        is_replayable: Whether the text has the whole response.
        is_private: Whether its node has `preview=False`.
        is_transient: Whether the provider has failed, which says nothing about the request.
        rates: Dollars for a million tokens, in and out, if the response has shown others than those of `model`.
        cached_tokens: Those of `input_tokens` that were read from the provider's cache.
        reasoning_tokens: Those of `output_tokens` that the model has thought with.
        tools: The names of the tools that the answer asks for.
        sub_agents: Those tools whose results in its request are answers of other agents.
        is_uncounted: Whether it has passed the tap. Then it has no intent and no figures, and `model` is its endpoint.
        response: Identifies a response that the provider keeps, if its usage is still to come.
        is_bill: Whether it is no call, but has the figures of an earlier one with the same `response`.
        late_text: Has the answer that has come with that bill. A replay gets the first response, as its caller did.
        speaker: The name of the agent of the user's code that has made it. It is only shown.
        rehearsed_price: What it would have cost, if an `LLMAgent` has taken its answer from a recording.
    """

    id: str
    model: str
    host: str = ""
    operation: str = "chat"
    provider: str = "openai"
    served_model: str = ""
    input_tokens: int | None = None
    output_tokens: int | None = None
    price: Fraction | None = None
    is_estimate: bool = False
    seconds: float = 0.0
    replayed: bool = False
    error: str = ""
    is_cut: bool = False
    text: CallText | None = None
    is_replayable: bool = False
    is_private: bool = False
    is_transient: bool = False
    rates: tuple[Fraction, Fraction] | None = None
    cached_tokens: int = 0
    reasoning_tokens: int = 0
    tools: tuple[str, ...] = ()
    is_uncounted: bool = False
    response: str = ""
    is_bill: bool = False
    late_text: CallText | None = None
    speaker: str = ""
    sub_agents: tuple[str, ...] = ()
    rehearsed_price: Fraction | None = field(default=None, kw_only=True)

    def __post_init__(self) -> None:
        if self.price is not None and self.price < 0:
            raise SchemaError("the price of a call must be 0 or more")

    @property
    def cost(self) -> Fraction | None:
        """What it has cost this time."""
        return FREE if self.replayed else self.price

    @property
    def has_estimated_cost(self) -> bool:
        """Whether `cost` is an upper bound."""
        return self.is_estimate and not self.replayed

    def with_bill(self, bill: CallReceipt, models: Models) -> CallReceipt:
        """Return it with the figures that have come later."""
        price, rates = bill.price, bill.rates
        # Only this receipt has the name that was asked for, which may be an alias with a price of its own.
        if (own := models.price_of(self.model)) is not None:
            price = ((bill.input_tokens or 0) * own[0] + (bill.output_tokens or 0) * own[1]) / MILLION
            rates = None
        return replace(
            self,
            served_model=bill.model if bill.model != self.model else "",
            input_tokens=bill.input_tokens,
            output_tokens=bill.output_tokens,
            cached_tokens=bill.cached_tokens,
            reasoning_tokens=bill.reasoning_tokens,
            price=self.price if price is None else price,
            is_estimate=self.is_estimate and price is None,
            rates=rates or self.rates,
            is_cut=bill.is_cut,
            is_private=self.is_private or bill.is_private,
            response="",
            late_text=bill.text,
        )


@record
class MapReport:
    """The part of a report that is about a map's items. It is the safe point of that `number`."""

    number: int
    items: ItemReport
    shard: ShardReport | None = None


@record
class CallReport:
    """What an attempt has to say about its calls and its items.

    Attributes:
        unsent: The ids of announced calls that were given up before they were sent.
        routes: Those that the attempt has not reported yet.
        steps: Its tool calls and questions.
        pace: Its calls that wait because of a provider's rate limit.
        of_earlier: A request of `ctx.earlier`. Such a report has nothing else.
        repeats: The passes with an intent in this report that may only be repeating steps.
    """

    intents: tuple[CallIntent, ...] = ()
    receipts: tuple[CallReceipt, ...] = ()
    unsent: tuple[str, ...] = ()
    routes: tuple[ModelRoute, ...] = ()
    steps: StepReport = NO_STEPS
    of_map: MapReport | None = None
    pace: SlotRequest | None = None
    of_cases: WalkerReport | None = None
    of_earlier: EarlierRequest | None = None
    repeats: tuple[Repeats, ...] = ()


GrantKind = Literal["send", "replay", "wait", "refuse", "fail", "limit", "grow"]


class CallGrant(NamedTuple):
    """The answer to an intent. One that has to "wait" for other calls to give money back is announced again.

    After "refuse" its caller waits for money. After "fail" its item fails, because it would cost too much. After
    "limit" its payer may ask for less, and after "grow" it asks for more room.

    Attributes:
        recorded: The receipt of the answer to replay.
        why: The reason of a refusal.
        arrival: The place of that answer among other results.
        step: If an earlier version of its agent has got that answer, the key of that step.
        settled_calls: With `step`, the tool calls that the answer has asked for, and whose outcomes stand.
    """

    kind: GrantKind
    recorded: CallReceipt | None = None
    why: str = ""
    arrival: Arrival | None = None
    step: str = ""
    settled_calls: tuple[StepIntent, ...] = ()


class Grants(NamedTuple):
    """The reply to a report: a grant for each of its intents, in their order.

    `items` is how many of a map may start. With 0 it has to stop. `repeats` has the new count for each of the
    report's, or None if that pass has taken another step."""

    calls: tuple[CallGrant, ...] = ()
    steps: tuple[StepGrant, ...] = ()
    items: int | ItemLease | CaseLeases = 1
    pace: PaceReply | None = None
    earlier: tuple[EarlierRecord, ...] = ()
    repeats: tuple[int | None, ...] = ()


@record
class CallSource:
    """Who makes a call.

    Attributes:
        node: Empty for an agent's vote or proposal.
        start: Which start of the node it belongs to. Dask may start one attempt several times.
        experiment: In a study, the one that pays for it. `fit` names a fresh run of that experiment.
        is_walker: Whether `fence` is that of a queue's walker. `item` is then the key of a case.
        payer: As in `CallIntent`.
    """

    node: str = ""
    fence: int = 0
    start: int = 0
    worker: str = ""
    item: Any = None
    agent: str = ""
    experiment: str = ""
    fit: str = ""
    is_walker: bool = False
    payer: str = field(default="", kw_only=True)

    @property
    def kind(self) -> AttemptKind:
        """The kind of its attempt. An agent's call counts as a node's."""
        return AttemptKind.of(WALKER if self.is_walker else self.node, self.fence)

    @property
    def account(self) -> str:
        """The name under which it is charged. Agents share the empty one."""
        if self.experiment:
            return f"{self.experiment}/{self.fit}"
        return "" if self.agent else self.node


@record
class CallReservation:
    """Money that is set aside for a call under way.

    Attributes:
        due: When nobody waits for it any more, in unix seconds.
        key: Under which its answer is recorded; empty if it is not.
        code: Identifies the code of its node. With `failures`, it tells whether an answer has led to a failure.
        failures: How often the node and the item have failed before.
        replays: The id of the call whose answer it gets.
        tokens: Those that are set aside of an agent's limit.
        place: As in its intent, and so is `step`.
        is_queued: Whether it waits for a slot of the pace, so that the provider cannot bill it.
        slot_request: The number of the `SlotRequest` that has last changed that.
        turn: For a request of an `LLMAgent`'s task, its key in `ScopeRecord.turns`.
    """

    id: str
    source: CallSource
    model: str
    host: str = ""
    amount: Fraction | None = None
    due: float = 0.0
    key: str = ""
    code: str = ""
    failures: tuple[int, int] = (0, 0)
    replays: str = ""
    tokens: int = 0
    place: StepPlace | None = None
    step: str = ""
    is_queued: bool = False
    slot_request: int = 0
    turn: str = field(default="", kw_only=True)


check_nested(AgentLimits, CallIntent, CallReceipt, CallReport, CallText, MapReport, ModelRoute)


class CallTotals(NamedTuple):
    """The sums over some calls.

    Attributes:
        unpriced: How many have an unknown price, and so are not in `cost`.
        estimated: How many are in it with an upper bound.
        uncounted: How many of the unpriced ones the lab could not read at all.
    """

    calls: int = 0
    cost: Fraction = FREE
    unpriced: int = 0
    estimated: int = 0
    replayed: int = 0
    failed: int = 0
    uncounted: int = 0

    def plus(self, receipt: CallReceipt, times: int = 1) -> CallTotals:
        """Return the sums with a call. With `times=-1` it is taken out."""
        cost = receipt.cost or FREE
        return CallTotals(
            self.calls + times,
            self.cost + (cost if times == 1 else times * cost),
            self.unpriced + times * (receipt.cost is None),
            self.estimated + times * receipt.has_estimated_cost,
            self.replayed + times * receipt.replayed,
            self.failed + times * bool(receipt.error),
            self.uncounted + times * receipt.is_uncounted,
        )

    def plus_first_cost(self, receipt: CallReceipt) -> CallTotals:
        """Like `plus`, but a replayed call counts with what it cost when it was sent. No bill uses it."""
        totals = self.plus(replace(receipt, replayed=False))
        return totals._replace(replayed=self.replayed + receipt.replayed)

    @property
    def money(self) -> str:
        """The cost in words: "$0.41", "at most $0.41", "$0.41 + unknown", "price unknown" or "not counted"."""
        if self.unpriced and not self.cost:
            return "not counted" if self.uncounted == self.unpriced else "price unknown"
        known = spell_cost(self.cost, is_estimate=self.estimated > 0)
        if self.uncounted:
            return f"{known} + {self.unpriced:,} not counted"
        return f"{known} + unknown" if self.unpriced else known

    def __str__(self) -> str:
        return f"{count_line(self)} · {self.money}"


NO_CALLS = CallTotals()


def count_line(totals: CallTotals) -> str:
    """Return "7 calls", "7 calls (+1 replayed)" or "8 replayed calls"."""
    sent = totals.calls - totals.replayed
    if not totals.replayed:
        return counted(sent, "call")
    if not sent:
        return counted(totals.replayed, "replayed call")
    return f"{counted(sent, 'call')} (+{totals.replayed:,} replayed)"


class CallSettings(NamedTuple):
    """What an attempt is told about calls.

    Attributes:
        has_budget: Whether a limit of money applies, so that no call may be sent without a grant.
        routes: In a study, those that the broker forwards to.
    """

    models: Models = DEFAULT_MODELS
    has_budget: bool = False
    routes: tuple[ModelRoute, ...] = ()
