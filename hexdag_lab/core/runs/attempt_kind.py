"""`AttemptKind`: what an attempt is for. Journals, tasks and reports hold it in the fence and the node.

Only this module knows how. `core/machine/attempt_rules.py` has a class for each kind.
"""

from __future__ import annotations

from enum import Enum

WALKER = "(cases)"  #: stands for the node in a walker's task and reports; no node can have this name

_FENCES_PER_TRIAL = 100_000
_FIRST_TEST_FENCE = -(2**60)  #: the jobs of tests count down from here, far below the attempts of trials


class AttemptKind(Enum):
    """What an attempt is for.

    Attributes:
        NODE: It runs a node of a run or of a study, or a shard of a map.
        WALKER: It takes the cases of a queue through their stages.
        TRIAL: It runs a proposed node before the vote, or rewinds one.
        TEST_NODE: In the test of a proposal, it runs a proposed node that all cases share.
        TEST_WALKER: In the test of a proposal, it takes past cases through their stages.
    """

    NODE = "node"
    WALKER = "walker"
    TRIAL = "trial"
    TEST_NODE = "test node"
    TEST_WALKER = "test walker"

    @staticmethod
    def of(node: str, fence: int) -> AttemptKind:
        """Return the kind of the attempt with this node and fence."""
        if fence >= 0:
            return AttemptKind.WALKER if node == WALKER else AttemptKind.NODE
        if fence > _FIRST_TEST_FENCE:
            return AttemptKind.TRIAL
        return AttemptKind.TEST_WALKER if node == WALKER else AttemptKind.TEST_NODE

    @property
    def is_real(self) -> bool:
        """Whether it does the run's own work, and does not just try code."""
        return self is AttemptKind.NODE or self is AttemptKind.WALKER

    @property
    def is_test(self) -> bool:
        """Whether it belongs to the test of a proposal on past cases."""
        return self is AttemptKind.TEST_NODE or self is AttemptKind.TEST_WALKER


def fence_for_trial(seq: int, place: int) -> int:
    """Return the fence of the node at `place` in the trial that the event `seq` has started."""
    return -(seq * _FENCES_PER_TRIAL + place)


def fence_for_test(first_fence: int, seq: int) -> int:
    """Return the fence of the job that the event `seq` has submitted. `first_fence` is that of its run."""
    return _FIRST_TEST_FENCE - first_fence - seq
