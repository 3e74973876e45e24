"""The answer of an agent that computes, as text for an assistant. What a model has written stands in frames."""

from __future__ import annotations

from hexdag_lab.agents.prompts.context import framed_lines
from hexdag_lab.core.dag.answer import NEW_WORDS
from hexdag_lab.core.machine.explain.answers import ShownAnswer, describe_stale
from hexdag_lab.serialization.answer_output import AnswerOutput

WORDS_NEED_ROWS = "not shown, because they quote the data; that needs rows=True"


def warnings_lines(output: AnswerOutput, node: str, tokens: int, *, rows: bool) -> list[str]:
    """Return what its function has warned of. Without `rows`, that is only the categories."""
    categories = (warning.partition(":")[0] for warning in output.warnings)
    text = "\n".join(output.warnings if rows else categories)
    return [f"warnings: {framed_lines(text, f'warnings of {node}', tokens)}"] if text else []


def words_text(answer: ShownAnswer, tokens: int, *, rows: bool) -> str:
    """Return its words with the lab's remarks. `rows` is whether the assistant may see the data in results."""
    lines = []
    if answer.words:
        lines.append(framed_lines(answer.words, f"words of {answer.node}", tokens) if rows else WORDS_NEED_ROWS)
    if answer.stale:
        lines.append(f"{describe_stale(answer)} A person can ask for new ones with the note {NEW_WORDS!r}.")
    return "\n".join([*lines, *answer.remarks])
