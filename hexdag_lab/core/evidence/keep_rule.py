"""Whether to keep an edit. The folds choose, and the test rows prove.

To take back whatever is not proven loses the small gains that add up. To keep an idle edit costs only its lines. So
the bar for keeping is low, and it is on the folds, which leaves the test score honest.

The first reason that applies decides. The JSON of a check has it as `comparison.keep_reason`.

- "failed_check": take it back, because a check fails that the base passes.
- Without a base, or if the edit is "unchecked", there is no reason, and `keep` is None.
- "only_seed": take it back, because only a seed has changed.
- "same": keep it, because it predicts the same, as after an edit of a plot.
- "better" or "worse": follow that verdict.
- "few_rows": take it back, because fewer than six test rows get another prediction.
- "no_gain": take it back, because the folds gain no more than half a standard error. In a file without folds, as when
  its own score is a cross-validation, the scored rows must gain a whole one.
- "unprobed": take it back, because the file could not be run with false labels, so the gain may be a leak.
- "gain": keep it.
"""

from __future__ import annotations

from typing import Literal

KeepReason = Literal["better", "gain", "same", "failed_check", "only_seed", "worse", "few_rows", "no_gain", "unprobed"]
REASONS_TO_KEEP: tuple[KeepReason, ...] = ("better", "gain", "same")
