"""`split_thoughts`: takes a model's thoughts out of its text, where a server without a reasoning parser leaves them.

Some chat templates open the thoughts themselves, so that the text has only their end:
https://docs.vllm.ai/en/latest/features/reasoning_outputs.html
A tag that stands in a sentence, in code or in JSON is only mentioned, and stays.
"""

import json
import re
from collections.abc import Iterator
from typing import NamedTuple

_NAMES = ("think", "thinking", "thought", "reasoning", "seed:think")
#: the closing tag of each opening one; the last two are Magistral's and Kimi's
_ENDS = {f"<{name}>": f"</{name}>" for name in _NAMES} | {"[THINK]": "[/THINK]", "◁think▷": "◁/think▷"}
_STARTS = {end: start for start, end in _ENDS.items()}
#: After the answer has begun, these are more likely elements of the XML that somebody has asked for.
_ONLY_AT_START = ("<thought>", "<reasoning>")
_TAG = re.compile("|".join(map(re.escape, [*_ENDS, *_STARTS])))
_CODE_OR_TAG = re.compile(rf"(?ms)^ *```.*?^ *```|(?<!`)`[^`\n]+`(?!`)|(?P<tag>{_TAG.pattern})")
_SENTENCE_BEFORE = re.compile(r"(?:[\w:] |[(“‘])\Z")
_SENTENCE_END = re.compile(r"\w[.!?]\Z")
_SENTENCE_AFTER = re.compile(r" [a-z]|[.,;:!?)…”’]|[\"'](?!\w)")


class SplitText(NamedTuple):
    thoughts: str
    answer: str


def has_thought_tag(text: str) -> bool:
    return _TAG.search(text) is not None


def split_thoughts(text: str) -> SplitText:
    """Return the thoughts in a text, and the rest. A text without thoughts stays exactly as it is."""
    if not has_thought_tag(text) or _is_json(text):
        return SplitText("", text)
    thoughts = []
    while (split := _leading_thoughts(text) or _inner_thoughts(text)) is not None:
        thoughts.append(split.thoughts.strip())
        text = split.answer.strip()
        if _is_json(text):
            break
    return SplitText("\n\n".join(filter(None, thoughts)), text)


def _leading_thoughts(text: str) -> SplitText | None:
    """Split a text that begins with an opening tag. Without its end, all of the text is thoughts."""
    start = _TAG.match(text.lstrip())
    if start is None or start[0] not in _ENDS:
        return None
    rest = start.string[start.end() :]
    split = _split_at(_ENDS[start[0]], rest) or SplitText(rest, "")
    # As in "<think> and </think> are tags".
    has_ended = split.thoughts.endswith("\n") or _SENTENCE_END.search(split.thoughts.rstrip())
    goes_on = _SENTENCE_AFTER.match(split.answer) and not has_ended
    is_subject = _SENTENCE_AFTER.match(rest) and (split.thoughts == rest or goes_on)
    return None if is_subject else split


def _inner_thoughts(text: str) -> SplitText | None:
    """Split off the first thoughts that end in a text: from their opening tag, or else from the text's beginning."""
    for tag in _used_tags(text):
        before, after = text[: tag.start()], text[tag.end() :]
        if tag[0] in _STARTS and not _has_open(_STARTS[tag[0]], before):
            return SplitText(before, after)
        if tag[0] in _ENDS and tag[0] not in _ONLY_AT_START and (split := _split_at(_ENDS[tag[0]], after)):
            return SplitText(split.thoughts, before + split.answer)
    return None


def _split_at(closing_tag: str, text: str) -> SplitText | None:
    """Split a text where its thoughts end. They may mention their closing tag before that."""
    used_places = (tag.start() for tag in _used_tags(text) if tag[0] == closing_tag)
    place = next(used_places, text.find(closing_tag))
    if place < 0:
        return None
    return SplitText(text[:place], text[place + len(closing_tag) :])


def _has_open(opening_tag: str, text: str) -> bool:
    """Whether a text has begun an element or an example with this tag, as in "write <think>your notes"."""
    since_last_end = text.rpartition(_ENDS[opening_tag])[2]
    with_attributes = f"{re.escape(opening_tag[:-1])}.*?{re.escape(opening_tag[-1])}"
    return re.search(f"(?>{with_attributes})(?!`|{_SENTENCE_AFTER.pattern})", since_last_end) is not None


def _used_tags(text: str) -> Iterator[re.Match[str]]:
    """Yield the tags that are not merely mentioned."""
    for found in _CODE_OR_TAG.finditer(text):
        before = text[max(0, found.start() - 2) : found.start()]
        is_in_sentence = _SENTENCE_BEFORE.search(before) or _SENTENCE_AFTER.match(text, found.end())
        if found["tag"] and (_SENTENCE_END.search(before) or not is_in_sentence):
            yield found


def _is_json(text: str) -> bool:
    try:
        json.loads(text, strict=False)
    except ValueError, RecursionError:
        return False
    return True
