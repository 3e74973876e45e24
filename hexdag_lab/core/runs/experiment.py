"""The records of a study's work: experiments, and the evaluations of nodes that they share."""

from __future__ import annotations

from typing import Literal

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset

from .change_summary import ChangeSummary
from .early_stop import EarlyStop
from .files import Files
from .run import Failure, NodeState
from .sandbox import Denial, Measure
from .value import ValueRef

BASELINE = "baseline"  #: the id of the experiment that changes nothing
CONTROL = "control"  #: the id of the baseline when it runs afresh in the sandbox
STOPPED = "Stopped"  #: the kind of failure of an experiment that was not allowed to finish
NO_METRICS: FrozenDict[float] = FrozenDict()
NO_WORKERS: FrozenDict[str] = FrozenDict()
NO_FLAGS: FrozenDict[str] = FrozenDict()

ControlOutcome = Literal["faithful", "random", "changed"]


@record
class Evaluation:
    """One node's code on one set of inputs. All experiments that need it share it.

    key     the action key of that code and those inputs
    fence   of its attempt: below 0, because it belongs to no node of a run
    lost    how many earlier attempts ended without an answer
    result  not signed, so that a pickle is only ever loaded in a sandbox
    denied  what its code asked for in vain, also if it succeeded
    wrote   the first files that it left in its working directory, which were discarded
    fingerprint  of its result, or of its score if it is the objective or the holdout
    used_dry_run  a stand-in has answered for an action, so the run does not take this result
    """

    key: str
    node: str
    state: NodeState
    fence: int = 0
    lost: int = 0
    seconds: float = 0.0
    result: ValueRef | None = None
    preview: ValueRef | None = None
    output: ValueRef | None = None
    files: Files | None = None
    measure: Measure | None = None
    failure: Failure | None = None
    denied: tuple[Denial, ...] = ()
    wrote: tuple[str, ...] = ()
    fingerprint: Fingerprint | None = None
    used_dry_run: bool = False


@record
class ExperimentRecord:
    """An experiment, or a look at the data. Its figures are fixed when it ends.

    change   from the baseline;  parent  the experiment that it was made from
    look     the node whose preview is wanted instead of a score
    seconds  of the evaluations that were started for it
    node     the one that failed;  outputs  what each of its nodes printed and displayed
    metrics  the objective's other numbers;  noise  the standard error of its gain over the rows
    same_as  the earlier experiment that it repeats;  lines  how many it changes in the baseline, if that is known
    discarded  why somebody has struck it out
    replaces_model  a built-in agent has put another kind of model in the place of the owner's
    adds_lines  a built-in agent has made the change of another experiment longer
    libraries  those that it newly imports, and that the owner's project does not list
    code_key  the digest of its graph without comments and layout
    flags    member -> objection;  is_set_aside  these prevail;  is_cleared  the owner has overruled them
    overruled  the flags that the owner has removed
    workers  node -> the worker of a cluster that has last begun it
    summary  what its author says that it changes in its parent
    origin   the experiment whose change it repeats for a smaller proposal, outside the study's limits
    time_limit  the seconds that a built-in agent's candidate may take;  rival  the best one when it was submitted
    early_stop  why such a candidate has not run to its end
    authors  who has written its change in an earlier study, if the owner only submits it again
    """

    id: str
    by: str
    change: Changeset
    parent: str = ""
    reason: str = ""
    at: float = 0.0
    look: str = ""
    state: NodeState = NodeState.RUNNING
    score: float | None = None
    seconds: float = 0.0
    node: str = ""
    failure: Failure | None = None
    preview: ValueRef | None = None
    outputs: tuple[tuple[str, ValueRef], ...] = ()
    metrics: FrozenDict[float] = NO_METRICS
    noise: float | None = None
    same_as: str = ""
    lines: int | None = None
    discarded: str = ""
    replaces_model: bool = False
    adds_lines: bool = False
    code_key: str = ""
    flags: FrozenDict[str] = NO_FLAGS
    is_set_aside: bool = False
    is_cleared: bool = False
    overruled: FrozenDict[str] = NO_FLAGS
    workers: FrozenDict[str] = NO_WORKERS
    summary: ChangeSummary | None = None
    libraries: tuple[str, ...] = ()
    origin: str = ""
    time_limit: float | None = None
    rival: str = ""
    early_stop: EarlyStop | None = None
    authors: tuple[str, ...] = ()

    @property
    def worker_names(self) -> list[str]:
        """The names of its workers."""
        return sorted(set(self.workers.values()))

    @property
    def handicap(self) -> float:
        """By how much it must beat the original model, or its shorter parent: one standard error, against luck."""
        return (self.noise or 0.0) if self.replaces_model or self.adds_lines else 0.0

    @property
    def is_cut_short(self) -> bool:
        """Whether it was stopped by a person, by the end of its study or early, which is no failure of its code."""
        return self.failure is not None and self.failure.kind == STOPPED


@record
class RebuiltStep:
    """What stays of the experiment `origin` in a smaller proposal. `change` is from the baseline."""

    origin: str
    change: Changeset
    reason: str = ""
    summary: ChangeSummary | None = None


@record
class Control:
    """What the unchanged baseline has done in the sandbox.

    outcome  "faithful": it gave the run's results. "random": its two runs differ. "changed": the sandbox changes it
    scores   of each of its runs;  node  the first one whose result differed
    denied   what the sandbox denied it, even if that had no effect
    answers_vary  it is "faithful" as far as anybody can tell: a model has answered otherwise than in the run, and the
             same answers gave the same results
    """

    outcome: ControlOutcome
    record: ExperimentRecord
    scores: tuple[float, ...] = ()
    node: str = ""
    denied: tuple[Denial, ...] = ()
    answers_vary: bool = False


# -- `Fingerprint`: enough of a result to tell whether another run of its node gave the same.


EXACT = 1e-10  #: a relative difference up to this comes from the order of a sum, as with several threads
ROUNDED = 1e-5  #: the same for float32


@record
class Fingerprint:
    """The numbers and texts in a result. Other objects, such as a fitted model, are left out.

    digest  of all but its floats
    sketch  a projection of its floats, which moves by about their relative change
    """

    digest: str
    sketch: float

    def matches(self, other: Fingerprint, tolerance: float) -> bool:
        """Return whether two results are the same, apart from a relative difference of their floats."""
        return self.digest == other.digest and abs(self.sketch - other.sketch) <= tolerance
