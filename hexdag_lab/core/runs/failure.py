"""`Failure`: an error as the journal has it."""

from __future__ import annotations

from dataclasses import field

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.safe_text import safe

from .value import ValueRef

OPTION_FAILED = "OptionFailed"  #: the kind if the code of an answer fails in a reading. The message is its error


@record
class Failure:
    """The error of an attempt: its type and message, and the traceback without lines of this package.

    types        the names of its class and of those that it derives from
    final        another attempt would fail as well
    retry_after  seconds that a server wants to be left alone
    output       what the attempt printed and displayed before, for its cell in a notebook
    notes        those of `add_note`
    attributes   the name and the `repr` of each attribute that is a small literal, including `args`
    """

    kind: str
    message: str
    trace: str = ""
    types: tuple[str, ...] = ()
    final: bool = False
    retry_after: float | None = None
    output: ValueRef | None = field(default=None, repr=False)
    notes: tuple[str, ...] = field(default=(), repr=False)
    attributes: tuple[tuple[str, str], ...] = field(default=(), repr=False)

    def __str__(self) -> str:
        return safe(f"{self.kind}: {self.message}" if self.message else self.kind)
