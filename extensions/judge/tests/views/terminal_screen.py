"""What fits on one screen of a terminal."""

import io

from rich.console import Console

from hexdag_lab.judge.views.render.terminal_report import ReportCommands, print_report


def on_screen(text, height=25, changes=None):
    out = io.StringIO()
    commands = ReportCommands("check --all", "check --fix", "history churn.ipynb")
    print_report(Console(file=out, width=80, height=height), text, commands, changes=changes)
    return out.getvalue().splitlines()
