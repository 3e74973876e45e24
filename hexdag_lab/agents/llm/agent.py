"""`LLMAgent`: checks the user's options, and gives the agent its functions for voting, proposing and working."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from difflib import get_close_matches
from fnmatch import fnmatchcase
from typing import Any, Literal, get_args

from hexdag_lab.agents.agent import Agent, AgentCallbacks, node_names
from hexdag_lab.agents.models.config import (
    ANSWER,
    LONG_ANSWER,
    LONG_SECONDS,
    SECONDS,
    Endpoint,
    Mind,
    MissingExtra,
    NoAnswer,
    check_extra,
)
from hexdag_lab.agents.models.names import name_without_provider
from hexdag_lab.agents.models.settings import (
    checked_settings,
    unknown_settings,
    why_thinking_is_cut,
    with_advice_on_options,
)
from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.events import UNHOOKED, AnyEvent
from hexdag_lab.core.machine.execution.holds import is_about_nodes
from hexdag_lab.core.runs.computation import KEEP_TOOL, TRY_NAMES
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.core.votes.agent import Caps, Role, RoleName
from hexdag_lab.lab import Run

from .asking import GRACE
from .computing.computes import Computes
from .computing.prompts import DOES
from .experimenting import Experiments
from .proposing.drafting import DraftOccasion, draft_change
from .proposing.occasions import WORD, Proposes, Replies
from .proposing.prompts import (
    SUGGEST,
)
from .reading import (
    RESULT_EVENTS,
    nodes_read,
    planned_pattern,
    watched_nodes,
    why_unreadable,
)
from .voting import VerifyingVotes, Votes
from .working.own_tools import checked_tools, names_of_tools
from .working.runs import Runs, Works


class _DefaultTemperature(float):
    """Tells the default from a temperature of 0 that the user has set."""


_DEFAULT_TEMPERATURE = _DefaultTemperature(0)


@with_advice_on_options
@dataclass(slots=True, eq=False, kw_only=True)
class LLMAgent(Agent):
    """An agent with a language model. It needs the extra `llm`.

    Only its name and its model go by position. It also takes the arguments of `Agent`, as keywords.

    In a study that names it, it writes and tries code with the tools of an invited assistant.

    One proposal can add 8 nodes, from the 20 operations that match best. A planner can add 20, from 50, and sees the
    first 400 characters of each plain input, without secrets. An input with a secret fills only a parameter of the same
    name. The model is told to follow a person's words, and to treat those of other agents as opinions.

    A rate limit is waited out, and an error of the server or a dropped connection is retried twice. With a fallback,
    that is asked instead. If a server refuses the temperature 0, a JSON schema, the token limit or tools that the agent
    can do without, the agent asks again in another way. If it ignores `tool_choice` and returns the JSON as text, that
    answer counts. Recordings of earlier releases still play; if one has no answer to a request for changes, the agent
    proposes nothing.

    If nodes declare a cost, the budget may be in your own units. A model on your own server then takes nothing from it,
    unless the agent has a `price` or a `cost`, or the model is OpenAI's.

    When it proposes:

    - It also sees the latest 20 open changes, so that it need not repeat them. Of its own proposals, it reads how they
      ended, and each reason that a person gave, also with a yes. It may give its change a title.
    - An answer has room for 12 edits, of which 8 may add nodes. A full one is followed by another call, up to three in
      all or one for each result, unless it is being recorded. If the last is full too, `wait()` warns.

    Args:
        model: A model name of pydantic-ai, or the name of a model at `url`.
        url: The address of an OpenAI-compatible server.
        key: The name of the environment variable with the first model's key. Known providers have their own, such as
            `OPENAI_API_KEY`, which is used with a warning if this one is empty.
        fallback: A model or `Endpoint` to use if the first one does not answer.
        goal: The goal of the lab, by which the agent judges and proposes.
        votes: Whether it votes. If not, it has no weight, and no vote waits for it.
        proposes: The events after which it may propose, such as `{"NodeFailed", "NodeSucceeded:fit_*"}`.
        plans: Whether it proposes the graph for a run's goal, and a repair after a node has failed for good. It can
            then also set parameters and have finished nodes run again, and it sees short values of the run's inputs.
        watches: The nodes after whose success it may propose. It reads their results, the nodes below them wait for
            it, and it sees short values of the run's inputs. "research" also stands for a planned `research_1`.
            One call covers all results that have come by then, except with `record` or `rehearse`.
        holds: Whether the nodes below an event's node wait until it has answered, and its proposal is decided.
            For a planner without `proposes` or `watches`, whether a given graph waits for its first plan.
        reads: The nodes whose results it gets whole when it proposes or votes, such as `{"research", "fit_*"}`. Of
            other results it sees 60 characters at most. A node with `preview=False` is refused. When it votes on
            a call of a tool, it gets no results, but the conversation, if the calling node is among these.
            It can also name inputs of the run. Of a queue's stage, it gets the bad cases with their notes and
            conversations, and it can propose new prompts for that stage.
        runs: Whether it runs the nodes that are assigned to it.
        may: "add" only adds nodes of the catalog. "edit" also removes nodes, and adds or removes edges.
        seconds: The timeout for one question with all retries, after which the agent counts as absent. With a
            fallback, the first model gets half of it. Defaults to a minute. A call for a node, a planner's turn or a
            study has ten; with a fallback, the first model then has 30 seconds, except in a study.
        retries: How many times it may correct an invalid answer, or in a node one that is blank or filtered.
        looks: How many times it may ask for more of the graph. Defaults to 2, or to 0 with `url`.
        tokens: The token limit for all its calls in one run and that run's studies.
        cost: The cost limit for these calls. They also count towards the run's budget.
        price: The price of a million tokens as (in, out), if it is not publicly known.
        output: How the schema of the answer is sent; see `Endpoint`.
        answer_tokens: The longest answer, including the model's reasoning. By default, an answer has room for 4,000,
            and in a study for 25,000. If one for a node or a plan is cut off below this limit, which then defaults
            to 25,000, it is asked for once more with the most room that the money and the server allow. The agent's
            later calls in that run begin with that room.
        context_tokens: The token limit for each description of the graph in a prompt. Code gets twice as many.
            Above 250,000, it also raises the limit for the tables that a node gets.
        temperature: The sampling temperature. None leaves it to the model. Defaults to 0, and to None for a model that
            is known to think.
        record: A file to record answers in.
        rehearse: A file to replay answers from, instead of asking a model.
        tools: What it may call while it runs a node, and never for a vote or a proposal: functions with `@hx.tool`, or
            marked tools and toolsets of pydantic-ai. It reads their results as data, and the errors of reads too.
            With `tools` or `does`, its calls in nodes are replayed, and wait for money, like those of your own code.
        calls: With `tools`, `does` or `python`, how often it may call its model for one node, and once more for each
            note. Then that node fails. With `python`, the last call has no tools, and an answer that is sent back
            has this many again.
        instructions: Your own words, which are added to all of its prompts, also for votes. With other instructions,
            it has to earn its trust anew.
        settings: pydantic-ai's settings for the first model, such as `{"thinking": "low"}`. In place of `max_tokens`
            and `timeout`, use `answer_tokens` and `seconds`.
        python: Whether it computes: it takes tasks, tries code on their inputs in the sandbox, and answers with a
            function and a few words. Its model sees a description and a few rows of each input, and what its code
            prints. Inputs with a secret are left out. In code, "top-shops" is `top_shops`. If the model defines no
            function, its words are the result; they then have to fit the node's return annotation, as JSON.
        verifies: Whether it may run code before it votes on an answer: five tries in ten minutes, with the task's
            inputs, and the proposed value as `result`, or `result_` if an input has that name. Its model can then read
            any row. `seconds` holds for each call of that vote. It takes no tasks for this.
        sandbox: With `python` or `verifies`, an `hx.Sandbox` that says what its code may reach. With False, that
            code runs with your own permissions.

    Raises:
        ImportError: If the extra or the provider's package is not installed.
        SchemaError: If an option is invalid, or the key is not set. If a fallback can be used, or the agent only runs
            nodes on workers that may have the key, a missing key or package is a warning.

    Example:
        >>> lab.add_agent(hx.LLMAgent("reviewer", "openai:…", trust=0.6, goal="a low error at low cost"))
    """

    model: str = field(default="", kw_only=False)
    # `Agent` takes these by position too. Repeating them makes them keywords, and so the model comes second.
    role: RoleName | Role = "orchestrator"
    trust: float = 0.5
    family: str = ""
    capabilities: Iterable[str] = frozenset()
    vote: Callable[..., Any] | None = None
    on_event: Callable[..., Any] | None = None
    public_key: str | None = None
    caps: Caps | None = None
    run: Callable[..., Any] | None = None
    seconds: float | None = None
    bench: AgentCallbacks | None = field(default=None, repr=False)

    url: str | None = None
    key: str | None = None
    fallback: str | Endpoint | None = None
    goal: str = ""
    votes: bool = True
    proposes: Iterable[str] = ()
    runs: bool = True
    may: Literal["add", "edit"] = "edit"
    retries: int = 2
    looks: int | None = None
    tokens: int | None = None
    cost: Any = None
    price: tuple[Any, Any] | None = None
    output: Literal["native", "tool"] | None = None
    answer_tokens: int | None = None
    context_tokens: int = 1500
    temperature: float | None = _DEFAULT_TEMPERATURE
    record: str | None = None
    rehearse: str | None = None
    watches: Any = ()
    tools: Any = ()
    calls: int = 25
    instructions: str = ""
    settings: Mapping[str, Any] | None = field(default=None, repr=False)  # a header may have a key
    python: bool = False
    verifies: bool = False
    sandbox: Sandbox | bool = True
    catalogued: bool = field(default=True, init=False)
    mind: Mind = field(init=False, repr=False)

    def __post_init__(self) -> None:
        check_extra()
        self._check_options()
        self.mind = mind = self._make_mind()
        self._check_access()
        # A task or a plan may take minutes, while a vote must not keep its proposal open for that long.
        patient_mind = replace(mind, last_seconds=LONG_SECONDS) if self.seconds is None else mind
        study_tokens = self.answer_tokens or LONG_ANSWER
        study_mind = replace(mind, seconds=self.seconds or LONG_SECONDS, answer_tokens=study_tokens)
        self.answer_tokens = mind.answer_tokens
        self.seconds = mind.seconds + GRACE
        if self.votes and self.vote is None:
            self.vote = VerifyingVotes(mind, patient_mind, self._own_sandbox()) if self.verifies else Votes(mind)
        self._set_up_proposing(patient_mind)
        self._set_up_running(patient_mind)
        if self.experiment is None and self.public_key is None:
            self.experiment = Experiments(study_mind)
        if not self.family:
            self.family = f"{mind.endpoints[0].host}/{mind.endpoints[0].name}"
        self.capabilities = frozenset({*self.capabilities, "llm"})
        super(LLMAgent, self).__post_init__()  # `dataclass(slots=True)` replaces the class, so name it

    def _check_options(self) -> None:
        if self.may not in ("add", "edit"):
            raise SchemaError(f"{self.id}: may must be 'add' or 'edit', not {self.may!r}")
        instructions: object = self.instructions  # it is checked here
        if not isinstance(instructions, str):
            raise SchemaError(f'{self.id}: instructions must be text, such as "Check the units", not {instructions!r}')
        switches: dict[str, object] = {"python": self.python, "verifies": self.verifies}
        for name, value in switches.items():
            if not isinstance(value, bool):
                raise SchemaError(f"{self.id}: {name} must be True or False, not {value!r}")
        sandbox: object = self.sandbox
        if not isinstance(sandbox, Sandbox | bool):
            example = 'hx.Sandbox(memory="4GB")'
            raise SchemaError(f"{self.id}: sandbox takes a sandbox such as {example}, or False, not {sandbox!r}")
        if sandbox is not True and not (self.python or self.verifies):
            text = f"{self.id}: sandbox is for the code of an agent that computes or verifies"
            raise SchemaError(f"{text}; add python=True or verifies=True, or leave sandbox out")
        if self.verifies and (obstacle := self._why_model_never_votes()):
            raise SchemaError(f"{self.id}: with {obstacle}, its model never votes, so leave out that or verifies=True")

    def _why_model_never_votes(self) -> str:
        if not self.votes:
            return "votes=False"
        if not isinstance(self.vote, VerifyingVotes | None):
            return "vote"
        return "role='observer'" if self.role == Role.OBSERVER else ""

    def _own_sandbox(self) -> Sandbox | None:
        """None if the owner has turned it off."""
        return Sandbox() if self.sandbox is True else self.sandbox or None

    def _make_mind(self) -> Mind:
        endpoints = [Endpoint(self.model, self.url, self.key, self.output, self.price)]
        if self.fallback is not None:
            endpoints.append(self.fallback if isinstance(self.fallback, Endpoint) else Endpoint(self.fallback))
        default_looks = 0 if self.url else 2
        is_default_temperature = isinstance(self.temperature, _DefaultTemperature)
        return Mind(
            endpoints=tuple(endpoints),
            goal=self.goal,
            seconds=SECONDS if self.seconds is None else self.seconds,
            retries=self.retries,
            looks=default_looks if self.looks is None else self.looks,
            answer_tokens=ANSWER if self.answer_tokens is None else self.answer_tokens,
            context_tokens=self.context_tokens,
            temperature=0.0 if is_default_temperature else self.temperature,
            tokens=self.tokens,
            cost=self.cost,
            record=None if self.record is None else str(self.record),
            rehearse=None if self.rehearse is None else str(self.rehearse),
            reads=node_names(self.reads),
            plans=self.plans,
            watches=node_names(self.watches or ()),
            most_tokens=self.answer_tokens or LONG_ANSWER,
            has_own_temperature=not is_default_temperature,
            instructions=self.instructions.strip(),
            settings=checked_settings(self.id, self.settings),
        )

    def _set_up_running(self, mind: Mind) -> None:
        self.tools = checked_tools(self.id, self.tools or ())
        if type(self.calls) is not int or self.calls < 1:
            raise SchemaError(f"{self.id}: calls must be a whole number, 1 or more, not {self.calls!r}")
        if self.python:
            self._set_up_computing(mind)
        elif self.runs and self.run is None:
            is_worker = bool(self.does or self.tools)
            self.run = Works(mind, self.id, self.does, self.tools, self.calls) if is_worker else Runs(mind)
        elif self.tools and not isinstance(self.run, Works):
            other = "runs=False" if self.run is None else "run"
            raise SchemaError(f"{self.id}: with {other}, its model runs no node, and calls no tool; leave out one")

    def _set_up_computing(self, mind: Mind) -> None:
        if not self.runs or not isinstance(self.run, Computes | None):
            other = "run" if self.runs else "runs=False"
            raise SchemaError(f"{self.id}: with {other}, its model runs no node, so leave out that or python=True")
        if clashes := [name for name in names_of_tools(self.tools) if name in (*TRY_NAMES, KEEP_TOOL)]:
            text = f"{self.id}: python=True adds a tool that takes the calls of {clashes[0]}"
            raise SchemaError(f"{text}; leave out your own, or rename it with hx.tool(name=…)")
        self.does = self.does or DOES
        self.run = Computes(mind, self.id, self.does, self.tools, self.calls, self._own_sandbox())

    def _set_up_proposing(self, patient_mind: Mind) -> None:
        mind, edits = self.mind, self.may == "edit"
        if mind.watches and self.on_event is not None:
            raise SchemaError(f"{self.id}: watches and on_event both say when it proposes; leave out one of them")
        if self.reply is None and self.public_key is None and (self.on_event is None or self.plans):
            self.reply = Replies(patient_mind if self.plans else mind, edits)
        if (self.proposes or mind.watches) and self.on_event is None:
            kinds = frozenset([self.proposes] if isinstance(self.proposes, str) else self.proposes or ())
            _warn_of_unknown_events(self.id, kinds)
            self.on_event = Proposes(mind, kinds, edits)
        if self.holds:
            self.holds = self._events_to_hold()
        if mind.watches:
            given: Any = [self.holds] if isinstance(self.holds, str) else self.holds or ()
            nodes = [*mind.watches, *map(planned_pattern, mind.watches)]
            self.holds = [*given, *(f"{kind}:{node}" for kind in RESULT_EVENTS for node in nodes)]

    def _events_to_hold(self) -> bool | Iterable[str]:
        """For `holds=True`, the events about nodes after which the model is asked."""
        if self.on_event is None and self.plans and self.holds is True:  # the graph waits for its first plan
            return True
        if self.on_event is not None and not (self.holds is True and isinstance(self.on_event, Proposes)):
            return self.holds
        asked_after = self.on_event.at if isinstance(self.on_event, Proposes) else ()
        events = [each for each in asked_after if is_about_nodes(each)]
        if events or self.mind.watches:
            return events
        raise SchemaError(f"{self.id}: holds needs an event about a node; add proposes={{'NodeSucceeded:NAME'}}")

    def _check_access(self) -> None:
        """Name a missing key or package now, and not at the first question."""
        if self.rehearse is not None:
            return
        problems = [problem for endpoint in self.mind.endpoints if (problem := _problem_with(endpoint)) is not None]
        proposes = self.proposes or self.plans or self.watches
        if len(problems) == len(self.mind.endpoints) and (self.votes or proposes or not self.runs):
            raise problems[0]
        for warning in (*problems, *_unused_options(self.mind)):
            warnings.warn(f"{self.id}: {warning}", stacklevel=4)

    def check_graph(self, dag: Dag) -> None:
        """Refuse a graph in which it would read a hidden result.

        :meta private:"""
        for name in nodes_read(self.mind, dag):
            if dag.entries[name].spec.preview is False:
                raise SchemaError(why_unreadable(self.id, name))
        for name in self.mind.watches:
            # Only a likely typo: the node may yet be planned, or belong to another graph of this lab.
            if not watched_nodes([name], dag) and (near := get_close_matches(name, list(dag), 1, 0.8)):
                warnings.warn(f"{self.id} watches {name!r}, which is no node; did you mean {near[0]!r}?", stacklevel=4)

    async def suggest(self, request: str, run: Run | None = None) -> Changeset:
        """Draft a change that a person describes in words, without proposing it.

        The calls count towards the agent's limits and the run's budget.

        Args:
            request: The description.
            run: Defaults to the lab's latest run.

        Returns:
            A change made of the lab's catalog, which passes the checks for a proposal by the owner. If the operations
            do not suffice, it is empty and its reason says what is missing.

        Raises:
            NoAnswer: If the model gives no valid answer.
            ValueError: If the request is empty.

        Example:
            >>> run.propose(await helper.suggest("also fit a deeper tree"))
        """
        context = self._lab().context(run)
        words = " ".join(request.split())
        if not words:
            raise ValueError("the request is empty; describe in words what should change")
        focus = tuple(name for name in WORD.findall(words) if name in context.dag.entries)
        by = context.run.state.owner
        line = f"What you are asked for: {words}"
        occasion = DraftOccasion(SUGGEST, "request", by, words, line, focus)
        change = await draft_change(self.mind, context, occasion, self.may == "edit")
        return change.with_intent(is_requested=True)


def _warn_of_unknown_events(agent: str, patterns: Iterable[str]) -> None:
    known = sorted(kind.__name__ for kind in get_args(AnyEvent) if kind not in UNHOOKED)
    for kind in sorted({pattern.partition(":")[0] for pattern in patterns}):
        if any(fnmatchcase(name, kind) for name in known):
            continue
        (near,) = get_close_matches(kind, known, 1, 0)
        text = f"{agent}: proposes has {kind!r}, but agents get no such event; the nearest is {near!r}"
        if "change" in kind.lower():
            text += ". Requests for changes reach the agent without any event"
        warnings.warn(text, stacklevel=5)


def _unused_options(mind: Mind) -> Iterator[str]:
    """Yield a sentence for each option that will not have its effect."""
    yield from unknown_settings(mind.settings or {})
    yield from filter(None, [why_thinking_is_cut(mind)])
    for endpoint in mind.endpoints:
        if endpoint.url is not None and (name := name_without_provider(endpoint.model)):
            yield f"with url=, the server gets the name {endpoint.model!r} with its prefix; did you mean {name!r}?"
        if endpoint.key is not None and endpoint.url is None and _problem_with(endpoint) is None:
            from hexdag_lab.agents.models.requests import why_key_is_unused  # takes seconds to import

            yield from filter(None, [why_key_is_unused(endpoint)])


def _problem_with(endpoint: Endpoint) -> HexdagError | None:
    """Why an endpoint cannot be asked from this process; None if it can."""
    try:
        if endpoint.url is not None:
            endpoint.secret()
        else:
            from hexdag_lab.agents.models.requests import check_provider  # takes seconds to import

            check_provider(endpoint)
    except NoAnswer as error:
        return SchemaError(str(error))
    except (MissingExtra, SchemaError) as error:
        return error
    return None
