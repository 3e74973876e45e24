"""Turns the code that is submitted to a study, a function, a node or text, into text that needs only the study's names.

A study keeps the owner's imports, helpers and constants as they were when it opened. What an idea needs beyond those
is written into its text, so that reviewers see it, agents can build on it, and it survives the cell that defined it.
"""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable, Container, Mapping
from types import FunctionType, ModuleType
from typing import Any, NamedTuple

from hexdag_lab.core.base.encoding import text_of
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.code.identity.content_digest import scope_of
from hexdag_lab.core.dag.code.identity.wrappers import as_written
from hexdag_lab.core.dag.code.proposed_text.parsing import checked_tree, unfenced
from hexdag_lab.core.dag.code.references import cells_of, module_of, plain_function
from hexdag_lab.core.dag.code.source.capture import definitions_of
from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName, file_text, import_of, needed
from hexdag_lab.core.dag.code.source.text_nodes import distinct_sources, undecorated
from hexdag_lab.core.dag.code.syntax import names_in
from hexdag_lab.core.dag.node import Node, NodeSpec, as_defined
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.withheld import Withheld
from hexdag_lab.lab.source_change import home_module

NodeIdea = str | Callable[..., Any] | NodeSpec
"""The new code of a node."""
DefinitionsByPlace = Mapping[GlobalName, Definition]


class IdeaTexts(NamedTuple):
    """The text of each node, and the owner's definitions that these texts may use."""

    texts: dict[str, str]
    names: DefinitionsByPlace


class _ReadIdea(NamedTuple):
    text: str
    reached: list[Definition]  #: what it uses of the owner's code as that is now, each after what it needs


def function_of(idea: object) -> Any:
    """Return the function of a node; any other idea as it is."""
    return idea.fn if isinstance(idea, NodeSpec) else plain_function(idea)


def values_of(idea: object) -> Mapping[str, Any]:
    """Return the parameter values that an idea brings along, as `@hx.node(params=…)` does."""
    if isinstance(idea, Node):
        return as_defined(idea).params
    return idea.params if isinstance(idea, NodeSpec) else {}


def with_new_nodes(code: Mapping[str, NodeIdea], known: Container[str]) -> dict[str, NodeIdea]:
    """Return the ideas, and each `@hx.node` that their functions name as a parameter and that is not `known`."""
    ideas = dict(code)
    todo = list(code.values())
    for idea in todo:  # grows during the loop
        function = as_written(function_of(idea))
        if not isinstance(function, FunctionType):
            continue
        for name in inspect.signature(function).parameters:
            node = scope_of(function).get(name)
            if isinstance(node, Node) and node.name == name and name not in known and name not in ideas:
                ideas[name] = node
                todo.append(node)
    return ideas


def idea_texts(
    state: RunState, code: Mapping[str, NodeIdea], kept: DefinitionsByPlace, current: Callable[[], DefinitionsByPlace]
) -> IdeaTexts:
    """Return ideas as texts. Raises `SchemaError` for one that cannot be a text.

    Args:
        state: The state of the study.
        code: The ideas by node.
        kept: The owner's definitions as the study has kept them.
        current: Returns those that a text may use as they are now. A function brings its own.
    """
    at_opening = withheld_of(state, kept).names()
    in_graph = {part.place for source in distinct_sources(state.dag.nodes.values()) for part in source.definitions}
    ideas, newer = dict[str, _ReadIdea](), dict[str, list[Definition]]()
    for node, idea in code.items():
        module = _module_for(state, node)
        if isinstance(idea, str):
            read = _read_text(idea, module, {*at_opening, *((module, name) for name in code)}, current)
            ideas[node] = _with_imports(read, module, at_opening, nodes={*state.dag, *code})
        else:
            ideas[node] = _read_function(node, function_of(idea), module)
        newer[node] = _newer(node, ideas[node].reached, at_opening, in_graph)

    all_newer = {part.place: part for parts in newer.values() for part in parts}
    names = withheld_of(state, {**kept, **all_newer}).names() if all_newer else at_opening
    texts, written = dict[str, str](), set[GlobalName]()
    for node, (text, _) in ideas.items():
        module = _module_for(state, node)
        # What is withheld, secret or data stays among the names, so that the usual checks refuse it.
        parts = [part for part in newer[node] if part.module == module and not names[part.place].lacks]
        texts[node] = f"{file_text(parts)}\n\n\n{text}" if parts else text
        written.update(part.place for part in parts)
        if not isinstance(code[node], str) and node not in state.dag and (module, node) not in in_graph:
            written.add((module, node))  # the user may have defined the new node before the study opened
    return IdeaTexts(texts, {place: part for place, part in names.items() if place not in written})


def withheld_of(state: RunState, offered: DefinitionsByPlace) -> Withheld:
    """Return what a study keeps from its experiments, of its nodes' code and of the `offered` definitions."""
    terms = study_of(state).terms
    return Withheld(state.dag, terms.may_change, terms.objective, terms.holdout_node, offered, state.inputs)


def _module_for(state: RunState, node: str) -> str:
    """Return the module in which a node's text runs, as `TextEditor` chooses it."""
    if node in state.dag and (source := state.dag.nodes[node].source):
        return source.module
    return home_module(distinct_sources(state.dag.nodes.values()))


def _read_text(
    given: str, module: str, known: Container[GlobalName], current: Callable[[], DefinitionsByPlace]
) -> _ReadIdea:
    """Return a text without fence and `@hx.node`, with the current definitions of its names that are not `known`."""
    text = unfenced(text_of(given)).lstrip("\n")
    checked_tree(text)
    text = undecorated(text)
    unknown = [(module, name) for name in sorted(names_in(text).required) if (module, name) not in known]
    return _ReadIdea(text, needed(unknown, current()) if unknown else [])


def _with_imports(idea: _ReadIdea, module: str, known: DefinitionsByPlace, nodes: Container[str]) -> _ReadIdea:
    """Import the names that a text takes from the owner's helper modules, which the study shows beside the nodes."""
    defined = {*known, *(part.place for part in idea.reached)}
    lines = []
    for name in sorted(names_in(idea.text).required):
        if (module, name) not in defined and name not in nodes:
            imports = _imports_of(name, module, known)
            if len(imports) == 1:  # otherwise the text must say which one it means
                lines.append(f"{imports.pop()}\n")
    if not lines:
        return idea
    return idea._replace(text="".join(lines) + "\n\n" + idea.text)


def _imports_of(name: str, module: str, known: DefinitionsByPlace) -> set[str]:
    """Return the statements that would give a module a name of the owner's helper modules."""
    helper_modules = {part.origin[0] for part in known.values() if part.origin}
    parts = [known[helper, name] for helper in helper_modules if (helper, name) in known]
    imports = [part if part.kind == "import" else import_of(module, name, part.place) for part in parts]
    return {part.text for part in imports}


def _read_function(node: str, function: Any, module: str) -> _ReadIdea:
    """Return the text of a function under the name of its node, with all that it uses, as definitions of `module`."""
    name = _checked_name(node, function)
    definitions = definitions_of(module_of(as_written(function)), {name: function})
    by_place = {part.place: part for part in definitions}
    own = by_place.get(definitions[-1].origin or definitions[-1].place, definitions[-1])
    if own.kind != "function":
        raise SchemaError(
            f"{node}: the source of {name} is not available, as for a function from exec() or from a library; "
            "define it with `def` in a cell or a file, or give its text"
        )
    if own.lacks:
        raise SchemaError(f"{node}: the code of {name} has a secret, which agents and reviewers would see; remove it")
    uses = [place for place in own.uses if name != node or place != own.place]
    reached = [_moved(part, own.module, module) for part in needed(uses, by_place)]
    reached = [part for part in reached if part.origin != part.place]  # an import from `module` itself
    if name != node and any(part.place == (module, node) for part in reached):
        raise SchemaError(
            f"{node}: {name} calls {node}, whose code it replaces; copy what it needs of {node} into {name}"
        )
    text = re.sub(rf"^((?:async )?def\s+){re.escape(name)}\b", rf"\g<1>{node}", own.text, count=1, flags=re.MULTILINE)
    return _ReadIdea(text + "\n", reached)


def _checked_name(node: str, function: Any) -> str:
    """Return the name of a function. Raises `SchemaError` unless its text could do the same."""
    name = getattr(function, "__name__", None)
    if not callable(function) or name is None or inspect.isclass(function) or inspect.ismethod(function):
        raise SchemaError(
            f"the code of {node} must be text, a function or a node, not {type(function).__name__}; "
            "give the values of its parameters as params="
        )
    if name == "<lambda>":
        raise SchemaError(f"{node}: a lambda cannot be written into your file as a node; define it with `def`")
    written = as_written(function)
    closure = cells_of(written) if isinstance(written, FunctionType) else {}
    for variable, value in closure.items():
        if not (value is None or callable(value) or isinstance(value, int | float | str | ModuleType)):
            raise SchemaError(
                f"{node}: {name} is a closure over the data in {variable} ({type(value).__name__}), which an "
                "experiment cannot get; take data as a parameter named after a node, and small values by params="
            )
    return str(name)


def _moved(part: Definition, old: str, new: str) -> Definition:
    """Return a definition as if the module `old` were the module `new`."""

    def place(module: str, name: str) -> GlobalName:
        return new if module == old else module, name

    uses = tuple(place(*used) for used in part.uses)
    return part._replace(module=place(*part.place)[0], uses=uses)


def _newer(
    node: str, reached: list[Definition], at_opening: DefinitionsByPlace, in_graph: Container[GlobalName]
) -> list[Definition]:
    """Return the definitions that the study lacks or has in an older form, and those that use one of these.

    Raises `SchemaError` if the study's nodes use the older form, because one file cannot hold both."""
    newer: dict[GlobalName, Definition] = {}
    for part in reached:
        old = at_opening.get(part.place)
        if old is not None and old.kind == "withheld":
            continue
        if old is not None and part.place in in_graph:
            if part.text != old.text and not old.lacks:
                raise SchemaError(
                    f"{node}: {part.name} has changed since the study opened, and the study's nodes use it as it "
                    "was; give the new version another name, or open a new study"
                )
        elif old is None or part.text != old.text or not newer.keys().isdisjoint(part.uses):
            newer[part.place] = part
    return list(newer.values())
