"""Columns and parts at the terminal's question, and `finish-study --without`."""

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.visits import MODEL, READ, SPLIT, XY, visits, write_script
from tests.worker.sandbox.confined import MARKS

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300), *MARKS]
EDITS = (("df[FEATURES]", "df[FEATURES + ['c']]"), ("Ridge()", "Ridge(0.1)"), ("score =", "rows = len(X)\nscore ="))


def test_she_leaves_out_a_part_denies_a_column_and_allows_a_hidden_one(shell, monkeypatch):
    monkeypatch.chdir(shell.home)
    table = visits().assign(bill=lambda table: table.cost + table.a / 4)
    path = write_script(shell.home, READ + XY + SPLIT + MODEL, table)
    with hx.Lab(pool="inline") as lab:
        study = hx.improve(path, lab=lab, agents=[], folds=1)
        experiment = study.baseline
        for number, (old, new) in enumerate(EDITS):
            cells = {line: text.replace(old, new) for line, text in experiment.cells.items()}
            experiment = study.submit(cells=cells, base=experiment, reason=f"Edit {number}").wait(60)
        study.propose(experiment)
    assert "job/s1.2" in shell("finish-study", "job", "--without", "Edit 2", "--pool", "inline")

    terminal = shell.on_terminal("improve", "job.py", "--pool", "inline")
    for question, answer in (
        ("Approve and write", "p"),
        ("Leave out which?", "1, 2"),
        ("nothing is left", ""),
        ("Approve and write", "k"),
        ("`c` when you predict? ", "maybe"),
        ("`c` when you predict? ", "n"),
        ("`bill` when you predict? ", "y"),
        ("Approve and write", "y"),
    ):
        terminal.wait_for(question)
        terminal.shown = ""
        terminal.type(f"{answer}\n")
    assert terminal.end() == 0
    assert path.read_text().endswith(READ + XY + SPLIT + MODEL.replace(*EDITS[1]))

    with hx.Lab(pool="inline") as lab:
        later = hx.improve(path, lab=lab, agents=[], folds=1)
        roles = {column.name: column.role for column in later.plan.columns}
        assert (roles["c"], roles["bill"]) == ("hidden", "unused")
        later.stop()
