"""Compares the assumptions of a new function with those that the run knows, and with the node's earlier answer."""

from __future__ import annotations

from collections.abc import Collection

from hexdag_lab.core.dag.answer import CodeAnswer
from hexdag_lab.core.dag.assumptions import assumptions_in, faults_in
from hexdag_lab.core.dag.deciding import assumptions_of, is_decided
from hexdag_lab.core.runs.computation import Computation

from . import prompts


def assumption_faults(source: str, node: str, inputs: Collection[str], computation: Computation) -> list[str]:
    """Return a sentence for each thing that the model should mend in the assumptions of a function."""
    faults, decided_names = [], []
    dropped_names = dropped_assumptions(source, node, computation.answer)
    for name, written in assumptions_in(source, node).items():
        namesakes = [known for known in computation.assumptions if known.name == name]
        same = next((known for known in namesakes if known.question == written.question), None)
        if same is None and namesakes:
            faults.append(prompts.OTHER_QUESTION.format(name=name, known=prompts.parameters_text(namesakes)))
        if same is None or (option := same.own or same.decided) is None:
            continue
        decided_names.append(name)
        if option not in written.options and name not in dropped_names:
            faults.append(prompts.LACKS_OPTION.format(name=name, option=option))
    earlier = assumptions_of(computation.answer, node)
    faults += (prompts.DROPS_DECIDED.format(name=name, option=earlier[name].option) for name in dropped_names)
    return [*faults_in(source, node, inputs, decided_names), *faults]


def dropped_assumptions(source: str, node: str, earlier: CodeAnswer | None) -> tuple[str, ...]:
    """Return the names of the decisions that an earlier answer has followed, and that a new function cannot take."""
    if earlier is None:
        return ()
    assumptions = assumptions_in(source, node)
    names = []
    for name, old in assumptions_of(earlier, node).items():
        new = assumptions.get(name)
        is_kept = new is not None and new.question == old.question and old.option in new.options
        if is_decided(earlier, old) and not is_kept:
            names.append(name)
    return tuple(names)
