"""The calls behind one result of a node: which have got no answer, and what a pass costs if none is replayed."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from hexdag_lab.core.evidence.row_changes import CostOfPass
from hexdag_lab.core.runs.model_calls import FREE
from hexdag_lab.core.runs.run import NodeRecord

from .ledger import CallEntry, CallLedger

PROVIDER_FAILURE = "a failure at the provider, such as an outage, a rate limit or an empty account"
MAX_FAILED_SHARE = 0.05  #: of the rows or the calls; with more, the rest is no longer a sample of all


class NodePass(NamedTuple):
    """The calls of a node, in the order of their ends."""

    entries: Sequence[CallEntry] = ()

    @property
    def answered(self) -> list[CallEntry]:
        """The calls that have an answer."""
        return [entry for entry in self.entries if not entry.receipt.error]

    @property
    def unanswered(self) -> list[CallEntry]:
        """The calls at which the provider has failed, and that no later try has made up for."""
        return [entry for entry in self._last_tries() if entry.receipt.is_transient]

    @property
    def requests(self) -> int:
        """The number of calls without their retries."""
        return len(self.answered) + sum(bool(entry.receipt.error) for entry in self._last_tries())

    def _last_tries(self) -> Iterable[CallEntry]:
        """The last try of each call. Tries are matched by item, or else by key, which `text=False` leaves empty."""
        known = (entry for entry in self.entries if entry.source.item is not None or entry.key)
        return {entry.key if entry.source.item is None else repr(entry.source.item): entry for entry in known}.values()


def pass_of_attempt(ledger: CallLedger, fence: int) -> NodePass:
    """Return the calls of an attempt in a study, where no two have the same fence."""
    return NodePass(_in_order(entry for entry in ledger.entries.values() if entry.source.fence == fence))


def pass_of_result(ledger: CallLedger, node: str, rec: NodeRecord) -> NodePass:
    """Return the calls behind a result in a run. Those of a map may be spread over several attempts."""
    own = (entry for entry in ledger.entries.values() if entry.source.node == node)
    entries = _in_order(entry for entry in own if entry.source.kind.is_real and entry.source.fence <= rec.fence)
    answered = NodePass(entries).answered[-rec.calls.calls :] if rec.calls.calls else []
    first_fence = min((entry.source.fence for entry in answered), default=rec.fence)
    return NodePass([entry for entry in entries if entry.source.fence >= first_fence])


def _in_order(entries: Iterable[CallEntry]) -> list[CallEntry]:
    return sorted(entries, key=lambda entry: entry.seq)


def cost_of(ledger: CallLedger, passes: Iterable[NodePass]) -> CostOfPass | None:
    """Return what some nodes' calls cost together; None if they have made none."""
    receipts = [entry.receipt for one in passes for entry in one.answered]
    if not receipts:
        return None
    # A replay takes no time, and has the text of the call that did.
    sent = (entry.receipt for entry in ledger.entries.values() if not entry.receipt.replayed)
    times = {receipt.text: receipt.seconds for receipt in sent if receipt.text is not None}
    seconds = sum(
        times.get(receipt.text, 0.0) if receipt.replayed and receipt.text else receipt.seconds for receipt in receipts
    )
    prices = [receipt.price for receipt in receipts if receipt.price is not None]
    dollars = float(sum(prices, FREE)) if len(prices) == len(receipts) else None
    models = tuple(sorted({receipt.model for receipt in receipts}))
    is_estimate = any(receipt.is_estimate for receipt in receipts)
    return CostOfPass(len(receipts), dollars, seconds, models, is_estimate=is_estimate)


def too_many_failures(failed: int, total: int, what: str) -> str:
    """Say that too many calls have got no answer for a verdict; "" if they are few enough."""
    if failed <= MAX_FAILED_SHARE * total:
        return ""
    return (
        f"{failed:,} of {total:,} {what} have got no answer, after {PROVIDER_FAILURE}, "
        f"and a verdict allows {100 * MAX_FAILED_SHARE:g} %."
    )
