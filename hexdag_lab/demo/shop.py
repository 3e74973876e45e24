"""The other system: a shop with orders and a ledger. It knows nothing of the lab, and would pay a refund twice."""

from __future__ import annotations

import json
import os
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

ORDERS = {
    "A-17": {"product": "kettle", "price": 40},
    "A-23": {"product": "desk lamp", "price": 35},
    "B-04": {"product": "espresso machine", "price": 900},
    "B-31": {"product": "set of mugs", "price": 18},
    "C-12": {"product": "toaster", "price": 29},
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

    def write(self, order: str, action: str, detail: str = "") -> dict[str, Any]:
        with Path(self.ledger).open("a", encoding="utf-8") as file:
            file.write(json.dumps(LedgerLine(order, action, detail, os.getpid())) + "\n")
        return {"done": action}

    def entries(self) -> list[LedgerLine]:
        return [LedgerLine(*json.loads(line)) for line in Path(self.ledger).read_text("utf-8").splitlines()]
