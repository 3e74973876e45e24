"""The code of nodes as a model needs it to change them: with the helpers, constants and imports that they can use."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping

from hexdag_lab.agents.prompts.context import framed_lines
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.code.display.hidden import HIDDEN, HiddenCode, withheld
from hexdag_lab.core.dag.code.secrets import masked, masked_code
from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName, file_text, needed
from hexdag_lab.core.dag.code.source.text_nodes import is_text, own_params, undecorated
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.lab import Run
from hexdag_lab.lab.source_change import source_of
from hexdag_lab.lab.study.changes import offered_names, withheld_in
from hexdag_lab.lab.study.experiment import Experiment
from hexdag_lab.lab.study.study import Study
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.support.judge_registry import load_part

from .pages import WHOLE
from .study_text import changeable, scored_nodes

MOST_OTHERS = 60  #: names of unused helpers that are listed
SPARE = 3000  #: characters of unused helpers that a study shows whole


def function_text(run: Run, name: str, hidden: HiddenCode) -> str:
    """Return the text of a node's function, without its decorator and without the owner's secrets."""
    spec = run.dag.nodes.get(name)
    return f"# {HIDDEN}" if spec is not None and hidden.covers(spec) else _shown(run.source(name), spec)


def _shown(text: str, spec: NodeSpec | None) -> str:
    return undecorated(text) if spec is not None and is_text(spec) else masked_code(undecorated(text))


def source_text(
    run: Run, name: str, offered: Mapping[GlobalName, Definition], hidden: HiddenCode, *, rows: bool
) -> str:
    """Return the code of a node, of one of the owner's `offered` names, or of all nodes. Raises `UnknownNode`.

    A notebook's variables may hold data. So without `rows`, a constant has its value only if a node uses it."""
    dag = run.dag
    if name and name not in dag:
        shown = {place: part if rows else _without_value(part) for place, part in offered.items()}
        if text := _helper(dag, name, shown, hidden):
            return text
        run.node(name)  # raises unless an earlier version has it
        return f"{name} is not in the graph any more; `diff` shows the code that was removed"
    texts = {node: function_text(run, node, hidden) for node in ([name] if name else dag)}
    return framed_lines(
        _nodes(dag, texts, _except(offered, hidden.names), hidden), f"source of {name or run.id}", WHOLE
    )


def experiment_text(study: Study, experiment: Experiment, name: str, shipping: Shipping) -> str:
    """Return the code of a node or a helper in an experiment, or else of all that make its score. Raises `Refused`."""
    if (plan := study.plan) is not None:
        text = load_part("code_text")(plan, experiment.cells, experiment.files)
        return framed_lines(text, f"source of {experiment.id}", WHOLE)
    dag, offered = experiment.dag, offered_names(shipping, study.terms.names)
    kept_back = withheld_in(study.feed.state, shipping)
    hidden = kept_back.hidden
    if name and name not in dag:
        if text := _helper(dag, name, offered, hidden):
            return text
        text = f"{experiment.id} has no node or helper {name!r}"
        raise Refused(text, rule="arguments", fix="leave out node= to see its code")
    own, texts = changeable(study, dag), {}
    for node in [name] if name else scored_nodes(study, dag):
        spec = dag.nodes[node]
        values = f"\n# The node has params={masked('', own_params(spec))}" if own_params(spec) else ""
        texts[node] = "# fixed\n" * (node not in own) + _shown(source_of(spec, shipping), spec).rstrip() + values
        if hidden.covers(spec):
            texts[node] = f"# {HIDDEN}"
    text = _nodes(dag, texts, _except(offered, kept_back.barred), hidden, spare=0 if name else SPARE)
    return framed_lines(text, f"source of {experiment.id}", WHOLE)


def _except(offered: Mapping[GlobalName, Definition], places: Container[GlobalName]) -> dict[GlobalName, Definition]:
    return {place: part for place, part in offered.items() if place not in places}


def _helper(dag: Dag, name: str, offered: Mapping[GlobalName, Definition], hidden: HiddenCode) -> str:
    specs = (spec for spec in dag.nodes.values() if spec.name not in hidden.nodes)
    used = [part for spec in specs if spec.source for part in spec.source.definitions]
    known = {part.place: part for part in hidden.definitions([*offered.values(), *used])}
    known |= {place: withheld(place, why) for place, why in hidden.names.items()}
    helpers = needed([place for place in known if place[1] == name], known)
    return framed_lines(_modules(helpers), f"source of {name}", WHOLE) if helpers else ""


def _nodes(
    dag: Dag, texts: Mapping[str, str], offered: Mapping[GlobalName, Definition], hidden: HiddenCode, spare: int = 0
) -> str:
    """The functions of nodes after what they use. Unused names are listed, or shown if they fit `spare` characters."""
    used: dict[GlobalName, Definition] = {}
    functions: dict[str, list[str]] = {}
    for node in sorted(texts, key=lambda node: (dag.level(node), node)):
        spec = dag.nodes[node]
        own = None if spec.source is None or is_text(spec) else (spec.source.module, spec.source.call)
        parts = spec.source.definitions if spec.source and not hidden.covers(spec) else ()
        used |= {part.place: part for part in hidden.definitions(parts) if part.place != own}
        functions.setdefault(texts[node].rstrip() or "# its source is not known", []).append(node)
    unused = {place: part for place, part in offered.items() if place not in used and place[1] and place[1] not in dag}
    if spare and sum(len(part.text) for part in unused.values()) <= spare:
        used |= unused
    blocks = [_modules(used.values()), *(f"# node {', '.join(nodes)}\n{text}" for text, nodes in functions.items())]
    others = sorted({place[1] for place in unused.keys() - used.keys()})
    if others:
        listed = ", ".join(others[:MOST_OTHERS]) + ", …" * (len(others) > MOST_OTHERS)
        blocks.append(f"# Your code can also use: {listed}")
    return "\n\n".join(filter(None, blocks))


def _without_value(part: Definition) -> Definition:
    hidden = f"{part.name} = ...  # its value is not shown, but your code can use it"
    return part._replace(text=hidden) if part.kind == "constant" else part


def _modules(definitions: Iterable[Definition]) -> str:
    modules: dict[str, list[Definition]] = {}
    for part in definitions:
        modules.setdefault(part.module, []).append(part)
    titled = len(modules) > 1
    texts = (f"# module {module}\n" * titled + file_text(parts) for module, parts in modules.items())
    return "\n\n".join(texts)
