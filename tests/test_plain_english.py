"""The package names the user, the owner or the voter. A reader cannot tell who a bare "she" is."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[1]
SOURCES = {".py", ".js", ".ts", ".tsx", ".css", ".md"}
#: A word of a sentence, or a part of a name in any style of case.
PRONOUN = re.compile(
    r"(?<![A-Za-z])(?:she|hers?|herself)(?![a-z])"
    r"|(?:She|Hers?|Herself)(?![a-z])"
    r"|(?<![A-Za-z])(?:SHE|HERS?|HERSELF)(?![A-Za-z])"
)
#: What was stored has to stay: one value of `Deal.pairs`.
STORED_VALUE = re.compile(r'pairs.*"hers"')


def lines_with_pronouns(text: str) -> list[str]:
    # The pattern is too slow for every line of the package.
    suspects = (line for line in text.splitlines() if "her" in line.lower() or "she" in line.lower())
    return [line.strip() for line in suspects if PRONOUN.search(line) and not STORED_VALUE.search(line)]


def test_no_name_or_text_calls_the_user_she() -> None:
    found = {}
    for file in (*ROOT.glob("hexdag_lab/**/*"), *ROOT.glob("extensions/judge/src/**/*")):
        if file.suffix not in SOURCES or "bundles" in file.parts or file.name == "stored_names.py":
            continue
        if lines := lines_with_pronouns(file.read_text("utf-8")):
            found[file.relative_to(ROOT).as_posix()] = lines
    assert found == {}


@pytest.mark.parametrize("line", ["# if she has voted", "keeps_hers = True", "class HerCode:", "isHers", "HER_FILE"])
def test_a_pronoun_is_found_in_texts_and_in_names(line: str) -> None:
    assert lines_with_pronouns(line) == [line]


@pytest.mark.parametrize("line", ["other", "Here", "SHELL", "MAX_OTHERS", 'pairs == "hers"'])
def test_longer_words_and_stored_values_pass(line: str) -> None:
    assert lines_with_pronouns(line) == []
