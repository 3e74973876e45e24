"""Reads the pipeline around a model, and the column transformer in it."""

from __future__ import annotations

import ast
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from .reading import TextKey, called_name, nodes_in


class ModelPipeline(NamedTuple):
    """A pipeline that is written out, and ends in the model.

    Attributes:
        items: Its arguments, or its pairs of a name and a step. The last has the model.
        steps: Those before the model, without their names.
    """

    items: Sequence[ast.expr]
    steps: Sequence[ast.expr]
    has_names: bool


def pipeline_around(text: str, model: ast.Call) -> ModelPipeline | None:
    """Return the pipeline whose last step is the construction of a model; None if there is none."""
    for node in nodes_in(text):
        match node:
            case ast.Call(args=[*steps, last]) if last is model and called_name(node) == "make_pipeline":
                return ModelPipeline(node.args, steps, has_names=False)
            case ast.List(elts=[*pairs, ast.Tuple(elts=[_, last])]) if last is model and _is_of_pipeline(node, text):
                steps = [pair.elts[-1] for pair in pairs if isinstance(pair, ast.Tuple)]
                return ModelPipeline(node.elts, steps, has_names=True) if len(steps) == len(pairs) else None
    return None


def _is_of_pipeline(pairs: ast.List, text: str) -> bool:
    """Whether a list of names and models is the steps of a `Pipeline`, and not one that the user compares."""
    calls = (node for node in nodes_in(text) if isinstance(node, ast.Call) and called_name(node).endswith("Pipeline"))
    return any(pairs in (*call.args, *(keyword.value for keyword in call.keywords)) for call in calls)


def column_transformer_of(
    step: ast.expr, texts: Mapping[TextKey, str], place: TextKey
) -> tuple[TextKey, ast.Call] | None:
    """Return where a step of the text at `place` is constructed, if it is a column transformer that is written out."""
    definitions = [(place, step)]
    if isinstance(step, ast.Name):
        assignments = ((key, node) for key, text in texts.items() for node in nodes_in(text))
        definitions = [
            (key, node.value)
            for key, node in assignments
            if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == step.id
        ]
    match definitions:
        case [(key, ast.Call() as call)] if _lists_its_steps(call):
            return key, call
    return None


def _lists_its_steps(call: ast.Call) -> bool:
    if called_name(call) == "make_column_transformer":
        return bool(call.args)
    if called_name(call) != "ColumnTransformer":
        return False
    arguments = [*call.args[:1], *(keyword.value for keyword in call.keywords if keyword.arg == "transformers")]
    return any(isinstance(argument, ast.List) and argument.elts for argument in arguments)
