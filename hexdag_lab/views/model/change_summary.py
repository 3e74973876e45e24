"""A proposal in one line of facts, and whether that line and the graph are enough to vote on."""

from __future__ import annotations

from hexdag_lab.core.base.wording import counted, dollars, first_few, shortened
from hexdag_lab.core.dag.catalog import operation_of
from hexdag_lab.core.dag.code.display.worded_steps import WordedStep
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.tasks import is_task
from hexdag_lab.core.machine.explain.standing import present_plan
from hexdag_lab.core.machine.explain.title import change_in_words
from hexdag_lab.core.machine.model_calls.expected import expected_calls
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal

from . import tally
from .boxes.drawing import plain_params
from .shown_diff import ShownDiff, review

MAX_DRAWN_LENGTH = 32  #: characters of a node's parameters that fit into its box
MAX_VALUES = 3  #: changed values that one line names
MAX_VALUE_LENGTH = 70  #: characters of each, with its node's name and the old value


def summary(state: RunState, proposal: Proposal) -> str:
    """Return "8 nodes · no new code · about $0.18"; empty for a proposal that changes no node."""
    if proposal.is_answer:
        return "an answer with code"
    diff = review(state, proposal).diff
    if not diff.steps:
        return ""
    if (proposal.changeset.noted or proposal.changeset.unnoted) and not proposal.changeset.nodes:
        subject = "a note" if proposal.changeset.noted else "a note taken back"
        return " · ".join(filter(None, [subject, _repeated_work(state, proposal)]))
    signs: list[str] = [step.sign for step in diff.steps]
    new_specs = proposal.changeset.new_specs
    added_specs = [new_specs[name] for name in proposal.changeset.added]
    added_noun = "task" if added_specs and all(map(is_task, added_specs)) else "node"
    parts = [counted(signs.count("+"), added_noun)] if "+" in signs else []
    for sign, verb in (("~", "changed"), ("-", "removed")):
        if count := signs.count(sign):
            parts.append(f"{count if parts else counted(count, 'node')} {verb}")
    parts += [_code(diff), _price(state, proposal), _repeated_work(state, proposal)]
    return " · ".join(filter(None, parts))


def with_values(state: RunState, proposal: Proposal) -> str:
    """Return what a proposal changes, with the new values: "fit: depth 2 → 3". Empty if it changes no value."""
    diff = review(state, proposal).diff
    settings = [(step, setting) for step in diff.steps if step.sign == "~" for setting in step.settings]
    values = [f"{step.name}: {setting}" for step, setting in settings if setting.kind in ("parameter", "option")]
    if not values:
        return ""
    text = first_few([shortened(value, MAX_VALUE_LENGTH) for value in values], MAX_VALUES, " · ")
    has_only_values = all(step.sign == "~" and step.settings and not step.has_code for step in diff.steps)
    if has_only_values and len(values) == len(settings) <= MAX_VALUES:
        return text
    return f"{change_in_words(state, proposal)} · {text}"


def _code(diff: ShownDiff) -> str:
    if not any(step.has_code for step in diff.steps):
        return "" if diff.lines else "no new code"
    new_lines = [line for line in diff.lines if line.startswith("+") and line[1:].strip() and line[:4] != "+++ "]
    return f"{counted(len(new_lines), 'line')} of new code" if new_lines else "changed code"


def _price(state: RunState, proposal: Proposal) -> str:
    expected = expected_calls(state, proposal)
    if expected is None:
        cost = proposal.effect.cost if proposal.effect and not proposal.terminal else 0
        return f"costs {float(cost):g}" if cost else ""
    if expected.is_unpriced or not expected.calls:
        return "price unknown"
    return f"{'at least' if expected.untried else 'about'} {dollars(expected.cost)}"


def _repeated_work(state: RunState, proposal: Proposal) -> str:
    if proposal.terminal or proposal.evidence is not None or state.queue is not None:
        return ""
    if (effect := present_plan(state, proposal)) is None:
        return ""
    count = len(effect.rerun) + len(effect.restart)
    return f"runs {counted(count, 'node')} again" if count else ""


def is_drawn_whole(state: RunState, proposal: Proposal) -> bool:
    """Whether the graph and the summary show all of a change, so that *Approve* may stand beside them."""
    diff, change = review(state, proposal).diff, proposal.changeset
    if not diff.steps or diff.lines or diff.unseen or change.results or change.reloads:
        return False
    if proposal.evidence is not None or state.queue is not None or proposal.apply_from != "now":
        return False
    if tally.risk(state, proposal).tier == tally.HIGH:
        return False
    return all(_is_drawn(state, proposal, step) for step in diff.steps)


def _is_drawn(state: RunState, proposal: Proposal, step: WordedStep) -> bool:
    """The graph shows a new node with its short values, a removal, and edges."""
    if step.quotes:
        return False
    change = proposal.changeset.nodes.get(step.name)
    if change is None or (spec := change.new) is None:
        return True
    if step.sign == "~":
        return False
    has_options = any(setting.kind == "option" for setting in step.settings)
    if has_options and operation_of(state.operations, spec) is None:  # those of an operation are the owner's
        return False
    if any(masked(name, value) is not value for name, value in spec.params.items()):
        return False
    if plain_params(spec).keys() != spec.params.keys():  # the graph leaves out lists and other such values
        return False
    parameters = ", ".join(str(setting) for setting in step.settings if setting.kind == "parameter")
    return len(parameters) <= MAX_DRAWN_LENGTH
