"""A library that drops a private name on which a guard rests gets a warning, and today's releases get none."""

from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from hexdag_lab.support.private_names import warn_of_change
from hexdag_lab.worker import model_settings
from hexdag_lab.worker.steps import graph_interrupts


@pytest.fixture(autouse=True)
def fresh_warnings():
    warn_of_change.cache_clear()
    yield
    warn_of_change.cache_clear()


def assert_warns_once_of(caplog, name, act):
    assert caplog.messages == []
    act()
    act()
    (text,) = caplog.messages
    assert name in text


def test_langgraph_ends_its_loops(caplog, monkeypatch):
    pregel = pytest.importorskip("langgraph.pregel")
    loop = pregel._loop.PregelLoop
    monkeypatch.setattr(loop, "_suppress_interrupt", loop._suppress_interrupt)  # so that the hook is undone
    graph_interrupts._hook_loop(pregel)
    assert_warns_once_of(caplog, "_suppress_interrupt", lambda: graph_interrupts._hook_loop(SimpleNamespace()))


def test_panel_keeps_its_logins(caplog, monkeypatch, tmp_path):
    from hexdag_lab.views.web import sign_in

    assert hasattr(sign_in.pn.config, "_basic_auth_")
    (tmp_path / "users.json").write_text('{"dana": "s3cret"}')
    monkeypatch.setattr(sign_in.pn, "config", SimpleNamespace(basic_auth=str(tmp_path / "users.json")))
    assert_warns_once_of(caplog, "_basic_auth_", sign_in.file_passwords)


def test_ipykernel_has_a_thread_that_reads(caplog, monkeypatch):
    from ipykernel.kernelbase import Kernel

    from hexdag_lab.views.notebook import clicks

    pytest.importorskip("ipykernel", minversion="7")
    kernel = Kernel()
    clicks._has_reading_thread(kernel)
    monkeypatch.delattr(Kernel, "shell_channel_thread_main")
    assert_warns_once_of(caplog, "shell_channel_thread_main", lambda: clicks._has_reading_thread(kernel))


def test_the_agents_sdk_wraps_its_tools(caplog):
    agents = pytest.importorskip("agents")

    def refund(order: str) -> str:
        return "paid"

    async def invoke(context, arguments):
        return "paid"

    hx.tool(agents.function_tool(refund))
    hx.tool(agents.FunctionTool("own", "", {"type": "object", "properties": {}}, invoke))
    invoke.__module__ = "agents.tool"  # as a release that has the errors' handler in a closure
    changed = agents.FunctionTool("refund", "", {"type": "object", "properties": {}}, invoke)
    assert_warns_once_of(caplog, "_invoke_tool_impl", lambda: hx.tool(changed))


@pytest.mark.parametrize("name", ["_use_responses_by_default", "_default_openai_client"])
def test_the_agents_sdk_keeps_its_settings(caplog, monkeypatch, name):
    agents = pytest.importorskip("agents")
    model_settings.read()
    monkeypatch.delattr(agents.models._openai_shared, name)
    assert_warns_once_of(caplog, name, model_settings.read)
