"""A finding: what one node has found, how it was computed, who has checked it, and whether it is up to date.

The question's cell, the tab Findings, an answer's card and the report all show this one model."""

from __future__ import annotations

import re
import time
from collections import Counter
from collections.abc import Sequence

from hexdag_lab.core.base.safe_text import clean, safe, safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import listed, spell_cost
from hexdag_lab.core.base.written_numbers import NOT_IN_RESULT
from hexdag_lab.core.dag.answer import NEW_WORDS, OFFERED_NOTES, REPAIR, CodeAnswer, steer_call
from hexdag_lab.core.dag.code.display.exported_answers import question_of
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.notes import NodeNote
from hexdag_lab.core.dag.tasks import task_of
from hexdag_lab.core.machine import rules
from hexdag_lab.core.machine.answers import (
    computes,
    describe_cuts,
    describe_cuts_above,
    describe_proposed_cuts,
    has_other_figures,
    standing_answer,
)
from hexdag_lab.core.machine.explain import answers as answer_words
from hexdag_lab.core.machine.explain.forgotten_actions import describe_left_out
from hexdag_lab.core.machine.explain.outdated import why_outdated
from hexdag_lab.core.machine.hiding import may_quote_hidden
from hexdag_lab.core.machine.notes.older import dated_notes
from hexdag_lab.core.machine.proposals import answer_reviews
from hexdag_lab.core.machine.proposals.vote_checks import checks_of, has_checked
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.record import StepEntry
from hexdag_lab.core.machine.trials.checks import checkers_of
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.computation import TRY_NAMES
from hexdag_lab.core.runs.files import Files
from hexdag_lab.core.runs.plan import why_no_note
from hexdag_lab.core.runs.run import NodeRecord, NodeState, Tried
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.lab.unsupported import unsupported_numbers
from hexdag_lab.runtime.publish import run_view
from hexdag_lab.runtime.publish.answer_outputs import output_of_node, proposed_output
from hexdag_lab.runtime.publish.conversations.checks import as_turn
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.serialization.preview import parts_of

from .answer_card import answer_facts
from .answer_output import WARNS, warning_remarks, with_figures
from .assumption_box import box_of_node, box_of_proposal
from .before_note import HAS_EARLIER_ANSWER, ON_PRESENT_DATA, add_earlier_answer, before_note
from .conversation_data import ShownStep
from .finding_data import (
    AnswerRevision,
    FindingLine,
    FindingNote,
    FindingPhase,
    FindingReview,
    NodeFinding,
    ResultPart,
    StaleWords,
    TableAddress,
)
from .finding_progress import current_step, describe_wait
from .result_changes import compare_results
from .result_parts import remark, result_parts
from .steps import shown_step
from .table_cells import format_single

MAX_LINE, MAX_ERROR = 200, 2000  #: characters
HIDDEN = "Not shown, because of preview=False."
NO_PREVIEW = "Nothing of this result is shown."
NO_RESULT = "An input has changed since, so its code runs only after a yes."
AFTER_FAILED_VOTE = "Mend that agent, and then send a note such as “Answer again” to get its review."
HAS_ACTED = "has acted earlier"  #: the mark of a node whose outcome leaves out what it did before
UNSEEN = "nobody has reviewed this result"
NO_PICTURES = "could not see the pictures"
RESTS_ON_CUT = "rests on a cut result"
BEFORE_RULES = "written before the rules changed"
MAX_QUOTED = 5  #: numbers in a sentence

_STATES: dict[NodeState, FindingPhase] = {
    NodeState.RUNNING: "working",
    NodeState.SUCCEEDED: "done",
    NodeState.FAILED: "failed",
    NodeState.CANCELLED: "skipped",
    NodeState.SKIPPED: "skipped",
    NodeState.BLOCKED: "skipped",
}
_KINDS = {"picture": ("chart", "figure", "fig", "plot", "picture"), "table": ("table", "df", "data")}
#: turns Markdown into one line
_PLAIN_FORMS = [
    (re.compile(pattern, re.MULTILINE), replacement)
    for pattern, replacement in (
        (r"^ *(```.*|[-:| ]{3,})$", ""),
        (r"^ *#{1,6} +(.*?)[.:]?$", r"\1:"),
        (r"^ *\|(.*)\| *$", r"\1;"),
        (r" +(?=;$)", ""),
        (r" \| ", " · "),
        (r"!\[([^\]\n]*)\]\([^)\s]*\)", r"[image: \1]"),
        (r"\[([^\]\n]+)\]\((?:https?://|mailto:)[^)\s]*\)", r"\1"),
        (r"^ *[-*>] +|`", ""),
        (r"(?<![\w)*])(\*{1,3})(?=\S)([^*\n]+)\1", r"\2"),
    )
]


def finding_line(view: RunView, node: str) -> FindingLine:
    """Return a node's finding in one line. This reads no more than a preview, or the steps of a task at work."""
    state = view.state
    rec, spec = state.nodes[node], state.dag.nodes[node]
    proposal = _open_answer(state, node)
    line = _empty_line(spec, "proposed" if proposal else _STATES.get(rec.state, "waiting"))
    answer = answer_words.proposed_answer(state, proposal) if proposal else answer_words.answer_of_node(state, node)
    if line["state"] not in ("done", "proposed"):
        text = _error(state, node) or _describe_work(view, node)
    elif is_hidden(state, node):
        text = HIDDEN
    else:
        words = "" if answer is None or answer.stale else answer.words  # old words may contradict the result
        text = _without_markup(words or _describe_result(view, node))
    line["text"] = clean(masked_words(text), MAX_LINE)
    if line["state"] == "done":
        line["mark"] = _mark(state, node, answer)
        if not line["mark"] and describe_left_out(state, node):
            line["mark"] = HAS_ACTED
        if not line["mark"] and output_of_node(state, node, run_view.reader_of(view)).warnings:
            line["mark"] = WARNS
    elif line["state"] == "skipped" and _has_acted(state, node):
        line["mark"] = HAS_ACTED
        line["text"] = f"{line['text'].rstrip('.')}. What it did earlier was not undone."
    elif not is_hidden(state, node) and before_note(view, node) is not None:
        line["mark"] = HAS_EARLIER_ANSWER
    return line


def _has_acted(state: RunState, node: str) -> bool:
    if node in state.steps.actors:
        return True
    records = (version.nodes[node] for version in state.versions[:-1] if node in version.nodes)
    return state.dag.nodes[node].effects and any(record.state is NodeState.SUCCEEDED for record in records)


def finding_of(view: RunView, node: str) -> NodeFinding:
    """Return the finding of any node. While its answer is voted on, that is the proposed one."""
    finding = _present_finding(view, node)
    if finding["state"] in ("done", "failed") and (earlier_actions := describe_left_out(view.state, node)):
        finding["cautions"].append(earlier_actions)
    if not finding["is_hidden"] and (before := before_note(view, node)) is not None:
        add_earlier_answer(finding, _present_finding(before.view, node), before.headline)
    return finding


def mark_outdated_variables(finding: NodeFinding, variables: Sequence[str]) -> None:
    """Say in a question's cell that its answer is not on the present values of these variables."""
    if variables:
        change = f" · a cell has changed {listed(variables)} since"
        finding["byline"] = [piece.replace(ON_PRESENT_DATA, change) for piece in finding["byline"]]


def _present_finding(view: RunView, node: str) -> NodeFinding:
    state = view.state
    if (proposal := _open_answer(state, node)) is not None:
        return proposed_finding(view, proposal.id)
    rec, spec = state.nodes[node], state.dag.nodes[node]
    finding = _bare_finding(view, spec, finding_line(view, node))
    finding["is_hidden"] = is_hidden(state, node)
    if (answer := answer_words.answer_of_node(state, node)) is not None:
        finding["code"] = answer.code
        finding["remarks"] = [text for text in answer.remarks if text != answer_words.HIDDEN_WORDS]
        finding["words"] = "" if finding["is_hidden"] else answer.words
    approved = answer_reviews.approved_answer(state, node) if spec.answer else None
    _add_doubts(finding, view, has_old_words=bool(answer and answer.stale))
    if rec.state is NodeState.FAILED:
        finding["error"] = _error(state, node)
        finding["repair"] = REPAIR if standing_answer(state, node) and finding["takes_notes"] else ""
    if rec.state is not NodeState.SUCCEEDED:
        answers = [other for other in map(state.proposals.get, rec.decisions) if other and other.is_answer]
        if answers and answers[-1] is not approved and not finding["is_hidden"]:
            _add_reviews(finding, view, answers[-1])
        return finding

    finding["result"] = [remark(HIDDEN)] if finding["is_hidden"] else _result(view, node, rec) or [remark(NO_PREVIEW)]
    output = output_of_node(state, node, run_view.reader_of(view))
    finding["result"] = with_figures(finding["result"], output)
    finding["remarks"] += warning_remarks(output)
    finding["cautions"] += _describe_cuts(state, node)
    if cause := why_outdated(state, node, view.behind):
        finding["remarks"].insert(0, f"Stale: {safe(cause)}")
    if approved is not None:
        _add_reviews(finding, view, approved)
        if rec.set_by or (answer is not None and answer.stale and _has_run_again(view, node)):
            for review in finding["reviews"]:
                review["verdict"] += ", before this result"
        finding["cautions"] += _describe_missed_pictures(approved)
        finding["remarks"] += _failed_votes(state, approved, is_hidden=finding["is_hidden"])
        if not finding["is_hidden"]:  # code is often sent back because it has values written into it
            finding["revision"] = _revision(view, approved)
        finding["proposal"] = approved.id
        finding["version"] = next(version.number for version in state.versions if version.proposal == approved.id)
        if not (finding["cost"] or rec.set_by or (answer is not None and answer.stale)):
            # The approval begins a pass that calls no model, so the calls are in the version before.
            finding["cost"] = _cost(state.versions[finding["version"] - 2].nodes[node])
    if answer is not None and answer.stale:
        finding["stale_words"] = _stale_words(view, finding, answer.stale, approved)
    finding["byline"] = _byline(view, finding, answer.stale if answer else "")
    is_computed = spec.answer is not None and spec.answer_code and not spec.answer.reads_no_input and not rec.set_by
    if is_computed and rec.files is not None and not cause and not finding["stale_words"]:
        finding["byline"][-1] += ON_PRESENT_DATA
    finding["cautions"] += _describe_filtered(rec.files, is_hidden=finding["is_hidden"])
    if rec.files is not None and rec.files.ran_at:  # it has read the clock
        finding["byline"][-1] += time.strftime(" · ran on %Y-%m-%d at %H:%M:%S %Z", time.localtime(rec.files.ran_at))
    return finding


def _describe_filtered(files: Files | None, *, is_hidden: bool) -> list[str]:
    if files is None or not files.filtered_tables or is_hidden:
        return []
    return [f"Row security may hide rows of {listed(files.filtered_tables)} from this account."]


def proposed_finding(view: RunView, proposal: str) -> NodeFinding:
    """Return the finding that an answer proposes. Its result marks what has changed since the answer before."""
    state = view.state
    record = state.proposals[proposal]
    answer = answer_words.proposed_answer(state, record)
    assert answer is not None, f"{proposal} is no answer"
    line = _empty_line(record.changeset.new_specs[answer.node], "proposed")
    line["text"] = HIDDEN if answer.is_hidden else clean(_without_markup(answer.words), MAX_LINE)
    finding = _bare_finding(view, record.changeset.new_specs[answer.node], line)
    finding.update({"words": answer.words, "code": answer.code, "proposal": proposal, "is_hidden": answer.is_hidden})
    finding["notes"] = _notes(state, answer.node, record.checked)
    if (alert := answer_words.answer_alert(state, record)) is not None:
        finding["remarks"] = [alert["headline"], *alert["details"]]
    finding["remarks"] += warning_remarks(proposed_output(state, record, run_view.reader_of(view)))
    code_answer = answer_reviews.answer_in(record)
    finding["assumptions"] = box_of_proposal(code_answer, answer.node)
    finding["cautions"] += _describe_dropped(code_answer)
    finding["cautions"] += map(safe_line, describe_proposed_cuts(state, answer.node, code_answer))
    if (tried := tried_answer(state, record)) is not None:
        finding["cautions"] += _describe_filtered(tried.files, is_hidden=answer.is_hidden)
    if not answer.is_hidden:
        _mark_numbers(finding, code_answer.unsupported or ())
    result = [] if answer.is_hidden else _tried_result(view, record)
    earlier = _answer_before(state, record)
    if earlier is not None and result and (earlier_result := _tried_result(view, earlier)):
        result = compare_results(result, earlier_result).parts
    finding["result"] = result or [remark(HIDDEN if answer.is_hidden else NO_RESULT)]
    if not answer.code and not answer.is_hidden:  # the words are the result
        finding["result"] = []
    _add_reviews(finding, view, record)
    outcome = f" · {record.state.value.lower()}" if record.terminal else " · not approved yet"
    finding["byline"] = ["Proposed by ", finding["agent"], outcome]
    return finding


def _add_doubts(finding: NodeFinding, view: RunView, *, has_old_words: bool) -> None:
    """Add what an agent's result assumes, and where it may differ from the decisions, the rules or its words."""
    node = finding["node"]
    rec, spec = view.state.nodes[node], view.dag.nodes[node]
    # A failed answer keeps its box, since another option may mend it.
    if not spec.agent or rec.set_by or rec.state not in (NodeState.SUCCEEDED, NodeState.FAILED):
        return
    finding["assumptions"] = box_of_node(view, node, is_hidden=finding["is_hidden"])
    if spec.answer is not None:
        finding["cautions"] += [*_describe_dropped(spec.answer), *_describe_rule_changes(view.state, spec)]
    finding["cautions"] += _describe_unwritten(view.state, node)
    if not finding["is_hidden"] and not has_old_words:
        _mark_numbers(finding, unsupported_numbers(view, node))


def _mark_numbers(finding: NodeFinding, numbers: Sequence[str]) -> None:
    finding["unsupported"] = list(map(safe_line, numbers))
    if quoted := [f"“{number}”" for number in finding["unsupported"]]:
        verb = "is" if len(quoted) == 1 else "are"
        finding["cautions"].append(f"{listed(quoted, most=MAX_QUOTED)} {verb} {NOT_IN_RESULT}.")


def _describe_cuts(state: RunState, node: str) -> list[str]:
    return [safe_line(text) for text in (*describe_cuts(state, node), *describe_cuts_above(state, node))]


def _describe_dropped(answer: CodeAnswer) -> list[str]:
    return [
        f"It has dropped the decided assumption {safe_line(name)}, so it may not follow that decision."
        for name in answer.dropped
    ]


def _describe_unwritten(state: RunState, node: str) -> list[str]:
    """A cell shows no card of an applied proposal, so it says this itself."""
    return [
        f"{rules.rules_file(state)} does not have this line yet: {clean(masked_words(line), MAX_ERROR)}"
        for proposal, line in state.rulebook.unwritten
        if node in state.proposals[proposal].changeset.touches
    ]


def _describe_rule_changes(state: RunState, spec: NodeSpec) -> list[str]:
    if not rules.rule_changes(state, spec.name):
        return []
    if spec.name in state.rulebook.checks:
        return []  # the headline of the earlier answer says it
    return [f"It was {BEFORE_RULES}. To have {spec.agent} check it, run its cell again, or use fresh=True."]


def _without_markup(markdown: str) -> str:
    text = markdown[: 5 * MAX_LINE]
    for pattern, replacement in _PLAIN_FORMS:
        text = pattern.sub(replacement, text)
    return text


def _answer_before(state: RunState, proposal: Proposal) -> Proposal | None:
    """Return the answer that was sent back, or else the one that the node had when it was asked again."""
    base = state._replace(dag=state.versions[proposal.base - 1].dag)
    earlier = answer_reviews.earlier_answer(state, proposal)
    if earlier is None and proposal.answered_node in base.dag:
        earlier = answer_reviews.approved_answer(base, proposal.answered_node)
    return None if earlier is proposal else earlier


def _empty_line(spec: NodeSpec, state: FindingPhase) -> FindingLine:
    task = task_of(spec)
    title = spec.name if task is None else safe_line(masked_words(task.shown_title))
    return {"node": spec.name, "title": title, "agent": spec.agent or "", "state": state, "text": "", "mark": ""}


def _bare_finding(view: RunView, spec: NodeSpec, line: FindingLine) -> NodeFinding:
    state = view.state
    rec = state.nodes.get(spec.name, NodeRecord())
    tries, steps = _count_steps(view, spec)
    is_open = spec.name in state.nodes and state.queue is None and not state.finished
    return {
        **line,
        "run": view.id,
        "question": safe(question_of(spec)) if spec.agent else "",
        "notes": _notes(state, spec.name, state.version) if spec.agent else [],
        "words": "",
        "unsupported": [],
        "result": [],
        "assumptions": None,
        "code": "",
        "byline": [],
        "is_checked": False,
        "remarks": [],
        "cautions": [],
        "reviews": [],
        "sent_back": 0,
        "revision": None,
        "tries": tries,
        "steps": steps,
        "cost": _cost(rec),
        "version": 0,
        "proposal": "",
        "began": rec.began if rec.is_under_way else None,
        "stale_words": None,
        "earlier": None,
        "error": "",
        "repair": "",
        "takes_notes": is_open and bool(spec.agent) and why_no_note(spec.name, rec, spec.agent) is None,
        "rules_file": rules.rules_file(state) if rules.writes_rules(state) else "",
        "is_hidden": False,
    }


def _cost(rec: NodeRecord) -> str:
    return spell_cost(rec.calls.cost, is_estimate=bool(rec.calls.estimated)) if rec.calls.cost else ""


def _notes(state: RunState, node: str, version: int) -> list[FindingNote]:
    given = dated_notes(state, node).given if node in state.nodes else ()
    notes = (note for note in given if note.version <= version and note.text not in OFFERED_NOTES)
    return list(map(_shown_note, notes))


def _shown_note(note: NodeNote) -> FindingNote:
    shown_note = FindingNote(by=safe_line(note.by), text=safe(masked_words(note.text)))
    if note.is_older:
        shown_note["is_older"] = True
    return shown_note


def _open_answer(state: RunState, node: str) -> Proposal | None:
    proposal = state.proposals.get(state.nodes[node].waits_for)
    return proposal if proposal is not None and proposal.is_answer and not proposal.terminal else None


def is_hidden(state: RunState, node: str) -> bool:
    """Whether `preview=False` hides a node's result. An agent's code may return any input, so that is inherited."""
    spec = state.dag.nodes[node]
    return spec.hides_result or (computes(state, spec) and may_quote_hidden(state.dag, node))


def _error(state: RunState, node: str) -> str:
    rec = state.nodes[node]
    if rec.failure is None or rec.state is not NodeState.FAILED:
        return ""
    if may_quote_hidden(state.dag, node):  # its message may quote a value
        return f"{rec.failure.kind}. Because of preview=False, only run.why({node!r}) has its message."
    text = str(rec.failure)
    if standing_answer(state, node) is not None and text.endswith(steer_call(state.run, node, REPAIR)):
        text = rec.failure.message.rpartition("; to ask")[0]  # screens offer that note themselves
    return clean(masked_words(text), MAX_ERROR)


def _mark(state: RunState, node: str, answer: answer_words.ShownAnswer | None) -> str:
    if why_outdated(state, node, {}):
        return "stale"
    if _describe_cuts(state, node):
        return RESTS_ON_CUT
    if answer is None:
        return ""
    if rules.rule_changes(state, node):
        return BEFORE_RULES
    if answer.stale:
        return f"words for {answer.stale}"
    marks = {answer_words.NOT_COMPUTED: "not computed", answer_words.NOT_REVIEWED: "not reviewed"}
    return next((mark for text, mark in marks.items() if text in answer.remarks), "")


def _describe_work(view: RunView, node: str) -> str:
    """Say what a node waits for, or what it does, as in "calls find_product(name='rope')"."""
    state = view.state
    if why := describe_wait(state, node):
        # After its first words, the reason may quote a call or a question.
        return re.split(r"[:(]", why)[0].strip() if answer_reviews.hidden_nodes(state, node) else why
    if state.nodes[node].state is not NodeState.RUNNING:
        return "waits for its turn"
    if not _has_conversation(state.dag.nodes[node]):
        return "is running"
    latest = current_step(view, node, most=MAX_LINE, with_plots=False)
    step = latest["step"]
    if step is None or not step["arguments"]:
        return latest["doing"]
    return f"{latest['doing']}({', '.join(f'{name}={text}' for name, text in step['arguments'])})"


def _has_conversation(spec: NodeSpec) -> bool:
    return spec.agent is not None and spec.each is None


def _count_steps(view: RunView, spec: NodeSpec) -> tuple[int, int]:
    """Return the numbers of a node's tries, and of all its steps. This reads none of them."""
    if not _has_conversation(spec) or view.state.queue is not None:
        return 0, 0
    entries = run_view.step_reader(view).passes(spec.name).entries(None)
    tries = [entry for entry in entries if isinstance(entry, StepEntry) and entry.intent.name in TRY_NAMES]
    return len(tries) if computes(view.state, spec) else 0, len(entries)


# -- results


def _describe_result(view: RunView, node: str) -> str:
    preview = view.result_preview(node)
    if preview.kind == "number":
        return format_single(preview.data, "")
    if preview.kind == "parts":
        return ", ".join(name for name, _ in parts_of(preview))
    return {"table": f"A table of {preview.text}", "image": "A picture"}.get(preview.kind, preview.text)


def _result(view: RunView, node: str, rec: NodeRecord | Tried, proposal: str = "") -> list[ResultPart]:
    """Return the parts of a result. A table that lacks its file gets the address under which a page asks for it."""
    parts = result_parts(view, node, rec)
    numbers: Counter[str] = Counter()
    for place, part in enumerate(parts):
        name = part["name"]
        if name.lower() in _KINDS.get(part["kind"], ()):
            parts[place] = {**part, "has_heading": False}
        if "table" not in part:
            continue
        if "csv" not in part["table"]:
            address = TableAddress(
                run=view.id, node=node, proposal=proposal, fence=rec.fence, name=name, number=numbers[name]
            )
            parts[place] = {**parts[place], "address": address}
        numbers[name] += 1
    return parts


def tried_answer(state: RunState, proposal: Proposal) -> Tried | None:
    """Return the record of the result with which an answer was proposed."""
    trial = state.trials.get(proposal.id)
    return trial.nodes.get(proposal.answered_node) if trial is not None and proposal.is_answer else None


def _tried_result(view: RunView, proposal: Proposal) -> list[ResultPart]:
    tried = tried_answer(view.state, proposal)
    answer = run_view.ProposalView(proposal, view.state).proposed_answer
    if tried is None or answer is None or answer.hidden:
        return []
    output = proposed_output(view.state, proposal, run_view.reader_of(view))
    return with_figures(_result(view, proposal.answered_node, tried, proposal.id), output)


def _stale_words(view: RunView, finding: NodeFinding, cause: str, approved: Proposal | None) -> StaleWords:
    node = finding["node"]
    is_same = _has_first_result(view, node) and not has_other_figures(view.state, node)
    earlier = [] if approved is None or is_same or finding["is_hidden"] else _tried_result(view, approved)
    change = compare_results(finding["result"], earlier).summary if earlier else ""
    if is_same and _has_run_again(view, node):
        change = "The result is the same."
    return {
        "headline": f"Written for {cause}.",
        "change": change,
        "earlier": earlier,
        "note": NEW_WORDS if finding["takes_notes"] else "",
    }


def _has_run_again(view: RunView, node: str) -> bool:
    """Whether the code of an answer with old words has run since them. An input may have changed without a run."""
    return not _has_first_result(view, node) or not why_outdated(view.state, node, {})


def _has_first_result(view: RunView, node: str) -> bool:
    """Whether a node has the value for which its answer was written and reviewed."""
    answer = view.dag.nodes[node].answer
    result = view.state.nodes[node].result
    return answer is not None and result is not None and answer.result_digest == result.sha256


# -- who has checked it


def _add_reviews(finding: NodeFinding, view: RunView, latest: Proposal) -> None:
    """Add the ballots on an answer, and on those that were sent back before it."""
    proposal: Proposal | None = latest
    while proposal is not None:
        finding["sent_back"] += bool(answer_reviews.objections_to(proposal))
        finding["reviews"][:0] = reviews_of(view, proposal, is_numbered=answer_reviews.answer_in(latest).number > 1)
        proposal = answer_reviews.earlier_answer(view.state, proposal)


def reviews_of(view: RunView, proposal: Proposal, *, is_numbered: bool = True) -> list[FindingReview]:
    """Return the objections to one answer, and then its approvals."""
    review = answer_reviews.review_of(view.state, proposal, view._viewer)
    shown = answer_words.proposed_answer(view.state, proposal)
    node = proposal.answered_node
    hides_reasons = shown is None or shown.is_hidden or (node in view.dag and is_hidden(view.state, node))
    answer = f"answer {answer_reviews.answer_in(proposal).number}" if is_numbered else "the answer"
    objection = f"sent {answer} back" if review.is_sent_back else f"objected to {answer}"
    ballots = [ballot for ballot in proposal.ballots if ballot.present and ballot.voter in review.approvers]
    return [
        FindingReview(
            voter=ballot.voter,
            verdict=f"approved {answer}" if ballot.choice is Choice.APPROVE else objection,
            basis=_basis(view.state, proposal, ballot),
            reason="" if hides_reasons else safe(masked_words(ballot.reason)),
            is_yes=ballot.choice is Choice.APPROVE,
            checks=[] if hides_reasons else _checks(view.state, proposal, ballot.voter, answer),
        )
        for ballot in (*review.objections, *ballots)
    ]


def _basis(state: RunState, proposal: Proposal, ballot: Ballot) -> str:
    """The words "checked on the data" are left to the byline, which knows whether the result is still that one."""
    facts = {"ran code on it": has_checked(state, proposal, ballot), NO_PICTURES: ballot.missed_pictures}
    return ", but ".join(fact for fact, is_true in facts.items() if is_true)


def _checks(state: RunState, proposal: Proposal, voter: str, answer: str) -> list[ShownStep]:
    steps = [shown_step(as_turn(check), safe) for check in checks_of(state, proposal, voter)]
    for number, step in enumerate(steps, 1):
        step["title"] = f"Check {number} of {answer}, by {voter}"
    return steps


def _describe_missed_pictures(proposal: Proposal) -> list[str]:
    voters = [ballot.voter for ballot in proposal.ballots if ballot.missed_pictures]
    return [f"{listed(voters)} {NO_PICTURES}."] if voters else []


def _failed_votes(state: RunState, proposal: Proposal, *, is_hidden: bool) -> list[str]:
    remarks = []
    for ballot in proposal.ballots:
        seat = state.seats.get(ballot.voter)
        if ballot.choice is Choice.ABSENT and ballot.needed_money is None and not (seat and seat.human):
            # An error may quote the result.
            reason = "" if is_hidden else clean(masked_words(ballot.reason), 2 * MAX_LINE).rstrip(".")
            remarks.append(f"{ballot.voter} could not review it{reason and ': '}{reason}. {AFTER_FAILED_VOTE}")
    return remarks


def _revision(view: RunView, approved: Proposal) -> AnswerRevision | None:
    if (earlier := answer_reviews.earlier_answer(view.state, approved)) is None:
        return None
    facts = answer_facts(view.state, approved, "")
    code = facts["code"] if any(line.startswith(("+", "-")) for line in facts["code"]) else []
    revision = AnswerRevision(since=facts["since"], summary="", result=[], code=code)
    if (result := _tried_result(view, approved)) and (before := _tried_result(view, earlier)):
        parts, summary = compare_results(result, before)
        revision["summary"] = summary
        revision["result"] = [part for part in parts if part.get("change")]
    return revision


def _byline(view: RunView, finding: NodeFinding, stale: str) -> list[str]:
    rec, answer = view.state.nodes[finding["node"]], view.dag.nodes[finding["node"]].answer
    agent, version = finding["agent"], f"v{finding['version']}" if finding["version"] else ""
    if rec.set_by:
        return ["Set by ", rec.set_by, ", and not computed"]
    if not agent:
        return []
    if answer is not None and answer.is_edited:
        return ["By ", agent, f", and edited since · {UNSEEN}"]
    approvers = answer_reviews.approvers_of(view.state, finding["node"])
    finding["is_checked"] = bool(approvers) and not stale
    origin = f" in {answer.given_in[0]}" if answer is not None and answer.given_in else ""
    if stale and _has_run_again(view, finding["node"]):
        cause = " on new data" if stale == "earlier data" else ""
        source = version or origin.removeprefix(" in ")
        code = [f"approved code of {source}", "", ""] if approvers else ["code by ", agent, origin]
        is_same = _has_first_result(view, finding["node"]) and not has_other_figures(view.state, finding["node"])
        review = "nobody has reviewed it on this data" if is_same and approvers else UNSEEN
        return [f"Ran again{cause}, without a model · {code[0]}", code[1], f"{code[2]} · {review}"]
    pieces = ["By ", agent]
    for verb, names in _by_kind_of_review(view.state, finding["node"], approvers or ()).items():
        pieces += [f" · {verb} by ", *_names(names)]
    return [*pieces, origin + (f" · {version}" if version else "")]


def _by_kind_of_review(state: RunState, node: str, approvers: Sequence[str]) -> dict[str, list[str]]:
    """Group the approvers by what their yes rests on. An agent that has run no code has only read the answer."""
    checkers = checkers_of(state, node)
    groups: dict[str, list[str]] = {}
    for name in approvers:
        seat = state.seats.get(name)
        verb = "approved" if seat is None or seat.human else "read"
        groups.setdefault("checked on the data" if name in checkers else verb, []).append(name)
    return groups


def _names(names: Sequence[str]) -> list[str]:
    """Return ["a", ", ", "b", " and ", "c"]."""
    pieces = [piece for name in names for piece in (", ", name)][1:]
    if len(names) > 1:
        pieces[-2] = " and "
    return pieces
