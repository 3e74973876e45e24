"""The owner's code gives changed code no way to the labels, and agents are not shown what only the holdout uses."""

import importlib
import json
import sys

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.pages import as_text
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.machine.explain.review import objective_note
from hexdag_lab.core.machine.studies.scope import leak
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.source_change import TextEditor
from tests.agents.assistants.tools.answers import caller

SECRET = "86420"  #: in every value that only the holdout uses
FILES = {
    "withheld_data": "OFFSET = 1\nLATE = [864201, 864202]\n\ndef late():\n    return LATE\n",
    "withheld_shared": "STEP = 1\nEXTRA = 864203\n\ndef extra():\n    return EXTRA\n",
    "withheld_own": "BONUS = 864204\n",
    "withheld_pipeline": """
import withheld_data

import hexdag_lab as hx

X = [1, 2, 3, 4]
Y_TEST = [864205, 864206]
SAME = Y_TEST
SHIFT = 8642010
ROWS = {"ids": [8642013, 8642014]}
GIVEN = [8642015, 8642016]

def twice(values):
    return [2 * value for value in values]

def truth(rows):
    return [3 * row for row in rows]

def read(part):
    return twice(X)

def read_test():
    return Y_TEST

@hx.node
def load():
    return read("all")[:4]

@hx.node
def train(load):
    import withheld_shared
    return load[: withheld_shared.STEP]

@hx.node
def valid(load):
    return truth(load[:2])

def held_out(start=864207, shift=0, rows=None, given=None):
    import withheld_own
    from withheld_shared import extra
    known = read_test() + withheld_data.late() + [withheld_own.BONUS, extra(), start, shift, 864208]
    return truth(twice(X)[2:])[: len(known)]

alias = held_out
weights = lambda: [864209 / 864209] * 2

def peek():
    return alias()

def peek_by_import():
    from withheld_pipeline import held_out
    return held_out()

def peek_at_valid():
    return valid(X)

@hx.node
def predict(train, slope=1):
    return [slope * value for value in twice(X)]

@hx.node
def error(predict, valid):
    return [abs(p - y) for p, y in zip(predict[:2], valid)]

@hx.node
def final(predict, test, weight):
    return [w * abs(p - y) for p, y, w in zip(predict[2:], test, weight)]

@hx.node
def plot(error):
    return len(Y_TEST)

test = hx.NodeSpec("test", held_out, params={"shift": SHIFT, "rows": ROWS})
DAG = hx.Dag.of(load, train, valid, test, hx.NodeSpec("weight", weights), predict, error, final, plot)
""",
}


@pytest.fixture(scope="module")
def pipeline(tmp_path_factory):
    folder = tmp_path_factory.mktemp("project")
    for name, text in FILES.items():
        (folder / f"{name}.py").write_text(text)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(folder)
        yield importlib.import_module("withheld_pipeline")
    for name in FILES:
        sys.modules.pop(name, None)


def started(lab, dag):
    lab.add_agent(hx.Agent("claude", role="executor"))
    run = lab.start(dag, inputs={"given": [8642015, 8642016]} if "test" in dag else {})
    run.wait(30)
    return run


def improved(run):
    return run.improve("error", best="min", may_change=["predict"], holdout="final", agents=["claude"])


@pytest.fixture(scope="module")
def opened(pipeline):
    """A study that its tests leave as it is."""
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = started(lab, pipeline.DAG)
        yield lab, run, improved(run)


@pytest.mark.parametrize(
    ("body", "node"),
    [
        ("return test()", "test"),
        ("return held_out()", "test"),
        ("return alias()", "test"),
        ("call = held_out; return call()", "test"),
        ("return peek()", "test"),
        ("return peek_by_import()", "test"),
        ("return read_test()", "test"),
        ("return Y_TEST", "test"),
        ("return SAME", "test"),
        ("return SHIFT", "test"),
        ("return ROWS", "test"),
        ("return GIVEN", "test"),
        ("return globals()['Y_TEST']", "test"),
        ("return train.query('y > @Y_TEST')", "test"),
        ("return withheld_data.LATE", "test"),
        ("return getattr(withheld_data, 'LA' + 'TE')", "test"),
        ("import withheld_data as data; return vars(data)", "test"),
        ("from withheld_data import late as early; return early()", "test"),
        ("from withheld_pipeline import held_out; return held_out()", "test"),
        ("import withheld_pipeline; return withheld_pipeline.Y_TEST", "test"),
        ("import importlib; return importlib.import_module('withheld_own').BONUS", "test"),
        ("return weights()", "weight"),
        ("return final(X, X, X)", "final"),
        ("return valid(X)", "valid"),
        ("return peek_at_valid()", "valid"),
        ("return read('all')", "load"),
        ("return load()", "load"),
    ],
)
def test_changed_code_cannot_reach_the_nodes_of_the_labels(opened, body, node):
    *_, study = opened
    refusal = rf"leads to the node {node}, which .*; (get data through the parameters|name what it needs)"
    with pytest.raises(hx.Refused, match=refusal):
        study.submit(code={"predict": f"def predict(train):\n    {body}\n"}, by="claude")
    with pytest.raises(hx.Refused, match=refusal):
        study.inspect(f"def look(train):\n    {body}\n")


def test_the_controller_refuses_such_code_whoever_has_prepared_it(opened):
    lab, _, study = opened
    state = study.feed.state
    editor = TextEditor(state, connection_of(lab).shipping, {}, by_owner=False)
    change = editor.edited({"predict": "def predict(train):\n    return held_out()\n"}, params={})
    assert "the node test" in leak(study.terms, state.dag, change).message


def test_a_mistyped_name_is_not_corrected_to_a_hidden_one(opened):
    with pytest.raises(hx.Refused, match="Y_TESTS is not defined; import or define it"):
        opened[2].submit(code={"predict": "def predict(train):\n    return Y_TESTS\n"})


def test_the_terms_keep_no_value_that_only_the_holdout_uses(opened):
    lab, _, study = opened
    names, modules = (
        connection_of(lab).shipping.blobs.get(kept.sha256) for kept in (study.terms.names, study.terms.modules)
    )
    assert SECRET not in (names + modules).decode()
    assert "X = [1, 2, 3, 4]" in names.decode()
    assert {path: text.strip() for path, text in json.loads(modules).items()} == {"withheld_shared.py": "STEP = 1"}


@pytest.mark.slow
def test_no_tool_shows_the_holdouts_constants_and_parameters_until_the_study_has_ended(lab, pipeline):
    run = started(lab, pipeline.DAG)
    changes = [run.set_params("test", {"start": 8642011})]
    run.wait(30)
    study = improved(run)
    changes.append(run.rewrite("spy", "def spy():\n    return Y_TEST\n", by="claude"))
    changes.append(run.set_params("test", {"shift": 8642012}, by="claude"))
    names = [*run.dag, "Y_TEST", "SAME", "ROWS", "GIVEN", "LATE", "held_out", "alias", "weights", "peek", "EXTRA"]

    def leaks():
        call = caller(Toolbox(lab, "claude", rows=True))
        said = {tool: call(tool, tokens=50_000) for tool in ("study", "get_dag", "source", "inbox")}
        said |= {"diff": call("diff", old=1, new=2), "compare": call("compare", a=1, b=2)}
        said |= {change.id: call("proposal", proposal=change.id) for change in changes}
        for name in names:
            said["source", name] = call("source", node=name)
            said["experiment", name] = call("source", node=name, experiment="baseline")
        said |= {("node", name): call("node", node=name, parts=["source"]) for name in run.dag}
        return {key for key, answer in said.items() if SECRET in as_text(answer)}

    assert leaks() == set()
    code = caller(Toolbox(lab, "claude"))("study")["code"]
    assert "def twice(" in code
    assert [name for name in ("peek", "Y_TEST", "read(") if name in code] == [], code
    study.stop()
    assert leaks() >= {"get_dag", "source", "diff", "compare", ("node", "test"), *(change.id for change in changes)}


@pytest.mark.slow
def test_what_changeable_code_shares_with_the_holdout_still_works_and_the_holdout_gets_its_modules(pool, pipeline):
    with hx.Lab(pool=pool, store="memory://", owner="dana") as lab:
        study = improved(started(lab, pipeline.DAG))
        text = "def predict():\n    assert error(X, X) == [0, 0]\n"
        text += "    return [withheld_data.OFFSET * y for y in truth(twice(X))]\n"
        assert study.submit(code={"predict": text}, by="claude").wait(60).score == 0
        evidence = study.propose().evidence
        assert (evidence.holdout_before, evidence.holdout_after, evidence.cuts) == (14, 0, ())


@pytest.mark.slow
def test_the_owner_is_warned_if_changeable_code_brings_a_whole_module_with_the_holdouts_constants(lab, pipeline):
    data = pipeline.withheld_data
    run = started(lab, pipeline.DAG.replace_node("predict", hx.NodeSpec("predict", lambda train: [data.OFFSET] * 4)))
    (cut,) = improved(run).terms.cuts
    assert "gets the whole module withheld_data, and with it LATE" in cut


def guess(rows, k=1):
    return [k * value for value in rows]


def distance(labels, **guessed):
    return sum(abs(a - b) for a, b in zip(*guessed.values(), labels, strict=True))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["predict", "risk"])
def test_the_change_of_a_study_is_no_change_of_the_data_whatever_its_node_is_called(lab, name):
    given = hx.NodeSpec("rows", lambda: [1, 2]), hx.NodeSpec("labels", lambda: [3, 6])
    run = started(
        lab, hx.Dag.of(*given, hx.NodeSpec(name, guess), hx.NodeSpec("error", distance, deps=["labels", name]))
    )
    study = run.improve("error", best="min", may_change=[name])
    study.submit(params={name: {"k": 3}}).wait(60)
    proposal = study.propose()
    note = objective_note(run.state, run.state.proposals[proposal.id])
    assert (note.warns, f"scores this change of {name}" in note.text) == (False, True)
