"""The types of what screens get about the items of a map. No text in them is markup."""

from typing import Literal, NotRequired, TypedDict


class ItemQuery(TypedDict):
    """What a user looks at in the table of a map."""

    node: str
    first: NotRequired[int]
    opened: NotRequired[int | None]  # a position
    search: NotRequired[str]
    only: NotRequired[str]  # a state, "changed", or a key of `ItemTablePage.filters`
    since: NotRequired[int]  # a version; by default the latest with other outcomes
    tool: NotRequired[str]  # a key of `ItemTablePage.tools`
    sort: NotRequired[str]  # the id of a column
    descending: NotRequired[bool]
    columns: NotRequired[dict[str, bool]]  # those that the user has shown or hidden
    csv: NotRequired[int]  # a new number asks for a file


class ItemColumn(TypedDict):
    """`id` is its name in `.to_pandas()`, such as "result.total"."""

    id: str
    head: str
    part: Literal["change", "item", "result", "steps", "review"]
    is_number: bool
    is_shown: bool
    empty: NotRequired[int]  # how many results lack this field


class ItemTableRow(TypedDict):
    """`cells` has the beginnings of its values by column, and `before` what the changed ones were."""

    position: int
    key: str
    state: str
    error: str
    cells: dict[str, str]
    before: dict[str, str]
    old_version: int | None  # that of its result or error, if it has yet to end in this one
    added_at: NotRequired[float]  # of a case


class ChangedSince(TypedDict):
    """A long map has no `count` until the user asks for its changes."""

    version: int
    versions: list[int]
    count: int | None
    summary: str


class ItemField(TypedDict):
    """`name` is empty for a value without fields. `before` is null unless it has changed."""

    name: str
    text: str
    before: str | None


class ChangedAction(TypedDict):
    """`key` is that of its item, and `fields` are its arguments."""

    key: str
    tool: str
    change: Literal["added", "dropped", "changed", "text"]
    fields: list[ItemField]


class ChangedActions(TypedDict):
    """Those of a node. `gaps` say what was not compared, and `more` counts the changes that are not listed."""

    node: str
    since: str
    headline: str
    details: list[str]
    gaps: list[str]
    rows: list[ChangedAction]
    more: int


class ItemTablePage(TypedDict):
    """`total` counts the items that match the query. `states` and `tools` count all items."""

    run: str
    query: ItemQuery
    first: int
    size: int
    total: int
    columns: list[ItemColumn]
    rows: list[ItemTableRow]
    states: dict[str, int]
    tools: dict[str, int]
    changed: ChangedSince | None
    actions: ChangedActions | None  # without rows
    filters: dict[str, str]  # the labels of further values of `ItemQuery.only`
    dry_run: str  # what to say of a dry run; empty in any other
    notes: list[str]
    is_queue: NotRequired[bool]  # its rows are cases, the newest first


class ItemFailure(TypedDict):
    error: str
    trace: str


class OldItem(TypedDict):
    """Where an item's result is from, while it has yet to end in this version."""

    version: int
    position: int
    has_conversation: bool


class QueueHead(TypedDict):
    """What the header of a run adds for a queue. `today` holds until `day_ends_at`."""

    counts: str
    today: str
    day_ends_at: float
    polled_at: float | None
    worse: str  # "v4 is worse", or empty
    warnings: list[str]


class CaseStage(TypedDict):
    """One case in one stage. `warning` is an error after which it went on."""

    name: str
    state: str
    result: list[ItemField]
    warning: str
    has_steps: bool


class RatedField(TypedDict):
    """`expected` is null unless the rating names this field."""

    name: str
    text: str
    expected: str | None
    is_editable: bool


class RatedPartData(TypedDict):
    """A call of `tool`, or else the result of `stage`. A call that has not run has no stage."""

    id: str
    stage: str
    tool: str
    is_struck: bool
    fields: list[RatedField]


class CaseRatingData(TypedDict):
    """If `is_offered`, the note and the corrections are those of an approver, and nobody has rated the case."""

    value: Literal["good", "bad"] | None
    note: str
    by: str
    is_offered: bool
    parts: list[RatedPartData]


class CaseCheckLine(TypedDict):
    text: str
    passed: bool | None


class ThreadEntry(TypedDict):
    """`key` and `position` are those of its case. `until` is the deadline of one that listens."""

    kind: Literal["message", "action", "wait", "listening", "end"]
    at: float
    key: str
    position: int
    stage: str
    text: str
    note: str
    needs_attention: bool
    until: float | None


class GroupThread(TypedDict):
    """If `is_cut`, the group has more than these entries."""

    group: str
    entries: list[ThreadEntry]
    is_cut: bool


class OpenedCase(TypedDict):
    """`key` is exact, for requests. `place` says whom it waits behind, or who has received it.

    `may_steer` says whether the viewer may retry or cancel it."""

    key: str
    cost: str
    stages: list[CaseStage]
    rating: CaseRatingData
    checks: list[CaseCheckLine]
    place: str
    is_received: bool
    can_retry: bool
    may_steer: bool
    may_rate: bool
    thread: GroupThread | None


class OpenedItem(TypedDict):
    position: int
    key: str
    state: str
    item: list[ItemField]
    result: list[ItemField]
    failure: ItemFailure | None
    has_steps: bool
    old: OldItem | None
    actions: list[ChangedAction]
    warnings: list[str]
    case: NotRequired[OpenedCase]


class ItemsCsv(TypedDict):
    """Answers `ItemQuery.csv`. Without a `text`, `remark` says why."""

    number: int
    name: str
    text: str
    remark: str


class ChangedItemRow(TypedDict):
    key: str
    item: str
    fields: list[ItemField]


class ChangedItems(TypedDict):
    """A map in a comparison. `more` counts the changed items that are not listed."""

    node: str
    summary: str
    rows: list[ChangedItemRow]
    more: int


class TrialData(TypedDict):
    title: str
    maps: list[ChangedItems]
