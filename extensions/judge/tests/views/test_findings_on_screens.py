"""Every check has a section in the manual, and its findings reach every screen."""

import ast
import html
import io
import json
import re
from pathlib import Path

import pytest
from markdown_it import MarkdownIt
from rich.console import Console

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.dag.cells import Place
from hexdag_lab.core.evidence.finding import MARKS, Finding, Option, caution
from hexdag_lab.judge.plain_files.cell_search import Search
from hexdag_lab.judge.views.model.study_cell import study_cell
from hexdag_lab.judge.views.render.study_cell import study_cell_pictures
from hexdag_lab.judge.views.render.terminal_verdict import print_verdict
from hexdag_lab.lab.pull.pull import commit_message
from hexdag_lab.views.model.board import head
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.render.file_report import file_report
from hexdag_lab.views.render.terminal import study_lines

MANUAL = (Path(__file__).parents[2] / "docs" / "checks.md").read_text("utf-8")
CHECKS = re.findall(r"^### `(\w+)`$", MANUAL, re.MULTILINE)
MAKERS = {"passed", "remark", "caution", "doubt", "exposure", "failed", "not_run", "Finding"}
ALLOW = Option("allow_columns", ("net tax",))
CELLS = [
    "import numpy as np, pandas as pd\nfrom sklearn.linear_model import Ridge\n"
    "from sklearn.model_selection import train_test_split\ndf = pd.read_csv('rows.csv')",
    "X_train, X_test, y_train, y_test = train_test_split(df[['a']], df['y'], random_state=0)",
    "print(Ridge(5000).fit(X_train, y_train).score(X_test, y_test))",
]


def ids_in_the_code():
    for path in (path for folder in hx.__path__ for path in Path(folder).rglob("*.py")):
        text = path.read_text("utf-8")
        for node in ast.walk(ast.parse(text)) if re.search(r"finding import", text) else ():
            match node:
                case ast.Call(ast.Name(name), [ast.Constant(str(check)), *_]) if name in MAKERS:
                    yield check


@pytest.mark.slow
def test_each_check_has_one_section_in_the_manual():
    from hexdag_lab.judge.plain_files.checks import CHECKS as OF_FILES

    assert sorted(CHECKS) == sorted({*ids_in_the_code(), *OF_FILES, "earlier_release"})


@pytest.mark.parametrize(
    ("reader", "line"),
    [
        ("python", 'It tells (cell [9], line 3). Allow it: hx.improve(allow_columns=["net tax"], again=True)'),
        ("terminal", "It tells (cell [9], line 3). Allow it: --allow-column 'net tax'"),
        ("agent", "It tells (cell 4, line 3)."),
    ],
)
def test_each_reader_gets_places_and_options_in_its_own_spelling(reader, line):
    finding = caution("hidden_columns", "It tells", "allow it", ALLOW).at(Place("a.ipynb", 4, 3, 9))
    assert finding.spell(reader) == line


def write_notebook():
    import nbformat

    Path("rows.csv").write_text("a,y\n" + "".join(f"{n},{n + 7 * n % 40}\n" for n in range(300)))
    cells = [nbformat.v4.new_code_cell(text, execution_count=count) for count, text in enumerate(CELLS, 7)]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), "rows.ipynb")


def in_browser(findings):
    return " ".join(f"{one['text']} ({one['place']}). {one['fix']}" for one in findings)


def in_terminal(state, proposal):
    console = Console(file=io.StringIO(), width=400)
    print_verdict(console, state, proposal)
    return console.file.getvalue()


@pytest.mark.slow
@pytest.mark.process
def test_every_check_reaches_every_screen(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_notebook()
    states = [list(MARKS)[number % len(MARKS)] for number in range(len(CHECKS))]
    for answered in ("hidden_labels", "whole_file"):  # the check of the change replaces a warning of the plan
        states[CHECKS.index(answered)] = "not_run"
    planted = [
        Finding(check, state, f"About {check} <b>", "allow it", (ALLOW,), "note").at(Place("rows.ipynb", 2, 1, 8))
        for check, state in zip(CHECKS, states, strict=True)
        if check not in ("pause", "control")  # the cell leaves these two out while they are no news
    ]
    monkeypatch.setattr("hexdag_lab.judge.plain_files.study.driver.check_cluster", lambda lab, plan: planted)
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        study = hx.improve("rows.ipynb", lab=lab, agents=[], folds=1)
        run = study.run
        searching = {
            "cell": in_browser(study_cell(Search.of(study))["findings"]),
            "board": in_browser(head(run.feed.state, study.feed.state, study.id)["terms"]["findings"]),
        }
        study.submit(cells={3: study.cells[3].replace("5000", "1")}, reason="shrink less").wait(60)
        handle = study.propose()
        state = handle.run_state
        proposal = state.proposals[handle.id]
        assert {*planted} <= {*handle.evidence.findings} & {*study.findings}
        python = searching | {
            "plan": str(study.plan),
            "evidence": str(handle.evidence),
            "card": in_browser(decision(state, proposal, state.at, "dana")["evidence"]["findings"]),
            "saved cell": study_cell_pictures(Search.of(study), css_class="x")["text/plain"],
        }
        terminal = {
            "plan": study.plan.text("terminal"),
            "card": " ".join(line.plain for line in study_lines(state, proposal)),
            "verdict": in_terminal(state, proposal),
            "Markdown": html.unescape(MarkdownIt().render(handle.to_markdown())),
            "report": html.unescape(file_report(state, [study.state], "dana")),
        }
        lab.add_agent(hx.Agent("ada"))
        agent = {"tools": Toolbox(lab, "ada").study_facts(handle.id)["evidence"]}
        as_json = json.loads(json.dumps(handle.evidence.to_dict()))["findings"]
        handle.vote("dana", "approve")
        handle.wait(60)
        terminal["commit"] = commit_message(run.view.state, [2])
    for reader, screens in {"python": python, "terminal": terminal, "agent": agent}.items():
        for name, text in screens.items():
            shown = " ".join(text.split())
            assert not [one.check for one in planted if one.spell(reader) not in shown], (reader, name)
    assert [one.to_dict() for one in planted if one.to_dict() not in as_json] == []
