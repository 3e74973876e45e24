"""The card of a prompt: its changed rows, its price and its changed words, on each screen."""

import json
import re
from dataclasses import replace
from difflib import unified_diff

import pytest
from rich.cells import cell_len

import hexdag_lab as hx
from extensions.judge.tests.views.prompts import (
    INPUT,
    LARGE,
    NEW_PROMPT,
    OLD_PROMPT,
    SMALL,
    UNPRICED,
    changes_of,
    evidence_of,
    record_edit,
    score_of,
)
from extensions.judge.tests.views.terminal_screen import on_screen
from hexdag_lab.core.evidence.cost_text import cost_line, trade_off
from hexdag_lab.core.evidence.file_check import BaseComparison
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.evidence.row_changes import ChangedRow, RowChanges, row_changes
from hexdag_lab.core.evidence.row_text import rows_in_view
from hexdag_lab.judge.plain_files.reporting.edit_text import EditText
from hexdag_lab.judge.plain_files.reporting.report_text import ReportText
from hexdag_lab.judge.views.model.edit_card import card_of_edit
from hexdag_lab.judge.views.model.file_history import version_rows
from hexdag_lab.views.model.changed_lines import changed_lines
from hexdag_lab.views.model.evidence import evidence_data
from hexdag_lab.views.render.pictures import listing
from hexdag_lab.views.render.terminal import diff as diff_in_terminal
from hexdag_lab.views.render.verdict_card import verdict_card_html

DIFF = list(unified_diff([OLD_PROMPT], [NEW_PROMPT], "v1/a.py", "v2/a.py", lineterm=""))
CHANGED_LINES = changed_lines(DIFF, "a.py")


def report_of(changes, verdict="better", reason="better", interval=None):
    evidence = evidence_of(changes, verdict, interval)
    comparison = BaseComparison("v1", evidence, 1, keep_reason=reason)
    comparison = replace(comparison, go_back_to=None if comparison.keep else 1)
    edit = EditText(comparison, 2, diff="\n".join(DIFF))
    return ReportText("a.py", score_of(changes.after, changes.compared), (), (), (), 0, edit)


def first_report(score):
    return ReportText("a.py", score, (), (), (), 0)


def with_texts(text):
    """What the user reads on a live screen, in a terminal and in Python."""
    card = card_of_edit(text, CHANGED_LINES, with_texts=True)
    return {
        "card": json.dumps(card, ensure_ascii=False),
        "terminal": "\n".join(on_screen(text, changes=CHANGED_LINES)),
        "report": "\n".join(text.lines("python", "", with_texts=True)),
        "evidence": str(text.edit.comparison.evidence),
    }


def without_texts(text):
    """What is saved, published, or read by an agent."""
    evidence = text.edit.comparison.evidence
    return {
        "saved card": verdict_card_html(card_of_edit(text, CHANGED_LINES, with_texts=True)),
        "saved text": "\n".join(text.lines("python", "")),
        "markdown": text.to_markdown(""),
        "agent": "\n".join(evidence.lines(reader="agent")),
        "api": json.dumps(evidence_data(evidence), ensure_ascii=False),
    }


def test_the_user_reads_the_rows_and_all_others_get_their_numbers():
    text = report_of(changes_of())
    for name, shown in with_texts(text).items():
        assert all(part in shown for part in ("18 rows mended and 7 broken", INPUT, "lost_card", "None")), name
    for name, shown in without_texts(text).items():
        assert all(part in shown for part in ("18 rows mended and 7 broken", "Broken: rows 1, 3, 5")), name
        assert not any(part in shown for part in (INPUT, "lost_card", "onerror")), name
    assert INPUT not in json.dumps([text.edit.comparison.to_dict(), text.edit.comparison.evidence.to_dict()])


def test_no_sentence_speaks_of_what_a_prompt_does_not_have():
    text = report_of(changes_of(), "unclear", "gain")
    of_study = replace(text.edit.comparison.evidence, study="s1", control="random", random=True, seconds=(1, 2))
    first = first_report(score_of())
    texts = [*with_texts(text).values(), *without_texts(text).values(), *of_study.lines(), *first.lines("python", "")]
    assert re.findall(r"\b(?:folds?|split|training|fit|fitted|seed|leak|predicts)\b", " ".join(texts)) == []


@pytest.mark.parametrize("count", [0, 1, 3, 900])
@pytest.mark.parametrize("words", ["Short", "Many words " * 150, "漢" * 500], ids=["short", "long", "wide"])
@pytest.mark.parametrize("findings", [0, 5])
def test_the_rows_come_first_and_the_terminal_is_not_overfilled(count, words, findings):
    rows = [ChangedRow(n, (-1) ** n, words, words, f"{words} no", f"{words} yes") for n in range(2 * count)]
    text = report_of(row_changes(rows, 2000, left_out=3, before=LARGE, after=UNPRICED), "unclear", "no_gain")
    text = text._replace(findings=[Finding("cut_answers", "warned", "Some are cut", "allow more")] * findings)
    lines = on_screen(text, changes=CHANGED_LINES)
    assert len(lines) <= 23
    assert max(map(cell_len, lines)) <= 80
    shown = "\n".join(lines)
    assert "3 rows are left out" in " ".join(shown.split())
    if count:
        assert shown.index("  ✓ ") < shown.index("  ✕ ") < shown.index("━") < shown.index("intent only")
        assert re.search("no → .*yes", shown)


def test_warnings_leave_room_for_the_rows_and_the_price_in_a_terminal():
    warnings = [Finding(check, "warned", "Some are off", "mend that") for check in ("cut_answers", "unparsed_answers")]
    text = report_of(changes_of(before=UNPRICED, after=UNPRICED))._replace(findings=warnings)
    shown = "\n".join(on_screen(text, changes=CHANGED_LINES))
    assert min(shown.count("\n  ✓ "), shown.count("\n  ✕ "), shown.count("⚠")) == 2
    assert "(0.1, 0.4)})))" in shown


def test_a_few_of_each_kind_are_in_view_and_with_thirty_rows_more():
    def in_view(changes):
        rows = card_of_edit(report_of(changes), None, with_texts=True)["passes"]["rows"]
        kinds = [row["is_mended"] for row in rows["rows"] if row["is_in_view"]]
        return kinds.count(True), kinds.count(False), len(rows["rows"]), list(rows["limits"])

    assert in_view(changes_of(18, 7)) == (3, 3, 25, [])
    assert in_view(changes_of(18, 1)) == (5, 1, 19, [])
    assert in_view(changes_of(0, 250)) == (0, 6, 200, [])
    assert in_view(changes_of(7, 3, 30)) == (7, 3, 10, ["30 rows can prove little, so judge by the changed ones."])


@pytest.mark.parametrize(
    ("answer", "shown"),
    [("", "(empty)"), ("yes ", '"yes "'), ("yes\n", "yes↵"), ("y\u200bes", "y⟨U+200B⟩es"), ("<b>{x}", "<b>{x}")],
)
def test_an_answer_shows_why_it_is_not_the_label(answer, shown):
    (row,) = rows_in_view(row_changes([ChangedRow(0, -1, "a\x1b[2J\nb", "yes", "yes", answer)], 9), 6, 80)
    assert (row.row, row.answers) == ("a b", f"label yes · yes → {shown}")


def test_rows_whose_texts_may_not_be_kept_are_named_by_their_numbers():
    text = report_of(row_changes([ChangedRow(4, 1), ChangedRow(7, -1)], 300, before=LARGE, after=LARGE))
    for name, shown in with_texts(text).items():
        assert "Mended: row 4" in shown, name


def test_a_first_check_has_its_price_and_says_how_to_set_an_unknown_one():
    priced = first_report(score_of())
    unpriced = first_report(score_of(UNPRICED, rows=30))
    for spell in (on_screen, lambda text: text.lines("python", ""), lambda text: [text.to_markdown("")]):
        assert "0.12, 90 s, 300 calls" in " ".join(spell(priced))
        assert "hx.Models" not in " ".join(spell(priced))
        shown = " ".join(" ".join(spell(unpriced)).split())
        assert all(part in shown for part in ("price unknown", "hx.Models(prices={'flan'", "30 rows can prove little"))
    assert cost_line(UNPRICED, LARGE) == "One pass: $0.12 → price unknown, 90 s, 300 calls"


CHEAPER = changes_of(5, 7, before=LARGE, after=SMALL)
DEARER = changes_of(7, 5, before=SMALL, after=LARGE)
SAVES = "With `small` it saves $0.09 a pass (75 %), and"
COSTS = "With `large` it costs $0.09 more a pass (4 times as much), and"
FASTER = changes_of(5, 7, before=UNPRICED, after=replace(SMALL, dollars=None))


@pytest.mark.parametrize(
    ("changes", "verdict", "interval", "sentence"),
    [
        (CHEAPER, "unclear", (-0.03, 0.02), f"{SAVES} may score up to 0.03 worse."),
        (CHEAPER, "worse", (-0.09, -0.02), f"{SAVES} scores 0.02 to 0.09 worse."),
        (CHEAPER, "better", (0.02, 0.09), f"{SAVES} scores at least 0.02 better."),
        (CHEAPER, "unclear", (0.0, 0.0), f"{SAVES} scores the same on these rows."),
        (DEARER, "unclear", (-0.02, 0.03), f"{COSTS} may score up to 0.03 better, or no better at all."),
        (FASTER, "unclear", (-0.03, 0.02), "With `small` it saves 49 s a pass (54 %), and may score up to 0.03 worse."),
        (CHEAPER, "unchecked", (-0.03, 0.02), ""),
        (changes_of(after=replace(LARGE, dollars=0.13)), "better", (0.02, 0.09), ""),
        (RowChanges(compared=9), "unclear", (-0.03, 0.02), ""),
    ],
)
def test_another_model_or_price_gets_its_answer(changes, verdict, interval, sentence):
    evidence = evidence_of(changes, verdict, interval)
    assert trade_off(evidence) == sentence
    as_error = replace(evidence, holdout_best="min", interval=(-interval[1], -interval[0]))
    assert trade_off(as_error) == sentence


def test_a_cheaper_model_without_a_gain_is_for_the_user_to_decide():
    text = report_of(CHEAPER, "unclear", "no_gain", (-0.03, 0.02))
    edit = text.edit
    assert (edit.comparison.keep, edit.outcome, edit.to_accept, edit.go_back_to) == (False, "open", 2, 1)
    assert "unless the saving is worth it" in edit.answer
    assert edit._replace(is_accepted=True).answer == "Kept anyway: it is cheaper"
    for name, shown in (with_texts(text) | without_texts(text)).items():
        assert "up to 0.03 worse" in " ".join(shown.split()), name
    failed = edit._replace(comparison=replace(edit.comparison, keep_reason="failed_check"))
    assert (failed.answer, failed.outcome) == ("Take it back: a check fails", "rejected")


def test_with_thirty_rows_the_changed_ones_may_overrule_the_score():
    edit = report_of(changes_of(3, 1, 30), "unclear", "few_rows").edit
    assert (edit.outcome, edit.to_accept) == ("open", 2)
    assert edit.answer == "Take it back, unless the changed rows convince you"
    assert report_of(changes_of(1, 3, 30), "unclear", "few_rows").edit.outcome == "rejected"


def test_why_an_edit_is_unchecked_stands_above_its_rows():
    text = report_of(changes_of(), "unchecked", None)
    comparison = replace(text.edit.comparison, evidence=replace(text.edit.comparison.evidence, why="Another grader."))
    shown = "\n".join(on_screen(text._replace(edit=text.edit._replace(comparison=comparison))))
    assert shown.count("Another grader.") == 1
    assert shown.index("Another grader.") < shown.index("18 rows mended")


def test_a_prompt_is_diffed_by_words():
    text = report_of(changes_of())
    assert "Answer {+with the intent only+}." in "\n".join(text.lines("python", ""))
    assert all(part in text.to_markdown("") for part in ("<del>briefly</del>", "<ins>with the intent only</ins>"))
    assert {"text": "with the intent only", "is_changed": True} in CHANGED_LINES["lines"][1]["words"]
    assert "Answer <b>with the intent only</b>." in listing(DIFF, ())
    whole = diff_in_terminal(DIFF, 80)
    marked = [whole.plain[span.start : span.end] for span in whole.spans if span.style == "reverse"]
    assert marked == ["briefly", "with the intent only"]


def test_the_history_has_the_price_of_each_version_and_its_changed_words(tmp_path):
    with hx.Lab(pool="inline", store="memory://") as lab:
        history = record_edit(lab, tmp_path / "a.py", report_of(CHEAPER, "unclear", "no_gain").edit.comparison)
        assert re.search(r"v1 .*\$0\.12.*\nv2 .*\$0\.03", str(history))
        assert history[-1].title == "PROMPT: “with the intent only” instead of “briefly”"
        assert "5 rows mended and 7 broken" in version_rows(history)[-1]["why"][-1]
        assert [version["cost"]["dollars"] for version in history.to_dict()["versions"]] == [0.12, 0.03]
