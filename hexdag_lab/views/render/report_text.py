"""The part of a report that people read: the goal, the answer, the findings, and who has objected or decided.

It is plain HTML, so that it also reads in a mail program's preview and on paper. Every text is escaped."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from html import escape
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import clean, safe
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import counted, listed, shortened
from hexdag_lab.core.dag.deciding import assumptions_of
from hexdag_lab.core.machine.answers import computes
from hexdag_lab.core.machine.explain.dry_runs import status_text
from hexdag_lab.core.machine.memos import is_memo
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.lab.report import ALL_FINDINGS, ReportOptions
from hexdag_lab.runtime.publish.run_view import RunView
from hexdag_lab.views.model import findings, run_panel
from hexdag_lab.views.model.finding import HAS_ACTED, finding_of
from hexdag_lab.views.model.finding_data import NodeFinding, ResultPart
from hexdag_lab.views.model.findings import PersonDecision, TaskGroup

from .finding import finding_html
from .report_tables import PrivateTables

MAX_TITLE = 300  #: characters
MAX_QUESTIONS = 30  #: a run with more of them is read like a team's
MAX_OPEN = 8  #: findings that are unfolded, and tasks of a group that is
MAX_BYTES = 2_500_000  #: of all findings; the longest are shortened to fit
CELL_MARKUP = 45  #: bytes around the text of a table's cell
MAX_PLAIN_YESES = 500  #: listed approvals without a reason, the latest ones


class ReportOpening(NamedTuple):
    title: str  #: plain text
    html: str
    nodes: list[str]  #: the tasks and answers whose results it shows


def report_text(
    state: RunState, view: RunView | None, decisions: Sequence[PersonDecision], options: ReportOptions = ALL_FINDINGS
) -> ReportOpening:
    """Return the beginning of a report. Without `view`, it has no results."""
    questions = _questions(state)
    answers = questions or ([] if state.queue is not None else findings.final_nodes(state.dag))
    groups = [] if questions else findings.task_groups(state)
    if options.answers is not None:
        answers, groups = list(options.answers), []
        questions = [name for name in answers if _is_question(state, name) and not state.discussion.goal]
    names = [*answers, *(name for group in groups for name in group.nodes)]
    found = {} if view is None else _findings(view, names, options)
    bodies = _bodies(found, answers)
    for name in found.keys() & answers:
        bodies[name] += _assumptions_above(state, name)

    goal = safe(masked_words(state.discussion.goal)).strip()
    subject = found[questions[0]]["question"].strip() if found and len(questions) == len(answers) == 1 else goal
    subject = safe(options.title).strip() or subject
    sections = {}
    if found and answers:
        word = "Answer" if subject or findings.has_tasks(state) else "Result"
        heading = word if len(answers) == 1 else f"{word}s"
        sections[heading] = "".join(_answer(found[name], bodies[name], questions, subject) for name in answers)
    if found and groups:
        is_open = len(names) - len(answers) <= MAX_OPEN
        sections["Findings"] = "".join(_group(state, group, found, bodies, is_open=is_open) for group in groups)
    if options.answers is None and (objections := findings.objections_of_agents(state)):
        sections["Objections of agents"] = _decisions(objections)
    if decisions:
        sections["Decisions of people"] = _decisions(decisions)

    noes = sum(decision["is_no"] for decision in decisions)
    html = _header(state, subject, list(sections), noes, has_history=options.answers is None)
    for heading, body in sections.items():
        html += f'<section id="{_anchor(heading)}"><h2>{heading}</h2>{body}</section>'
    title = clean(subject, MAX_TITLE) or f"{state.run}: {status_text(state)}, v{state.version}"
    return ReportOpening(
        title, f'<article class="reading">{html}</article>', names if findings.has_tasks(state) else []
    )


def _questions(state: RunState) -> list[str]:
    """Return the tasks in the order in which they were asked, if the run has no goal and all of them compute."""
    tasks = [name for name, spec in state.dag.nodes.items() if spec.agent is not None]
    if state.discussion.goal or state.queue is not None or len(tasks) > MAX_QUESTIONS:
        return []
    if not all(_is_question(state, name) for name in tasks):
        return []

    def place_of(name: str) -> tuple[int, int, str]:
        added_in = next(version.number for version in state.versions if name in version.dag)
        return added_in, state.dag.level(name), name

    return sorted(tasks, key=place_of)


def _is_question(state: RunState, name: str) -> bool:
    return computes(state, state.dag.nodes[name]) and not is_memo(state, name)


def _anchor(heading: str) -> str:
    return f"the-{heading.split(maxsplit=1)[0].lower()}"


def _header(state: RunState, subject: str, headings: Sequence[str], noes: int, *, has_history: bool) -> str:
    head = run_panel.header(state, {})
    html = f'<h1 dir="auto">{escape(shortened(subject, MAX_TITLE) or state.run)}</h1>'
    if len(subject) > MAX_TITLE:
        html += _paragraph(subject, "whole")
    facts = [head["word"], f"{state.run} v{state.version}", _time(state.at), head["spent"]]
    html += _paragraph(" · ".join(filter(None, facts)), "aside")
    if check := head["goal_check"]:
        html += _paragraph(f"The goal is {check['text']}", "no" if check["tone"] == "bad" else "aside")
    html += "".join(_paragraph(text, "no") for text in (head["dry_run"], *head["troubles"]) if text)
    links = [f'<a href="#{_anchor(heading)}">{heading}</a>' for heading in headings]
    if noes:
        links[-1] += f' <span class="no">({counted(noes, "objection")})</span>'
    if links and has_history:
        links.append('<a href="#machinery">How it ran</a>')
    if links:
        html += f'<div class="contents">{" · ".join(links)}</div>'
    return f"<header>{html}</header>"


def _paragraph(text: str, look: str) -> str:
    return f'<p class="{look}" dir="auto">{escape(text)}</p>'


def _time(at: float) -> str:
    return f"{datetime.fromtimestamp(at, UTC):%Y-%m-%d %H:%M} UTC"


# -- findings


def _findings(view: RunView, names: Sequence[str], options: ReportOptions) -> dict[str, NodeFinding]:
    private_tables = PrivateTables(view, options.answers)
    return {name: private_tables.without_rows(finding_of(view, name)) for name in names}


def _answer(finding: NodeFinding, body: str, questions: Sequence[str], subject: str) -> str:
    if subject and subject == finding["question"].strip():  # it is the title already
        return body
    heading = finding["question"] if finding["node"] in questions else finding["title"]
    return f'<h3 dir="auto">{escape(heading)}</h3>{body}'


def _assumptions_above(state: RunState, name: str) -> str:
    """List the assumptions of the answers that a node builds on, unless it has the same ones itself."""
    dag = state.dag
    own = {(each.question, each.option) for each in assumptions_of(dag.nodes[name].answer, name).values()}
    nodes_by_choice: dict[tuple[str, str], list[str]] = {}
    for node in sorted(dag.above(name), key=lambda node: (dag.level(node), node)):
        for each in assumptions_of(dag.nodes[node].answer, node).values():
            if (each.question, each.option) not in own:
                nodes_by_choice.setdefault((each.question, each.option), []).append(node)
    rows = []
    for choice, nodes in nodes_by_choice.items():
        question, option = (escape(safe(masked_words(text))) for text in choice)
        origin = f'<span class="aside">in {escape(listed(nodes))}</span>'
        rows.append(f"<li><span><bdi>{question}</bdi> <b><bdi>{option}</bdi></b></span> {origin}</li>")
    return f"<p>It builds on answers that assume:</p><ul>{''.join(rows)}</ul>" if rows else ""


def _group(
    state: RunState, group: TaskGroup, found: Mapping[str, NodeFinding], bodies: Mapping[str, str], *, is_open: bool
) -> str:
    tasks = "".join(_task(found[name], bodies[name], is_open=is_open) for name in group.nodes)
    if len(group.nodes) == 1:
        return tasks
    marks = Counter(_mark(found[name]) for name in group.nodes)
    warning = ", ".join(f"{count} {mark}" for mark, count in marks.items() if mark)
    summary = _summary(findings.group_title(state.dag, group.nodes), group.agent, warning, "")
    return f'<details class="tasks"{" open" * (len(group.nodes) <= MAX_OPEN)}>{summary}{tasks}</details>'


def _task(finding: NodeFinding, body: str, *, is_open: bool) -> str:
    summary = _summary(finding["title"], finding["agent"], _mark(finding), finding["text"])
    return f'<details class="task"{" open" * is_open}>{summary}{body}</details>'


def _mark(finding: NodeFinding) -> str:
    if finding["state"] == "done" or finding["mark"] == HAS_ACTED:
        return finding["mark"]
    return finding["state"]


def _summary(title: str, agent: str, warning: str, text: str) -> str:
    parts = {"name": title, "aside": agent, "warning": warning, "start": text}
    spans = [f'<span class="{look}" dir="auto">{escape(part)}</span>' for look, part in parts.items() if part]
    return f"<summary>{' '.join(spans)}</summary>"


def _bodies(found: Mapping[str, NodeFinding], answers: Sequence[str]) -> dict[str, str]:
    """Return each finding as HTML. The answers are whole, and the others share `MAX_BYTES`."""
    bodies = {name: finding_html(finding) for name, finding in found.items() if name in answers}
    sizes = sorted((_size_of(finding["result"]), name) for name, finding in found.items() if name not in answers)
    room = MAX_BYTES
    for done, (size, name) in enumerate(sizes):
        finding, share = found[name], max(0, room) // (len(sizes) - done)
        if size > share:
            finding = {**finding, "result": list(_beginning(finding, share / size))}
        bodies[name] = finding_html(finding)
        room -= len(bodies[name].encode())
    return bodies


def _size_of(parts: Sequence[ResultPart]) -> int:
    """Estimate the bytes of a result as HTML, because rendering megabytes of Markdown takes many seconds."""
    cells = [cell for part in parts if "table" in part for row in part["table"]["rows"] for cell in row]
    texts = [part["text"] + part.get("picture", "") for part in parts]
    return len("".join([*cells, *texts]).encode()) + CELL_MARKUP * len(cells)


def _beginning(finding: NodeFinding, fraction: float) -> Iterator[ResultPart]:
    for part in finding["result"]:
        if "table" in part:
            rows = part["table"]["rows"]
            first_rows = rows[: int(len(rows) * fraction)]
            size = f"{counted(len(first_rows), 'row')} shown here · {part['text']}"
            yield {**part, "text": size, "table": {**part["table"], "rows": first_rows}}
        elif "picture" not in part:
            yield {**part, "text": shortened(part["text"], max(MAX_TITLE, int(len(part["text"]) * fraction)))}
    advice = f"Shortened to keep this file small. All of it is in run.result({finding['node']!r})."
    yield {"kind": "remark", "name": "", "text": advice}


# -- decisions


def _decisions(decisions: Sequence[PersonDecision]) -> str:
    """List the objections first. Equal decisions, such as on the calls of a loop, share a line."""
    counts = Counter[str]()
    latest: dict[str, PersonDecision] = {}
    for decision in sorted(decisions, key=lambda decision: not decision["is_no"]):
        sentence = _sentence(decision)
        counts[sentence] += 1
        latest.pop(sentence, None)  # a decision that is made again overrules those in between, so it goes below them
        latest[sentence] = decision
    plain_yeses = [sentence for sentence, last in latest.items() if not last["is_no"] and not last["reason"]]
    unlisted = 0
    for sentence in plain_yeses[:-MAX_PLAIN_YESES]:
        unlisted += counts[sentence]
        del latest[sentence]
    rows = []
    for sentence, decision in latest.items():
        times = f" ({counts[sentence]:,} times)" if counts[sentence] > 1 else ""
        when = _time(decision["at"])
        rows.append(f'<li><span>{sentence}{times}</span> <span class="aside">{when}</span></li>')
    rest = _paragraph(f"And {counted(unlisted, 'earlier decision')} without a reason.", "aside") if unlisted else ""
    return f"<ul>{''.join(rows)}</ul>{rest}"


def _sentence(decision: PersonDecision) -> str:
    verb = f'<b class="no">{decision["verb"]}</b>' if decision["is_no"] else decision["verb"]
    tool = f"<code>{escape(decision['tool'])}</code> in " if decision["tool"] else ""
    reason = f": “<bdi>{escape(decision['reason'])}</bdi>”" if decision["reason"] else ""
    return f"<b>{escape(decision['by'])}</b> {verb} {tool}<bdi>{escape(decision['subject'])}</bdi>{reason}"
