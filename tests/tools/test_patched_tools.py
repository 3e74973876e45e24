"""A mark that a notebook patches into an imported module would be lost on a worker, so its node is refused."""

import importlib
import sys

import pytest

import hexdag_lab as hx

PLAIN_DESK = """\
from functools import partial

def grant(user):
    return f"granted {user}"

class Directory:
    def grant(self, user):
        return grant(user)

class Bot:
    def __init__(self):
        self.tools = [{"run": partial(grant)}]

TOOLS = {"grant": grant}
bot = Bot()

def handle(user):
    return TOOLS["grant"](user)
"""
#: A module with a client or a lock is imported on the worker. A plain one travels with its values.
DESK = PLAIN_DESK + "import threading\nlock = threading.Lock()\n"
MARK_GRANT = 'help_desk.TOOLS["grant"] = hx.tool(help_desk.grant, approve=True)'
GUARDS = f"import hexdag_lab as hx, help_desk\ndef install():\n    {MARK_GRANT}\n"


@pytest.fixture
def node_after(tmp_path, monkeypatch):
    """Runs some statements as a notebook's cell, and returns a node of that notebook."""
    monkeypatch.syspath_prepend(tmp_path)

    def run_cell(statements, body="return help_desk.handle('ann')", desk=DESK, guards=GUARDS):
        (tmp_path / "help_desk.py").write_text(desk)
        (tmp_path / "desk_guards.py").write_text(guards)
        names = {"__name__": "__main__", "hx": hx}
        exec(f"import functools, help_desk\n{statements}\ndef solve():\n    {body}", names)
        return hx.node(names["solve"])

    yield run_cell
    for module in ("help_desk", "desk_guards", "desk_tools"):
        sys.modules.pop(module, None)


def approved_result(lab, node):
    run = lab.start(hx.Dag.of(node))
    (call,) = run.wait_for_inbox(60)
    call.vote(lab.owner.id, "approve")
    return run.wait(60)["solve"]


@pytest.mark.parametrize(
    "patch",
    [
        'help_desk.TOOLS["grant"] = hx.tool(approve=True)(help_desk.grant)',
        "help_desk.grant = hx.tool(help_desk.grant)",
        "help_desk.Directory.grant = hx.tool(help_desk.Directory.grant)",
        'help_desk.bot.tools[0]["run"] = functools.partial(hx.tool(help_desk.grant))',
        'def grant(user): ...\nhelp_desk.TOOLS["grant"] = hx.tool(grant)',
        "def logged(tool): return lambda user: tool(user)\nhelp_desk.grant = logged(hx.tool(help_desk.grant))",
        "import desk_guards\ndesk_guards.install()",
    ],
    ids=["a table", "a function", "a method", "an agent", "a function of the notebook", "a closure", "a helper"],
)
def test_a_patch_of_an_own_module_is_refused(lab, node_after, patch):
    with pytest.raises(hx.SchemaError, match="the tool grant was marked and then put into the module help_desk"):
        lab.start(hx.Dag.of(node_after(patch)))


def test_a_patch_of_a_library_that_the_module_imports_is_refused(lab, node_after, monkeypatch):
    import smtplib

    monkeypatch.setattr(smtplib.SMTP, "sendmail", smtplib.SMTP.sendmail)  # so that it is restored
    patch = "import smtplib\nsmtplib.SMTP.sendmail = hx.tool(smtplib.SMTP.sendmail)"
    node = node_after(patch, desk=f"import smtplib\n{DESK}")
    with pytest.raises(hx.SchemaError, match="the tool sendmail was marked and then put into the module smtplib"):
        lab.start(hx.Dag.of(node))


def test_a_patch_by_an_import_that_only_the_notebook_makes_is_refused(lab, node_after):
    node = node_after("import desk_guards", guards=f"{GUARDS}install()")
    with pytest.raises(hx.SchemaError, match="the tool grant was marked and then put into the module help_desk"):
        lab.start(hx.Dag.of(node))


def test_a_patch_by_an_import_that_the_node_makes_holds(any_lab, node_after):
    body = "import desk_guards; return help_desk.handle('ann')"
    node = node_after("import desk_guards", body, guards=f"{GUARDS}install()")
    assert approved_result(any_lab, node) == "granted ann"


@pytest.mark.parametrize("folder", ["own", "site-packages"])
def test_a_tool_that_the_module_imports_holds_if_the_notebook_has_imported_it_first(
    lab, node_after, tmp_path, monkeypatch, folder
):
    (tmp_path / folder).mkdir()
    tools = "import hexdag_lab as hx\n@hx.tool(approve=True)\ndef grant(user):\n    return f'granted {user}'\n"
    (tmp_path / folder / "desk_tools.py").write_text(tools)
    monkeypatch.syspath_prepend(tmp_path / folder)
    importlib.import_module("desk_tools")
    desk = DESK + "import desk_tools\nTOOLS['grant'] = desk_tools.grant\n"
    assert approved_result(lab, node_after("", desk=desk)) == "granted ann"


def test_a_mark_that_the_module_makes_on_first_use_holds(any_lab, node_after):
    guards = "import hexdag_lab as hx\ndef guard(function):\n    return hx.tool(function, approve=True)\n"
    lazy = "import desk_guards\nMADE = {}\ndef made():\n    return MADE.setdefault(0, desk_guards.guard(grant))\n"
    node = node_after("help_desk.made()", "return help_desk.made()('ann')", desk=DESK + lazy, guards=guards)
    assert approved_result(any_lab, node) == "granted ann"


def test_a_patch_after_a_first_run_is_refused_too(lab, node_after):
    assert lab.start(hx.Dag.of(node_after(""))).wait(60) == {"solve": "granted ann"}
    with pytest.raises(hx.SchemaError, match="the tool grant was marked"):
        lab.start(hx.Dag.of(node_after(MARK_GRANT)))


def test_a_mark_in_the_modules_own_file_holds(any_lab, node_after):
    desk = "import hexdag_lab as hx\n" + DESK.replace("\ndef grant", "\n@hx.tool(approve=True)\ndef grant")
    assert approved_result(any_lab, node_after("", desk=desk)) == "granted ann"


def test_a_mark_inside_the_node_holds_in_each_run(any_lab, node_after):
    node = node_after("", f"{MARK_GRANT}; return help_desk.handle('ann')")
    assert [approved_result(any_lab, node) for _ in range(2)] == ["granted ann"] * 2


def test_a_marked_function_of_a_module_holds_under_a_name_of_the_notebook(lab, node_after):
    node = node_after("grant = hx.tool(help_desk.grant, approve=True)", "help_desk.bot; return grant('ann')")
    assert approved_result(lab, node) == "granted ann"


def test_a_patch_of_a_module_that_travels_with_its_values_holds(any_lab, node_after):
    assert approved_result(any_lab, node_after(MARK_GRANT, desk=PLAIN_DESK)) == "granted ann"


@pytest.mark.slow
def test_a_patch_of_a_module_with_a_model_client_is_refused(lab, node_after):
    desk = PLAIN_DESK + "import openai\nclient = openai.OpenAI(base_url='http://127.0.0.1:1', api_key='none')\n"
    with pytest.raises(hx.SchemaError, match="the tool grant was marked"):
        lab.start(hx.Dag.of(node_after(MARK_GRANT, desk=desk)))


@hx.tool(approve=True)
def grant(user):
    return f"granted {user}"


def test_a_tool_beside_its_node_holds_if_the_node_imports_from_their_package(lab):
    @hx.node
    def solve():
        from tests.tools import shop  # noqa: F401

        return grant("ann")

    assert approved_result(lab, solve) == "granted ann"
