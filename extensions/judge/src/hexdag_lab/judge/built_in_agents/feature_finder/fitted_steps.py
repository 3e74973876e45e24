"""The steps that the model can fit on its training rows: TF-IDF for words, and target encoding for large categories."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from typing import Any

import numpy as np
import pandas as pd
from sklearn.feature_extraction.text import TfidfVectorizer
from sklearn.linear_model import Ridge
from sklearn.preprocessing import OneHotEncoder

from .candidates import ID_NAME, is_code, is_whole
from .categories import MAX_CATEGORIES, has_texts
from .recipe import Feature
from .screening import Matrix, TrainingSample, as_matrix

FOLDS = 4
MIN_TARGET_CATEGORIES = MAX_CATEGORIES // 2  #: fewer are easier to read as indicators
MIN_REPEATED_SHARE = 0.15  #: of the rows, whose category another row has too
MIN_ID_ROWS = 10  #: for each value of an id, such as a shop's. With fewer, it names an order or a case
MIN_SPREAD = 0.02  #: of the labels' variance, which must be left within the categories
MIN_PHRASE_SHARE = 0.2  #: of the texts, which have several words
MIN_COMPRESSED_TERMS = 80  #: twice the components, so that each fold has enough
MAX_COUNTED_TEXTS = 1_000
MAX_CHARACTERS = 2_000  #: of a text, as far as the screening reads it
#: A model that remembers people would not do as well for new ones, and the user has left that column out.
_PERSON = re.compile(r"(?i)patient|subject|customer|client|user|session|person|participant|member|account|employee")
_TWO_WORDS = re.compile(r"[^\W\d]{2}\w*\W[\W\d]*[^\W\d]")  #: unlike "Store 17"
_UNSPACED_SCRIPT = re.compile("[\u0e00-\u0eff\u1000-\u109f\u1780-\u17ff\u3040-\u30ff\u3400-\u9fff]{4}")


def steps_for(
    values: pd.Series, *, is_unused: bool, can_add_indicators: bool, was_text: bool = False
) -> Iterator[Feature]:
    """Yield the fitted steps that suit a column of the training rows. If it `was_text`, the file has numbered it."""
    name = str(values.name)
    known = values.dropna()
    is_text = has_texts(values)
    if not is_text and not (values.dtype.kind in "iuf" and (was_text or _names_things(known))):
        return
    texts = known.astype(str)
    is_rare = len(texts) < MIN_ID_ROWS * texts.nunique()
    if is_unused and ID_NAME.search(name) and (is_rare or _PERSON.search(name)):
        return
    fewest = MAX_CATEGORIES
    if is_unused:
        fewest = MIN_TARGET_CATEGORIES if can_add_indicators else 1
    if texts.nunique() <= fewest:
        return
    if texts.duplicated(keep=False).mean() >= MIN_REPEATED_SHARE:
        yield Feature(f"{name}_target_mean", "", (name,), step="means")
    if not is_text or ID_NAME.search(name) or texts.nunique() <= MIN_TARGET_CATEGORIES:
        return
    written = texts[texts.str.strip() != ""].astype(object)
    if written.map(_UNSPACED_SCRIPT.search).notna().mean() >= MIN_PHRASE_SHARE:
        yield Feature(f"{name}_tfidf", "", (name,), step="characters")
    elif written.map(_TWO_WORDS.search).notna().mean() >= MIN_PHRASE_SHARE:
        yield Feature(f"{name}_tfidf", "", (name,), step="words", has_many_terms=_has_many_terms(written))


def _has_many_terms(texts: pd.Series) -> bool:
    """Whether the texts have a large vocabulary, counted as `TfidfVectorizer(min_df=2)` does."""
    split = TfidfVectorizer().build_analyzer()
    counts = Counter(word for text in texts.head(MAX_COUNTED_TEXTS) for word in set(split(text[:MAX_CHARACTERS])))
    return sum(count > 1 for count in counts.values()) >= MIN_COMPRESSED_TERMS


def _names_things(numbers: pd.Series) -> bool:
    return is_code(numbers) or (bool(ID_NAME.search(str(numbers.name))) and is_whole(numbers))


def fixes_label(values: pd.Series, sample: TrainingSample) -> bool:
    """Return whether rows with the same value have the same label, as the visits of one patient do."""
    codes = pd.factorize(values.astype(object).astype(str))[0]
    is_repeated = pd.Series(codes).duplicated(keep=False).to_numpy()
    targets = pd.DataFrame(sample.targets[is_repeated])
    within = targets - targets.groupby(codes[is_repeated]).transform("mean")
    return bool(within.var().sum() < MIN_SPREAD * targets.var().sum())


def what_it_tells(feature: Feature, values: pd.Series, sample: TrainingSample) -> Matrix:
    """Return for each row what a linear model makes of a step, if it was fitted on other rows.

    The screening can then treat the step as one column for each target. Raises `ValueError` if no word is left."""
    encoded = _encode(feature, values.astype(object).fillna("").astype(str))
    groups = pd.factorize(sample.groups)[0]
    folds = np.random.default_rng(1).permutation(groups.max() + 1)[groups] % FOLDS
    predicted = np.zeros_like(sample.targets)
    for fold in np.unique(folds):
        scored = folds == fold
        model = Ridge(solver="lsqr", tol=1e-3).fit(encoded[~scored], sample.targets[~scored])
        predicted[scored] = model.predict(encoded[scored]).reshape(scored.sum(), -1)
    return np.hstack([as_matrix(column) for column in predicted.T])


def _encode(feature: Feature, texts: pd.Series) -> Any:
    if feature.step == "means":
        return OneHotEncoder().fit_transform(texts.to_numpy(object)[:, None])
    analyzer = "char" if feature.step == "characters" else "word"
    vectorizer = TfidfVectorizer(analyzer=analyzer, ngram_range=(1, 2), min_df=2, sublinear_tf=True)
    return vectorizer.fit_transform(texts.str[:MAX_CHARACTERS])
