"""Delays a signal to a worker's process until its actions have ended, as when systemd signals a whole service."""

from __future__ import annotations

import os
import signal
import threading
from collections.abc import Awaitable, Callable, Sequence
from functools import partial

from tornado.ioloop import IOLoop


def delay_signals(numbers: Sequence[signal.Signals], loop: IOLoop, finish: Callable[[], Awaitable[None]]) -> None:
    """Let the first of these signals take effect only after `finish`. A second one does at once."""
    if threading.current_thread() is not threading.main_thread():
        return
    before = {number: signal.getsignal(number) for number in numbers}

    def restore() -> None:
        while before:
            signal.signal(*before.popitem())

    async def finish_and_end(number: int) -> None:
        await finish()
        signal.raise_signal(number)

    def on_signal(number: int, _: object) -> None:
        restore()
        loop.add_callback(finish_and_end, number)

    for number in numbers:
        signal.signal(number, on_signal)
    # `multiprocessing` ends its forks with SIGTERM. Unless it is blocked, a fork loses one that comes before `restore`.
    unblock = partial(signal.pthread_sigmask, signal.SIG_UNBLOCK, numbers)
    os.register_at_fork(before=partial(signal.pthread_sigmask, signal.SIG_BLOCK, numbers), after_in_parent=unblock)
    os.register_at_fork(after_in_child=restore)
    os.register_at_fork(after_in_child=unblock)
