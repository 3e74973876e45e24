"""`Sandbox`: what the code of a study may reach. `Confined`: how one attempt of such code runs."""

from __future__ import annotations

from typing import NamedTuple

from ..base.codec import record
from .value import Kept


@record
class Sandbox:
    """What the code of a study may reach, beside the Python installation and a temporary folder."""

    read: tuple[str, ...] = ()
    env: tuple[str, ...] = ()
    network: bool = False
    gpu: bool = False
    memory: int | None = None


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
    plain      the attempt fails unless its result is plain data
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
