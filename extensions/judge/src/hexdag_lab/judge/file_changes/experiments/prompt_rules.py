"""What an experiment may change in a file that scores a language model: the words of its prompt, and nothing else."""

from __future__ import annotations

import ast
import json
import re
from collections.abc import Iterable, Iterator, Sequence

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import listed, shortened
from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.core.dag.regions import RegionKey
from hexdag_lab.core.studies.plan_parts import PromptText
from hexdag_lab.core.studies.prompt_literals import StringLiteral, is_code, is_json, literals_in
from hexdag_lab.core.studies.prompt_template import PromptTemplate

MIN_WORDS_OF_ROW = 3  #: a shorter input may be in a prompt by chance
MAX_WORDS_OF_ROW = 12  #: so many words in a row are a copy, also of a longer input
MAX_QUOTE_LENGTH = 40
#: Scripts without spaces count character by character.
_WORD = re.compile(r"[\u0e00-\u0eff\u3040-\u30ff\u3400-\u9fff]|[^\W_\u0e00-\u0eff\u3040-\u30ff\u3400-\u9fff]+")


def check_prompt_change(
    where: str, key: RegionKey, old: str, new: str, texts: Iterable[PromptText], inputs: Sequence[str]
) -> None:
    """Raise `Refused` unless a region differs only in the words of some `texts`, and copies none of the `inputs`."""
    own = [text for text in texts if text.region == key]
    before = literals_in(key, old)
    try:
        after = literals_in(key, new)
        is_same_code = len(after) == len(before) and _code_of(key, old, before, own) == _code_of(key, new, after, own)
    except (SyntaxError, ValueError) as error:
        raise Refused(f"{where} cannot be read: {error}", rule="unfit-code", fix="mend its quotes") from None
    if not is_same_code:
        quotes = [repr(_beginning_of(before[text.number].template(text.style))) for text in own]
        why = "The code, the grader, the rows and the model's name stay"
        fix = f"change only the words inside the string that begins with {listed(quotes, most=3)}. {why}"
        raise Refused(f"the change of {where} goes beyond the text of the prompt", rule="may-change", fix=fix)
    for text in own:
        was = before[text.number].template(text.style)
        now = _template_of(where, after[text.number], text)
        _check_placeholders(where, was, now)
        if copies_row(was.text, now.text, inputs):
            fix = "describe what such rows have in common, or write an example of your own"
            raise Refused(f"the new prompt in {where} copies a scored row", rule="rows-in-prompt", fix=fix)


def _code_of(key: RegionKey, region: str, literals: Sequence[StringLiteral], texts: Iterable[PromptText]) -> str:
    return without_texts(key, region, [literals[text.number] for text in texts])


def _beginning_of(template: PromptTemplate) -> str:
    return shortened(template.with_placeholders().strip(), MAX_QUOTE_LENGTH)


def _template_of(where: str, literal: StringLiteral, text: PromptText) -> PromptTemplate:
    if not isinstance(literal.value, str) and text.style != "f-string":
        fix = "leave out the f, and keep its placeholders as they are"
        raise Refused(f"the prompt in {where} may not become an f-string", rule="placeholders", fix=fix)
    try:
        return literal.template(text.style)
    except ValueError:
        fix = "write {{ and }} for a brace that is no placeholder"
        raise Refused(f"the prompt in {where} has a single brace", rule="placeholders", fix=fix) from None


def _check_placeholders(where: str, old: PromptTemplate, new: PromptTemplate) -> None:
    """Refuses a prompt that loses or adds a placeholder. A new one could show the model the label, or run code."""
    before, after = old.all_placeholders(), new.all_placeholders()
    if lost := list(before - after):
        text = f"the new prompt in {where} lacks the placeholder {lost[0]}"
        raise Refused(text, rule="placeholders", fix=f"keep {listed(list(before.elements()))}")
    if added := list(after - before):
        fix = "leave it out" if old.style == "verbatim" else "leave it out, or write {{ and }} for plain braces"
        text = f"the new prompt in {where} adds the placeholder {shortened(added[0], MAX_QUOTE_LENGTH)}"
        raise Refused(text, rule="placeholders", fix=fix)


def copies_row(old: str, new: str, inputs: Iterable[str]) -> bool:
    """Return whether a prompt newly has the words of a row's input."""
    before, after = (f" {' '.join(_words_in(text))} " for text in (old, new))
    return any(phrase in after and phrase not in before for row in inputs for phrase in _phrases_of(row))


def _words_in(text: str) -> list[str]:
    return _WORD.findall(text.casefold())


def _phrases_of(row: str) -> Iterator[str]:
    words = _words_in(row)
    if len(words) >= MIN_WORDS_OF_ROW:
        for first in range(max(1, len(words) - MAX_WORDS_OF_ROW + 1)):
            yield f" {' '.join(words[first : first + MAX_WORDS_OF_ROW])} "


def without_texts(key: RegionKey, region: str, literals: Iterable[StringLiteral]) -> str:
    """Return what is equal for two regions if they differ only in some of their strings, and in their layout."""
    for literal in sorted(literals, key=lambda literal: -literal.start):
        region = f'{region[: literal.start]}""{region[literal.end :]}'
    if is_code(key):
        return "\n".join(map(ast.dump, statements_of(region)))
    return json.dumps(json.loads(region)) if is_json(key) else region.strip()
