import httpx
import pytest

from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall


@pytest.mark.parametrize(("options", "count"), [({}, 2), ({"fresh_ids": True}, 4)])
def test_equal_requests_get_new_call_ids_only_on_request(options, count):
    with ScriptedEndpoint([ToolCall("pay")] * 2, **options) as model, httpx.Client(base_url=model.url) as client:
        answers = [client.post("chat/completions", json={"messages": []}).json() for _ in range(2)]
    calls = [call for answer in answers for call in answer["choices"][0]["message"]["tool_calls"]]
    assert len({call["id"] for call in calls}) == count
