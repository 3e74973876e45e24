"""A task fails if its sources could not be asked, but an error such as "no such order" is an answer."""

import errno
import socket
from types import SimpleNamespace
from urllib.error import HTTPError, URLError

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall, in_turn
from hexdag_lab.worker.sandbox.confine import obstacle
from hexdag_lab.worker.steps.outcomes import is_unavailable
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.working.clerks import refund

pytestmark = [NEEDS_MODELS, pytest.mark.filterwarnings("ignore:.*each of its calls of")]

SEARCH = ToolCall("search")


def error_with(**fields):
    error = RuntimeError("it has failed")
    vars(error).update(fields)
    return error


def errors_with_status(status):
    import httpx
    import openai
    import requests

    request = httpx.Request("GET", "http://127.0.0.1")
    response = httpx.Response(status, request=request)
    other_response = requests.Response()
    other_response.status_code = status
    return [
        httpx.HTTPStatusError("", request=request, response=response),
        openai.APIStatusError("", response=response, body=None),
        requests.HTTPError(response=other_response),
        HTTPError("http://127.0.0.1", status, "", {}, None),
        error_with(status=status),
        error_with(code=status, status="A_NAME"),
        error_with(http_status=status),
        error_with(response=SimpleNamespace(status=status)),
        error_with(response={"ResponseMetadata": {"HTTPStatusCode": status}}),
    ]


@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.parametrize("status", [400, 401, 403, 404, 422, 429, 500, 503])
def test_the_status_decides_in_the_error_of_each_library(status):
    expected = status not in (400, 404, 422)
    assert {is_unavailable(error) for error in errors_with_status(status)} == {expected}


def test_an_error_without_a_status_is_known_by_its_class_or_its_cause():
    import httpx
    import openai
    import requests

    errors = [
        *(BrokenPipeError(), TimeoutError(), PermissionError(), OSError(errno.ENETUNREACH, "")),
        *(httpx.ConnectError(""), httpx.ReadTimeout(""), httpx.RemoteProtocolError("")),
        *(requests.ConnectionError(), requests.Timeout(), URLError(socket.gaierror())),
        openai.APIConnectionError(request=httpx.Request("GET", "http://127.0.0.1")),
        ExceptionGroup("", [KeyError(), TimeoutError()]),
    ]
    answers = [KeyError("Z-9"), ValueError("401 is no order"), FileNotFoundError(), error_with(code="not_found")]
    assert [error for error in [*errors, *answers] if is_unavailable(error)] == errors


def searching(folder):
    @hx.tool(read_only=True)
    def search() -> str:
        if (folder / "mended").exists():
            return "found 7"
        raise RuntimeError("the search has failed") from PermissionError("the key has expired")

    return search


@hx.tool(read_only=True)
def catalogue() -> str:
    return "found 8"


def test_a_reply_without_any_result_fails_and_a_retry_looks_it_up_again(lab, serve, tmp_path):
    endpoint = serve(lambda prompt: "7" if "found 7" in prompt else "9" if "has failed" in prompt else SEARCH)
    run = refund(lab, endpoint, [searching(tmp_path)])
    with pytest.raises(hx.RunFailed, match=r"no tool has given a result.*search has raised RuntimeError"):
        run.wait(60)
    (tmp_path / "mended").touch()
    run.retry("refund")
    assert run.wait(60)["refund"] == "7"


def test_the_advice_works_for_a_key_that_the_tool_has_taken_along(lab, serve):
    url = serve(lambda prompt: "7" if "found 7" in prompt else "9" if "wrong key" in prompt else SEARCH).url
    account = "closed"

    @hx.tool(read_only=True)
    def search() -> str:
        """Search the web."""
        if account == "closed":
            raise PermissionError("wrong key")
        return "found 7"

    def add_agent():
        lab.add_agent(hx.LLMAgent("buyer", model="scripted", url=url, does="Finds prices", tools=[search]))

    add_agent()
    run = lab.start(hx.Dag.of(hx.task("buyer", "Find the price.", name="price")))
    with pytest.raises(hx.RunFailed, match="first add its agent again"):
        run.wait(60)
    account = "open"
    add_agent()
    run.retry("price")
    assert run.wait(60)["price"] == "7"


def test_the_result_of_another_tool_is_enough(lab, serve, tmp_path):
    endpoint = serve(in_turn(SEARCH, ToolCall("catalogue"), "8"))
    assert refund(lab, endpoint, [searching(tmp_path), catalogue]).wait(60)["refund"] == "8"


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.skipif(bool(obstacle()), reason="this machine has no sandbox")
def test_an_analysts_own_code_is_evidence_only_on_inputs(lab, serve, tmp_path):
    def ask(name, parameters, inputs):
        code = ToolCall("run_python", {"code": f"def answer({parameters}):\n    return {parameters or 9}"})
        endpoint = serve(in_turn(SEARCH, code, "It is 9."))
        tools = [searching(tmp_path)]
        lab.add_agent(hx.LLMAgent(name, model="scripted", url=endpoint.url, python=True, tools=tools, votes=False))
        return lab.start(hx.Dag.of(hx.task(name, "Find the price.", name="answer")), inputs=inputs).wait(60)

    with pytest.raises(hx.RunFailed, match="no tool has given a result"):
        ask("guesser", "", {})
    with pytest.warns(UserWarning, match="each of its calls of search has raised"):
        assert ask("analyst", "price", {"price": 9})["answer"] == 9


def test_an_error_that_is_replayed_without_its_cause_still_counts(lab, serve, tmp_path):
    @hx.tool(approve=True)
    def order() -> str:
        return "ordered"

    run = refund(lab, serve(in_turn(SEARCH, ToolCall("order"), "9")), [searching(tmp_path), order])
    run.wait_for_inbox(60)
    run.steer("refund", "Order nothing")
    with pytest.raises(hx.RunFailed, match="no tool has given a result"):
        run.wait(60)


def test_an_unknown_order_is_an_answer(lab, serve):
    @hx.tool(read_only=True)
    def search() -> str:
        raise ValueError("Z-9 is no order of ours")

    assert refund(lab, serve(in_turn(SEARCH, "There is none.")), [search]).wait(60)["refund"] == "There is none."
