"""A finding: what one node has found, how it was computed, who has checked it, and whether it is up to date.

The question's cell, the tab Findings, an answer's card and the report all show this one model."""

from __future__ import annotations

import re
from collections.abc import Sequence

from hexdag_lab.core.base.safe_text import clean, safe, safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import spell_cost
from hexdag_lab.core.dag.answer import NEW_WORDS
from hexdag_lab.core.dag.code.display.exported_answers import question_of
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import task_of
from hexdag_lab.core.machine.explain import answers as answer_words
from hexdag_lab.core.machine.explain.outdated import why_outdated
from hexdag_lab.core.machine.proposals import answer_reviews
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.plan import why_no_note
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.runtime.publish import run_view
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.runtime.publish.step_list import RecordedStep

from .finding_data import FindingLine, FindingPhase, FindingReview, NodeFinding, ResultPart, StaleWords
from .result_changes import compare_results
from .result_parts import parts_of_preview

MAX_LINE, MAX_ERROR = 200, 2000  #: characters
REPAIR = "Repair the code, so that it works on the present data"
HIDDEN = "Not shown, because of preview=False."

_STATES: dict[NodeState, FindingPhase] = {
    NodeState.RUNNING: "working",
    NodeState.SUCCEEDED: "done",
    NodeState.FAILED: "failed",
    NodeState.CANCELLED: "skipped",
    NodeState.SKIPPED: "skipped",
    NodeState.BLOCKED: "skipped",
}
_MARKUP = re.compile(r"^ *(?:#{1,6} |[-*>] |```\w*|\|?[ :|]*-{3}[-:| ]*$)|(?<![\w)])\*\*|\*\*(?![\w(])|`", re.MULTILINE)


def finding_line(view: RunView, node: str) -> FindingLine:
    """Return a node's finding in one line. This reads no more than a preview, or the steps of a task at work."""
    state = view.state
    rec, spec = state.nodes[node], state.dag.nodes[node]
    proposal = _open_answer(state, node)
    line = _empty_line(spec, "proposed" if proposal else _STATES.get(rec.state, "waiting"))
    answer = answer_words.proposed_answer(state, proposal) if proposal else answer_words.answer_of_node(state, node)
    if line["state"] == "working":
        text = view.why(node) or _latest_step(view, node)
    elif line["state"] not in ("done", "proposed"):
        text = _error(view, node) or view.why(node) or "waits for its turn"
    elif _is_hidden(view, node):
        text = HIDDEN
    else:
        text = _MARKUP.sub("", (answer and answer.words) or view.result_preview(node).text)
    line["text"] = clean(masked_words(text), MAX_LINE)
    if line["state"] == "done":
        line["mark"] = _mark(state, node, answer)
    return line


def finding_of(view: RunView, node: str) -> NodeFinding:
    """Return the finding of any node. While its answer is voted on, that is the proposed one."""
    state = view.state
    if (proposal := _open_answer(state, node)) is not None:
        return proposed_finding(view, proposal.id)
    rec, spec = state.nodes[node], state.dag.nodes[node]
    finding = _bare_finding(view, spec, finding_line(view, node))
    finding["is_hidden"] = _is_hidden(view, node)
    if (answer := answer_words.answer_of_node(state, node)) is not None:
        finding["code"] = answer.code
        finding["remarks"] = [remark for remark in answer.remarks if remark != answer_words.HIDDEN_WORDS]
        finding["words"] = "" if finding["is_hidden"] else answer.words
    approved = answer_reviews.approved_answer(state, node) if spec.answer else None
    if rec.state is NodeState.FAILED:
        finding["error"] = _error(view, node)
        finding["repair"] = REPAIR if spec.answer and finding["takes_notes"] else ""
    if rec.state is not NodeState.SUCCEEDED:
        answers = [other for other in map(state.proposals.get, rec.decisions) if other and other.is_answer]
        if answers and answers[-1] is not approved and not finding["is_hidden"]:
            _add_reviews(finding, view, answers[-1])
        return finding

    finding["result"] = _result(view, node, is_hidden=finding["is_hidden"])
    if cause := why_outdated(state, node, {}):
        finding["remarks"].insert(0, f"Stale: {safe(cause)}")
    if approved is not None:
        _add_reviews(finding, view, approved)
        finding["proposal"] = approved.id
        finding["version"] = next(version.number for version in state.versions if version.proposal == approved.id)
    if answer is not None and answer.stale:
        finding["stale_words"] = _stale_words(view, finding, answer.stale, approved)
    finding["byline"] = _byline(view, finding, approved, answer.stale if answer else "")
    return finding


def proposed_finding(view: RunView, proposal: str) -> NodeFinding:
    """Return the finding that an answer proposes. Its result marks what has changed since the answer before."""
    state = view.state
    record = state.proposals[proposal]
    answer = answer_words.proposed_answer(state, record)
    assert answer is not None, f"{proposal} is no answer"
    line = _empty_line(record.changeset.new_specs[answer.node], "proposed")
    line["text"] = HIDDEN if answer.is_hidden else clean(_MARKUP.sub("", answer.words), MAX_LINE)
    finding = _bare_finding(view, record.changeset.new_specs[answer.node], line)
    finding.update({"words": answer.words, "code": answer.code, "proposal": proposal, "is_hidden": answer.is_hidden})
    if (alert := answer_words.answer_alert(state, record)) is not None:
        finding["remarks"] = [alert["headline"], *alert["details"]]
    finding["result"] = [_remark(HIDDEN)] if answer.is_hidden else _tried_result(view, record)
    earlier = answer_reviews.earlier_answer(state, record)
    if earlier is not None and finding["result"] and (earlier_result := _tried_result(view, earlier)):
        finding["result"] = compare_results(finding["result"], earlier_result).parts
    _add_reviews(finding, view, record)
    finding["byline"] = ["Proposed by ", finding["agent"], " · not approved yet"]
    return finding


def _empty_line(spec: NodeSpec, state: FindingPhase) -> FindingLine:
    task = task_of(spec)
    title = spec.name if task is None else safe_line(masked_words(task.shown_title))
    return {"node": spec.name, "title": title, "agent": spec.agent or "", "state": state, "text": "", "mark": ""}


def _bare_finding(view: RunView, spec: NodeSpec, line: FindingLine) -> NodeFinding:
    state = view.state
    rec = state.nodes.get(spec.name, NodeRecord())
    steps = _steps(view, spec.name)
    is_open = spec.name in state.nodes and state.queue is None and not state.finished
    return {
        **line,
        "run": view.id,
        "question": safe(question_of(spec)) if spec.agent else "",
        "words": "",
        "result": [],
        "code": "",
        "byline": [],
        "is_checked": False,
        "remarks": [],
        "reviews": [],
        "sent_back": 0,
        "tries": sum(map(_is_try, steps)),
        "steps": len(steps),
        "cost": spell_cost(rec.calls.cost, is_estimate=bool(rec.calls.estimated)) if rec.calls.cost else "",
        "version": 0,
        "proposal": "",
        "began": rec.began if rec.is_under_way else None,
        "stale_words": None,
        "error": "",
        "repair": "",
        "takes_notes": is_open and bool(spec.agent) and why_no_note(spec.name, rec, spec.agent) is None,
        "is_hidden": False,
    }


def _open_answer(state: RunState, node: str) -> Proposal | None:
    proposal = state.proposals.get(state.nodes[node].waits_for)
    return proposal if proposal is not None and proposal.is_answer and not proposal.terminal else None


def _is_hidden(view: RunView, node: str) -> bool:
    """An agent may quote what it has read, so its task is hidden with any node above it."""
    spec = view.dag.nodes[node]
    if spec.hides_result:
        return True
    return spec.agent is not None and bool(answer_reviews.hidden_nodes(view.state, node))


def _error(view: RunView, node: str) -> str:
    rec = view.state.nodes[node]
    if rec.failure is None or rec.state is not NodeState.FAILED:
        return ""
    if _is_hidden(view, node):  # its message may quote a value
        return f"{rec.failure.kind}. Its message is not shown, because of preview=False."
    return clean(masked_words(str(rec.failure)), MAX_ERROR)


def _mark(state: RunState, node: str, answer: answer_words.ShownAnswer | None) -> str:
    if why_outdated(state, node, {}):
        return "stale"
    if answer is None:
        return ""
    if answer.stale:
        return f"words for {answer.stale}"
    marks = {answer_words.NOT_COMPUTED: "not computed", answer_words.NOT_REVIEWED: "not reviewed"}
    return next((mark for remark, mark in marks.items() if remark in answer.remarks), "")


# -- steps


def _steps(view: RunView, node: str) -> list[RecordedStep]:
    spec = view.dag.nodes.get(node)
    if spec is None or spec.agent is None or spec.each is not None:
        return []
    return run_view.steps_in(view, node, None, previews=True)


def _is_try(step: RecordedStep) -> bool:
    return step.kind == "tool" and step.name == "python"


def _latest_step(view: RunView, node: str) -> str:
    """Say what a node at work does, as in "Step 4: calls find_product(name='rope')"."""
    steps = _steps(view, node)
    if not steps:
        return "is at work"
    tools = [step for step in steps if step.kind != "model"]
    if not tools:
        return f"Step {len(steps)}: has asked its model"
    step = tools[-1]
    is_over = step.state not in ("running", "waiting")
    if _is_try(step):
        number = sum(map(_is_try, steps))
        return f"is reading the output of try {number}" if is_over else f"is running try {number}"
    call = step.name if _is_hidden(view, node) else step.title
    return f"Step {steps.index(step) + 1}: {'has called' if is_over else 'calls'} {call}"


# -- results


def _remark(text: str) -> ResultPart:
    return {"kind": "remark", "name": "", "text": text}


def _result(view: RunView, node: str, *, is_hidden: bool) -> list[ResultPart]:
    return [_remark(HIDDEN)] if is_hidden else parts_of_preview(view.result_preview(node))


def _tried_result(view: RunView, proposal: Proposal) -> list[ResultPart]:
    answer = run_view.ProposalView(proposal, view.state, read=run_view.reader_of(view)).proposed_answer
    return [] if answer is None else parts_of_preview(answer.preview)


def _stale_words(view: RunView, finding: NodeFinding, cause: str, approved: Proposal | None) -> StaleWords:
    earlier = [] if approved is None or finding["is_hidden"] else _tried_result(view, approved)
    return {
        "headline": f"Written for {cause}.",
        "change": compare_results(finding["result"], earlier).summary if earlier else "",
        "earlier": earlier,
        "note": NEW_WORDS if finding["takes_notes"] else "",
    }


# -- who has checked it


def _add_reviews(finding: NodeFinding, view: RunView, latest: Proposal) -> None:
    """Add the ballots on an answer, and on those that were sent back before it."""
    state = view.state
    proposal: Proposal | None = latest
    while proposal is not None:
        number = answer_reviews.answer_in(proposal).number
        review = answer_reviews.review_of(state, proposal, view._viewer)
        answer = "the answer" if answer_reviews.answer_in(latest).number == 1 else f"answer {number}"
        objection = f"sent {answer} back" if review.is_sent_back else f"objected to {answer}"
        ballots = [ballot for ballot in proposal.ballots if ballot.present and ballot.voter in review.approvers]
        finding["sent_back"] += review.is_sent_back
        finding["reviews"][:0] = [
            FindingReview(
                voter=ballot.voter,
                verdict=f"approved {answer}" if ballot.choice is Choice.APPROVE else objection,
                reason="" if finding["is_hidden"] else safe(masked_words(ballot.reason)),
                is_yes=ballot.choice is Choice.APPROVE,
            )
            for ballot in (*review.objections, *ballots)
        ]
        proposal = answer_reviews.earlier_answer(state, proposal)


def _byline(view: RunView, finding: NodeFinding, approved: Proposal | None, stale: str) -> list[str]:
    rec = view.state.nodes[finding["node"]]
    if rec.set_by:
        return ["Set by ", rec.set_by, ", and not computed"]
    if not finding["agent"]:
        return []
    approvers = () if approved is None else answer_reviews.review_of(view.state, approved).approvers
    finding["is_checked"] = bool(approvers)
    if stale:
        code = f"approved code of v{finding['version']}" if approvers else f"code of {finding['agent']}"
        return [f"Ran again on new data, without a model · {code} · nobody has reviewed this result"]
    pieces = ["By ", finding["agent"]]
    if approvers:
        pieces += [" · approved by ", *_names(approvers)]
    facts = [f"v{finding['version']}" if finding["version"] else "", finding["cost"]]
    return [*pieces, "".join(f" · {fact}" for fact in facts if fact)]


def _names(names: Sequence[str]) -> list[str]:
    """Return ["a", ", ", "b", " and ", "c"]."""
    pieces = [piece for name in names for piece in (", ", name)][1:]
    if len(names) > 1:
        pieces[-2] = " and "
    return pieces
