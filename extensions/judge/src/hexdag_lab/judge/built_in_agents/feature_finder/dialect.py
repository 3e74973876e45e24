"""`Dialect`: how the user's code spells things at one site, so that a new line looks like the others."""

from __future__ import annotations

from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from .recipe import FRAME, Feature, quote


class Dialect(NamedTuple):
    """What a line can use at a site.

    Attributes:
        mark: The user's quotation mark.
        pandas: The user's name for that module; "" if there is none. The same for `numpy`.
        counted: The frame in which values may be counted; "" if new rows would get other counts.
        variables: The names that are taken.
        fitted: The frame on which an encoder may be fitted; "" in a function, which would fit it again for new rows.
    """

    mark: str = '"'
    pandas: str = "pd"
    numpy: str = ""
    counted: str = ""
    variables: frozenset[str] = frozenset()
    fitted: str = ""

    def column(self, name: str) -> str:
        """Return the code for a column."""
        return f"{FRAME}[{quote(name, self.mark)}]"

    def evaluate(self, feature: Feature, frame: pd.DataFrame) -> Any:
        """Return a feature's values, by the very code that would be written."""
        code = (feature.expression or self.column(feature.name)).replace(FRAME, "_frame")
        names = {self.pandas: pd, self.numpy: np, self.counted: frame, "_frame": frame}
        exec(feature.setup, names)
        return eval(code, names)
