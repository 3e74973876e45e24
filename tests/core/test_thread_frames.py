"""No garbage is collected while another thread's frame is read, because that can crash Python 3.11."""

import gc
import sys
import threading

import pytest

from hexdag_lab.core.base.thread_frames import innermost_frames, stack_from


def test_a_stack_has_the_callers_of_a_frame_in_order():
    here = sys._getframe()
    assert stack_from(here)[:2] == [here, here.f_back]
    assert here in stack_from(innermost_frames()[threading.get_ident()])


def test_the_collector_rests_during_a_step_and_works_again_after_an_error():
    class Frame:
        @property
        def f_back(self):
            raise LookupError(gc.isenabled())

    with pytest.raises(LookupError, match="False"):
        stack_from(Frame())
    assert gc.isenabled()
