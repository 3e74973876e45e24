"""Live objects: those that stand for something that runs, such as a run, a Dask client or the kernel.

Each reaches most of its process, and changes all the time. So a digest does not look into one, and none is pickled.
"""

from __future__ import annotations

from functools import lru_cache

from hexdag_lab.core.dag.code.own_code import THIS, package_of

#: Class names by package. Proposals, experiments, widgets and the like hold one of these.
_LIVE = {
    THIS: {"Connection", "Feed", "Lab", "Run", "Study"},
    "asyncio": {"AbstractEventLoop"},
    "distributed": {"Client", "Cluster", "Server"},
    "IPython": {"DisplayHook", "EventManager", "HistoryManager", "InteractiveShell"},
    "ipykernel": {"IOPubThread", "Kernel", "OutStream"},  # each thread, log handler and progress bar holds a stream
}


def is_live(value: object) -> bool:
    """Return whether a value is a live object."""
    cls: type = type(value)
    return _is_live_class(cls)


@lru_cache(maxsize=1000)
def _is_live_class(cls: type) -> bool:
    return any(base.__name__ in _LIVE.get(package_of(str(base.__module__)), ()) for base in cls.__mro__)
