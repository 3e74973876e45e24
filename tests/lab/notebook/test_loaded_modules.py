"""A notebook is told when the file of a module that it has imported is edited."""

import sys

import pytest

TOOLS = "RATE = 2\n\n\ndef scale(x):\n    return x * RATE\n"
NODE = "@hx.node\ndef scaled():\n    return scale(10)"
TOLD = "my_tools.py has changed, but what the cells imported from my_tools is still the old code; restart the kernel"


@pytest.fixture
def tools(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    (file := tmp_path / "my_tools.py").write_text(TOOLS)
    yield file
    sys.modules.pop("my_tools", None)


@pytest.mark.parametrize(("old", "new", "value"), [("= 2", "= 30", 300), ("x * RATE", "x * RATE + 1", 21)])
def test_an_edit_is_said_once_and_the_fix_gives_the_new_value(notebook, tools, old, new, value):
    notebook.open().cells("import importlib, my_tools\nfrom my_tools import scale", NODE, "run.wait(20)")
    tools.write_text(TOOLS.replace(old, new))
    assert notebook.cells("scaled.result(20)", NODE, "scaled.result(20)").count(TOLD) == 1
    assert "still has its old scale; run the import again" in notebook.cell("importlib.reload(my_tools);")
    notebook.cell("from my_tools import scale")
    assert notebook.get("scaled.result(20)") == value
    tools.write_text(TOOLS)
    assert TOLD in notebook.cell("pass")


def test_a_comment_is_no_edit_and_a_syntax_error_is_one(notebook, tools):
    notebook.open().cells("from my_tools import scale", NODE, "run.wait(20)")
    tools.write_text(f"# scales\n{TOOLS}")
    assert notebook.cell("pass") == ""
    tools.write_text("def scale(")
    assert TOLD in notebook.cell("pass")
    tools.unlink()
    assert notebook.get("scaled.result(20)") == 20


def test_nothing_is_said_if_autoreload_loads_the_edits(notebook, tools):
    notebook.open().cells("from my_tools import scale", "%load_ext autoreload")
    tools.write_text(TOOLS.replace("2", "30"))
    assert notebook.cell("pass") == ""


@pytest.mark.parametrize("follows_first", [True, False])
def test_a_result_of_the_old_code_is_not_taken_for_that_of_the_edited_file(notebook, tools, follows_first):
    said = notebook.live() if follows_first else ""
    notebook.cell("from my_tools import scale")
    tools.write_text(TOOLS.replace("x * RATE", "x * RATE + 1"))
    said += notebook.cell("pass") if follows_first else notebook.live()
    assert TOLD in said + notebook.cells(NODE, "run.wait(20)")
    notebook.close(), sys.modules.pop("my_tools"), notebook.restart(), notebook.live()
    notebook.cells("from my_tools import scale", NODE)
    assert notebook.get("scaled.result(20)") == 21


def test_a_constant_that_a_cell_sets_reaches_a_node_that_imports_the_module(notebook, tools):
    inner = "@hx.node\ndef inner():\n    from my_tools import scale\n    return scale(10)"
    outer = "@hx.node\ndef outer():\n    return my_tools.scale(10)"
    assert "does not see" not in notebook.open().cells("import my_tools", inner, outer, "run.wait(20)")
    said = notebook.cells("my_tools.RATE = 3", "outer.result(20)")
    assert "does not see" not in said
    assert notebook.get("inner.result(20)") == 30
