"""The first run of a small file, for the checks to look at."""

from functools import partial

from hexdag_lab.judge.plain_files.judging.first_stage import _run_first
from hexdag_lab.judge.plain_files.running.confinement.child import cell_process
from hexdag_lab.judge.plain_files.running.confinement.private_copy import enter_private_copy
from hexdag_lab.judge.plain_files.source.reading import file_request


def first_run(path):
    """The result of the checks, without waiting for a plan."""
    request = file_request(path, None, None)
    enter = partial(enter_private_copy, (), request.directory)
    with cell_process(enter, _run_first, request, False, True, {}) as process:
        result, _recorded, _described, errors = (process.receive() for _ in range(4))
    return result._replace(errors=errors)
