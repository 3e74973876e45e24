"""Whether an answer's code reads the clock. Only its text can tell, since libraries read the clock all the time."""

from __future__ import annotations

import ast
import re
from functools import lru_cache

from hexdag_lab.core.dag.code.syntax import tree_or_none

_CLOCK = re.compile(
    r"\b(now|today|utcnow|current_(date|time|timestamp)|localtime(stamp)?|gmtime)\b"
    r"|\btime\.(time|time_ns|strftime)\b|\bfrom time import .*\b(time|time_ns|strftime)\b|\bimport time as\b",
    re.IGNORECASE,  # as in SQL
)
_ESCAPED_SPACE = re.compile(r"\\[nrt]")


@lru_cache(maxsize=1024)
def reads_clock(source: str) -> bool:
    """Whether some code names the present time, also in a text such as a query. Comments do not count."""
    tree = tree_or_none(source)
    return tree is not None and _CLOCK.search(_ESCAPED_SPACE.sub(" ", ast.unparse(tree))) is not None
