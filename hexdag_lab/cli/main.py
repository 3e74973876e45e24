"""The entry point: parses the arguments, runs the command, and prints errors as one line."""

from __future__ import annotations

import argparse
import os
import signal
import sys
import threading
from collections.abc import Sequence
from pathlib import Path

from hexdag_lab.core.base.errors import HexdagError, NotAllowed, Refused, RunFailed
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.runtime.process_ids import check_system
from hexdag_lab.runtime.temporary_folders import remove_abandoned_cells

from .commands import (
    ask_again,
    audit,
    calls,
    check,
    decisions,
    demo,
    doctor,
    health,
    history,
    items,
    mcp,
    new,
    pull,
    queues,
    results,
    run,
    service,
    steps,
    storage,
    studies,
    team,
    tell,
    tools,
    watch,
    worker,
)
from .output import safe_output
from .parser import Commands, MainParser

MODULES = (
    new,
    demo,
    run,
    results,
    check,
    history,
    studies,
    team,
    service,
    worker,
    watch,
    items,
    calls,
    steps,
    decisions,
    ask_again,
    tell,
    pull,
    queues,
    health,
    mcp,
    tools,
    audit,
    storage,
    doctor,
)

#: what a small or light installation (see pyproject.toml) lacks for some commands: module -> package
LEFT_OUT = {"libcst": "libcst", "nbformat": "nbformat", "panel": "panel", "scipy": "scipy", "sklearn": "scikit-learn"}


def parser() -> MainParser:
    """The parser with all commands."""
    return Commands.of(*MODULES).parser


def main(arguments: Sequence[str] | None = None) -> int:
    """Run a command. Returns the exit code."""
    with safe_output(sys.argv[1:] if arguments is None else arguments):
        return _execute(parser().parse_args(arguments))


def _execute(options: argparse.Namespace) -> int:
    if threading.current_thread() is threading.main_thread():  # clean up after `kill` as after Ctrl-C
        signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        check_system()
        remove_abandoned_cells()
        _recover_pulls(options)
        code: int = options.command(options) or 0
        if not sys.stdout.closed:  # release 1 of `mcp` closes it
            sys.stdout.flush()
    except RunFailed as error:
        _print_error(error)
        return 1
    except BrokenPipeError:  # the reader of the output has closed it, as `head` does
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 0
    except (HexdagError, ValueError, TimeoutError, OSError) as error:
        is_by_login = "by" in options and options.by is None
        if is_by_login and isinstance(error, NotAllowed) and error.rule in ("stranger", "person"):
            error.add_note("That is your login name. If you are a member under another name, pass --by NAME.")
        _print_error(error)
        return 2
    except ModuleNotFoundError as error:
        if (package := LEFT_OUT.get(error.name or "")) is None:
            raise
        print(f"hexdag-lab: this command needs {package}; pip install {package}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        started = getattr(options, "started", None)
        how = f"`hexdag-lab attach {started}` continues the run" if started else "`hexdag-lab runs` lists the runs"
        parts = ("interrupted", getattr(options, "continues", how))
        print(f"\nhexdag-lab: {'; '.join(filter(None, parts))}", file=sys.stderr)
        return 130
    return code


def _recover_pulls(options: argparse.Namespace) -> None:
    """Look for a killed pull here, and beside the file that the command names."""
    from hexdag_lab.lab.pull.interrupted import (
        recover,  # Windows has no fcntl, and must get as far as the advice to use WSL
    )

    named = (getattr(options, name, None) for name in ("file", "run"))
    for folder in (Path(), *(Path(name).parent for name in named if isinstance(name, str))):
        for note in recover(folder):
            print(f"hexdag-lab: {safe(note)}", file=sys.stderr)


def _print_error(error: Exception) -> None:
    """Print an error with secrets masked. Further lines are indented, as a message may quote a node or an agent."""
    text = "\n".join([str(error), *(getattr(error, "__notes__", ()) if isinstance(error, Refused) else ())])
    print("hexdag-lab: " + masked_text(safe(text)).replace("\n", "\n    "), file=sys.stderr)
