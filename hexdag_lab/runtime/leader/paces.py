"""`LabPaces`: one pace for each host and model, which all runs and workers share. A new leader learns them anew."""

from __future__ import annotations

from dataclasses import replace
from math import inf

from hexdag_lab.core.machine.messages import CallsReported
from hexdag_lab.core.runs.pacing import PaceReply, PaceTarget, SendSlots, SlotRequest
from hexdag_lab.model_calls.pacing.rule import ModelPace


class LabPaces:
    def __init__(self) -> None:
        self._paces: dict[PaceTarget, ModelPace] = {}
        self._answered_at: dict[PaceTarget, float] = {}
        self._has_paced = False

    def with_reply(self, message: CallsReported, now: float) -> CallsReported:
        """Add to a report what the core is to answer about the pace."""
        request = message.report.pace
        for receipt in message.report.receipts:
            if not (receipt.error or receipt.replayed):
                self._answered_at[receipt.host, receipt.model] = now
        if request is None and not self._has_paced:
            return message
        self._has_paced = True  # from now on, attempts also have to hear that a pace has ended
        for target, pace in list(self._paces.items()):
            if pace.is_over(now, self._answered_at.get(target, -inf)):
                del self._paces[target]
        slots = None if request is None else self._slots_for(request, now)
        targets = tuple(target for target, pace in self._paces.items() if pace.holds_new_calls)
        return replace(message, pace=PaceReply(targets, slots))

    def _slots_for(self, request: SlotRequest, now: float) -> SendSlots:
        target = request.host, request.model
        if target not in self._paces:
            if not request.refusals:
                return SendSlots()
            self._paces[target] = ModelPace(now)
        return self._paces[target].answer(request, now, self._answered_at.get(target, -inf))
