"""The screens of a notebook's study name a cell by the number beside it."""

import io
import json
import re

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.samples import CELLS, MODEL, NEIGHBOURS, write_notebook
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.render import terminal, terminal_study
from hexdag_lab.views.session.board import _experiment_data


def printed(part):
    console = terminal.SafeConsole(io.StringIO())
    console.print(part, width=200)
    return console.file.getvalue()


@pytest.mark.slow
def test_no_screen_of_a_study_shows_the_position_of_a_cell(tmp_path):
    clean = 'X, y = df.drop(columns=["id", "label"]), df["label"]'  # prints no warning, which would be her code's text
    path = write_notebook(tmp_path, [*CELLS[:2], clean, *CELLS[3:6]])
    notebook = json.loads(path.read_text())
    for position, cell in enumerate(notebook["cells"], 1):
        if cell["cell_type"] == "code":
            cell["execution_count"] = 20 + position
    path.write_text(json.dumps(notebook))
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        study = hx.improve(path, lab=lab, agents=[], sandbox=False)
        failed = study.submit(cells={6: f"1 / 0\n{MODEL}"}).wait(60)
        better = study.submit(cells={6: NEIGHBOURS}, reason="the border is round").wait(60)
        proposal = study.propose()
        state = proposal.run_state
        screens = {
            "terms": "\n".join(line for line in study.terms.allowances() if "without a vote" in line),
            "board": json.dumps(_experiment_data(failed, failed.record.parent)),
            "ledger": printed(terminal_study.ledger(study, 200)),
            "experiment": printed(terminal_study.experiment(study, failed)),
            "repr": repr(failed),
            "card": "\n".join(decision(state, state.proposals[proposal.id], state.at)["source"]),
            "markdown": proposal.to_markdown(),
            "report": study.run.report(tmp_path / "report.html").read_text(),
        }
        for name, text in screens.items():
            assert "[26]" in text, name
            assert re.findall(r".*\bcells? \d.*", text) == [], name
        assert (failed.error.partition(":")[0], better.changed) == ("cell 6, line 1", ("cell 6",))
        assert all("circle.ipynb, cell 6" in diff for diff in (better.diff, proposal.diff))
