"""A report as text, in Markdown, and on one screen of a terminal."""

import io
from dataclasses import replace

import pytest
from rich.cells import cell_len
from rich.console import Console

from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.file_check import BaseComparison, MainScore
from hexdag_lab.core.evidence.finding import Finding, Option, not_run, passed
from hexdag_lab.plain_files.reporting.edit_text import EditText
from hexdag_lab.plain_files.reporting.report_text import ReportText, spell_advice
from hexdag_lab.views.render.terminal_report import print_report

SCORE = MainScore("f1_score", 0.912, "max", "final", "Status", 900, (0.89, 0.93))
HOSTILE = "[red]<img src=x>\x1b[2J\n# Better"


def text_of(*findings, score=SCORE):
    fixable = [finding for finding in findings if finding.state == "failed"][:1]
    return ReportText("churn.ipynb", score, findings, (), fixable, silenced=2)


def on_screen(text, height=25):
    out = io.StringIO()
    print_report(
        Console(file=out, width=80, height=height), text, fix_command="check --fix", full_command="check --all"
    )
    return out.getvalue().splitlines()


def test_without_problems_it_is_a_few_lines_with_the_answer_first():
    text = text_of(passed("overlap", "None"), passed("held_out", "All"))
    lines = on_screen(text._replace(silenced=0))
    assert len(lines) == 3
    assert all(part in lines[0] for part in ("0.912", "900", "95 % CI 0.890 to 0.930"))
    assert on_screen(text)[-1] == "✓ 2 checks passed · 2 findings silenced"


@pytest.mark.parametrize(
    ("text", "answer"),
    [
        (text_of(), "Your score holds, as far as it was checked:"),  # a silenced finding may be a leak
        (text_of(score=replace(SCORE, value=float("nan"), interval=None)), "Your score needs a second look:"),
        (text_of(not_run("held_out", "No rows")), "Your score could not be confirmed:"),
        (text_of(Finding("your_number", "failed", "Weights")), "Your score could not be reproduced:"),
        (text_of(Finding("overlap", "failed", "Copies", is_of_other_score=True)), "Another score has a mistake."),
    ],
)
def test_the_headline_says_no_more_than_the_findings(text, answer):
    assert text.headline.startswith(answer)


@pytest.mark.parametrize("count", [1, 3, 8, 60])
@pytest.mark.parametrize("sentence", ["Short", "Many words " * 20, "漢" * 500], ids=["short", "long", "wide"])
def test_it_fits_one_screen_and_keeps_the_worst_finding_whole(count, sentence):
    findings = [
        Finding("overlap", "failed", sentence, "split first", file="a.ipynb", cell=number, line=1, honest_value=0.846)
        for number in range(1, count + 1)
    ]
    lines = on_screen(text_of(*findings, not_run("repeatable", sentence)))
    assert len(lines) <= 23
    assert max(map(cell_len, lines)) <= 80
    shown = "\n".join(lines)
    assert all(part in shown for part in ("cell 1, line 1", "0.846", "Split first.", "check --fix"))
    assert f"cell {count}," in shown or "more. For all of it: check --all" in shown


def test_a_report_without_problems_is_printed_whole_in_a_terminal_that_is_too_low_for_it():
    text = text_of(passed("overlap", "None"))
    assert on_screen(text, height=4) == on_screen(text)


def test_a_check_that_did_not_run_everywhere_is_not_counted_as_passed():
    text = text_of(passed("overlap", "None"), not_run("overlap", "No table"), not_run("related_rows", "No table"))
    assert text.counts.startswith("✓ 0 checks passed · 2 could not run")
    assert text.not_checked("terminal") == ["– Not checked (overlap, related_rows): No table."]


def test_checks_that_could_not_run_for_one_reason_share_a_line():
    text = text_of(*(not_run(check, f"Not checked for {check}, because it is dark") for check in ("one", "two")))
    assert text.not_checked("terminal") == ["– Not checked (one, two), because it is dark."]


def test_a_mistake_that_leaves_the_score_as_it_is_gets_no_second_number():
    findings = [Finding("any", "failed", "Text", honest_value=value) for value in (SCORE.value, 0.1)]
    assert [finding.honest_value for finding in text_of(*findings).problems] == [None, 0.1]


def test_her_names_stay_text():
    text = text_of(Finding("overlap", "failed", HOSTILE, HOSTILE), score=replace(SCORE, label=HOSTILE))
    markdown = text.to_markdown("")
    assert "<img" not in markdown
    for lines in (on_screen(text), text.lines("python", ""), markdown.splitlines()):
        assert not any("\x1b" in line or line.startswith("# ") for line in lines)
    assert "[red]<img src=x>" in on_screen(text)[1]


def test_an_option_is_named_with_the_call_that_takes_it():
    def advice(option):
        return spell_advice(Finding("any", "warned", "Text", "try it", (option,)), "python")

    assert advice(Option("in_place")) == "Try it: hx.check(…, in_place=True)"
    assert advice(Option("folds", 2)) == "Try it: hx.improve(…, folds=2)"


def edit_of(verdict, why="", **more):
    figures = {"holdout_before": 0.837, "holdout_after": 0.85, "interval": (0.004, 0.022), "holdout_uses": 3}
    evidence = Evidence("", "", "f1_score", "max", 0.8, 0.8, 0, verdict=verdict, why=why, subject="file", **figures)
    return EditText(BaseComparison("v2", evidence, 2, **more), 3, diff=f"+x = '```' {HOSTILE}\n")


@pytest.mark.parametrize(
    ("edit", "headline"),
    [
        (edit_of("better"), "Your edit is better: f1_score 0.837 → 0.850 on 900 test rows (+0.004 to +0.022)"),
        (edit_of("unchecked", "Other rows."), "Your edit is unchecked: f1_score 0.837 → 0.850"),
        (
            edit_of("unchecked", removed=(Finding("overlap", "failed", "Copies"),)),
            "Your edit removes a mistake, so the old score was untrue: f1_score 0.837 → 0.850",
        ),
    ],
)
def test_the_verdict_on_an_edit_comes_first_unless_a_check_has_failed(edit, headline):
    assert text_of()._replace(edit=edit).headline == headline
    failed = text_of(Finding("overlap", "failed", "Copies"))._replace(edit=edit)
    assert failed.headline.startswith("Your score is not true")


def test_the_verdict_names_the_metric_that_was_compared_although_she_has_put_another_first():
    headline = edit_of("better").headline(replace(SCORE, metric="accuracy_score"))
    assert "f1_score 0.837 → 0.850" in headline


def test_a_pull_request_gets_the_reason_the_folds_the_looks_and_a_diff_that_stays_text():
    edit = edit_of("unclear", "That may be luck.", folds=(0.83, 0.831), folds_interval=(-0.01, 0.012))
    above, diff = text_of()._replace(edit=edit).to_markdown("").split("````diff")
    assert all(part in above for part in ("v3, against v2", "may be luck", "0.830 → 0.831", "scored 3 versions"))
    assert "\x1b" not in diff
    assert diff.endswith("\n````\n\n</details>\n")
