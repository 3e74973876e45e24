"""`StudyNote`: what the members of a study tell each other. Its evidence keeps the notes."""

from __future__ import annotations

from hexdag_lab.core.base.codec import record


@record
class StudyNote:
    """What a member has told the others in a study. Nobody has checked it.

    Attributes:
        by: Its author.
        text: Its author's words.
        study: The id of the study in which it was written.
        is_objection: Whether it is a standing flag on a part of the proposed change.
    """

    by: str
    text: str
    study: str
    is_objection: bool = False

    def byline(self, study: str) -> str:
        """Return its author, and its own study if it is shown in a later one, where "e3" is another experiment."""
        return self.by if study == self.study else f"{self.by} (in {self.study})"
