"""`TracedSpans`: a run as OpenTelemetry spans: the run, each attempt of each node, each call of a model or a
tool, each proposal, each vote.

It is an observer: it reads events and decides nothing. Times are those of the events, so a run can be traced while it
goes on or long after. It makes spans with the tracer provider that it is given, or the process's own; where they go is
that one's business, and no exporter comes along.

OpenTelemetry sends spans in batches and drops those that find 2,048 others waiting. A long run has more, and they are
made at once, so `Spans` has the provider send what it has after every 500.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.events import AnyEvent
from hexdag_lab.core.machine.hiding import NOT_SHOWN, nodes_of
from hexdag_lab.core.machine.model_calls.evolve_calls import receipt_of, source_of
from hexdag_lab.core.proposals.proposal import TERMINAL, ProposalState
from hexdag_lab.core.runs.model_calls import CallReceipt, CallSource
from hexdag_lab.core.runs.run import RunStatus
from hexdag_lab.core.runs.steps import StepOutcome

Events = Callable[[int], Iterable[AnyEvent]]
NAME = "hexdag_lab"
#: OpenTelemetry's names of those that speak another's format, by the end of their host.
_PROVIDERS = {
    ".openai.azure.com": "azure.ai.openai",
    ".cognitiveservices.azure.com": "azure.ai.openai",
    ".ai.azure.com": "azure.ai.inference",
    "aiplatform.googleapis.com": "gcp.vertex_ai",
    ".generativelanguage.googleapis.com": "gcp.gemini",
    ".deepseek.com": "deepseek",
    ".groq.com": "groq",
    ".mistral.ai": "mistral_ai",
    ".perplexity.ai": "perplexity",
    ".x.ai": "x_ai",
}
FLUSH_AFTER = 500  #: spans
SLOW_FLUSH = 5.0  #: seconds; a collector that takes longer is not waited for again

#: the events after which a proposal is decided, and its state then
_DECIDED: Mapping[type, ProposalState] = {
    ev.ProposalApplied: ProposalState.APPLIED,
    ev.ProposalRejected: ProposalState.REJECTED,
    ev.ProposalExpired: ProposalState.EXPIRED,
    ev.ProposalWithdrawn: ProposalState.WITHDRAWN,
    ev.ProposalConflicted: ProposalState.CONFLICTED,
    ev.ProposalSuperseded: ProposalState.SUPERSEDED,
}
assert set(_DECIDED.values()) == TERMINAL


class TracedSpans:
    """Call it with each event. `events(after)` gives those that it has missed.

    A collector is another host. So keys are masked, and texts about a node that `is_private` are left out.
    """

    def __init__(self, events: Events, provider: Any, is_private: Callable[[str], bool]) -> None:
        try:
            from opentelemetry import trace
        except ImportError as error:
            raise HexdagError("spans need OpenTelemetry: in a clone, run pip install '.[otel]'") from error
        self._api, self._tracer = trace, trace.get_tracer(NAME, tracer_provider=provider)
        self._flush = getattr(provider or trace.get_tracer_provider(), "force_flush", None)
        self._ended = 0  # spans
        self._events, self._seq = events, 0
        self._lock = threading.Lock()  # later events arrive in the observer's own thread
        self._run_span: Any = None
        self._name = ""
        self._nodes: dict[str, Any] = {}
        self._attempts: dict[str, int] = {}
        self._proposals: dict[str, Any] = {}
        self._is_private = is_private
        self._private_proposals: set[str] = set()
        self._opened: dict[str, float] = {}
        self._tools: dict[str, Any] = {}

    def __call__(self, event: ev.AnyEvent) -> None:
        """Updates the spans for `event`, and first for any events that were missed."""
        with self._lock:
            if event.seq > self._seq + 1:
                self._take_missed()
            self._take(event)

    def catch_up(self) -> None:
        """Take up all that has happened so far."""
        with self._lock:
            self._take_missed()

    def _take_missed(self) -> None:
        for event in self._events(self._seq):
            self._take(event)

    def _take(self, event: ev.AnyEvent) -> None:
        """Starts or ends the spans that the next event calls for. An event out of sequence is ignored."""
        if event.seq != self._seq + 1:
            return
        self._seq = event.seq
        match event:
            case ev.RunStarted():
                about = {"run": event.run, "by": event.by, "nodes": len(event.dag), "schedule": event.schedule}
                if event.dry_run:
                    about["dry_run"] = True
                self._name, self._run_span = event.run, self._begun(f"run {event.run}", event.at, None, about)
            case ev.RunFinished():
                self._finish(event)
            case ev.RunWoken():  # a span that has ended cannot be continued
                self._run_span = self._begun(f"run {self._name} goes on", event.at, None, {"run": self._name})
            case ev.NodeStarted():
                self._node_started(event)
            case ev.ModelCalled():
                self._called(event.call, event.source, event.at, is_lost=event.is_lost)
            case ev.AgentCalled() if event.call.requests:
                self._called(receipt_of(event), source_of(event), event.at)
            case ev.StepReached() | ev.StepEnded() | ev.StepsDropped():
                self._about_tools(event)
            case ev.ProposalMade():
                self._proposal_made(event)
            case ev.BallotCast():
                self._voted(event)
            case ev._Moved() if type(event) in _DECIDED:
                span = self._proposals.pop(event.proposal, None)
                why = NOT_SHOWN if event.proposal in self._private_proposals else event.why
                self._end(span, event.at, state=_DECIDED[type(event)].value, why=why, decided_by=event.by)
            case _:
                self._about_nodes(event)

    # -- nodes

    def _node_started(self, event: ev.NodeStarted) -> None:
        self._node_ended(event.node, event.at, self._shown(event.node, event.why) or "it began again")
        attempt = self._attempts[event.node] = self._attempts.get(event.node, 0) + 1
        about = {"node": event.node, "attempt": attempt, "worker": event.worker, "version": event.version}
        self._nodes[event.node] = self._begun(f"node {event.node}", event.at, self._run_span, about)

    def _about_nodes(self, event: ev.AnyEvent) -> None:
        """Ends the spans of the attempts that `event` ends, or marks a safe point in one."""
        match event:
            case ev.NodeSucceeded():
                kept = {"state": "SUCCEEDED", "bytes": event.result.size, "kept": event.result.where}
                self._end(self._nodes.pop(event.node, None), event.at, **kept)
            case ev.NodeFailed():
                error = f"{event.failure.kind}: {NOT_SHOWN}" if self._is_private(event.node) else str(event.failure)
                self._node_ended(event.node, event.at, error, "FAILED")
            case ev.NodeRetrying():
                self._node_ended(event.node, event.at, self._shown(event.node, event.why), "READY")
            case ev.NodeSuspended():
                self._end(self._nodes.pop(event.node, None), event.at, state="SUSPENDED", waits_for=event.waits_for)
            case ev.NodeMoved():
                self._end(self._nodes.pop(event.node, None), event.at, state="MOVED", to=event.to, why=event.why)
            case ev.NodeCheckpointed() if event.node in self._nodes:
                self._nodes[event.node].add_event("safe point", {"number": event.number}, _nanoseconds(event.at))
            case ev.AttemptsWithdrawn():
                for name in event.nodes:
                    why = self._shown(name, event.why)
                    self._end(self._nodes.pop(name, None), event.at, state="WITHDRAWN", why=why)
            case ev.VersionCommitted():
                for name in (*event.restarted, *event.rerun, *event.changeset.removed):
                    why = NOT_SHOWN if event.proposal in self._private_proposals else self._shown(name, event.reason)
                    self._end(self._nodes.pop(name, None), event.at, state="WITHDRAWN", why=why)
            case ev.RunAttached():
                for name in list(self._nodes):
                    self._node_ended(name, event.at, "its controller is gone")

    def _shown(self, node: str, text: str) -> str:
        return NOT_SHOWN if text and self._is_private(node) else text

    def _item_name(self, node: str, item: object) -> str | None:
        if item is None:
            return None
        return str(item) if isinstance(item, int) else self._shown(node, str(item))  # the key of a dict is data

    def _node_ended(self, name: str, at: float, why: str, state: str = "LOST") -> None:
        """Ends the span of an attempt with the error `why`."""
        span = self._nodes.pop(name, None)
        if span is not None:
            span.set_status(self._api.StatusCode.ERROR, masked_words(why))
            self._end(span, at, state=state, why=why)

    def _called(self, call: CallReceipt, source: CallSource, at: float, *, is_lost: bool = False) -> None:
        """Adds the span of an ended model call: figures and no text, because a collector is another host."""
        parent = self._nodes.get(source.node, self._run_span)
        span = self._tracer.start_span(
            f"{call.operation} {call.model}",
            None if parent is None else self._api.set_span_in_context(parent),
            kind=self._api.SpanKind.CLIENT,
            attributes=_gen_ai_attributes(call, source),
            start_time=_nanoseconds(at - call.seconds),
        )
        if call.error:
            span.set_status(self._api.StatusCode.ERROR, call.error)
        item = self._item_name(source.node, source.item)
        cost = None if call.cost is None else float(call.cost)
        marks = {"replayed": call.replayed, "is_estimate": call.is_estimate, "is_lost": is_lost}
        self._end(span, at, call=call.id, node=source.node, item=item, cost=cost, **marks)

    def _about_tools(self, event: ev.AnyEvent) -> None:
        match event:
            case ev.StepReached() if event.step.kind in ("action", "read_only", "planned"):
                self._tool_reached(event)
            case ev.StepEnded():
                self._tool_ended(event.step, event.at, event.outcome.state, event.outcome)
            case ev.StepsDropped():
                for id_ in event.steps:
                    self._tool_ended(id_, event.at, "dropped")

    def _tool_reached(self, event: ev.StepReached) -> None:
        """A tool's span has no arguments and no result. The wait for a vote is that of its proposal."""
        if event.state == "waiting" or event.step.id in self._tools:
            return
        step = event.step
        item = self._item_name(event.node, step.place.item)
        about = {"node": event.node, "item": item, "kind": step.kind, "replayed": bool(event.replays)}
        parent = self._nodes.get(event.node, self._run_span)
        span = self._begun(f"execute_tool {step.name}", event.at, parent, about | {"proposal": event.request})
        # https://opentelemetry.io/docs/specs/semconv/gen-ai/gen-ai-spans/#execute-tool-span
        span.set_attributes({"gen_ai.operation.name": "execute_tool", "gen_ai.tool.name": step.name})
        if step.speaker:
            span.set_attribute("gen_ai.agent.name", step.speaker)
        self._tools[step.id] = span
        if event.state != "running":
            self._tool_ended(step.id, event.at, event.state, event.outcome)

    def _tool_ended(self, id_: str, at: float, state: str, outcome: StepOutcome | None = None) -> None:
        span = self._tools.pop(id_, None)
        if span is not None and state in ("raised", "unknown"):
            fault = outcome.fault if outcome is not None and state == "raised" else state
            span.set_status(self._api.StatusCode.ERROR, fault)
            span.set_attribute("error.type", fault)
        self._end(span, at, state=state)

    # -- deciding

    def _proposal_made(self, event: ev.ProposalMade) -> None:
        p = event.proposal.without_call_text()
        about = {"proposal": p.id, "by": p.by, "kind": p.kind, "summary": p.summary, "reason": p.reason}
        if any(map(self._is_private, nodes_of(p))):
            self._private_proposals.add(p.id)
            about["reason"] = p.reason and NOT_SHOWN
        self._proposals[p.id] = self._begun(f"proposal {p.kind}", event.at, self._run_span, about)
        self._opened[p.id] = event.at

    def _voted(self, event: ev.BallotCast) -> None:
        ballot, opened = event.ballot, self._opened.get(event.proposal, event.at)
        about = {"proposal": event.proposal, "voter": ballot.voter, "choice": ballot.choice.value, "via": ballot.via}
        span = self._begun(f"vote {ballot.voter}", opened, self._proposals.get(event.proposal), about)
        self._end(span, event.at)

    # -- spans

    def _finish(self, event: ev.RunFinished) -> None:
        for span in (*self._tools.values(), *self._nodes.values(), *self._proposals.values()):
            self._end(span, event.at, state=event.status.value)
        self._tools, self._nodes, self._proposals = {}, {}, {}
        if event.status is RunStatus.FAILED and self._run_span is not None:
            self._run_span.set_status(self._api.StatusCode.ERROR, "a node failed")
        self._end(self._run_span, event.at, state=event.status.value)

    def _begun(self, name: str, at: float, parent: Any, about: Mapping[str, Any]) -> Any:
        context = None if parent is None else self._api.set_span_in_context(parent)
        return self._tracer.start_span(name, context, attributes=_attributes(about), start_time=_nanoseconds(at))

    def _end(self, span: Any, at: float, **about: Any) -> None:
        """Ends `span`, if there is one, with the attributes `about`. Flushes now and then, unless that proves slow."""
        if span is not None:
            span.set_attributes(_attributes(about))
            span.end(_nanoseconds(at))
            self._ended += 1
            if self._ended % FLUSH_AFTER == 0 and self._flush is not None:
                begun = time.monotonic()
                self._flush()
                if time.monotonic() - begun > SLOW_FLUSH:
                    self._flush = None


def _gen_ai_attributes(call: CallReceipt, source: CallSource) -> dict[str, Any]:
    """Attributes by OpenTelemetry's conventions. A replayed call has no usage, or a collector would price it again."""
    host, _, port = call.host.rpartition(":")
    if not port.isdecimal():
        host, port = call.host, ""
    of_format = "" if source.agent or source.payer else call.provider  # an agent does not record it
    provider = next((name for domain, name in _PROVIDERS.items() if f".{host}".endswith(domain)), of_format)
    found = {
        "gen_ai.operation.name": call.operation,
        "gen_ai.provider.name": provider,
        "gen_ai.request.model": call.model,
        "gen_ai.response.model": "" if call.error else call.served_model or call.model,
        "gen_ai.response.finish_reasons": ("length",) if call.is_cut else None,
        "gen_ai.usage.input_tokens": None if call.replayed else call.input_tokens,
        "gen_ai.usage.output_tokens": None if call.replayed else call.output_tokens,
        "gen_ai.usage.cache_read.input_tokens": None if call.replayed else call.cached_tokens or None,
        "gen_ai.usage.reasoning.output_tokens": None if call.replayed else call.reasoning_tokens or None,
        "gen_ai.agent.name": source.agent or call.speaker,
        "server.address": host.strip("[]"),
        "server.port": int(port) if port else None,
        "error.type": call.error,
    }
    return {name: value for name, value in found.items() if value not in ("", None)}


def _attributes(about: Mapping[str, Any]) -> dict[str, Any]:
    """Attributes under our own names, without empty ones and without keys."""
    values = {name: masked_words(value) if isinstance(value, str) else value for name, value in about.items()}
    return {f"hexdag.{name}": value for name, value in values.items() if value not in ("", None)}


def _nanoseconds(at: float) -> int:
    return int(at * 1e9)
