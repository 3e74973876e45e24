"""Decides a tool call of a dry run. Nothing acts there, so there is no vote and no doubt."""

from __future__ import annotations

from hexdag_lab.core.runs.steps import StepGrant

from .record import StepEntry
from .tool_calls import AnnouncedCall


class DryRunCall(AnnouncedCall):
    """What runs for a planned action is its stand-in."""

    def decide(self) -> StepGrant:
        if self.intent.kind == "read_only":
            return super().decide()
        if self.intent.kind == "action":
            return StepGrant("refuse", why="its worker does not know dry runs; upgrade hexdag-lab there")
        recorded = self.current.tool(self.intent.key)
        if recorded is not None and self._keeps_result_of(recorded):
            return self.record("done", replays=recorded.id)
        return self.record("running", call=self.intent.id)

    def _keeps_result_of(self, recorded: StepEntry) -> bool:
        """Whether to replay a stand-in's result. A new made-up id would have all later model calls paid again."""
        now, then = self.intent, recorded.intent
        if not now.code or (now.kind, now.code, now.digest) != (then.kind, then.code, then.digest):
            return False
        return recorded.state == "done" and self.current.counts(recorded) and self._is_still_true(recorded)
