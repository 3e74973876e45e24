"""What a run's state says about the team's rules: who gets them, which lines it writes, and which answers they mark.

A lab reads the file, and the journal has its text. Each answer records the rules and the instructions that it was
written under, and is *marked* while the present ones differ. `rule_checks` lets its agent look at it again.
"""

from __future__ import annotations

from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.dag import deciding
from hexdag_lab.core.dag.answer import CodeAnswer
from hexdag_lab.core.dag.rules import (
    changed_lines,
    decided_line,
    decided_lines,
    lines_that_decide,
    note_line,
    prose_of,
    squeezed,
)
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.computation import TaskRules

from .state import RunState


def rules_for_agents(state: RunState) -> str:
    """Return the rules for a prompt. A run that asks no questions about data has no use for them."""
    return state.rulebook.text if state.has_analyst else ""


def rules_of_task(state: RunState, name: str) -> TaskRules:
    """Return the rules for a node's agent. A replay of its task gets the same."""
    seat = state.seats.get(state.dag.nodes[name].agent or "")
    if seat is None or not state.has_analyst:
        return TaskRules()
    if (first := state.rulebook.tasks.get(name)) is None:
        others = (proposal for proposal in state.open_proposals() if proposal.is_answer and proposal.node != name)
        first = TaskRules(state.rulebook.text, state.version, open_answers=tuple(proposal.id for proposal in others))
    return first._replace(instructions=seat.instructions)


# -- writing


def rules_file(state: RunState) -> str:
    """Return the name of the file; empty under `rules=None`."""
    return state.rulebook.path.rpartition("/")[2]


def writes_rules(state: RunState) -> bool:
    """Whether the run's decisions and remembered notes go into a file."""
    return bool(state.rulebook.path) and not state.rulebook.is_fork and state.dry_run is None


def line_to_write(state: RunState, proposal: Proposal) -> str:
    """Return the line that a proposal puts into the file once it is applied; empty if there is none."""
    seat = state.seats.get(proposal.by)
    if not writes_rules(state) or seat is None or not seat.human:
        return ""
    change = proposal.changeset
    choice = change.intent.choice
    if choice is not None and choice.option is not None and not choice.only and not choice.is_from_file:
        return decided_line(choice.name, choice.question, choice.option)
    notes = [note for of_node in change.notes.values() if of_node.is_remembered for note in of_node.added]
    return "\n".join(note_line(masked_text(note.text)) for note in notes)


def is_unwritten(state: RunState, proposal: Proposal) -> bool:
    """Whether a proposal is applied, and its line is not in the file yet."""
    return any(id_ == proposal.id for id_, _ in state.rulebook.unwritten)


# -- answers


def disagreements(state: RunState, name: str) -> dict[str, str]:
    """Return the file's option for each assumption that has another one in a node's answer."""
    if not lines_that_decide(state.rulebook.text):
        return {}
    assumptions = deciding.assumptions_of(state.dag.nodes[name].answer, name).values()
    lines = decided_lines(state.rulebook.text, [(each.name, each.question) for each in assumptions])
    options = ((each, lines.get((each.name, each.question), each.option)) for each in assumptions)
    return {each.name: option for each, option in options if option != each.option}


def rule_changes(state: RunState, name: str, rules: TaskRules | None = None) -> tuple[str, ...]:
    """Return the lines that have changed since a node's answer was written or kept. With any, the answer is marked."""
    spec = state.dag.nodes[name]
    if spec.answer is None or spec.answer.is_memo:
        return ()
    agent = spec.agent or ""
    if rules is None:
        rules = TaskRules(state.rulebook.text, instructions=getattr(state.seats.get(agent), "instructions", None))
    answer = state.rulebook.checked(name, spec.answer)
    changes = []
    if answer.rules != rules.text:
        notes = (*answer.note_texts, *state.nodes[name].notes.texts)
        changes += changed_lines(prose_of(answer.rules, notes), prose_of(rules.text, notes))
        changes += _lines_it_cannot_follow(name, answer, rules.text)
    earlier = state.rulebook.first_instructions.get(agent) if answer.instructions is None else answer.instructions
    if earlier is not None and rules.instructions is not None and earlier != rules.instructions:
        changes += changed_lines(_lines_of(earlier), _lines_of(rules.instructions))
    return tuple(changes)


def _lines_of(instructions: str) -> list[str]:
    return [squeezed(line) for line in instructions.splitlines() if line.strip()]


def _lines_it_cannot_follow(name: str, answer: CodeAnswer, text: str) -> list[str]:
    """Return the decided lines whose assumption or option an answer lacks, unless its agent has already seen that."""
    assumptions = deciding.assumptions_of(answer, name).values()
    offers = {(each.name, each.question, option) for each in assumptions for option in each.options}
    lines = decided_lines(text, [(each.name, each.question) for each in assumptions])
    seen = {key for key, option in decided_lines(answer.rules, lines).items() if (*key, option) not in offers}
    unseen = ((*key, option) for key, option in lines.items() if key not in seen)
    return [f"+ {decided_line(*line)}" for line in unseen if line not in offers]
