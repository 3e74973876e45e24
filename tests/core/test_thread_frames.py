"""The stacks of threads."""

import sys
import threading

from hexdag_lab.core.base.thread_frames import innermost_frames, stack_from


def test_a_stack_has_the_callers_of_a_frame_in_order():
    here = sys._getframe()
    assert stack_from(here)[:2] == [here, here.f_back]
    assert here in stack_from(innermost_frames()[threading.get_ident()])
