"""Describes the statements that make a client, whatever the order in which their cells ran."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.base.canon import digest
from hexdag_lab.core.dag.code.syntax import parsed

from .history import PastStatement
from .recipe import summary_of


def unordered_digest(statements: Iterable[str]) -> bytes:
    """Return a digest in which a statement counts by its text, and by the statements whose results it reads.

    So two tools may be defined in any order, or twice. But `@agent.tool` reads and changes `agent`, so the order of
    two such statements counts, as it does for the model."""
    latest: dict[str, bytes] = {}  # for each name, the statement that has last bound or changed it
    every = set[bytes]()
    for text in statements:
        statement = PastStatement(parsed(text).body[0])
        reads = statement.reads if statement.always_binds else statement.reads | statement.binds
        own = digest(summary_of(text).content, *(latest.get(name, b"") for name in sorted(reads)))
        every.add(own)
        # No statement binds a module, so `@hx.tool` is no change of `hx`.
        changed = statement.changed_names & latest.keys()
        latest.update(dict.fromkeys(statement.binds | changed, own))
    return digest(*sorted(every), *(latest[name] for name in sorted(latest)))
