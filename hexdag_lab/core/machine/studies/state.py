"""`StudyState`: the part of an unlisted run's state that makes it a study."""

from __future__ import annotations

from math import inf
from typing import NamedTuple

from ...base.frozen import FrozenDict
from ...base.persistent.overlay import Overlay
from ...runs.experiment import BASELINE, Control, Evaluation, ExperimentRecord
from ...votes.study import StudyTerms

CONTROL_WAIT = 10.0  #: seconds for which `Run.improve` waits for the control


class StudyState(NamedTuple):
    """Everything that is known of a study.

    opening      the approved proposal that opened it;  opener  the person who made that
    experiments  by id: the baseline, "e1", "e2", … and the looks "look1", …;  tried, looks  how many there are
    queue        those that have not ended, in the order in which they get workers
    evaluations  by key;  running  the key of each attempt in the pool, by its fence as text
    payers       the experiment for which each running evaluation was started
    ended        why it takes no more experiments; empty while it is open;  ended_at  when, in unix seconds
    proposing    the experiment whose holdout is being computed;  proposed  (experiment, proposal), the latest last
    control      what the unchanged baseline has done in the sandbox, once that is known;  control_at  since when
    errors       agent -> the last error of its `experiment` function;  gone  agents that have lost their seats
    finished     agents that have said that they make no more experiments
    """

    terms: StudyTerms
    opening: str
    opener: str
    opened_at: float
    experiments: Overlay[ExperimentRecord]
    tried: int = 0
    looks: int = 0
    best: str = BASELINE
    queue: tuple[str, ...] = ()
    evaluations: Overlay[Evaluation] = Overlay({})
    running: FrozenDict[str] = FrozenDict()
    payers: FrozenDict[str] = FrozenDict()
    ended: str = ""
    proposing: str = ""
    proposed: tuple[tuple[str, str], ...] = ()
    control: Control | None = None
    control_at: float = inf
    errors: FrozenDict[str] = FrozenDict()
    gone: frozenset[str] = frozenset()
    finished: frozenset[str] = frozenset()
    ended_at: float | None = None

    @property
    def deadline(self) -> float:
        """When its time is up, in unix seconds. The time that its owner waits for the control does not count."""
        return min(self.control_at, self.opened_at + CONTROL_WAIT) + self.terms.seconds

    @property
    def full(self) -> bool:
        """Whether it has all the experiments that its terms allow."""
        return self.tried >= self.terms.experiments

    def lineage(self, id_: str) -> list[ExperimentRecord]:
        """Return the experiments from the baseline to this one, without the baseline."""
        found = []
        while id_ != BASELINE:
            found.append(self.experiments[id_])
            id_ = found[-1].parent
        return found[::-1]
