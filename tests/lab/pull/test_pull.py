"""What a pull writes into Python files."""

from datetime import date, datetime, time
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.pull.pull import pull
from tests.lab.pull.conftest import FIT, NEW, OLD, PIPELINE

VARIANTS = PIPELINE.replace(
    "dag = hx.Dag.of(load, fit, report)",
    'deep = fit.as_node("deep", depth=9)\nfits = fit.sweep(depth=[2, 3])\n'
    "dag = hx.Dag.of(load, fit, report, deep, *fits)",
)


def test_only_the_approved_lines_change(folder):
    folder.start()
    folder.rewrite("fit", FIT)
    assert f"-{OLD}+{NEW}" in folder.pulled()
    assert folder.text == PIPELINE.replace(OLD, NEW)


def test_a_check_returns_the_diff_and_writes_nothing(folder):
    run = folder.start()
    assert run.pull(folder.file, check=True) == ""
    folder.rewrite("fit", FIT)
    assert f"+{NEW}" in run.pull(folder.file, check=True)
    assert folder.text == PIPELINE


def test_an_open_proposal_is_not_pulled(folder):
    run = folder.start()
    run.rewrite("fit", FIT, by="claude")
    assert run.pull(folder.file) == ""


def test_the_file_is_never_run(folder):
    run = folder.start()
    folder.rewrite("fit", FIT)
    folder.edit("SCALE = 2", "raise SystemExit(1)\nSCALE = 2")
    assert NEW in run.pull(folder.file)


@pytest.mark.slow
def test_a_text_brings_its_imports_constants_and_helpers_and_a_revert_takes_them_away(folder):
    run = folder.start()
    text = """
    import statistics, math
    SHIFT = 2 * 5

    # robust
    def middle(values):
        return statistics.median(values) + SHIFT

    def run(load, depth=1):
        return math.ceil(double(middle(load)))
    """
    folder.rewrite("fit", text)
    folder.pulled()
    assert "import math\nimport statistics\n" in folder.text
    assert "\n\n\n# robust\ndef middle(values):" in folder.text
    assert "\n\n\n# the heart of it\n@hx.node(retries=2)\ndef fit(load, depth=1):" in folder.text
    folder.approve(run.revert(1))
    folder.pulled()
    assert folder.text == PIPELINE


@pytest.mark.slow
def test_a_value_becomes_the_default_and_an_option_goes_into_the_decorator_until_they_are_reverted(folder):
    run = folder.start()
    folder.approve(run.set_params("fit", {"depth": 6}))
    folder.approve(run.propose(folder.replace("load", timeout=30)))
    folder.pulled()
    wanted = PIPELINE.replace("depth=1", "depth=6")
    assert folder.text == wanted.replace("@hx.node\ndef load", "@hx.node(timeout=30)\ndef load")
    folder.approve(run.revert(1))
    folder.pulled()
    assert folder.text == PIPELINE


@pytest.mark.slow
@pytest.mark.parametrize(
    "value", [date(2024, 2, 29), Path("a/b"), (1,), {"b": 1, "a": [None, 1.0]}, 'ü\n"x"\n\'', -1e-9]
)
def test_a_parameter_keeps_its_type(folder, value):
    run = folder.start(PIPELINE.replace("load():\n    return [1, 2, 3]", "load(x=0):\n    return [len(repr(x))]"))
    folder.approve(run.set_params("load", {"x": value}))
    folder.pulled()


TYPED = PIPELINE.replace("load():\n    return [1, 2, 3]", "load(a=0, b=0):\n    return [len(repr((a, b, bool(a))))]")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("hers", "a", "b", "written"),
    [
        ("", Path("x"), Path("y"), '{"a": Path("x"), "b": Path("y")}'),
        ("", date(2020, 1, 1), [date(2021, 1, 1)], '"b": [date.fromisoformat('),
        ("import datetime", datetime.fromisoformat("2020-01-01"), 0, '"a": datetime.datetime.fromisoformat('),
        ("import time", time(12), 0, '"a": datetime.time.fromisoformat('),
        ("from datetime import datetime\nfor date in [1]: pass", date(2020, 1, 1), 0, '"a": date_.fromisoformat('),
    ],
)
def test_the_class_of_a_value_is_imported_once_and_under_a_free_name(folder, hers, a, b, written):
    run = folder.start(TYPED.replace("import math", f"import math\n{hers}"))
    folder.approve(run.set_params("load", {"a": a, "b": b}))
    folder.pulled()
    assert written in folder.text


def test_numpy_values_hide_no_builtin(folder):
    import numpy as np

    run = folder.start(TYPED)
    folder.approve(run.set_params("load", {"a": np.True_, "b": np.float32(0.5)}))
    folder.pulled()
    assert '{"a": np.bool_(True), "b": np.float32(0.5)}' in folder.text
    exported = {}
    exec(run.code(), exported)
    assert "bool" not in exported


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ('params={"depth": 2}', 'params={"depth": 6}'),
        ("params=dict(depth=SCALE)", "params=dict(depth=6)"),
        ("params=GIVEN", 'params={**GIVEN, "depth": 6}'),
        ('params={"depth": len("ab")}', 'params={"depth": 6}'),
        ("\n    retries=2,  # flaky\n", '\n    retries=2,  # flaky\n    params={"depth": 6},\n'),
    ],
)
def test_a_parameter_without_a_literal_default_is_written_in_the_style_of_the_file(folder, before, after):
    text = PIPELINE.replace("SCALE = 2", 'GIVEN = {"depth": 3}\nSCALE = 2').replace("depth=1", "depth=SCALE")
    run = folder.start(text.replace("retries=2", before))
    folder.approve(run.set_params("fit", {"depth": 6}))
    folder.pulled()
    assert folder.text == text.replace("retries=2", after)


def test_nodes_are_added_to_the_graph_and_removed_from_it(folder):
    run = folder.start()
    folder.rewrite("twice", "def twice(fit, n):\n    return double(fit) * n", params={"n": 3}, after=["load"])
    folder.approve(run.remove("report"))
    folder.pulled()
    new = '@hx.node(params={"n": 3}, deps=["load"])\ndef twice(fit, n):\n    return double(fit) * n'
    wanted = PIPELINE.replace("@hx.node\ndef report(fit):\n    return math.floor(fit)", new)
    assert folder.text == wanted.replace("fit, report)", "fit, twice)").replace("import math\n\n", "")


@pytest.mark.parametrize("is_removal_pulled", [True, False])
@pytest.mark.parametrize(
    ("node", "old", "new"),
    [
        ("report", "", ""),
        ("report", "@hx.node\ndef report", "def report"),
        ("report", "dag = ", "SAMPLE = report(1.5)\ndag = "),
        ("deep", "report)  #", 'report, fit.as_node("deep", depth=9))  #'),
        ("fit_5", "report)  #", "report, *fit.sweep(depth=[5, 6]))  #"),
        ("minus", "report)  #", 'report, hx.NodeSpec("minus", lambda fit: -fit))  #'),
    ],
)
def test_a_revert_brings_a_removed_node_back(folder, node, old, new, is_removal_pulled):
    run = folder.start(PIPELINE.replace(old, new))
    folder.approve(run.remove(node))
    folder.rewrite("fit", FIT)
    if is_removal_pulled:
        folder.pulled()
    folder.approve(run.revert(1))
    folder.pulled()


@pytest.mark.parametrize(
    "loop", ['[fit.as_node(f"fit_{n}", depth=n) for n in range(2)]', "fit.sweep(depth=list(range(2)))"]
)
def test_a_restored_node_that_a_loop_makes_is_not_added_twice(folder, loop):
    run = folder.start(PIPELINE.replace("report)  #", f"report, *{loop})  #"))
    folder.approve(run.remove("fit_1"))
    folder.approve(run.revert(1))
    with pytest.warns(UserWarning, match="fit_1 is back in the run; if the file no longer computes it"):
        assert run.pull(folder.file) == ""


def test_a_node_whose_name_is_no_identifier_is_added(folder):
    folder.start()
    folder.rewrite("fit-2", "def run(fit):\n    return fit + 1")
    folder.pulled()
    assert '@hx.node(name="fit-2")\ndef fit_2(fit):' in folder.text


def test_edges_are_added_and_cut(folder):
    run = folder.start(PIPELINE.replace("fit, report)", "fit, report.after(load))"))
    folder.approve(run.propose(folder.replace("report").remove_edge("load", "report")))
    folder.pulled()
    assert folder.text == PIPELINE
    folder.approve(run.propose(folder.replace("report").add_edge("load", "report")))
    folder.pulled()
    assert '@hx.node(deps=["load"])\ndef report' in folder.text


def test_a_colleagues_function_comes_with_her_helper_and_constant(folder):
    run = folder.start()
    edits = (OLD, NEW), ("SCALE * x", "SCALE * x + 1"), ("SCALE = 2", "SCALE = 5")
    copy = folder.colleague(*edits)
    folder.approve(run.reload(copy.fit, rerun=True))
    folder.pulled()
    assert folder.text == Path(copy.__file__).read_text()


def test_a_colleagues_function_of_another_name_and_her_sweep_are_written(folder):
    run = folder.start()
    copy = folder.colleague(("dag = ", "def power(load, n):\n    return sum(load) ** n\n\n\ndag = "))
    change = folder.replace("fit", hx.NodeSpec("fit", copy.power, params={"n": 1}, retries=2))
    for n in (2, 3):
        change = change.add_node(hx.NodeSpec(f"power_{n}", copy.power, params={"n": n}))
    folder.approve(run.propose(change))
    folder.pulled()
    assert "def fit(load, n):" in folder.text
    assert 'power_3 = hx.NodeSpec("power_3", power, params={"n": 3})' in folder.text


@pytest.mark.parametrize("node", ["fit", "deep", "fit_2"])
@pytest.mark.parametrize("change", ["code", "params", "option", "removal"])
def test_a_change_of_one_node_leaves_those_alone_that_share_its_function(folder, node, change):
    run = folder.start(VARIANTS.replace("report(fit)", "report(load)").replace("floor(fit)", "floor(1)"))
    if change == "code":
        folder.rewrite(node, FIT)
    elif change == "params":
        folder.approve(run.set_params(node, {"depth": 7}))
    elif change == "option":
        folder.approve(run.propose(folder.replace(node, retries=0, timeout=9)))
    else:
        folder.approve(run.remove(node))
    folder.pulled()


def test_a_new_node_of_an_old_function_is_one_line(folder):
    run = folder.start()
    folder.approve(run.propose(run.dag.add_node(folder.module().fit.as_node("deep", depth=9))))
    folder.pulled()
    assert 'deep = fit.as_node("deep", depth=9)\n' in folder.text


@pytest.mark.slow
def test_plain_functions_and_specs_are_nodes_too(folder):
    text = PIPELINE.replace("@hx.node\n", "").replace("fit, report)", 'fit, hx.NodeSpec("report", lambda fit: -fit))')
    run = folder.start(text)
    folder.rewrite("load", "def load(n=3):\n    return list(range(n))", params={"n": 5})
    folder.rewrite("report", "def report(fit):\n    return fit + 1")
    folder.pulled()
    assert "\n\ndef load(n=5):" in folder.text
    assert run.result("report") == 22


def test_nodes_inside_a_function_keep_their_indentation(folder):
    body = "".join(f"    {line}".rstrip() + "\n" for line in PIPELINE[PIPELINE.index("@hx.node") :].split("\n")[:-1])
    folder.start(PIPELINE[: PIPELINE.index("@hx.node")] + f"def build():\n{body}    return dag\n\n\ndag = build()\n")
    folder.rewrite("fit", 'def fit(load, depth=1):\n    # a text\n    return len("""a\nb""")\n')
    folder.pulled()
    assert '        # a text\n        return len("""a\nb""")\n' in folder.text


def test_the_modules_of_a_project_are_changed_where_they_define_things(folder):
    steps = PIPELINE[: PIPELINE.index("dag = ")].rstrip() + "\n"
    run = folder.start(
        "import hexdag_lab as hx\nfrom steps import fit, load, report\n\ndag = hx.Dag.of(load, fit, report)\n",
        steps=steps,
    )
    folder.rewrite("fit", FIT)
    folder.rewrite("twice", "def twice(fit):\n    return double(fit)")
    folder.pulled()
    folder.approve(run.remove("report"))
    folder.pulled(folder.home)
    assert folder.text.endswith("import fit, load, twice\n\ndag = hx.Dag.of(load, fit, twice)\n")
    assert "def report" not in (folder.home / "steps.py").read_text()


def test_the_owners_newer_edits_stay(folder):
    run = folder.start()
    folder.rewrite("fit", FIT)
    edits = (
        ("math.floor", "math.ceil"),
        ("SCALE = 2", "SCALE = 3"),
        ("SCALE * x", "x * SCALE"),
        ("retries=2", "retries=4"),
    )
    wanted = PIPELINE.replace(OLD, NEW)
    for old, new in edits:
        folder.edit(old, new)
        wanted = wanted.replace(old, new)
    run.pull(folder.file)
    assert folder.text == wanted


def test_an_edit_after_a_reload_or_after_a_pull_is_no_conflict(folder):
    run = folder.start()
    folder.edit("math.floor", "math.ceil")
    folder.approve(run.reload(folder.module().report, rerun=True))
    folder.edit("math.ceil", "round")
    folder.rewrite("fit", FIT)
    run.pull(folder.file)
    folder.edit(NEW, f"    print(depth)\n{NEW}")
    assert run.pull(folder.file) == ""


def test_a_function_keeps_its_decorators_and_the_pull_says_that_the_run_lacks_one(folder):
    text = PIPELINE.replace("(retries=2)\n", "(retries=2)\n@logged\n").replace(
        "def double", "def logged(f):\n    return f\n\n\ndef double"
    )
    run = folder.start(text)
    folder.rewrite("fit", FIT)
    with pytest.warns(UserWarning, match="fit keeps @logged"):
        run.pull(folder.file)
    assert folder.text == text.replace(OLD, NEW)
    with pytest.warns(UserWarning, match="fit keeps @logged"):
        assert run.pull(folder.file) == ""
    assert "fit keeps @logged" in pull(run._connection, run.state, folder.file, check=True).left_out[0]
    folder.edit("@logged\n", "")
    assert not pull(run._connection, run.state, folder.file, check=True).left_out


def test_an_approved_comment_is_written_and_a_replaced_one_is_named(folder):
    run = folder.start()
    folder.rewrite("fit", f'def fit(load, depth=1):\n    """Why."""\n{OLD}')
    folder.pulled()
    assert '"""Why."""' in folder.text
    folder.edit(OLD, f"    # mine\n{OLD}")
    folder.rewrite("fit", FIT)
    with pytest.warns(UserWarning, match="replaces your comment # mine"):
        run.pull(folder.file)


def test_a_value_set_by_hand_and_a_secret_are_named_and_not_written(folder):
    run = folder.start(PIPELINE.replace("load():", "load(api_key=None):"))
    folder.rewrite("fit", FIT)
    folder.approve(run.set_params("load", {"api_key": "hunter2"}))
    folder.approve(run.set_result("report", 5))
    with pytest.warns(UserWarning, match="report has a value that dana set|load is not pulled.*secret") as warned:
        run.pull(folder.file)
    assert len(warned) == 2
    assert NEW in folder.text
    assert "hunter2" not in folder.text
    assert "hidden" not in folder.text


def test_a_secret_in_the_owners_code_is_neither_a_conflict_nor_overwritten(folder):
    text = PIPELINE.replace("SCALE = 2", 'API_KEY = "abc"\nSCALE = 2').replace(
        OLD, f'    token = "t" + API_KEY\n    password = "p"\n{OLD}'
    )
    run = folder.start(text)
    folder.rewrite("fit", "def fit(load, depth=1):\n    return len(API_KEY)")
    run.pull(folder.file)
    assert 'API_KEY = "abc"' in folder.text
    assert "return len(API_KEY)" in folder.text


def test_a_closure_over_data_is_named_and_not_written(folder):
    run = folder.start()

    def make(table):
        def extra(load):
            return len(table)

        return extra

    folder.approve(run.propose(run.dag.add_node(make(list(range(5000))))))
    with pytest.warns(UserWarning, match="extra is not pulled: the run has no source for table"):
        assert run.pull(folder.file) == ""


@pytest.mark.slow
def test_reloading_a_pulled_function_runs_nothing(folder):
    run = folder.start()
    folder.rewrite("fit", FIT, params={"depth": 4})
    run.pull(folder.file)
    before = run.dag.digest, {name: rec.started for name, rec in run.state.nodes.items()}
    run.reload(folder.module().fit).wait(30)
    run.wait(30)
    assert (run.dag.digest, {name: rec.started for name, rec in run.state.nodes.items()}) == before
    assert run.stale == {}
    folder.edit("SCALE = 2", "SCALE = 3")
    folder.approve(run.reload(folder.module().fit, rerun=True))
    assert run.result("fit") == 36


@pytest.mark.slow
def test_a_fork_of_a_rewritten_run_conflicts_until_its_parent_is_pulled(folder):
    run = folder.start()
    folder.rewrite("fit", FIT, params={"depth": 4})
    folder.rewrite("twice", "def twice(fit):\n    return double(fit)")
    folder.run = run.fork()
    assert "fit was changed both" in folder.refusal()
    run.pull(folder.file)
    folder.pulled()


@pytest.mark.slow
def test_nodes_that_a_loop_makes_follow_their_function_and_are_named_if_one_alone_changes(folder):
    loop = 'fit, report, *[fit.as_node(f"fit_{n}", depth=n) for n in range(2)])'
    run = folder.start(PIPELINE.replace("fit, report)", loop))
    for node in ("fit", "fit_0", "fit_1"):
        folder.rewrite(node, FIT)
    folder.pulled()
    folder.approve(run.set_params("fit_1", {"depth": 5}))
    with pytest.warns(UserWarning, match="fit_1 is not pulled: the file computes its name"):
        assert run.pull(folder.file) == ""


def test_a_callback_and_the_class_of_a_parameter_are_written(folder):
    run = folder.start()
    more = "import enum\n\n\nclass Depth(enum.IntEnum):\n    DEEP = 3\n\n\ndef wanted(load):\n    return True\n\n\n"
    options = 'when=wanted, params={"depth": Depth.DEEP}'
    copy = folder.colleague(("def double", f"{more}def double"), ("retries=2", options))
    folder.approve(run.reload(copy.fit, rerun=True))
    run.pull(folder.file)
    assert folder.lab.start(folder.module().dag).wait(30) == run.wait(30)
    assert "when=wanted" in folder.text
    assert run.pull(folder.file) == ""


@pytest.mark.slow
def test_a_node_gets_and_keeps_its_outputs(folder):
    text = PIPELINE.replace("@hx.node\ndef load", '@hx.node(outputs=("a", "b", "c"))\ndef load')
    folder.start(text)
    folder.rewrite("load", "def load():\n    return [4, 5, 6]")
    folder.pulled()
    assert folder.text == text.replace("1, 2, 3", "4, 5, 6")
