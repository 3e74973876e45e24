"""Code as text: the diffs of proposals and between versions, and a whole version as a module."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.dag.cells import CELLS, Prompts, has_regions
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.display.export import ExportedModule, module_text
from hexdag_lab.core.dag.code.display.hidden import NOTHING_HIDDEN, HiddenCode
from hexdag_lab.core.dag.code.display.known_code import KnownCode
from hexdag_lab.core.dag.code.display.text_diff import Differ, FunctionText, TextDiff
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.source.literals import literal, quoted
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.notes import NoteChange
from hexdag_lab.core.dag.regions import with_tidying
from hexdag_lab.core.dag.tidying import Tidying
from hexdag_lab.core.machine import hiding
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.experiment import BASELINE, CONTROL
from hexdag_lab.core.runs.pinned import SETTINGS
from hexdag_lab.core.runs.run import Outcome
from hexdag_lab.core.runs.value import ValueRef

from .answers import exported_answer
from .conversation import previous
from .run_setup import needed_inputs, setup_lines


def proposal_diff(
    state: RunState,
    proposal: Proposal,
    *,
    values: bool = True,
    earlier: FunctionText | None = None,
    hidden: HiddenCode = NOTHING_HIDDEN,
    graph: TextDiff | None = None,
    prompts: Prompts = (),
    names_known: bool = False,
    in_words: bool = False,
    tasks_in_words: bool = False,
) -> TextDiff:
    """Return the diff of a proposal as it was made, against the version that it was made on.

    Args:
        state: The state of its run.
        proposal: The proposal.
        values: Whether values that are set by hand, and inputs, are shown. Otherwise only their sizes are.
        earlier: Finds the functions of nodes that earlier releases have stored.
        hidden: The code and parameters that are left out.
        graph: What to show in place of the diff of its nodes, such as that of the owner's file.
        prompts: The numbers by which the reader knows the cells of a notebook; without them, cells go by position.
        names_known: Whether a new node only names the helpers that the graph has already.
        in_words: Whether nodes become steps in words, so that the text has only new code and long values.
        tasks_in_words: Whether only tasks do.
    """
    base, change = state.versions[proposal.base - 1], proposal.first or proposal.changeset
    labels = labels_of(state, proposal)
    by_owner = proposal.by == state.owner
    differ = Differ(
        labels,
        partial(_is_owners, state),
        earlier,
        by_owner=by_owner,
        hidden=hidden,
        prompts=prompts,
        names_known=names_known,
        known=_known_code(state, base.dag, change) if in_words or tasks_in_words else None,
        only_tasks=not in_words,
    )
    if graph is None:
        differ.graph(base.dag, change)
    else:
        differ.add(graph)
    differ.notes(change.notes)
    _add_operations(differ, change)
    _add_inputs(differ, base.inputs, change.inputs, values)
    for name, outcome in sorted(change.results.items()):
        if outcome is not None and outcome.by and outcome.result is not None:
            _add_result(differ, state, name, _as_set(state, name, outcome), values)
    if not in_words:  # a screen lists them among the changes
        _add_restored_results(differ, base.dag, change)
    return differ.result()


def _add_restored_results(differ: Differ, dag: Dag, change: Changeset) -> None:
    """Name the results that a revert replaces although no change of the graph explains it, as after a rerun."""
    restored_nodes = {name: result.version for name, result in change.results.items() if result and result.version}
    if not restored_nodes or change.inputs:
        return
    changed_nodes = {*change.nodes, *(down for _, down in change.edges)}
    nodes_below = dag.below(*(name for name in changed_nodes if name in dag))
    names = sorted(restored_nodes.keys() - changed_nodes - nodes_below)
    lines = [f"# {name} gets back its result of v{restored_nodes[name]}." for name in names]
    differ.section("results", "", "\n".join(lines), whole=False)


def _known_code(state: RunState, dag: Dag, change: Changeset) -> KnownCode:
    """Return the code that a run had before a change. Its catalog may have got the change's reloads since."""
    reloaded = {reload.operation for reload in change.reloads}
    return KnownCode(dag, {name: listed for name, listed in state.operations.items() if name not in reloaded})


def labels_of(state: RunState, proposal: Proposal) -> tuple[str, str]:
    """Return the names of the two sides of a proposal's diff."""
    if _is_of_file(state):
        return "before", "after"
    original = proposal
    while original.renews:  # a renewal has the diff of the expired proposal, with its name
        original = state.proposals[original.renews]
    return f"v{proposal.base}", original.id.split("/", 1)[-1]


def _is_of_file(state: RunState) -> bool:
    """Whether the run is that of a file, whose owner knows its history by other numbers than the run's versions."""
    return has_regions(state.dag.nodes.get(CELLS))


def revision_diff(
    state: RunState,
    proposal: Proposal,
    *,
    values: bool = True,
    hidden: HiddenCode = NOTHING_HIDDEN,
    prompts: Prompts = (),
    in_words: bool = False,
    tasks_in_words: bool = False,
) -> TextDiff:
    """Return what a revision changes against the proposal that it answers; empty for a first proposal."""
    old = previous(state, proposal)
    if old is None:
        return TextDiff()
    one, two = old.first or old.changeset, proposal.first or proposal.changeset
    labels = old.id.split("/", 1)[-1], proposal.id.split("/", 1)[-1]
    if _is_of_file(state):
        labels = "earlier", "revised"
    by_owner = proposal.by == state.owner
    base = state.version_of(two.base) or state.versions[proposal.base - 1]
    known = _known_code(state, base.dag, two) if in_words or tasks_in_words else None
    differ = Differ(
        labels,
        partial(_is_owners, state),
        by_owner=by_owner,
        hidden=hidden,
        prompts=prompts,
        known=known,
        only_tasks=not in_words,
    )
    before = _applied(one, base.dag, (state.version_of(one.base) or state.versions[old.base - 1]).dag)
    after = _applied(two, base.dag)
    if before is not None and after is not None:
        change, own = Changeset.between(before, after), {*one.touches, *two.touches}
        nodes = FrozenDict({name: node for name, node in change.nodes.items() if name in own})
        edges = {edge: wires for edge, wires in change.edges.items() if edge[1] in own}
        differ.graph(before, replace(change, nodes=nodes, edges=edges, target=None))  # without the changes of others
    given = {name: kept for name, kept in {**base.inputs, **one.inputs}.items() if kept is not None}
    _add_inputs(differ, given, {name: base.inputs.get(name) for name in one.inputs} | dict(two.inputs), values)
    for name in sorted({*one.results, *two.results}):
        sides = (side.results.get(name) for side in (one, two))
        differ.section(name, *(_result_text(state, name, side if side and side.by else None, values) for side in sides))
    return differ.result()


def _applied(change: Changeset, *graphs: Dag) -> Dag | None:
    """The first of some graphs that a change fits, after that change."""
    return next((moved.target for dag in graphs if isinstance(moved := change.rebase(dag), Changeset)), None)


def versions_diff(
    state: RunState,
    old: int,
    new: int,
    *,
    values: bool = True,
    earlier: FunctionText | None = None,
    hidden: HiddenCode = NOTHING_HIDDEN,
    prompts: Prompts = (),
    in_words: bool = False,
) -> TextDiff:
    """Return the diff between the versions with two numbers. The options are those of `proposal_diff`."""
    one, two = state.versions[old - 1], state.versions[new - 1]
    labels = f"v{old}", f"v{new}"
    if _is_of_file(state):
        labels = f"run v{old}", f"run v{new}"
    known = KnownCode(one.dag, state.operations) if in_words else None
    differ = Differ(labels, partial(_is_owners, state), earlier, hidden=hidden, prompts=prompts, known=known)
    differ.graph(one.dag, Changeset.between(one.dag, two.dag))
    differ.notes(notes_between(state, old, new))
    _add_inputs(differ, one.inputs, {name: two.inputs.get(name) for name in {*one.inputs, *two.inputs}}, values)
    before, after = set_by_hand(state, old), set_by_hand(state, new)
    for name in sorted({*before, *after}):
        differ.section(name, *(_result_text(state, name, side.get(name), values) for side in (before, after)))
    return differ.result()


def notes_between(state: RunState, old: int, new: int) -> dict[str, NoteChange]:
    """Return the notes that differ between two versions, by node."""
    before, after = (state.versions[n - 1].nodes if n < state.version else state.nodes for n in (old, new))
    changes = {}
    for name, rec in after.items():
        old_notes = before[name].notes.given if name in before else ()
        if rec.notes.given != old_notes:
            changes[name] = NoteChange.between(old_notes, rec.notes.given)
    return changes


def experiment_diff(
    state: RunState,
    id_: str,
    *,
    against: str = "",
    earlier: FunctionText | None = None,
    hidden: HiddenCode = NOTHING_HIDDEN,
    prompts: Prompts = (),
    is_for_agent: bool = False,
) -> TextDiff:
    """Return the diff of an experiment against another, by default its parent. `state` is that of its study.

    An agent gets the text that it can edit, which is not tidied."""
    experiments = study_of(state).experiments
    new = experiments[BASELINE if id_ == CONTROL else id_]
    old = experiments[against or new.parent or new.id]
    before = _without_tidying(old.change) if is_for_agent else old.change
    after = _without_tidying(new.change) if is_for_agent else new.change
    return change_diff(state, before, after, (old.id, new.id), earlier=earlier, hidden=hidden, prompts=prompts)


def _without_tidying(change: Changeset) -> Changeset:
    spec = change.new_specs.get(CELLS)
    if not has_regions(spec):
        return change
    node = replace(change.nodes[CELLS], new=with_tidying(spec, Tidying()))
    return replace(change, nodes=FrozenDict({**change.nodes, CELLS: node}))


def change_diff(
    state: RunState,
    old: Changeset,
    new: Changeset,
    labels: tuple[str, str],
    *,
    earlier: FunctionText | None = None,
    hidden: HiddenCode = NOTHING_HIDDEN,
    prompts: Prompts = (),
) -> TextDiff:
    """Return the diff between two changes of a study's baseline."""
    one, two = state.dag.apply(old), state.dag.apply(new)
    differ = Differ(labels, partial(_is_baselines, state), earlier, by_owner=False, hidden=hidden, prompts=prompts)
    differ.graph(one, Changeset.between(one, two))
    return differ.result()


def _is_baselines(state: RunState, name: str, value: Any) -> bool:
    return any(entry.spec.data.get(name) == value for entry in state.versions[0].dag.entries.values())


def _add_operations(differ: Differ, change: Changeset) -> None:
    """Adds the new code of the catalog's operations, unless a node of the change shows it."""
    shown_code = {spec.code.digest for spec in change.new_specs.values()}
    for reload in change.reloads:
        if reload.operation and reload.new is not None and reload.new.code.digest not in shown_code:
            old, new = (_graph_of(reload.operation, spec) for spec in (reload.old, reload.new))
            differ.graph(old, Changeset.between(old, new))


def _graph_of(name: str, spec: NodeSpec | None) -> Dag:
    return Dag.of() if spec is None else Dag.of(spec.but(name=name))


def _add_inputs(differ: Differ, old: Mapping[str, ValueRef], new: Mapping[str, ValueRef | None], values: bool) -> None:
    """Adds a section to the diff for each changed input of the run."""
    for name, kept in sorted(new.items()):
        was = old.get(name)
        if was is not None and kept is not None and was.sha256 == kept.sha256:
            continue
        if name == SETTINGS and values and all(value is None or is_json(value) for value in (was, kept)):
            before, after = (str(json.loads(value.inline)) if value and value.inline else "" for value in (was, kept))
            differ.section("settings", before, after)
            continue
        texts = [
            f"inputs[{quoted(name)}] = {value_text(name, value, values)}" if value else "" for value in (was, kept)
        ]
        differ.section(f"inputs/{name}", texts[0], texts[1] + "  # changed" * (texts[0] == texts[1]))
        if kept is not None and not is_json(kept):
            differ.unseen.append(f"the new value of the input {name} cannot be shown")


def _add_result(differ: Differ, state: RunState, name: str, outcome: Outcome, values: bool) -> None:
    differ.section(name, "", _result_text(state, name, outcome, values))
    if _is_hidden(state, name, outcome):
        differ.unseen.append(f"the value that {outcome.by} sets for {name} is {hiding.NOT_SHOWN}")
    elif outcome.result is not None and not (is_json(outcome.result) or outcome.text):
        differ.unseen.append(f"the value that {outcome.by} sets for {name} cannot be shown")


def _is_hidden(state: RunState, name: str, outcome: Outcome) -> bool:
    if outcome.preview == hiding.NO_PREVIEW or name in state.hidden:
        return True
    return any(name in version.dag and version.dag.nodes[name].hides_result for version in state.versions)


def _result_text(state: RunState, name: str, outcome: Outcome | None, values: bool) -> str:
    if outcome is None or outcome.result is None:
        return ""
    values = values and not _is_hidden(state, name, outcome)
    text = outcome.text if values and outcome.text else value_text("", outcome.result, values)
    return f"# The result of {name} is set by hand.\n{name} = {text}"


def _as_set(state: RunState, name: str, outcome: Outcome) -> Outcome:
    """A value that comes back from an earlier version, with the text that it was set with."""
    return set_by_hand(state, outcome.version).get(name, outcome) if outcome.version else outcome


def set_by_hand(state: RunState, number: int) -> dict[str, Outcome]:
    """Return the results that people have set, and that a version has."""
    nodes = state.versions[number - 1].nodes if number < state.version else state.nodes
    changes = [state.proposals[v.proposal].changeset for v in state.versions[:number] if v.proposal]
    given = {
        (name, outcome.result): outcome
        for change in changes
        for name, outcome in change.results.items()
        if outcome is not None and not outcome.version
    }
    return {
        name: given.get((name, rec.result)) or Outcome(rec.state, rec.result, by=rec.set_by)
        for name, rec in nodes.items()
        if rec.set_by and rec.result is not None
    }


def value_text(name: str, ref: ValueRef, values: bool = True) -> str:
    """Return a stored value as Python if it is JSON in the journal, and else its size."""
    if values and ref.inline is not None and is_json(ref):
        return literal(masked(name, json.loads(ref.inline)))
    return f"...  # {ref.size:,} bytes"


def is_json(ref: ValueRef) -> bool:
    """Whether a stored value is JSON in the journal."""
    return ref.codec == "json" and ref.inline is not None


def _is_owners(state: RunState, name: str, value: Any) -> bool:
    """Whether the owner was the first to give a parameter of this name this value."""
    if _is_baselines(state, name, value):
        return True
    giving = (
        proposal
        for proposal in state.proposals.values()
        if any(node.new and node.new.data.get(name) == value for node in proposal.changeset.nodes.values())
    )
    first = min(giving, key=lambda proposal: proposal.at, default=None)
    return first is None or first.by == state.owner


# -- A version of a run as a Python module.


def _what_is(value: ValueRef) -> str:
    return "a database, as hx.Database(connection)" if value.is_database else f"{value.size:,} bytes"


def version_code(
    state: RunState, number: int, *, earlier: FunctionText | None = None, paths: Mapping[str, str] = FrozenDict()
) -> ExportedModule:
    """Return a module whose `dag` gives the results of a version. Its header lists what it lacks for that.

    `paths` has the expressions for those inputs that consist of paths."""
    version = state.versions[number - 1]
    nodes = version.nodes if number < state.version else state.nodes
    as_function = partial(exported_answer, version.dag, version.inputs)
    used = needed_inputs(state, version)
    inputs = {name: value_text(name, kept) if is_json(kept) else paths.get(name, "...") for name, kept in used.items()}
    lacks = [f"the input {name}: {_what_is(used[name])}" for name, text in inputs.items() if text == "..."]
    lacks += [f"the input {name}: a secret" for name, text in inputs.items() if '"<hidden>"' in text]
    lacks += [f"the result that {one.by} has set for {name}" for name, one in set_by_hand(state, number).items()]
    lacks += [f"the older result of {name}: {rec.why_stale}" for name, rec in sorted(nodes.items()) if rec.why_stale]
    goal = masked_words(state.discussion.goal)
    if goal != state.discussion.goal:
        lacks.append("a part of the goal: a secret")
    files = [path for rec in nodes.values() if rec.files for path in rec.files.paths]
    title = f"Version {number} of the run {state.run}."
    return module_text(
        version.dag,
        title=title,
        inputs=inputs,
        lacks=lacks,
        files=files,
        earlier=earlier,
        as_function=as_function,
        goal=goal,
        setup=setup_lines(state, version),
    )
