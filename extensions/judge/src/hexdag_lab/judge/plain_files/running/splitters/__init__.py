"""The ways in which the user's code holds rows out. A new one is a `Splitter` in its own file, named in `SPLITTERS`.

Begin with `splitter.py`. Three terms recur. Suppose that a file trains on rows 0 to 5, and tests on rows 6 and 7:

- The *CV strategy* says whether the rows are independent, in groups, or in the order of time. It stands for the choice
  between `KFold`, `GroupKFold` and `TimeSeriesSplit`. In the order of time, a fold trains on 0 to 3 and scores 4 and 5.
- A *deal* makes the file's own split give the rows of a fold. Where the file has `df[:6]` and `df[6:]`, the deal of
  that fold gives the code rows 0 to 3, and rows 4 and 5.
- The *label sources* hide labels: row `i` shows the label of row `label_sources[i]`. With `[0, 1, 2, 3, 4, 5, 2, 0]`,
  the training rows show their own labels, and the test rows those of rows 2 and 0.
"""

from __future__ import annotations

from .backtest import BacktestSplitter
from .by_call import CallSplitter
from .by_splitter import FoldsSplitter, PairSplitter
from .by_subscript import SubscriptSplitter
from .given import GivenSplitter
from .splitter import Splitter

__all__ = ["SPLITTERS", "Splitter"]

#: The first that finds a score's labels has split them. Nearly all end in a subscript, so that comes last.
SPLITTERS: tuple[type[Splitter], ...] = (
    FoldsSplitter,
    BacktestSplitter,
    CallSplitter,
    PairSplitter,
    GivenSplitter,
    SubscriptSplitter,
)
