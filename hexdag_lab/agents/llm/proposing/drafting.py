"""`draft_change`: writes the prompt and the form for one occasion, and turns the model's answer into a change."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any, NamedTuple

from hexdag_lab.agents.assistants.tools.case_text import bad_cases_text, prompts_text
from hexdag_lab.agents.llm.asking import ask_about, goal_text, link_of, rules_of
from hexdag_lab.agents.llm.reading import (
    described_inputs,
    look_function,
    preview_function,
    results_read,
    stages_read,
    surroundings_text,
    whole_results_text,
)
from hexdag_lab.agents.llm.whole_inputs import WholeInputs
from hexdag_lab.agents.models.config import (
    Mind,
    ModelQuestion,
)
from hexdag_lab.agents.prompts.change_steps import change_of, in_own_names, new_names, objections
from hexdag_lab.agents.prompts.context import (
    PREVIEW,
    brief,
    framed,
    framed_lines,
    operation_doc,
)
from hexdag_lab.agents.prompts.discussion import actions_text, messages_text, words_of
from hexdag_lab.agents.prompts.forms import (
    MAX_STEPS,
    MAX_STEPS_IN_PLAN,
    MAX_TASKS_IN_PLAN,
    WordsAnswer,
    change_form,
)
from hexdag_lab.agents.prompts.run_inputs import inputs_text
from hexdag_lab.agents.prompts.signatures import operation_text
from hexdag_lab.agents.prompts.task_operations import takers_text, task_operations
from hexdag_lab.core.base.wording import spell_cost
from hexdag_lab.core.dag.catalog import MAX_SHOWN, Operation, operation_of
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.source.text_nodes import own_params
from hexdag_lab.core.machine.proposals.lineage import came_too_late
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Request
from hexdag_lab.core.proposals.turn import AgentTurn
from hexdag_lab.runtime.agents.agent_runner import Context
from hexdag_lab.runtime.agents.prompts import change_prompts, find_prompts
from hexdag_lab.runtime.agents.stored_catalog import catalog_for

from .people_text import notes_and_noes_text
from .prompts import (
    HOW_TO_PROMPT,
    goal_check_text,
    how_to_text,
    later_turns_text,
)
from .proposals_text import latest, open_changes_text, own_proposals_text

MAX_OPERATIONS_IN_PLAN = 50  #: of a larger catalog, a planner sees those that match its goal best


class DraftOccasion(NamedTuple):
    """The reason for asking a model for a change.

    about  the subject of the call in the journal;  by  the agent that would propose the change
    text   the event or the request;  line  the same for the prompt;  focus  the nodes that it mentions
    """

    instructions: str
    about: str
    by: str
    text: str
    line: str
    focus: tuple[str, ...] = ()
    turn: AgentTurn | None = None


async def draft_change(mind: Mind, context: Context, occasion: DraftOccasion, edits: bool) -> Changeset:
    """A model's change of the head version; empty if it has none."""
    state, asked = context.run.state, _feedback(context)
    goal = goal_text(mind, state.discussion.goal)
    context = context._replace(catalog=catalog_for(state, context.agent, context.catalog, context.shipping))
    catalogued = _operations_for(mind, context, occasion)
    takers = task_operations(state, context.catalog)
    operations = (*catalogued, *takers)
    inputs = await described_inputs(context.run, loads_large=mind.plans or bool(takers))
    results, missing = results_read(context, mind)
    read = WholeInputs(results)
    stages = stages_read(mind, context.run)
    prompts = find_prompts(context.run, stages) if edits else {}
    replaced = "" if occasion.turn is None else occasion.turn.proposal
    prompt = [
        goal,
        *([_catalog_text(catalogued, context)] if catalogued or not takers else []),
        *([takers_text(takers, state.seats)] if takers else []),
        how_to_text(mind, operations, edits and bool(state.nodes)) + (HOW_TO_PROMPT if prompts else ""),
        *later_turns_text(mind, state),
        *goal_check_text(state),
        *inputs_text(inputs, values=mind.sees_inputs, for_tasks=bool(takers)),
        brief(state, occasion.focus, mind.context_tokens, preview_function(context.run)),
        *(_long_params(state, mind) if mind.plans else ()),
        *actions_text(state),
        *surroundings_text(context.run, occasion.focus, None, mind),
        *whole_results_text(read),
        *missing,
        *bad_cases_text(context.run, stages),
        *prompts_text(prompts),
        *open_changes_text(state, replaced),
        own_proposals_text(state, context.agent, replaced),
        *(notes_and_noes_text(context.run) if mind.plans else ()),
        *messages_text(state, context.agent),
        *_requests_text(context, occasion.turn),
        occasion.line,
    ]
    form: Any = WordsAnswer
    is_message = occasion.turn is not None and occasion.turn.occasion == "message"
    if operations or (edits and state.nodes) or not is_message:
        most = most_steps(state, context.agent, mind)
        form = change_form(
            operations,
            sorted(state.dag.entries),
            edits,
            most,
            inputs=list(inputs),
            plans=mind.plans,
            prompts=list(prompts),
        )

    def set_prompts(texts: dict[str, str]) -> Changeset:
        assert context.shipping is not None
        return change_prompts(context.run, context.shipping, prompts, texts)

    def change_for(answer: Any) -> Changeset | list[str]:
        # Also the operations that are not shown, because they limit the parameters of their nodes.
        known = (*context.catalog.operations, *takers)
        replans = state if mind.plans else None
        change = change_of(answer, state.dag, known, inputs=inputs, replans=replans, set_prompts=set_prompts)
        revised = None if occasion.turn is None else state.proposals.get(occasion.turn.proposal)
        if isinstance(change, Changeset) and came_too_late(revised):
            return change.with_intent(interrupts_targets=True)
        return change

    def errors_in(answer: Any) -> list[str]:
        made = change_for(answer)
        if isinstance(made, Changeset):
            made = [] if made.empty else objections(made, state, occasion.by)
        return [in_own_names(error, new_names(answer, state.dag, inputs)) for error in made]

    # Recordings of all releases have the catalog in these words.
    listed = "; ".join(f"{o.name}: {operation_doc(o) or 'no description'} (risk {o.risk})" for o in operations)
    question = ModelQuestion(
        "propose",
        occasion.about,
        occasion.instructions,
        "\n\n".join(prompt),
        form,
        partial(state.spending, context.agent),
        objections=errors_in,
        called=context.called,
        look=look_function(state, mind),
        matter="\n".join([goal, f"Operations: {listed}", occasion.text, asked]) + read.recording_key,
        link=link_of(context),
        rules=rules_of(context),
    )
    answer = await ask_about(mind, question, read)
    change = change_for(answer)
    assert isinstance(change, Changeset)
    return change if form is WordsAnswer else change.because(change.reason, title=answer.title or "")


def _operations_for(mind: Mind, context: Context, occasion: DraftOccasion) -> tuple[Operation, ...]:
    """The operations that match an occasion best, and those of a proposal that is revised."""
    state, catalog = context.run.state, context.catalog
    words = " ".join([state.discussion.goal, mind.goal, occasion.text, _feedback(context), *occasion.focus])
    shown: set[str | None] = {
        one.name for one in catalog.relevant(words, MAX_OPERATIONS_IN_PLAN if mind.plans else MAX_SHOWN)
    }
    if occasion.turn is not None and (own := state.proposals.get(occasion.turn.proposal)) is not None:
        shown.update(operation_of(state.operations, spec) for spec in own.changeset.new_specs.values())
    return tuple(one for one in catalog.operations if one.name in shown)


def _catalog_text(operations: Sequence[Operation], context: Context) -> str:
    state = context.run.state
    ran = {}
    for name, rec in state.nodes.items():
        if rec.calls.cost and (operation := operation_of(state.operations, state.dag.nodes[name])):
            cost = spell_cost(rec.calls.cost, is_estimate=rec.calls.estimated > 0)
            ran[operation] = f"; as {name}, its calls of models cost {cost}"
    lines = [operation_text(operation, ran) for operation in operations] or ["none"]
    if hidden := len(context.catalog) - len(operations):
        lines.append(f"{hidden} more match the task less, and are left out.")
    return "\n".join(["Operations:", *lines])


def _long_params(state: RunState, mind: Mind) -> list[str]:
    """The part of a prompt with the values that a node's line cuts. A planner can only extend a list that it sees."""
    lines = []
    for name, spec in sorted(state.dag.nodes.items()):
        values = {param: repr(masked(param, value)) for param, value in own_params(spec).items()}
        lines += [f"{name}: {param}={text}" for param, text in values.items() if len(text) > PREVIEW]
    text = framed_lines("\n".join(lines), "parameters", mind.context_tokens)
    return [f"Long parameters:\n{text}"] if lines else []


def has_takers(state: RunState) -> bool:
    return any(seat.does for seat in state.seats.values())


def steps_in_form(state: RunState, mind: Mind) -> int:
    if not mind.plans:
        return MAX_STEPS
    return MAX_TASKS_IN_PLAN if has_takers(state) else MAX_STEPS_IN_PLAN


def most_steps(state: RunState, agent: str, mind: Mind) -> int:
    most = steps_in_form(state, mind)
    caps = state.seats[agent].limits.nodes
    return most if caps is None else max(1, min(most, caps))


def _open_requests(context: Context) -> list[Request]:
    """The requests for changes, without those on earlier revisions of a change that is applied."""
    proposals = context.run.state.proposals
    settled = set()
    for proposal in proposals.values():
        earlier = proposal.in_reply_to if proposal.version is not None else ""
        while earlier in proposals:
            settled.add(earlier)
            earlier = proposals[earlier].in_reply_to
    return [request for id_, requests in context.feedback.items() if id_ not in settled for request in requests]


def _requests_text(context: Context, turn: AgentTurn | None) -> list[str]:
    """The part of a prompt with requests for changes, unless it has the whole review of a proposal."""
    asked = _open_requests(context)
    if not asked or (turn is not None and turn.proposal):
        return []
    lines = latest([f"- {words_of(context.run.state, request.by, request.text)}" for request in asked])
    return ["\n".join(["What voters ask of you:", *lines])]


def _feedback(context: Context) -> str:
    """The requests for changes, as recordings have them."""
    asked = [request for requests in context.feedback.values() for request in requests]
    return " ".join(latest([framed(request.text, request.by, len(request.text)) for request in asked]))
