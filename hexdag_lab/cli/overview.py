"""What `hexdag-lab --help` prints: a few commands by task, and with `--all` every one."""

from __future__ import annotations

from collections.abc import Mapping

from ..lab.lab import DEFAULT_STORE

USAGE = "hexdag-lab [--store URL] COMMAND [ARGUMENTS]"
DESCRIPTION = "Pull requests for a notebook or a running graph: agents propose, you decide."

#: every command, by task
TASKS = {
    "Check and improve a notebook or script": "check improve history demo experiments submit finish-study "
    "stop-study extend-study stop-experiment discard",
    "Work in a team": "invite note flag unflag leave-study",
    "Review and decide": "serve inbox vote pull try answer tell judge trust simulate-votes",
    "Run a graph": "new run runs attach retry rerun run-stale set-result revert finish",
    "Look back": "diff compare items calls steps conversation code story replay audit",
    "Work as an agent": "mcp study experiment inspect tool key",
    "Keep a lab running": "doctor up down standby worker",
    "Look after the store": "du prune gc compact delete export import",
}
#: those that everybody needs
COMMON = frozenset({"check", "improve", "demo", "serve", "inbox", "vote", "pull", "new", "run", "runs"})
OPTIONS = {
    "--store URL": f"the lab's store; default: $HEXDAG_STORE, else {DEFAULT_STORE}",
    "--version": "print the version",
}


def overview(commands: Mapping[str, str], *, everything: bool) -> str:
    """Return the help for some commands, each with what it does."""
    sections = {
        task: {name: commands[name] for name in names.split() if everything or name in COMMON}
        for task, names in TASKS.items()
    }
    sections["Options"] = OPTIONS
    width = max(len(name) for rows in sections.values() for name in rows) + 2
    lines = [f"usage: {USAGE}", "", DESCRIPTION]
    for title, rows in sections.items():
        if rows:
            lines += ["", f"{title}:", *(f"  {name:<{width}}{text}" for name, text in rows.items())]
    lines += ["", "`hexdag-lab COMMAND --help` explains a command."]
    if not everything:
        lines.append(f"`hexdag-lab --help --all` lists all {len(commands)} commands.")
        lines.append("`hexdag-lab history FILE` lists the versions of a file, and restores one.")
        lines.append("Start with `hexdag-lab check notebook.ipynb`, or with `hexdag-lab demo`.")
    return "\n".join(lines) + "\n"
