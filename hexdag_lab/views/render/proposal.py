"""A proposal as a picture, which a saved notebook shows in place of the live card."""

from __future__ import annotations

from html import escape

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.finding import MARKS, count_passed
from hexdag_lab.core.evidence.text import method_of, steps_of
from hexdag_lab.core.machine.explain.alert import Alert
from hexdag_lab.core.machine.explain.case_report import CaseReport, report_lines
from hexdag_lab.core.machine.explain.outline import CardOutline, case_label
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.runtime.publish.case_so_far import case_so_far
from hexdag_lab.runtime.publish.run_view import Read, RunView
from hexdag_lab.views.model import card_model, tool_calls
from hexdag_lab.views.model.answer_card import answer_facts
from hexdag_lab.views.model.assumption_box import preview_of_proposal
from hexdag_lab.views.model.boxes.pictures import proposal_picture
from hexdag_lab.views.model.call_messages import message_line, read_inline
from hexdag_lab.views.model.evidence import evidence_data
from hexdag_lab.views.model.finding import proposed_finding
from hexdag_lab.views.model.shown_diff import review
from hexdag_lab.views.model.tool_data import CallGroup

from .assumptions import decision_lines
from .finding import finding_html
from .pictures import HTML, SVG, listing
from .prose import prose_html
from .svg import change_svg
from .terminal import study_lines
from .terminal_calls import other_values, remarks_on
from .verdict_card import FRAME, findings_html, fold_html, lines_html, svg_image, verdict_card_html

SAVED = "The change is shown as it was when the cell ran."
UNREAD_STYLE = "padding:6px 10px;border-radius:6px;background:#e69f0030;white-space:pre-wrap;overflow-wrap:anywhere"
FOR_BUTTONS = " Run the cell again for its buttons."


def card_pictures(state: RunState, proposal: Proposal, *, css_class: str, read: Read = read_inline) -> dict[str, str]:
    """Return the card by media type. Anybody may read it, so it has no sealed ballot and no unmasked parameter.

    The live card hides the element with `css_class`."""
    if proposal.call is not None:
        return {HTML: _call_html(state, tool_calls.shown_to(state, proposal, ""), css_class, read)}
    if proposal.is_answer:
        return {HTML: _answer_html(state, proposal, css_class, read)}
    card = card_model.card(state, proposal, state.at)
    svg = change_svg(proposal_picture(state, proposal), card["title"])
    outline = CardOutline(state, proposal)
    evidence, report = outline.evidence, outline.test
    notes: list[str]
    if report is not None:
        notes = []
    elif evidence is None:
        notes = [line.plain for line in study_lines(state, proposal, "python")]
    else:
        notes = [safe_line(outline.handover)]
    notes += [f"“{card['reason']}”"] if card["reason"] else []
    notes += [card["objective"]["text"]] if card["objective"] else []
    notes += card["standing"]
    notes += [safe_line(proposal.why)] if proposal.terminal and proposal.why else []
    parts = [
        f"<p><b>{escape(card['title'])}</b> · {escape(card['id'])} · {card['state']}</p>",
        proposal.title and f"<p>{escape(proposal.title)}</p>",
        *map(_alert_html, card["alerts"]),
        "" if evidence is None else _evidence_html(evidence),
        "" if report is None else _test_html(report),
        *(f"<div>{prose_html(note)}</div>" for note in notes if note),
        *(f"<div>{escape(line)}</div>" for line in decision_lines(preview_of_proposal(RunView(state, read), proposal))),
        svg and svg_image(svg, "The changed nodes in the graph", "max-width:100%;background:#fff"),
        listing(review(state, proposal).diff.with_steps, card["unseen"]),
        *(f"<div>{escape(vote)}</div>" for vote in card["votes"]),
        f"<p><i>{SAVED}{'' if proposal.terminal else FOR_BUTTONS}</i></p>",
    ]
    html = f'<div class="{css_class}" style="{FRAME}">{"".join(parts)}</div>'
    return {HTML: html, SVG: svg} if svg else {HTML: html}


def _answer_html(state: RunState, proposal: Proposal, css_class: str, read: Read) -> str:
    facts = answer_facts(state, proposal, "")
    finding = proposed_finding(RunView(state, read).seen_by(""), proposal.id)
    standing = facts["outcome"] or (safe_line(proposal.why) if proposal.terminal else "not decided yet")
    about = " · ".join([f"{facts['place']}, by {finding['agent']}", proposal.id, standing])
    finding.update({"byline": [], "code": ""})  # the card says both itself, and folds no code
    parts = [
        f'<p dir="auto"><b>{escape(facts["question"])}</b></p><p>{escape(about)}</p>',
        finding_html(finding),
        facts["read_it"] and f"<p>Read its .words and .result in <code>{escape(facts['read_it'])}</code>.</p>",
        listing(facts["code"][1:], ()),
        "" if proposal.terminal else f"<p><i>{FOR_BUTTONS.strip()}</i></p>",
    ]
    return f'<div class="{css_class} tex2jax_ignore mathjax_ignore" style="{FRAME}">{"".join(parts)}</div>'


def _alert_html(alert: Alert) -> str:
    details = "".join(f"<div>{escape(detail)}</div>" for detail in alert["details"])
    # MathJax would read the text between two prices as a formula.
    return f'<div class="tex2jax_ignore mathjax_ignore"><b>⚠ {escape(alert["headline"])}</b>{details}</div>'


def _test_html(report: CaseReport) -> str:
    headline, *lines = map(escape, report_lines(report))
    return '<pre style="white-space:pre-wrap">' + "\n".join([f"<b>{headline}</b>", *lines]) + "</pre>"


def _call_html(state: RunState, proposal: Proposal, css_class: str, read: Read) -> str:
    row = tool_calls.call_row(state, proposal, "", read)
    about = " · ".join(filter(None, [row["item"] and f"item {row['item']}", proposal.id]))
    arguments = "\n".join(tool_calls.argument_lines(proposal.decided_call or tool_calls.call_of(proposal)))
    if row["arguments"] is None:
        arguments = "Its arguments are on the live card, because of preview=False."
    remarks = [*other_values(proposal), *remarks_on(row)]
    notes = [*(line.plain for line in remarks), tool_calls.trust_line(state, [proposal])]
    so_far = case_so_far(RunView(state, read), proposal)
    parts = [
        f"<p><b>{escape(tool_calls.heading_of([proposal]))}</b> · {escape(about)}</p>",
        f'<pre style="white-space:pre-wrap;overflow-wrap:anywhere">{escape(arguments)}</pre>',
        *(f"<div><b>{escape(case_label(line))}:</b> {escape(line['text'])}</div>" for line in so_far),
        _group_html(row["group"]),
        *(f"<div>{escape(note)}</div>" for note in notes if note),
        "" if proposal.terminal else f"<p><i>{FOR_BUTTONS.strip()}</i></p>",
    ]
    # MathJax would read the text between two prices as a formula.
    return f'<div class="{css_class} tex2jax_ignore mathjax_ignore" style="{FRAME}">{"".join(parts)}</div>'


def _group_html(group: CallGroup | None) -> str:
    """The HTML for a group's earlier and unread messages."""
    # It has no time of the last poll, which would be wrong in a saved notebook.
    if group is None:
        return ""
    earlier = "".join(f"<div>Earlier: {escape(message_line(message))}</div>" for message in group["earlier"])
    if not group["count"]:
        return earlier
    unread = "".join(f"<div>{escape(message_line(message))}</div>" for message in group["unread"])
    return f'{earlier}<div style="{UNREAD_STYLE}"><b>⚠ {escape(group["headline"])}</b>{unread}</div>'


def _evidence_html(evidence: Evidence) -> str:
    data = evidence_data(evidence)
    passed = sum(finding.is_routine for finding in evidence.findings)
    method = [*method_of(evidence), *([] if evidence.is_of_file else steps_of(evidence))]
    parts = [
        verdict_card_html(data["card"]),
        findings_html(data["findings"], f"{MARKS['passed']} {count_passed(passed)}"),
        fold_html("How it was measured", lines_html(method)),
    ]
    return "".join(parts)
