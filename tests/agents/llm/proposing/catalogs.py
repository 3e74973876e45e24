"""Three catalogs for planners. Each result shows what it was made of, so that a test can tell a wrong wiring."""

from typing import Literal

import hexdag_lab as hx

# -- research


def search(query: str, limit: int = 3) -> list[str]:
    """Search the web, and return the texts of the pages."""
    return [f"page {number} on {query}" for number in range(limit)]


@hx.node(each="pages")
def summarise(page: str) -> str:
    """Summarise a page."""
    return f"summary({page})"


@hx.node(each="firms")
def profile(firm: str, aspect: str) -> str:
    """Write a note on one aspect of a firm."""
    return f"{aspect} of {firm}"


def write(notes: list[str], audience: str = "everybody") -> str:
    """Write a report from notes."""
    return f"report({'; '.join(notes)}) for {audience}"


def critique(text: str) -> list[str]:
    """List the flaws of a text."""
    return [f"flaw({text})"]


def revise(text: str, flaws: list[str]) -> str:
    """Mend the flaws of a text."""
    return f"revised({text}, {flaws[0]})"


def translate(text: str, language: Literal["de", "fr", "es"]) -> str:
    """Translate a text."""
    return f"{language}({text})"


RESEARCH = hx.Catalog(search, summarise, profile, write, critique, revise, translate)

# -- sales

FILES = {
    "2025.csv": ("utf-8", [("north", 10), ("south", 20), ("north", 30)]),
    "2026.csv": ("utf-8", [("north", 70), ("south", 15)]),
    "legacy.csv": ("cp1252", [("north", 4), ("south", 6), ("south", 1)]),
    "raw.csv": ("utf-8", [("north", 8), ("south", None), ("south", 2)]),
}


def read_csv(path: str, encoding: str = "utf-8") -> list[dict]:
    """Read a file of sales, with the columns region and amount."""
    written_as, rows = FILES[path]
    if encoding.lower().replace("windows-", "cp") != written_as:
        raise ValueError(f"{encoding} cannot decode byte 0x80 in {path}; the file looks like {written_as}")
    return [{"region": region, "amount": amount} for region, amount in rows]


def drop_incomplete(rows: list[dict]) -> list[dict]:
    """Drop the rows that lack a value."""
    return [row for row in rows if None not in row.values()]


def total_by(rows: list[dict], column: str) -> dict[str, float]:
    """Sum the amounts for each value of a column."""
    return {key: sum(row["amount"] for row in rows if row[column] == key) for key in {row[column] for row in rows}}


def growth(before: dict[str, float], after: dict[str, float]) -> dict[str, float]:
    """Compute how much each total has grown."""
    return {key: after[key] - before[key] for key in before}


def chart(values: dict[str, float], kind: Literal["bar", "pie"] = "bar") -> str:
    """Draw a chart."""
    return f"{kind} {sorted(values.items())}"


SALES = hx.Catalog(read_csv, drop_incomplete, total_by, growth, chart)

# -- support, mostly without types


def fetch_live(queue):
    """Fetch the texts of a queue's tickets from the help desk."""
    raise ConnectionError("the help desk has been shut down for good (410 Gone)")


def fetch_backup(queue):
    """Fetch the texts of a queue's tickets from last night's backup. Use it only if the help desk has failed."""
    return [f"{queue}: refund me", f"{queue}: it crashes"]


@hx.node(each="texts")
def redact(text):
    """Remove personal data from a text."""
    return text.replace("ann@example.org", "[mail]")


@hx.node(each="tickets")
def classify(ticket):
    """Find the category of a ticket."""
    return "billing" if "refund" in ticket else "bug"


@hx.node(each="tickets")
def draft_reply(ticket, policy, tone: Literal["plain", "formal", "warm"] = "plain"):
    """Draft a reply to a ticket that follows a policy."""
    return f"{tone} reply to '{ticket}' under '{policy}'"


def tally(labels):
    """Count how often each label occurs."""
    return {label: labels.count(label) for label in labels}


def digest(**sections):
    """Put several results into one digest."""
    return {"digest": sorted(sections.values(), key=str)}


SUPPORT = hx.Catalog(fetch_live, fetch_backup, redact, classify, draft_reply, tally, digest)
