"""Commands that run a lab as a service: `up`, `standby` and `down`. Notebooks and dashboards use it over the store."""

from __future__ import annotations

import argparse
import asyncio
import logging
import os
import signal
import sys
import time
from functools import partial

from hexdag_lab.cli.parser import Commands, must_exist
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.lab.connection.connect import LeaderOptions
from hexdag_lab.lab.connection.paths import login
from hexdag_lab.lab.connection.registry import Announcement
from hexdag_lab.lab.connection.service import Service, end, leader_of
from hexdag_lab.lab.notifiers import Notifiers
from hexdag_lab.lab.study.stand_in import StandIn
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.leader.leader_lease import SERVICE_SECONDS
from hexdag_lab.runtime.pools import checked_regions, pool_from_text
from hexdag_lab.runtime.stores import where
from hexdag_lab.runtime.thread import result, submitted

MIN_TTL = 1.0  #: seconds of a lease
TIME_FORMAT = "%Y-%m-%d %H:%M:%S%z"  #: at the start of each line of the log


def add(commands: Commands) -> None:
    """Add them to the parser."""
    up = commands.add(
        "up",
        partial(_served, how="up"),
        "run the lab as a service, which notebooks and dashboards reach through the store",
    )
    up.add_argument("--idle", type=float, default=None, metavar="SECONDS", help="stop after being idle for this long")
    standby = commands.add(
        "standby",
        partial(_served, how="standby"),
        "wait, and replace the leader if it is killed, hangs or becomes unreachable",
    )
    for command in (up, standby):
        command.add_argument(
            "--pool", default="dask",
            help='"dask" (own workers), "inline", a scheduler address, or one for each region: eu=ADDRESS,us=ADDRESS',
        )  # fmt: skip
        command.add_argument(
            "--region", default="", metavar="NAME", help="the region of this process, one of those in --pool"
        )
        command.add_argument(
            "--workers", type=int, default=None, help="how many workers it starts; default: one for each core"
        )
        command.add_argument(
            "--threads", type=int, default=1, help="how many nodes a worker runs at once; default: %(default)s"
        )
        command.add_argument(
            "--can", action="append", default=[], metavar="NAME",
            help="what each of its own workers has: gpu, or gpu=2 for two nodes at once; repeatable",
        )  # fmt: skip
        command.add_argument(
            "--standby-workers",
            type=int,
            default=0,
            metavar="N",
            help="additional workers that replace failed ones",
        )
        command.add_argument(
            "--blobs",
            default=None,
            metavar="URL",
            help="move the lab's blobs here; default: the location recorded in the store",
        )
        command.add_argument(
            "--no-grouping", dest="grouping", action="store_false", help="run each short node in a Dask task of its own"
        )
        command.add_argument("--owner", default=None, help="the owner of the lab; default: your login name")
        command.add_argument(
            "--ttl", type=float, default=SERVICE_SECONDS, metavar="SECONDS",
            help="a standby takes over if the leader is silent for this long; default: %(default)s",
        )  # fmt: skip
        command.add_argument(
            "--notify", action="append", default=[], metavar="[PERSON=]ADDRESS",
            help="where to send a message when a run needs a person, fails or ends: mailto://…, slack://…; repeatable. "
            "Set more in the variable HEXDAG_NOTIFY, separated by spaces",
        )  # fmt: skip
        command.add_argument(
            "--link", default="", metavar="URL", help="the address of the dashboard, for the links in these messages"
        )

    commands.add(
        "down", _down, "stop the service that leads the lab, if it is on this host; runs continue with the next leader"
    )


def _down(options: argparse.Namespace) -> None:
    must_exist(options.store)
    holder = asyncio.run(leader_of(options.store))
    if holder is None:
        raise HexdagError(f"no service to stop: no process leads the lab in {where(options.store)}")
    if not holder.endswith(store_schema.SERVICE):
        raise HexdagError(f"the leader of the lab is not a service but another program ({holder}); stop that program")
    asyncio.run(end(options.store, holder))
    print(f"the service has ended ({holder})")


def _served(options: argparse.Namespace, how: str) -> None:
    if not options.ttl >= MIN_TTL:
        raise ValueError(f"--ttl must be {MIN_TTL:g} s or more, not {options.ttl:g}")
    options.pool = pool_from_text(options.pool)
    if isinstance(options.pool, dict):
        checked_regions(options.pool, options.region)
    elif options.region:
        raise ValueError(f"--region {options.region} needs a pool with regions: --pool {options.region}=ADDRESS,…")
    if options.store.startswith("memory:"):
        raise ValueError("other processes cannot use a store in memory; use --store sqlite:///PATH")
    logging.basicConfig(format="%(asctime)s %(message)s", datefmt=TIME_FORMAT, level=logging.WARNING, stream=sys.stderr)
    asyncio.run(_run(options, how))


async def _run(options: argparse.Namespace, how: str) -> None:
    pool = (options.workers, options.threads, options.standby_workers)
    service = {
        "label": store_schema.SERVICE,
        "ttl": options.ttl,
        "region": options.region,
        "grouping": options.grouping,
        "capabilities": tuple(options.can),
    }
    entrance = LeaderOptions.of(options.pool, options.store, options.blobs, *pool, may_lead=True, **service)
    say = partial(_print_with_time, f"hexdag-lab {how}: {where(options.store)}:")
    owner = options.owner or login()
    announced = Announcement(options.store, owner)
    leading = Service(entrance, owner, say, announced, getattr(options, "idle", None))
    loop = asyncio.get_running_loop()
    notifiers = Notifiers(leading.states, lambda work: result(submitted(work(entrance.store), loop)))
    for text in [*options.notify, *os.environ.get("HEXDAG_NOTIFY", "").split()]:
        person, address = _recipient(text)
        notifiers.to(address, person, None, options.link)
    for number in (signal.SIGTERM, signal.SIGINT):  # a clean stop releases the lease
        loop.add_signal_handler(number, leading.stop)
    stand_in = StandIn(options.store, owner, leading.states)
    try:
        await (leading.up() if how == "up" else leading.standby())
    finally:
        notifiers.end()
        await asyncio.to_thread(stand_in.end)
    say("has ended")


def _print_with_time(prefix: str, text: str) -> None:
    print(time.strftime(TIME_FORMAT), prefix, text, flush=True)


def _recipient(text: str) -> tuple[str | None, str]:
    """The person, if there is one, and the address: "marie=mailto://…". Addresses can have a "=" as well."""
    person, equals, address = text.partition("=")
    return (person, address) if equals and "://" not in person else (None, text)
