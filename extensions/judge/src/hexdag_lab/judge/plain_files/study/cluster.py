"""Checks the workers of the owner's cluster before a study of a file uses them."""

from __future__ import annotations

import logging
import time
from math import ceil

from hexdag_lab.core.base.wording import first_few, size
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.evidence.finding import Finding, doubt, remark
from hexdag_lab.core.runs.worker import WORKER_MEMORY, Worker, has_memory, needed_memory
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.judge.plain_files.study.cluster_manager import has_manager
from hexdag_lab.lab import Lab
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.runtime.pools import pool_text

POLL_INTERVAL = 0.25
MAX_NAMES = 3
STAY_HERE = "leave out --pool (pool=) to use this machine"

_log = logging.getLogger("hexdag_lab")


def check_cluster(lab: Lab, plan: FilePlan) -> tuple[Finding, ...]:
    """Wait for a first worker. Return a finding if workers are too small, and one if they have other libraries."""
    connection = connection_of(lab)
    if connection.cluster is None:
        return ()
    address = pool_text(connection.cluster)
    needed = needed_memory(plan.first_run.memory)
    start = f"`hexdag-lab worker {address} --memory {ceil(needed / 1e9)}GB`"
    if not _has_worker(lab):
        if small := _too_small(lab.workers(), needed):  # that may be why they are paused
            _log.warning("%s", small)
        fix = f"start one with {start}, or press Ctrl-C and {STAY_HERE}"
        _log.warning("waiting for a worker to join %s; if none is on its way, %s", address, fix)
        # A client's or a manager's cluster may start its workers only when it has tasks.
        if isinstance(connection.cluster, str) and not has_manager(connection.cluster):
            while not _has_worker(lab):  # its job may be queued for hours
                time.sleep(POLL_INTERVAL)
    memory = _check_memory(lab.workers(), needed, start)
    versions = connection.other_versions(plan.first_run.packages)
    return (*memory, doubt("workers", versions)) if versions else memory


def with_worker_memory(dag: Dag, plan: FilePlan) -> Dag:
    """Return a file's graph with the memory that it needs, so that its baseline avoids smaller workers too."""
    node = NodeSpec(WORKER_MEMORY, worker_memory, params={"needed": needed_memory(plan.first_run.memory)})
    return dag.add_node(node).numbered(dag.version)


def worker_memory(needed: int) -> int:
    """The bytes that a worker needs for this table. Stores hold this function by name."""
    return needed


def describe_cluster(lab: Lab) -> str:
    """Say where the experiments will run; "" for this machine."""
    cluster = connection_of(lab).cluster
    if cluster is None:
        return ""
    names = first_few([worker.id for worker in lab.workers()], MAX_NAMES) or "none yet"
    return f"{names}, at {pool_text(cluster)}; they get your table and code"


def _has_worker(lab: Lab) -> bool:
    return any(worker.state.works for worker in lab.workers())


def _too_small(workers: list[Worker], needed: int) -> str:
    small = [f"{worker.id} has {size(worker.limit or 0)}" for worker in workers if not has_memory(worker, needed)]
    if not small:
        return ""
    return f"for this table a worker needs about {size(needed)} of memory, and worker {first_few(small, MAX_NAMES)}"


def _check_memory(workers: list[Worker], needed: int, start: str) -> tuple[Finding, ...]:
    """Return a remark if some workers have too little memory. If all have, log a warning instead."""
    small = _too_small(workers, needed)
    if not small:
        return ()
    if any(has_memory(worker, needed) for worker in workers):
        return (remark("workers", f"{small}, so the study uses only the larger workers"),)
    # The need is an estimate, so they get their chance. The warning cannot wait for the baseline, which may hang.
    fix = f"start one with {start}, or {STAY_HERE}"
    _log.warning("%s, so Dask may pause or kill it; if nothing finishes, %s", small, fix)
    return ()
