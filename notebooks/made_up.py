"""Invented documents for the tutorials: 200 invoices, and the web pages of three makers of heat pumps."""

from __future__ import annotations

import pandas as pd

_SUPPLIERS = ("Alder Paper", "Birch Tools", "Cedar Freight", "Elm Catering", "Fir Electric", "Oak Print")
_SMALL_PRINT = "Payment is due within thirty days, and the goods remain our property until then. " * 110
_PAGES = {
    "Aerwarm": "Aerwarm costs $9,800, and runs at 48 dB. It comes in three sizes.",
    "Borealis": "Borealis costs $11,200, and runs at 39 dB. It works down to -28 degrees.",
    "Calora": "Calora costs $7,900, and runs at 52 dB. It is installed in a day.",
}


def read_invoices() -> pd.DataFrame:
    rows = [{"file": f"invoice-{number:03}.txt", "text": _invoice(number)} for number in range(200)]
    return pd.DataFrame(rows)


def _invoice(number: int) -> str:
    """Return an invoice's text. A few have a comma in their total, and a few come from a collection agency."""
    total = 20 + number * 3719 % 90_000 / 100
    if number % 45 == 22:
        total += 1000
    lines = [f"From: {_SUPPLIERS[number % len(_SUPPLIERS)]}", f"Total: {total:,.2f}", _SMALL_PRINT]
    if number % 70 == 31:
        lines.insert(0, "Collected by: Swift Debt Collection")
    return "\n".join(lines)


def download(maker: str) -> str:
    if maker == "Calora":
        raise OSError("the site of Calora is down")
    return _PAGES[maker]


def download_archived(maker: str) -> str:
    return _PAGES[maker]
