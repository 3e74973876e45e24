"""`Sandbox`: what the code of a study may reach. `Confined`: how one attempt of such code runs."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple, Protocol

from ..base.codec import record
from ..base.errors import SchemaError
from ..base.field_types import brief, builtin
from .value import Kept

MB, GB = 10**6, 10**9
LEAST_MEMORY = 50 * MB  #: Python itself needs that much
_UNITS = {"": 1, "k": 1000, "m": MB, "g": GB, "t": 1000 * GB, "ki": 2**10, "mi": 2**20, "gi": 2**30, "ti": 2**40}
_SIZE = re.compile(r"\s*(\d{1,18}(?:\.\d+)?)\s*([kmgt]i?)?b?\s*", re.IGNORECASE)


class _PathLike(Protocol):
    def __fspath__(self) -> str: ...


@record
class Sandbox:
    """The permissions of experiments. They can always read the Python installation and use a temporary folder.

    Args:
        read: Files and folders that it may read, relative to the working directory. The lab's own files stay
            unreadable.
        env: The names of environment variables that it gets.
        network: Whether it may use the network. It can then send whatever it reads anywhere, and reach the servers on
            this machine.
        gpu: Whether it may use the machine's GPUs. This is not tested.
        memory: The memory of one attempt with all its processes, in bytes or as text such as "4GB". Defaults to half
            of the machine's.

    Raises:
        SchemaError: If an argument is not valid.

    Example:
        >>> hx.Sandbox(read="data", memory="4GB").allows()
        ('reads data', 'no network', '4 GB of memory')
    """

    read: tuple[str, ...] = ()
    env: tuple[str, ...] = ()
    network: bool = False
    gpu: bool = False
    memory: int | None = None

    def __init__(
        self,
        *,
        read: str | _PathLike | Iterable[str | _PathLike] = (),
        env: str | Iterable[str] = (),
        network: bool = False,
        gpu: bool = False,
        memory: int | str | None = None,
    ) -> None:
        object.__setattr__(self, "read", _texts(read, 'read takes paths, as in read=["data"]', r"[^\0\n]+"))
        object.__setattr__(self, "env", _texts(env, 'env takes names of variables, as in env=["SEED"]', r"[^\0\s=]+"))
        object.__setattr__(self, "network", _switch(network, "network"))
        object.__setattr__(self, "gpu", _switch(gpu, "gpu"))
        object.__setattr__(self, "memory", None if memory is None else _size(memory))

    def allows(self) -> tuple[str, ...]:
        """Return short phrases that say what the code may do."""
        phrases = (
            f"reads {', '.join(self.read) or 'no files of the project'}",
            f"sees the variable{'s' * (len(self.env) > 1)} {', '.join(self.env)}" if self.env else "",
            "uses the network" if self.network else "no network",
            "uses the GPU" if self.gpu else "",
            f"{size_in_words(self.memory)} of memory" if self.memory else "half of the machine's memory",
        )
        return tuple(filter(None, phrases))


def size_in_words(size: int) -> str:
    """Return a number of bytes as in "1.5 GB"."""
    return f"{round(size / GB, 1):g} GB" if size >= GB else f"{size / MB:.0f} MB"


def _texts(given: object, rule: str, pattern: str) -> tuple[str, ...]:
    found = []
    for item in given if isinstance(given, Iterable) and not isinstance(given, str | bytes | dict) else [given]:
        text = item.__fspath__() if hasattr(item, "__fspath__") else item
        if not isinstance(text, str) or not re.fullmatch(pattern, text):
            shown = "a dict" if isinstance(item, dict) else re.sub("=.*", "=…", brief(item))  # values may be secrets
            raise SchemaError(f"Sandbox: {rule}, not {shown}")
        found.append(str(text))
    return tuple(dict.fromkeys(sorted(found) if isinstance(given, set | frozenset) else found))


def _switch(given: object, name: str) -> bool:
    if not isinstance(value := builtin(given), bool):
        raise SchemaError(f"Sandbox: {name} must be True or False, not {brief(given)}")
    return value


def _size(given: object) -> int:
    size = builtin(given)
    if isinstance(size, str) and (found := _SIZE.fullmatch(size)):
        size = float(found[1]) * _UNITS[(found[2] or "").lower()]
    if type(size) not in (int, float) or not LEAST_MEMORY <= size < 2**63:
        text = f'memory must be at least {size_in_words(LEAST_MEMORY)}, in bytes or as text such as "4GB"'
        raise SchemaError(f"Sandbox: {text}, not {brief(given)}")
    return int(size)


@record
class Measure:
    """The score that a node's result gives.

    mean      the number, or the mean of a sequence
    count     the length of the sequence; None for a number
    index     a digest of the sequence's index; empty if it has none
    values    the sequence as plain data, if it was asked for
    interval  the paired 95 % interval of this sequence minus an earlier one, if one was given
    """

    mean: float
    count: int | None = None
    index: str = ""
    values: Kept | None = None
    interval: tuple[float, float] | None = None


class Confined(NamedTuple):
    """How an attempt of a study runs: in a process of its own, from which only bytes come back.

    study      makes the blobs of its results unique, so that they can be deleted with the study
    sandbox    None: the process is not confined
    directory  the working directory, to which the sandbox's paths are relative
    files      further files that this node alone may read
    preload    installed modules that the owner's code imports
    modules    the owner's own modules as JSON: relative path -> text
    plain      the attempt fails unless its result is plain data;  try_plain  it is plain data if it can be
    metric     measure the result: "" the value itself, or else this key or attribute of it; None: do not
    paired     keep the measured sequence;  against  an earlier one, for `Measure.interval`
    look       only the preview and the output are wanted, not the result
    """

    study: str
    sandbox: Sandbox | None
    directory: str = ""
    files: tuple[str, ...] = ()
    preload: tuple[str, ...] = ()
    modules: Kept | None = None
    plain: bool = False
    metric: str | None = None
    paired: bool = False
    against: Kept | None = None
    look: bool = False
    try_plain: bool = False
