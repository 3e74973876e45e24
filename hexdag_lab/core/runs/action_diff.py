"""Pairs the actions of two passes of one item, and tells a call that does something else from one in other words."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from functools import lru_cache
from itertools import product
from typing import Any, Literal, NamedTuple

MIN_WORDS = 4  #: of prose; a shorter text is likely a name, a state or a label
MAX_PAIRS = 10_000  #: of differing calls that are all compared with each other; more are paired in their order

ChangeKind = Literal["added", "dropped", "changed", "text"]

#: Chinese and Japanese have no blanks, and about two characters to a word.
_WORD = re.compile(r"[\u3040-\u9fff]{1,2}|\w[^\s\u3040-\u9fff]*")
_TOKEN = re.compile(r"[^\s\u3000-\u9fff\uff01\uff0c\"'<>()\[\]*—]+")
_ADDRESS = re.compile(r"@\w|://|^[~.]*/\w|^#[a-z]|\w\w\.[a-z]{2}|:\\")
#: With its sign, or with the letters of an id such as "O-17".
_NUMBER = re.compile(r"(?<!\w)(?:[A-Za-z]+[-_]|-)?\w*\d\w*(?:[-.,:/]\d+)*%?")
_CURRENCY = re.compile(r"[$€£¥₹]")
#: A number is as often an id, so it counts as an amount only under such a name.
_AMOUNT = re.compile(r"(?i)(?:amount|total|price|cost|quantity|(?:^|_)(?:qty|sum|fee|cents|dollars|usd|euros?))$")
_DECIMAL = re.compile(r"-?\d{1,18}(\.\d+)?")
#: JSON, SQL and shell commands have blanks too, but each of their words counts.
_CODE = re.compile(
    r"\A\s*(?:[\[{]+\s*\"|SELECT\s|[a-z][\w ]{0,30} --?[a-z]"
    r"|(?i:select \*|insert into |delete from |update \S+ set |(?:create|alter|drop|truncate) table ))"
)


class ActionCall(NamedTuple):
    """A call of a tool that acts.

    Attributes:
        arguments: As JSON data, with secrets masked.
        digest: Identifies the tool and its real arguments.
        is_whole: False if `arguments` were cut, or not stored.
    """

    tool: str
    arguments: Mapping[str, Any]
    digest: str
    is_whole: bool = True


class ActionChange(NamedTuple):
    """One difference between two passes. A side without the call has None in place of its arguments."""

    tool: str
    change: ChangeKind
    before: Mapping[str, Any] | None
    after: Mapping[str, Any] | None


def diff_actions(before: Sequence[ActionCall], after: Sequence[ActionCall]) -> list[ActionChange]:
    """Return the differences, those of text last. The order of calls does not count, since tools may run at once."""
    old = _without_equal(before, after)
    new = _without_equal(after, before)
    changes = []
    for tool in dict.fromkeys(call.tool for call in (*old, *new)):
        changes += _diff_tool([call for call in old if call.tool == tool], [call for call in new if call.tool == tool])
    return sorted(changes, key=lambda change: change.change == "text")


def amounts_in(calls: Sequence[ActionCall], tool: str) -> defaultdict[str, float]:
    """Return the sum of each argument of a tool that looks like an amount."""
    sums = defaultdict[str, float](int)
    for name, value in (pair for call in calls if call.tool == tool for pair in call.arguments.items()):
        if _AMOUNT.search(name) and _DECIMAL.fullmatch(str(value)):
            sums[name] += float(value)
    return sums


def _without_equal(calls: Sequence[ActionCall], others: Sequence[ActionCall]) -> list[ActionCall]:
    """Each of the others cancels one call, so a second equal refund is left."""
    unused = Counter(call.digest for call in others)
    left = []
    for call in calls:
        unused[call.digest] -= 1
        if unused[call.digest] < 0:
            left.append(call)
    return left


def _diff_tool(old: list[ActionCall], new: list[ActionCall]) -> list[ActionChange]:
    """Compares two lists of calls of one tool, and labels each call as dropped, added, reworded or changed."""
    partners = _pair(old, new)
    paired = set(partners.values())
    changes = [
        ActionChange(call.tool, "dropped", call.arguments, None) for at, call in enumerate(old) if at not in paired
    ]
    for at, call in enumerate(new):
        if at not in partners:
            changes.append(ActionChange(call.tool, "added", None, call.arguments))
            continue
        earlier = old[partners[at]]
        kind: ChangeKind = "text" if is_reworded(earlier, call) else "changed"
        changes.append(ActionChange(call.tool, kind, earlier.arguments, call.arguments))
    return changes


def _pair(old: list[ActionCall], new: list[ActionCall]) -> dict[int, int]:
    """Return the index of each new call's old one. The calls that are most alike are paired first."""
    if len(old) * len(new) > MAX_PAIRS:
        return {at: at for at in range(min(len(old), len(new)))}
    pairs = product(range(len(old)), range(len(new)))
    partners: dict[int, int] = {}
    for then, now in sorted(pairs, key=lambda pair: _distance(old[pair[0]], new[pair[1]])):
        if now not in partners and then not in partners.values():
            partners[now] = then
    return partners


def _distance(old: ActionCall, new: ActionCall) -> tuple[int, list[bool]]:
    """How many arguments differ, then which. In a tie earlier ones count more, as they tend to name the subject."""
    names = {**old.arguments, **new.arguments}
    differing = [not is_same_but_for_prose(old.arguments.get(name), new.arguments.get(name)) for name in names]
    return sum(differing), differing


def is_reworded(old: ActionCall, new: ActionCall) -> bool:
    """Whether two calls differ, and are known to differ only in prose."""
    is_visible = old.is_whole and new.is_whole and old.arguments != new.arguments
    return old.tool == new.tool and is_visible and is_same_but_for_prose(old.arguments, new.arguments)


def is_same_but_for_prose(old: Any, new: Any) -> bool:
    """Compare JSON data. Texts of four words or more may differ, if they have the same numbers and addresses."""
    if isinstance(old, Mapping) and isinstance(new, Mapping):
        names = _argument_names(old)
        return names == _argument_names(new) and all(is_same_but_for_prose(old[name], new[name]) for name in names)
    if isinstance(old, list | tuple) and isinstance(new, list | tuple):  # the journal turns lists into tuples
        return len(old) == len(new) and all(map(is_same_but_for_prose, old, new, strict=False))
    if isinstance(old, str) and isinstance(new, str) and old != new:
        facts = _facts_in(old)
        return facts is not None and facts == _facts_in(new) and not _has_other_currency(old, new)
    return bool(old == new) and isinstance(old, bool) == isinstance(new, bool)


def _argument_names(arguments: Mapping[str, Any]) -> set[str]:
    """Return the keys, without the empty `self` that 0.8 has recorded for a method of an object without data."""
    return {name for name, value in arguments.items() if (name, value) != ("self", {})}


def strip_wording(value: Any) -> Any:
    """Return JSON data in which each piece of prose is reduced to its numbers, addresses and currencies."""
    if isinstance(value, Mapping):
        return {name: strip_wording(inner) for name, inner in value.items()}
    if isinstance(value, list | tuple):
        return [strip_wording(inner) for inner in value]
    if isinstance(value, str) and (facts := _facts_in(value)) is not None:
        return {"prose": sorted(facts.union(_CURRENCY.findall(value)))}
    return value


def is_prose(value: Any) -> bool:
    return isinstance(value, str) and _facts_in(value) is not None


@lru_cache(maxsize=256)  # pairing looks at each text many times
def _facts_in(text: str) -> frozenset[str] | None:
    """Return the numbers and the addresses of prose; None for any other text."""
    if len(_WORD.findall(text)) < MIN_WORDS or _CODE.match(text):
        return None
    facts = set()
    for token in _TOKEN.findall(text.replace("</", "<")):  # a closing tag is no path
        if _ADDRESS.search(token):
            facts.add(token.rstrip(".,;:!?"))
        else:
            facts.update(_NUMBER.findall(_CURRENCY.sub("", token)))
    return frozenset(facts)


def _has_other_currency(old: str, new: str) -> bool:
    """Whether two texts have different currency signs. "$40" may become "40 dollars", but not "€40"."""
    before = set(_CURRENCY.findall(old))
    after = set(_CURRENCY.findall(new))
    return bool(before and after) and before != after
