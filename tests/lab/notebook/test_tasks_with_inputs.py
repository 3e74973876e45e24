"""In a live run, a task follows the input that it comes after."""

LAB = """
lab = hx.Lab(pool="inline", store="memory://")
lab.add_agent(hx.Agent("analyst", does="Adds", run=lambda inputs: sum(inputs.get("sales", ()))))
"""


def test_a_task_runs_again_when_its_input_changes_or_its_cell_gives_it_up(notebook):
    notebook.cells(LAB, "sales = [1, 2]", "run = lab.live('r', inputs={'sales': sales})")
    notebook.cell("total = hx.task('analyst', 'Add them.', 'Total').after('sales')", "task")
    assert notebook.get("run.wait(60)['total']") == 3
    notebook.cell("unrelated = 1")
    assert notebook.attempts() == {"total": 1}
    notebook.cell("sales.append(4)")
    assert notebook.get("total.result()") == 7
    notebook.cell("total = hx.task('analyst', 'Add them.', 'Total')", "task")
    assert notebook.get("run.wait(60)['total']") == 0


def test_a_task_waits_for_a_name_until_a_cell_defines_it(notebook):
    notebook.cells(LAB, "run = lab.live('r')", "total = hx.task('analyst', 'Add them.', 'Total').after('sales')")
    assert notebook.attempts() == {}
    notebook.cell("@hx.node\ndef sales():\n    return [1, 2]")
    assert notebook.get("run.wait(60)['total']") == 3
