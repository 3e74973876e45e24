"""The test of a queue's proposal in words, for all of its cards. It has the keys of cases, but not their values."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from fractions import Fraction
from functools import partial
from typing import Literal, TypedDict

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, dollars, first_few, listed, shortened, spell_cost, spell_sum
from hexdag_lab.core.evidence.case_summary import CasesSummary, ComparedRow
from hexdag_lab.core.machine.case_tests.results import has_new_criteria, summary_of, test_of, why_outdated
from hexdag_lab.core.machine.queues.case_offer import budget_note
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal

MAX_NAMED = 5  #: keys in a line
MAX_REASONS = 3  #: why cases are not checked
MAX_REASON = 500  #: characters; the advice of a refusal comes last

CaseTone = Literal["", "ok", "warn", "bad"]


class CaseCountRow(TypedDict):
    """A count on both sides. Its cases are in `keys`, and those whose sides differ also in `differing`."""

    label: str
    current: str
    proposed: str
    tone: CaseTone
    note: str
    keys: Sequence[str]
    differing: Sequence[str]


class CaseGroup(TypedDict):
    """Cases with one finding, such as "2 broken"."""

    text: str
    tone: CaseTone
    keys: Sequence[str]
    why: str


class CaseReport(TypedDict):
    """`about` has the size and the cost of the test, and `current` names the side that is not the proposed one."""

    status: Literal["untested", "running", "ended", "outdated"]
    headline: str
    tone: CaseTone
    about: str
    current: str
    rows: Sequence[CaseCountRow]
    groups: Sequence[CaseGroup]
    verdict: str


UNTESTED = CaseReport(
    status="untested",
    headline="Not tested on past cases.",
    tone="warn",
    about="",
    current="",
    rows=(),
    groups=(),
    verdict="",
)


def changes_queue(state: RunState, proposal: Proposal) -> bool:
    return state.queue is not None and proposal.changes_graph


def case_report(state: RunState, proposal: Proposal) -> CaseReport | None:
    """Return None for what changes no queue, and for a decided proposal without a test, which may be forgotten."""
    if not changes_queue(state, proposal):
        return None
    test = test_of(state, proposal.id)
    summary = summary_of(state, proposal.id)
    if test is None or summary is None:
        return None if proposal.terminal else _untested(state, proposal)
    paid = spell_cost(test.paid, is_estimate=any(test.estimates.values()))
    price = f", for {paid}" if test.paid else ""
    report = CaseReport(
        status="running" if test.is_running else "ended",
        headline=safe_line(summary.headline),
        tone=_tone_of(summary),
        about=f"A dry run of {counted(len(summary.cases), 'past case')}{price}.",
        current=f"v{test.version}, asked again",
        rows=list(_rows(summary)),
        groups=[group for group in _groups(summary) if group["keys"]],
        verdict="" if summary.running else safe_line(f"Verdict on unrated cases: {summary.verdict}. {summary.why}"),
    )
    is_judged = summary.fixed or any(row.kind in ("bad", "good", "test") for row in summary.rows)
    if not is_judged and not summary.objection:  # "breaks none" would read as a pass
        unjudged = "It runs, but no rating or test says what is right. Read the cases."
        report["headline"] = safe_line(summary.with_caveats(unjudged))
        report["tone"] = "warn"
    if summary.is_outdated:
        report["status"] = "outdated"
        report["about"] = f"On v{test.version} it said: {report['headline']}"
        report["headline"] = f"This test is outdated, because {why_outdated(state, test)}."
        report["verdict"] = ""
    elif not proposal.terminal and has_new_criteria(state, test):  # what it calls fixed may be wrong by now
        report["headline"] += " Ratings or tests have changed since, so test it again."
        if report["tone"] != "bad":
            report["tone"] = "warn"
    return report


def _untested(state: RunState, proposal: Proposal) -> CaseReport:
    headline = UNTESTED["headline"]
    if proposal.edited_actions:
        actions = listed(proposal.edited_actions, most=MAX_NAMED)
        headline += f" It edits the code of {actions}. Read that: even a test never runs an action."
    return {**UNTESTED, "headline": safe_line(headline), "about": budget_note(state)}


def _tone_of(summary: CasesSummary) -> CaseTone:
    """The colour of a test's summary: "bad", "warn", none, or "ok", which takes a gain."""
    if summary.broken or summary.verdict == "worse":
        return "bad"
    if summary.running:
        return ""
    if summary.objection or summary.has_caveat:
        return "warn"
    return "ok" if summary.fixed or summary.verdict == "better" else ""


def _rows(summary: CasesSummary) -> Iterator[CaseCountRow]:
    """Yields the rows of the table that compares both versions, then the price of a case; none while the test runs."""
    if summary.running:  # a count of half of the cases would read as the count of all
        return
    for row in summary.rows:
        is_checked = bool(set(row.keys).difference(summary.not_checked))
        differing = sorted(row.differing, key=partial(_is_only_reworded, summary, row.name))
        yield {
            "label": safe_line(row.label),
            "current": spell_sum(row.current) if is_checked else "?",
            "proposed": spell_sum(row.proposed) if is_checked else "?",
            "tone": _row_tone(summary, row),
            "note": safe_line(row.note),
            "keys": list(dict.fromkeys([*differing, *row.keys])),
            "differing": differing,
        }
    if summary.current_price or summary.proposed_price:
        yield {
            "label": "price of a case",
            "current": _price(summary.current_price, is_estimate=summary.is_estimate),
            "proposed": _price(summary.proposed_price, is_estimate=summary.is_estimate),
            "tone": "",
            "note": "",
            "keys": (),
            "differing": (),
        }


def _is_only_reworded(summary: CasesSummary, tool: str, key: str) -> bool:
    return all(call.change == "text" for call in summary.action_changes.get(key, ()) if call.tool == tool)


def _row_tone(summary: CasesSummary, row: ComparedRow) -> CaseTone:
    if row.kind == "votes":
        return "warn"
    if row.kind in ("calls", "sum", "judge"):
        return ""
    if set(row.differing).intersection(summary.broken):
        return "bad"
    is_gain = row.proposed > row.current and set(row.differing) <= set(summary.fixed)
    return "ok" if is_gain and not (row.note or summary.objection or summary.has_caveat) else ""


def _price(price: Fraction | None, *, is_estimate: bool) -> str:
    if price is None:
        return "unknown"
    mark = "≤ " if is_estimate else ""
    if 0.01 <= price < 1:  # whole cents would hide the difference
        return f"{mark}${float(price):.3f}"
    return f"{mark}{dollars(price)}"


def _groups(summary: CasesSummary) -> Iterator[CaseGroup]:
    """Yields the tested cases in groups by outcome, the worst first. A group may be empty."""

    def group(keys: Sequence[str], text: str, tone: CaseTone = "", why: str = "") -> CaseGroup:
        return {"text": f"{len(keys):,} {text}", "tone": tone, "keys": keys, "why": why}

    yield group(summary.broken, "broken", "bad", _why_broken(summary))
    losing = dict.fromkeys(call.key for call in summary.vote_changes if call.shift == "loses")
    yield group(list(losing), "with a call that loses its vote", "warn")
    by_reason: dict[str, list[str]] = defaultdict(list)
    for key in summary.not_checked:
        why = shortened(safe_line(summary.tallies[key].why), MAX_REASON)
        if why not in by_reason and len(by_reason) >= MAX_REASONS:
            why = "for other reasons"
        by_reason[why].append(key)
    for why, keys in by_reason.items():
        yield group(keys, "not checked", "warn", why)
    yield group(summary.still_bad, "still wrong", "warn")
    yield group(summary.to_read, "rated bad, for you to read", "warn")
    yield group(summary.fixed, "fixed")
    yield group(summary.varies, "varying by chance")
    yield group(summary.other_results, "with other results")
    yield group(summary.reworded_results, "with reworded results")
    yield group(summary.read_today, "with a lookup of today's data")


def _why_broken(summary: CasesSummary) -> str:
    """Return the reasons of the tests that only the proposed side fails."""
    broken = set(summary.broken)
    reasons = []
    for case in summary.cases:
        if case.key in broken:
            failures = case.proposed[0].failures
            reasons += [f"{test}: {why}" for test, why in failures.items() if case.current[0].tests.get(test)]
    return safe_line(first_few(dict.fromkeys(reasons), MAX_REASONS, "; "))


def group_line(group: CaseGroup) -> str:
    why = f" ({group['why']})" if group["why"] else ""
    return safe_line(f"{group['text']}: {first_few(group['keys'], MAX_NAMED)}{why}")


def report_lines(report: CaseReport) -> list[str]:
    """Return it as plain text, with the headline first."""
    lines = [report["headline"], report["about"]]
    if rows := report["rows"]:
        width = max(len(row["label"]) for row in rows)
        lines.append(f"{report['current']:>{width + 9}}  proposed")
        lines += [f"{row['label']:{width}} {row['current']:>8} {row['proposed']:>9}  {row['note']}" for row in rows]
    lines += [*map(group_line, report["groups"]), report["verdict"]]
    return [line.rstrip() for line in lines if line]
