"""Pools run attempts. `pool_of` creates one from the `pool=` argument of a lab.

`ports.Pool` is the interface. Begin with `inline`, the simplest pool.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Collection, Mapping
from functools import partial
from numbers import Real
from os import PathLike
from typing import TYPE_CHECKING, Any

from hexdag_lab.core.base.urls import has_password, without_password

if TYPE_CHECKING:  # slow to import, and `local.head_start` must not wait for it
    from hexdag_lab.ports import Pool

_REGION = re.compile(r"[\w.-]+")


def pool_of(
    pool: Any, *, workers: int | None = None, threads: int = 1, standby: int = 0, blobs: str | None = None,
    region: str = "", grouping: bool = True, capabilities: Collection[str] = (),
) -> Pool:  # fmt: skip
    """The pool for "dask" (a cluster of the lab's own), "inline", a scheduler address, a Dask client, or a mapping of
    regions to these. `region`: the region of this process; `grouping`: whether short nodes may share a Dask task;
    `capabilities`: what nodes may require of the lab's own workers. Raises `ValueError`."""
    if capabilities and pool not in ("dask", "inline"):
        raise ValueError(
            "capabilities= is for the lab's own workers; other workers declare theirs when they start: "
            "hexdag-lab worker ADDRESS --can gpu"
        )
    if isinstance(pool, Mapping):
        from .regions.federation import Federation

        made = partial(pool_of, workers=workers, threads=threads, standby=standby, blobs=blobs, grouping=grouping)
        return Federation({name: made(one) for name, one in pool.items()}, region)
    if isinstance(pool, str | PathLike):
        if pool == "inline":
            from .inline import InlinePool

            return InlinePool(workers or 4, capabilities)
        from .local.cluster import OwnCluster

        own = OwnCluster(workers, threads, capabilities, standby) if pool == "dask" else None
        if own is not None and "distributed" not in sys.modules:
            own.prepare()  # the cluster comes up while this process imports Dask
        from .dask.pool import DaskPool

        if own is not None:
            return DaskPool(own, blobs, grouping)
        if isinstance(pool, str) and has_password(pool):
            raise ValueError(f"{without_password(pool)} is not a pool; for a store, write hx.Lab(store=…) or --store")
        if isinstance(pool, str) and "://" in pool:
            return DaskPool(pool, blobs, grouping)
        raise ValueError(
            f'pool must be "dask", "inline", a scheduler address ("tcp://…") or a Dask Client, not {pool!r}'
        )
    if hasattr(pool, "submit") and hasattr(pool, "withdraw"):
        return pool  # type: ignore[no-any-return]  # checked by its methods
    from .dask.pool import DaskPool

    return DaskPool(pool, blobs, grouping)


def checked_count(name: str, count: Any) -> int:
    """Return a number of workers or threads as an `int`. Raises `TypeError` or `ValueError` for anything else."""
    text = f"{name}= must be a whole number such as 2, not {count!r}; leave it out for the default"
    if not isinstance(count, Real):
        raise TypeError(text)
    if count < 0 or not float(count).is_integer():
        raise ValueError(text)
    return int(float(count))


def checked_regions(regions: Any, region: str, pool: Any = "dask") -> None:
    """Raises `ValueError` if `regions` or `region` is not valid, or if a pool is given as well."""
    if not isinstance(regions, Mapping) or not regions:
        raise ValueError('regions= must map at least one region to its pool: {"eu": "tcp://…", "us": "tcp://…"}')
    for name in regions:
        if not isinstance(name, str) or not _REGION.fullmatch(name):
            raise ValueError(f"{name!r} is not a valid region name; use letters, digits, dots and hyphens")
    if region and region not in regions:
        raise ValueError(f"region={region!r} is not one of the regions: {', '.join(sorted(regions))}")
    if pool != "dask":
        raise ValueError("pool= and regions= cannot be combined; each region has its own pool")


def pool_text(pool: Any) -> str:
    """A pool as text for another process: "dask", "inline", an address, or "eu=ADDRESS,us=ADDRESS". Raises `TypeError`
    if the pool exists only in this process."""
    if isinstance(pool, Mapping):
        return ",".join(f"{name}={pool_text(one)}" for name, one in sorted(pool.items()))
    address = getattr(getattr(pool, "scheduler", None), "address", pool)
    if not isinstance(address, str):
        raise TypeError(f'another process can use "dask", "inline", a scheduler address or a Client, not {pool!r}')
    return address


def pool_from_text(text: str) -> str | dict[str, str]:
    """The inverse of `pool_text`. Raises `ValueError` for an incomplete or repeated region."""
    if "=" not in text.partition("://")[0]:
        return text
    regions = dict[str, str]()
    for part in text.split(","):
        name, equals, pool = part.partition("=")
        if not equals or not pool or name in regions:
            raise ValueError(f"{part!r} is not valid; write each region once: eu=tcp://HOST:8786,us=tcp://HOST:8786")
        regions[name] = pool
    return regions
