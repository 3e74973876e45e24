"""Up to Python 3.11, a new thread has its parent's id until it runs. An exception for the parent would end it there,
and the parent would wait for its start for ever."""

import threading
from contextlib import suppress

from hexdag_lab.worker.process.timeout import RunningCall, Stopped


def test_a_call_is_not_interrupted_while_it_starts_a_thread():
    running, was_interrupted = RunningCall(), []

    class SlowToStart(threading.Thread):
        def _bootstrap(self):
            was_interrupted.append(running._interrupt(waited=0.0))
            super()._bootstrap()

    with suppress(Stopped):
        running.run(lambda _: SlowToStart().start())
    assert was_interrupted == [False]
