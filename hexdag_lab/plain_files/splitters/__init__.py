"""The ways in which she holds rows out. A new one is a `Splitter` in a file of its own, named in `SPLITTERS`."""

from __future__ import annotations

from .by_call import CallSplitter
from .by_subscript import SubscriptSplitter
from .given import GivenSplitter
from .her_folds import FoldsSplitter, PairSplitter
from .splitter import Splitter

__all__ = ["SPLITTERS", "Splitter"]

#: The first that finds a score's labels has split them. Nearly all end in a subscript, so that comes last.
SPLITTERS: tuple[type[Splitter], ...] = (FoldsSplitter, CallSplitter, PairSplitter, GivenSplitter, SubscriptSplitter)
