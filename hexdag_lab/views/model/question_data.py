"""The types of a question's cell."""

from typing import Literal, NotRequired, TypedDict

from .conversation_data import ShownStep
from .finding_data import FindingReview, NodeFinding
from .study_data import CellEdit, SavedPicture


class QuestionCellData(TypedDict):
    finding: NodeFinding
    doing: str  # follows the agent's name, as in "is running try 2"; empty unless the agent is at work
    waits: str  # why it has no result, if its agent is not at work
    step: ShownStep | None  # the latest try or call, while the agent is asked
    objections: list[FindingReview]  # with which its answer was sent back, while the agent revises it
    tries: NotRequired[list[ShownStep]]  # once the page has asked for them
    note_risks: list[str]
    obstacle: Literal["", "spending", "pause"]  # what a button can clear away
    picture: NotRequired[SavedPicture]  # for a page that the kernel's updates of that output do not reach


class EditorCell(TypedDict):
    """A code cell as it is in the editor. `position` counts all cells, from 1."""

    text: str
    position: int
    is_own: bool  # whether the view stands in its output


class QuestionRequest(TypedDict):
    """A button of a question's cell. "take" has the notebook's `cells`, or none if the page cannot reach them."""

    t: Literal["question"]
    n: int  # the answer is a `DoneMessage` with this number
    ask: Literal["tries", "spend", "take"]
    cells: NotRequired[list[EditorCell]]


class TakenCode(TypedDict):
    """The answer to "take"."""

    code: str  # the new text of the question's cell
    edits: list[CellEdit]  # that of the question's cell first; none if the code has to be copied
    remarks: list[str]
