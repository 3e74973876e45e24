"""Finds texts in prompts and answers, whatever has happened to their case, spaces and punctuation."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from functools import lru_cache
from typing import TYPE_CHECKING

if TYPE_CHECKING:  # it loads pandas, which a kept report does not need
    from .values import Scalar

MAX_MATCHED_WORDS = 40  #: code often cuts a long input
#: Scripts without spaces count character by character.
_WORD = re.compile(r"[\u0e00-\u0eff\u3040-\u30ff\u3400-\u9fff]|[^\W_\u0e00-\u0eff\u3040-\u30ff\u3400-\u9fff]+")


@lru_cache(maxsize=100_000, typed=True)
def words_of(value: Scalar) -> str:
    """Return " lost card " for "Lost_card!", so that `in` matches whole words; "" if it has none."""
    if isinstance(value, float) and value.is_integer():
        value = int(value)
    words = _WORD.findall("" if value is None else str(value).replace("\\n", " ").casefold())
    return f" {' '.join(words)} " if words else ""


def mentions(text: Scalar, part: Scalar) -> bool:
    """Return whether a text has all words of a part, in a row."""
    return bool(words_of(part)) and words_of(part) in words_of(text)


def is_part(part: str, text: str) -> bool:
    """Return whether a text has another, and more."""
    if not words_of(part):
        return part != text and part in text
    return words_of(part) != words_of(text) and mentions(text, part)


class PromptIndex:
    """The prompts of a run, by their words."""

    def __init__(self, prompts: Sequence[str]) -> None:
        self.prompts = [words_of(prompt) for prompt in prompts]
        self._exact = prompts
        self._with_word: dict[str, list[int]] = defaultdict(list)
        self._found: dict[str, list[int]] = {}
        for number, prompt in enumerate(self.prompts):
            for word in set(prompt.split()):
                self._with_word[word].append(number)

    def find(self, text: str) -> list[int]:
        """Return the numbers of the prompts that have a text, or else its beginning."""
        if text not in self._found:
            self._found[text] = self._search(text)
        return self._found[text]

    def _search(self, text: str) -> list[int]:
        if words := words_of(text).split():
            return self._with_words(words) or self._with_words(words[:MAX_MATCHED_WORDS])
        signs = text.strip()  # such as "???" or an emoji
        return [number for number, prompt in enumerate(self._exact) if signs and signs in prompt]

    def _with_words(self, words: list[str]) -> list[int]:
        rarest = min((self._with_word.get(word, []) for word in words), key=len)
        phrase = f" {' '.join(words)} "
        return [number for number in rarest if phrase in self.prompts[number]]
