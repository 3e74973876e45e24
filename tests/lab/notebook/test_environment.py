"""A result is stale if an environment variable that its code names has changed, unless that is a key."""

import pytest

import hexdag_lab as hx

SALES = "@hx.node\ndef sales():\n    return os.getenv({name!r}, 'nowhere')"


@pytest.mark.parametrize(
    ("name", "before", "is_stale"),
    [("SHOP_REGION", "europe", True), ("SHOP_REGION", None, True), ("SHOP_API_KEY", "old", False)],
)
def test_a_changed_variable_makes_the_result_stale(notebook, monkeypatch, name, before, is_stale):
    if before is not None:
        monkeypatch.setenv(name, before)
    notebook.open().cells("import os", SALES.format(name=name), "run.wait(20)")
    monkeypatch.setenv("SHOP_UNUSED", "1")
    assert notebook.get("run.stale") == {}
    monkeypatch.setenv(name, "asia")
    assert notebook.get("run.stale") == ({"sales": f"the environment variable {name} changed"} if is_stale else {})
    assert notebook.get("sales.result(20)") == ("asia" if is_stale else before)


def test_a_variable_in_an_expanded_path_counts(notebook, monkeypatch):
    monkeypatch.setenv("SHOP_DATA", "old")
    node = "@hx.node\ndef place():\n    return os.path.expandvars('${SHOP_DATA}/sales')"
    notebook.open().cells("import os", node, "run.wait(20)")
    monkeypatch.setenv("SHOP_DATA", "new")
    assert notebook.get("place.result(20)") == "new/sales"


def test_a_variable_that_the_node_sets_itself_is_no_input(notebook, monkeypatch):
    monkeypatch.setenv("SHOP_MODE", "loud")
    notebook.open().cells("import os", "@hx.node\ndef quiet():\n    os.environ['SHOP_MODE'] = 'quiet'", "run.wait(20)")
    assert notebook.get("run.stale") == {}


def region():
    import os

    return os.environ["SHOP_REGION"]


def test_the_cache_has_no_result_for_another_value(monkeypatch):
    seen = []
    with hx.Lab(pool="inline", store="memory://") as lab:
        for value in ("europe", "europe", "asia"):
            monkeypatch.setenv("SHOP_REGION", value)
            run = lab.start(hx.Dag.of(hx.node(region, cache=True)))
            seen.append((run.wait(60)["region"], run.state.nodes["region"].started))
    assert seen == [("europe", 1), ("europe", 0), ("asia", 1)]
