"""`StandIns`: answers a request that is not to be sent with the recorded answer of the most similar one."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable

from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.texts import CallTexts

from .calls import RecordedCall
from .words import words_of

MAX_CALLS_WITH_WORD = 50  #: a more common word says little about the row
MAX_COMPARED_CALLS = 8


class StandIns:
    """For an edited prompt, that is the answer that its row has got before. So the user's code can parse it."""

    def __init__(self, calls: Iterable[RecordedCall]) -> None:
        self._calls = [call for call in calls if not call.has_failed]
        self._words = [_words_of(call.texts) for call in self._calls]
        self._with_word: dict[str, list[int]] = defaultdict(list)
        for number, words in enumerate(self._words):
            for word in words:
                self._with_word[word].append(number)

    def call_for(self, request: ModelRequest) -> RecordedCall | None:
        """Return a call with this request and an earlier answer; None if no call was of its kind."""
        texts = CallTexts.of(request, None)
        words = _words_of(texts)
        shared = Counter[int]()
        for word in sorted(words):
            if len(numbers := self._with_word.get(word, [])) <= MAX_CALLS_WITH_WORD:
                shared.update(numbers)
        likeliest = [number for number, _ in shared.most_common(MAX_COMPARED_CALLS)]
        likeliest.sort(key=lambda number: -len(words & self._words[number]) / len(words | self._words[number]))
        is_stream = bool(request.body.get("stream"))
        for call in (*(self._calls[number] for number in likeliest), *self._calls):
            if call.texts.path == texts.path and is_stream == ("stream" in call.texts.content_type):
                return call._replace(digest=request.digest(), texts=call.texts._replace(request=texts.request))
        return None


def _words_of(texts: CallTexts) -> set[str]:
    return set(words_of("\n".join(message["content"] for message in texts.messages())).split())
