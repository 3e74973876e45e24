"""Watches which rows torch's `DataLoader` draws, so that a batch is known as one, and a shuffle can be undone."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sized
from dataclasses import dataclass, field
from functools import partial, wraps
from types import ModuleType
from typing import Any

import numpy as np

from hexdag_lab.judge.plain_files.rows.labels import RowNumbers
from hexdag_lab.support.import_hooks import on_import


@dataclass(eq=False)
class Sampling:
    """One iteration over a loader of `rows` rows. `drawn` has the numbers of those that it has given so far."""

    rows: int
    batch_size: int
    drawn: list[Any] = field(default_factory=list)

    def is_batch(self, rows: int) -> bool:
        """Return whether as many rows are one of several batches."""
        return rows < self.rows and rows in (self.batch_size, self.rows % self.batch_size)

    def original_order(self, rows: int) -> RowNumbers | None:
        """Return what sorts its rows as the data set has them; None unless it has drawn as many, each once."""
        drawn = np.array(self.drawn)
        if drawn.shape != (rows,) or drawn.dtype.kind != "i" or len(np.unique(drawn)) < rows:
            return None
        return drawn.argsort()


def watch_loaders(on_batch: Callable[[Sampling], None]) -> None:
    """From now on, report each batch that a loader draws."""
    on_import("torch.utils.data.sampler", partial(_patch_sampler, on_batch))


def _patch_sampler(on_batch: Callable[[Sampling], None], module: ModuleType) -> None:
    """Patch torch's `BatchSampler` so that it records the rows of each batch and calls `on_batch`."""
    draw_batches = module.BatchSampler.__iter__

    @wraps(draw_batches)
    def draw(sampler: Any) -> Iterator[list[Any]]:
        if not isinstance(sampler.sampler, Sized):  # the rows of an `IterableDataset` have no numbers
            yield from draw_batches(sampler)
            return
        sampling = Sampling(len(sampler.sampler), sampler.batch_size)
        for batch in draw_batches(sampler):
            sampling.drawn += batch
            on_batch(sampling)
            yield batch

    module.BatchSampler.__iter__ = draw
