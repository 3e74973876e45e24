"""The types of a run's discussion."""

from typing import TypedDict

from .boxes.data import GraphPicture


class RevisionData(TypedDict):
    """What a proposal changes, compared with `since`: the revision before it, or the version that it was made on."""

    proposal: str
    since: str
    changes: list[str]
    picture: GraphPicture | None


class PostData(TypedDict):
    """One entry of the thread: `by` `did` something, and has said `text`, which is Markdown."""

    key: str
    at: float
    by: str
    is_person: bool
    is_review: bool
    did: str
    tone: str
    text: str
    revision: RevisionData | None


class DiscussionData(TypedDict):
    """The latest posts, after `earlier` ones. The viewer may write to the agents in `to`."""

    posts: list[PostData]
    earlier: int
    thinking: list[str]
    to: list[str]
    unfinished: dict[str, list[str]]  # by agent, its first nodes that have not ended. Only a note reaches them
    note_risks: dict[str, list[str]]  # by such a node, the effects and actions that a note may repeat or leave out
