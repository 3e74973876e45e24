"""Runs code as a try or as an answer's function, without a lab and without a model."""

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.computation import Computation
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.worker.services import WorkerServices

DEFAULT = Sandbox()
PATIENCE = 120


def scratch_of(inputs=None, *, sandbox=DEFAULT, seconds=PATIENCE, site=None, sources=None, **services):
    from hexdag_lab.worker.sandbox.scratch import Scratch

    computation = Computation("", None, False, sandbox, seconds, FrozenDict(), FrozenDict())
    task = Task("run-1", "answer", 1, 1, 1, 1, "", FrozenDict(), (), site=site, computation=computation)
    worker = WorkerServices("here", {}.__getitem__, None, None, None, **services)
    return Scratch(task, worker, inputs or {}, sources or {})


def called(body, inputs=None, **options):
    """Return the outcome of a function with this body."""
    names = tuple(inputs or ())
    lines = [f"def answer({', '.join(names)}):", *(f"    {line}" for line in body.splitlines())]
    return scratch_of(inputs, **options).call_function("\n".join(lines), "answer", names)


def sandbox_processes():
    """Return the ids of the processes that this process's fork servers have started."""
    import psutil

    from hexdag_lab.worker.sandbox import servers

    found = []
    for server in list(servers._servers.values()):
        if not server.ended.is_set():
            found += [child.pid for child in psutil.Process(server.process.pid).children()]
    return found
