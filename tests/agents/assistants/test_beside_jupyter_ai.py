"""Jupyter AI replaces mcp 2 by mcp 1, and leaves `mcp_types` behind. The server works in such an environment."""

import json
import subprocess
import sysconfig
from pathlib import Path

import pytest

import hexdag_lab as hx
from tests.depth import deep

PYTHON = Path(__file__).parents[3] / ".venv-jupyter-ai" / "bin" / "python"
SERVER = f"""
import site, sys
from importlib.metadata import version
site.addsitedir({sysconfig.get_path("purelib")!r})
assert version("mcp").startswith("1.") and version("mcp-types")
from hexdag_lab.cli import main
sys.exit(main(["mcp", "--agent", "claude"]))
"""
HELLO = {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "test", "version": "1"}}


@deep
@pytest.mark.slow
@pytest.mark.process
@pytest.mark.skipif(not PYTHON.exists(), reason="Jupyter AI is not here: sh .ci/jupyter-ai")
def test_the_server_answers_and_ends_quietly(tmp_path):
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/.hexdag/lab.db") as lab:
        lab.start(hx.Dag.of(hx.NodeSpec("load", lambda: 1)), run_id="sales").wait(30)
        lab.invite("claude", None)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen([PYTHON, "-c", SERVER], cwd=tmp_path, text=True, **pipes) as server:

        def send(method, **message):
            print(json.dumps({"jsonrpc": "2.0", "method": method, **message}), file=server.stdin, flush=True)
            return "id" in message and json.loads(server.stdout.readline() or pytest.fail(server.stderr.read()))

        send("initialize", id=1, params=HELLO)
        send("notifications/initialized")
        assert "edit" in {tool["name"] for tool in send("tools/list", id=2)["result"]["tools"]}
        assert "sales" in str(send("tools/call", id=3, params={"name": "runs", "arguments": {}})["result"])
        _, errors = server.communicate(timeout=60)
    assert (server.returncode, errors) == (0, "")
