"""The fields of injected data, such as "deps.flight": what their names say, and which of them a yes covers.

A field names the case if it is called `customer`, `user`, `account`, `order` or the like, or ends in `id`, `_no`,
`_number` or `_key`. Such a field keeps counting for a yes, except at a restart of a queue's case or a dict's item,
which its key names. A field with a name like `request_id`, `attempt` or `log` never counts. Neither does a value that
each pass makes for itself: a `uuid4()`, a token of `secrets`, the present time, a folder of `tempfile`, or the process
id.

A finished call is replayed although its data differs in:

- a timestamp, a log, or a field with a name like `count` or `request_id`;
- a `uuid4()`, a token of `secrets`, a `random.random()` or a clock's number that the pass has made, with a warning;
- in a retry or after a crash, a number with a name like `balance` or `total`, the time of day, a folder of `tempfile`
  or the process id, with a warning;
- likewise any other number, a boolean or a `status`, if another field names the case and is unchanged.

A field that differs from a yes for the second time is marked in `step.changing`, and no longer counts, unless it names
the case. The call then runs with a warning.

In a queue's case or a dict's item, other data never makes a call new. Elsewhere it does, apart from the differences
above. So a random id that stands for a new customer belongs inside a tool, where it is recorded.

The same names say which of a tool's globals name the case. If one of those changes, people are asked before an equal
action is replayed, except in a queue: see `worker.steps.case_globals`.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator
from typing import Any

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import first_few

from .steps import StepIntent

MAX_NAMED = 5  #: fields in a sentence

#: Says whose case it is: `customer`, `order_no`. `deps`, `context` and `state` may be a bare id.
_CASE_NAME = re.compile(
    r"(^|_)(account|acct|booking|buyer|card|case|client|contact|context|cust|customer|deps|e?mail|employee|for|guest"
    r"|iban|invoice|item|member|name|order|owner|passenger|patient|payee|payer|person|phone|product|recipient|seller"
    r"|sku|state|student|subscriber|supplier|tenant|ticket|to|user|username|vendor|who|(gu|uu|[a-oq-z])?id|pk)s?$"
    r"|(cust|customer|user|account|order)(id|no|nr)$|_(code|key|no|nr|num|number|ref)$"
)
_OF_PROCESS = re.compile(r"(^|_)(process|random|session|worker)_")  #: whose ids name nobody
#: Says when or how often a tool is called. Other tools count and log in `deps`, and a replay does not repeat that.
_BOOKKEEPING_NAME = re.compile(
    r"(^|_)(attempts?|calls|clock|counter|logs?|nonce|now|started|timestamp|tries|ts)$"
    r"|(^|_)(correlation|invocation|span|trace)_?id$|^(x_)?(req|request|run)_?(uu)?id$"
)


def field_name(path: Iterable[str | int]) -> str:
    """Return the name of a field. All that is in a list belongs to the field of that list."""
    names = []
    for part in path:
        if isinstance(part, int):
            break
        names.append(part)
    return ".".join(names)


def last_words(name: str) -> str:
    """Return "customer_id" for "deps.customerId"."""
    return re.sub(r"(?<=[a-z])(?=[A-Z])|[- ]", "_", name.rpartition(".")[2]).lower()


def names_case(name: str) -> bool:
    words = last_words(name)
    return bool(_CASE_NAME.search(words)) and not _OF_PROCESS.search(words)


def _fields(value: Any, path: tuple[str, ...] = ()) -> Iterator[tuple[str, str]]:
    if not isinstance(value, dict):
        yield field_name(path), json.dumps(value, sort_keys=True)
        return
    for name, part in value.items():
        yield from _fields(part, (*path, name))


def differing_fields(shown: StepIntent, now: StepIntent) -> set[str]:
    """Return the fields that are not as they were shown, except for bookkeeping and what each pass draws anew."""
    if not shown.injected:
        return set()
    old = dict(_fields(json.loads(shown.injected)))
    new = dict(_fields(json.loads(now.injected or "{}")))
    is_unnamed = "/" in shown.subject and not shown.drawn_fields  # release 0.8 has only noted that it drew some
    drawn_again = {name for name, rest in now.drawn_fields if is_unnamed or (name, rest) in shown.drawn_fields}
    differing = {name for name in old.keys() | new.keys() if old.get(name) != new.get(name)}
    return {name for name in differing - drawn_again if not _BOOKKEEPING_NAME.search(last_words(name))}


def excused_fields(changed: Iterable[str], *, is_keyed: bool) -> set[str]:
    """Return those of the fields that have changed once which no longer count if they change again.

    A yes for one customer never passes to the next, unless a key says that the case is the same."""
    return {name for name in changed if is_keyed or not names_case(name)}


def uncovered_fields(shown: StepIntent, now: StepIntent) -> set[str]:
    """Return the fields because of which a yes to `shown` does not cover a call."""
    return differing_fields(shown, now) - excused_fields(shown.changed_fields, is_keyed=now.is_keyed)


def list_fields(names: Iterable[str]) -> str:
    return safe_line(first_few(sorted(names), MAX_NAMED))


def changing_warning(tool: str, names: Iterable[str]) -> str:
    return (
        f"{tool} runs with another {list_fields(names)} than its request has shown, because that keeps changing. "
        "If a yes has to cover it, get it from a read-only tool, whose result is replayed"
    )
