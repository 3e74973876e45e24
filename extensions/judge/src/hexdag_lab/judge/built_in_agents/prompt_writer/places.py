"""Finds the prompt in an experiment of a file or of a graph, and makes the submission that gives it another text."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from textwrap import dedent, indent
from typing import Any, NamedTuple

from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.code.source.definitions import Definition
from hexdag_lab.core.dag.code.source.text_nodes import is_text, own_params, undecorated
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.regions import regions_in
from hexdag_lab.core.machine.studies.scope import chain
from hexdag_lab.core.studies.plan_parts import PromptFacts
from hexdag_lab.core.studies.prompt_literals import StringLiteral, literals_in, with_template
from hexdag_lab.core.studies.prompt_template import PromptTemplate, is_sentence, style_of
from hexdag_lab.judge.file_changes.experiments.prompt_search import SAMPLED_PROMPTS, find_prompt_texts, is_in_most
from hexdag_lab.lab.source_change import source_of
from hexdag_lab.lab.study.experiment import Experiment
from hexdag_lab.lab.study.study import Study

from .helpers import with_new_helper

PromptSubmission = dict[str, Any]
_CODE = "node.py"  #: the key under which a definition is read as Python


class PlacedPrompt(NamedTuple):
    """The longest text of a prompt. `write` returns the arguments of `Study.submit` for another one."""

    written: PromptTemplate
    write: Callable[[PromptTemplate], PromptSubmission]

    @property
    def template(self) -> PromptTemplate:
        """The prompt without the indentation that the code takes off, or that means nothing."""
        return self.written._replace(text=dedent(self.written.text))

    def submission(self, template: PromptTemplate) -> PromptSubmission:
        """Return the arguments for a new `template`, indented as the old one."""
        margins = [re.findall(r"^([ \t]*)\S", text, re.MULTILINE) for text in (self.written.text, self.template.text)]
        margin = margins[0][0].removesuffix(margins[1][0]) if margins[0] else ""
        text = template.text
        if margin and self.written.text.startswith("\n"):
            text = "\n" + text.lstrip("\n")
        return self.write(template._replace(text=indent(text, margin)))


def find_prompt(study: Study, experiment: Experiment) -> PlacedPrompt | None:
    """Return the prompt of an experiment; None if no changeable string is in the requests."""
    plan = study.plan
    if plan is not None and plan.prompt is not None:
        return _in_file(plan.prompt, experiment)
    return _in_graph(study, experiment)


def _in_file(facts: PromptFacts, experiment: Experiment) -> PlacedPrompt:
    """Return the longest prompt in a file's regions, with a function that replaces it."""
    regions = regions_in(experiment.dag.nodes[CELLS])
    found = []
    for text in facts.texts:
        literal = literals_in(text.region, regions[text.region])[text.number]
        write = partial(_write_region, text.region, regions[text.region], literal)
        found.append(PlacedPrompt(literal.template(text.style), write))
    return max(found, key=lambda prompt: len(prompt.written.text))


def _write_region(key: int | str, region: str, literal: StringLiteral, template: PromptTemplate) -> PromptSubmission:
    return {"cells" if isinstance(key, int) else "files": {key: with_template(key, region, literal, template)}}


# -- a graph


class _NodePrompt(NamedTuple):
    node: str
    argument: str
    template: PromptTemplate
    write: Callable[[PromptTemplate], Any]


def _in_graph(study: Study, experiment: Experiment) -> PlacedPrompt | None:
    """Return the longest prompt in the nodes that may change, with a function that replaces it."""
    terms = study.terms
    of_nodes = _sent_prompts(study, experiment)
    dag = experiment.dag
    specs = [dag.nodes[name] for name in terms.may_change if name in dag]
    found = [one for prompts in of_nodes.values() for spec in specs for one in _prompts_of(spec, study, prompts)]
    if not found:
        return None
    longest = max((one.template for one in found), key=lambda template: len(template.text))
    return PlacedPrompt(longest, partial(_write_nodes, [one for one in found if one.template == longest]))


def _sent_prompts(study: Study, experiment: Experiment) -> dict[str, list[str]]:
    """Return some requests of each node on the way to the objective. Those of other agents may not be read."""
    askers = chain(study.baseline.dag, study.terms.may_change, study.terms.objective)
    own = [call for call in study.calls if call.experiment == experiment.id]
    of_nodes: dict[str, list[str]] = {}
    for call in own or reversed(list(study.run.calls)):
        if call.node in askers and len(of_nodes.setdefault(call.node, [])) < SAMPLED_PROMPTS and call.messages:
            of_nodes[call.node].append("\n".join(message["content"] for message in call.messages))
    return of_nodes


def _write_nodes(places: Sequence[_NodePrompt], template: PromptTemplate) -> PromptSubmission:
    """Return a submission that writes the prompt into each node that has it, also the one for the holdout."""
    submission: PromptSubmission = {}
    for place in places:
        if not any(place.node in by_node for by_node in submission.values()):  # a parameter wins over its default
            submission.setdefault(place.argument, {})[place.node] = place.write(template)
    return submission


def _prompts_of(spec: NodeSpec, study: Study, prompts: Sequence[str]) -> Iterator[_NodePrompt]:
    """Yield the templates in a node's parameters, code and helpers that match the prompts it has sent."""
    function = source_of(spec, study.shipping)
    function = function if is_text(spec) else undecorated(function)
    source = spec.source
    parts = () if source is None else source.definitions
    own = None if source is None else (source.module, source.call)
    helpers = {part.name: part.text for part in parts if _is_helper(part) and part.place != own}
    code = "\n".join([*helpers.values(), function])
    for name, value in own_params(spec).items():
        if isinstance(value, str):
            template = PromptTemplate.parse(value, style_of(value, code))
            if is_sentence(template) and is_in_most(template, prompts):
                yield _NodePrompt(spec.name, "params", template, partial(_write_param, name))
    for name, text in {"": function, **helpers}.items():
        for place, template in find_prompt_texts({_CODE: text}, prompts):
            write = partial(_write_code, function, helpers, name, place.number)
            yield _NodePrompt(spec.name, "code", template, write)


def _is_helper(part: Definition) -> bool:
    return part.kind in ("constant", "function") and not part.lacks


def _write_code(function: str, helpers: Mapping[str, str], name: str, number: int, template: PromptTemplate) -> str:
    """Return a node's text with another string in one of its helpers, or else in its function."""
    text = helpers.get(name, function)
    text = with_template(_CODE, text, literals_in(_CODE, text)[number], template)
    return with_new_helper(function, helpers, name, text) if name else text


def _write_param(name: str, template: PromptTemplate) -> dict[str, str]:
    return {name: template.value()}
