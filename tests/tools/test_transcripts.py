"""Each message stands once, whatever the provider's format, and whatever a framework does to the history."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from hexdag_lab.core.runs.model_calls import CallReceipt
from hexdag_lab.model_calls.formats import FORMATS
from hexdag_lab.model_calls.formats.format import ModelAnswer, PromptPart, ToolUse
from hexdag_lab.model_calls.texts import CallTexts
from hexdag_lab.runtime.publish.conversations.call_content import CallContent, ContentReader
from hexdag_lab.runtime.publish.conversations.transcript import Transcript
from hexdag_lab.runtime.publish.step_list import RecordedStep

IMAGE = "data:image/png;base64,AAAA"
WEATHER = {"Oslo": "rain", "Rome": "sun"}


def turns_of(contents):
    transcript = Transcript()
    for index, content in enumerate(contents):
        step = RecordedStep(node="n", item=None, kind="model", name="m", arguments={}, error=content.answer.error)
        transcript.add_call(index, step, CallReceipt("", "m"), content)
    return transcript.turns


def exchange(path, request, *events):
    stream = "".join(f"data: {json.dumps(event)}\n\n" for event in events)
    return CallTexts(path, json.dumps(request), 200, "text/event-stream", stream)


def openai_chat():
    def delta(**fields):
        return {"choices": [{"delta": fields}]}

    question = [{"type": "text", "text": "Where?"}, {"type": "image_url", "image_url": {"url": IMAGE}}]
    messages = [{"role": "developer", "content": "Be brief"}, {"role": "user", "content": question}]
    events, calls = [delta(reasoning="Hm")], []
    for index, city in enumerate(WEATHER):
        function = {"name": "weather", "arguments": '{"city":'}
        events.append(delta(tool_calls=[{"index": index, "id": city, "function": function}]))
        events.append(delta(tool_calls=[{"index": index, "function": {"arguments": f'"{city}"}}'}}]))
        calls.append({"id": city, "function": {"name": "weather", "arguments": json.dumps({"city": city})}})
    yield exchange("/chat/completions", {"messages": messages}, *events)
    messages.append({"role": "assistant", "content": None, "tool_calls": calls})
    messages += [{"role": "tool", "tool_call_id": city, "content": WEATHER[city]} for city in reversed(WEATHER)]
    yield exchange("/chat/completions", {"messages": messages}, delta(content="South"))


def responses(*, is_stored=False):
    question = [{"type": "input_text", "text": "Where?"}, {"type": "input_image", "image_url": IMAGE}]
    items = [{"role": "system", "content": "Be brief"}, {"role": "user", "content": question}]
    output = [{"type": "reasoning", "summary": [{"text": "Hm"}]}]
    for city in WEATHER:
        output.append({"type": "function_call", "call_id": city, "name": "weather", "arguments": {"city": city}})
    yield exchange("/responses", {"input": items}, {"id": "r1", "output": output})
    results = [{"type": "function_call_output", "call_id": city, "output": WEATHER[city]} for city in reversed(WEATHER)]
    request = {"previous_response_id": "r1", "input": results} if is_stored else {"input": items + output + results}
    yield exchange("/responses", request, {"output": [{"type": "message", "content": [{"text": "South"}]}]})


def stored_responses():
    return responses(is_stored=True)


def anthropic():
    image = {"type": "image", "source": {"type": "base64", "media_type": "image/png", "data": "AAAA"}}
    messages = [{"role": "user", "content": [{"type": "text", "text": "Where?"}, image]}]
    request = {"system": "Be brief", "messages": messages}
    blocks = [{"type": "thinking", "thinking": "Hm"}]
    blocks += [{"type": "tool_use", "id": city, "name": "weather", "input": {"city": city}} for city in WEATHER]
    yield exchange("/v1/messages", request, {"content": blocks})
    results = [{"type": "tool_result", "tool_use_id": city, "content": WEATHER[city]} for city in reversed(WEATHER)]
    messages += [{"role": "assistant", "content": blocks}, {"role": "user", "content": results}]
    yield exchange("/v1/messages", request, {"content": [{"type": "text", "text": "South"}]})


def gemini():
    contents = [{"parts": [{"text": "Where?"}, {"inlineData": {"mimeType": "image/png", "data": "AAAA"}}]}]
    request = {"systemInstruction": {"parts": [{"text": "Be brief"}]}, "contents": contents}
    parts = [{"text": "Hm", "thought": True}]
    parts += [{"functionCall": {"name": "weather", "args": {"city": city}}} for city in WEATHER]
    yield exchange("/m:generateContent", request, {"candidates": [{"content": {"parts": parts}}]})
    results = [{"functionResponse": {"name": "weather", "response": sky}} for sky in WEATHER.values()]
    contents += [{"role": "model", "parts": parts}, {"parts": results}]
    yield exchange("/m:generateContent", request, {"candidates": [{"content": {"parts": [{"text": "South"}]}}]})


def ollama():
    messages = [{"role": "system", "content": "Be brief"}, {"role": "user", "content": "Where?", "images": ["AAAA"]}]
    calls = [{"function": {"name": "weather", "arguments": {"city": city}}} for city in WEATHER]
    answer = {"role": "assistant", "content": "<think>Hm</think>", "tool_calls": calls}
    yield exchange("/api/chat", {"messages": messages}, {"message": answer})
    messages += [answer, *({"role": "tool", "content": sky} for sky in WEATHER.values())]
    yield exchange("/api/chat", {"messages": messages}, {"message": {"content": "South"}})


@pytest.mark.parametrize("calls", [openai_chat, responses, stored_responses, anthropic, gemini, ollama])
def test_every_format_gives_the_same_conversation(calls):
    speaker, user, first, oslo, rome, last = turns_of(map(ContentReader().read, calls()))
    assert (speaker.text, user.text, user.images) == ("Be brief", "Where?\n[image]", (IMAGE,))
    assert (first.thinking, first.text, last.text, last.notes) == ("Hm", "", "South", [])
    assert {turn.arguments["city"]: turn.result for turn in (oslo, rome)} == WEATHER


@pytest.mark.parametrize("odd", [None, 3, "text", [3, None, {}], {"type": []}])
def test_a_request_may_hold_anything(odd):
    inner = dict.fromkeys(["role", "type", "content", "parts", "images", "tool_calls", "source", "image_url"], odd)
    for value in (odd, [inner], [{"content": [inner], "parts": [inner]}]):
        for api_format in FORMATS:
            texts = exchange(api_format.paths[0], dict.fromkeys(api_format.prompt_fields, value), {})
            assert turns_of([ContentReader().read(texts)])[-1].role == "model"


def call(line):
    """In "q A r > B", small letters are the user's messages, capitals the model's, and the answer "!" a failure."""
    prompt, answer = line.split(" > ")
    parts = tuple(PromptPart("assistant" if word.isupper() else "user", word.lower()) for word in prompt.split())
    return CallContent(ModelAnswer(error="busy") if answer == "!" else ModelAnswer([answer.lower()]), parts=parts)


def spoken(lines):
    turns = turns_of(map(call, lines))[1:]
    return " ".join("!" if turn.error else turn.text.upper() if turn.role == "model" else turn.text for turn in turns)


@pytest.mark.parametrize(
    ("calls", "expected"),
    [
        pytest.param(["q > !", "q > A"], "q ! A", id="a retry"),
        pytest.param(["q > A", "q > B"], "q A B", id="two samples"),
        pytest.param(["q > A", "r > B", "q > C"], "q A r B q C", id="asked again later"),
        pytest.param(["e X q > A", "e X r > B"], "e X q A r B", id="examples"),
        pytest.param(["q > A", "s A r > B", "s A r B t > C"], "q A s r B t C", id="a summary"),
        pytest.param(["q > A", "a > B", "q A b > C", "a B c > D"], "q A B C D", id="two agents talk"),
        pytest.param(["q > A", "r > B", "q A s > C"], "q A r B s C", id="another agent in between"),
        pytest.param(["q > A", "q X r > B"], "q A X r B", id="an answer that the code has changed"),
    ],
)
def test_each_message_stands_once(calls, expected):
    assert spoken(calls) == expected


@given(st.lists(st.tuples(st.sampled_from("abc"), st.sampled_from("ABX"), st.integers(2, 20)), min_size=1, max_size=8))
def test_a_history_is_restored_however_it_is_trimmed_and_repeats_itself(rounds):
    history, calls = [], []
    for question, answer, window in rounds:
        history.append(question)
        calls.append(f"{' '.join(history[-window:])} > {answer}")
        history.append(answer)
    assert spoken(calls) == " ".join(history)


def test_a_trimmed_prompt_is_marked():
    turns = turns_of(map(call, ["q > A", "q A r > B", "r B s > C"]))
    assert [turn.notes for turn in turns if turn.role == "model"] == [[], [], ["its prompt drops 2 earlier messages"]]


@pytest.mark.parametrize("id_", ["", "call_0"])
def test_equal_calls_keep_their_own_results_in_a_trimmed_history(id_):
    poll = ToolUse("poll", "{}", id_)
    prompts = [(), *((PromptPart.of_call(poll), PromptPart.of_result(text, "", id_)) for text in "123")]
    prompts[3] = (prompts[2][-1], *prompts[3])  # a result whose call was trimmed away
    turns = turns_of(CallContent(ModelAnswer(tools={0: poll}), parts=parts) for parts in prompts)
    assert [turn.result for turn in turns if turn.role == "tool"] == ["1", "2", "3", None]


def test_a_handoff_is_a_new_speaker_who_repeats_nothing():
    lines = [("triage", "q > A"), ("billing", "q A > B"), ("triage", "q A B > C")]
    turns = turns_of(call(line)._replace(system=system) for system, line in lines)
    assert [turn.text or turn.name for turn in turns] == ["triage", "q", "a", "billing", "b", "triage", "c"]
    assert turns[0].notes[1].startswith("2 calls")
