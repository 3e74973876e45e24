"""The words with which screens and exports mark a dry run, and with which an ordinary run points to one."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping

from hexdag_lab.core.base.canon import hash_of
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, first_few
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps import unmarked_tools
from hexdag_lab.core.runs.run import SETTLED, RunStatus
from hexdag_lab.core.runs.steps import StepKind
from hexdag_lab.core.runs.surroundings import RunNotice
from hexdag_lab.core.runs.value import ValueRef

MAX_REQUESTS = 2  #: in a sentence
DRY_RUN = "Dry run: actions are only listed."
USE_A_DRY_RUN = (
    "To try edits without acting, start a new run with dry_run=True (in a terminal, --dry-run). "
    "To handle each case only once, use lab.queue"
)


def marked(text: str, is_dry_run: object) -> str:
    """Return a status or a name, as in "SUCCEEDED (dry run)"."""
    return f"{text} (dry run)" if is_dry_run else text


def status_text(state: RunState) -> str:
    check = state.discussion.goal_check
    is_met = True if check is None else check.met
    return marked(with_goal(state.status.value, is_met), state.dry_run)


def with_goal(status: str, is_met: bool | None) -> str:
    """A run that has not met its goal has still succeeded, and that word alone would mislead."""
    if is_met or status != RunStatus.SUCCEEDED:
        return status
    return f"{status}, goal not checked" if is_met is None else f"{status}, goal not met"


def dry_run_note(state: RunState, node: str = "") -> str:
    """Say that a run is dry, and what it or one node does all the same. Empty for an ordinary run."""
    if state.dry_run is None:
        return ""
    sentences = [DRY_RUN]
    nodes = [name for name in state.steps.nodes if name in state.dag and node in ("", name)]
    if unmarked := sorted({tool for name in nodes for tool in state.steps.of_node(name).unmarked}):
        sentences.append(f"Tools without @hx.tool really run: {first_few(unmarked, unmarked_tools.MAX_NAMED)}.")
    if state.dry_run.allow:
        sentences.append(f"Requests to {first_few(state.dry_run.allow, unmarked_tools.MAX_NAMED)} are really sent.")
    # Such an item would listen in the maps below too.
    if listening := max((rec.items.listening for name, rec in state.nodes.items() if node in ("", name)), default=0):
        sentences.append(f"{counted(listening, 'item')} would listen for a message; receive(dry_run=…) gives one.")
    settled = {name for name in nodes if state.nodes[name].state in SETTLED}
    if sent := _requests_of(state, settled, "sent"):
        sentences.append(f"It has really sent: {first_few(sorted(set(sent)), MAX_REQUESTS)}.")
    if refused := _requests_of(state, settled, "refused"):
        sentences.append(
            f"It has refused {counted(len(refused), 'request')}: {first_few(sorted(set(refused)), MAX_REQUESTS)}."
        )
    return safe_line(" ".join(sentences))


def _requests_of(state: RunState, nodes: Collection[str], kind: StepKind) -> list[str]:
    """Return those of the latest passes. Code may have caught the error, and then nothing else tells of it."""
    names = []
    for entry in state.steps.entries.values() if nodes else ():
        if entry.intent.kind != kind or entry.node not in nodes:
            continue
        rec = state.nodes[entry.node]
        is_latest = entry.pass_id == state.steps.scope(entry.node, entry.intent.place.scope).pass_id
        if is_latest and entry.pass_id[0] >= (rec.items.since or rec.fence):
            names.append(entry.intent.name)
    return names


def inputs_digest(inputs: Mapping[str, ValueRef]) -> str:
    return hash_of([[name, inputs[name].sha256] for name in sorted(inputs)]).hex()


def repeat_notices(state: RunState, events: Iterable[ev.Event]) -> Iterator[RunNotice]:
    """Yield a notice if an edit restarts a node that has acted, or if an action equals one of an earlier run."""
    steps = state.steps
    if state.dry_run or state.study is not None or not (steps.actors or steps.earlier_actions):
        return
    advice = USE_A_DRY_RUN if state.queue is None else "add(…, done=True) records the cases that were handled before"
    for event in events:
        if isinstance(event, ev.VersionCommitted) and state.queue is not None:
            continue  # it restarts no case
        if isinstance(event, ev.VersionCommitted) and (again := _restarted_actors(state, event)):
            names = first_few(again, unmarked_tools.MAX_NAMED)
            text = f"this edit runs {names} again, and an action that differs may act a second time"
            yield RunNotice(f"{state.run} acts after an edit", f"{text}. {USE_A_DRY_RUN}")
        elif isinstance(event, ev.StepReached) and event.step.kind == "action" and not event.replays:
            earlier = steps.earlier_actions.get(event.step.digest)
            if earlier and event.step.identity not in steps.failed_run_actions:  # people are asked about those
                text = f"{event.node} repeats a call of {event.step.name} that has already run in {earlier}"
                yield RunNotice(f"{state.run} repeats actions", safe_line(f"{text}. {advice}"))


def _restarted_actors(state: RunState, event: ev.VersionCommitted) -> list[str]:
    edited = {name for name in event.changeset.changed if name in state.dag}
    affected = edited | state.dag.below(*edited)
    return sorted(name for name in affected if name in state.steps.actors and not state.nodes[name].passed)
