"""The placeholder that a result is reported with while its preview is still being made."""

from __future__ import annotations

import json
import time

from ...core.runs.value import Kept
from .preview import Preview

PATIENCE = 30.0  #: seconds after which readers stop waiting for a preview, because its worker may be gone
TEXT = "no preview yet: it was not ready with the result"
_START = f'{{"kind":"none","text":"{TEXT}"'.encode()


def placeholder() -> Preview:
    """Return a new placeholder. Its time also tells it from all others."""
    return Preview("none", TEXT, {"since": time.time()})


def awaited_for(preview: Kept | None) -> float:
    """Return how many more seconds a reader should wait for a stored preview to be replaced; 0 if it is final."""
    if preview is None or preview.inline is None or not preview.inline.startswith(_START):
        return 0.0
    age = time.time() - float(json.loads(preview.inline)["data"]["since"])
    return max(0.0, PATIENCE - abs(age))  # the worker's clock may be ahead
