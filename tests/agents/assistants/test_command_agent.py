"""`hx.CommandAgent`, with a script in place of an assistant."""

import json
import os
import sys
import tomllib
from contextlib import redirect_stdout
from unittest import mock

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.command.programs import PROGRAMS, filled_in
from hexdag_lab.agents.assistants.command.providers import claude_provider, codex_provider
from hexdag_lab.agents.assistants.tools.tools import STUDY_TOOLS
from tests.agents.assistants.stand_ins import all_ended, stand_in, starts_in
from tests.lab.conftest import until
from tests.lab.study.conftest import DAG, improved


@pytest.fixture
def run():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(DAG, run_id="fit")
        run.wait(30)
        yield run


@pytest.mark.slow
def test_a_command_is_started_afresh_in_an_empty_folder_with_only_the_tools_of_the_study(run, tmp_path):
    log = tmp_path / "starts"
    study = improved(run, agents=[hx.CommandAgent("mine", stand_in(log, "works"))])
    assert "outside the sandbox. It can reach your files" in "".join(study.terms.lines())
    assert (study.wait(90).by, [e.reason for e in study.experiments]) == ("mine", ["start 1", "start 2"])
    assert [(start["files"], set(start["tools"])) for start in starts_in(log)] == [([], set(STUDY_TOOLS))] * 2
    until(lambda: all_ended(log))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("behaviour", "seconds", "outcome"),
    [
        ("exits", 60, "exited with 3: please log in"),
        ("hangs", 4, "called no tool for 4 s"),
        ("floods", 4, "more more"),
    ],
)
def test_three_starts_without_an_experiment_end_a_command_and_leave_no_process(
    run, tmp_path, behaviour, seconds, outcome
):
    log = tmp_path / "starts"
    study = improved(run, agents=[hx.CommandAgent("mine", stand_in(log, behaviour), seconds=seconds)])
    assert study.wait(60) is None
    assert study.errors["mine"].startswith("3 starts in a row made no experiment")
    assert outcome in study.errors["mine"]
    assert all_ended(log)


@pytest.mark.slow
def test_a_command_does_not_outlive_its_study(run, tmp_path):
    log = tmp_path / "starts"
    study = improved(run, agents=[hx.CommandAgent("mine", stand_in(log, "hangs"))])
    until(log.exists, 30)
    study.stop()
    until(lambda: all_ended(log))


@pytest.mark.slow
def test_a_later_study_starts_the_command_that_it_is_given_under_an_earlier_name(run):
    improved(run, agents=[hx.Agent("mine", "executor")]).stop()
    study = improved(run, agents=[hx.CommandAgent("mine", ["echo", "no login"])])
    assert study.wait(60) is None
    assert study.errors["mine"].endswith("exited with 0: no login")


def test_a_missing_program_is_named_at_once(monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(hx.Refused, match="claude needs the program claude"):
        hx.CommandAgent("claude")
    with pytest.raises(ValueError, match="only claude and codex need no command"):
        hx.CommandAgent("mine")
    with pytest.raises(ValueError, match="must be a list"):
        hx.CommandAgent("mine", "./agent.sh {prompt}")


def test_the_settings_of_codex_are_toml_and_name_our_server():
    words = filled_in(PROGRAMS["codex"].command, "task", "mcp.json", ['/my "env"/python', "-m", "hexdag_lab"])
    settings = tomllib.loads("\n".join(words[at + 1] for at, word in enumerate(words) if word == "--config"))
    server = settings["mcp_servers"]["hexdag"]
    assert (server["command"], server["args"], words[-1]) == ('/my "env"/python', ["-m", "hexdag_lab"], "task")


@pytest.mark.slow
def test_a_command_works_while_the_process_has_no_stdout(run, tmp_path):
    with redirect_stdout(None):  # as while `improve FILE` opens its study
        study = improved(run, agents=[hx.CommandAgent("mine", stand_in(tmp_path / "starts", "works"))], experiments=1)
        study.wait(90)
    assert (study.errors, [e.by for e in study.experiments]) == ({}, ["mine"])


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Put a script on PATH under an assistant's name. It prints one answer at each start, and logs its arguments."""
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setenv("CODEX_HOME", str(tmp_path))
    monkeypatch.setattr("hexdag_lab.agents.assistants.command.starts.FIRST_PAUSE", 0.01)
    for name in [name for name in os.environ if name.startswith(("ANTHROPIC_", "CLAUDE_CODE_USE_"))]:
        monkeypatch.delenv(name)

    def install(name, *answers):
        log = tmp_path / "starts"
        (tmp_path / name).write_text(f"""#!{sys.executable}
import json, os, sys
with open({str(log)!r}, "a+") as log:
    print(json.dumps([os.environ.get("HEXDAG_PROVIDER_KEY"), *sys.argv[1:]]), file=log)
    log.seek(0)
    sys.exit({answers!r}[len(log.readlines()) - 1])
""")
        (tmp_path / name).chmod(0o755)
        return log

    return install


def values_of(flag, words):
    return [words[at + 1] for at, word in enumerate(words) if word == flag]


@pytest.mark.slow
def test_claude_waits_out_a_usage_limit_and_each_start_gets_the_dollars_that_are_left(run, install, monkeypatch):
    reports = [json.dumps({"type": "result", "total_cost_usd": cost}) for cost in (3.5, 1.5)]
    log = install("claude", *["You've hit your limit · resets 1pm"] * 3, *reports)
    monkeypatch.setenv("ANTHROPIC_API_KEY", "made-up")
    study = improved(run, agents=[hx.CommandAgent("claude:opus", cost=5)])
    assert "ANTHROPIC_API_KEY, not a subscription, pays, up to $5" in "".join(study.terms.lines())
    study.wait(60)
    assert [values_of("--max-budget-usd", words) for words in starts_in(log)] == [["5"]] * 4 + [["1.5"]]
    assert values_of("--model", starts_in(log)[0]) == ["opus"]
    assert "$5 is used up" in study.errors["claude"]


@pytest.mark.slow
def test_a_start_that_reports_no_cost_uses_up_the_limit(run, install):
    log = install("claude", "Killed")
    study = improved(run, agents=[hx.CommandAgent("claude", cost=5)])
    study.wait(60)
    assert (len(starts_in(log)), study.state.charged["claude"]) == (1, 5)
    assert study.errors["claude"].endswith("Killed")


@pytest.mark.slow
def test_codex_keeps_her_provider_but_gets_no_connectors_and_no_secret_in_its_arguments(run, install, tmp_path):
    log = install("codex", *["made-up is wrong"] * 3)
    (tmp_path / "config.toml").write_text("""
        profile = "work"
        profiles.work.model_provider = "azure"
        model_providers.azure = { base_url = "http://127.0.0.1:9", experimental_bearer_token = "made-up" }
        mcp_servers.mail.command = "mail"
    """)
    study = improved(run, agents=[hx.CommandAgent("codex:small")])
    assert "Its provider is azure" in "".join(study.terms.lines())
    study.wait(60)
    key, *words = starts_in(log)[0]
    settings = tomllib.loads("\n".join(values_of("--config", words)))
    assert (key, settings["model_provider"], values_of("--model", words)) == ("made-up", "azure", ["small"])
    assert settings["model_providers"]["azure"] == {"base_url": "http://127.0.0.1:9", "env_key": "HEXDAG_PROVIDER_KEY"}
    assert not any(settings["features"][name] for name in ("apps", "plugins", "multi_agent"))
    assert list(settings["mcp_servers"]) == ["hexdag"]
    assert study.errors["codex"].endswith("*** is wrong")


@pytest.mark.parametrize(
    ("name", "cost", "error"),
    [("codex", 5, "cannot limit codex"), ("claude", 0, "above 0"), ("claude:", None, "names no model")],
)
def test_a_cost_or_a_model_that_an_assistant_cannot_take_is_refused(name, cost, error):
    with pytest.raises(ValueError, match=error):
        hx.CommandAgent(name, cost=cost)


@pytest.mark.parametrize(
    ("find_provider", "variables", "payer"),
    [
        (claude_provider, {}, "Claude login"),
        (claude_provider, {"CLAUDE_CODE_USE_MANTLE": "1", "ANTHROPIC_API_KEY": "x"}, "Bedrock"),
        (claude_provider, {"CLAUDE_CODE_USE_BEDROCK": "false", "ANTHROPIC_API_KEY": "x"}, "ANTHROPIC_API_KEY"),
        (claude_provider, {"CLAUDE_CODE_OAUTH_TOKEN": "x"}, "CLAUDE_CODE_OAUTH_TOKEN"),
        (codex_provider, {"CODEX_ACCESS_TOKEN": "x", "CODEX_API_KEY": "x"}, "CODEX_API_KEY"),
        (codex_provider, {"CODEX_ACCESS_TOKEN": "x"}, "CODEX_ACCESS_TOKEN"),
    ],
)
def test_the_payer_is_the_one_that_the_assistant_prefers(find_provider, variables, payer, tmp_path):
    with mock.patch.dict(os.environ, {"CODEX_HOME": str(tmp_path), **variables}, clear=True):
        assert payer in find_provider().description


@pytest.mark.slow
def test_claude_is_told_to_wait_for_our_server(run, install, tmp_path):
    log = install("claude")
    (tmp_path / "claude").write_text(f"""#!{sys.executable}
import json, os, sys
server = json.load(open(sys.argv[sys.argv.index("--mcp-config") + 1]))["mcpServers"]["hexdag"]
waits = [server["alwaysLoad"], os.environ["MCP_CONNECTION_NONBLOCKING"], os.environ["MCP_CONNECT_TIMEOUT_MS"]]
print(json.dumps(waits), file=open({str(log)!r}, "a"))
""")
    improved(run, agents=[hx.CommandAgent("claude")]).wait(60)
    assert starts_in(log)[0] == [True, "0", "120000"]


@pytest.fixture
def local_profile(install, tmp_path):
    (tmp_path / "config.toml").write_text('model = "large"\nmodel_providers.local.base_url = "http://127.0.0.1:9"')
    (tmp_path / "home.config.toml").write_text('model_provider = "local"\nmodel_providers.local.name = "Local"')


@pytest.mark.slow
@pytest.mark.usefixtures("local_profile")
def test_codex_takes_the_provider_of_a_profile_in_its_own_file(run, install):
    log = install("codex", *["no"] * 3)
    improved(run, agents=[hx.CommandAgent("codex:profile=home")]).wait(60)
    words = starts_in(log)[0]
    settings = tomllib.loads("\n".join(values_of("--config", words)))
    assert (settings["model_provider"], settings["model"], values_of("--model", words)) == ("local", "large", [])
    assert settings["model_providers"]["local"] == {"base_url": "http://127.0.0.1:9", "name": "Local"}


@pytest.mark.usefixtures("local_profile")
def test_a_profile_of_codex_is_offered_and_a_missing_one_is_refused(tmp_path):
    assert "codex:profile=home" in codex_provider().description
    with pytest.raises(hx.Refused, match="home"):
        codex_provider("work")
    (tmp_path / "config.toml").write_text('profile = "home"')
    assert 'model_provider="local"' in codex_provider().arguments
