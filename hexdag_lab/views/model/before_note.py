"""The run as it was when a node last had a result, if a note, or a check against the rules, has taken it away."""

from __future__ import annotations

from typing import NamedTuple

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.code.display.exported_answers import unmasked_question_of
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.runtime.publish import run_view
from hexdag_lab.runtime.publish.run_view import RunView

from .finding_data import NodeFinding

MAX_NAMED = 3  #: nodes in a sentence
HAS_EARLIER_ANSWER = "has an earlier answer"  #: the mark of its line
ON_PRESENT_DATA = " · on the present data"


class BeforeNote(NamedTuple):
    view: RunView
    headline: str  #: such as "Earlier answer, from before the note."


def before_note(view: RunView, node: str) -> BeforeNote | None:
    """Return None unless an agent's node lacks its result since its notes, or those of a node above, have changed."""
    state = view.state
    spec = state.dag.nodes[node]
    if spec.agent is None or state.nodes[node].state is NodeState.SUCCEEDED or state.queue is not None:
        return None
    if (record := state.rulebook.checks.get(node)) is not None:
        then = state._replace(nodes=state.nodes.set(node, record))
        return BeforeNote(view.in_state(then), "Earlier answer, which is being checked against the changed rules.")
    version = _last_with_result(state, node)
    # The answer to a question that was rewritten since must not be taken for one to the new question.
    if version is None or unmasked_question_of(version.dag.nodes[node]) != unmasked_question_of(spec):
        return None
    lineage = [name for name in (node, *sorted(state.dag.above(node))) if name in version.nodes]
    noted = [name for name in lineage if state.nodes[name].notes.given != version.nodes[name].notes.given]
    if not noted:
        return None
    then = state._replace(
        dag=version.dag, nodes=version.nodes, inputs=version.inputs, versions=state.versions[: version.number]
    )
    earlier_view = RunView(then, run_view.reader_of(view), view._viewer)
    return BeforeNote(earlier_view, f"Earlier answer, from before {_cause(state, version, node, noted)}.")


def add_earlier_answer(finding: NodeFinding, earlier: NodeFinding, headline: str) -> None:
    """Put what a node had found into its present finding, without buttons, and without claims about the present."""
    earlier.update({"notes": [], "takes_notes": False, "is_checked": False, "cost": "", "assumptions": None})
    earlier["byline"] = [piece.replace(ON_PRESENT_DATA, "") for piece in earlier["byline"]]
    if stale_words := earlier["stale_words"]:
        stale_words["note"] = ""
    for part in earlier["result"]:
        part.pop("address", None)  # a page can only ask for the tables of the present result
    if finding["state"] != "proposed":  # the node still has that answer's code, which is shown once
        finding.update({"code": "", "remarks": []})
    finding["earlier"] = {"headline": headline, "finding": earlier}


def _last_with_result(state: RunState, node: str) -> Version | None:
    for version in reversed(state.versions[:-1]):
        if node not in version.nodes:
            return None
        if version.nodes[node].state is NodeState.SUCCEEDED:
            return version
    return None


def _cause(state: RunState, version: Version, node: str, noted: list[str]) -> str:
    if node not in noted:
        return f"the notes on {listed(noted, most=MAX_NAMED)} changed"
    old_notes = version.nodes[node].notes.given
    notes = state.nodes[node].notes.given
    if notes[: len(old_notes)] != old_notes:
        return "a note was removed"
    count = len(notes) - len(old_notes)
    return "the latest note" if count == 1 else f"the latest {count} notes"
