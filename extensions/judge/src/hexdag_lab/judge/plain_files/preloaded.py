"""Our own part of what the warm parent imports: the modules that work in the processes of the cells."""

from __future__ import annotations

from hexdag_lab.worker.sandbox.libraries import warm_up_sklearn

from .judging import first_stage, reruns
from .judging.comparison import intervals
from .judging.folds import preparation
from .judging.version_runs import process
from .running.tracing.watching import watcher
from .study import graph

MODULES = (first_stage, reruns, preparation, process, intervals, graph)  #: they import the others


def preload() -> None:
    """Do once what each process would do before its first cell."""
    watcher()  # before any estimator is imported, because those take their metrics then
    warm_up_sklearn()
