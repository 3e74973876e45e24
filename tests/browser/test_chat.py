"""JupyterLab's chat: an agent in it mends a node that has failed, and a person decides in the side bar.

Jupyter AI needs other releases than the lock has, so `.ci/jupyter-ai` installs it in an environment of its own.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path

import pytest

from tests.depth import deep
from tests.runtime.kit import until
from tests.runtime.pools.cluster_of_others import free_port

from .conftest import JupyterLab, starting

HERE = Path(__file__).parent
EXTENSION = HERE.parents[1] / "extensions" / "jupyterlab"
PYTHON = HERE.parents[1] / ".venv-jupyter-ai" / "bin" / "python"
PERSONA = f"""
from jupyter_ai_acp_client.base_acp_persona import BaseAcpPersona
from jupyter_ai_persona_manager import PersonaDefaults


class Claude(BaseAcpPersona):
    def __init__(self, *args, **kwargs):
        super().__init__(*args, executable=[{str(PYTHON)!r}, {str(HERE / "chat_agent.py")!r}], **kwargs)

    @property
    def defaults(self):
        return PersonaDefaults(name="Claude", description="a script", avatar_path="", system_prompt="")
"""
pytestmark = [deep, pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture
def jupyterlab(tmp_path, pages):
    """A JupyterLab with Jupyter AI and this package's extension, and a lab whose run has failed."""
    if not PYTHON.exists():
        pytest.skip("Jupyter AI is not here: sh .ci/jupyter-ai")
    personas = tmp_path / ".jupyter" / "personas"
    personas.mkdir(parents=True)
    (personas / "claude_persona.py").write_text(PERSONA)
    (tmp_path / "mend.chat").write_text("{}")
    (tmp_path / "config").mkdir()
    settings = {"MCPExtensionApp": {"mcp_port": free_port()}}  # of a server that Jupyter AI brings
    (tmp_path / "config" / "jupyter_server_config.json").write_text(json.dumps(settings))
    with starting(tmp_path) as start:
        lab = start(sys.executable, str(HERE / "chat_script.py"), **JupyterLab.variables(tmp_path))
        lab.line("failed")
        server = JupyterLab(
            start, tmp_path, tmp_path, python=str(PYTHON), PYTHONPATH=str(EXTENSION),
            JUPYTER_PATH=str(EXTENSION / "data" / "share" / "jupyter"),
            JUPYTER_CONFIG_PATH=str(EXTENSION / "data" / "etc" / "jupyter"),
        )  # fmt: skip
        yield lab, pages.open(f"{server.address}/lab/tree/mend.chat?reset&token=tok")


def test_an_agent_of_the_chat_mends_a_node_and_one_click_lets_it(jupyterlab):
    lab, page = jupyterlab
    chat = page.locator(".jp-chat-input-textfield textarea").first
    chat.click(timeout=90_000)
    page.get_by_text("Claude", exact=True).wait_for(timeout=90_000)  # what is sent before it is there gets no answer
    chat.fill("@Claude fit failed, mend it")
    send = page.locator(".jp-chat-send-button")
    until(lambda: not chat.input_value() or send.click(timeout=5_000), "the list of names may be in the way at first")
    page.get_by_text("I propose to leave out what is missing").wait_for(timeout=90_000)
    page.locator('[data-id="hexdag-lab:sidebar"]').click()
    card = page.locator(".hexdag-sidebar [data-proposal]")
    card.get_by_role("button", name="Approve").click(timeout=60_000)
    assert "ended 7 in all {'fit': 2, 'load': 1, 'report': 1}" in lab.line("ended")
    page.get_by_text("Done: fit succeeded, report succeeded").wait_for(timeout=60_000)
