"""A proposal as the text of a pull request. Whatever people and agents have written stays text."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from html import escape
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.base.word_diff import LONG_LINE, LineSegment, excerpt, marked_lines
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.finding import count_passed
from hexdag_lab.core.evidence.fix_summary import NO_VERDICT
from hexdag_lab.core.evidence.text import (
    advice_on_price,
    column_question,
    method_of,
    pass_lines,
    score_line,
    steps_of,
    verdict_line,
)
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal

from . import checklist
from .alert import Alert
from .case_report import CaseReport, group_line
from .needed import needed_for
from .outcome import outcome_notes
from .outline import CardOutline, CaseLine, case_label
from .title import change_in_words, title_of
from .vote_words import weighted_vote

#: An underscore inside a word is no markup, so names stay readable.
_MARKUP = re.compile(r"[\\`*\[\]|~#$]|(?<![^\W_])_|_(?![^\W_])|^[-+=]")
_CODE = re.compile(r"(`[^`]+`)")
MAX_EXCERPTS = 8  #: of changed lines
EXCERPT_LENGTH = 240  #: characters


class PullRequest(NamedTuple):
    """The Markdown before and after the lines of the diff. A page has these lines already, and gets them only once."""

    head: str
    tail: str

    def around(self, diff: Sequence[str]) -> str:
        """Return the whole text."""
        return self.head + "\n".join(diff) + self.tail


def pull_request(
    state: RunState,
    proposal: Proposal,
    diff: Sequence[str],
    unseen: Sequence[str],
    viewer: str | None,
    tried: Sequence[str] = (),
    *,
    alerts: Sequence[Alert] = (),
    case: Sequence[CaseLine] = (),
) -> PullRequest:
    """Return title, verdict, checks, diff and votes as `viewer` may see them.

    `unseen` is what the diff leaves out, and `tried` what its trial has changed. `alerts` are those that
    the state alone cannot tell, and `case` is what has led to a call."""
    outline = CardOutline(state, proposal, viewer or "")
    evidence = outline.evidence
    above = _heading(state, proposal)
    for alert in (*alerts, *outline.alerts):
        above += _alert(alert)
    above.append(_list(f"**{as_text(case_label(line))}:** {as_text(line['text'])}" for line in case))
    if outline.test is not None:
        above += _test(outline.test)
    if tried:
        above += ["In its trial:", "\n".join([fence_for(tried), *map(safe, tried), fence_for(tried)])]
    if evidence is not None:
        above.append(_verdict(evidence))
    if proposal.fix is not None:
        if scores := as_text(proposal.fix.score_line):
            above.append(f"**{scores}**")
        above.append(NO_VERDICT)
    above += _reason(outline)
    above.append(_list(map(with_code, _checks(outline, unseen))))
    if evidence is not None and (routine := [finding for finding in evidence.findings if finding.is_routine]):
        heading = f"{checklist.PASSED} {count_passed(len(routine))}"
        above += _fold(heading, [finding.marked("terminal") for finding in routine])
    if evidence is not None and evidence.asked_columns and not proposal.terminal:
        questions = _list(with_code(column_question(column)) for column in evidence.asked_columns)
        above += ["### Questions", questions, "An approval means yes."]
    if len(parts := proposal.parts) > 1:
        above += ["### Parts", _list(as_text(str(part)) for part in parts)]
    if state.queue is not None or (evidence is not None and evidence.row_changes is not None):
        above.append(changed_words(diff))
    below = ["### Votes", _list(_votes(state, proposal, viewer))]
    if evidence is not None:
        below += ["### Experiments that led to it", _list(map(as_text, steps_of(evidence)))]
        if notes := [f"{note.byline(evidence.study)}: {note.text}" for note in evidence.notes]:
            below += ["### Notes, in their authors' words", _list(map(as_text, notes))]
        below += _fold("How it was measured", method_of(evidence))
    head, tail = ("\n\n".join(filter(None, blocks)) for blocks in (above, below))
    if not diff:
        return PullRequest(f"{head}\n\n", f"{tail}\n")
    fence = fence_for(diff)
    return PullRequest(f"{head}\n\n{fence}diff\n", f"\n{fence}\n\n{tail}\n")


def as_text(text: str) -> str:
    """Return Markdown that shows a text as it is, in one line."""
    line = _MARKUP.sub(r"\\\g<0>", " ".join(safe_line(text).split()))
    return re.sub(r"^(\d+)([.)])(?= |$)", r"\1\\\2", escape(line, quote=False))  # it would start a list


def with_code(text: str) -> str:
    """Return a sentence of ours as one line of Markdown. What stands between backticks stays code."""
    parts = _CODE.split(" ".join(safe_line(text).split()))
    for index in range(0, len(parts), 2):  # the odd parts are code, in which markup has no effect
        parts[index] = escape(_MARKUP.sub(r"\\\g<0>", parts[index]), quote=False)
    return "".join(parts)


def changed_words(diff: Sequence[str]) -> str:
    """Return the words that differ in a diff with long lines, whose ends a forge hides behind a scroll bar."""
    lines = [line for line in marked_lines(tuple(diff)) if line.has_changed_words]
    if all(len(line.text) <= LONG_LINE for line in lines):
        return ""
    items = []
    for line in lines[:MAX_EXCERPTS]:
        side, tag = ("Now", "ins") if line.is_added else ("Before", "del")
        words = "".join(_with_tag(stretch, tag) for stretch in excerpt(line.stretches, EXCERPT_LENGTH))
        items.append(f"{side}: {words}")
    return f"The changed words:\n\n{_list(items)}"


def _with_tag(stretch: LineSegment, tag: str) -> str:
    text = escape(_MARKUP.sub(r"\\\g<0>", safe_line(stretch.text)), quote=False)
    return f"<{tag}>{text}</{tag}>" if stretch.is_changed and text else text


def _reason(outline: CardOutline) -> list[str]:
    question = [] if outline.answer is None else [f"**Question:** {as_text(outline.answer.question)}"]
    return [*question, f"> {as_text(outline.reason)}"] if outline.reason else question


def _heading(state: RunState, proposal: Proposal) -> list[str]:
    """A proposer can write any title, so the lab's words follow it."""
    heading = f"## {as_text(title_of(state, proposal))}"
    if not proposal.title:
        return [heading]
    return [heading, f"**Change:** {as_text(change_in_words(state, proposal))}"]


def _alert(alert: Alert) -> Iterator[str]:
    yield f"{checklist.WARNING} **{as_text(alert['headline'])}**"
    yield _list(map(as_text, alert["details"]))


def _test(report: CaseReport) -> Iterator[str]:
    """Yields the Markdown blocks for a test on past cases: headline, table, groups of cases and verdict."""
    yield f"**{as_text(report['headline'])}** {as_text(report['about'])}".rstrip()
    if report["rows"]:
        lines = [f"| | {report['current']} | proposed | |", "| --- | ---: | ---: | --- |"]
        for row in report["rows"]:
            cells = map(as_text, (row["label"], row["current"], row["proposed"], row["note"]))
            lines.append(f"| {' | '.join(cells)} |")
        yield "\n".join(lines)
    yield _list(as_text(group_line(group)) for group in report["groups"])
    yield as_text(report["verdict"])


def _verdict(evidence: Evidence) -> str:
    lines = [f"**{with_code(verdict_line(evidence))}**", as_text(score_line(evidence))]
    lines += [*map(with_code, pass_lines(evidence)), as_text(advice_on_price(evidence))]
    return "\n\n".join(filter(None, lines))


def _checks(outline: CardOutline, unseen: Sequence[str]) -> Iterator[str]:
    """Yields the lines of a proposal's checklist: warnings and failed checks first, then findings or passed checks."""
    proposal, evidence, note = outline.proposal, outline.evidence, outline.objective
    warnings = [note.text, *unseen] if note is not None and note.warns else unseen
    yield from (f"{checklist.WARNING} {text}" for text in warnings)
    yield from (f"{checklist.FAILED} {check.message}" for check in proposal.checks if not check.ok)
    if evidence is not None:
        yield from (finding.marked("terminal") for finding in evidence.findings if not finding.is_routine)
    elif proposal.fix is not None:
        yield from proposal.fix.finding_lines("terminal")
    elif outline.state.queue is None:
        yield from (f"{checklist.PASSED} {check.message or check.rule}" for check in proposal.checks if check.ok)


def _votes(state: RunState, proposal: Proposal, viewer: str | None) -> Iterator[str]:
    for voter, said in checklist.votes_on(state, proposal, viewer):
        yield f"**{as_text(voter)}** {as_text(said)}"
    if voters := needed_for(state, proposal, viewer or "").words():
        if weighted := weighted_vote(state, proposal, viewer or ""):
            yield f"{weighted.standing}, {weighted.threshold}"
        yield f"Waits for {as_text(voters)}"
    else:
        yield f"Outcome: {proposal.state.value.capitalize()}"
    yield from (as_text(note.capitalize()) for note in outcome_notes(state, proposal))


def _fold(heading: str, lines: Iterable[str]) -> list[str]:
    return [f"<details><summary>{heading}</summary>", _list(map(as_text, lines)), "</details>"]


def _list(items: Iterable[str]) -> str:
    return "\n".join(f"- {item}" for item in items)


def fence_for(lines: Sequence[str]) -> str:
    """Return more backticks than the code has in a row, so that it cannot end its block."""
    longest = max((len(run) for line in lines for run in re.findall("`+", line)), default=0)
    return "`" * max(3, longest + 1)
