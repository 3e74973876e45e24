"""A study's evidence in words. Every screen, the commit message and the agents get these."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Literal

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed, span
from hexdag_lab.core.runs.metrics import better

from . import row_text
from .cost_text import cost_line, price_advice, trade_off
from .digits import margin_of, rounded_gain, rounded_interval, rounded_pair, rounded_score, rounded_share
from .figures import EvidenceFigures
from .finding import Finding, Reader, checklist

MAX_IN_HEADLINE = 3  #: columns
MAX_NEW_COLUMNS = 8  #: that a line names
ONE_FOLD = "one of your folds, so not the mean that your file prints"


def evidence_lines(
    evidence: EvidenceFigures, findings: tuple[Finding, ...], reader: Reader, *, with_texts: bool = False
) -> list[str]:
    """Return the verdict, the changed rows, the findings and the method, for a screen that has no fold."""
    lines = [verdict_line(evidence), score_line(evidence), *pass_lines(evidence, with_texts=with_texts)]
    lines += [*checklist(findings, reader), *method_of(evidence), advice_on_price(evidence)]
    return [line for line in lines if line]


def pass_lines(evidence: EvidenceFigures, *, with_texts: bool = False) -> list[str]:
    """Return what a pass costs and which rows have changed; nothing for code that calls no model."""
    changes = evidence.row_changes
    if changes is None:
        return []
    lines = [cost_of_pass(evidence), trade_off(evidence)]
    if changes.compared:
        lines += row_text.row_lines(changes, with_texts=with_texts)
    return [line for line in lines if line]


def cost_of_pass(evidence: EvidenceFigures) -> str:
    """Return the dollars and the seconds of both sides; "" if they are not known."""
    changes = evidence.row_changes
    return "" if changes is None else cost_line(changes.after, changes.before)


def advice_on_price(evidence: EvidenceFigures) -> str:
    """Return the line that sets an unknown price; "" if there is none."""
    changes = evidence.row_changes
    return "" if changes is None else price_advice(changes.after, changes.before)


def verdict_line(evidence: EvidenceFigures) -> str:
    """Return "Verdict: better. Test score 14.260 → 9.113 (-36 %)", or the verdict alone if there is no test score."""
    verdict = f"Verdict: {evidence.verdict_text}."
    if condition := condition_of(evidence):
        verdict = f"Verdict: {evidence.verdict_text}, {condition}."
    if evidence.holdout_before is None or evidence.holdout_after is None:
        return verdict
    before, after = evidence.test_scores()
    share = rounded_share(evidence.holdout_before, evidence.holdout_after, evidence.margin)
    return f"{verdict} Test score {before} → {after}" + (f" ({share})" if share else "")


def condition_of(evidence: EvidenceFigures) -> str:
    """Return what a gain depends on that no check can tell; "" if there is nothing."""
    return if_you_know(evidence.asked_columns) if evidence.verdict == "better" and evidence.asked_columns else ""


def if_you_know(columns: Sequence[str]) -> str:
    """Return "if you know `paid` when you predict"."""
    names = listed([f"`{name}`" for name in columns], most=MAX_IN_HEADLINE)
    return safe_line(f"if you know {names} when you predict")


def column_question(column: str) -> str:
    """Return the question that only the owner can answer."""
    return safe_line(f"Do you know `{column}` when you predict?")


def hidden_column_question(column: str) -> str:
    """Return the same question about a column that agents did not get."""
    return f"{column_question(column)} Then the next search may use it."


def score_line(evidence: EvidenceFigures) -> str:
    """Return what the test score is: "mean_absolute_error on 1,980 test rows; lower is better"."""
    if evidence.holdout_before is None:
        return ""
    name = evidence.style.score_name(evidence.objective, evidence.holdout)
    rows = f" on {evidence.rows:,} {rows_name(evidence)}" if evidence.rows else ""
    if evidence.is_cross_validated:
        rows += f" ({ONE_FOLD})"
    parts = [name + rows, f"{better(evidence.holdout_best or evidence.best)} is better"]
    if evidence.whole_file is not None:
        before, after = evidence.style.round_scores(*evidence.whole_file, None)
        parts.append(f"on all rows of your file {before} → {after}")
    if evidence.new_columns:
        parts.append(f"newly used: {listed(evidence.new_columns, most=MAX_NEW_COLUMNS)}")
    return safe_line("; ".join(parts))


def rows_name(evidence: EvidenceFigures) -> Literal["rows", "test rows"]:
    """Return what the scored rows are called. Two versions of a prompt are compared on all rows that there are."""
    return "rows" if evidence.row_changes is not None and not evidence.study else "test rows"


def method_of(evidence: EvidenceFigures) -> list[str]:
    """Return how the evidence was measured, for a fold."""
    sentences = (interval_line(evidence), validation_line(evidence), *basis_of(evidence), _other_figures(evidence))
    return [safe_line(text) for text in sentences if text]


def interval_line(evidence: EvidenceFigures) -> str:
    """Return the interval in a sentence; "" if there is none."""
    if evidence.interval is None:
        return ""
    low, high = rounded_interval(*evidence.interval)
    return f"The {100 * evidence.confidence:.10g} % interval of the test score's change is {low} to {high}."


def validation_line(evidence: EvidenceFigures) -> str:
    """Return the score by which the search has chosen. For an edit, how often the test rows were used."""
    if evidence.is_of_edit:
        return "" if evidence.verdict == "unchecked" else uses_line(evidence.holdout_uses)
    before, after = rounded_pair(evidence.before, evidence.after, margin_of(evidence.noise))
    name = evidence.objective
    if evidence.holdout_before is None:  # no other line has the direction
        name += f", {better(evidence.best)} is better"
    return f"Validation score ({name}): {before} → {after}{how_chosen(evidence)}."


def how_chosen(evidence: EvidenceFigures) -> str:
    """Return the clause that follows a validation score; "" after a single experiment."""
    if evidence.tried == 1:
        return ""
    chosen = "the best" if evidence.is_best else "one"
    return f", {chosen} of {evidence.tried:,} experiments, so probably too optimistic"


def uses_line(uses: int) -> str:
    """Return how often the test rows were used; "" before their first comparison."""
    return f"These test rows have scored {uses:,} versions." if uses > 1 else ""


def basis_of(evidence: EvidenceFigures) -> Iterator[str]:
    """Yield sentences that say what the verdict rests on, and that name a simpler alternative."""
    calls_model = evidence.row_changes is not None
    if evidence.interval is not None and evidence.control is not None:
        yield _units(evidence)
        if evidence.repeats == 1 and calls_model:
            yield "The model was asked about each row once before the change, and once after it."
        elif evidence.repeats == 1:
            yield "Measured with one seed, so the verdict is about this one fit."
    if evidence.interval is not None and evidence.repeats > 1:
        repeated = "run" if calls_model else "fitted"
        yield f"The code is random, so each side was {repeated} {evidence.repeats} times afresh."
    if evidence.holdout and evidence.looks > 1:
        stricter = "" if evidence.interval is None else " and the interval is stricter"
        yield f"This is proposal {evidence.looks} of its study, so {evidence.style.seen}{stricter}."
    if evidence.control == "random":
        how = "from pass to pass" if calls_model else "from fit to fit"
        yield f"The unchanged code gave other results each time, so the validation score varies {how}."
    if evidence.control == "changed":
        yield "The unchanged code did not give the run's results in an experiment, so an approval computes them again."
    if (simpler := evidence.simpler) is not None:
        score = rounded_score(simpler.score, margin_of(evidence.noise))
        yield (
            f"Simpler: {simpler.experiment} scores {score}, within the noise of the best. It changes "
            f"{simpler.lines[0]:,} lines instead of {simpler.lines[1]:,}, and took {span(simpler.seconds, digits=2)}."
        )


def _units(evidence: EvidenceFigures) -> str:
    if evidence.is_sequence:
        return f"The interval counts the holdout's {evidence.rows:,} values as independent rows, not as resamples."
    if evidence.groups is not None:
        unit = "blocks" if evidence.is_ordered else "groups"
        return f"The interval covers {evidence.rows:,} rows in {evidence.groups:,} {unit}."
    return f"The interval covers {evidence.rows:,} independent rows."


def _other_figures(evidence: EvidenceFigures) -> str:
    changes = [f"{name} {before} → {after}" for name, before, after in other_figures(evidence)]
    if not changes:
        return ""
    run = "fit" if evidence.row_changes is None else "pass"
    source = f", from one {run} of each side" if evidence.random else ""
    return f"Other validation figures{source}: {', '.join(changes)}"


def other_figures(evidence: EvidenceFigures, most: int | None = None) -> list[tuple[str, str, str]]:
    """Return the name and both values of `most` other metrics, and of the run time, unless a finding has them."""
    names = [name for name in evidence.metrics if name not in evidence.much_worse]
    figures = [(name, *rounded_pair(*evidence.metrics[name], None)) for name in names[:most]]
    if any(evidence.seconds) and not evidence.is_noticeably_slower:
        before, after = (span(seconds, digits=2) for seconds in evidence.seconds)
        figures.append(("run time", before, after))
    return figures


def steps_of(evidence: EvidenceFigures) -> list[str]:
    """Return the experiments that led to the change: who made each, why, and what it has gained."""
    lines = []
    for step in evidence.steps:
        line = f"{step.by}: {step.reason or 'no reason given'}"
        if step.gain is None:
            line += f" ({step.experiment} has no score)"
        else:
            way = "gains" if step.gain >= 0 else "loses"
            line += f" ({step.experiment} {way} {rounded_gain(abs(step.gain), step.noise)} in validation)"
        lines.append(safe_line(line))
    return lines
