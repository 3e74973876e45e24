"""The box of assumptions below a result, and what a decision on one of them moves."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import counted, listed
from hexdag_lab.core.dag.answer import CodeAnswer
from hexdag_lab.core.dag.assumptions import WrittenAssumption
from hexdag_lab.core.dag.deciding import assumptions_of, is_decided
from hexdag_lab.core.dag.rules import decided_line, with_line
from hexdag_lab.core.machine import rules
from hexdag_lab.core.machine.decisions import choice_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.trials.readings import AssumptionReadings, options_for, options_in, readings_of
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.computation import TaskRules
from hexdag_lab.core.runs.run import NodeRecord, NodeState
from hexdag_lab.runtime.publish.run_view import RunView

from .finding_data import AssumptionBox, MovedAnswer, ShownAssumption, ShownDecision, ShownReading
from .readings import DecisionPreviewData, ReadingOutcome, other_outcomes, preview_parts, shown_preview

MAX_NAMED = 8  #: nodes in a sentence
MAX_UNFOLDED = 10  #: answers of a preview that bring their whole result, which may have pictures
DECIDED, OWN = "decided", "only in this answer"
NEW_RUN = "The options are compared on a new run, whose result differs from the one above."


def box_of_node(view: RunView, node: str, *, is_hidden: bool) -> AssumptionBox | None:
    """Return the assumptions of a node's answer, with the readings that the lab has. This starts none."""
    state = view.state
    answer, rec = state.dag.nodes[node].answer, state.nodes[node]
    if answer is None or not (written := assumptions_of(answer, node)):
        return None
    # That a reading gives the same would already say something about a hidden result.
    has_readings = rec.state is NodeState.SUCCEEDED and not is_hidden
    readings = readings_of(state, node) if has_readings else {}
    in_file = rules.disagreements(state, node)
    lines = []
    is_due = False
    for name, assumption in written.items():
        outcomes = other_outcomes(view, node, readings[name]) if name in readings else {}
        if any(outcome["state"] == "missing" for outcome in outcomes.values()):
            is_due |= not readings[name].waits_for_click
        line = _line(answer, assumption, outcomes)
        remarks = []
        if any(outcome["state"] == "changed" for outcome in outcomes.values()) and _has_moved(rec, readings[name]):
            remarks.append(NEW_RUN)
        if name in in_file:
            remarks.append(f"{rules.rules_file(state)} disagrees: it has “{_plain(in_file[name])}”.")
        line["remark"] = " ".join(remarks)
        line["is_folded"] = _may_fold(line)
        lines.append(line)
    return {
        "all": lines,
        "fold": _describe_folded(lines),
        "is_due": is_due,
        "may_decide": not state.finished,
        "result_id": f"{rec.fence} {[each.option for each in written.values()]}",
    }


def _has_moved(rec: NodeRecord, readings: AssumptionReadings) -> bool:
    """Whether a new run of the option in force differs from the node's result, as after a file has changed."""
    now = None if readings.present is None else readings.present.result
    return now is not None and rec.result is not None and now.sha256 != rec.result.sha256


def box_of_proposal(answer: CodeAnswer, node: str) -> AssumptionBox | None:
    """Return the assumptions of an answer that is voted on. Its other readings are not run before a yes."""
    lines = [_line(answer, assumption, {}) for assumption in assumptions_of(answer, node).values()]
    if not lines:
        return None
    return {"all": lines, "fold": "", "is_due": False, "may_decide": False, "result_id": ""}


def _line(answer: CodeAnswer, assumption: WrittenAssumption, outcomes: Mapping[str, ReadingOutcome]) -> ShownAssumption:
    is_own = assumption.name in answer.own
    standing = ""
    if is_decided(answer, assumption):
        standing = OWN if is_own else DECIDED
    others = (option for option in assumption.options if option != assumption.option)
    return {
        "name": assumption.name,
        "question": _plain(assumption.question),
        "option": _plain(assumption.option),
        "standing": standing,
        "is_own": is_own,
        "others": [_reading(option, outcomes.get(option)) for option in others],
        "remark": "",
        "is_folded": False,
    }


def _reading(option: str, outcome: ReadingOutcome | None) -> ShownReading:
    if outcome is None:
        return {"option": _plain(option), "state": "missing", "text": "", "then": ""}
    return {"option": _plain(option), "state": outcome["state"], "text": outcome["text"], "then": outcome["then"]}


def _may_fold(line: ShownAssumption) -> bool:
    """An open doubt stays in sight until all its readings are known to give the same."""
    states = {reading["state"] for reading in line["others"]}
    if line["remark"] or line["is_own"] or states & {"changed", "failed"}:
        return False
    return states == {"same"} or line["standing"] == DECIDED


def _describe_folded(lines: Sequence[ShownAssumption]) -> str:
    """Return "1 more gives the same result on this data, 1 is decided". On other data, it may matter."""
    counts = Counter(line["standing"] for line in lines if line["is_folded"])
    more = " more" if counts.total() < len(lines) else ""
    clauses = []
    if same := counts[""]:
        clauses.append(f"{same}{more} {'gives' if same == 1 else 'give'} the same result on this data")
    if decided := counts[DECIDED]:
        clauses.append(f"{decided}{'' if same else more} {'is' if decided == 1 else 'are'} decided")
    return ", ".join(clauses)


def _plain(text: str) -> str:
    return safe_line(masked_words(text))


# -- decisions


def preview_of_click(view: RunView, name: str, option: str, node: str) -> ShownDecision:
    """Return what a decision for all would move. Raises `Refused` if there can be none."""
    state = view.state
    choice = choice_of(state, name, option, None)
    line = decided_line(name, choice.question, option) if rules.writes_rules(state) else ""
    decision = _decision(view, options_for(state, name, option), line, _describe_line(state, line))
    answer = state.dag.nodes[node].answer if node in state.dag else None
    present = assumptions_of(answer, node).get(name)
    if answer is None or present is None:
        return decision
    if name in answer.own:
        decision["remarks"].insert(0, f"{node} was given its own option, so a decision for all leaves it as it is.")
    if answer.decided.get(name) != present.option or name in rules.disagreements(state, node):
        decision["keep"] = {
            "line": line and _plain(decided_line(name, choice.question, present.option)),
            "moves_others": bool(options_for(state, name, present.option)),
        }
    return decision


def has_moves(state: RunState, proposal: Proposal) -> bool:
    """Whether a proposal has a preview. This reads no result."""
    if proposal.terminal:
        return rules.is_unwritten(state, proposal)
    return proposal.changeset.intent.choice is not None or bool(rules.line_to_write(state, proposal))


def preview_of_proposal(view: RunView, proposal: Proposal) -> ShownDecision | None:
    """Return what an open decision would move, or else only the line that a proposal has yet to write."""
    state = view.state
    if not has_moves(state, proposal):
        return None
    line = rules.line_to_write(state, proposal)
    file = rules.rules_file(state)
    if proposal.terminal:
        about = f"{file} does not have this line yet. The lab that runs the questions writes it as soon as it can."
        if state.finished:
            about = f"{file} does not have this line, and a finished run writes none. Add it by hand."
        return _decision(view, {}, line, about) | {"headline": "", "is_unwritten": True}
    if proposal.changeset.intent.choice is not None:
        return _decision(view, options_in(state, proposal), line, _describe_line(state, line))
    return _decision(view, {}, line, f"{file} gets this line, for all later questions.") | {"headline": ""}


def _decision(view: RunView, options: Mapping[str, Mapping[str, str]], line: str, about_line: str) -> ShownDecision:
    preview = shown_preview(view, options)
    moved = [each for each in preview["answers"] if each["outcome"]["state"] in ("changed", "failed")]
    answers: list[MovedAnswer] = []
    for place, each in enumerate(moved):
        node, outcome = each["node"], each["outcome"]
        shows_result = outcome["is_summary"] and place < MAX_UNFOLDED
        answers.append(
            {
                "node": node,
                "label": outcome["label"],
                "now": outcome["now"],
                "then": outcome["then"],
                "error": outcome["text"] if outcome["state"] == "failed" else "",
                "result": preview_parts(view, options, node) if shows_result else [],
            }
        )
    return {
        "headline": _headline(preview, len(moved)),
        "answers": answers,
        "remarks": list(_describe_others(preview)),
        "line": _plain(line),
        "about_line": about_line,
        "keep": None,
        "is_due": any(each["outcome"]["state"] == "missing" for each in preview["answers"]),
        "is_over": preview["is_over"],
        "is_unwritten": False,
    }


def _headline(preview: DecisionPreviewData, moved: int) -> str:
    headline = f"{moved} of {counted(preview['total'], 'answer')} {'moves' if moved == 1 else 'move'}"
    if not preview["is_over"]:
        return f"{headline} so far …" if moved else "The answers run with this option, without a model …"
    if moved:
        return headline
    may_move = any(other["is_answer"] for other in preview["others"])
    return "No answer is known to move" if may_move else "No answer moves on this data"


def _describe_others(preview: DecisionPreviewData) -> Iterator[str]:
    """Name the nodes below that the preview does not run."""
    others = preview["others"]
    groups = {
        "May move too": [other["node"] for other in others if other["is_answer"]],
        "Would run again": [other["node"] for other in others if not other["is_answer"]],
        "Would call a model": [other["node"] for other in others if other["calls_model"]],
        "Would act again": [other["node"] for other in others if other["acts"]],
    }
    return (f"{label}: {listed(nodes, most=MAX_NAMED)}." for label, nodes in groups.items() if nodes)


def _describe_line(state: RunState, line: str) -> str:
    """Also say how many answers lack the assumption, since checking them against the line will call a model."""
    if not line:
        return ""
    text = f"{rules.rules_file(state)} gets this line, for all later questions."
    later = TaskRules(with_line(state.rulebook.text, line))
    if count := sum(f"+ {line}" in rules.rule_changes(state, node, later) for node in state.dag.nodes):
        when = "its cell next runs" if count == 1 else "their cells next run"
        text += f" The analyst checks {counted(count, 'other answer')} against it when {when}."
    return text
