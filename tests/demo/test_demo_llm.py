"""The demo with a language model: its code runs only in a sandbox, and reaches the run only with a person's yes."""

from __future__ import annotations

from typing import Any

import pytest

from hexdag_lab.testing.endpoint import Misbehaviour, ScriptedEndpoint, ToolCall
from hexdag_lab.worker.sandbox.confine import obstacle
from tests.agents import local_model
from tests.agents.conftest import NEEDS_MODELS
from tests.cli.conftest import Shell, shell
from tests.demo.test_demo import FILE, FIRST, INLINE, reader, without_a_sandbox, words

__all__ = ["shell"]  # the fixture
pytestmark = [NEEDS_MODELS, pytest.mark.process, pytest.mark.slow, pytest.mark.timeout(300)]
confines = pytest.mark.skipif(bool(obstacle()), reason="this machine cannot confine")
KERNEL = """from sklearn.svm import SVC

def predict(examples, images):
    return SVC(C=7).fit(examples[0].reshape(-1, 64), examples[1]).predict(images.reshape(-1, 64))
"""


def one_experiment() -> ScriptedEndpoint:
    """A model that makes one experiment as the Modeller, and has no other idea."""
    ideas = [ToolCall("experiment", {"code": {"predict": KERNEL}, "reason": "a kernel"})]

    def script(prompt: str) -> Any:
        return ideas.pop() if ideas and "You are Modeller" in prompt else "I have no more ideas."

    return ScriptedEndpoint(script)


@confines
def test_yes_does_not_approve_a_models_code_and_the_printed_commands_do(shell: Shell) -> None:
    with one_experiment() as endpoint:
        text = shell(*INLINE, "--yes", "--llm", endpoint.url, "--model", "scripted")
    assert "recording" not in text
    assert "Modeller a kernel" in words(text)
    assert "+    return SVC(C=7)" in text
    assert (shell.home / FILE).read_text() == FIRST
    commands = [line.split()[1:] for line in text.splitlines() if line.startswith("     hexdag-lab ")]
    for command in commands:
        shell(*command, *(INLINE[1:] if command[0] == "attach" else ()))
    assert "SVC(C=7)" in (shell.home / FILE).read_text()


@confines
def test_a_model_that_refuses_the_key_is_named_and_nothing_changes(shell: Shell) -> None:
    with ScriptedEndpoint(lambda prompt: Misbehaviour(status=401)) as endpoint:
        text = words(shell(*INLINE, "--llm", endpoint.url, "--llm-model", "scripted"))
    assert "Modeller has stopped: " in text
    assert "No experiment did better" in text


def test_without_a_sandbox_a_model_is_not_asked(shell: Shell, monkeypatch: pytest.MonkeyPatch) -> None:
    without_a_sandbox(monkeypatch)
    with one_experiment() as endpoint:
        text = words(shell(*INLINE, "--llm", endpoint.url, "--model", "scripted"))
        assert not endpoint.asked
    assert "scripted is not asked, because its code could not be confined here" in text
    assert "replayed from a recording" in text


@confines
@pytest.mark.local_llm
@pytest.mark.timeout(1200)
@pytest.mark.skipif(bool(local_model.missing()), reason=local_model.missing() or "installed")
def test_the_demo_runs_with_a_small_real_model(shell: Shell) -> None:
    with local_model.served() as url:
        shell(*INLINE, "--llm", url, "--model", local_model.MODEL)
    with reader(shell) as lab:
        assert any(event.kind == "AgentCalled" for event in lab.attached("run-1").events())
