"""Tells whether the user compares the model with others, so that its replacement would cost the comparison a member."""

from __future__ import annotations

import ast
import re

from .code import called_name
from .flow import ModelFlow, ModelSet
from .replacement import ReplacedModel

ENSEMBLE = re.compile(r"Voting|Stacking|Bagging|SelectFrom|RFE|Imputer|FeatureSelector")
SAVES = re.compile(r"\b(dump|save|save_model|log_model|write_\w+)\(")
_SCORES = re.compile(r"(?i)score$|error$|_loss$|^cross_val|_report$|accuracy|^r?mse$|^mae$|^auc$")
_FINAL = re.compile(r"(?i)final|best|chosen|selected")


def has_score(flow: ModelFlow, code: ast.AST) -> bool:
    """Return whether some code computes a score, also by a user-defined function."""
    for call in (node for node in ast.walk(code) if isinstance(node, ast.Call)):
        inside = ast.walk(flow.function_of(call) or call)
        if any(_SCORES.search(called_name(node)) for node in (call, *inside) if isinstance(node, ast.Call)):
            return True
    return False


def rivals_of(model: ReplacedModel) -> ModelSet:
    """Return the models of other kinds that the user scores beside the original."""
    flow, new = model.flow, model.new
    if any(ENSEMBLE.search(called_name(outer)) for outer in new.text.around(new.call) if isinstance(outer, ast.Call)):
        return frozenset()
    calls = (node for text in model.code for node in text.nodes if isinstance(node, ast.Call))
    scored = [flow.models_of(call) for call in calls if _SCORES.search(called_name(call))]
    if any(models & model.namesakes and new.call not in models for models in scored) and _is_final(model):
        return frozenset()  # the original kind has had its turn, and stays in the comparison
    # A loop over a list that has the original kind is a comparison of its own.
    apart = (models for models in scored if new.call in models or models.isdisjoint(model.namesakes))
    return frozenset().union(*apart) - model.namesakes - {new.call}


def _is_final(model: ReplacedModel) -> bool:
    """Whether the user makes the model once more after the choice, as `final_model` or to save it."""
    for variable in model.flow.variables:
        if variable.models == {model.new.call}:
            statements = (ast.unparse(text.statement_of(node)) for text, node in variable.uses)
            if _FINAL.search(variable.name) or any(map(SAVES.search, statements)):
                return True
    return False
