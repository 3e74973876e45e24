"""The global settings of model libraries reach the workers of the default pool, or the user is told."""

import json
import os
import pickle
import subprocess
import sys
from importlib.util import find_spec
from types import ModuleType

import pytest

from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint, in_turn
from hexdag_lab.worker import model_settings

pytestmark = pytest.mark.slow

KEY = "Zq81mVx04TgLp7Rw2"
START = """
import sys
import hexdag_lab as hx

URL, KEY = sys.argv[1:]
ASK = {"model": "gpt-4o", "messages": [{"role": "user", "content": "hello"}]}
lab = hx.Lab(workers=1)

def show(function):
    print(lab.start(hx.Dag.of(hx.node(function))).wait(90)[function.__name__])
"""
OPENAI = """
import openai
openai.base_url, openai.api_key = URL + "/", KEY

def ask():
    return openai.chat.completions.create(**ASK).choices[0].message.content
"""
LITELLM = """
import litellm
litellm.api_base, litellm.api_key = URL, KEY

def ask():
    return litellm.completion(**ASK).choices[0].message.content
"""
AGENTS = """
import agents, openai
agents.set_trace_processors([])
agents.set_default_openai_api("chat_completions")
{}
agent = agents.Agent("desk", model="gpt-4o")

async def ask():
    return (await agents.Runner.run(agent, "hello")).final_output
"""
CLIENT = "agents.set_default_openai_client(openai.{}, api_key=KEY))"
PROGRAMS = {
    "openai": OPENAI,
    "litellm": LITELLM,
    "agents client": AGENTS.format(CLIENT.format("AsyncOpenAI(base_url=URL")),
    "agents azure": AGENTS.format(CLIENT.format("AsyncAzureOpenAI(azure_endpoint=URL, api_version='1'")),
    "agents key": AGENTS.format("import os\nos.environ['OPENAI_BASE_URL'] = URL\nagents.set_default_openai_key(KEY)"),
}


def needs(module):
    if find_spec(module) is None:
        pytest.skip(f"{module} is not in this environment; see make test-frameworks and make test-model-clients")


@pytest.fixture
def run_program(tmp_path):
    """Runs a program, and returns its lines, its warnings and the requests at the server that it has named."""

    def run(text, answer="named"):
        (tmp_path / "program.py").write_text(f"{START}{text}\nlab.close()\n")
        with ScriptedEndpoint("default") as default, ScriptedEndpoint(answer) as named:
            variables = {
                "OPENAI_BASE_URL": default.url,
                "OPENAI_API_KEY": "none",
                "OPENAI_AGENTS_DISABLE_TRACING": "true",
                "LITELLM_LOCAL_MODEL_COST_MAP": "True",
            }
            command = [sys.executable, "program.py", named.url, KEY]
            done = subprocess.run(
                command, cwd=tmp_path, env=os.environ | variables, capture_output=True, text=True, check=False
            )
        assert done.returncode == 0, done.stderr
        assert not [file for file in tmp_path.rglob("*") if file.is_file() and KEY.encode() in file.read_bytes()]
        return done.stdout.splitlines(), done.stderr, named.asked

    return run


@pytest.mark.process
class TestOnTheDefaultPool:
    @pytest.mark.parametrize("name", PROGRAMS)
    def test_a_call_goes_to_the_named_server_with_its_key(self, run_program, name):
        needs(name.split()[0])
        lines, warnings, [request] = run_program(PROGRAMS[name] + "show(ask)")
        assert lines == ["named"]
        assert KEY in str(request.headers)
        assert "do not see" not in warnings

    def test_a_later_run_does_not_keep_the_server_of_an_earlier_one(self, run_program):
        lines, _, _ = run_program(OPENAI + "show(ask)\nopenai.base_url = openai.api_key = None\nshow(ask)")
        assert lines == ["named", "default"]

    def test_an_error_does_not_quote_the_key_and_a_retry_has_the_corrected_one(self, run_program):
        retry = """
run = lab.start(hx.Dag.of(ask))
try:
    run.wait(90)
except hx.RunFailed as error:
    print(error)
openai.api_key = "corrected"
run.retry()
run.wait(90)
"""
        refusal = Misbehaviour(401, json.dumps({"error": {"message": f"we do not know {KEY}"}}).encode())
        lines, _, requests = run_program(OPENAI + retry, in_turn(refusal, "fine"))
        assert "we do not know <hidden>" in str(lines)
        assert KEY not in str(lines)
        assert requests[-1].headers["authorization"] == "Bearer corrected"

    def test_a_setting_that_cannot_be_copied_is_named_once_and_can_be_set_in_the_node(self, run_program):
        setting = "openai.http_client = openai.DefaultHttpxClient(headers={'proxy': 'ours'})"
        advised = f"def advised():\n    {setting}\n    return ask()\n"
        _, warnings, requests = run_program(f"{OPENAI}{setting}\n{advised}show(ask)\nshow(advised)")
        assert warnings.count("settings of openai (http_client)") == 1
        assert [request.headers.get("proxy") for request in requests] == [None, "ours"]

    def test_tracing_stays_off_and_a_replaced_export_stays_away(self, run_program):
        needs("agents")
        lines, warnings, _ = run_program("""
import os, agents
del os.environ["OPENAI_AGENTS_DISABLE_TRACING"]  # no trace is started here

def tracing():
    return agents.tracing.get_trace_provider().is_disabled(), len(agents.tracing.get_trace_processors())

agents.set_tracing_disabled(True)
show(tracing)
agents.set_tracing_disabled(False)
show(tracing)
processors = agents.tracing.processors
agents.set_trace_processors([processors.BatchTraceProcessor(processors.ConsoleSpanExporter())])
show(tracing)
""")
        assert lines == ["(True, 1)", "(False, 1)", "(False, 0)"]
        assert "settings of agents (trace processors)" in warnings


def test_what_a_module_has_set_on_the_worker_stays(monkeypatch):
    import openai

    monkeypatch.setattr(openai, "api_key", "of a module")
    worker = model_settings.WorkerModelSettings()
    worker.apply({})
    assert openai.api_key == "of a module"
    worker.apply({"openai": {"api_key": pickle.dumps("of another run")}})
    assert openai.api_key == "of another run"
    worker.apply({})
    assert openai.api_key == "of a module"


def test_the_users_own_module_named_agents_has_no_settings(monkeypatch):
    monkeypatch.setitem(sys.modules, "agents", ModuleType("agents"))
    assert "agents" not in model_settings.read()


def test_the_key_of_a_setup_does_not_replace_the_programs_in_the_next_run(run_program):
    needs("agents")
    lines, *_ = run_program("""
import agents
agents.set_default_openai_key("ours", use_for_tracing=False)

def prepare():
    agents.set_default_openai_key("theirs", use_for_tracing=False)

def key():
    return agents.models._openai_shared.get_default_openai_key()

for setup in (prepare, None):
    print(lab.start(hx.Dag.of(hx.node(key, setup=setup))).wait(90)["key"])
""")
    assert lines == ["theirs", "ours"]
