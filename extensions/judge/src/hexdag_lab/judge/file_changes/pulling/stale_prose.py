"""Finds the text of a notebook that still names a model which a change replaces. It is pointed out, never rewritten."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator
from pathlib import Path

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.lab.pull.notebook_json import cells_of

MAX_QUOTE_LENGTH = 90
_CALLED_CLASS = re.compile(r"\b([A-Z][A-Za-z]+)\(")
_STRING = re.compile(r"\"[^\"\n]*\"|'[^'\n]*'")
_HTML_TAG = re.compile(r"</?[a-zA-Z][^<>]*>")
_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z][a-z]+")
_KIND = re.compile(r"(Classifier|Regressor|CV)+$")
#: what people write for a class whose name does not spell it
_SPOKEN = {
    "LinearRegression": ("linear model",),
    "KNeighbors": ("nearest neighbou?r", "k-?nn"),
    "SVC": ("svm", "support vector"),
    "SVR": ("svm", "support vector"),
    "LinearSVC": ("svm", "support vector"),
    "GaussianNB": ("naive bayes",),
    "MultinomialNB": ("naive bayes",),
    "MLP": ("neural network",),
    "XGB": ("xgboost",),
    "LGBM": ("lightgbm",),
    "HistGradientBoosting": ("gradient[ -]?boosting",),
}


def stale_prose(notebook: Path, old: Iterable[str], new: Collection[str]) -> list[str]:
    """Return a sentence for each text that names a class which the `old` cells call, and the `new` do not.

    It looks at the Markdown cells, and at the strings in the new cells, such as the label of a printed score."""
    kept = {phrase for name in _classes(new) for phrase in _phrases(name)}
    gone = {phrase for name in _classes(old) for phrase in _phrases(name)} - kept
    if not gone:
        return []
    named = re.compile(rf"\b({'|'.join(sorted(gone))})(classifier|regressor|s)?\b", re.IGNORECASE)
    notes = []
    strings = dict.fromkeys(string for code in new for string in _STRING.findall(code))
    for text in (*_markdown_of(notebook), *strings):
        if match := named.search(text):
            line = next(line for line in text.splitlines() if named.search(line))
            quote = shortened(safe_line(_HTML_TAG.sub("", line).strip("# ")), MAX_QUOTE_LENGTH)
            notes.append(f"Your text still says “{match[0]}”: {quote}")
    return notes


def _classes(texts: Iterable[str]) -> set[str]:
    return {name for text in texts for name in _CALLED_CLASS.findall(text)}


def _phrases(name: str) -> set[str]:
    """Return patterns for a class: RandomForestRegressor is also "random forest"."""
    stem = _KIND.sub("", name) or name
    return {"[ -]?".join(_WORD.findall(stem)).lower(), *_SPOKEN.get(stem, ())}


def _markdown_of(notebook: Path) -> Iterator[str]:
    for cell in cells_of(notebook):
        if cell.get("cell_type") == "markdown":
            yield "".join(cell.get("source", ""))
