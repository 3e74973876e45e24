"""`hexdag-lab mcp`: connects an external agent, such as a coding assistant."""

from __future__ import annotations

import argparse
import contextlib
import os
import sys
import threading
from pathlib import Path

from hexdag_lab.agents.assistants import hosts
from hexdag_lab.cli.loading import load
from hexdag_lab.cli.parser import Commands, watched
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.lab.agents.invitation import Guest, command_of, invite, with_password, withdraw
from hexdag_lab.lab.connection.paths import address_of
from hexdag_lab.lab.lab import Lab, connection_of

TOKEN = "HEXDAG_TOKEN"  #: the environment variable with the token for `--url`, which must not appear in a command line


def add(commands: Commands) -> None:
    """Add it to the parser."""
    text = "connect an external agent over the Model Context Protocol, on standard input and output"
    mcp = commands.add("mcp", _mcp, text)
    mcp.add_argument("--agent", action="append", help="the agent of the lab that connects; repeatable with --http")
    text = "the operations for new nodes; default: none"
    mcp.add_argument("--catalog", default=None, metavar="FILE.py:NAME", help=text)
    how = mcp.add_mutually_exclusive_group()
    how.add_argument(
        "--http", action="store_true", help="use HTTP on this machine instead, and print the address and tokens"
    )
    text = f"connect to such an address, with the token in {TOKEN}, for clients that start a process"
    how.add_argument("--url", default=None, help=text)
    text = "add the lab to a coding assistant's settings, and invite its agent"
    how.add_argument("--install", choices=hosts.HOSTS, default=None, help=text)
    mcp.add_argument(
        "--remove",
        action="store_true",
        help="with --install: remove the lab from the settings, and revoke the invitation",
    )
    mcp.add_argument("--yes", action="store_true", help="write the settings without asking")
    mcp.add_argument("--port", type=int, default=0, help="the port for --http; default: a free one")
    text = "the directory to work in; for --install, the one that the program is opened in"
    mcp.add_argument("--directory", default=None, metavar="DIR", help=text)


def _mcp(options: argparse.Namespace) -> int:
    from hexdag_lab import mcp
    from hexdag_lab.core.dag.catalog import Catalog

    if options.url is not None:
        if not os.environ.get(TOKEN):
            raise ValueError(f"the token for {options.url} is missing; set the environment variable {TOKEN}")
        mcp.bridge(options.url, os.environ[TOKEN])
        return 0
    agents = options.agent or []
    if options.remove and options.install is None:
        raise ValueError(f"--remove needs --install with the name of a program: {', '.join(hosts.HOSTS)}")
    if options.install is not None:
        return _install(options, agents[0] if agents else options.install)
    if not agents or (len(agents) > 1 and not options.http):
        raise ValueError("use --agent to name the agent that connects; several agents need --http")
    if options.directory is not None:
        os.chdir(options.directory)
    catalog = load(options.catalog, Catalog, "catalog") if options.catalog else None
    with watched(with_password(options.store, agents[0])) as lab:
        lab.catalog = catalog or lab.catalog
        if not options.http:
            guest = Guest.of(connection_of(lab), agents[0])
            mcp.stdio(lab, agents[0], guest, guest is not None and guest.rows)
            return 0
        with mcp.served(lab, *agents, port=options.port) as server, contextlib.suppress(KeyboardInterrupt):
            print(f"{server.url} is the address for external agents, with these bearer tokens:")
            print(*(f"  {agent}: {token}" for agent, token in server.tokens.items()), sep="\n", flush=True)
            threading.Event().wait()
    return 0


def _install(options: argparse.Namespace, agent: str) -> int:
    """Show the change of the settings, and write it after a confirmation."""
    folder = Path(options.directory or ".")
    if options.remove:  # also of a lab that is gone
        if _agreed(options, edit := hosts.removed(options.install, folder, agent, address_of(options.store))):
            edit.write()
            with contextlib.suppress(Refused, ValueError), watched(options.store) as lab:
                withdraw(connection_of(lab), agent)
        return 0
    with Lab(store=options.store, leader=False) as lab:  # in a fresh folder, this creates it
        command = command_of(connection_of(lab), agent)
        if _agreed(options, edit := hosts.added(options.install, folder, agent, command, lab.address)):
            invite(connection_of(lab), agent, "executor", None, rows=False)
            edit.write()
    return 0


def _agreed(options: argparse.Namespace, edit: hosts.SettingsEdit) -> bool:
    """Show a change, and ask whether to write it."""
    print(edit, flush=True)
    if not options.yes and not sys.stdin.isatty():
        raise ValueError("nothing has been written yet; add --yes to write it")
    return options.yes or input("Write it? [y/N] ").strip().lower() in ("y", "yes")
