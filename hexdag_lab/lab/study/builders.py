"""Turns what somebody submits into a change of a study's baseline. There is a builder for each kind of subject."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple, Protocol, cast

from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.proposed_text.names import new_packages
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeRef, NodeSpec, names_of
from hexdag_lab.core.dag.node import name_of as node_name
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.studies.terms import StudyTerms, parent_of
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.notebook.live_graph import keep_out_of_live_runs
from hexdag_lab.support.judge_registry import load_part

from .changes import change_for, look_in
from .ideas import NodeIdea, function_of, values_of, with_new_nodes


class Submission(NamedTuple):
    """The change as `Study.submit` takes it. `look` names the node in `code` that only shows data.

    `like` is the node of the experiment from which its cells are taken, so that they are tidied as they were there."""

    code: Mapping[str, NodeIdea] | None = None
    cells: Mapping[int, str] | None = None
    files: Mapping[str, str] | None = None
    params: Mapping[str, Mapping[str, Any]] | None = None
    remove: Iterable[NodeRef] = ()
    look: str = ""
    like: NodeSpec | None = None


class ChangeBuilder(Protocol):
    """Builds the changes of one study."""

    def check(self, given: Submission) -> Submission:
        """Return a submission in the form that `build` takes. Raises `Refused` if it is empty or of another kind."""

    def look(self, source: str, base: Dag) -> Submission:
        """Return the submission for the text of `Study.inspect`. Raises `DagError`."""

    def build(self, state: RunState, parent: str, given: Submission, by: str) -> Changeset:
        """Return the change from the baseline to `parent` with a submission. Raises `DagError` or `Refused`."""


def builder_for(connection: Connection, terms: StudyTerms, baseline: Dag) -> ChangeBuilder:
    """Return the builder for a study's subject."""
    if terms.plan is None:
        return _NodeBuilder(connection, baseline)
    return cast(ChangeBuilder, load_part("file_builder")(connection, terms.plan, baseline))


@dataclass(frozen=True)
class _NodeBuilder:
    connection: Connection
    baseline: Dag

    def check(self, given: Submission) -> Submission:
        """Refuse a submission that does not suit a graph or changes nothing, and key the rest by node."""
        if given.cells is not None or given.files is not None:
            text = "this is the study of a graph, which has no cells or files"
            raise Refused(text, rule="unfit-code", fix="give code=")
        ideas = with_new_nodes(_by_node(given.code, "code"), self.baseline)
        functions = [function_of(idea) for idea in ideas.values() if not isinstance(idea, str)]
        keep_out_of_live_runs(functions, self.baseline)
        values = _with_values_of(ideas, _by_node(given.params, "params"))
        gone = names_of([given.remove] if isinstance(given.remove, str) else given.remove)
        if not (ideas or values or gone):
            raise Refused("this experiment changes nothing", rule="no-change", fix="give code=, params= or remove=")
        return Submission(code=ideas, params=values, remove=gone)

    def look(self, source: str, base: Dag) -> Submission:
        name = look_in(source, base)
        return Submission(code={name: source}, look=name)

    def build(self, state: RunState, parent: str, given: Submission, by: str) -> Changeset:
        owners_names = partial(self.connection.names.of, parent_of(state.run))
        change = change_for(
            state,
            self.connection.shipping,
            by=by,
            parent=parent,
            code=given.code or {},
            params=given.params or {},
            remove=names_of(given.remove),
            current_names=owners_names if by == state.owner else dict,
            look=bool(given.look),
        )
        self.connection.check_packages(state.run, new_packages(state.dag, change) if given.code else ())
        return change


def _by_node(given: object, what: str) -> dict[str, Any]:
    if given is not None and not isinstance(given, Mapping):
        example = '{"model": "def model(…): …"}' if what == "code" else '{"model": {"depth": 6}}'
        raise Refused(
            f"{what} must be a dict keyed by node name, not {type(given).__name__}",
            rule="unfit-code",
            fix=f"as {example}",
        )
    return {composed(node_name(node)): value for node, value in (given or {}).items()}


def _with_values_of(ideas: Mapping[str, NodeIdea], params: Mapping[str, Any]) -> dict[str, Any]:
    """Return the given parameter values by node, above those that the ideas bring along."""
    values = dict(params)
    for node, idea in ideas.items():
        given = params.get(node, {})
        if (own := values_of(idea)) and isinstance(given, Mapping):  # other values are refused later
            values[node] = {**own, **given}
    return values
