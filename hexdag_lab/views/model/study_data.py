"""The data that a study's board draws. `make bundles` generates its TypeScript types."""

from collections.abc import Sequence
from typing import Literal, NotRequired, TypedDict

from .cell_waves_data import CellWavesData
from .file_data import EditChoices
from .review_data import DiffData, FindingData, NoteData, TermsData, VerdictCardData


class BestFigures(TypedDict):
    """The baseline's score and the best one, as text. `is_clear`: they differ by more than their noise explains."""

    before: str
    after: str
    share: str
    spread: str
    is_clear: bool


class ControlData(TypedDict):
    """What the control has found. `spread` is the standard deviation of the baseline's score, for random code."""

    outcome: Literal["running", "stopped", "faithful", "random", "changed"]
    text: str
    spread: float


class FlagData(TypedDict):
    """A member's objection to an experiment. The viewer `may_unflag` their own, and the owner `may_overrule` all."""

    experiment: str
    reason: str
    is_set_aside: bool
    is_overruled: bool
    may_unflag: bool
    may_overrule: bool


class LaneData(TypedDict):
    """One member of a study, and what it has said."""

    name: str
    trust: float
    status: str
    notes: Sequence[str]
    flags: Sequence[FlagData]


class TeamData(TypedDict):
    """The members of a study. `candidates` are those whom the viewer can invite."""

    lanes: Sequence[LaneData]
    earlier_notes: Sequence[NoteData]
    may_invite: bool
    candidates: Sequence[str]


class StudyMoney(TypedDict):
    """The calls of models by a study's experiments: "120 calls", "$0.41", "$2.00", and the used share of that limit."""

    count: str
    money: str
    limit: str
    share: float


class StudyHead(TypedDict):
    """A study without its experiments. `why` says why it has ended or was not opened. Times are in unix seconds.

    `verdict` is that of its proposal. Only the page makes a study "interrupted", since its kernel may be gone.
    `extension` is a proposal to extend it that waits for its vote. `dormant` is the time for which it was ended.
    `deadline` is when its search ends; None while its time does not count. `waits_for`: what it does instead."""

    id: str
    run: str
    version: int
    title: str
    status: Literal["waiting", "refused", "open", "proposing", "interrupted", "ended"]
    why: str
    opening: str
    opener: str
    opened_at: float | None
    ended_at: float | None
    dormant: float
    deadline: float | None
    waits_for: str
    objective: str
    file: str  # empty for a graph
    is_validation: bool  # whether its scores are on folds of a file's training rows
    direction: Literal["min", "max"]
    baseline: float
    best: str
    simplest: str
    most_experiments: int | None
    most_seconds: float
    calls: StudyMoney | None
    may_change: Sequence[str]
    terms: TermsData
    errors: Sequence[str]
    proposal: str
    proposal_state: str
    idle: str
    team: TeamData | None
    extension: str
    may_stop: bool
    may_extend: bool
    may_discard: bool
    may_propose: bool
    figures: BestFigures | None
    control: ControlData | None
    verdict: Literal["better", "worse", "unclear", "unchecked"] | None


class MetricFigure(TypedDict):
    """One of the objective's other numbers. `is_much_worse` compares it with the baseline's."""

    name: str
    value: float
    text: str
    is_much_worse: bool


class ExperimentFigures(TypedDict):
    """An experiment's figures as text. `change` is against its parent, and `is_clear` if `noise` cannot explain it."""

    score: str
    change: str
    noise: str
    is_clear: bool
    time: str
    metrics: Sequence[MetricFigure]


class ExperimentRow(TypedDict):
    """An experiment in the ledger, with shortened texts. The baseline has the number 0.

    It has `figures` once it has ended. "stopped": it was cut short. `ended_after` is in seconds since the opening.
    `discarded` says why it cannot be the best. `is_set_aside`: nobody has discarded this one; it is flagged, say."""

    id: str
    number: int
    parent: str
    by: str
    reason: str
    state: Literal["running", "succeeded", "stopped", "failed"]
    score: float | None
    seconds: float
    ended_after: float
    error: str
    same_as: str
    discarded: str
    is_set_aside: bool
    lines: int | None
    figures: NotRequired[ExperimentFigures]
    workers: NotRequired[str]


class OutputData(TypedDict):
    """A text or an image of a node. `image` is a data URL, and `text` then describes it."""

    node: str
    stream: str
    text: str
    image: str


class ExperimentData(TypedDict):
    """The selected experiment, with its diff against the experiment `against`."""

    id: str
    against: str
    reason: str
    error: str
    traceback: str
    diff: DiffData
    outputs: Sequence[OutputData]


class StudiesData(TypedDict):
    """The page *Studies*: all studies, the latest first, and the one shown. A new `key` means a new session."""

    studies: Sequence[str]
    study: str
    key: str


class PlanData(TypedDict):
    """The plan of a file's study. `cells` names those that may change, and `rows` is the plan as it is printed."""

    score: str
    may_change: str
    headline: str
    cells: Sequence[str]
    rows: Sequence[tuple[str, str]]


class CellEdit(TypedDict):
    """An approved change of a cell or a module. `position` tells a cell from another with the same text."""

    name: str
    old: str
    new: str
    position: NotRequired[int]


class SavedPicture(TypedDict):
    """The output that stands for a view in a saved notebook. Its element has `css_class`."""

    css_class: str
    html: str
    text: str


class EditData(EditChoices):
    """How a file compares with its `base`. `against` names both versions, and `method` says how it was measured.

    It has no `card` if the score is untrue, which is then the answer.
    `obstacle` says why the base has not run; it may if the user agrees."""

    verdict: Literal["better", "worse", "unclear", "unchecked"]
    base: str
    against: str
    card: VerdictCardData | None
    method: Sequence[str]
    diff: DiffData
    obstacle: str


class ReportData(TypedDict):
    """What `hx.check` has found. `subject` names the model and its label. `refusal`: why no study fits the file.

    `edit` is its comparison with a base, if it has one. Its card replaces `headline`, `subject`, `notes`, and for a
    file that calls a model, the `cost` of a pass and the `price_advice`."""

    headline: str
    notes: Sequence[str]
    subject: str
    cost: str
    price_advice: str
    version: int | None
    edit: EditData | None
    findings: Sequence[FindingData]
    counts: str
    obstacle: str  # why there is no sandbox for a fixed file; mostly empty
    refusal: str


class ChangeData(TypedDict):
    """A proposal for the user's file, and once it is applied, its edits.

    `are_files_written`: the modules have the change, as has a file that is not here; null if the user has edited one.
    `prose` points out text that still names what the `edits` replace."""

    proposal: str
    is_applied: bool
    edits: Sequence[CellEdit]
    modules: Sequence[CellEdit]
    are_files_written: bool | None
    prose: Sequence[str]
    pull_notes: Sequence[str]  # what the last writing of files had to say


class CellFixData(ChangeData):
    """The proposal of *Fix it*. `is_of_report`: the file has not been checked since."""

    is_of_report: bool


class StudyCellData(ChangeData):
    """A report or a study in a notebook's cell, with the study's proposal. While a `step` runs, it has no study.

    `is_here`: its file is this notebook. `is_over`: it has ended, and computes no verdict.
    `is_earlier`: it had ended before the cell ran. `simpler` does as well as the proposed experiment, with less code.
    `findings` are those that neither the report nor a review shows. `is_check`: only the user's button starts a search.
    `is_waiting`: the agents wait for the user, and with `is_in_doubt` because of the score.
    `without_gain` says what a search has tried in vain. A `report` beside a study is that of a later edit.
    `first_answer` has the scores of a check while further runs confirm them."""

    study: str
    step: str
    file: str
    is_here: bool
    plan: PlanData | None
    findings: Sequence[FindingData]
    is_over: bool
    may_search: bool
    may_start: bool  # whether a button can open a study that replaces this one
    is_earlier: bool
    simpler: str
    report: ReportData | None
    fix: CellFixData | None
    is_check: bool
    is_waiting: bool
    is_in_doubt: bool
    without_gain: Sequence[str]
    first_answer: NotRequired[str]
    waves: NotRequired[CellWavesData]
    errors_html: NotRequired[str]  # where the model is wrong
    picture: NotRequired[SavedPicture]
