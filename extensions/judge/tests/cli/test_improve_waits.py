"""At a terminal, `improve` begins with the report, and offers the fix before it searches."""

from __future__ import annotations

import pytest

from extensions.judge.tests.plain_files.improved_notebook import MODEL, SPLIT
from extensions.judge.tests.plain_files.waiting_search import SCALE
from tests.worker.sandbox.confined import MARKS

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400), *MARKS]


def test_a_failed_finding_is_fixed_first_and_the_plan_is_that_of_the_fixed_code(shell):
    path = shell.home / "moons.py"
    path.write_text("\n".join([SPLIT, SCALE, MODEL, "print(model.score(X_test, y_test))\n"]))
    terminal = shell.on_terminal("improve", "moons.py", "--pool", "inline", "--folds", "1")
    terminal.wait_for("or stop [Enter]?")
    terminal.type("f\n")
    terminal.wait_for("into moons.py? [y/N]")
    terminal.type("y\n")
    terminal.wait_for("Start? [Y/n]")
    terminal.type("n\n")
    assert terminal.end() == 0
    assert "X_test = scaler.transform(X_test)" in path.read_text()
