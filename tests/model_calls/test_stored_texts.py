"""Texts come back as they were sent, and take room for what was said, not for each time that it was repeated."""

import json
import random
from hashlib import sha256

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.runs.model_calls import CallText
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.model_calls import texts
from hexdag_lab.model_calls.texts import CallTexts, TextReader, TextWriter, encode_batch
from hexdag_lab.serialization import values


class Blobs(dict):
    is_full = False
    reads = 0

    def store(self, data):
        if self.is_full:
            raise OSError("the disk is full")
        name = sha256(data).hexdigest()
        self[name] = data
        return ValueRef("json", len(data), name, where="blob")

    def load(self, batch):
        self.reads += 1
        return json.loads(self[batch.sha256])

    def request_at(self, where):
        return TextReader(self.load).read(where).request


def write(writer, requests, at_once=1):
    places = []
    for start in range(0, len(requests), at_once):
        calls = [CallTexts("/", request) for request in requests[start : start + at_once]]
        batch = writer.write(calls)
        places += [CallText(batch, position) for position in range(len(calls))]
    return places


def words(seed, length=1000):
    return random.Random(seed).randbytes(length // 2).hex()


def request(*contents):
    messages = [{"role": "user", "content": content} for content in contents]
    return json.dumps({"messages": messages, "model": "small"})


TURNS = [words(turn) for turn in range(100)]
LONG = words("long", 50_000)
IMAGE = {"type": "image_url", "image_url": {"url": f"data:image/png;base64,{LONG}"}}
SHAPES = {
    "a conversation": lambda turn: request(LONG, *TURNS[: turn + 1]),
    "a trimmed history": lambda turn: request(LONG, *TURNS[: turn + 1][-10:]),
    "a clock in the prompt": lambda turn: request(f"It is {turn}. {LONG}", *TURNS[: turn + 1]),
    "three conversations in turn": lambda turn: request(LONG, *TURNS[turn % 3 : turn + 1 : 3]),
    "one text that grows": lambda turn: request("\n".join([LONG, *TURNS[: turn + 1]])),
    "a template": lambda turn: request(f"{LONG}. Read this: {TURNS[turn]}"),
    "an image": lambda turn: request([{"type": "text", "text": TURNS[turn]}, IMAGE]),
}


@pytest.mark.parametrize("at_once", [1, 7])
@pytest.mark.parametrize("shape", SHAPES)
def test_what_requests_repeat_is_stored_once(shape, at_once):
    blobs = Blobs()
    requests = [SHAPES[shape](turn) for turn in range(len(TURNS))]
    places = write(TextWriter(blobs.store), requests, at_once)
    said = len(LONG) + sum(map(len, TURNS))
    assert sum(map(len, blobs.values())) < 1.3 * said
    reader = TextReader(blobs.load)
    assert [reader.read(where).request for where in places] == requests


PASSAGES = st.sampled_from(
    ['"}', "\\n", ". ", "é😀", "a" * 150, words(1, 70), words(2, 250) + ". ", words(3, 90) + '"}']
)


@settings(deadline=None)
@given(st.lists(st.lists(PASSAGES, max_size=20).map("".join), max_size=12), st.integers(1, 4), st.integers(0, 20_000))
def test_any_request_comes_back_whatever_is_in_memory(requests, at_once, memory):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(texts, "MAX_WRITER_BYTES", memory)
        patch.setattr(texts, "MAX_READER_BYTES", memory // 10)
        blobs = Blobs()
        places = write(TextWriter(blobs.store), requests, at_once)
        assert [blobs.request_at(where) for where in places] == requests


def test_the_last_of_many_items_needs_none_of_those_between():
    blobs = Blobs()
    places = write(TextWriter(blobs.store), [request(LONG, turn) for turn in TURNS])
    assert blobs.request_at(places[-1]) == request(LONG, TURNS[-1])
    assert blobs.reads == 2


def test_a_conversation_may_be_deeper_than_pythons_recursion():
    blobs = Blobs()
    lines = [f"step {turn}\\n" for turn in range(1500)]
    requests = ["".join(lines[:turn]) for turn in range(len(lines))]
    places = write(TextWriter(blobs.store), requests)
    assert blobs.request_at(places[-1]) == requests[-1]


def test_no_text_depends_on_a_batch_that_could_not_be_stored():
    blobs = Blobs()
    writer = TextWriter(blobs.store)
    blobs.is_full = True
    with pytest.raises(OSError, match="full"):
        write(writer, [request(LONG)])
    blobs.is_full = False
    (where,) = write(writer, [request(LONG, "more")])
    assert blobs.request_at(where) == request(LONG, "more")


def test_no_text_depends_on_a_batch_that_the_journal_may_lack():
    blobs = Blobs()
    writer = TextWriter(blobs.store)
    write(writer, [request(LONG)])
    writer.stop_sharing()
    for more in ("one", "two"):
        blobs.clear()
        (where,) = write(writer, [request(LONG, more)])
        assert blobs.request_at(where) == request(LONG, more)


@pytest.mark.parametrize("stored", [7, [7], [["", 0, 1, 0, 3]], [["", 0, 0, 0, 99]], [["", 0, -1, 0, 3]]])
def test_a_damaged_request_is_an_error_and_no_wrong_text(stored):
    blobs = Blobs()
    batch = blobs.store(encode_batch([CallTexts("/", "whole"), ("/", stored, 0, "", "")]))
    with pytest.raises(SchemaError, match="damaged"):
        blobs.request_at(CallText(batch, 1))


def test_compressed_results_come_back_unless_they_would_fill_the_memory(monkeypatch):
    results = [LONG[:3000]] * 20
    kept = values.compress(values.encode(results))
    assert kept.size < 3000
    assert values.decode(kept, kept.inline) == results
    monkeypatch.setattr(values, "MAX_COMPRESSED", 10_000)
    with pytest.raises(SchemaError, match="cannot read"):
        values.decode(kept, kept.inline)
