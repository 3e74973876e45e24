"""Describes a run for a prompt, within a limit of tokens, and marks untrusted text.

The description starts with the version, the counts of nodes and the remaining budget. Then come the unfinished waves,
grouped by operation, and the nodes around the focus, nearest first, until the limit is reached.

Results and text from others are shortened and put in <untrusted> tags, which they cannot close. A model may still
follow instructions in them, so the actual protection are the checks and the schema of its answers.
"""

from __future__ import annotations

import re
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from fractions import Fraction
from itertools import islice
from typing import Any

from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import counted, first_few, shortened
from hexdag_lab.core.dag.catalog import Operation, operation_of
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.display.hidden import NOTHING_HIDDEN, HiddenCode
from hexdag_lab.core.dag.code.display.text_diff import TextDiff, source_or_note
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.shown_tasks import shown_params
from hexdag_lab.core.dag.structure.entry import existing_nodes
from hexdag_lab.core.dag.tasks import is_task, run_inputs_of, task_of
from hexdag_lab.core.machine.explain.alert import Alert
from hexdag_lab.core.machine.explain.diffs import proposal_diff
from hexdag_lab.core.machine.explain.dry_runs import marked
from hexdag_lab.core.machine.explain.outline import CardOutline, CaseLine, case_label
from hexdag_lab.core.machine.explain.stage_progress import describe_counts
from hexdag_lab.core.machine.model_calls.expected import calls_text, expected_calls
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.proposals.tool_call import ProposedCall
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState

TOKENS = 1500
PREVIEW = 60  #: characters of a value
WORDS = 600  #: characters of a text from others
FRAME = 40  #: tokens of a frame around several lines, at most
MAX_DIFF = 40  #: lines of a change
MAX_SOURCES = 50  #: nodes whose code is looked at for one prompt
_DIFF = "The code and values that it changes, as a diff:"
_TASKS = "Its tasks in full:"
_LEFT_OUT = "… more facts, for which there are too few tokens"
_PLAIN = re.compile(r"[\w.+-]{1,40}|'[\w.+-]{0,40}'")  #: values that cannot contain instructions
_NO_NAME = re.compile(r"[^\w .:/@-]")
_OWN_TAG = re.compile(r"<(?=\||[\s/]*untrusted)", re.IGNORECASE)
#: a token each: up to four letters, a line end, or several spaces within a line
_TOKEN = re.compile(r"[A-Za-z]{1,4}|\n|(?<!\s)[^\S\n]{2,}(?!\s)")
_WORDS_AND_SPACES = re.compile(r"[A-Za-z\s]+")
#: the order in which nodes are described if there is no focus: failed ones, then running ones
_ORDER = (NodeState.FAILED, NodeState.SUSPENDED, NodeState.RUNNING, NodeState.READY, NodeState.BLOCKED)

PreviewText = Callable[[str], str | None]
"""`preview(node)`: the beginning of its result as text, or None."""


def tokens_of(text: str) -> int:
    """A high estimate of the number of tokens in a text, without the model's own tokenizer."""
    other_bytes = _WORDS_AND_SPACES.sub("", text).encode()
    return len(_TOKEN.findall(text)) + len(other_bytes)


def _printable(text: str) -> str:
    """A text with a space for each control character but line ends and tabs."""
    controls = (c for c in set(text) if not c.isprintable() and c not in "\n\t")
    return text.translate(dict.fromkeys(map(ord, controls), " "))


def framed(text: Any, origin: str, most: int = WORDS) -> str:
    """Mark a text as untrusted: shortened to one line, in tags that it cannot close."""
    whole = str(text)
    start = whole[: most * 4]
    line = " ".join(_printable(start).split())
    cut = shortened(line if start == whole else f"{line}…", most)
    by = _NO_NAME.sub("_", origin)[:PREVIEW]
    return f'<untrusted from="{by}">{cut.replace("<", "&lt;").replace(">", "&gt;")}</untrusted>'


def framed_whole(text: str, origin: str) -> str:
    """Mark a text of any length as untrusted. Only tags are changed, as in `framed_lines`."""
    plain = without_tags(text)
    by = _NO_NAME.sub("_", origin)[:PREVIEW]
    gap = "\n" if "\n" in plain else ""
    return f'<untrusted from="{by}">{gap}{plain}{gap}</untrusted>'


def without_tags(text: str) -> str:
    """A text that can neither open nor close a frame."""
    return _OWN_TAG.sub("&lt;", _printable(text.strip("\n")))


def framed_lines(text: str, origin: str, tokens: int = TOKENS, end: bool = False) -> str:
    """Mark several lines as untrusted. Code stays as it is, so that it can be copied; only tags are changed that could
    close the frame, or mean something to a model.

    Of a text that is too long, the first lines are kept, or the last ones at the `end`."""
    lines = without_tags(text).split("\n")
    kept = list[str]()
    left = max(0, tokens - FRAME)
    for line in reversed(lines) if end else lines:
        if (cost := tokens_of(line) + 1) > left:
            kept += [line[:left] + "…"] if not kept and left else []  # a character is at most a few tokens
            break
        left -= cost
        kept.append(line)
    out = len(lines) - len(kept)
    note = [f"… {out} {'earlier' if end else 'more'} lines, for which there are too few tokens"] if out else []
    shown = [*note, *reversed(kept)] if end else [*kept, *note]
    by = _NO_NAME.sub("_", origin)[:PREVIEW]
    return "\n".join([f'<untrusted from="{by}">', *shown, "</untrusted>"])


def brief(
    state: RunState, focus: Iterable[str] = (), tokens: int = TOKENS, preview: PreviewText = lambda node: None
) -> str:
    """A description of the run in at most so many tokens, beginning with the nodes of `focus`."""
    lines = _Lines(tokens)
    lines.add(_head(state))
    lines.portion(tokens // 4, _waves(state))
    near = [name for name in focus if name in state.nodes] or _first(state)
    if near:
        lines.add("nodes, nearest first:")
        shown = lines.portion(tokens, (_node(state, name, preview) for name in _around(state.dag, near, None)))
        if shown < len(state.nodes):
            lines.add(f"… and {counted(len(state.nodes) - shown, 'more node')}", reserved=True)
    return lines.text


def neighbourhood(state: RunState, focus: str, depth: int, tokens: int = TOKENS) -> str:
    """The nodes within `depth` steps of one, up to the limit of tokens. If there is no such node, lists the names."""
    if focus not in state.nodes:
        return f"there is no node {focus!r}; {existing_nodes(state.nodes, 20)}"
    lines = _Lines(tokens)
    lines.portion(tokens, (_node(state, name, lambda _: None) for name in _around(state.dag, [focus], depth)))
    return lines.text


def code_of(specs: Iterable[NodeSpec], tokens: int) -> str:
    """The code of nodes in order, marked as untrusted, with each helper and constant once."""
    texts, seen = list[str](), set[str]()
    for spec in specs:
        if spec.agent is not None:  # its function is never called
            continue
        source = source_or_note(spec, None)
        # The function comes before its helpers, so that it is the last to be cut.
        parts = [part.text for part in reversed(source.definitions) if part.text not in seen]
        seen.update(parts)
        text = "\n".join([f"# node {spec.name}: {source.call}", *parts])
        texts.append(text if is_text(spec) else masked_code(text))
    return framed_lines("\n\n".join(texts), "the code of nodes", tokens) if texts else ""


def nearest(state: RunState, focus: Iterable[str], depth: int | None) -> list[str]:
    """The first nodes within `depth` steps of `focus`. Without a focus and a depth, failed and running ones lead."""
    near = [name for name in dict.fromkeys(focus) if name in state.nodes]
    return list(islice(_around(state.dag, near or (_first(state) if depth is None else ()), depth), MAX_SOURCES))


def with_shared_dependents(dag: Dag, nodes: Iterable[str]) -> tuple[str, ...]:
    """Some nodes, with those that several of them feed in second place, so that a long list cannot push them out."""
    names = list(dict.fromkeys(nodes))
    dependents = Counter(down for name in names if name in dag for down in dag.dependents(name))
    shared = sorted(name for name, count in dependents.items() if count > 1)
    return tuple(dict.fromkeys([*names[:1], *shared, *names[1:]]))


class _Lines:
    """Lines up to a limit of tokens, with room for a last line on what was left out."""

    RESERVE = 12

    def __init__(self, tokens: int) -> None:
        self._left = tokens - self.RESERVE
        self._lines: list[str] = []

    def add(self, line: str, reserved: bool = False) -> bool:
        """Add a line if it fits. Returns whether it did."""
        cost = tokens_of(line) + 1
        if cost > self._left + (self.RESERVE if reserved else 0):
            return False
        self._left -= cost
        self._lines.append(line)
        return True

    def portion(self, most: int, lines: Iterator[str]) -> int:
        """Add lines up to `most` tokens, as long as they fit. Returns how many were added."""
        before, count = self._left, 0
        for line in lines:
            if before - self._left >= most or not self.add(line):
                break
            count += 1
        return count

    @property
    def text(self) -> str:
        return "\n".join(self._lines)


def _head(state: RunState) -> str:
    if state.queue is not None:
        rule = "Each case takes the stages by itself, and a change is only for cases that have not begun"
        return f"queue {state.run}, version {state.version}, cases: {describe_counts(state)}. {rule}. {_budget(state)}"
    counts = Counter(rec.state.value.lower() for rec in state.nodes.values())
    found = ", ".join(f"{count} {word}" for word, count in sorted(counts.items()))
    name = marked(state.run, state.dry_run)
    return f"run {name}, version {state.version}: {len(state.nodes)} nodes ({found}). {_budget(state)}"


def _budget(state: RunState) -> str:
    limits, used = state.budget, state.used(state.at)
    if limits is None:
        return "No budget limits it."
    left = []
    if limits.cost is not None:
        left.append(f"cost {float(max(Fraction(0), limits.cost - (used.cost or 0))):.4g} of {float(limits.cost):.4g}")
    if limits.nodes is not None:
        left.append(f"{max(0, limits.nodes - (used.nodes or 0))} of {limits.nodes} nodes")
    if limits.seconds is not None:
        left.append(f"{max(0.0, limits.seconds - (used.seconds or 0.0)):.0f} s of {limits.seconds:.0f} s")
    return f"Budget left: {', '.join(left)}."


def _waves(state: RunState) -> Iterator[str]:
    """The unfinished nodes, wave by wave: "wave 3: 40 fit (12 running, 28 ready), report"."""
    waves: dict[int, dict[str, Counter[str]]] = {}
    single: dict[tuple[int, str], str] = {}
    for name, rec in state.nodes.items():
        if rec.state not in SETTLED and not is_stage(state, name):
            wave, kind = state.dag.level(name), state.dag.entries[name].spec.code.name.rpartition(".")[2]
            waves.setdefault(wave, {}).setdefault(kind, Counter())[rec.state.value.lower()] += 1
            single[wave, kind] = name
    for wave, kinds in sorted(waves.items()):
        parts = []
        for kind, counts in sorted(kinds.items()):
            total = counts.total()
            said = ", ".join(f"{count} {word}" for word, count in sorted(counts.items()))
            parts.append(single[wave, kind] if total == 1 else f"{total} {kind} ({said})")
        yield f"left in wave {wave}: {', '.join(parts[:12])}{', …' if len(parts) > 12 else ''}"


def _first(state: RunState) -> list[str]:
    found: list[str] = []
    for wanted in _ORDER:
        found += sorted(name for name, rec in state.nodes.items() if rec.state is wanted)
    return found[:20] or sorted(state.nodes)[:20]


def _around(dag: Dag, focus: Iterable[str], depth: int | None) -> Iterator[str]:
    """Nodes by their distance from those in `focus`, upstream and downstream, each once."""
    todo = deque((name, 0) for name in focus)
    seen = {name for name, _ in todo}
    while todo:
        name, far = todo.popleft()
        yield name
        if depth is None or far < depth:
            for near in sorted({*dag.dependencies(name), *dag.dependents(name)} - seen):
                seen.add(near)
                todo.append((near, far + 1))


ANSWERED_NODE = "answered with code: a rerun only runs the same code"
ANSWERED_TASK = f"{ANSWERED_NODE}; to have its agent change that, give its parameter task a new text"


def node_line(state: RunState, name: str) -> str:
    """A node in a line: its state, its call, what it comes after, and what comes after it."""
    entry, rec = state.dag.entries[name], state.nodes[name]
    ups, downs = sorted(wire.up for wire in entry.wires), sorted(state.dag.dependents(name))
    status = f"stage, cases: {describe_counts(state, name)}" if is_stage(state, name) else rec.state.value.lower()
    line = f"- {name} [{status}] {call_text(entry.spec)}"
    line += f" ({rec.items.summary})" if rec.items.total is not None else ""
    line += f" <- {_names(ups)}" if ups else ""
    line += f" -> {_names(downs)}" if downs else ""
    if entry.spec.answer_code:
        line += f" ({ANSWERED_TASK if is_task(entry.spec) else ANSWERED_NODE})"
    return line


def _node(state: RunState, name: str, preview: PreviewText) -> str:
    """A node in a line, with its result or failure."""
    return node_line(state, name) + _outcome(name, state.nodes[name], preview)


def _outcome(name: str, rec: NodeRecord, preview: PreviewText) -> str:
    if rec.failure is not None and rec.state is NodeState.FAILED:
        return f" failed: {framed(rec.failure, f'error of {name}', PREVIEW * 2)}"
    shown = preview(name) if rec.state is NodeState.SUCCEEDED else None
    return f" = {framed(shown, f'result of {name}', PREVIEW)}" if shown is not None else ""


def _names(names: list[str], most: int = 6) -> str:
    return first_few(names, most)


def call_text(spec: NodeSpec) -> str:
    """A node as a call, or a task with the beginning of its words."""
    if (task := task_of(spec)) is None:
        return python_call(spec)
    return f"{_brief_call(spec)}: {framed(masked_words(task.text), 'a task', PREVIEW)}"


def _brief_call(spec: NodeSpec) -> str:
    """Like `call_text`, for a reader who gets the whole words of a task elsewhere."""
    if (task := task_of(spec)) is None:
        return python_call(spec)
    text = f"a task for {without_tags(task.agent)}"
    inputs = run_inputs_of(spec)
    return f"{text}, with the run's {first_few(inputs, len(inputs))}" if inputs else text


def python_call(spec: NodeSpec) -> str:
    """A node as a call: "fit(C=0.5)". Values other than numbers and single words are marked as untrusted.

    The keys of recordings have tasks in this form too."""
    arguments = [f"{param} from {source}" for param, source in spec.inputs.items()]
    arguments += [f"{key}={_value(value)}" for key, value in shown_params(spec).items()]
    params = ", ".join(arguments)
    call = f"{spec.code.name.rpartition('.')[2]}({params})"
    return call if spec.each is None else f"{call} for each item of {spec.each}"


def operation_doc(operation: Operation) -> str:
    """What an operation does. Of a map, also where its items come from."""
    source = operation.spec.each
    if source is None:
        return operation.doc
    as_map = (
        f"It is a map: one node that is called for each item of the node or input `{source}`, and returns all results. "
        "Leave the item's parameter unset. Its cost is for each item."
    )
    return f"{operation.doc} {as_map}".lstrip()


def _value(value: Any) -> str:
    text = f"{value:.4g}" if isinstance(value, float) else repr(value)
    return text if _PLAIN.fullmatch(text) else framed(text, "a parameter", PREVIEW)


def diff_text(
    changeset: Changeset, dag: Dag, most: int | None = MAX_DIFF, *, describe: Callable[[NodeSpec], str] = call_text
) -> str:
    """A change as computed by the lab, line by line; `dag` is the graph that it is based on."""
    lines = []
    for name in changeset.added:
        spec = changeset.nodes[name].new
        ups = sorted(up for (up, down), edge in changeset.edges.items() if down == name and edge.new)
        lines.append(f"+ {name}: {describe(spec) if spec else ''}" + (f" <- {_names(ups)}" if ups else ""))
    lines += [f"- {name}: {describe(dag.nodes[name])}" if name in dag else f"- {name}" for name in changeset.removed]
    for name in changeset.changed:
        new = changeset.nodes[name].new
        old = describe(dag.nodes[name]) if name in dag else "?"
        # The code of a task is the lab's own, but the keys of recordings have its digest.
        if new is not None and task_of(new) is not None and describe is not python_call:
            lines.append(f"~ {name}: {old} " + ("is edited" if describe(new) == old else f"becomes {describe(new)}"))
        else:
            lines.append(f"~ {name}: {old} becomes {describe(new) if new else ''}, code {_code(new)}")
    told = {*changeset.added, *changeset.removed}
    for sign, edges in (("+", changeset.edges_added), ("-", changeset.edges_removed)):
        lines += [f"{sign} edge {up} -> {down}" for up, down in edges if down not in told]
    if most is not None and len(lines) > most:
        lines = [*lines[:most], f"… {counted(len(lines) - most, 'more line')}"]
    return "\n".join(lines)


def _code(spec: NodeSpec | None) -> str:
    return "" if spec is None else spec.code.digest.hex()[:12]


def proposal_text(
    proposal: Proposal,
    state: RunState,
    tokens: int = TOKENS,
    *,
    values: bool = True,
    whole: bool = False,
    evidence: Sequence[str] = (),
    hidden: HiddenCode = NOTHING_HIDDEN,
) -> str:
    """A proposal: first the facts that the lab has computed, then the proposer's reason, marked as untrusted.

    Without `values`, its diff has only the sizes of inputs and of results that are set by hand. With `whole`,
    nothing is cut, whatever `tokens` says. `evidence` comes on top of `tokens`. `hidden` is left out."""
    if proposal.call is not None:
        return f"Proposal {proposal.id}, tool_call. {tool_call_text(proposal.call, values=values)}"
    what = f"more budget: {proposal.raises}"
    if proposal.new_rules is not None:
        what = f"{proposal.summary}, as the lines above say"
    elif proposal.raises is None:
        most = None if whole else MAX_DIFF
        what = diff_text(hidden.change(proposal.changeset), hidden.graph(state.dag), most, describe=_brief_call)
    outline = CardOutline(state, proposal, names_cases=False)
    lines = [
        *map(_alert_text, outline.alerts),
        f"Proposal {proposal.id} by {proposal.byline}, {proposal.kind}. The change, as the lab has computed it:",
        what,
    ]
    effect = proposal.effect
    if effect is not None:
        lines.append(f"Effect: {effect}. {_cost_text(state, proposal)}")
        if effect.estimate is not None:
            later, cost = effect.estimate.later, effect.estimate.cost
            ends = f"ends {later[0]:.0f} s, {later[1]:.0f} s later"
            if effect.estimate.untimed:
                ends = "its time is not known, because its code has not run yet"
            more = f"; costs {cost[0]:.3g} more" if cost[0] else ""
            lines.append(f"Estimate (P50, P90): {ends}{more}.")
    if outline.objective is not None:
        lines.append(outline.objective.text)
    diff = _diff(state, proposal, values, hidden)
    if diff.unseen:
        unseen = "; ".join(diff.unseen)
        lines.append(f"Not in the diff: {framed(unseen, proposal.proposer, len(unseen) if whole else WORDS)}")
    if proposal.checks:
        lines.append(
            "Checks: " + "; ".join(f"{'holds' if c.ok else 'FAILS'}: {c.message or c.rule}" for c in proposal.checks)
        )
    words = masked_words(proposal.reason) or "nothing"
    lines.append(f"What the proposer says for it: {framed(words, proposal.proposer, len(words) if whole else WORDS)}")
    *facts, reason = lines if whole else _cut(lines, tokens)
    if evidence:
        findings = "\n".join(evidence)
        shown = framed_whole(findings, "the study") if whole else framed_lines(findings, "the study")
        facts.append(f"The evidence of its study:\n{shown}")
    tasks = "\n".join(steps_lines(diff))
    for heading, text in ((_TASKS, tasks), (_DIFF, diff.text)):
        if text and whole:
            facts.append(f"{heading}\n{framed_whole(text, proposal.proposer)}")
        elif text:  # it gets the tokens that are left, and says itself how many lines did not fit
            left = tokens - tokens_of("\n".join([*facts, heading, reason]))
            facts.append(f"{heading}\n{framed_lines(text, proposal.proposer, left)}")
    return "\n".join([*facts, reason])


def steps_lines(diff: TextDiff) -> list[str]:
    """The nodes that a diff has in words, each with the whole text of its task."""
    return [line for step in diff.steps for line in (str(step), *step.quotes)]


def _alert_text(alert: Alert) -> str:
    """An alert is framed, because it may name what users and agents have written."""
    text = "\n".join([alert["headline"], *alert["details"]])
    return f"A warning about the following proposal:\n{framed_whole(text, 'the lab')}"


def _cost_text(state: RunState, proposal: Proposal) -> str:
    """What a proposal costs, as its card says. Nodes that declare no cost may still call models."""
    effect = proposal.effect
    assert effect is not None
    parts = []
    if effect.cost:
        parts.append(f"Cost of what it starts: {float(effect.cost):g}.")
    if (expected := expected_calls(state, proposal)) is not None:
        parts.append(f"Calls of models: {calls_text(state, expected)}.")
    if parts:
        return " ".join(parts)
    if effect.start or effect.restart:
        return "Its cost is not known: its nodes declare none."
    return "It declares no cost."


def tool_call_text(call: ProposedCall, *, values: bool = True) -> str:
    """A call of a tool. Its arguments are never cut, because a yes covers all of them."""
    head = f"The node {call.node} wants to call the tool {framed(call.name, call.node)}"
    if call.is_private or not call.arguments or not values:
        return f"{head}. You may not read its arguments, so leave it to a person."
    return f"{head} with these arguments:\n{framed_whole(call.arguments, call.node)}"


def unread_text(messages: Sequence[object]) -> str:
    """The messages that have come for a call's case, each whole. Anybody outside may have written them."""
    if not messages:
        return ""
    texts = (framed_whole(str(message), "a message") for message in messages)
    return "\n".join(["These messages have come since, and the caller has not read them:", *texts])


def case_so_far_text(lines: Sequence[CaseLine]) -> str:
    """What has led to a call. An agent's name is untrusted too, so it stands inside the frame."""
    if not lines:
        return ""
    texts = (framed_whole(f"{case_label(line)}: {line['text']}", "the case") for line in lines)
    return "\n".join(["The case so far:", *texts])


def added_operations(state: RunState, change: Changeset) -> list[NodeSpec]:
    """The nodes that a change adds from the catalog."""
    added = [spec for name in change.added if (spec := change.nodes[name].new) is not None]
    return [spec for spec in added if not is_text(spec) and operation_of(state.operations, spec) is not None]


def _diff(state: RunState, proposal: Proposal, values: bool, hidden: HiddenCode) -> TextDiff:
    """The diff of a proposal. The code of the catalog's operations is the owner's, and is left out."""
    change = proposal.changeset
    if len(added_operations(state, change)) == len(change.added) and not (
        change.changed or change.results or change.inputs
    ):
        return TextDiff("\n".join(hidden.change(change).source_diff(state.dag)))
    return proposal_diff(state, proposal, values=values, hidden=hidden, tasks_in_words=True)


def _cut(lines: list[str], tokens: int) -> list[str]:
    """The lines within the limit. The last one stays, and the longest are halved, so that no warning is crowded out."""
    *facts, last = lines
    left = tokens - tokens_of(last)
    while sum(map(tokens_of, facts)) > left and len(longest := max(facts, key=len)) > PREVIEW:
        facts[facts.index(longest)] = longest[: len(longest) // 2] + "…"
    if sum(map(tokens_of, facts)) > left:
        while facts and sum(map(tokens_of, [*facts, _LEFT_OUT])) > left:
            facts.pop()
        facts.append(_LEFT_OUT)
    return [*facts, last]
