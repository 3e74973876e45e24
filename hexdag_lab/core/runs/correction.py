"""`Correction`: the values with which an approver has let a call run, in place of the proposed ones."""

from __future__ import annotations

import json
from typing import Any

from hexdag_lab.core.base.codec import record


@record
class Correction:
    """What an approver has changed.

    Attributes:
        arguments: The changed ones, as a JSON object.
        tells_model: Whether a model has asked for the call, and learns of the change from its result.
    """

    arguments: str
    by: str
    reason: str = ""
    tells_model: bool = False

    @property
    def values(self) -> dict[str, Any]:
        return dict(json.loads(self.arguments))

    def applied_to(self, proposed: str) -> str:
        """Return all arguments as they run. Both are JSON objects, or empty if there is no text of them."""
        return proposed and json.dumps(json.loads(proposed) | self.values, ensure_ascii=False)
