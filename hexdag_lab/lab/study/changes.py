"""Turns the code and parameters of an experiment into a change of the study's baseline. The code is only read."""

from __future__ import annotations

import ast
import json
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import lru_cache
from textwrap import dedent
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, Refused, SchemaError
from hexdag_lab.core.base.limits import check_params, limited_nesting
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.changeset import Changeset, NodeChange
from hexdag_lab.core.dag.code.proposed_text.hoisting import with_imports_on_top
from hexdag_lab.core.dag.code.proposed_text.parsing import checked_tree
from hexdag_lab.core.dag.code.proposed_text.pullable import check_one_namespace
from hexdag_lab.core.dag.code.source.definitions import Definition, GlobalName, sources_in
from hexdag_lab.core.dag.code.source.text_nodes import own_params
from hexdag_lab.core.dag.code.syntax import Function, written_defaults
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import part_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.withheld import Withheld
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.lab.source_change import TextEditor, source_of
from hexdag_lab.runtime.artifacts.shipping import Shipping

from .ideas import DefinitionsByPlace, NodeIdea, idea_texts, withheld_of


@limited_nesting()
def change_for(
    state: RunState,
    shipping: Shipping,
    *,
    by: str,
    parent: str,
    code: Mapping[str, NodeIdea],
    params: Mapping[str, Mapping[str, Any]],
    remove: Iterable[str],
    current_names: Callable[[], DefinitionsByPlace] = dict,
    look: bool = False,
) -> Changeset:
    """Return the change from the baseline to an edit of the experiment `parent`. Raises `DagError`, `Refused`.

    The owner's text has the limits of an agent's, because agents build on it and propose it. But it may also use
    the `current_names` that the study lacks, and need not fit into the owner's file yet: `pull` says what to move."""
    study, gone = study_of(state), tuple(remove)
    for name in (*code, *params, *gone):  # the core checks this too, but the editor would complain of something else
        if name in state.dag and name not in study.terms.may_change:
            whole = part_of(state.dag.nodes[name])
            what = f"{name}, which is one of the outputs of {whole}" if whole else name
            fix = f"change only {listed(study.terms.may_change)}, or add nodes that feed into them"
            raise Refused(f"this study may not change {what}", rule="may-change", fix=fix)
    before = state.dag.apply(study.experiments[parent].change)
    for name in sorted(params.keys() - {*before, *code}):
        fix = f'give params by node: {{"{study.terms.may_change[-1]}": {{"{name}": …}}}}'
        raise Refused(f"there is no node {name!r}", rule="unfit-code", fix=fix)
    texts, names = dict[str, str](), offered_names(shipping, study.terms.names)
    if code:
        texts, names = idea_texts(state, code, names, current_names)
    base = _without_dropped_values(before, texts, shipping)
    if not look:
        texts = {name: with_imports_on_top(text, names, {*base, *texts}) for name, text in texts.items()}
    pullable = not look and by != state.owner
    editor = TextEditor(state, shipping, names, by_owner=False, dag=base, pullable=pullable)
    step = editor.edited(texts, params=params, remove=gone)
    dag = base.apply(Changeset(step.base, _shipped(shipping, step), step.edges))
    unused = set(before) - set(state.dag) - {*code} - dag.above(study.terms.objective, *(code.keys() & set(dag)))
    for name in sorted(unused.intersection(dag), key=dag.level, reverse=True):  # nodes that earlier experiments added
        dag = dag.remove_node(name)
    if code and pullable:
        check_one_namespace(state.dag, dag, code, names)
    net = Changeset.between(state.dag, dag)
    return Changeset(net.base, net.nodes, net.edges)


def _shipped(shipping: Shipping, change: Changeset) -> dict[str, NodeChange]:
    """Store new text. Other nodes keep their stored code, which later edits of the notebook do not reach."""
    found = {}
    for name, node in change.nodes.items():
        if (new := node.new) is not None:
            check_params(name, new.params)
            new = shipping.with_classes(new) if new.blob else shipping.spec(new)
        found[name] = NodeChange(node.old, new)
    return found


def _without_dropped_values(dag: Dag, code: Mapping[str, str], shipping: Shipping) -> Dag:
    """Return `dag` without the old values of parameters that the new code lacks, or gives a new default."""
    nodes = {}
    for name in code.keys() & set(dag):
        spec, function = dag.nodes[name], _functions(code[name]).get(name)
        if function is None or not own_params(spec):
            continue
        old, new = dict[str, str](), _defaults(function)
        with suppress(HexdagError, SyntaxError, KeyError):  # its text is not known
            old = _defaults(_functions(dedent(source_of(spec, shipping)))[name])
        lacking = set() if function.args.kwarg else own_params(spec).keys() - new.keys()
        dropped = lacking | {
            key for key in own_params(spec) if old.get(key) and new.get(key) not in (None, "", old[key])
        }
        if dropped:
            kept = {key: value for key, value in spec.params.items() if key not in dropped}
            nodes[name] = NodeChange(spec.digest, spec.but(params=kept))
    return dag.apply(Changeset(dag.digest, nodes)) if nodes else dag


def _defaults(function: Function) -> dict[str, str]:
    """The default of each parameter as text; empty for one without."""
    return {name: ast.unparse(default) if default else "" for name, default in written_defaults(function.args).items()}


def look_in(source: str, dag: Dag) -> str:
    """Return the name of the function that a text for `Study.inspect` defines: `look`, or else its last one."""
    names = list(_functions(source))
    name = "look" if "look" in names else next(reversed(names), "")
    if not name or name in dag:
        raise SchemaError("the text must define a function look(…), whose parameters name nodes")
    return name


def _functions(source: str) -> dict[str, Function]:
    if not isinstance(source, str):
        raise SchemaError(f"code must be text, not {type(source).__name__}")
    return {part.name: part for part in checked_tree(source).body if isinstance(part, Function)}


def withheld_in(state: RunState, shipping: Shipping) -> Withheld:
    """Return what a study keeps from its experiments. `state` is that of the study."""
    return withheld_of(state, offered_names(shipping, study_of(state).terms.names))


def offered_names(shipping: Shipping, names: ValueRef | None) -> Mapping[GlobalName, Definition]:
    """Return the owner's functions, imports and constants that a study has kept."""
    if names is None:
        return {}
    return _definitions(shipping.blobs.get(names.sha256))


@lru_cache(maxsize=4)
def _definitions(data: bytes) -> Mapping[GlobalName, Definition]:
    return {part.place: part for source in sources_in(json.loads(data)) for part in source.definitions}
