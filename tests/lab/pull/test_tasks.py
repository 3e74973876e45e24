"""`pull` and `code()` write a task as `hx.task(…)`."""

import runpy

import pytest

import hexdag_lab as hx

FILE = """\
import hexdag_lab as hx

BRIEF = "Find the prices of three heat pumps."
summary = "a variable of the owner's"


@hx.node
def load():
    return 3


find = hx.task("writer", BRIEF).after(load)  # the first step
draft = hx.task(agent="writer", text="Write a draft.", title="Draft", deps=[find])

dag = hx.Dag.of(load, find, draft)
"""
FIND = "find_the_prices_of_three_heat_pumps"
LONG = 'Sum it up.\n\nSay "no" if you can\'t, and end with """ and \\.'


def digests(dag):
    return {name: (entry.spec.digest, entry.wires) for name, entry in dag.entries.items() if name != "load"}


@pytest.fixture
def path(tmp_path):
    (tmp_path / "team.py").write_text(FILE)
    return tmp_path / "team.py"


@pytest.fixture
def run(path):
    with hx.Lab(pool="inline", store="memory://") as lab:
        for name in ("writer", "Dr. Lee"):
            lab.add_agent(hx.Agent(name, does="Writes", run=lambda inputs: inputs["task"]))
        run = lab.start(runpy.run_path(str(path))["dag"])
        run.wait(60)
        yield run


def apply(run, change):
    assert run.propose(change).wait(60) == "APPLIED"
    run.wait(60)


def added(run):
    change = hx.Changeset.on(run.dag).add_node(hx.task("Dr. Lee", LONG, "Summary", retries=2).after("draft"))
    return change.add_node(hx.task("writer", "Again.", "Draft", name="draft_2").after("summary", "load"))


def edited(run):
    new = hx.task("Dr. Lee", LONG, "Final text", name="draft")
    return hx.Changeset.on(run.dag).replace_node("draft", new, finished="rerun")


def edited_without_title(run):
    spec = run.dag.nodes[FIND]
    new = spec.but(params={**spec.params, "task": "Find four."})
    return hx.Changeset.on(run.dag).replace_node(FIND, new, finished="rerun")


@pytest.mark.parametrize("change", [added, edited, edited_without_title])
def test_the_file_gets_the_tasks_of_the_run(run, path, change):
    apply(run, change(run))
    run.pull(path)
    names = runpy.run_path(str(path))
    assert digests(names["dag"]) == digests(run.dag)
    assert names["summary"] == "a variable of the owner's"
    assert "do_task" not in path.read_text()
    assert "# the first step" in path.read_text()
    assert not run.pull(path)


def test_the_file_gets_the_inputs_that_tasks_take_and_loses_those_that_they_give_up(path):
    path.write_text(FILE.replace(".after(load)", '.after(load, "sales")').replace("[find]", '[find, "notes"]'))
    with hx.Lab(pool="inline", store="memory://") as lab:
        lab.add_agent(hx.Agent("writer", does="Writes", run=sorted))
        run = lab.start(runpy.run_path(str(path))["dag"], {"sales": [1], "notes": "none"})
        run.wait(60)
        assert not run.pull(path)
        new = run.dag.add_node(hx.task("writer", "Sum it.", "Sum").after("notes"))
        new = new.remove_edge("notes", "draft").add_edge("sales", "draft")
        change = hx.Changeset.between(run.dag, new).replace_node("draft", new.nodes["draft"], finished="rerun")
        apply(run, change)
        run.pull(path)
        assert digests(runpy.run_path(str(path))["dag"]) == digests(new)
        assert "inputs=" not in path.read_text()
        assert not run.pull(path)


def test_a_reverted_task_leaves_the_file(run, path):
    apply(run, added(run))
    run.pull(path)
    run.revert(to=1).wait(60)
    run.pull(path)
    assert digests(runpy.run_path(str(path))["dag"]) == digests(run.dag)


def test_an_edit_in_both_the_file_and_the_run_is_a_conflict(run, path):
    apply(run, edited(run))
    path.write_text(FILE.replace("Write a draft.", "Write a poem."))
    with pytest.raises(hx.Refused, match="Write a poem"):
        run.pull(path)


def test_the_exported_code_makes_the_same_tasks(run):
    apply(run, added(run))
    code, names = run.code(), {}
    exec(code, names)
    assert digests(names["dag"]) == digests(run.dag)
    assert code.count("hx.task(") == 4
    assert "do_task" not in code
