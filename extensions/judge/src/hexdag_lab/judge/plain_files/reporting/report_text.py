"""The words of a report, from which its text, its Markdown and its screens are made."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from html import escape
from itertools import accumulate
from math import isfinite
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.base.word_diff import LineSegment, excerpt, marked_lines
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.evidence.cost_text import cost_line, price_advice, spell_models
from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.core.evidence.finding import (
    MARKS,
    Finding,
    FindingState,
    Reader,
    count_passed,
    first_mistake,
    spell_options,
)
from hexdag_lab.core.evidence.row_changes import CostOfPass, RowChanges
from hexdag_lab.core.evidence.row_text import MIN_TELLING_ROWS, prove_little, row_lines
from hexdag_lab.core.machine.explain.markdown import as_text, changed_words, fence_for, with_code
from hexdag_lab.core.runs.metrics import better

from .edit_text import EditText

MAX_MARKDOWN_BYTES = 1_000_000  #: GitHub drops the whole summary of a step if it passes 1 MiB
MAX_EXCERPTS = 6  #: of changed lines, in a printed report
EXCERPT_LENGTH = 110  #: characters
UNCHANGED = "Nothing has changed since the last check."
_OPTIONS_OF_CHECK = {"score", "args", "in_place", "cost"}
_BECAUSE = ", because "


class ReportText(NamedTuple):
    """What a report says.

    Attributes:
        score: None if the file scores nothing.
        findings: The worst first.
        remarks: Those of them that have passed, and still have something to say about the code.
        fixable: Those that have an automatic fix.
        silenced: The number of findings that a comment in the code has silenced.
        edit: The verdict against its base; None without one.
        new_rows: Says that the test rows are others than at an earlier check; mostly empty.
        is_unchanged: Whether it repeats the last check, without a run.
    """

    file: str
    score: MainScore | None
    findings: Sequence[Finding]
    remarks: Sequence[Finding]
    fixable: Sequence[Finding]
    silenced: int
    edit: EditText | None = None
    new_rows: str = ""
    is_unchanged: bool = False

    def having(self, *states: FindingState) -> list[Finding]:
        """Return the findings in some states."""
        return [finding for finding in self.findings if finding.state in states]

    @property
    def problems(self) -> list[Finding]:
        """The failed and the warned findings. They say what a mistake is worth only if that is another number."""
        score = None if self.score is None else rounded_as_printed(self.score.value)
        return [
            replace(finding, honest_value=None)
            if finding.honest_value is not None and rounded_as_printed(finding.honest_value) == score
            else finding
            for finding in self.having("failed", "warned")
        ]

    @property
    def leading_edit(self) -> EditText | None:
        """The edit, if the answer is about it. A mistake that keeps it from a verdict comes first."""
        if self.score is None or self.edit is None:
            return None
        is_blocked = self.edit.verdict == "unchecked" and any(finding.spoils_score for finding in self.findings)
        return None if is_blocked else self.edit

    @property
    def headline(self) -> str:
        """The answer: whether to keep the edit, or else whether the score is true."""
        if self.score is None:
            return safe_line(f"{self.file} runs, but no score was found that could be checked")
        if (edit := self.leading_edit) is not None:
            scores = edit.scores or f"{rounded_as_printed(self.score.value)} now"
            return safe_line(f"{edit.answer}. {edit.metric_of(self.score)} {scores}")
        failures = self._of_scores("failed")
        if failures and all(finding.is_of_other_score for finding in failures):
            return safe_line(f"Another score has a mistake. The main one is {self._spell_score(self.score)}")
        answer = f"{self._answer(self.score)}: {self._spell_score(self.score)}"
        if self.edit is not None and self.edit.outcome == "rejected":
            answer = f"Take it back. {answer}"
        return safe_line(answer)

    def _of_scores(self, state: FindingState) -> list[Finding]:
        return [finding for finding in self.having(state) if not finding.is_about_later_use]

    def _answer(self, score: MainScore) -> str:
        """Return the report's headline, such as "Your score holds", from the most serious finding."""
        failed = {finding.check for finding in self.having("failed") if not finding.is_of_other_score}
        if failed == {"your_number"}:  # as with weights, which are no mistake
            return "Your score could not be reproduced"
        if first_mistake(self.findings, score.value):
            return "Your score is not true"
        if failed:
            return "Your code has a mistake, but the score is the same without it"
        if self._of_scores("warned") or not isfinite(score.value):
            return "Your score needs a second look"
        if any(finding.check == "held_out" for finding in self.having("not_run")):
            return "Your score could not be confirmed"
        if self.having("failed"):
            return "Your score holds, but the model gets wrong inputs below it"
        if self.having("warned"):
            return "Your score holds, but the model may get wrong inputs later"
        if self.having("not_run") or self.silenced:
            return "Your score holds, as far as it was checked"
        return "Your score holds"

    def _spell_score(self, score: MainScore) -> str:
        """Return the metric, its value, its number of rows and its interval as one phrase."""
        of_score = [finding for finding in self.findings if not finding.is_of_other_score]
        is_held_out = all(finding.state == "passed" for finding in of_score if finding.check == "held_out")
        rows = "test row" if is_held_out and score.cost is None else "row"
        if score.rows != 1:
            rows += "s"
        text = f"{score.metric} {rounded_as_printed(score.value)} on {score.rows:,} {rows}"
        if score.interval is None:
            return text
        low, high = map(rounded_as_printed, score.interval)
        return f"{text} (95 % CI {low} to {high})"

    @property
    def subject(self) -> str:
        """Which model predicts which column; "" if the column is not known."""
        if self.score is not None and self.score.cost is not None:
            return _spell_question(self.score.cost, self.score.label)
        if self.score is None or not self.score.label:
            return ""
        model = f"`{self.score.model}`" if self.score.model else "The model"
        return safe_line(f"{model} predicts `{self.score.label}`")

    @property
    def about(self) -> str:
        """The `subject`, the versions that are compared, and the verdict."""
        parts = [self.subject]
        if self.edit is not None:
            parts.append(self.edit.versions_and_verdict)
        return " · ".join(filter(None, parts))

    @property
    def direction(self) -> str:
        """Which way is better; "" if that is not known."""
        best = None if self.score is None else self.score.best
        if (edit := self.leading_edit) is not None:
            best = edit.comparison.evidence.holdout_best
        return "" if best is None else f"{better(best)} is better"

    # -- of a file that calls a model

    @property
    def row_changes(self) -> RowChanges | None:
        """The rows that the edit has mended and broken; None if no rows were compared."""
        changes = None if self.leading_edit is None else self.leading_edit.comparison.evidence.row_changes
        return changes if changes is not None and changes.compared else None

    @property
    def _passes(self) -> tuple[CostOfPass | None, CostOfPass | None]:
        """Of the file, and of its base."""
        own = None if self.score is None else self.score.cost
        changes = None if self.leading_edit is None else self.leading_edit.comparison.evidence.row_changes
        if changes is None:
            return own, None
        return changes.after or own, changes.before

    @property
    def cost(self) -> str:
        """The dollars and the seconds of one pass; "" if it calls no model."""
        return cost_line(*self._passes)

    @property
    def price_advice(self) -> str:
        """The line that sets an unknown price; mostly empty."""
        return price_advice(*self._passes, usage="hx.check(…, lab={})")

    @property
    def lead(self) -> str:
        """What must be read before the changed rows; mostly empty."""
        return "" if self.leading_edit is None else self.leading_edit.lead

    def pass_lines(self, *, with_texts: bool = False) -> list[str]:
        """Return what a pass costs, and the changed rows: the first of them `with_texts`, and else their numbers."""
        lines = [self.cost, self.lead]
        if self.row_changes is not None:
            lines += row_lines(self.row_changes, with_texts=with_texts)
        return [line for line in lines if line]

    @property
    def _prompt_diff(self) -> tuple[str, ...]:
        if self.edit is None or not self.cost:
            return ()
        return tuple(self.edit.diff.split("\n"))

    def _changed_words(self) -> list[str]:
        """Return the edited lines, with their words marked as by `git diff --word-diff`."""
        lines = []
        for line in [line for line in marked_lines(self._prompt_diff) if line.has_changed_words][:MAX_EXCERPTS]:
            sign, form = ("+", "{{+{}+}}") if line.is_added else ("-", "[-{}-]")
            lines.append(safe_line(f"  {sign} {_with_marks(excerpt(line.stretches, EXCERPT_LENGTH), form)}"))
        return lines

    def _doubt_few_rows(self) -> str:
        """Return a warning if a prompt's score has too few rows. After an edit, the changed rows say so instead."""
        score = self.score
        if score is None or score.cost is None or score.rows >= MIN_TELLING_ROWS or self.edit is not None:
            return ""
        return f"{prove_little(score.rows)}. After an edit, judge by the rows that it mends and breaks."

    # -- below the answer

    def notes(self, reader: Reader) -> list[str]:
        """Return what the answer cannot be understood without."""
        edit = self.edit
        if edit is None:
            notes = []
        elif self.leading_edit is None:
            notes = [self._explain_unchecked(edit)]
        else:
            notes = [*edit.notes, *(f"Removed: {spell_problem(one, reader)}" for one in edit.comparison.removed)]
        notes += [self.new_rows, self._doubt_few_rows(), UNCHANGED if self.is_unchanged else ""]
        return [line for line in notes if line]

    def _explain_unchecked(self, edit: EditText) -> str:
        if self.score is None:
            return edit.why
        before = edit.comparison.evidence.holdout_before
        of_base = "" if before is None else f" The score of {edit.comparison.base} is {rounded_as_printed(before)}."
        return safe_line(f"{edit.subject} is {edit.verdict}, because a check has failed.{of_base}")

    @property
    def findings_of_edit(self) -> list[Finding]:
        """What the comparison has found, and the file's own checks have not."""
        edit = self.leading_edit
        return [] if edit is None else [finding for finding in edit.findings if finding not in self.findings]

    def lines_of_edit_findings(self, reader: Reader) -> list[str]:
        """Return the `findings_of_edit`, each with its advice."""
        return [f"{spell_finding(one, reader)} {spell_advice(one, reader)}".rstrip() for one in self.findings_of_edit]

    def edit_lines(self, reader: Reader) -> list[str]:
        """Return all that stands behind the answer on an edit, for a text without a picture or a fold."""
        lines = [*self.notes(reader), *self.lines_of_edit_findings(reader)]
        edit = self.leading_edit
        if edit is not None and self.score is not None:
            lines += [*edit.figures(self.score), edit.since, " ".join(edit.doubts)]
        return [line for line in lines if line]

    def commands(self, history: str, reader: Reader) -> list[tuple[str, str]]:
        """Return the purpose and the text of each next step after an edit: see `EditText.commands`."""
        return [] if self.edit is None else self.edit.commands(history, reader)

    @property
    def legend(self) -> str:
        """How to read the figures, for somebody who has not run the check."""
        if self.leading_edit is not None:
            return self.leading_edit.legend
        if self.score is None or self.score.best is None:
            return ""
        return f"{better(self.score.best).capitalize()} is better."

    @property
    def counts(self) -> str:
        """How many checks have passed, did not run, and were silenced."""
        # One check may have several findings, and has passed only if all of them have.
        others = {finding.check for finding in self.findings if finding.state != "passed"}
        passed = {finding.check for finding in self.having("passed")} - others
        parts = ["No score was checked" if self.score is None else f"{MARKS['passed']} {count_passed(len(passed))}"]
        if skipped := {finding.check for finding in self.having("not_run")}:
            parts.append(f"{counted(len(skipped), 'check') if self.score is None else len(skipped)} could not run")
        if self.silenced:
            parts.append(f"{_count_findings(self.silenced)} silenced")
        return " · ".join(parts)

    def fix_offer(self, how: str) -> str:
        """Return how to get the automatic fixes; "" if there are none."""
        if not self.fixable or not how:
            return ""
        return safe_line(f"To see the automatic fix of {_count_findings(len(self.fixable))}: {how}")

    def not_checked(self, reader: Reader) -> list[str]:
        """Return a line for each reason why checks could not run."""
        by_reason: dict[str, list[Finding]] = {}
        for finding in self.having("not_run"):
            by_reason.setdefault(spell_finding(finding, reader).split(_BECAUSE, 1)[-1], []).append(finding)
        return [_spell_not_run(findings, reason, reader) for reason, findings in by_reason.items()]

    def lines(self, reader: Reader, how_to_fix: str, history: str = "", *, with_texts: bool = False) -> list[str]:
        """Return all of it, as lines of any length. `history` is the command or the call that opens the history."""
        lines = [self.headline, self.about, *self.pass_lines(with_texts=with_texts)]
        lines += [*self.edit_lines(reader), *self._changed_words()]
        for finding in self.problems:
            lines.append(spell_problem(finding, reader))
            if advice := spell_advice(finding, reader):
                lines.append(f"  {advice}")
        lines += self.not_checked(reader)
        lines += [spell_problem(finding, reader) for finding in self.remarks]
        lines += [self.price_advice, self.counts, self.fix_offer(how_to_fix)]
        lines += [f"{purpose}: {command}" for purpose, command in self.commands(history, reader)]
        return [line for line in lines if line]

    def to_markdown(self, how_to_fix: str, history: str = "") -> str:
        """Return all of it. The user's names and values are shown as text."""
        items = []
        for finding in self.problems:
            items.append(f"- {with_code(spell_problem(finding, 'terminal'))}")
            if advice := spell_advice(finding, "terminal"):
                items.append(f"  - {with_code(advice)}")
        items += [f"- {with_code(line)}" for line in self.not_checked("terminal")]
        items += [f"- {with_code(spell_problem(finding, 'terminal'))}" for finding in self.remarks]
        subject = as_text(self.about) if "<" in self.about else with_code(self.about)  # code is not escaped
        about = ": ".join(filter(None, (as_text(self.file), subject)))
        parts = [f"## {as_text(self.headline)}", about]
        parts += map(with_code, (*self.pass_lines(), *self.edit_lines("terminal")))
        parts += [as_text(self.legend), changed_words(self._prompt_diff), "\n".join(items)]
        parts += map(as_text, (self.price_advice, self.counts, self.fix_offer(how_to_fix)))
        parts += [as_text(f"{purpose}: {command}") for purpose, command in self.commands(history, "terminal")]
        if self.edit is not None and self.edit.diff:
            heading = f"The code against {self.edit.comparison.base}"
            room = MAX_MARKDOWN_BYTES - sum(len(part.encode(errors="replace")) for part in parts)
            parts.append(diff_fold(heading, self.edit.diff.splitlines(), room))
        return "\n\n".join(filter(None, parts)) + "\n"


def _spell_question(cost: CostOfPass, label: str) -> str:
    models = spell_models(cost) or "a model"
    return safe_line(f"It asks {models} for `{label}`" if label else f"It asks {models}")


def _with_marks(stretches: Sequence[LineSegment], form: str) -> str:
    return "".join(form.format(text) if is_changed and text else text for text, is_changed in stretches)


def refusal_in_markdown(file: str, reason: str) -> str:
    """Return why a file has no report."""
    return f"## {as_text(file)} could not be checked\n\n{with_code(reason)}\n"


def spell_finding(finding: Finding, reader: Reader) -> str:
    """Return what is the case, with its place and what it is worth."""
    text = replace(finding, advice="").spell(reader)
    return safe_line(text if text.endswith((".", "?")) else f"{text}.")


def spell_problem(finding: Finding, reader: Reader) -> str:
    """Return a finding with its mark, and with the id under which the manual has it."""
    return f"{MARKS[finding.state]} {spell_finding(finding, reader)} [{finding.check}]"


def spell_advice(finding: Finding, reader: Reader) -> str:
    """Return the fix of a finding. Options that `check` does not take are named as those of `improve`."""
    if not finding.options:
        return safe_line(finding.spell_fix(reader))
    advice = replace(finding, options=()).spell_fix(reader).removesuffix(".")
    verb = "check" if all(option.name in _OPTIONS_OF_CHECK for option in finding.options) else "improve"
    if reader == "terminal":
        return safe_line(f"{advice}: hexdag-lab {verb} … {spell_options(finding.options, reader)}")
    return safe_line(f"{advice}: hx.{verb}(…, {', '.join(option.in_python() for option in finding.options)})")


def _spell_not_run(findings: Sequence[Finding], reason: str, reader: Reader) -> str:
    """Return one line for the checks that did not run for the same reason, with their ids and advice."""
    ids = ", ".join(dict.fromkeys(finding.check for finding in findings))
    advice = dict.fromkeys(filter(None, (spell_advice(finding, reader) for finding in findings)))
    text = spell_finding(findings[0], reader)
    if text == reason:
        parts = [f"Not checked ({ids}): {text}", *advice]
    elif len(findings) > 1:
        parts = [f"Not checked ({ids}){_BECAUSE}{reason}", *advice]
    else:
        parts = [text, *advice, f"[{ids}]"]
    return " ".join([MARKS["not_run"], *parts])


def _count_findings(count: int) -> str:
    return "1 finding" if count == 1 else f"{count} findings"


def diff_fold(heading: str, diff: Sequence[str], max_bytes: int) -> str:
    """Return a diff behind a fold, as far as it fits. Its lines stay text."""
    lines = list(map(safe, diff))
    room = max_bytes - 2 * len(fence_for(lines))
    sizes = accumulate(len(line.encode(errors="replace")) + 1 for line in lines)
    shown = lines[: sum(size <= room for size in sizes)]
    fence = fence_for(shown)
    block = "\n".join([f"{fence}diff", *shown, fence])
    if len(shown) < len(lines):
        block += f"\n\nThe diff is too long to show whole: these are {len(shown):,} of its {len(lines):,} lines."
    return f"<details><summary>{escape(safe_line(heading))}</summary>\n\n{block}\n\n</details>"
