"""The task of a cell with `%%ask`, which is called a question here.

`%%ask causes(drop, sales)` has a parameter for each name. A node, here `drop`, is wired as usual. The value of a
variable is an input of the run that only this task takes, `causes.sales`, so nothing else can change it.
"""

from __future__ import annotations

import re
from collections.abc import Container, Mapping, Sequence

from .node import NodeSpec
from .tasks import ESCAPED_INPUTS, is_task, task

DOTS = "..."  #: in the brackets, the inputs of the questions that these name
_BRACKETS = re.compile(r"(\s*%%ask\b[^(\n]*\()([^)\n]*)(\).*)", re.DOTALL)


def question_task(name: str, text: str, agent: str, nodes: Mapping[str, str | None], order: Sequence[str]) -> NodeSpec:
    """Return the task of a question. `nodes` has the node for each input, or None for a variable.

    `order` has the names in its brackets, and after any `DOTS` the inputs that these stand for."""
    parameters = {ESCAPED_INPUTS.get(given, given): node for given, node in nodes.items()}
    inputs = {parameter: node or f"{name}.{parameter}" for parameter, node in parameters.items()}
    return task(agent, text, name=name, inputs=inputs, input_order=tuple(order))


def own_inputs(spec: NodeSpec) -> dict[str, str]:
    """Return the run's input for each variable that a question has taken, as in `{"sales": "causes.sales"}`."""
    if not is_task(spec):
        return {}
    variables = {parameter: variable for variable, parameter in ESCAPED_INPUTS.items()}
    pairs = spec.inputs.items()
    return {variables.get(parameter, parameter): key for parameter, key in pairs if key == f"{spec.name}.{parameter}"}


def with_inputs_named(cell: str, taken: str, inputs: Sequence[str], questions: Container[str]) -> str:
    """Return a follow-up's cell for when the question `taken` has become a plain value, which has no `inputs`.

    `%%ask split(lost, ...)` becomes `%%ask split(lost, events)`. The dots stay if it names other `questions`."""
    match = _BRACKETS.fullmatch(cell)
    names = _names_in(match[2]) if match else []
    if match is None or taken not in names or DOTS not in names:
        return cell
    names.remove(DOTS)
    needs_dots = any(name != taken and name in questions for name in names)
    names = list(dict.fromkeys([*names, *(name for name in inputs if name != DOTS)]))
    if needs_dots:
        names.append(DOTS)
    return f"{match[1]}{', '.join(names)}{match[3]}"


def is_same_question(cell: str, source: str, inputs: Sequence[str]) -> bool:
    """Whether a cell still asks what it asked as `source`. `with_inputs_named` may have spelled out its dots since."""
    new, old = _BRACKETS.fullmatch(cell.strip()), _BRACKETS.fullmatch(source.strip())
    if new is None or old is None or DOTS not in _names_in(old[2]):
        return cell.strip() == source.strip()
    new_names, old_names = ({*_names_in(match[2]), DOTS} for match in (new, old))
    return (new[1], new[3]) == (old[1], old[3]) and old_names <= new_names <= {*old_names, *inputs}


def _names_in(brackets: str) -> list[str]:
    return [name.strip() for name in brackets.split(",") if name.strip()]


def is_question(spec: NodeSpec) -> bool:
    """Whether a node is a task that names each of its inputs, as a question does."""
    return is_task(spec) and bool(spec.inputs)
