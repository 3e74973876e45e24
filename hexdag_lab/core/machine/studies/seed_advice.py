"""Takes the advice to seed the user's model off a proposal that seeds or replaces it."""

from __future__ import annotations

import ast
from collections.abc import Mapping
from contextlib import suppress

from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.core.dag.regions import RegionKey
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.studies.plan_parts import ModelFacts


def is_about_seed_of(finding: Finding, model: ModelFacts) -> bool:
    """Return whether a finding is about the model's seed, and not that of the split, a transformer or another line."""
    return finding.check == "repeatable" and model.class_name in finding.text.split()


def settles_seed(model: ModelFacts, changes: Mapping[RegionKey, tuple[str, str]]) -> bool:
    """Return whether a change seeds or removes the model's call. `changes` has each region's old and new text."""
    if model.place is None:
        return False
    name = model.class_name
    gone = {key: _count_unseeded(name, old) - _count_unseeded(name, new) for key, (old, new) in changes.items()}
    # The call may only have moved to another region.
    return gone.get(model.place.file or model.place.cell, 0) > 0 and sum(gone.values()) > 0


def _count_unseeded(class_name: str, text: str) -> int:
    nodes: list[ast.AST] = []
    with suppress(SyntaxError):
        nodes = [node for statement in statements_of(text) for node in ast.walk(statement)]
    calls = (node for node in nodes if isinstance(node, ast.Call))
    return sum(_called_name(call) == class_name and not _has_seed(call) for call in calls)


def _called_name(call: ast.Call) -> str:
    return getattr(call.func, "id", getattr(call.func, "attr", ""))


def _has_seed(call: ast.Call) -> bool:
    return any(keyword.arg == "random_state" and ast.unparse(keyword.value) != "None" for keyword in call.keywords)
