"""A map fails if items that run at once change one global object. Counters and caches stay quiet."""

import warnings

import pytest

import hexdag_lab as hx
from tests.worker.notebook_cells import new_notebook

CELL = """
class Agent:
    def __init__(self):
        self.history, self.answers, self.state, self.seconds = [], {{}}, {{'task': None}}, []
        self.calls, self.prompt = 0, None
    def run(self, task):
        {change}
agent, results = Agent(), []
async def solve(task):
    agent.run(task)
    await asyncio.sleep(0.05)
"""


@pytest.fixture
def warnings_of(monkeypatch, tmp_path):
    def run(change, **options):
        names = new_notebook(monkeypatch, tmp_path)(CELL.format(change=change))
        dag = hx.Dag.of(hx.NodeSpec("solve", names["solve"], each="tasks", **options))
        with warnings.catch_warnings(record=True, action="always") as said:
            with hx.Lab(pool="inline", store="memory://") as lab:
                lab.start(dag, inputs={"tasks": ["one", "two", "three"]}).wait(60)
            return [str(each.message) for each in said if each.category is UserWarning]

    return run


@pytest.mark.parametrize(
    "change",
    [
        "self.messages = [task]",
        "self.history.append({'role': 'user', 'content': task})",
        "self.prompt = f'Solve {task}'",
        "self.state['task'] = task",
    ],
)
def test_items_that_change_one_object_fail_with_its_name_and_none_keeps_a_result(warnings_of, change):
    with pytest.raises(hx.RunFailed, match=r"share `agent`.*inside the function.*3 of 3 items"):
        warnings_of(change, on_error=lambda failure: "rescued")


@pytest.mark.parametrize(
    "change",
    [
        "self.calls += 1",
        "self.seconds.append(0.5)",
        "self.answers[task] = [task]",
        "self.prompt = self.prompt or 'Be brief.'",
        "results.append(task)",
    ],
)
def test_counters_caches_and_collectors_stay_quiet(warnings_of, change):
    assert warnings_of(change) == []


@pytest.mark.parametrize(
    "change",
    [
        "self.messages = [task]",
        "self.history = [{'role': 'user'} for _ in task]",
        "self.answers.setdefault(len(task), []).append({'role': 'user'})",
    ],
)
def test_items_that_take_turns_stay_quiet(warnings_of, change):
    assert warnings_of(change, concurrency=1) == []


@pytest.mark.parametrize("change", ["self.history.append(%s)", "self.history = [*self.history, %s]"])
def test_items_that_take_turns_in_one_conversation_get_a_warning(warnings_of, change):
    [warning] = warnings_of(change % "{'role': 'user'}", concurrency=1)
    assert "share `agent`, which keeps its conversation" in warning
