"""`Tidying`: what makes a built-in agent's change one that the user can merge, as a parameter beside the regions.

Agents and the folds use the regions as they are. The test rows, the whole run, each diff and the pull get them tidied.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple


class Tidying(NamedTuple):
    """The tidying of an experiment.

    Attributes:
        edits: The text of some regions before and after it. They may be cells that no agent can change.
        names: The new name of each renamed variable and function.
        keys: The same for keys and steps.
        moved: If the model has become the last of those that the file compares, its old and its new position.
        model: The class that a built-in agent has put in the place of the user's; else "".
        replaced: The classes whose names that model must not have.
        imports: The imports that built-in agents have added.
        findings: What is still stale, as JSON.
        vectorizer: Like `model`, for the vectorizer.
        findings_if_undone: What is stale without the edits.
        is_undone: Whether the edits have broken the file, so that this change and those on top of it get none.
        repeated: If the user's model stays and its block is repeated for the new one: for each statement of the copy,
            the cell and the first and last line of the original, and then its own. A script is the cell 1.
    """

    edits: Mapping[int | str, Sequence[str]] = {}
    names: Mapping[str, str] = {}
    keys: Mapping[str, str] = {}
    moved: Sequence[int] = ()
    model: str = ""
    replaced: Sequence[str] = ()
    imports: Sequence[str] = ()
    findings: str = ""
    vectorizer: str = ""
    findings_if_undone: str = ""
    is_undone: bool = False
    repeated: Sequence[Sequence[int]] = ()

    @property
    def keeps_user_model(self) -> bool:
        """Whether the user's model stays beside the new one."""
        return bool(self.moved or self.repeated)

    def undo(self) -> Tidying:
        """Return it without its edits."""
        unedited = self._replace(edits={}, names={}, keys={}, moved=(), repeated=())
        return unedited._replace(findings=self.findings_if_undone, findings_if_undone="", is_undone=True)

    def as_param(self) -> dict[str, Any]:
        """Return it as plain data, without what is empty."""
        data = self._replace(edits={str(key): list(texts) for key, texts in self.edits.items()})._asdict()
        return {name: list(value) if isinstance(value, tuple) else value for name, value in data.items() if value}

    @classmethod
    def from_param(cls, data: Mapping[str, Any] | None) -> Tidying:
        """Return what `as_param` has written."""
        known = {name: value for name, value in (data or {}).items() if name in cls._fields}
        edits = {int(key) if key.isdecimal() else key: texts for key, texts in known.pop("edits", {}).items()}
        return cls(edits, **known)
