"""A map gives up early if the provider refuses its key, its model or its account."""

import json
from contextlib import suppress

import pytest

import hexdag_lab as hx
from hexdag_lab.model_calls.failures import is_denied
from hexdag_lab.model_calls.formats import format_of
from hexdag_lab.model_calls.response import read_response
from hexdag_lab.testing.endpoint import Misbehaviour
from tests.cli.conftest import Shell
from tests.lab.notebook.conftest import notebook as notebook
from tests.model_calls.billing import ask

WRONG_KEY = Misbehaviour(401, b'{"error": {"message": "This key is not known."}}')
QUOTA = "You exceeded your current quota, please check your plan and billing details."


def answers(text, url: str):
    return ask(url, text)


def start(lab, model, count, **options):
    node = hx.node(answers, each="texts", **options)
    run = lab.start(hx.Dag.of(node), inputs={"texts": list(range(count)), "url": model.url})
    with suppress(hx.RunFailed):
        run.wait(60)
    return run


@pytest.mark.parametrize(
    ("status", "error", "expected"),
    [
        *((status, {}, True) for status in (401, 402, 403, 404)),
        *((status, {}, False) for status in (400, 408, 429, 500, 529)),
        (400, {"message": "Your credit balance is too low"}, True),
        (400, {"message": "API key not valid."}, True),
        (400, {"message": "gtp is not a valid model ID"}, True),
        (200, {"code": 402}, True),
        (200, {"type": "overloaded_error"}, False),
        (403, {"message": "Your input was flagged"}, False),
        (429, {"message": QUOTA, "code": "insufficient_quota"}, True),
        (429, {"message": QUOTA, "status": "RESOURCE_EXHAUSTED", "details": ["RequestsPerMinute"]}, False),
        (429, {"message": QUOTA, "status": "RESOURCE_EXHAUSTED", "details": ["RequestsPerDay"]}, True),
    ],
)
def test_which_errors_hold_for_every_request(status, error, expected):
    body = json.dumps({"error": error}).encode()
    assert is_denied(read_response(format_of("/chat/completions"), status, "application/json", body)) is expected


def test_a_map_fails_after_ten_items_and_a_retry_does_them_all(lab, model):
    model.script = lambda prompt: WRONG_KEY
    run = start(lab, model, 30, concurrency=1)
    assert (run.status, len(model.asked)) == ("FAILED", 10)
    assert "This key is not known" in run.why("answers")
    assert "retry the run" in run.why("answers")
    model.script = lambda prompt: None
    run.retry()
    run.wait(60)
    assert len(run.result("answers")) == 30


def test_few_items_start_while_others_wait_for_their_retries(inline_lab, model):
    model.script = lambda prompt: WRONG_KEY
    assert start(inline_lab, model, 200, retries=1, backoff=0.3).status == "FAILED"
    assert len(set(model.prompts)) <= 20


def test_a_short_map_names_the_next_step_too(inline_lab, model):
    model.script = lambda prompt: WRONG_KEY
    assert "retry the run" in start(inline_lab, model, 2).why("answers")


def test_one_answer_keeps_the_map_going(inline_lab, model):
    model.script = lambda prompt: None if prompt == "5" else WRONG_KEY
    start(inline_lab, model, 20, concurrency=1)
    assert len(model.asked) == 20


def test_on_error_gets_every_item(inline_lab, model):
    model.script = lambda prompt: WRONG_KEY
    assert start(inline_lab, model, 20, on_error=lambda failure: "none").result("answers") == ["none"] * 20


FILE = """
import httpx
import hexdag_lab as hx

API_KEY = {key}

@hx.node
def capital():
    body = dict(model="gpt-4o", messages=[dict(role="user", content="?")])
    httpx.post("{url}/chat/completions", json=body, headers=dict(authorization=API_KEY)).raise_for_status()

dag = hx.Dag.of(capital)
"""


@pytest.mark.slow
def test_the_command_retry_says_how_to_use_a_key_that_was_corrected_in_the_file(tmp_path, model):
    wrong, right = "sk-made-up-0123456789-wrong", "sk-made-up-0123456789-right"
    model.script = lambda prompt: None if model.asked[-1].headers["authorization"] == right else WRONG_KEY
    shell, file = Shell(tmp_path), tmp_path / "asking.py"
    command = "run", file.name, "--run-id", "r", "--pool", "inline"
    file.write_text(FILE.format(key=repr(wrong), url=model.url))
    shell.elsewhere(*command, code=1)
    file.write_text(FILE.format(key=repr(right), url=model.url) + "# corrected")
    assert "--run-id r --retry" in shell.elsewhere("retry", "r", "--pool", "inline", code=1)
    shell.elsewhere(*command, "--retry")


IMPORTS = """
from pydantic_ai import Agent
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider
"""
AGENT = "agent = Agent(OpenAIChatModel('gpt-4o', provider=OpenAIProvider(base_url={!r}, api_key=KEY)))"
SOLVE = """
@hx.node
def cases():
    return list('abcdefghijkl')

@hx.node(each='cases', workers='all')
async def solve(case):
    return (await agent.run(case)).output
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("prefix", "last"),
    [("sk-made-up-0123456789-", "run.retry()"), ("", AGENT + "\nrun.retry()"), ("", SOLVE)],
    ids=range(3),
)
def test_a_live_notebook_waits_with_a_corrected_key_until_its_client_has_it(notebook, model, prefix, last):
    model.script = lambda prompt: None if model.asked[-1].headers["authorization"].endswith("right") else WRONG_KEY
    agent = AGENT.format(model.url)
    notebook.open().cells(IMPORTS, f"KEY = '{prefix}wrong'", agent, SOLVE)
    run = notebook.get("run")
    with pytest.raises(hx.RunFailed):
        run.wait(30)
    assert "cannot run the items" not in str(run.story("solve"))
    version = run.state.version
    for cell in (f"KEY = '{prefix}right'", "pass" if AGENT in last else agent):
        notebook.cell(cell)
        assert (run.status, run.state.version) == ("FAILED", version)
    notebook.cell(last.format(model.url))
    notebook.cell("results = run.wait(30)")
    assert len(notebook.get("results")["solve"]) == 12
    assert not run.stale


@pytest.mark.slow
def test_a_live_node_whose_calls_were_answered_starts_again_when_a_constant_is_mended(notebook, model):
    first_letter = """
@hx.node
async def letter():
    return (await agent.run('hello')).output[INDEX]
"""
    notebook.open().cells(IMPORTS, "KEY = 'right'", AGENT.format(model.url), "INDEX = 10**6", first_letter)
    with pytest.raises(hx.RunFailed, match="IndexError"):
        notebook.get("run").wait(30)
    notebook.cell("INDEX = 0")
    notebook.cell("results = run.wait(30)")
    assert len(notebook.get("results")["letter"]) == 1
    assert len(model.asked) == 1
