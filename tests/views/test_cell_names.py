"""Her screens name a cell by the number beside it, while programs and agents count cells from the top."""

import io
import json
import re

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.cells import place
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.display.text_diff import Differ
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.regions import with_regions
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.render import terminal, terminal_study
from hexdag_lab.views.session.board import _experiment_data
from tests.judge.plain_files.samples import CELLS, MODEL, NEIGHBOURS, write_notebook

PROMPTS = ((4, 12), (6, 3))


def graph(texts):
    def cells(file, texts, look):
        return texts

    params = {"file": "model.ipynb", "texts": texts, "look": ""}
    return hx.Dag.of(NodeSpec("cells", cells, params=params))


@pytest.mark.parametrize(
    ("first", "last", "name"),
    [(4, 0, "cell [12]"), (4, 4, "cell [12]"), (4, 6, "cells [12] down to [3]"), (5, 0, "cell 5"), (4, 5, "cells 4-5")],
)
def test_only_cells_that_were_run_have_a_number_on_screen(first, last, name):
    assert place("model.ipynb", first, last, prompts=PROMPTS) == name


def test_a_diff_keeps_both_of_two_cells_that_show_the_same_number():
    old = graph({"4": "rate = 1", "6": "guess = rate"})
    new = with_regions(old.nodes["cells"], {4: "rate = 2", 6: "guess = 2 * rate"})
    differ = Differ(("a", "b"), lambda name, value: True, prompts=((4, 1), (6, 1)))
    differ.graph(old, Changeset.on(old).replace_node("cells", new))
    assert re.findall(r"^\+(\w.*)", differ.result().text, re.MULTILINE) == ["rate = 2", "guess = 2 * rate"]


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
