"""Words reach a model as a sparse matrix or as a dense one. Which is better depends on the table, so both get turns."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from . import writing
from .pipelines import column_transformer_of, pipeline_around
from .reading import EstimatorCall, TextKey, called_name, literal, nodes_in
from .vectorizers import COUNTS, TFIDF

MAX_DENSE_LAG = 6.0  #: standard errors, beyond which other settings will not make the dense matrix win
_COMPRESSION = "TruncatedSVD"
_DENSE = re.compile(f"toarray|todense|{_COMPRESSION}|sparse_threshold=0")


class MatrixTry(NamedTuple):
    """An experiment on code that can have either matrix, and its gain against that code."""

    is_sparse: bool
    gain: float | None = None
    noise: float | None = None


def has_sparse_words(texts: Mapping[TextKey, str]) -> bool:
    """Return whether some code has a vectorizer, and nothing that makes its matrix dense."""
    code = "\n".join(texts.values())
    return "Vectorizer(" in code and not _DENSE.search(code)


def is_turn_of_sparse(tries: Sequence[MatrixTry], quick_models: int) -> bool:
    """Return whether the next experiment gets the sparse matrix.

    Each quick model tries that first. Then the dense matrix has one try, and the better of the two gets the rest."""
    sparse = [attempt for attempt in tries if attempt.is_sparse]
    dense = [attempt for attempt in tries if not attempt.is_sparse]
    if not sparse or len(sparse) < quick_models:
        return True
    best = max(sparse, key=lambda attempt: attempt.gain or 0.0)
    gain = best.gain or 0.0
    if not dense:
        return best.noise is not None and gain > MAX_DENSE_LAG * best.noise
    return gain > max(0.0, *(attempt.gain or 0.0 for attempt in dense))


def made_sparse(texts: Mapping[TextKey, str], model: EstimatorCall) -> dict[TextKey, str] | None:
    """Return the texts without what makes the words dense for the model's sake; None if there is no such thing."""
    text = texts[model.place]
    pipeline = pipeline_around(text, model.node)
    if pipeline is None or len(pipeline.steps) != 1:
        return None
    [step] = pipeline.steps
    place, transformer = column_transformer_of(step, texts, model.place) or (None, None)
    is_shared = _names_in(texts).count(ast.unparse(step)) > 2  # more than its assignment and this pipeline
    if transformer is None or place != model.place or is_shared:
        return None
    parts = _parts_of(transformer, text)
    edits = [*_without_threshold(text, transformer), *_without_compression(text, parts)]
    if not edits or not any(map(_is_vectorizer, parts)):
        return None
    sparse = {**texts, place: writing.edited(text, edits)}
    used = _names_in(sparse)
    return {key: writing.without_import(other, _COMPRESSION, used) for key, other in sparse.items()}


def _names_in(texts: Mapping[TextKey, str]) -> list[str]:
    return [node.id for text in texts.values() for node in nodes_in(text) if isinstance(node, ast.Name)]


def _is_vectorizer(node: ast.AST) -> bool:
    return isinstance(node, ast.Call) and called_name(node) in (COUNTS, TFIDF)


def _parts_of(transformer: ast.Call, text: str) -> list[ast.AST]:
    """The nodes of a transformer, and those of the variables in it, as of a vectorizer that serves two columns."""
    names = {node.id for node in ast.walk(transformer) if isinstance(node, ast.Name)}
    assignments = (node for node in nodes_in(text) if isinstance(node, ast.Assign))
    values = [node.value for node in assignments if ast.unparse(node.targets[0]) in names]
    return [part for whole in (transformer, *values) for part in ast.walk(whole)]


def _without_threshold(text: str, transformer: ast.Call) -> Iterator[writing.TextEdit]:
    items: list[ast.expr | ast.keyword] = [*transformer.args, *transformer.keywords]
    last = items[-1]
    if isinstance(last, ast.keyword) and last.arg == "sparse_threshold" and literal(last.value) == 0:
        yield writing.TextEdit(writing.span(text, items[-2])[1], writing.span(text, last)[1], "")


def _without_compression(text: str, parts: Sequence[ast.AST]) -> Iterator[writing.TextEdit]:
    for part in parts:
        if isinstance(part, ast.Call) and (words := _compressed_by(part)):
            yield writing.TextEdit(*writing.span(text, part), text[slice(*writing.span(text, words))])
        match part:
            case ast.Tuple([*_, step, ast.Constant() as column]) if _compressed_by(step):
                # The step is now short enough to share a line with its column.
                yield writing.TextEdit(writing.span(text, step)[1], writing.span(text, column)[0], ", ")


def _compressed_by(node: ast.AST) -> ast.expr | None:
    """Return the vectorizer of `make_pipeline(vectorizer, TruncatedSVD(…))`; None for any other node."""
    match node:
        case ast.Call(args=[words, ast.Call() as then]) if called_name(then) == _COMPRESSION and _is_vectorizer(words):
            return words
    return None
