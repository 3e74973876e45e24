"""Decisions about results that exist already: what to look up, what to use again, and what others may find.

A node that wants it (`cache=True`) is looked up by its action key when its upstreams have finished, and before it is
submitted. It is found in the store, whichever run and version made it. The answer counts only if the node would still
be made of the same.
"""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.keys import never_reused, reusable
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.answers import computes
from hexdag_lab.core.machine.queues.table import is_source
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs import reuse
from hexdag_lab.core.runs.run import NodeRecord, NodeState

from .cache_inputs import recipe_of


def to_look_up(state: RunState, name: str) -> tuple[str, str]:
    """The key by which a node's result is looked up before it is submitted; or "", and why there is none."""
    spec, known = state.dag.entries[name].spec, state.nodes[name].reuse
    if not spec.cache or is_source(state, name):
        return "", ""
    if state.nodes[name].notes.given:
        return "", "never reused: it has a note"
    if computes(state, spec):  # no key covers the agent's code
        return "", "never reused: its agent computes"
    if never := never_reused(spec):
        return "", f"never reused: {never}"
    recipe = recipe_of(state, name)
    if not (key := recipe.key):
        return "", reuse.unknown(recipe)
    return ("", known.why) if key == known.absent else (key, "")


def looked_up(step: Step, m: ms.LookedUp) -> None:
    """Use the results that were found; nodes without one have to run."""
    missed = {}
    for name, key, made, before, run, files, changed_file, output in m.found:
        rec = step.record(name)
        if rec is None or rec.reuse.asked != key or step.state.resting:
            continue
        if not _still(step.state, name, rec, key):
            missed[name] = ""
        elif changed_file:
            missed[name] = f"re-run: {changed_file}"
        elif made is None:
            last, where = (rec.reuse.made, "") if rec.reuse.made else (before, run)
            missed[name] = reuse.why_run(last, recipe_of(step.state, name), where)
        else:
            why = reuse.origin(made, step.state.run, name)
            version = step.state.version
            step.emit(ev.NodeReused, node=name, version=version, made=made, why=why, files=files, output=output)
    if missed:
        step.emit(ev.ResultsMissed, why=FrozenDict(missed))


def _still(state: RunState, name: str, rec: NodeRecord, key: str) -> bool:
    """Whether a node waits for nothing but the answer, and would still be made of the same."""
    if rec.state is not NodeState.READY or rec.submitted or rec.unmet or not reusable(state.dag.entries[name].spec):
        return False
    return recipe_of(state, name).key == key and not rec.notes.given


def index(step: Step, names: Iterable[str]) -> None:
    """Make the results of some nodes findable, if they are stored and their recipes are complete."""
    for name in names:
        _index(step, step.state.dag, name, step.state.nodes[name])


def index_replaced(step: Step, before: RunState, node: str) -> None:
    """Make the results of earlier versions findable that only waited for the result of a node to be stored."""
    for old, version in zip(before.versions, step.state.versions, strict=True):
        if old is version:
            continue
        for name in (node, *sorted(version.dag.dependents(node))):
            if version.nodes[name] != old.nodes[name]:
                _index(step, version.dag, name, version.nodes[name])


def _index(step: Step, dag: Dag, name: str, rec: NodeRecord) -> None:
    """Adds a node's stored result to the cache index, if it follows from the node's code and inputs alone."""
    if step.state.dry_run is not None:  # any result may rest on a stand-in, or on a refusal that its code has caught
        return
    made, result = rec.reuse.made, rec.result
    if rec.state is not NodeState.SUCCEEDED or made is None or result is None or result.where == "pool":
        return
    if rec.decisions or rec.reuse.origin or rec.rescue:  # it is not of code and inputs alone; or is found already
        return
    if rec.items.rescued or rec.notes.given:  # what `on_error` returns is never cached, and no key covers a note
        return
    if computes(step.state, dag.nodes[name]):
        return
    if name in step.state.steps.actors or step.state.steps.of_node(name).has_asked:  # a new run has to act again
        return
    if key := made.key:
        code = dag.nodes[name].code
        scheme = 2 if code.own or code.digest != made.code else 1
        step.act(
            ef.Index(
                key, name, rec.version, rec.seconds, rec.reuse.seq, made, rec.preview, rec.files, scheme, rec.output
            )
        )
