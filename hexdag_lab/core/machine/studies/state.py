"""`StudyState`: the part of an unlisted run's state that makes it a study."""

from __future__ import annotations

from math import inf
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.regions import tidying_in
from hexdag_lab.core.evidence.study_note import StudyNote
from hexdag_lab.core.runs.experiment import BASELINE, Control, Evaluation, ExperimentRecord
from hexdag_lab.core.runs.planners import Planners
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.core.studies.terms import RevisionRequest, StudyTerms

CONTROL_WAIT = 10.0  #: seconds for which `Run.improve` waits for the control
#: For a verdict, the holdout is predicted twice as it is, and once each with reshuffled labels, in another order, and
#: by the whole file.
ENDING_FITS = 5
ENDING_OVERHEAD = 4.0  #: seconds for the processes and the scores of a verdict
MAX_RESERVED_SHARE = 0.5  #: of the limit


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
    left         those among them that have left, and may make none
    notes        oldest first, also those of the file's previous study;  flag_counts  member -> flags raised
    paused       agent -> why it cannot make one for now;  paused_at  when an agent last paused or finished
    graphs       the digest of a graph -> the experiment that has its answer
    repeated     how many experiments repeat an earlier one;  streaks  agent -> its repeats in a row
    excluded     the experiments that are discarded, use a denied column, repeat such a one, or are built on one
    extensions   the proposals that have raised the limits in `terms`;  dormant  the seconds ended, or asleep
    proposed_before  how many proposals it had made at its last extension;  tried_before  experiments when it reopened
    requests     the changes that people have asked for, oldest first; the proposal of each is also in `extensions`
    chooser      who has chosen the experiment in `proposing`; empty if a limit has
    outages      key -> the fault of a machine or of the blob store for which that evaluation is repeated
    rebuilt      how many experiments are steps of smaller proposals
    charged      assistant with a cost limit -> the most that it may have spent
    denied       column that is not known at the time of prediction -> the experiments that bring it in
    allowed      the columns for which the owner has answered yes in this study
    began_at     when the time of a file's study began to count;  ended_by  who has ended it; "" for a limit
    is_automatic  whether only built-in agents work in it
    planners     what those of its nodes that read the graph or propose changes saw and got in the run
    later_uses   the uses of a file's test rows, if its checks have added to them since the opening
    """

    terms: StudyTerms
    opening: str
    opener: str
    opened_at: float
    experiments: LayeredMap[ExperimentRecord]
    tried: int = 0
    looks: int = 0
    best: str = BASELINE
    queue: tuple[str, ...] = ()
    evaluations: LayeredMap[Evaluation] = LayeredMap({})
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
    left: frozenset[str] = frozenset()
    notes: tuple[StudyNote, ...] = ()
    flag_counts: FrozenDict[int] = FrozenDict()
    ended_at: float | None = None
    paused: FrozenDict[str] = FrozenDict()
    paused_at: float = 0.0
    graphs: LayeredMap[str] = LayeredMap({})
    repeated: int = 0
    streaks: FrozenDict[int] = FrozenDict()
    excluded: frozenset[str] = frozenset()
    extensions: tuple[str, ...] = ()
    dormant: float = 0.0
    proposed_before: int = 0
    tried_before: int = 0
    requests: tuple[RevisionRequest, ...] = ()
    chooser: str = ""
    outages: FrozenDict[str] = FrozenDict()
    charged: FrozenDict[float] = FrozenDict()
    rebuilt: int = 0
    denied: FrozenDict[tuple[str, ...]] = FrozenDict()
    allowed: frozenset[str] = frozenset()
    began_at: float | None = None
    ended_by: str = ""
    is_automatic: bool = False
    planners: Planners | None = None
    later_uses: HoldoutUses | None = None

    @property
    def uses(self) -> HoldoutUses | None:
        """The uses of a file's test rows, apart from its own proposals; None for a graph, and up to release 0.5."""
        return self.later_uses or self.terms.subject.holdout.uses

    @property
    def deadline(self) -> float:
        """When its search ends, in unix seconds. The time that its owner waits for the control does not count."""
        terms = self.terms
        if not terms.counts_from_first_experiment:
            return min(self.control_at, self.opened_at + CONTROL_WAIT) + terms.seconds + self.dormant
        # A control runs at most twice, unless no worker takes it.
        began_at = self.opened_at + 2 * terms.timeout if self.began_at is None else self.began_at
        return began_at + terms.seconds + self.dormant - self.reserved_seconds

    @property
    def reserved_seconds(self) -> float:
        """The part of its limit that the verdict on the best experiment will need, going by the time of its folds."""
        plan = self.terms.plan
        if plan is None or not self.is_automatic or self.best == BASELINE:
            return 0.0
        if plan.prompt is not None:  # one pass over the hidden half, and replays
            return min(
                ENDING_OVERHEAD + 2 * self.experiments[self.best].seconds, MAX_RESERVED_SHARE * self.terms.seconds
            )
        # Four folds train on three quarters of the rows each, so together they take as long as three whole fits.
        share_of_fit = 1 / max(1, plan.folds - 1)
        new_fit = share_of_fit * self.experiments[self.best].seconds
        old_fit = share_of_fit * self.terms.baseline_seconds
        seconds = ENDING_OVERHEAD + (ENDING_FITS + 1) * new_fit + old_fit  # one more repeats the first fold
        if self.control is not None and self.control.outcome == "random":
            seconds += self.terms.repeats * (new_fit + old_fit)
        return min(seconds, MAX_RESERVED_SHARE * self.terms.seconds)

    @property
    def is_clock_running(self) -> bool:
        """Whether its time has begun to count."""
        return not self.terms.counts_from_first_experiment or (self.began_at is not None and self.tried > 0)

    def seconds_left(self, now: float) -> float:
        """Return how long its search may still take."""
        if not self.is_clock_running:
            return self.terms.seconds
        return max(0.0, self.deadline - now)

    @property
    def control_failed(self) -> bool:
        """Whether the unchanged code has failed in the sandbox. No experiment can then get a verdict."""
        return self.control is not None and self.control.record.failure is not None

    @property
    def used(self) -> int:
        """How many experiments count towards its limit. Repeats and the steps of smaller proposals do not."""
        return self.tried - self.repeated - self.rebuilt

    @property
    def news_count(self) -> int:
        """How many experiments, extensions and flags it has had."""
        return self.tried + len(self.extensions) + sum(self.flag_counts.values())

    @property
    def full(self) -> bool:
        """Whether it has all the experiments that its terms allow."""
        return self.used >= self.terms.experiments

    @property
    def has_all_submissions(self) -> bool:
        """Whether it has no agents, and a submission for each experiment that its terms allow, repeats included.

        A study that was reopened first needs a new one."""
        return not self.terms.agents and self.tried >= self.terms.experiments and self.tried > self.tried_before

    @property
    def unproposed_best(self) -> str:
        """The experiment that it proposes at its limits; "" if none beats the baseline, or it was proposed before."""
        proposed = [self.experiments[id_] for id_, _ in self.proposed]
        # An untidied copy was proposed in the place of its origin.
        untidied = [record.origin for record in proposed if tidying_in(record.change.new_specs.get(CELLS)).is_undone]
        if self.best in (BASELINE, *(record.id for record in proposed), *untidied):
            return ""
        return self.best

    @property
    def was_asked(self) -> bool:
        """Whether people have asked for changes to its latest proposal."""
        return bool(self.requests) and self.requests[-1].proposal == self.proposed[-1][1]

    @property
    def known_columns(self) -> tuple[str, ...]:
        """The columns that are known at the time of prediction, as the owner has said before the study or in it."""
        before = () if self.terms.plan is None else self.terms.plan.known_columns
        return tuple(name for name in dict.fromkeys((*before, *sorted(self.allowed))) if name not in self.denied)

    def in_order(self) -> list[ExperimentRecord]:
        """Return the experiments in the order of their submission, without the baseline and the looks."""
        return [self.experiments[f"e{number}"] for number in range(1, self.tried + 1)]

    def author_of(self, record: ExperimentRecord) -> str:
        """Return who has written a change. A person only submits the steps of a smaller proposal."""
        return self.experiments[record.origin or record.id].by

    def earlier_authors_of(self, record: ExperimentRecord) -> tuple[str, ...]:
        """Return who has written a change in an earlier study; empty if it is new in this one."""
        return self.experiments[record.origin or record.id].authors

    def lineage(self, id_: str) -> list[ExperimentRecord]:
        """Return the experiments from the baseline to this one, without the baseline."""
        found = []
        while id_ != BASELINE:
            found.append(self.experiments[id_])
            id_ = found[-1].parent
        return found[::-1]
