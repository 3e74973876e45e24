"""An answer that is put to the vote, as text for an assistant."""

from __future__ import annotations

from base64 import b64encode

from hexdag_lab.agents.prompts.context import framed_lines
from hexdag_lab.core.machine.explain.answers import ShownAnswer, describe_effect
from hexdag_lab.core.machine.explain.diffs import proposal_diff
from hexdag_lab.core.machine.explain.outline import CardOutline
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.runtime.publish.answer_outputs import proposed_output
from hexdag_lab.runtime.publish.answer_results import proposed_result
from hexdag_lab.runtime.publish.run_view import reader_of
from hexdag_lab.serialization.preview import Preview

from .answer_text import warnings_lines, words_text
from .assistant_view import AssistantView, pictures_in
from .node_text import preview_text


def proposed_answer_text(seen: AssistantView, proposal: Proposal, answer: ShownAnswer, tokens: int) -> str:
    """Return its question, words, result and code, as far as the assistant may see them."""
    state, name = seen.view.state, answer.node
    alerts = CardOutline(state, proposal, names_cases=False).alerts
    code = proposal_diff(state, proposal, values=seen.values, hidden=seen.hidden_code).text
    output = proposed_output(state, proposal, reader_of(seen.view))
    lines = [
        *(" ".join([alert["headline"], *alert["details"]]) for alert in alerts),
        f"Proposal {proposal.id} by {proposal.byline}, an answer. With a yes, {describe_effect(proposal)}.",
        f"question: {framed_lines(answer.question, f'question of {name}', tokens // 6)}",
        f"words: {words_text(answer, tokens // 6, rows=seen.values)}",
        f"result: {preview_text(_result(seen, proposal), name, tokens // 6, full=True)}",
        *warnings_lines(output, name, tokens // 6, rows=seen.values),
        f"code: {framed_lines(code, proposal.proposer, tokens // 2)}",
    ]
    return "\n".join(lines)


def proposed_figures(seen: AssistantView, proposal: Proposal) -> list[str]:
    """Return the pictures that it has returned or drawn, as PNG files in base64. They show data."""
    if not seen.values or proposal.answered_node in seen.hidden:
        return []
    figures = proposed_output(seen.view.state, proposal, reader_of(seen.view)).figures
    return [*pictures_in(_result(seen, proposal)), *(b64encode(figure.png).decode() for figure in figures)]


def _result(seen: AssistantView, proposal: Proposal) -> Preview:
    preview = proposed_result(seen.view.state, proposal, reader_of(seen.view))
    if preview.kind == "none":  # its text is the lab's own
        return preview
    return seen.visible_part(proposal.answered_node, preview)
