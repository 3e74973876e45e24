"""A history as plain text: a row for each version, and a small plot of the test score."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence

from ...core.base.safe_text import safe_line
from ...core.base.wording import counted, shortened
from ...core.evidence.digits import rounded_as_printed
from .version import FileVersion

WIDTH = 80
PLOT_HEIGHT = 5  #: lines
MAX_STEP = 6  #: columns between two versions in the plot
MAX_NAME_LENGTH = 14
MIN_TITLE_LENGTH = 12
_GAP = "  "
_AXIS = " │ "


def history_lines(name: str, versions: Sequence[FileVersion], *, width: int = WIDTH, most: int = 0) -> list[str]:
    """Return the lines for a file's versions, the oldest first. With `most`, only the last so many get a row."""
    name = safe_line(name)
    if not versions:
        return [f"{name} has no versions yet. A check records the first."]
    shown = versions[-most:] if most else versions
    rows = _table(shown, width)
    if earlier := len(versions) - len(shown):
        rows.insert(1, f"… {earlier} earlier")
    plot = plot_lines(versions, width)
    return [*_headlines(name, versions, width), "", *rows, *([""] if plot else []), *plot]


def answer_lines(answers: Mapping[str, bool]) -> list[str]:
    """Return the lines that say which columns she knows when she predicts."""
    lines = []
    for is_known, heading in ((True, "Known when you predict"), (False, "Not known, so hidden from agents")):
        if columns := [column for column, answer in answers.items() if answer == is_known]:
            lines.append(safe_line(f"{heading}: {', '.join(columns)}"))
    return ["", *lines] if lines else []


def _headlines(name: str, versions: Sequence[FileVersion], width: int) -> list[str]:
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
    """Scores of two metrics cannot share an axis."""
    scored = [version for version in versions if version.value is not None]
    return [version for version in scored if version.score.metric == scored[-1].score.metric]


def _table(versions: Sequence[FileVersion], width: int) -> list[str]:
    comparable = _on_latest_metric(versions)
    rows = [("", "when", "who", "score", "verdict")]
    rows += [_columns(version, is_comparable=version in comparable) for version in versions]
    widths = [max(len(row[column]) for row in rows) for column in range(len(rows[0]))]
    room = max(MIN_TITLE_LENGTH, width - sum(widths) - len(_GAP) * len(widths))
    titles = ["change", *(shortened(safe_line(version.title), room) for version in versions)]
    padded = ([cell.ljust(size) for cell, size in zip(row, widths, strict=True)] for row in rows)
    lines = [_GAP.join([*cells, title]) for cells, title in zip(padded, titles, strict=True)]
    others = dict.fromkeys(version.score.metric for version in versions if version.value is not None)
    if comparable and len(others) > 1:
        del others[comparable[-1].score.metric]
        lines.append(shortened(safe_line(f"* another metric: {', '.join(others)}"), width))
    return lines


def _columns(version: FileVersion, *, is_comparable: bool) -> tuple[str, str, str, str, str]:
    score = "" if version.value is None else rounded_as_printed(version.value) + "*" * (not is_comparable)
    verdict = "not true" if version.score.mistake else version.verdict or ""
    who = shortened(safe_line(version.by), MAX_NAME_LENGTH)
    return f"v{version.number}", _when(version.at), who, score, verdict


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
    for number, value in points.items():
        share = (high / 2 - value / 2) / (high / 2 - low / 2 or 1)  # halved, since a difference may overflow
        grid[round(share * (height - 1))][(number - first) * step] = "●"
    labels = {height - 1: rounded_as_printed(low), 0: rounded_as_printed(high)}
    lines = [f"{labels.get(row, ''):>{margin}}{_AXIS}{''.join(cells)}".rstrip() for row, cells in enumerate(grid)]
    start = f"v{first} "
    return [*lines, " " * (margin + len(_AXIS)) + start + f"v{last}".rjust(columns - len(start))]
