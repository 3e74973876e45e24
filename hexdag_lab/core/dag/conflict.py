"""`Conflict`: why a change no longer applies, as a value that carries both intents."""

from __future__ import annotations

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import CycleError, DagError, TypeMismatch, UnboundParameter


@record
class Conflict:
    """The reason why a changeset no longer applies.

    Attributes:
        kind: "both-added", "both-changed", "remove-vs-change", "dangling", "cycle", "unbound" or "type".
        keys: The nodes or edges concerned.
        ours: What the changeset does.
        theirs: What has changed in the graph. With `ours`, it forms one sentence.
    """

    kind: str
    keys: tuple[str, ...]
    ours: str
    theirs: str

    def __str__(self) -> str:
        if self.kind in ("dangling", "unbound", "type"):  # `theirs` is the graph's own error
            return f"this change no longer fits: {self.theirs}"
        text = f"this change {self.action}, but meanwhile {self.theirs}"
        if self.kind == "cycle":
            return f"{text}: {' -> '.join(self.keys)}"
        return text

    @property
    def action(self) -> str:
        """What the changeset does, with the name of the node or edge: "removes fit"."""
        if self.kind == "cycle":
            return self.ours
        subject = ", ".join(self.keys)
        words = self.ours.split()
        if "it" not in words:
            return f"{self.ours} {subject}"
        return " ".join(subject if word == "it" else word for word in words)

    def error(self) -> DagError:
        """Return the conflict as an exception, for methods that return a graph."""
        if self.kind == "cycle":
            return CycleError(self.keys)
        return {"unbound": UnboundParameter, "type": TypeMismatch}.get(self.kind, DagError)(str(self))
