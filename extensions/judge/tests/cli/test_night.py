"""`improve FILE --with`, and what it says before the file runs."""

import shlex

import pytest

from extensions.judge.tests.plain_files.samples import write_notebook
from tests.agents.assistants.stand_ins import stand_in
from tests.agents.conftest import NEEDS_MODELS

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("options", "missing"),
    [
        ("--with ./absent.sh", "needs the program ./absent.sh"),
        ("--with codex", "needs the program codex"),
        ("--with tunr", "or use features, tuner, prompts, claude"),
        ("--url http://127.0.0.1:9/v1", "--url is for a model"),
        pytest.param("--with openai:some-model", "OPENAI_API_KEY", marks=NEEDS_MODELS),
        pytest.param("--with qwen --url http://127.0.0.1:9/v1 --key ABSENT_KEY", "ABSENT_KEY", marks=NEEDS_MODELS),
    ],
)
def test_what_an_agent_lacks_is_named_before_anything_runs(shell, options, missing):
    shell.environment.pop("OPENAI_API_KEY", None)
    shell.environment["PATH"] = str(shell.home)
    assert missing in shell("improve", "model.py", *options.split(), code=2)
    assert not (shell.home / ".hexdag").exists()


def test_what_a_command_can_reach_is_said_before_the_start(shell):
    write_notebook(shell.home)
    command = shlex.join(stand_in(shell.home / "starts", "works"))
    said = shell("improve", "circle.ipynb", "--with", command, "--check")
    assert "outside the sandbox" in " ".join(said.split())  # the plan wraps
