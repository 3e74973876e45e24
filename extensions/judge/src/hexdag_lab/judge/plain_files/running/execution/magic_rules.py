"""Decides which magics and shell lines run, and notes what is passed over."""

from __future__ import annotations

import re
from collections.abc import Callable

_INSTALLS = re.compile(r"(?<![\w.-])(pip[\dx.]*|conda|(micro)?mamba|uv|apt|apt-get|brew|setup\.py)\s")
#: Magics that start another program.
PROGRAMS = re.compile(r"!|bash|cat|cp|l[fklsx]|ldir|mkdir|mv|perl|pypy|python[23]?|rm|rmdir|ruby|script|s[chx]|system")
#: Magics that install, wait for a person, or only concern the screen and the session.
_IGNORED = re.compile(
    r"conda|(micro)?mamba|pip|uv"
    r"|debug|edit|less|load|man|more|pdb|tensorboard"
    r"|aimport|autoreload|autosave|clear|config|gui|history|lsmagic|matplotlib|pinfo2?|precision|reset|whos?|xmode"
    r"|(?i:html|svg)|javascript|js|latex|markdown|watermark"
)
_IGNORED_EXTENSIONS = re.compile(r"autoreload|autotime|\w+_black|google\.colab.*|hexdag_lab|tensorboard|watermark")


class MagicRules:
    """The rules of the run that this process is in.

    Attributes:
        check_output: Gets the errors that other programs print. Without it, shell lines and script cells do not run.
        notes: What was passed over.
    """

    def __init__(self) -> None:
        self.check_output: Callable[[str], None] | None = None
        self.notes: list[str] = []

    def runs_command(self, command: str) -> bool:
        """Return whether a shell line is to run."""
        if not _INSTALLS.search(command):
            return self.check_output is not None
        if re.search(r"&&|;| run ", command):  # the cells may miss what else it does
            self.pass_over("a shell line", "it may install packages")
        return False

    def runs_magic(self, name: str, line: str) -> bool:
        """Return whether a magic is to run."""
        if name in ("load_ext", "reload_ext"):
            return not _IGNORED_EXTENSIONS.fullmatch(line.strip())
        if PROGRAMS.fullmatch(name):
            return self.check_output is not None
        return not _IGNORED.fullmatch(name)

    def pass_over(self, what: str, why: str) -> None:
        """Note that something does not run."""
        note = f"{what} is passed over: {why}"
        if note not in self.notes:
            self.notes.append(note)


RULES = MagicRules()
