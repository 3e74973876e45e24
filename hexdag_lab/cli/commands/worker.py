"""`hexdag-lab worker`: starts a worker on this machine for a scheduler, which may be on another one."""

from __future__ import annotations

import argparse
import asyncio
import logging
from typing import Any

from hexdag_lab.cli.parser import Commands


def add(commands: Commands) -> None:
    """Add it to the parser."""
    worker = commands.add("worker", _worker, "start a worker for a Dask scheduler")
    worker.add_argument("scheduler", help="its address, such as tcp://10.0.0.5:8786")
    worker.add_argument("--name", default=None, help="its name; default: the host's name and a number")
    worker.add_argument(
        "--can",
        action="append",
        default=[],
        metavar="NAME",
        help="a capability: gpu, or gpu=2 for two nodes at once; repeatable",
    )
    worker.add_argument("--region", default=None, metavar="NAME", help='its region: adds the label "region:NAME"')
    worker.add_argument("--threads", type=int, default=1, help="how many nodes at once; default: %(default)s")
    worker.add_argument("--memory", default="auto", help="its limit, such as 4GB; default: its share of the machine")
    worker.add_argument("--standby", action="store_true", help="wait, and replace a worker that fails")
    worker.add_argument("--host", default=None, help="its address for other workers")
    worker.add_argument(
        "--wait", type=float, default=10.0, metavar="SECONDS", help="how long to wait for the scheduler; default: 10"
    )
    for word in ("ca-file", "cert", "key"):
        worker.add_argument(
            f"--tls-{word}", default=None, metavar="FILE", help=f"the same as --tls-{word} of `dask worker`"
        )


def _worker(options: argparse.Namespace) -> None:
    from distributed.security import Security

    from hexdag_lab.worker.dask.connect import WorkerOptions, default_name, join

    if options.threads < 1:
        raise ValueError(f"--threads must be 1 or more, not {options.threads}")
    logging.getLogger("distributed").setLevel(logging.WARNING)
    files = {"tls_ca_file": options.tls_ca_file, "tls_worker_cert": options.tls_cert, "tls_worker_key": options.tls_key}
    tls: dict[str, Any] = {key: value for key, value in files.items() if value is not None}
    label = [f"region:{options.region}"] if options.region is not None else []
    worker = WorkerOptions(
        options.scheduler, options.name or default_name(), (*options.can, *label), options.threads, options.memory,
        options.standby, Security(**tls), options.host, options.wait,
    )  # fmt: skip
    asyncio.run(join(worker, lambda line: print(line, flush=True)))
    print(f"worker {worker.name} has stopped", flush=True)
