"""The terms of a study, which a person approves once: who may change what, for how long, and how it is measured."""

from __future__ import annotations

from dataclasses import field, replace
from fractions import Fraction

from hexdag_lab.core.base.codec import STORED_AS, record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import counted, listed, span
from hexdag_lab.core.dag.cells import Prompts
from hexdag_lab.core.evidence import caveat as caveat_records
from hexdag_lab.core.evidence import digits, row_changes
from hexdag_lab.core.evidence import finding as finding_records
from hexdag_lab.core.evidence.study_note import StudyNote as StudyNote  # stores and programs name it here
from hexdag_lab.core.runs.experiment import Fingerprint
from hexdag_lab.core.runs.metrics import Direction, better
from hexdag_lab.core.runs.model_calls import ModelRoute, dollars
from hexdag_lab.core.runs.sandbox import UNCONFINED, Measure, Sandbox
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.advice import Reviewer

from . import file_plan
from . import subject as study_subject

MARK = "~"  #: between the id of a run and the number of its study; no run's own id has it
PAUSES = (
    "The study pauses when this kernel or script ends, and resumes after lab.attach(…). "
    'With hx.Lab(controller="process") it keeps running.'
)
DEFAULT_EXPERIMENTS = 100
DEFAULT_REPEATS = 5  #: fresh fits of each side, if the code is random
DEFAULT_COST = 2  #: dollars for the calls of a study's experiments
UNLIMITED = 10**9 - 1  #: the `experiments` of a study that only its time limits
THE_STUDY = "study"  #: a proposal's `by` if people wrote all its experiments; they may then vote on it
MEAN_OF = "mean of "  #: begins the name of a score that is the mean of a sequence
NIGHT = 8 * 3600.0  #: the seconds of a study for which nobody waits


def study_id(run: str, number: int) -> str:
    """Return the id of a run's study, which is also the id of the unlisted run that journals it."""
    return f"{run}{MARK}s{number}"


def experiment_limit(experiments: int | None, seconds: float | None) -> int:
    """Return the number of experiments that a study may make. Who sets only its time wants all of it used."""
    if experiments is not None:
        return experiments
    return DEFAULT_EXPERIMENTS if seconds is None else UNLIMITED


def describe_count(experiments: int) -> str:
    """Return "1 experiment", or "100 experiments"."""
    return counted(experiments, "experiment")


def describe_limit(experiments: int) -> str:
    """Return "100 experiments", or "any number of experiments"."""
    return "any number of experiments" if experiments >= UNLIMITED else describe_count(experiments)


def is_study(run: str) -> bool:
    """Whether an id is that of a study."""
    return MARK in run


def parent_of(run: str) -> str:
    """Return the run that a study belongs to. The id of any other run is returned as it is."""
    return run.partition(MARK)[0]


@record
class Basis:
    """A node's code and result when a study was opened.

    spec     the digest of the node, hexadecimal
    sha256   that of its result; empty if it had none
    attempt  the fence and version of the attempt that made the result
    saved    a copy of the result, if only workers had it
    fingerprint  of the result, if the control computes it again
    """

    spec: str
    sha256: str = ""
    attempt: tuple[int, int] = (0, 0)
    saved: ValueRef | None = None
    fingerprint: Fingerprint | None = None


@record
class StudyCalls:
    """Which calls of models the experiments of a study may make.

    Attributes:
        limit: The dollars that all of them may cost.
        routes: Those that the run's own nodes have used.
        has_budget: Whether the run has a limit of money, in which they count too.
        run_calls: How many calls are behind the run's results.
        experiment_calls: How many of these are of the nodes that an experiment runs.
        experiment_cost: What those have cost. `holdout_cost` is the same for the nodes down to the holdout.
        unpriced: A model whose price is unknown; empty if there is none.
        row_callers: If one pass of each side is enough for a verdict, the nodes that call a model. Each call of theirs
            belongs to one row. Each has the number of its rows, or 0 if it is a map.
        hidden_cost: The part of `holdout_cost` that an experiment does not include.
        are_made: Whether the score rests on calls, so that the evidence has changed rows. False in earlier releases.
        recorded: What a pass of a file's baseline costs, whose calls are in no ledger; None for a graph.
    """

    limit: Fraction = Fraction(DEFAULT_COST)
    routes: tuple[ModelRoute, ...] = ()
    has_budget: bool = False
    run_calls: int = 0
    experiment_calls: int = 0
    experiment_cost: Fraction = Fraction(0)
    holdout_cost: Fraction = Fraction(0)
    unpriced: str = ""
    row_callers: FrozenDict[int] = FrozenDict()
    hidden_cost: Fraction = Fraction(0)
    are_made: bool = False
    recorded: row_changes.CostOfPass | None = None

    @property
    def one_pass_cost(self) -> Fraction:
        """What a verdict on one pass of each side adds to the control and the experiment."""
        return 2 * self.hidden_cost

    def verdict_cost(self, fits: int) -> Fraction:
        """Return the price of a verdict that repeats its experiment once, and runs down to the holdout `fits` times."""
        return self.experiment_cost + fits * self.holdout_cost

    def describe(self, repeats: int) -> str:
        """Say what experiments may call, and at which price; empty if they may call nothing."""
        if not self.routes:
            return ""
        targets = listed(list(dict.fromkeys(route.name for route in self.routes)), most=3)
        text = f"Through the lab, which holds the key, the code may call {targets}, for {dollars(self.limit)} in all."
        calls = counted(self.experiment_calls, "call")
        if self.unpriced:
            most = f"so an experiment may make twice the run's {counted(self.run_calls, 'call')}"
            return f"{text} The price of {self.unpriced} is unknown, {most}."
        text = f"{text} One experiment costs about {dollars(self.experiment_cost)}, for {calls}."
        if self.recorded is not None:  # the baseline's answers are there already
            return f"{text} A verdict costs about as much."
        if self.row_callers and self.hidden_cost:
            return f"{text} A verdict costs about {dollars(self.one_pass_cost)}."
        if self.holdout_cost and not self.row_callers:
            return f"{text} A verdict costs about {dollars(self.verdict_cost(1 + 2 * repeats))} if answers vary."
        return text


@record
class StudyTerms:
    """What a study may do. Approving them lets its agents run code in the sandbox without further votes.

    objective, metric  the node that gives the score, and the key in its result; "" for the result itself
    baseline   the score of `version`, on which the study is opened
    basis      the nodes that experiments run or take results from
    holdout    "node", or "node.key" if its key is not `metric`
    sandbox    None: experiments are not confined
    plain      the nodes that must hand over plain data, because they do so in the baseline
    found      what the checks of the study have found; those of its file are in `plan`
    old_…      the same, as releases up to 0.4 have stored it
    repeats    how often each side is fitted afresh for the verdict, if the code is random
    best_stated   whether the owner passed `best`;  holdout_best  the holdout's direction, as known at the opening
    holdout_whole  the holdout's result is its score, although the objective's is under a key
    baseline_seconds  how long the nodes of an experiment took in the run
    names      the owner's functions, imports and constants at the opening;  modules  their modules, for `Confined`
               holdout_modules  the same with what only the holdout uses, for the holdout's own nodes
    reviewers  who advises on each of its proposals
    plan       if the run was made from an ordinary notebook or script, the same in that file's words
    earlier_notes  the latest notes of that file's previous study
    counts_from_first_experiment  whether `seconds` does, as for a file; else from the end of a quick control
    calls      which calls of models its experiments may make
    shares_rows  whether all its agents may read the objective's wrong rows with their labels, as the built-in ones may
    """

    id: str
    objective: str
    metric: str
    best: Direction
    may_change: tuple[str, ...]
    baseline: Measure
    version: int
    basis: FrozenDict[Basis]
    holdout: str = ""
    agents: tuple[str, ...] = ()
    goal: str = ""
    experiments: int = 100
    seconds: float = 8 * 3600.0
    timeout: float = 600.0
    sandbox: Sandbox | None = None
    isolated: bool = False
    plain: tuple[str, ...] = ()
    old_cuts: tuple[str, ...] = field(default=(), metadata={STORED_AS: "cuts"})
    old_warnings: tuple[str, ...] = field(default=(), metadata={STORED_AS: "warnings"})
    directory: str = ""
    preload: tuple[str, ...] = ()
    names: ValueRef | None = None
    modules: ValueRef | None = None
    holdout_modules: ValueRef | None = None
    repeats: int = DEFAULT_REPEATS
    best_stated: bool = True
    holdout_best: Direction | None = None
    holdout_whole: bool = False
    baseline_seconds: float = 0.0
    old_doubts: tuple[str, ...] | None = field(default=None, metadata={STORED_AS: "doubts"})
    plan: file_plan.FilePlan | None = None
    earlier_notes: tuple[StudyNote, ...] = ()
    old_caveats: tuple[caveat_records.Caveat, ...] = field(default=(), metadata={STORED_AS: "caveats"})
    reviewers: tuple[Reviewer, ...] = ()
    found: tuple[finding_records.Finding, ...] = ()
    counts_from_first_experiment: bool = False
    calls: StudyCalls = StudyCalls()
    shares_rows: bool = False

    @property
    def subject(self) -> study_subject.Subject:
        """What the study is about."""
        if self.plan is not None:
            return study_subject.FileSubject(self.plan)
        score = f"{self.objective}.{self.metric}" if self.metric else self.objective
        if self.baseline.count is not None:
            score = MEAN_OF + score
        return study_subject.GraphSubject(self.may_change, score, self.holdout, better(self.holdout_best or self.best))

    @property
    def label(self) -> str:
        """The name of the score: "evaluate.rmse", or "mean of score" for a sequence."""
        return self.subject.words.score

    @property
    def changeable(self) -> str:
        """What may change, in words: "features and model", or "cell 7"."""
        return self.subject.words.changeable if self.plan is None else self.plan.changeable

    @property
    def holdout_label(self) -> str:
        """The name of the holdout; "" if there is none."""
        return self.subject.words.holdout

    @property
    def holdout_node(self) -> str:
        """The node that gives the holdout's score; "" if there is none."""
        return self.holdout.partition(".")[0]

    @property
    def holdout_metric(self) -> str:
        """The key in the holdout's result: its own, or else the objective's."""
        return "" if self.holdout_whole else self.holdout.partition(".")[2] or self.metric

    @property
    def findings(self) -> tuple[finding_records.Finding, ...]:
        """All that is known of the study and its file at the opening, the worst first."""
        sandbox = [finding_records.caution("sandbox", text) for text in self.unconfined]
        return finding_records.worst_first([*sandbox, *self.own_findings, *self.file_findings])

    @property
    def file_findings(self) -> tuple[finding_records.Finding, ...]:
        """What the checks of its file have found; nothing in the study of a graph."""
        return () if self.plan is None else self.plan.findings

    @property
    def own_findings(self) -> tuple[finding_records.Finding, ...]:
        """The findings about the study, and those of its file that weaken the evidence."""
        old = (
            *caveat_records.caveats_of("exposure", self.old_cuts),
            *map(self._old_caveat, self.old_warnings),
            *self.old_caveats,
        )
        return (*caveat_records.as_findings(old), *self.found)

    def _old_caveat(self, warning: str) -> caveat_records.Caveat:
        if warning == PAUSES:
            return caveat_records.Caveat("pause", warning)
        is_doubt = self.old_doubts is None or warning in self.old_doubts  # release 0.2 does not tell them apart
        return caveat_records.Caveat("doubt" if is_doubt else "note", warning)

    @property
    def cuts(self) -> tuple[str, ...]:
        """How changed code can reach the score or its labels, each with the fix."""
        return finding_records.sentences(self.own_findings, "exposure")

    @property
    def warnings(self) -> tuple[str, ...]:
        """What else the approver should know."""
        return finding_records.sentences(self.own_findings, "note", "doubt", "leak")

    @property
    def doubts(self) -> tuple[str, ...]:
        """The warnings that weaken the evidence."""
        return finding_records.sentences(self.own_findings, "doubt", "leak")

    @property
    def leak(self) -> finding_records.Finding | None:
        """The first leak that rules out a verdict."""
        return next((finding for finding in self.own_findings if finding.effect == "leak"), None)

    @property
    def unconfined(self) -> tuple[str, ...]:
        """The warning that there is no sandbox, if there is none."""
        return (UNCONFINED,) if self.sandbox is None else ()

    @property
    def weaknesses(self) -> tuple[str, ...]:
        """What is known at the opening to weaken the evidence."""
        return (*self.cuts, *self.unconfined, *self.doubts)

    @property
    def max_experiments(self) -> int | None:
        """The limit of experiments; None if only the time is limited."""
        return None if self.experiments >= UNLIMITED else self.experiments

    def describe_use(self, used: int) -> str:
        """Return "3 of 100 experiments", or "3 experiments" if only the time is limited."""
        if self.max_experiments is None:
            return describe_count(used)
        return f"{used:,} of {describe_count(self.experiments)}"

    def gain(self, before: float, after: float) -> float:
        """Return by how much one score is better than an earlier one; negative if it is worse."""
        return before - after if self.best == "min" else after - before

    @property
    def prompts(self) -> Prompts:
        """By cell, the number that the owner saw beside it; none for a graph or a script.

        :meta private:"""
        return () if self.plan is None else self.plan.cell_names.prompts

    def lines(self, *, reader: finding_records.Reader = "python") -> tuple[str, ...]:
        """Say what an approval allows, and what the approver should know."""
        told = (finding.spell(reader) for finding in self.findings if not finding.is_routine)
        return (*self.allowances(), *told)

    def allowances(self) -> tuple[str, ...]:
        """Say what an approval allows."""
        who = listed(self.agents) if self.agents else "Only the owner"
        way = "lower" if self.best == "min" else "raise"
        said = [
            f"{who} may run code in place of {self.subject.words.changeable} without a vote, "
            f"to {way} {self.label} (now {digits.rounded(self.baseline.mean, None)}).",
            f"Limits: {describe_limit(self.experiments)}, {span(self.seconds)} in all, {span(self.timeout)} for each.",
        ]
        if self.sandbox is not None:
            said.append(f"The code runs in a sandbox: {'; '.join(self.sandbox.allows())}.")
        if self.calls.routes:
            said.append(self.calls.describe(self.repeats))
        if self.agents and not self.subject.holdout.is_in_code:
            said.append("These agents will see the rows that the code can read.")
        if self.agents and self.shares_rows:
            they = "These agents will" if self.subject.holdout.is_in_code else "They will also"
            said.append(f"{they} see the wrong rows of {self.label} with their labels, but none of the holdout.")
        promise = f"{self.subject.words.whole} changes only if a person approves the study's proposal."
        return (*self.subject.describe(said), promise)

    def __str__(self) -> str:
        return f"open a study of {self.subject.words.changeable} to improve {self.label}"


@record
class StudyExtension:
    """More experiments, time, money or agents for a study. One that has ended opens again."""

    study: str
    experiments: int = 0
    seconds: float = 0.0
    agents: tuple[str, ...] = ()
    cost: Fraction = Fraction(0)

    def added_to(self, terms: StudyTerms) -> StudyTerms:
        """Return the terms with the higher limits and the new agents."""
        terms = replace(terms, agents=tuple(dict.fromkeys((*terms.agents, *self.agents))))
        terms = replace(terms, calls=replace(terms.calls, limit=terms.calls.limit + self.cost))
        return replace(terms, experiments=terms.experiments + self.experiments, seconds=terms.seconds + self.seconds)

    def __str__(self) -> str:
        amounts = [counted(self.experiments, "experiment")] if self.experiments else []
        if self.seconds:
            amounts.append(span(self.seconds))
        if self.cost:
            amounts.append(dollars(self.cost))
        if self.agents and not amounts:
            return f"invite {listed(self.agents)} into study {self.study}"
        amounts += self.agents
        return f"extend study {self.study} by {listed(amounts) if amounts else 'nothing'}"


@record
class RevisionRequest:
    """A person's request for changes to a study's proposal. `at`: the time of the ballot."""

    proposal: str
    by: str
    text: str = ""
    nodes: tuple[str, ...] = ()
    at: float = 0.0
