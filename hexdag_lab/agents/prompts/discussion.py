"""The discussion of a run for a prompt. A person's words are an instruction; those of agents are untrusted."""

from __future__ import annotations

import json
from collections.abc import Iterator
from graphlib import TopologicalSorter
from itertools import count
from typing import Any

from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.base.wording import first_few, first_lines
from hexdag_lab.core.dag.catalog import operation_of
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.node import DIGEST, NodeSpec
from hexdag_lab.core.dag.tasks import is_task, run_inputs_of, taker_of
from hexdag_lab.core.dag.wiring import MANY
from hexdag_lab.core.machine.explain.conversation import thread
from hexdag_lab.core.machine.proposals.lineage import forerunners
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.note_restarts import actions_at_stake
from hexdag_lab.core.proposals.goal_check import MAX_GOAL_REASON
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.studies.node_prompts import sentences_of

from .change_steps import ADD, NEW, SET_PROMPT
from .context import framed, framed_whole, without_tags

MAX_MESSAGES = 10  #: earlier ones in a prompt
MAX_ACTORS = 20  #: nodes that have acted, and tools of each


def words_of(state: RunState, by: str, text: str) -> str:
    """What a member has said in a ballot or a message, whose signature the lab has checked."""
    seat = state.seats.get(by)
    if seat is not None and seat.human:
        return f"{by}, a person, whose words are an instruction: {without_tags(text)}"
    return f"{by}, an agent, whose words are an opinion to weigh: {framed_whole(text, by)}"


def messages_text(state: RunState, agent: str) -> list[str]:
    """The part of a prompt with the messages to an agent that it has dealt with; nothing if there are none."""
    own = [turn for turn in state.discussion.turns if turn.agent == agent and turn.occasion == "message"]
    lines = []
    for turn in [turn for turn in own if not turn.is_open][-MAX_MESSAGES:]:
        lines.append(f"- {turn.by}, a person: {without_tags(turn.text)}")
        if turn.proposed in state.proposals:
            lines.append(f"  {agent} proposed {turn.proposed} ({state.proposals[turn.proposed].state.value.lower()})")
        elif turn.answer:
            lines.append(f"  {agent} answered: {framed(turn.answer, agent)}")
    return ["\n".join([f"What people have told {agent} so far:", *lines])] if lines else []


def unmet_goal_text(state: RunState, proposal: Proposal) -> list[str]:
    """The part of a voter's prompt that says why the goal was not met, if the proposal is a repair for that."""
    drafts = {draft.id for draft in (proposal, *forerunners(state, proposal))}
    turns = (turn for turn in state.discussion.turns if turn.occasion == "unmet" and turn.proposed in drafts)
    reasons = (framed(masked_text(turn.text or "it gives no reason"), "the check", MAX_GOAL_REASON) for turn in turns)
    return [f"The proposal is a repair, because the goal is not met: {reason}" for reason in reasons]


def actions_text(state: RunState) -> list[str]:
    """The part of a prompt with the nodes that have acted, so that a model does not run them again lightly."""
    if state.queue is not None:
        return []
    lines = []
    for node in sorted(name for name in state.steps.actors if name in state.dag):
        if tools := sorted({entry.intent.name for entry in actions_at_stake(state, node)}):
            lines.append(f"- {node} has called {without_tags(first_few(tools, MAX_ACTORS))}")
    heading = "These actions cannot be undone, and their node may act again if it runs again:"
    return ["\n".join([heading, *first_lines(lines, MAX_ACTORS)])] if lines else []


def own_proposal_text(state: RunState, proposal: Proposal) -> str:
    """A proposal as the steps that would make it again, and its review."""
    labels = _labels(proposal)
    steps = [json.dumps(step, ensure_ascii=False, default=repr) for step in _steps(state, proposal, labels)]
    lines = [
        f"Your proposal {proposal.id} has not been applied. Its steps:",
        framed_whole("\n".join(steps), proposal.by),
    ]
    if labels:
        lines.append("Reviewers know " + ", ".join(f"{label} as {name}" for name, label in labels.items()) + ".")
    lines.append("The review so far, oldest first:")
    for remark in thread(state, proposal):
        if remark.kind == "proposal":
            lines.append(f"- You proposed {remark.proposal}: {framed_whole(remark.text, remark.by)}")
        else:
            about = f" to {', '.join(remark.nodes)}" if remark.nodes else ""
            lines.append(f"- Changes{about} are requested by {words_of(state, remark.by, remark.text)}")
    return "\n".join(lines)


def _labels(proposal: Proposal) -> dict[str, str]:
    """Map the names of the added nodes to new1, new2, …, upstream ones first."""
    change = proposal.changeset
    order = TopologicalSorter[str]()
    for name in change.added:
        order.add(name, *(up for up, down in change.edges if down == name and up in change.added))
    # The text of a `python_source` has labels as its parameters, so those nodes keep theirs.
    sources = (pair for spec in change.new_specs.values() for pair in spec.inputs.items())
    by_label = {param: source for param, source in sources if NEW.fullmatch(param) and source in change.added}
    fixed_labels = {name: label for label, name in by_label.items()}
    free = (label for number in count(1) if (label := f"new{number}") not in by_label)
    return {name: fixed_labels.get(name) or next(free) for name in order.static_order()}


def _steps(state: RunState, proposal: Proposal, labels: dict[str, str]) -> Iterator[dict[str, Any]]:
    """A proposal's change as the steps that a model would write for it."""
    change = proposal.changeset
    for name, label in labels.items():
        spec = change.new_specs[name]
        wires = [edge.new for (_, down), edge in change.edges.items() if down == name and edge.new]
        inputs = {**spec.inputs, **{param: up for up, param in wires if param and param != MANY}}
        after = [up for up, param in wires if param not in inputs]
        after += [inputs.pop(param) for param in spec.further_inputs]  # the form has no field for these
        yield {
            "do": ADD + (taker_of(spec) or operation_of(state.operations, spec) or spec.code.name),
            "name": label,
            "inputs": {param: labels.get(source, source) for param, source in inputs.items()},
            "after": [labels.get(up, up) for up in after],
            "params": masked("", _written_params(spec)),
        }
    base = state.versions[proposal.base - 1].dag
    settings = [
        step for name in change.changed for step in _settings(base.nodes.get(name), change.new_specs[name], labels)
    ]
    yield from settings
    is_set = {(step["name"], step["param"]) for step in settings if "param" in step}
    for verb, edges in (("remove_edge", change.edges_removed), ("add_edge", change.edges_added)):
        for up, down in edges:
            wire = change.edges[up, down].new or change.edges[up, down].old
            is_implied = down in labels or up in change.removed or down in change.removed
            if wire is not None and not is_implied and (down, wire.param) not in is_set:
                yield {"do": verb, "up": labels.get(up, up), "down": down}
    yield from ({"do": "remove_node", "name": name} for name in change.removed)
    yield from ({"do": "rerun", "name": name} for name in sorted(change.results))


def _written_params(spec: NodeSpec) -> dict[str, Any]:
    """The parameters that a model writes. The lab adds the digest of a text, and would refuse an outdated one."""
    return {param: value for param, value in spec.params.items() if not (is_text(spec) and param == DIGEST)}


def _settings(old: NodeSpec | None, new: NodeSpec, labels: dict[str, str]) -> Iterator[dict[str, Any]]:
    """The steps that turn the node `old` into `new`: its prompts, parameters and inputs."""
    if old is not None and new.code.has_new_prompt and old.code != new.code:
        for name, text in sorted(sentences_of(new).items() - sentences_of(old).items()):
            yield {"do": SET_PROMPT, "prompt": name, "text": text}
        return
    for param, value in _written_params(new).items():
        if old is None or old.data.get(param) != new.data[param]:
            yield {"do": "set_param", "name": new.name, "param": param, "value": masked(param, value)}
    if is_task(new) and old is not None:
        for verb, spec, other in (("remove_edge", old, new), ("add_edge", new, old)):
            names = sorted(set(run_inputs_of(spec)) - set(run_inputs_of(other)))
            yield from ({"do": verb, "up": name, "down": new.name} for name in names)
        return
    for param, source in new.inputs.items():
        if old is None or old.inputs.get(param) != source:
            yield {"do": "set_input", "name": new.name, "param": param, "source": labels.get(source, source)}
