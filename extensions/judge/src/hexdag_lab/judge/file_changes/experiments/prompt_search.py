"""Tells the strings that make up a prompt from the other strings of some code, by the requests that it has sent."""

from __future__ import annotations

from collections.abc import Container, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from hexdag_lab.core.dag.regions import RegionTexts
from hexdag_lab.core.studies.plan_parts import PromptText
from hexdag_lab.core.studies.prompt_literals import literals_in
from hexdag_lab.core.studies.prompt_template import PromptTemplate, flattened, is_sentence

SAMPLED_PROMPTS = 20
MIN_SHARE_OF_PROMPTS = 0.4  #: a chain has two kinds of requests
MIN_SHARE_OF_TEXT = 0.6  #: of a template with a placeholder of the user's own invention, such as <TEXT>


class FoundText(NamedTuple):
    """A string that may be a prompt."""

    place: PromptText
    template: PromptTemplate


def find_prompt_texts(
    regions: RegionTexts, prompts: Sequence[str], *, of_judge: Sequence[str] = (), fixed: Container[str] = ()
) -> list[FoundText]:
    """Return the strings whose words are in most of some prompts.

    Args:
        of_judge: The prompts of a judge, whose strings belong to the grader.
        fixed: The values of other strings that must stay, such as labels.
    """
    candidates = [found for found in _sentences_in(regions) if found.template.value() not in fixed]
    candidates = [found for found in candidates if not is_in_most(found.template, of_judge)]
    whole = [found for found in candidates if is_in_most(found.template, prompts)]
    return whole or [found for found in candidates if is_in_most(found.template, prompts, MIN_SHARE_OF_TEXT)]


def is_in_most(template: PromptTemplate, prompts: Sequence[str], min_share: float = 1.0) -> bool:
    """Return whether a template is part of the prompts of one kind, and not just of a few rows."""
    # An odd step, because two kinds of requests often take turns.
    sample = prompts[:: len(prompts) // SAMPLED_PROMPTS | 1]
    count = sum(template.is_in(flattened(prompt), min_share=min_share) for prompt in sample)
    return count > MIN_SHARE_OF_PROMPTS * len(sample)


def _sentences_in(regions: RegionTexts) -> Iterator[FoundText]:
    code = "\n".join(regions.values())
    for key, region in regions.items():
        with suppress(SyntaxError, ValueError):  # such as a cell in another language
            for number, literal in enumerate(literals_in(key, region)):
                style = literal.style_in(code)
                if not literal.is_key and is_sentence(template := literal.template(style)):
                    yield FoundText(PromptText(key, number, style), template)
