"""`Finding`: one thing that a check has to say about a file or a change, and how each reader gets it spelled."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterable
from dataclasses import replace
from typing import Any, Literal

from hexdag_lab.core.base.codec import decode, record
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.cells import Place

from .digits import rounded_as_printed

FindingState = Literal["passed", "warned", "failed", "not_run"]
FindingEffect = Literal["none", "note", "doubt", "exposure", "leak"]

Reader = Literal["python", "terminal", "agent"]
"""Who reads a finding: the owner in a notebook or a browser, the owner at a terminal, or an agent that has tools."""

MARKS: dict[FindingState, str] = {"failed": "✕", "warned": "⚠", "not_run": "–", "passed": "✓"}  #: the worst first
USED_AS_TRAINED = "used_as_trained"  #: the check of predictions that no score gets
OTHER_TEST_ROWS = "That changes the test rows, so `check` ends with 3 until your next edit."
_FLAGS = {"allow_columns": "--allow-column", "hide_columns": "--hide-column"}


@record
class Option:
    """An argument of `hx.improve` with its value. The command has a flag for each."""

    name: str
    value: str | int | float | bool | tuple[str, ...] = True

    def in_python(self) -> str:
        """Return `allow_columns=["tax"]`."""
        if isinstance(self.value, bool):
            return f"{self.name}={self.value}"
        return f"{self.name}={json.dumps(self.value, ensure_ascii=False)}"

    def as_flag(self) -> str:
        """Return `--allow-column tax`."""
        flag = _FLAGS.get(self.name, "--" + self.name.replace("_", "-"))
        if self.value is True:
            return flag
        values = self.value if isinstance(self.value, tuple) else (str(self.value),)
        return " ".join(f"{flag} {shlex.quote(value)}" for value in values)


AGAIN = Option("again")


def spell_options(options: Iterable[Option], reader: Reader) -> str:
    """Return options as their reader would type them."""
    if reader == "terminal":
        return " ".join(option.as_flag() for option in options)
    # A call has opened its study by the time the user reads this, and other arguments need a new one.
    arguments = ", ".join(option.in_python() for option in dict.fromkeys([*options, AGAIN]))
    # A button may have started the search, so the user's only call may be `hx.check()`, which does not take them.
    return f"hx.improve({arguments})"


@record
class Finding:
    """What a check has found in a file or a change. Print it to read it.

    Attributes:
        check: The id of the check, such as "overlap". The manual has a section for each.
        state: "passed", "warned", "failed" or "not_run".
        text: What is the case. If the check did not run, why.
        advice: The `fix` without its `options`.
        options: The arguments of `hx.improve` that the fix needs.
        effect: What follows from it. A "note" is told to the owner even if the check has passed. A "doubt" weakens
            the evidence, and so does an "exposure" of the score or its labels to changed code. A "leak" makes the
            verdict "unchecked".
        file: The notebook, script or module that it is about; empty in the study of a graph.
        cell: The position of its cell, counting from 1 and including Markdown; None in a script.
        line: Its line in that cell or file; None if it has none.
        prompt: The number that Jupyter shows beside that cell, as in `[9]`; None if the cell has not run.
        columns: The columns that it is about.
        honest_value: The score without the mistake; None if that was not measured.
        is_of_other_score: Whether it is about another score of the file than the one that is checked, or about
            predictions that are not scored.
        changes_evaluation: Whether its fix changes the test rows, so that the edit which makes it gets no verdict.

    Example:
        >>> [(f.check, f.cell, f.line) for f in study.findings if f.state == "failed"]
        [('label_leak', 4, 1)]
    """

    check: str
    state: FindingState
    text: str
    advice: str = ""
    options: tuple[Option, ...] = ()
    effect: FindingEffect = "none"
    file: str = ""
    cell: int | None = None
    line: int | None = None
    prompt: int | None = None
    columns: tuple[str, ...] = ()
    honest_value: float | None = None
    is_of_other_score: bool = False
    changes_evaluation: bool = False

    @property
    def fix(self) -> str:
        """What to do about it, or what would let the check run; may be empty."""
        return self.spell_fix("python")

    @property
    def is_problem(self) -> bool:
        """Whether it has failed or warned."""
        return self.state in ("failed", "warned")

    @property
    def spoils_score(self) -> bool:
        """Whether it is a proven mistake in the score that is checked.

        :meta private:"""
        return self.state == "failed" and not self.is_of_other_score and not is_only_for_study(self)

    @property
    def is_routine(self) -> bool:
        """Whether it has passed without a remark.

        :meta private:"""
        return self.state == "passed" and self.effect == "none"

    @property
    def is_about_later_use(self) -> bool:
        """Whether it is about what a model gets below the score or in another file, which leaves every score true.

        :meta private:"""
        return self.is_of_other_score and self.check in (USED_AS_TRAINED, "saved_model")

    @property
    def weakens_evidence(self) -> bool:
        """Whether a verdict is worth less because of it.

        :meta private:"""
        return self.effect in ("doubt", "exposure", "leak")

    def at(self, place: Place) -> Finding:
        """Return it with a place.

        :meta private:"""
        return replace(self, file=place.file, cell=place.cell, line=place.line, prompt=place.prompt)

    def about(self, *columns: str) -> Finding:
        """Return it with the columns that it is about.

        :meta private:"""
        return replace(self, columns=columns)

    def changing_evaluation(self) -> Finding:
        """Return it with the warning that its fix gets no verdict.

        :meta private:"""
        return replace(self, changes_evaluation=True)

    def spell_place(self, reader: Reader) -> str:
        """Return "cell [9], line 3"; "" if it has no place. Agents name cells by position, as their tools take them.

        :meta private:"""
        prompt = None if reader == "agent" else self.prompt
        return str(Place(self.file, self.cell, self.line, prompt))

    def spell_fix(self, reader: Reader) -> str:
        """Return the fix as a sentence. Only the owner can pass options, so an agent does not get such a fix.

        :meta private:"""
        if not self.advice or (self.options and reader == "agent"):
            return ""
        fix = self.advice[0].upper() + self.advice[1:].removesuffix(".")
        if self.options:
            return f"{fix}: {spell_options(self.options, reader)}"
        fix = fix if fix.endswith("?") else f"{fix}."
        if self.changes_evaluation and reader != "agent":  # an agent of a study may not change it
            return f"{fix} {OTHER_TEST_ROWS}"
        return fix

    def spell_worth(self) -> str:
        """Return what the mistake is worth as a sentence; "" if that was not measured.

        :meta private:"""
        if self.honest_value is None:
            return ""
        return f"Without that, the score is {rounded_as_printed(self.honest_value)}."

    def spell(self, reader: Reader) -> str:
        """Return all of it in one line.

        :meta private:"""
        place = self.spell_place(reader)
        rest = [sentence for sentence in (self.spell_worth(), self.spell_fix(reader)) if sentence]
        if not place and not rest:
            return self.text
        text = self.text.removesuffix(".")
        if place:
            text += f" ({place})"
        return " ".join([f"{text}.", *rest])

    def marked(self, reader: Reader) -> str:
        """Return its line in a list of checks, without control characters.

        :meta private:"""
        return f"{MARKS[self.state]} {safe_line(self.spell(reader))}"

    def to_dict(self) -> dict[str, Any]:
        """Return it as plain data, for JSON. Its fix names the options of the command line."""
        return {
            "check": self.check,
            "state": self.state,
            "text": self.text,
            "fix": self.spell_fix("terminal"),
            "file": self.file,
            "cell": self.cell,
            "line": self.line,
            "prompt": self.prompt,
            "columns": list(self.columns),
            "honest_value": self.honest_value,
        }

    def __str__(self) -> str:
        return self.spell("python")


def passed(check: str, text: str) -> Finding:
    """Return the finding of a check that ran, and has nothing to add."""
    return Finding(check, "passed", text)


def remark(check: str, text: str, advice: str = "", *options: Option) -> Finding:
    """Return something that is no mistake, but that the owner should know."""
    return Finding(check, "passed", text, advice, options, "note")


def caution(check: str, text: str, advice: str = "", *options: Option) -> Finding:
    """Return a warning that leaves the evidence as it is."""
    return Finding(check, "warned", text, advice, options, "note")


def doubt(check: str, text: str, advice: str = "", *options: Option) -> Finding:
    """Return a warning that weakens the evidence."""
    return Finding(check, "warned", text, advice, options, "doubt")


def exposure(check: str, text: str) -> Finding:
    """Return a warning that changed code could reach the score or its labels."""
    return Finding(check, "warned", text, effect="exposure")


def failed(check: str, text: str, advice: str = "", *options: Option) -> Finding:
    """Return a proven mistake, which rules out a verdict."""
    return Finding(check, "failed", text, advice, options, "leak")


def not_run(check: str, text: str, advice: str = "", *options: Option) -> Finding:
    """Return why a check could not run, and what would let it."""
    return Finding(check, "not_run", text, advice, options, "note")


def findings_in(text: str) -> tuple[Finding, ...]:
    """Return the findings that were encoded as JSON; none for an empty text."""
    return tuple(decode(json.loads(text or "[]")))


def worst_first(findings: Iterable[Finding]) -> tuple[Finding, ...]:
    """Return findings in the order of every screen, each once."""
    states = list(MARKS)
    return tuple(sorted(dict.fromkeys(findings), key=lambda finding: (states.index(finding.state), finding.is_routine)))


def sentences(findings: Iterable[Finding], *effects: FindingEffect) -> tuple[str, ...]:
    """Return the findings with some effects as text."""
    return tuple(str(finding) for finding in findings if finding.effect in effects)


def checklist(findings: Iterable[Finding], reader: Reader) -> list[str]:
    """Return a line for each finding that says something, and one that counts the checks which simply passed."""
    ordered = worst_first(findings)
    lines = [finding.marked(reader) for finding in ordered if not finding.is_routine]
    if count := sum(finding.is_routine for finding in ordered):
        lines.append(f"{MARKS['passed']} {count_passed(count)}")
    return lines


def count_passed(count: int) -> str:
    """Return "10 checks passed"."""
    return f"{counted(count, 'check')} passed"


def is_only_for_study(finding: Finding) -> bool:
    """Return whether it is about what a change could read, gain or miss, which says nothing against the score."""
    if finding.check == "saved_model":
        return not finding.weakens_evidence
    return finding.check in ("exposed_labels", "test_period")


def first_mistake(findings: Iterable[Finding], score: float | None = None) -> str:
    """Return the text of the first finding that makes the checked score untrue; "" if there is none.

    A mistake does not if the `score` would have the same digits without it."""
    for finding in findings:
        if finding.spoils_score and not _look_alike(finding.honest_value, score):
            return finding.text
    return ""


def _look_alike(one: float | None, other: float | None) -> bool:
    return one is not None and other is not None and rounded_as_printed(one) == rounded_as_printed(other)
