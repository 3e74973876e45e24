"""Finds the numbers in an agent's words that its sources do not have.

A number is found if a number in a source rounds to it. It is read in every way that a language may mean it, so nobody
has to know the language: "1,234" is both 1234 and 1.234. Signs and labels are ignored, so being found proves little.

    >>> unfound_numbers("33.3% of 1,2 Mio. left in Q3, 38% more.", results=["{'rate': 0.33333, 'n': 1204311}"])
    ('38%',)
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Collection, Iterable, Iterator
from math import isfinite
from typing import NamedTuple

NOT_IN_RESULT = "not in the result"  #: how such a number is marked
_MAX_PROSE = 200_000  #: characters of a result that is read as words, which is much slower
_LOOK_BACK = 24  #: characters before a number that may qualify it

#: The words after a number, by the power of ten that they stand for. A German "Billion" is an English trillion.
_UNITS = {
    -3: "‰",
    -2: r"%|％|٪|per ?cent(?:age points?)?|pct|pp|points?|prozent\w*|个百分点|(?:في ال|بال)ما?ئة",
    3: r"k|thousand|tsd|tausend|mille|mil|千(?!万)|[أا]لف\w*|آلاف",
    4: "万|萬",
    5: "lakhs?",
    6: r"m|mn|mm|mio|mill?i[oó]n\w*|mill[oó]n\w*|百万|مليون\w*|ملايين",
    7: "crores?|千万",
    8: "億|亿",
    9: r"b|bn|billions?|mrd|milliard\w*|مليار\w*",
    12: r"tn|trillions?|billion(?:en)?|万亿|تريليون\w*",
}
_SPACE = "[ \u00a0\u202f\u2009]"
_UNIT_PATTERNS = {power: re.compile(rf"{_SPACE}?(?:{unit})(?![a-z])", re.I) for power, unit in _UNITS.items()}
_PER_CENT_BEFORE = re.compile(r"(?:百分之|(?<![\d ])[%٪]|\s[%٪])$")
_ABOUT = re.compile(
    r"(?:[~≈约約近]|\b(?:about|around|roughly|nearly|almost|some|approx\w*\.?|over|under|than|etwa|rund|ca\.|knapp|fast"
    r"|über|حوالي|نحو|قرابة))\W{0,4}$",
    re.I,
)
_RANGE = re.compile(r" ?(?:[-–—~至到]|to|and|bis|und|إلى) ?[$€£¥]?\d[\d.,٫]*")

_GROUP_MARK = re.compile(rf"{_SPACE}|['’٬]")
_GROUPED = re.compile(r"\d{1,3}(?:_\d{2,3})*_\d{3}")  # India has groups of two
_DIGITS = rf"\d{{1,3}}(?:(?:{_GROUP_MARK.pattern})\d{{3}})+(?!\d)(?:[.,٫]\d+)?|\d+(?:[.,٫]\d+)*|(?<![\w.])\.\d+"
_MONTH = (
    r"(?:(?<![A-Za-z])(?:Jan(?:uary?)?|Feb(?:ruary?)?|Mar(?:ch)?|März|Apr(?:il)?|Ma[iy]|Ju(?:n[ei]?|l[iy]?)|Aug(?:ust)?"
    r"|Sep(?:t|tember)?|O[ck]t(?:ober)?|Nov(?:ember)?|De[cz](?:ember)?)(?![A-Za-z])"
    r"|يناير|فبراير|مارس|[أا]بريل|مايو|يونيو|يوليو|[أا]غسطس|سبتمبر|[أا]كتوبر|نوفمبر|ديسمبر)"
)
_ENDS = r"(?![.,٫٬]?\d| ?[%％٪])"
_DAY = rf"(?:[012٠١٢]?\d|3[01]|٣[٠١]){_ENDS}"
_DAYS = rf"{_DAY}(?:\.? ?[-–] ?{_DAY})?"
_YEAR = r"(?:19|20|١٩|٢٠)\d\d"
_LEVEL = r"(?:90|95|99|٩٥|٩٩|10|5|1|٥) ?[%％٪]"
_TIMESTAMP = r"\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d[\d:.+]*)?"
#: Digits that claim nothing about the data.
_NO_CLAIMS = (
    r"https?://\S+",
    r"^[ \t>#*_-]{0,12}\d{1,3}(?:[.)](?=[\s*_])|[、．）])|[(（]\d[)）](?= ?[a-z\u0600-\u9fff])",  # of a list
    _TIMESTAMP,
    rf"\d\d?[./-]\d\d?[./-]{_YEAR}|{_YEAR}[./]\d\d?[./]\d\d?|\d\d?/\d\d?/\d\d(?!\d)|\d\d?/{_YEAR}|\d\d?:\d\d(?::\d\d)?",
    r"(?<=[aou]m )\d\d?\.\d\d?\.(?!\d)",  # am 31.12.
    rf"{_MONTH}\.? {_DAYS}|{_DAYS}\.? {_MONTH}|\d\d? ?(?:月|日|号|季度)|\d\d?\. ?(?:Quartal|Halbjahr|Woche)",
    rf"(?<![$€£¥]){_YEAR}(?:[-–/]\d\d{_ENDS})?{_ENDS}(?! ?[$€£¥元万])",
    r"\d+(?:st|nd|rd|th)\b|第 ?\d+|#\d+",
    rf"(?i:\b(?:top|week|quarter|step|figure|KW|Quartal)|الربع|前) ?\d\d?{_ENDS}",
    rf"(?i:\bper|\bpro|\bje) 10{{1,3}}(?:[., ]?000)*{_ENDS}|\bper 1,000{_ENDS}",
    r"(?i:(?<![a-z])p(?:[- ](?:values?|wert)|值)?[*_]? ?(?:[<>≤≥]=?|below|above|unter|小于)|α ?=|alpha ?(?:=|of))"
    r" ?[0٠]?[.,٫](?:0{0,3}1|0{1,2}5|٠{0,3}[١٥])0?(?!\d)",
    rf"(?:0?[.,]0[15]|{_LEVEL})[- 的]?(?i:[ck]onfiden|credible|[CK]I\b|signifi[ck]an|level|niveau|置信|显著)",
    rf"(?i:(?:confidence|significance) (?:level|interval)(?: of)?|ثقة|置信(?:区间|水平)为?) ?{_LEVEL}",
)
# A letter before digits makes them a name, as in Q3 or SKU-12, unless it ends a currency.
_STARTS = r"(?:(?<![A-Za-z\d])(?<![A-Za-z\d]_)(?<![A-Za-z]-)(?<!\d[.,٫])|(?<=USD|EUR|CHF|GBP|RMB))"
_IN_WORDS = re.compile(
    rf"{_STARTS}(?:{'|'.join(_NO_CLAIMS)}|(?P<digits>{_DIGITS})(?:[eE](?P<exponent>[-+−]?\d{{1,3}})(?!\w))?)", re.M
)
#: In a table, a comma stands between two numbers. The digits of an id such as a174be are none.
_IN_TABLE = re.compile(rf"{_TIMESTAMP}|(?<![A-Za-z\d])(\d+(?:\.\d+)?(?:[eE][-+]?\d{{1,3}}(?!\w))?)")
_TABLE_HEADING = re.compile(r", [\d,]+ rows?\b|[A-Za-z_],\w")
_QUOTED = re.compile(r"\"[^\"\n]*\"|'[^'\n]*'")
_COUNT = re.compile(r"(?<![\d,])(\d+(?:,\d{3})*) (?:rows?|items?|missing)\b")


class WrittenNumber(NamedTuple):
    """A number with its unit, and its place in the words."""

    start: int
    end: int
    text: str


class _Meaning(NamedTuple):
    """One way to read a number: "1.2" is 12 steps of 0.1, so it stands for all from 1.15 to 1.25."""

    value: float
    step: float


def unfound_numbers(
    words: str, *, results: Iterable[str], asked: Iterable[str] = (), inputs: str = ""
) -> tuple[str, ...]:
    """Return the numbers of `words` that no source has, each once, as they are written.

    Args:
        words: What an agent has written.
        results: Each result as the text that the model has seen.
        asked: What people have written: the question, the notes and the rules.
        inputs: The description of the inputs. Only its counts of rows and gaps are used, since the values of its
            sample rows would mostly match by chance.
    """
    known_numbers = set(_counts_in(inputs))
    for result in results:
        known_numbers.update(_values_in_result(result))
    for text in asked:
        known_numbers.update(_values_in_words(text))
    ordered_numbers = sorted(known_numbers)
    texts = (
        number.text
        for number, meanings in _numbers_in(words)
        if not any(_has(ordered_numbers, meaning) for meaning in meanings)
    )
    return tuple(dict.fromkeys(texts))


def places_of_numbers(words: str, texts: Collection[str]) -> list[WrittenNumber]:
    """Return where the numbers that `unfound_numbers` has given stand. The 3 of "Q3" or "13" is no such place."""
    if not texts:
        return []
    return [number for number, _ in _numbers_in(words) if number.text in texts]


def _has(ordered_numbers: list[float], meaning: _Meaning) -> bool:
    slack = meaning.step / 2 + meaning.value * 1e-12  # floats are not exact, and a half is rounded either way
    place = bisect_left(ordered_numbers, meaning.value - slack)
    return isfinite(slack) and place < len(ordered_numbers) and ordered_numbers[place] <= meaning.value + slack


# -- sources


def _counts_in(text: str) -> list[float]:
    return [float(count.replace(",", "")) for count in _COUNT.findall(text)]


def _values_in_result(text: str) -> Iterator[float]:
    yield from _plain_values(text)
    yield from _counts_in(text)
    # Code may have formatted a number, as in "$1,204". In a table, such a cell is in quotes.
    is_table = len(text) > _MAX_PROSE or _TABLE_HEADING.search(text) is not None
    for part in set(_QUOTED.findall(text)) if is_table else [text]:
        yield from _values_in_words(part)


def _values_in_words(text: str) -> Iterator[float]:
    for _, meanings in _numbers_in(text):
        yield from (meaning.value for meaning in meanings)
    for match in _IN_WORDS.finditer(text):
        if match["digits"] is None:  # "the top 5" claims nothing, but lets an answer speak of 5 shops
            yield from _plain_values(match[0])


def _plain_values(text: str) -> Iterator[float]:
    return map(float, filter(None, _IN_TABLE.findall(text)))


# -- words


def _numbers_in(words: str) -> Iterator[tuple[WrittenNumber, list[_Meaning]]]:
    for match in _IN_WORDS.finditer(words):
        if match["digits"] is None:
            continue
        start, end = match.span()
        before = words[max(0, start - _LOOK_BACK) : start]
        units = _units_at(words, end)
        powers = {0, *units}  # with 0, since the result may be in that unit already
        if _PER_CENT_BEFORE.search(before):
            powers.add(-2)
        if not units and (rest_of_range := _RANGE.match(words, end)):  # as in "10 to 15%"
            powers.update(_units_at(words, rest_of_range.end()))
        exponent = int((match["exponent"] or "0").replace("−", "-"))
        meanings = [
            _Meaning(float(f"{digits}e{last + exponent + power}"), float(f"1e{last + exponent + power}"))
            for digits, last in _readings(match["digits"], is_rough=_ABOUT.search(before) is not None)
            for power in powers
        ]
        end = max(units.values(), default=end)
        if meanings:  # a version such as 1.2.3 has none
            yield WrittenNumber(start, end, words[start:end]), meanings


def _units_at(words: str, place: int) -> dict[int, int]:
    """Return where each unit that begins here ends, by its power of ten."""
    matches = {power: pattern.match(words, place) for power, pattern in _UNIT_PATTERNS.items()}
    return {power: match.end() for power, match in matches.items() if match is not None}


def _readings(written: str, *, is_rough: bool) -> Iterator[tuple[str, int]]:
    """Yield the digits that count, and the power of ten of the last one. "1,234" gives ("1234", 0) and ("1234", -3)."""
    written = _GROUP_MARK.sub("_", written).replace("٫", ".")
    for decimal_mark, group_mark in (".,", ",."):
        whole, _, fraction = written.replace(group_mark, "_").partition(decimal_mark)
        has_wrong_groups = "_" in whole and (whole.startswith("0") or not _GROUPED.fullmatch(whole))
        if has_wrong_groups or (fraction and not fraction.isdecimal()):
            continue
        whole = whole.replace("_", "")
        yield whole + fraction, -len(fraction)
        # "6,300,000" is rounded, but "300" is only if it says so.
        leading_digits = whole.rstrip("0٠")
        is_rounded = is_rough or (len(leading_digits) >= 2 and len(whole) >= 4)
        if leading_digits and not fraction and is_rounded:
            yield leading_digits, len(whole) - len(leading_digits)
