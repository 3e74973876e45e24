"""Renames the variables and functions that call the new model, or its results, by the old one's name."""

from __future__ import annotations

import ast
import builtins
import re
from collections.abc import Container, Iterator
from typing import NamedTuple

from hexdag_lab.core.dag.code.syntax import Function
from hexdag_lab.judge.file_changes.text_edits import TextEdit

from .code import PlacedEdits, are_allowed, called_name
from .flow import FlowVariable
from .replacement import ReplacedModel

_READS_NAMES_FROM_TEXT = re.compile(r"run_\w+_magic|system|getoutput|eval|exec|query|globals|locals|vars|\w+attr")


class RenamedVariables(NamedTuple):
    """The edits, the new name for each old one, and the variables that have to keep theirs."""

    edits: PlacedEdits
    names: dict[str, str]
    kept: list[FlowVariable]


def rename_variables(model: ReplacedModel, frozen: Container[str]) -> RenamedVariables:
    """Return how the variables are renamed. Nothing changes in the `frozen` functions, such as a custom metric."""
    result = RenamedVariables([], {}, [])
    in_text = set(_names_in_text(model))
    for variable in misnamed_variables(model):
        taken = {*model.words, *result.names.values(), *vars(builtins)}
        free = (name for name in model.renaming.names_for(variable.name) if name not in taken)
        name = result.names.get(variable.name) or next(free)
        edits = edits_of(variable, name)
        is_fixed = variable.is_fixed or variable.name in in_text or _is_in_function(variable, frozen)
        if not edits or is_fixed or _is_shared(model, variable) or _has_two_models(model, variable):
            result.kept.append(variable)
        else:
            result.edits.extend(edits)
            result.names[variable.name] = name
    return result


def misnamed_variables(model: ReplacedModel) -> Iterator[FlowVariable]:
    """Yield the variables that come from the new model, and have the old one's name."""
    for variable in model.flow.variables:
        mentions = model.renaming.mentions(variable.name) if variable.uses else []
        if not mentions or _is_member(variable) or _is_validation(model, variable):
            continue
        if model.is_about_new(variable.models | model.flow.models_of(*variable.contents)):
            yield variable


def _is_member(variable: FlowVariable) -> bool:
    """Whether a variable is one member of an ensemble, as in `for tree in model.estimators_`."""
    return any(isinstance(node, ast.Attribute) and node.attr == "estimators_" for node in variable.values)


def _is_validation(model: ReplacedModel, variable: FlowVariable) -> bool:
    """Whether a variable `cv` means cross-validation, and is not assigned the new `CountVectorizer`."""
    return variable.name.lower() == "cv" and not any(model.new.call in ast.walk(value) for value in variable.values)


def _has_two_models(model: ReplacedModel, variable: FlowVariable) -> bool:
    of_values = [model.flow.models_of(value) for value in variable.values]
    return any(models and model.new.call not in models for models in of_values)


def _is_shared(model: ReplacedModel, variable: FlowVariable) -> bool:
    """Whether another file may use a variable, or pass it by name, so that it must keep its name."""
    is_parameter = any(isinstance(node, ast.arg) for _, node in variable.uses)
    if (variable.is_global or is_parameter) and variable.name in model.whole.shared_names:
        return True
    if isinstance(variable.uses[0][1], ast.Attribute):  # it is saved with the user's object
        return variable.name in (*model.whole.shared_names, *model.whole.shared_keys)
    home = variable.uses[0][0]
    others = (text for text in model.code if text is not home and str in (type(text.key), type(home.key)))
    is_of_module = variable.is_global and isinstance(home.key, str)
    return is_of_module and any(_imports(text.nodes, variable.name) for text in others)


def _imports(nodes: list[ast.AST], name: str) -> bool:
    for node in nodes:
        match node:
            case ast.alias(other) | ast.Attribute(attr=other) if other in (name, "*"):
                return True
    return False


def _is_in_function(variable: FlowVariable, functions: Container[str]) -> bool:
    around = (outer for text, node in variable.uses for outer in (node, *text.around(node)))
    return any(isinstance(outer, Function) and outer.name in functions for outer in around)


def _names_in_text(model: ReplacedModel) -> Iterator[str]:
    """The names in magics, shell lines, `eval` and cells that are not Python, which no rename would reach."""
    for text in model.code:
        if not text.statements:
            yield from re.findall(r"\w+", re.sub(r"#.*", "", text.text))
        for node in text.nodes:
            if isinstance(node, ast.Call) and _READS_NAMES_FROM_TEXT.fullmatch(called_name(node)):
                parts = ast.walk(text.parents.get(node, node))
                strings = (str(part.value) for part in parts if isinstance(part, ast.Constant))
                yield from re.findall(r"\w+", " ".join(strings))


def edits_of(variable: FlowVariable, name: str) -> PlacedEdits:
    """Return the edits that rename a variable; none unless each use can be edited."""
    edits: PlacedEdits = []
    for text, node in variable.uses:
        before = r"(?<=def )" if isinstance(node, Function) else r"(?<![\w.'\"])"
        if isinstance(node, ast.Attribute):
            before = r"(?<=\.)"
        places = text.find(node, rf"{before}{variable.name}(?!\w)")
        if not places:
            return []
        edits += [(text, TextEdit(start, end, name)) for start, end in places]
    return edits if are_allowed(edits) else []
