"""The inline pool keeps to one thread while it can, because glibc holds freed memory for each that has worked."""

import threading

import pytest

from hexdag_lab.runtime.pools.inline import _Threads
from tests.runtime.kit import until

NAME = "of-this-test"


def alive():
    return [thread for thread in threading.enumerate() if thread.name.startswith(NAME)]


@pytest.mark.parametrize("is_replaced", [False, True])
def test_pieces_of_work_that_follow_each_other_get_the_same_thread(is_replaced):
    threads, used = _Threads(NAME, 3), []

    def work():
        if is_replaced:  # as when an async node lends its slot
            threads.replace(threading.current_thread())
            until(lambda: len(threads._idle) == 3)
        used.append(threading.current_thread())

    threads.begin()
    for _ in range(5):
        until(lambda: not threads.left and len(alive()) == 3 and len(threads._idle) == 3)
        threads.do(work)
    until(lambda: not threads.left)
    threads.end()
    until(lambda: not alive())
    assert used == [used[0]] * 5
