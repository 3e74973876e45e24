"""`SentCopy`: the copy of a task's conversation that a provider gets. It has the pictures, and the cuts.

The conversation itself has whole results, and only the ids of pictures. The journal, replays and recordings use that,
so they hold no images, and do not depend on what a server has refused.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from typing import NamedTuple

from pydantic_ai.exceptions import ModelHTTPError, UserError
from pydantic_ai.messages import (
    BinaryContent,
    ModelMessage,
    ModelRequest,
    ModelResponse,
    ToolReturnPart,
    UserPromptPart,
)

from hexdag_lab.agents.llm.whole_inputs import LONGER_CONTEXT
from hexdag_lab.agents.models.config import ContextFull, Endpoint
from hexdag_lab.agents.models.requests import ModelAttempt
from hexdag_lab.agents.prompts.shown_pictures import ShownPicture
from hexdag_lab.core.base.wording import counted, listed
from hexdag_lab.worker.surroundings.notices import warn_user

from .empty_answers import is_empty_answer
from .tool_results import ResultFacts

MAX_PICTURES = 8  #: of one result. So many of the latest always stay in a request; Mistral takes no more
MAX_IN_REQUEST = 20  #: pictures; Anthropic has stricter rules for more
PICTURE_SIZE = 6000  #: characters that take about as many tokens as a picture
MIN_ROOM = 400  #: characters that stay of a result; both ends of its frame are among them
MIN_SHARE = 8  #: one cut leaves at least an eighth of what can be cut, even if the rest is most of the request
MAX_NAMED = 3  #: results in an error
#: what servers answer to an image that they do not take, often without saying why
_REFUSALS = (400, 415, 422)

SendRequest = Callable[[list[ModelMessage]], Awaitable[ModelResponse]]


class _Passage(NamedTuple):
    """A result of a tool, or the prompt: a part of the conversation that can have pictures."""

    place: tuple[int, int]  #: the positions of its message, and of its part in that
    part: ToolReturnPart | UserPromptPart
    facts: ResultFacts

    @property
    def text(self) -> str:
        return str(self.part.content)

    @property
    def source(self) -> str:
        return self.part.tool_name if isinstance(self.part, ToolReturnPart) else "the inputs of a node"

    @property
    def picture_count(self) -> int:
        """How many of its pictures may be sent."""
        return min(len(self.facts.pictures), MAX_PICTURES)

    @property
    def size(self) -> int:
        return len(self.text) + PICTURE_SIZE * self.picture_count


class _Copy(NamedTuple):
    messages: list[ModelMessage]
    cut_results: list[str]  #: the tools of whose results it has only a part


class SentCopy:
    """What one attempt has learned from refusals. `pictures` are those of its prompt.

    Attributes:
        has_changed_history: Whether a request has differed from an earlier one in more than its new messages.
    """

    def __init__(self, pictures: Sequence[ShownPicture]) -> None:
        self._prompt = ResultFacts(tuple(pictures))
        self._rooms: dict[str, int] = {}  # by the text of a result, so a page that is fetched again has its cut
        self._picture_limits: dict[Endpoint, int] = {}  # of those that have refused more in one request
        self.has_changed_history = False

    async def send(self, messages: list[ModelMessage], attempt: ModelAttempt, send: SendRequest) -> ModelResponse:
        """Send the copy of a conversation, and again with fewer pictures, or none, if the server refuses those."""
        if any(map(is_empty_answer, messages)):
            # OpenAI refuses thoughts that nothing follows.
            messages = list(map(_without_lone_thoughts, messages))
            self.has_changed_history = True
        endpoint, passages = attempt.endpoint, self._passages(messages)
        has_pictures = any(passage.facts.pictures for passage in passages)
        if not has_pictures and not self._rooms:
            return await send(messages)
        limit = known_limit = self._picture_limits.get(endpoint, MAX_IN_REQUEST)
        while True:
            # This decodes the pictures.
            copy, attempt.cut_results = await asyncio.to_thread(self._copy, messages, passages, limit)
            try:
                response = await send(copy)
                break
            except Exception as error:
                image_count = _count_images(copy)
                if not image_count or not _may_refuse_images(error, attempt):
                    raise
                limit = MAX_PICTURES if image_count > MAX_PICTURES else 0
        self._picture_limits[endpoint] = limit  # only an answer shows that the images were the cause
        attempt.question.saw_pictures(_count_images(copy) >= len(self._prompt.pictures))
        if known_limit and not limit:
            problem = f"{endpoint.name} at {endpoint.host} refuses a request with images"
            warn_user(f"{problem}, so it has worked without seeing them; use a model that takes images")
        return response

    def halve(self, messages: list[ModelMessage]) -> bool:
        """Cut the longest results of read-only tools until the copy has half its size. Return whether any was cut."""
        passages = self._passages(messages)
        cuttable = [passage for passage in passages if passage.facts.is_read_only]
        sizes = [self._room(passage) for passage in cuttable]
        total = _length(messages) + sum(self._room(passage) - len(passage.text) for passage in passages)
        wanted = max(sum(sizes) - total // 2, sum(sizes) // MIN_SHARE)
        room = max(_level(sizes, wanted), MIN_ROOM)
        too_long = [passage for passage in cuttable if self._room(passage) > room]
        self._rooms |= {passage.text: room for passage in too_long}
        for source in dict.fromkeys(passage.source for passage in too_long):
            warn_user(
                f"a result of {source} is too long for the model's context, so the model gets only a part of it; "
                f"let {source} return less, or {LONGER_CONTEXT}"
            )
        return bool(too_long)

    def longest_results(self, messages: list[ModelMessage]) -> str:
        """Return a sentence on the results that fill a conversation, with the fix; empty if there are none."""
        sizes: dict[str, int] = {}
        for passage in self._passages(messages):
            if isinstance(passage.part, ToolReturnPart) and passage.size > MIN_ROOM:
                kind = "" if passage.facts.is_read_only else "the action "
                name = kind + passage.part.tool_name
                sizes[name] = sizes.get(name, 0) + passage.size
        if not sizes:
            return ""
        longest_first = sorted(sizes, key=lambda name: -sizes[name])
        names = listed([f"{name} ({sizes[name]:,} characters)" for name in longest_first], most=MAX_NAMED)
        return f"The longest results are those of {names}; let the tools return less"

    def _room(self, passage: _Passage) -> int:
        if not passage.facts.is_read_only:
            return passage.size
        return self._rooms.get(passage.text, passage.size)

    def _passages(self, messages: list[ModelMessage]) -> list[_Passage]:
        passages = []
        for number, message in enumerate(messages):
            for position, part in enumerate(message.parts):
                if isinstance(part, ToolReturnPart) and isinstance(part.metadata, ResultFacts):
                    passages.append(_Passage((number, position), part, part.metadata))
                elif isinstance(part, UserPromptPart) and not passages:
                    passages.append(_Passage((number, position), part, self._prompt))
        return passages

    def _copy(self, messages: list[ModelMessage], passages: list[_Passage], limit: int) -> _Copy:
        copy = list(messages)
        cut_results = set[str]()
        free_places = _places_for_pictures(passages, limit)
        for passage in reversed(passages):  # the model has seen the older pictures, and has just asked for the latest
            room = self._room(passage)
            if room == passage.size and not passage.facts.pictures:
                continue
            wanted = passage.picture_count
            if room < passage.size:  # a long text leaves half of the room to its pictures
                wanted = min(wanted, (room - min(len(passage.text), room // 2)) // PICTURE_SIZE)
            most = min(wanted, free_places)
            images, broken = _images(passage.facts.pictures, most)
            free_places -= most
            lines = [_cut(passage.text, room - wanted * PICTURE_SIZE)]
            lines += _picture_notes(passage, len(images), broken, is_cut=room < passage.size, takes_images=limit > 0)
            text = "\n".join(lines)
            _put(copy, passage, [text, *images] if images else text)
            is_answered = passage.place[0] < len(messages) - 1
            if is_answered and (room < passage.size or most < wanted):
                self.has_changed_history = True
            lacks_pictures = len(images) < len(passage.facts.pictures) and not is_answered  # else it may have seen them
            if isinstance(passage.part, ToolReturnPart) and (room < passage.size or lacks_pictures):
                cut_results.add(passage.source)
        return _Copy(copy, sorted(cut_results))


def _without_lone_thoughts(message: ModelMessage) -> ModelMessage:
    return replace(message, parts=[]) if is_empty_answer(message) else message


def _put(messages: list[ModelMessage], passage: _Passage, content: str | list[str | BinaryContent]) -> None:
    number, position = passage.place
    message = messages[number]
    assert isinstance(message, ModelRequest)
    parts = list(message.parts)
    parts[position] = replace(passage.part, content=content)
    messages[number] = replace(message, parts=parts)


# -- cuts


def _length(messages: list[ModelMessage]) -> int:
    parts = (part for message in messages for part in message.parts)
    return sum(len(str(getattr(part, "content", None) or getattr(part, "args", ""))) for part in parts)


def _level(sizes: list[int], total: int) -> int:
    """Return the size to which the largest of some sizes have to be cut, so that all add up to `total`."""
    for done, size in enumerate(sorted(sizes)):
        share = total // (len(sizes) - done)
        if size > share:
            return share
        total -= size
    return max(sizes, default=0)


def _cut(text: str, room: int) -> str:
    """Return the beginning and the end of a text, and say so outside of its frame, where the model can trust it."""
    room = max(room, MIN_ROOM)
    if len(text) <= room:
        return text
    end = room // 5
    left_out = f"{len(text) - room:,} of its {len(text):,} characters"
    note = (
        f"This result was shortened, because the conversation is too long for your context: {left_out} are cut at "
        "[…]. The same call would be cut again, so ask for something smaller if you need more."
    )
    return f"{text[: room - end]}\n[…]\n{text[-end:]}\n{note}"


# -- pictures


def _places_for_pictures(passages: list[_Passage], limit: int) -> int:
    """Return how many of the latest pictures are sent.

    To drop an old picture changes the request's beginning, which the provider has cached. So many are dropped at once.
    """
    places = 0
    for passage in passages:
        places += passage.picture_count
        if places > limit:
            places = min(MAX_PICTURES, limit)
    return places


def _images(pictures: Sequence[ShownPicture], most: int) -> tuple[list[BinaryContent], list[str]]:
    """Return the first `most` pictures that can be sent, and the ids of the broken ones before those."""
    images: list[BinaryContent] = []
    broken = []
    for picture in pictures:
        if len(images) == most:
            break
        if picture.file is None:
            broken.append(picture.id)
        else:
            images.append(BinaryContent(picture.file.data, media_type=picture.file.media_type, identifier=picture.id))
    return images, broken


def _picture_notes(passage: _Passage, shown: int, broken: list[str], *, is_cut: bool, takes_images: bool) -> list[str]:
    """Return what the model is told of the pictures of a passage. The user is warned of those that it never sees."""
    count, source = len(passage.facts.pictures), passage.source
    notes = []
    if shown:
        notes.append(f"Attached, in their order: {counted(shown, 'picture')} of {count}.")
    if broken:
        notes.append(f"Not shown, because it is broken or in an unknown format: picture {listed(broken, most=3)}.")
        warn_user(f"a picture from {source} cannot be read, so the model has not seen it; check that Pillow opens it")
    if not (missing := count - shown - len(broken)):
        return notes
    reason = "newer pictures need the room"
    if not takes_images:
        reason = "your server refuses images"
    elif is_cut:
        reason = "the conversation is too long for your context"
    elif count > MAX_PICTURES:
        reason = f"a result has at most {MAX_PICTURES} pictures"
        warn_user(f"the model sees at most {MAX_PICTURES} of the {count} pictures from {source}; give it fewer at once")
    return [*notes, f"Not shown, because {reason}: {counted(missing, 'picture')}. Do not guess what they show."]


def _count_images(messages: list[ModelMessage]) -> int:
    contents = (getattr(part, "content", None) for message in messages for part in message.parts)
    return sum(isinstance(item, BinaryContent) for content in contents if isinstance(content, list) for item in content)


def _may_refuse_images(error: Exception, attempt: ModelAttempt) -> bool:
    if isinstance(error, UserError | NotImplementedError):  # pydantic-ai knows that the model takes none
        return True
    if not isinstance(error, ModelHTTPError) or isinstance(attempt.failure(error), ContextFull):
        return False
    # llama.cpp and Ollama answer 500, and OpenRouter 404.
    return error.status_code in _REFUSALS or "image" in str(error.body).lower()
