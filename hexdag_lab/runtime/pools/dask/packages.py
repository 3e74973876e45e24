"""Compares the packages of a cluster's scheduler and workers with those of this process."""

from __future__ import annotations

import pkgutil
from collections.abc import Mapping, Sequence
from importlib.metadata import packages_distributions
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from distributed import Client

REQUIRED = ("hexdag-lab", "dask", "distributed", "cloudpickle", "msgpack", "pydantic")
LIBRARIES = ("numpy", "pandas", "scikit-learn")  #: their objects are pickled; compared if both sides have them
FIX = "install the same versions on both sides"


async def scheduler_problem(client: Client) -> str:
    """Why the scheduler cannot read the lab's tasks; empty if it can."""
    scheduler: Any = client.scheduler
    try:  # a function of Python itself, which any scheduler can load
        await client.run_on_scheduler(pkgutil.resolve_name, "hexdag_lab.worker.dask.tasks:RECORD")
    except ImportError as error:
        return f"the scheduler at {scheduler.address} cannot import hexdag_lab ({error})"
    return ""


def distributions_of(modules: Sequence[str]) -> list[str]:
    """The names under which some modules were installed here. This reads many files."""
    installed = packages_distributions()
    names = {name for module in modules for name in installed.get(module.partition(".")[0], ())}
    return sorted({name.lower().replace("_", "-") for name in names})


async def worker_differences(client: Client, address: str, needed: Sequence[str] = ()) -> str:
    """How a worker's versions differ from ours; empty if they do not. Raises `OSError` if it is gone."""
    from distributed.versions import get_versions

    packages = [*REQUIRED, *LIBRARIES, *needed]
    message = {"op": "versions", "packages": packages}
    scheduler: Any = client.scheduler
    answers = await scheduler.broadcast(msg=message, workers=[address], on_error="ignore")
    if address not in answers:
        raise ConnectionError(f"the scheduler cannot reach {address}")
    return differences(answers[address]["packages"], get_versions(packages)["packages"], needed)


def differences(theirs: Mapping[str, Any], ours: Mapping[str, Any], needed: Sequence[str] = ()) -> str:
    """The versions that differ, with both sides. Of Python, only the minor version counts."""
    pairs: dict[str, tuple[str | None, ...]] = {
        "Python": tuple(".".join(str(side["python"]).split(".")[:2]) for side in (theirs, ours))
    }
    pairs |= {name: (theirs.get(name), ours.get(name)) for name in (*REQUIRED, *needed)}
    pairs |= {name: (theirs[name], ours[name]) for name in LIBRARIES if theirs.get(name) and ours.get(name)}
    return "; ".join(
        f"{name} {there or 'is missing'}, here {here}"
        for name, (there, here) in pairs.items()
        if here and there != here
    )
