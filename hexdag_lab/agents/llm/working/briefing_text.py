"""What a task's model reads beside its inputs: the follow-up or unmet goal that it serves, and the answers above."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from hexdag_lab.agents.prompts.context import framed_whole, without_tags
from hexdag_lab.agents.prompts.whole_values import whole_text
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.runs.attempt import Briefing
from hexdag_lab.core.runs.computation import AnswerAbove
from hexdag_lab.serialization.values import decode


def briefing_text(briefing: Briefing | None) -> str:
    """Return the paragraphs that follow the step; empty without a briefing.

    They are no part of a recording's key, since earlier releases have recorded these tasks without them."""
    if briefing is None:
        return ""
    paragraphs = []
    if briefing.question:
        paragraphs.append(f"A person has since added this, and the step serves it: {without_tags(briefing.question)}")
    if briefing.unmet:
        reason = framed_whole(masked_text(briefing.unmet), "the check")
        paragraphs.append(f"The results so far have not met the goal: {reason}")
    if (draft := briefing.draft) is not None and draft.inline is not None:
        text = whole_text(decode(draft, draft.inline)).text
        paragraphs.append(f"Your earlier result of this step, which your answer replaces: {framed_whole(text, 'you')}")
    return "".join(f"{paragraph}\n\n" for paragraph in paragraphs)


def words_above_text(answers: Iterable[AnswerAbove]) -> str:
    """Return the paragraphs that follow the inputs; empty unless an agent has computed one of those."""
    return "".join(f"\n\n{words_text(answer)}" for answer in answers if answer.source)


def cuts_text(cuts: Sequence[str]) -> str:
    """Return a paragraph on the results that rest on a cut one; empty without any. It is in no recording's key."""
    if not cuts:
        return ""
    return "\n".join(["\n\nSome inputs are not whole. Say so where it matters.", *map(without_tags, cuts)])


def words_text(answer: AnswerAbove) -> str:
    caveat = " They were written for earlier data, so trust the value where they differ." if answer.is_stale else ""
    return f"An agent has computed {answer.node}, with these words.{caveat}\n{framed_whole(answer.words, answer.node)}"
