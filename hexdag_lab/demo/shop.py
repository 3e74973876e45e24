"""The other system: a shop with orders and a ledger. It knows nothing of the lab, and would pay a refund twice."""

from __future__ import annotations

import json
import os
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

#: `days` have passed since the purchase.
ORDERS: dict[str, dict[str, Any]] = {
    "A-17": {"product": "kettle", "price": 40, "days": 5},
    "A-23": {"product": "desk lamp", "price": 35, "days": 1},
    "B-04": {"product": "espresso machine", "price": 900, "days": 12},
    "B-31": {"product": "blanket", "price": 45, "days": 240},
    "C-12": {"product": "toaster", "price": 29, "days": 90},
    "D-08": {"product": "backpack", "price": 38, "days": 300},
    "E-05": {"product": "monitor", "price": 180, "days": 3},
}


class LedgerLine(NamedTuple):
    """One write, and the id of the process that has made it."""

    order: str
    action: str
    detail: str
    pid: int


@dataclass(frozen=True)
class Shop:
    """A client of the shop. Its `ledger` is a file with a line for each write."""

    ledger: str

    def find(self, order: str) -> dict[str, Any]:
        return {"order": order, **ORDERS[order]}

    def write(self, order: str, action: str, detail: str = "") -> str:
        with Path(self.ledger).open("a", encoding="utf-8") as file:
            file.write(json.dumps(LedgerLine(order, action, detail, os.getpid())) + "\n")
        return f"Done: {action} {detail}".strip()

    def entries(self) -> list[LedgerLine]:
        return [LedgerLine(*json.loads(line)) for line in Path(self.ledger).read_text("utf-8").splitlines()]
