"""Tells whether two experiments differ only in comments and layout."""

from __future__ import annotations

import ast
from collections.abc import Iterable
from functools import lru_cache

from ...dag.cells import has_regions, statements_of
from ...dag.changeset import Changeset, NodeChange
from ...dag.code.proposed_text.changes import text_params
from ...dag.code.source.text_nodes import is_text
from ...dag.dag import Dag
from ...dag.node import REPLACED, SOURCE, NodeSpec
from ...dag.regions import regions_in, with_regions


def code_key(dag: Dag, changeable: Iterable[str]) -> str:
    """Return the digest that a graph would have without the comments and the layout of some nodes."""
    changes = {}
    for name in changeable:
        spec = dag.nodes.get(name)
        if spec is not None and (bare := _normalize_node(spec)).digest != spec.digest:
            changes[name] = NodeChange(spec.digest, bare)
    return dag.apply(Changeset(dag.digest, changes)).digest.hex()


def _normalize_node(spec: NodeSpec) -> NodeSpec:
    if has_regions(spec):
        return with_regions(spec, {key: _normalize(text) for key, text in regions_in(spec).items()})
    if is_text(spec) and REPLACED in spec.params:
        return spec.but(params={**spec.params, **text_params(_normalize(str(spec.params[SOURCE])), "")})
    return spec


@lru_cache(maxsize=256)
def _normalize(text: str) -> str:
    try:
        return "\n".join(map(ast.unparse, statements_of(text)))
    except (SyntaxError, ValueError, RecursionError, MemoryError):  # it then repeats only the very same text
        return text
