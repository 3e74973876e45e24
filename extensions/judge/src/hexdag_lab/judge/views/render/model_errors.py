"""Draws where a model is wrong. The pictures take their text colour from the page, so they fit light and dark."""

from __future__ import annotations

from html import escape

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.runs.model_errors import ConfusionMatrix, ModelErrors, ResidualBin, spell_amount

RIGHT = "#56B4E9"
WRONG = "#D55E00"
GREY = "#888888"
CHARACTER_WIDTH = 7
LINE_HEIGHT = 18
CELL_WIDTH = 56
CELL_HEIGHT = 28
MAX_CLASS_LENGTH = 16
MAX_UPRIGHT_LENGTH = 7  #: longer names of classes are slanted above their columns
MAX_GROUP_LENGTH = 44
PLOT_WIDTH = 260
PLOT_HEIGHT = 130
BAR_WIDTH = 200


def errors_html(errors: ModelErrors) -> str:
    """Return the sentence that says which rows were predicted, with the pictures below it."""
    pictures = "".join(errors_svgs(errors))
    style = "display:flex;flex-wrap:wrap;align-items:flex-start;gap:12px 32px"
    note = "" if errors.groups else " No group of rows stands out."
    return f'<p>{escape(errors.headline)}{note}</p><div style="{style}">{pictures}</div>'


def errors_svgs(errors: ModelErrors) -> list[str]:
    """Draw the confusion matrix or the residuals, and the groups with the largest errors if there are any."""
    pictures = []
    if errors.confusion is not None:
        pictures.append(_confusion_svg(errors.confusion))
    if errors.residuals:
        pictures.append(_residuals_svg(errors.residuals))
    if errors.groups:
        pictures.append(_groups_svg(errors))
    return pictures


def _confusion_svg(confusion: ConfusionMatrix) -> str:
    names = [shortened(name, MAX_CLASS_LENGTH) for name in confusion.classes]
    names += ["(others)"] * (len(confusion.counts) - len(names))
    longest = max(map(len, names))
    is_slanted = longest > MAX_UPRIGHT_LENGTH
    slant = longest * CHARACTER_WIDTH * 3 // 4 if is_slanted else 0
    left = max(longest, len("True")) * CHARACTER_WIDTH + 12
    top = 2 * LINE_HEIGHT + slant + 4
    parts = [_text(left, 12, "Predicted", is_faint=True), _text(left - 8, top - 6, "True", "end", is_faint=True)]
    for row, (name, counts) in enumerate(zip(names, confusion.counts, strict=True)):
        middle = left + (row + 0.5) * CELL_WIDTH
        if is_slanted:
            parts.append(f'<g transform="rotate(-45 {middle} {top - 6})">{_text(middle, top - 6, name)}</g>')
        else:
            parts.append(_text(middle, top - 6, name, "middle"))
        y = top + row * CELL_HEIGHT
        parts.append(_text(left - 8, y + 18, name, "end"))
        for column, count in enumerate(counts):
            x = left + column * CELL_WIDTH
            # By the share of the true class, so that the errors of a rare one show.
            opacity = 0.06 + 0.6 * count / max(1, sum(counts))
            colour = RIGHT if row == column else WRONG
            if not count or row == column == len(confusion.classes):  # the others may be right or wrong
                colour = GREY
            parts.append(_rectangle(x, y, CELL_WIDTH - 2, CELL_HEIGHT - 2, colour, opacity))
            parts.append(_text(x + CELL_WIDTH / 2 - 1, y + 18, f"{count:,}", "middle", is_faint=not count))
    width = left + len(names) * CELL_WIDTH + slant
    return _svg(width, top + len(names) * CELL_HEIGHT, f"Confusion matrix. {confusion.describe()}", parts)


def _residuals_svg(bins: tuple[ResidualBin, ...]) -> str:
    limit = max(abs(value) for part in bins for value in (part.low, part.mean, part.high)) or 1.0
    ticks = {value: spell_amount(value) for value in (limit, 0, -limit)}
    left = max(map(len, ticks.values())) * CHARACTER_WIDTH + 10
    top = LINE_HEIGHT + 10
    step = PLOT_WIDTH / len(bins)

    def y_of(residual: float) -> float:
        return top + PLOT_HEIGHT * (1 - residual / limit) / 2

    title = "Label minus prediction: mean, and 80 % of rows"
    parts = [_text(0, 12, title, is_faint=True), _rectangle(left, y_of(0), PLOT_WIDTH, 1, GREY)]
    parts += [_text(left - 6, y_of(value) + 4, text, "end") for value, text in ticks.items()]
    for index, part in enumerate(bins):
        x = left + (index + 0.2) * step
        parts.append(_rectangle(x, y_of(part.high), 0.6 * step, y_of(part.low) - y_of(part.high), RIGHT, 0.45))
        parts.append(_rectangle(x, y_of(part.mean) - 1.5, 0.6 * step, 3, WRONG))
    bottom = top + PLOT_HEIGHT + LINE_HEIGHT
    parts.append(_text(left, bottom, spell_amount(bins[0].prediction)))
    parts.append(_text(left + PLOT_WIDTH / 2, bottom, "Prediction", "middle", is_faint=True))
    parts.append(_text(left + PLOT_WIDTH, bottom, spell_amount(bins[-1].prediction), "end"))
    return _svg(left + PLOT_WIDTH + 24, bottom + 6, title, parts)


def _groups_svg(errors: ModelErrors) -> str:
    largest = max(group.error for group in errors.groups)
    title = "Rows with the largest errors"
    parts = [_text(0, 12, title, is_faint=True)]
    y = LINE_HEIGHT
    for group in errors.groups:
        name = f"{shortened(group.column, MAX_GROUP_LENGTH // 2)} {group.condition}"
        parts.append(_text(0, y + 14, f"{shortened(name, MAX_GROUP_LENGTH)} ({group.rows:,} rows)"))
        y += LINE_HEIGHT + 2
        for error, colour, suffix in ((group.error, WRONG, ""), (group.other_error, GREY, " elsewhere")):
            width = BAR_WIDTH * error / largest
            parts.append(_rectangle(0, y, width, 10, colour, 0.8))
            parts.append(_text(width + 6, y + 9, errors.spell_error(error) + suffix, is_faint=bool(suffix)))
            y += 14
        y += 2
    return _svg(2 * BAR_WIDTH, y, title, parts)


def _text(x: float, y: float, text: str, anchor: str = "start", *, is_faint: bool = False) -> str:
    opacity = ' opacity="0.7"' if is_faint else ""
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}"{opacity}>{_as_text(text)}</text>'


def _rectangle(x: float, y: float, width: float, height: float, colour: str, opacity: float = 1) -> str:
    size = f'width="{width:.1f}" height="{height:.1f}"'
    return f'<rect x="{x:.1f}" y="{y:.1f}" {size} fill="{colour}" opacity="{opacity:.2f}" />'


def _svg(width: int, height: int, title: str, parts: list[str]) -> str:
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
        'role="img" font-family="sans-serif" font-size="12" fill="currentColor" style="max-width:100%;height:auto">'
        f"<title>{_as_text(title)}</title>{''.join(parts)}</svg>"
    )


def _as_text(text: str) -> str:
    """Escape `text` for SVG. Each dollar sign gets its own element, or Jupyter would typeset what is between two."""
    return escape(safe_line(text)).replace("$", "<tspan>$</tspan>")
