"""What `hexdag-lab --help` prints: a few commands by task, and with `--all` every one."""

from __future__ import annotations

import textwrap
from collections.abc import Mapping

from hexdag_lab.lab.lab import DEFAULT_STORE
from hexdag_lab.support.judge_registry import has_judge

USAGE = "hexdag-lab [--store URL] COMMAND [ARGUMENTS]"
DESCRIPTION = (
    "A team of agents works on your data in a versioned graph, and you decide by pull request. "
    "Ask them in a notebook, with `%load_ext hexdag_lab` and `%%ask`."
)
WIDTH = 79  #: columns

#: every command, by task
TASKS = {
    "Begin": "demo new",
    "Review and decide": (
        "result inbox vote serve ask-again answer tell steer remove-notes try pull judge trust simulate-votes"
    ),
    "Run a graph": "run runs attach retry rerun run-stale set-result revert finish",
    "Work with a queue": "add cases rate test health",
    "Read what has happened": "steps items conversation calls diff compare code story replay audit",
    "Improve a score": "improve experiments submit finish-study stop-study extend-study stop-experiment discard",
    "Work in a team": "invite note flag unflag leave-study",
    "Work as an agent": "mcp study experiment inspect tool key",
    "Keep a lab running": "doctor up down pause resume standby worker",
    "Look after the store": "du prune gc compact delete export import repair",
}
#: the commands that are listed only if the judge is installed
JUDGE_TASKS = {"Check a notebook or script": "check history"}
#: those that everybody needs; with their tasks, they fill a screen of 25 rows
COMMON = frozenset({"demo", "new", "result", "inbox", "vote", "serve", "run", "add", "cases"})
OPTIONS = {
    "--store URL": f"the lab's store; default: $HEXDAG_STORE, else {DEFAULT_STORE}",
    "--version": "print the version",
}


def overview(commands: Mapping[str, str], *, everything: bool) -> str:
    """Return the help for some commands, each with what it does."""
    tasks = TASKS | JUDGE_TASKS if has_judge() else TASKS
    sections = {
        task: {name: commands[name] for name in names.split() if everything or name in COMMON}
        for task, names in tasks.items()
    }
    if everything:
        sections["Options"] = OPTIONS
    indent = max(len(name) for rows in sections.values() for name in rows) + 4
    lines = [f"usage: {USAGE}", "", *textwrap.wrap(DESCRIPTION, WIDTH)]
    for title, rows in sections.items():
        if rows:
            lines += ["", f"{title}:", *(_row(name, text, indent) for name, text in rows.items())]
    lines += ["", "`hexdag-lab COMMAND --help` explains a command."]
    if not everything:
        count = sum(len(names.split()) for names in tasks.values())
        lines.append(f"`hexdag-lab --help --all` lists all {count}, such as up, steps and improve.")
    return "\n".join(lines) + "\n"


def _row(name: str, text: str, indent: int) -> str:
    return textwrap.fill(text, WIDTH, initial_indent=f"  {name}".ljust(indent), subsequent_indent=" " * indent)
