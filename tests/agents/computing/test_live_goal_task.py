"""In `lab.live`, too, the goal is the task of the only agent that computes."""

import pytest

from tests.lab.notebook.conftest import notebook  # noqa: F401

from .kit import COMPUTES, TOTAL, add_analyst, python, sales_of

pytestmark = [*COMPUTES, pytest.mark.slow]
LIVE = "run = lab.live('r', goal='How many units?', inputs={'sales': sales})"


def test_a_live_goal_is_answered_once_for_all_sessions(notebook, serve):  # noqa: F811
    totals, calls = [], []
    for _day in range(2):
        notebook.cell("lab = hx.Lab(pool='inline')")
        model = add_analyst(notebook.get("lab"), serve, python(TOTAL), "Five.")
        notebook.shell.user_ns["sales"] = sales_of(2, 3)
        notebook.cell(LIVE)
        totals.append(notebook.get("run.wait(120)['answer']"))
        calls.append(len(model.asked))
        notebook.close()
        notebook.restart()
    assert (totals, calls) == ([5, 5], [2, 0])
