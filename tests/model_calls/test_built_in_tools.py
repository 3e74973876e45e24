"""The shell, patch and computer calls of the Responses API."""

import json

import pytest

from hexdag_lab.model_calls.formats.format import ModelAnswer
from hexdag_lab.model_calls.formats.openai_responses import OpenAIResponses

SCREEN = {"type": "computer_screenshot", "image_url": "data:image/png;base64,AAAA"}
FAILED = {"stdout": "3 pages", "stderr": "no disk", "outcome": {"type": "exit", "exit_code": 2}}
CLICK = {"type": "click", "x": 1, "y": 2}


def answer_with(*output):
    OpenAIResponses().read({"output": list(output)}, answer := ModelAnswer())
    return answer


@pytest.mark.parametrize(
    ("name", "asked", "told", "text"),
    [
        ("shell", {"action": {"commands": ["make"]}}, {"output": [FAILED]}, "3 pages\nno disk\n[exit code 2]"),
        ("local_shell", {"action": {"command": ["ls"]}}, {"call_id": None, "id": "c", "output": "a.py"}, "a.py"),
        ("apply_patch", {"operation": {"type": "delete_file", "path": "a.py"}}, {"status": "failed"}, "failed"),
        ("computer", {"action": CLICK}, {"output": SCREEN}, "[image]"),
        ("computer", {"actions": [CLICK]}, {"output": SCREEN}, "[image]"),
    ],
)
def test_a_call_and_its_result_are_read_like_those_of_a_function(name, asked, told, text):
    call = {"type": f"{name}_call", "call_id": "c", **asked}
    output = {"type": f"{name}_call_output", "call_id": "c", **told}
    (tool,) = answer_with(call).tools.values()
    assert (tool.name, json.loads(tool.arguments)) == (name, asked.get("action", asked.get("operation", asked)))
    *_, repeated, result = OpenAIResponses().parts({"input": [call, output]})
    assert (repeated.name, repeated.text, repeated.id) == (name, tool.arguments, "c")
    assert (result.text, result.id, bool(result.images)) == (text, "c", name == "computer")


def test_a_shell_of_the_provider_is_no_tool_of_the_user():
    answer = answer_with({"type": "shell_call", "call_id": "c"}, {"type": "shell_call_output", "call_id": "c"})
    assert (answer.tools, answer.provider_tools) == ({}, ("shell",))
