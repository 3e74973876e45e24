"""A history as plain text: a row for each version, and a small plot of the test score."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, short_cost, shortened, span
from hexdag_lab.core.evidence.digits import rounded_as_printed, rounded_change

from .version import FileVersion

WIDTH = 80
PLOT_HEIGHT = 5  #: lines
MAX_STEP = 6  #: columns between two versions in the plot
MAX_NAME_LENGTH = 14
MIN_TITLE_LENGTH = 12
OTHER_METRIC = "*"
OTHER_ROWS = "°"
_GAP = "  "
_AXIS = " │ "


def history_lines(name: str, versions: Sequence[FileVersion], *, width: int = WIDTH, most: int = 0) -> list[str]:
    """Return the lines for a file's versions, the oldest first. With `most`, only the last so many get a row."""
    name = safe_line(name)
    if not versions:
        return [f"{name} has no versions yet. A check records the first."]
    shown = versions[-most:] if most else versions
    rows = _table(shown, scored_on_other_rows(versions), width)
    rows += [shortened(f"v{one.number}: {note}", width) for one in shown for note in _notes(one, versions)]
    if earlier := len(versions) - len(shown):
        rows.insert(1, f"… {earlier} earlier, which --all lists")
    plot = plot_lines(versions, width)
    return [*_headlines(name, versions, width), "", *rows, *([""] if plot else []), *plot]


def answer_lines(answers: Mapping[str, bool]) -> list[str]:
    """Return the lines that say which columns the user knows at prediction time."""
    lines = []
    for is_known, heading in ((True, "Known when you predict"), (False, "Not known, so hidden from agents")):
        if columns := [column for column, answer in answers.items() if answer == is_known]:
            lines.append(safe_line(f"{heading}: {', '.join(columns)}"))
    return ["", *lines] if lines else []


def _headlines(name: str, versions: Sequence[FileVersion], width: int) -> list[str]:
    """Return the heading, in one or two lines: the file, its number of versions, and the metric."""
    text = f"{name}: {counted(len(versions), 'version')}"
    scored = _on_latest_metric(versions)
    if not scored:
        return [shortened(text, width)]
    best = next((version.score.best for version in reversed(scored) if version.score.best), None)
    way = {"min": ", lower is better", "max": ", higher is better", None: ""}[best]
    metric = f"Test score: {safe_line(scored[-1].score.metric)}"
    one_line = f"{text}. {metric}{way}"
    if len(one_line) <= width:
        return [one_line]
    # Without the direction, the scores below cannot be read.
    return [shortened(text, width), shortened(metric, width - len(way)) + way]


def _on_latest_metric(versions: Sequence[FileVersion]) -> list[FileVersion]:
    """Return the versions that have a score in the latest metric, since two metrics cannot share an axis."""
    scored = [version for version in versions if version.value is not None]
    return [version for version in scored if version.score.metric == scored[-1].score.metric]


def outcome_of(version: FileVersion) -> str:
    """Return what has become of a version, in a word or two; "" if no check has had a say."""
    if is_fix(version):
        return "fix"
    if version.keep is False:
        return "kept anyway" if version.is_accepted else "not kept"
    if version.keep:
        return "kept"
    return "accepted" if version.is_accepted and version.verdict is not None else ""


def _notes(version: FileVersion, versions: Sequence[FileVersion]) -> Iterator[str]:
    """Yield what the row of a version leaves unexplained."""
    comparison = version.comparison
    if comparison is None:
        return
    evidence = comparison.evidence
    if why := failed_check_of(version, versions):
        yield why
    elif comparison.keep_reason == "failed_check" and evidence.why:  # only a probe of the edit has found it
        yield safe_line(evidence.why)
    before = evidence.holdout_before
    after = evidence.holdout_after
    if comparison.remarks_on_rows and evidence.verdict != "unchecked" and before is not None and after is not None:
        yield safe_line(f"Judged by {rounded_change(before, after)} on test rows of {comparison.base}")


def failed_check_of(version: FileVersion, versions: Sequence[FileVersion]) -> str:
    """Return the newly failed check for which a version was not to be kept; "" if it had another reason, or none."""
    comparison = version.comparison if version.keep is False else None
    if comparison is None or comparison.keep_reason != "failed_check" or (check := version.check) is None:
        return ""
    failed = [finding for finding in (*check.findings, *comparison.evidence.found) if finding.state == "failed"]
    of_base = next((base.check for base in versions if base.number == comparison.version), None)
    known = set() if of_base is None else {finding.check for finding in of_base.findings if finding.state == "failed"}
    first = next((finding for finding in failed if finding.check not in known), next(iter(failed), None))
    return "" if first is None else safe_line(f"The check {first.check} fails: {first.text}")


def is_fix(version: FileVersion) -> bool:
    """Return whether a version mends a mistake. Its score cannot be compared, and need not be."""
    if version.verdict not in (None, "unchecked"):
        return False
    if any(score.is_of_proposal and score.verdict is None for score in version.scores):
        return True
    return version.verdict is not None and (comparison := version.comparison) is not None and bool(comparison.removed)


def rows_of_scores(versions: Sequence[FileVersion]) -> dict[int, str]:
    """Return by version what identifies the test rows of its score, where that is known."""
    measured = [version.score for version in versions if version.score.test_rows]
    by_score = {(score.value, score.predictions): score.test_rows for score in measured}
    found = {}
    for version in versions:
        score = version.score
        rows = score.test_rows
        if not rows and version.origin in ("restore", "undo"):  # it has the score of an earlier one, without its rows
            rows = by_score.get((score.value, score.predictions), "")
        if rows:
            found[version.number] = rows
    return found


def scored_on_other_rows(versions: Sequence[FileVersion]) -> set[int]:
    """Return the numbers of the versions whose score is not of the test rows that were scored last."""
    latest = next((version.score.test_rows for version in reversed(versions) if version.score.test_rows), "")
    return {number for number, rows in rows_of_scores(versions).items() if rows != latest}


def _table(versions: Sequence[FileVersion], on_other_rows: set[int], width: int) -> list[str]:
    """Return the lines of the table of versions, with footnotes for scores that are not comparable."""
    comparable = _on_latest_metric(versions)
    marks = {version.number: OTHER_ROWS for version in comparable if version.number in on_other_rows}
    marks |= {version.number: OTHER_METRIC for version in versions if version not in comparable}
    rows: list[tuple[str, ...]] = [("", "when", "who", "score", "verdict")]
    rows += [_columns(version, marks.get(version.number, "")) for version in versions]
    if any(costs := _costs(versions)):
        rows = [(*row[:-1], cost, row[-1]) for row, cost in zip(rows, ["a pass", *costs], strict=True)]
    widths = [max(len(row[column]) for row in rows) for column in range(len(rows[0]))]
    room = max(MIN_TITLE_LENGTH, width - sum(widths) - len(_GAP) * len(widths))
    titles = ["change", *(shortened(safe_line(version.title), room) for version in versions)]
    padded = ([cell.ljust(size) for cell, size in zip(row, widths, strict=True)] for row in rows)
    lines = [_GAP.join([*cells, title]) for cells, title in zip(padded, titles, strict=True)]
    footnotes = [f"{OTHER_ROWS} of other test rows than the latest check"] if OTHER_ROWS in marks.values() else []
    others = dict.fromkeys(version.score.metric for version in versions if version.value is not None)
    if comparable and len(others) > 1:
        del others[comparable[-1].score.metric]
        footnotes.append(f"{OTHER_METRIC} another metric: {', '.join(others)}")
    if footnotes:
        lines.append(shortened(safe_line("; ".join(footnotes)), width))
    return lines


def _costs(versions: Sequence[FileVersion]) -> list[str]:
    """Return the dollars for a pass of each version, or else its time; nothing for a file that calls no model."""
    latest = next((check for version in reversed(versions) if (check := version.check) is not None), None)
    if latest is None or latest.score is None or latest.score.cost is None:  # each further check would be read in vain
        return []
    costs = []
    for version in versions:
        cost = version.cost
        if cost is None:
            costs.append("")
        else:
            price = "" if cost.dollars is None else short_cost(cost.dollars, is_estimate=cost.is_estimate)
            costs.append(price or span(cost.seconds, digits=2))
    return costs


def _columns(version: FileVersion, mark: str) -> tuple[str, str, str, str, str]:
    score = "" if version.value is None else rounded_as_printed(version.value) + mark
    who = shortened(safe_line(version.by), MAX_NAME_LENGTH)
    outcome = ", ".join(filter(None, (_verdict(version), outcome_of(version))))
    return f"v{version.number}", _when(version.at), who, score, outcome


def _verdict(version: FileVersion) -> str:
    if version.score.mistake:
        return "not true"
    if version.verdict is None or is_fix(version):
        return ""
    if version.base in (None, version.number - 1):
        return version.verdict
    return f"{version.verdict} vs v{version.base}"


def _when(at: float) -> str:
    then = time.localtime(at)
    now = time.localtime()
    if then[:3] == now[:3]:  # today
        return time.strftime("%H:%M", then)
    return time.strftime("%b %d" if then.tm_year == now.tm_year else "%Y-%m-%d", then)


def plot_lines(versions: Sequence[FileVersion], width: int = WIDTH) -> list[str]:
    """Return a plot of the test score over the latest versions that fit; none with fewer than two scores."""
    values = {version.number: version.value for version in _on_latest_metric(versions)}
    points = {number: value for number, value in values.items() if value is not None}
    if len(points) < 2:
        return []
    margin = max(len(rounded_as_printed(value)) for value in points.values())
    room = width - margin - len(_AXIS)
    last = max(points)
    points = {number: value for number, value in points.items() if number > last - room}
    first = min(points)
    step = max(1, min(MAX_STEP, room // (last - first + 1)))
    low = min(points.values())
    high = max(points.values())
    height = PLOT_HEIGHT if high > low else 1
    columns = (last - first) * step + 1
    grid = [[" "] * columns for _ in range(height)]
    on_other_rows = scored_on_other_rows(versions)
    for number, value in points.items():
        share = (high / 2 - value / 2) / (high / 2 - low / 2 or 1)  # halved, since a difference may overflow
        grid[round(share * (height - 1))][(number - first) * step] = OTHER_ROWS if number in on_other_rows else "●"
    labels = {height - 1: rounded_as_printed(low), 0: rounded_as_printed(high)}
    lines = [f"{labels.get(row, ''):>{margin}}{_AXIS}{''.join(cells)}".rstrip() for row, cells in enumerate(grid)]
    start = f"v{first} "
    return [*lines, " " * (margin + len(_AXIS)) + start + f"v{last}".rjust(columns - len(start))]
