"""A change that a vote has approved stays until the owner edits that function itself."""

import pytest

from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.notebook import live_graph

DOUBLE = "def double(x):\n    return 2 * x"
FEATURES = "@hx.node\ndef features(scale=1):\n    return [double(scale), OFFSET]"
TEXT = "def features(scale=1):\\n    return [double(scale), 7]\\n"


@pytest.fixture
def book(notebook):
    notebook.live()
    notebook.cells("OFFSET = 0", DOUBLE, FEATURES, "run.wait(20)", "lab.add_agent(hx.Agent('claude', role='executor'))")
    return notebook


def approve(book, proposal):
    return book.cell(f"p = {proposal}\np.vote('dana', 'approve')\np.wait(20)\nrun.wait(20)")


@pytest.mark.slow
def test_an_edit_of_a_helper_is_applied_to_approved_code(book):
    approve(book, f"run.rewrite('features', '{TEXT}', by='claude')")
    book.cell(DOUBLE.replace("2", "3"))
    value, warned = book.read("run.result('features')")
    assert (value, "double changed" in warned) == ([2, 7], True)
    book.cell(FEATURES)
    assert book.get("run.wait(20)") == {"features": [3, 7]}
    before = book.attempts()
    book.close(), book.restart(), book.live(), book.cells("OFFSET = 0", DOUBLE.replace("2", "3"), FEATURES)
    assert book.get("run.wait(20)") == {"features": [3, 7]}
    book.cell(DOUBLE)
    assert (book.get("run.wait(20)"), book.attempts()) == ({"features": [2, 7]}, before)
    book.cell(FEATURES.replace("OFFSET", "1"))
    assert book.get("run.wait(20)") == {"features": [2, 1]}


@pytest.mark.slow
def test_an_edit_of_something_that_approved_code_no_longer_uses_changes_nothing(book):
    approve(book, f"run.rewrite('features', '{TEXT}', by='claude')")
    book.cell("OFFSET = 1")
    assert book.get("run.wait(20), run.stale") == ({"features": [2, 7]}, {})


@pytest.mark.slow
def test_approved_parameters_survive_edits_of_helpers_and_options(book):
    approve(book, "run.set_params('features', {'scale': 10}, by='claude')")
    book.cell(DOUBLE.replace("2", "3"))
    assert book.get("features.result(20)") == [30, 0]
    book.cell(FEATURES.replace("node", "node(retries=2)"))
    assert book.get("features.result(20), run.dag.nodes['features'].retries") == ([30, 0], 2)
    book.cell(FEATURES.replace("scale=1", "scale=2"))
    assert book.get("features.result(20)") == [6, 0]


@pytest.mark.slow
def test_an_older_function_that_the_run_went_back_to_gets_the_edit_of_a_helper(book):
    book.cells(FEATURES.replace("OFFSET]", "9]"), "run.wait(20)", "run.revert(to=2)", DOUBLE.replace("2", "3"))
    assert book.get("features.result(20)") == [3, 0]


@pytest.mark.slow
def test_an_edit_of_a_helper_is_applied_to_a_node_that_an_agent_has_added(book):
    approve(book, "run.propose(hx.Changeset.on(run.dag).add_node(features.as_node('large', scale=10)), by='claude')")
    book.cell(DOUBLE.replace("2", "3"))
    assert book.get("run.stale") == {"features": "double changed", "large": "double changed"}
    book.cell("run.run_stale()")
    assert book.get("run.wait(20)") == {"features": [3, 0], "large": [30, 0]}


@pytest.mark.slow
def test_a_node_that_an_agent_has_made_of_an_older_function_is_outdated_until_it_is_reloaded(book):
    approve(book, "run.propose(hx.Changeset.on(run.dag).add_node(features.as_node('large', scale=10)), by='claude')")
    book.cell(FEATURES.replace("OFFSET", "1"))
    value, warned = book.read("run.result('large')")
    assert value == [20, 0]
    assert "features changed since it was added; run.reload(features)" in warned
    book.cell("run.reload(features, rerun=True)")
    assert book.get("run.wait(20)") == {"features": [2, 1], "large": [20, 1]}


def test_an_agents_lambda_is_outdated_while_a_constant_that_it_uses_differs(book):
    approve(
        book,
        "run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec('extra', lambda: double(OFFSET))), by='claude')",
    )
    assert book.get("run.result('extra')") == 0
    book.cell("OFFSET = 5")
    assert "OFFSET changed since it was added" in book.read("run.result('extra')")[1]
    book.cell("OFFSET = 0")
    assert book.get("run.result('extra')") == 0


@pytest.mark.slow
@pytest.mark.parametrize("node", ["features", "extra"])
def test_text_can_use_a_helper_that_no_node_uses_and_follows_its_edits(book, node):
    book.cells("STEP = 5", "def bump(x):\n    return x + STEP")
    approve(book, f"run.rewrite('{node}', 'def {node}():\\n    return bump(1)', by='claude')")
    assert book.get(f"run.result('{node}')") == 6
    for cell, name, value in (("STEP = 6", "STEP", 7), ("def bump(x):\n    return x - STEP", "bump", -5)):
        book.cell(cell)
        assert book.get("run.stale") == {node: f"{name} changed"}
        assert book.get(f"run.run_stale().wait(20), run.wait(20)['{node}']") == ("APPLIED", value)
    versions = book.get("len(run.versions)")
    book.cell("unrelated = 1")
    assert book.get("len(run.versions)") == versions


def test_a_class_without_methods_has_its_text(book):
    settings = "import dataclasses\n@dataclasses.dataclass\nclass Settings:\n    depth: int = 2"
    book.cells(settings, "@hx.node\ndef depth():\n    return Settings().depth", "run.wait(20)")
    book.cell(settings.replace("2", "3"))
    assert "-    depth: int = 2\n+    depth: int = 3\n" in book.get("list(run.proposals.values())[-1].diff")


def test_a_node_that_was_added_as_text_is_offered_as_a_cell(book):
    said = approve(book, "run.rewrite('extra', 'def extra(n=1):\\n    return n', by='claude', params={'n': 4})")
    said += book.cell("unrelated = 1")
    cell = '@hx.node(params={"n": 4})\ndef extra(n=1):\n    return n'
    assert said.count(cell) == 1
    before = book.attempts()
    book.cell(cell)
    assert (book.get("extra.result(20)"), book.attempts()) == (4, before)


PLAN = """@hx.node
def plan():
    ctx = hx.context()
    more = ctx.dag.add_node(hx.NodeSpec("large", fit)).add_node(hx.NodeSpec("small", lambda: double(1)))
    return ctx.propose(more).id"""


@pytest.mark.slow
@pytest.mark.dask
def test_what_a_node_proposes_on_a_worker_is_outdated_only_after_an_edit(notebook):
    notebook.cell("lab = hx.Lab(store='memory://', workers=1, owner='dana')\nrun = lab.live('r')")
    notebook.cells(DOUBLE, "def fit():\n    return double(10)", PLAN, "id_ = plan.result(60)")
    approve(notebook, "run.proposal(id_)")
    assert notebook.get("run.wait(60)") == {"plan": "r/plan-1", "large": 20, "small": 2}
    notebook.cell("def fit():\n    return double(50)")
    assert "fit changed since it was added" in notebook.read("run.result('large')")[1]
    assert notebook.get("run.result('small')") == 2
    notebook.cell("def fit():\n    return double(10)")
    assert notebook.get("run.result('large')") == 20
    notebook.cell(DOUBLE.replace("2", "3"))
    assert "double changed since it was added" in notebook.read("run.result('small')")[1]
    assert notebook.get("run.stale['large']") == "double changed"
    notebook.cell("run.rerun('large').wait(60)")
    assert notebook.get("run.result('large')") == 30


@pytest.mark.slow
@pytest.mark.parametrize("reason", ["as in the paper", "as in work.ipynb"])
def test_an_approved_change_stays_whatever_its_reason_says(book, reason):
    book.cell(f"run.set_params('features', {{'scale': 10}}, reason={reason!r}).wait(20)")
    book.cell("@hx.node\ndef other():\n    return 1")
    assert book.get("run.wait(20)") == {"features": [20, 0], "other": 1}


@pytest.mark.slow
def test_a_proposal_records_the_node_that_made_it_or_its_notebook(book):
    book.cells("def fit():\n    return 1", PLAN.replace("(more)", "(more, key='data/a.csv')"), "id_ = plan.result(20)")
    approve(book, "lab.proposal(id_)")
    book.cell("lab.add_agent(hx.Agent('plan', role='executor'))\nrun.set_params('features', {'scale': 3}, by='plan')")
    proposals = list(book.get("run.state.proposals").values())
    assert {(p.id, p.node) for p in proposals if p.node} == {("r/plan-data/a.csv", "plan")}
    assert {p.notebook for p in proposals if p.by == "dana"} == {"work.ipynb"}


@pytest.mark.slow
def test_an_approved_edge_survives_an_edit_of_its_node_while_the_function_takes_it(book):
    report = "@hx.node\ndef report(features, **more):\n    return sorted(more)"
    book.cells(report, "run.wait(20)")
    change = "hx.Changeset.on(run.dag).add_node(features.as_node('deep')).add_edge('deep', 'report')"
    change += ".replace_node('report', report, finished='rerun')"
    approve(book, f"run.propose({change}, by='claude')")
    book.cell(report.replace("sorted", "list"))
    assert book.get("run.wait(20)['report']") == ["deep"]
    book.cell("@hx.node\ndef report(features):\n    return features")
    assert book.get("sorted(run.dag.dependencies('report'))") == ["features"]


def test_a_revert_on_a_screen_holds_until_the_function_is_edited(book):
    run, edited = book.get("run"), FEATURES.replace("OFFSET]", "9]")
    version = run.state.version
    book.cell(edited)
    live_graph.live_graph_of(connection_of(book.get("lab")), "r").update()  # as an idle kernel does, only once
    assert run.wait(20) == {"features": [2, 9]}
    run.revert(to=version).wait(20)
    book.cells("1 + 1", edited)
    assert book.get("features.result(20)") == [2, 0]
    book.cell(FEATURES.replace("OFFSET]", "8]"))
    assert book.get("features.result(20)") == [2, 8]


def test_a_revert_of_an_input_holds_until_its_cell_runs_again(notebook):
    for rate in (1, 2):
        notebook.live(f"inputs={{'rate': {rate}}}")
        notebook.cells("@hx.node\ndef fee(rate):\n    return 10 * rate", "run.wait(20)")
    notebook.get("run").revert(to=2).wait(20)
    notebook.cell("1 + 1")
    value, warned = notebook.read("fee.result(20)")
    assert (value, "gone back to an earlier rate" in warned) == (10, True)
    notebook.live("inputs={'rate': 2}")
    assert notebook.get("fee.result(20)") == 20
