"""What a pass over the rows costs, in words, and what a cheaper or a dearer version trades for that."""

from __future__ import annotations

from typing import Literal

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, dollars, listed, shortened, span
from hexdag_lab.core.runs.model_calls import advise_price

from .digits import rounded_interval
from .figures import EvidenceFigures
from .row_changes import CostOfPass, RowChanges

PriceChange = Literal["cheaper", "dearer"]

NOTABLE_RATIO = 1.25  #: of two prices or times; a few more words in a prompt stay below it
MAX_MODELS = 3  #: that a sentence names
MAX_MODEL_LENGTH = 60


def cost_line(after: CostOfPass | None, before: CostOfPass | None = None) -> str:
    """Return "One pass: $0.12 → $0.03, 90 s → 41 s, 300 calls"; "" if that is not known."""
    if after is None:
        return ""
    passes = [after] if before is None else [before, after]
    prices = [_spell_pass(cost) for cost in passes]
    times = [span(cost.duration, digits=2) for cost in passes]
    calls = [counted(cost.calls, "call") for cost in passes]
    return "One pass: " + ", ".join(" → ".join(dict.fromkeys(pair)) for pair in (prices, times, calls))


def price_advice(after: CostOfPass | None, before: CostOfPass | None = None, *, usage: str = "{}") -> str:
    """Return the line that sets an unknown price; "" if all are known. `usage` is the call that gets the lab."""
    passes = [cost for cost in (after, before) if cost is not None]
    priced = {model for cost in passes if cost.dollars is not None for model in cost.models}
    models = [model for cost in passes if cost.dollars is None for model in cost.models if model not in priced]
    if not models:
        return ""
    model = shortened(safe_line(models[0]), MAX_MODEL_LENGTH).removesuffix("…")  # a prefix of its name is enough
    return f"To set a price, in dollars for a million tokens in and out: {usage.format(advise_price(model))}"


def spell_models(cost: CostOfPass) -> str:
    """Return "`small` and `judge`"; "" if no name is known."""
    names = [shortened(safe_line(model), MAX_MODEL_LENGTH).replace("`", "'") for model in cost.models if model]
    return listed([f"`{name}`" for name in names], most=MAX_MODELS)


def price_change(changes: RowChanges | None) -> PriceChange | None:
    """Return whether a pass costs notably less or more than before; None if not, or if a price is unknown."""
    if changes is None or changes.before is None or changes.after is None:
        return None
    before, after = changes.before.dollars, changes.after.dollars
    if before is None or after is None or not _differ_notably(before, after):
        return None
    return "cheaper" if after < before else "dearer"


def trade_off(evidence: EvidenceFigures) -> str:
    """Return what a change saves or costs, and how far its score may move; "" unless price or model have changed."""
    changes = evidence.row_changes
    if changes is None or changes.before is None or changes.after is None:
        return ""
    if evidence.verdict == "unchecked" or evidence.interval is None:
        return ""
    before, after = changes.before, changes.after
    has_other_model = set(before.models) != set(after.models)
    price = _spell_price(before, after)
    if not price and not has_other_model:
        return ""
    subject = f"With {spell_models(after)} it" if has_other_model and any(after.models) else "It"
    effect = _spell_effect(evidence, evidence.interval, is_dearer=price_change(changes) == "dearer")
    if expense := price or _spell_time(before, after):
        return f"{subject} {expense}, and {effect}."
    return f"{subject} {effect}."


def _spell_pass(cost: CostOfPass) -> str:
    if cost.dollars is None:
        return "price unknown"
    bound = "at most " if cost.is_estimate else ""
    return f"{bound}{_spell_dollars(cost.dollars)}"


def _spell_dollars(amount: float) -> str:
    """Whole cents would make $0.0137 look like $0.01."""
    return f"${amount:.3f}".removesuffix("0") if 0.01 <= amount < 0.1 else dollars(amount)


def _differ_notably(one: float, other: float) -> bool:
    return one != other and max(one, other) >= NOTABLE_RATIO * min(one, other)


def _spell_price(before: CostOfPass, after: CostOfPass) -> str:
    """Says how much more or less a pass costs after the change; empty if that is unknown or negligible."""
    old, new = before.dollars, after.dollars
    if old is None or new is None or not _differ_notably(old, new):
        return ""
    if before.is_estimate or after.is_estimate:  # the difference of two bounds is no bound
        return f"costs {_spell_pass(after)} a pass, against {_spell_pass(before)}"
    if new < old:
        return f"saves {_spell_dollars(old - new)} a pass ({_share(old, new)})"
    more = f"costs {_spell_dollars(new - old)} more a pass"
    return f"{more} ({round(new / old, 1):,g} times as much)" if old else more


def _spell_time(before: CostOfPass, after: CostOfPass) -> str:
    old, new = before.duration, after.duration
    if abs(new - old) < 1 or not _differ_notably(old, new):
        return ""
    if new < old:
        return f"saves {span(old - new, digits=2)} a pass ({_share(old, new)})"
    return f"takes {span(new - old, digits=2)} more a pass"


def _share(old: float, new: float) -> str:
    saved = round(100 * (1 - new / old))
    return f"{min(saved, 99) if new else saved} %"


def _spell_effect(evidence: EvidenceFigures, interval: tuple[float, float], *, is_dearer: bool) -> str:
    """Who saves wants to know the worst case. Who pays more wants to know the best one too."""
    worst, best = interval
    if (evidence.holdout_best or evidence.best) == "min":
        worst, best = -best, -worst
    ends = zip((worst, best), rounded_interval(worst, best), strict=True)
    # One digit would make 15 points 20.
    worst_text, best_text = (f"{abs(end):.0f}" if 10 <= abs(end) < 100 else text.lstrip("+-") for end, text in ends)
    if worst == best == 0:
        return "scores the same on these rows"
    if evidence.verdict == "better":
        return f"scores at least {worst_text} better"
    if evidence.verdict == "worse":
        return f"scores {best_text} to {worst_text} worse"
    if is_dearer and best > 0:
        return f"may score up to {best_text} better, or no better at all"
    if worst < 0:
        return f"may score up to {worst_text} worse"
    return "scores no worse on these rows"
