"""The law of actions, judged by the bank's ledger and by what the user has decided. It knows no rule of replay.

A *case* is what the user means by a ticket. It is named by its first key, and stays the same when that is renamed.
"""

from collections import Counter, defaultdict

import hexdag_lab as hx
from tests.simulation.real_lab.program import MAX_UNASKED


class Violation(AssertionError):
    def __init__(self, law, detail):
        super().__init__(f"{law}: {detail}")
        self.law = law


def require(holds, law, detail):
    if not holds:
        raise Violation(law, detail)


class Oracle:
    def __init__(self, bank):
        self._bank = bank
        self._orders_read = 0
        self._cases = {}  # by a later key
        self._booked = defaultdict(list)  # this and the rest by case and tool
        self._approved = defaultdict(list)
        self._wanted_repeats = Counter()
        self._rejected = set()

    def _job(self, key, tool):
        return self._cases.get(key, key), tool

    def booked(self, key, tool):
        return self._booked[self._job(key, tool)]

    def last_order(self, key, tool):
        own = (order for order in reversed(self._bank.orders) if self._job(*order[:2]) == self._job(key, tool))
        return next(own, None)

    # -- what the user has said

    def rename(self, old, new):
        self._cases[new] = self._cases.get(old, old)

    def approve(self, key, tool, arguments, code):
        self._approved[self._job(key, tool)].append((arguments, code))

    def allow_repeat(self, key, tool):
        self._wanted_repeats[self._job(key, tool)] += 1

    def reject(self, key, tool):
        self._rejected.add(self._job(key, tool))

    # -- the laws

    def check_ledger(self):
        for order in self._bank.orders[self._orders_read :]:
            self._orders_read += 1
            job = self._job(order.key, order.tool)
            if order.arguments.get("amount", 0) > MAX_UNASKED:
                approved = self._approved[job]
                require((order.arguments, order.code) in approved, "not approved", f"{order}, but only {approved}")
            if order.receipt:
                self._booked[job].append(order)
                require(len(self._booked[job]) <= 1 + self._wanted_repeats[job], "repeated", self._booked[job])

    def check_result(self, key, tool, result):
        """A finished case has a receipt of its own, unless the user has rejected its call."""
        if isinstance(result, hx.Rejected):
            require(self._job(key, tool) in self._rejected, "skipped", f"nobody has rejected {tool} for {key}")
            return
        receipts = [order.receipt for order in self.booked(key, tool)]
        is_lost = receipts and not result.startswith("receipt")
        require(result in receipts or is_lost, "skipped", f"{tool} for {key} has {result!r}; the bank has {receipts}")

    def check_record(self, actions):
        """The run lists just what has reached the bank, with the arguments that it had there."""
        listed = Counter(f"{step.name}({step.arguments})" for step in actions)
        sent = Counter(f"{order.tool}({order.arguments})" for order in self._bank.orders)
        require(listed == sent, "wrong record", f"never sent: {[*listed - sent]}; not listed: {[*sent - listed]}")
