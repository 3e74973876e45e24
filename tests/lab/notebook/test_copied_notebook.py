"""A copy of a notebook starts with the code and the notes of the original's answers."""

import re
from pathlib import Path

import pandas as pd
import pytest

from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.notebook import copied_answers
from hexdag_lab.serialization.column_digests import columns_digest
from hexdag_lab.views.model.finding import finding_of
from tests.agents.llm.computing.kit import COMPUTES
from tests.lab.notebook.asking_kit import PATIENCE, compute, team  # noqa: F401
from tests.notebook_files import notebook_text

pytestmark = [*COMPUTES, pytest.mark.slow]

SOLD = "%%ask sold(sales)\nCompute <int(sales.units.sum())>"
TWICE = "%%ask twice(sold)\nCompute <2 * sold>"
NOTE = "Rather <int(sales.units.max())>"
MARCH, APRIL = "sales = pd.DataFrame({'units': [10, 5]})", "sales = pd.DataFrame({'units': [21, 220]})"
REVIEWED = ("analyst", "reviewer")


def follow_notes(prompt):
    """Compute the expression of the latest note, if there is one."""
    notes = re.findall(r"Rather <(.*?)>", prompt)
    return compute(f"Compute <{notes[-1]}>\n{prompt}" if notes else prompt)


@pytest.fixture
def open_notebook(notebook, team, monkeypatch, tmp_path):  # noqa: F811
    """Opens a notebook of the one store in a new kernel, and runs some cells. `calls()` counts from then on."""
    team.analyst._script = follow_notes

    def run_cells(name, *cells, edit=("", ""), **options):
        notebook.close()
        monkeypatch.setenv("JPY_SESSION_NAME", str(tmp_path / f"{name}.ipynb"))
        notebook.restart()
        before = team.calls
        notebook.calls = lambda: team.calls - before
        notebook.team = team
        notebook.cells("import pandas as pd", team.first_cell(**options).replace(*edit), *cells)
        return notebook

    return run_cells


def steer(note):
    return f"sold.result()\nlab.live().steer('sold', {note!r}).wait({PATIENCE})\nsold.result()"


def finding(notebook, name="sold"):
    return finding_of(notebook.get("lab.live().view"), name)


@pytest.mark.parametrize("pool", ["inline", pytest.param("dask", marks=pytest.mark.dask)])
def test_a_copy_runs_the_corrected_code_on_its_own_data_without_a_model(open_notebook, pool):
    open_notebook("march", MARCH, SOLD, steer(NOTE), TWICE, "twice.result()", agents=REVIEWED)
    april = open_notebook("april", APRIL, SOLD, TWICE, agents=REVIEWED, pool=pool)
    assert (april.get("sold.result(), twice.result()"), april.calls()) == ((220, 440), 0)
    shown = finding(april)
    assert [note["text"] for note in shown["notes"]] == [NOTE]
    assert any("march.ipynb" in remark for remark in shown["remarks"])
    assert shown["stale_words"] is not None
    assert not shown["is_checked"]


def test_a_note_from_before_a_rewritten_question_stays_the_older_one(open_notebook):
    open_notebook("march", MARCH, SOLD, steer(NOTE), f"{SOLD} now", "sold.result()")
    april = open_notebook("april", APRIL, f"{SOLD} now")
    assert (april.get("sold.result()"), april.calls()) == (220, 0)
    assert [note.get("is_older") for note in finding(april)["notes"]] == [True]


def test_a_copy_goes_on_like_any_answer(open_notebook):
    open_notebook("march", MARCH, SOLD, steer(NOTE))
    open_notebook("april", APRIL, SOLD, "sold.result()")
    april = open_notebook("april", APRIL, SOLD, "sold.result()", "sales = sales * 2", SOLD)
    assert (april.get("sold.result()"), april.calls()) == (440, 0)
    assert april.get("lab.live().fork(inputs={'sales': sales * 2}).wait()") == {"sold": 880}
    april.cells("sales = sales.rename(columns=str.upper)", SOLD)
    with pytest.raises(Exception, match="ask for a repair"):
        april.get("sold.result()")
    assert april.calls() == 0
    april.cells(APRIL, SOLD, steer("Rather <int(sales.units.min())>"))
    assert april.get("sold.result()") == 21


def test_the_latest_answer_counts_in_whichever_notebook_it_was_given(open_notebook):
    open_notebook("march", MARCH, SOLD, "sold.result()")
    open_notebook("april", APRIL, SOLD, "sold.result()")
    open_notebook("march", MARCH, SOLD, steer(NOTE), steer("Explain the present result"))
    open_notebook("april", MARCH, SOLD, "assert sold.result() == 15")
    may = open_notebook("may", APRIL, SOLD)
    assert (may.get("sold.result()"), may.calls()) == (220, 0)
    assert [note.text for note in may.get("lab.live().state").nodes["sold"].notes.given] == [NOTE]


@pytest.mark.parametrize(
    ("cells", "options"),
    [
        pytest.param([APRIL, SOLD.replace("sold", "other"), "sold = other"], {}, id="name"),
        pytest.param([APRIL, f"{SOLD}, please"], {}, id="text"),
        pytest.param([APRIL, SOLD], {"agents": ("second",)}, id="agent"),
        pytest.param([APRIL, SOLD], {"edit": ("'scripted'", "'better'")}, id="model"),
        pytest.param([APRIL, "sales['returned'] = False", SOLD], {}, id="columns"),
    ],
)
def test_the_agent_is_asked_afresh_if_anything_else_differs(open_notebook, cells, options):
    open_notebook("march", MARCH, SOLD, steer(NOTE))
    assert open_notebook("april", *cells, **options).get("sold.result()") == 241


def test_the_agent_is_asked_if_a_node_above_has_other_columns(open_notebook):
    node = "run = lab.live()\n@hx.node\ndef sales():\n    return pd.DataFrame({'units': [1, 2]})"
    open_notebook("march", node, SOLD, "sold.result()")
    april = open_notebook("april", node.replace("2]", "3]"), SOLD)
    assert (april.get("sold.result()"), april.calls()) == (4, 0)
    may = open_notebook("may", node.replace("2]", "4], 'returned': True"), SOLD)
    assert (may.get("sold.result()"), may.calls() > 0) == (5, True)


def test_if_the_code_fails_the_agent_is_asked_with_the_notes_and_its_answer_is_reviewed(open_notebook):
    open_notebook("march", MARCH, SOLD, steer("Rather <int(sales.units[1])>"), agents=REVIEWED)
    april = open_notebook("april", agents=REVIEWED)
    april.team.analyst._script = lambda prompt: follow_notes(prompt.replace("units[1]", "units.iloc[1]"))
    april.cells(APRIL, "sales.index = [7, 8]", SOLD)
    assert (april.get("sold.result()"), april.calls()) == (220, 3)
    assert (finding(april)["is_checked"], finding(april)["remarks"]) == (True, [])


def test_an_answer_without_a_review_does_not_get_past_a_reviewer(open_notebook):
    open_notebook("march", MARCH, SOLD, "sold.result()")
    april = open_notebook("april", APRIL, SOLD, agents=REVIEWED)
    assert (april.get("sold.result()"), april.team.reviewer.reached.is_set()) == (241, True)


def test_the_code_runs_in_the_sandbox_of_the_present_agent(open_notebook):
    open_notebook("march", MARCH, SOLD, "sold.result()", edit=("python=True", "python=True, sandbox=False"))
    april = open_notebook("april", APRIL, SOLD)
    assert (april.get("sold.result()"), april.calls()) == (241, 0)
    assert april.get("lab.live().dag").nodes["sold"].answer.sandbox is not None


def test_a_hidden_answer_is_copied_only_where_it_stays_hidden(open_notebook):
    approve = "lab.inbox() and lab.inbox()[0].vote(lab.owner, 'approve')"
    open_notebook("march", MARCH, SOLD, approve, f"sold.result({PATIENCE})", lab="previews=False")
    april = open_notebook("april", APRIL, SOLD, lab="previews=False")
    assert (april.get("sold.result()"), april.calls(), finding(april)["words"]) == (241, 0, "")
    may = open_notebook("may", APRIL, SOLD)
    assert (may.get("sold.result()"), may.calls()) == (241, 2)


def test_under_another_policy_the_vote_on_the_question_shows_the_copied_code(open_notebook):
    open_notebook("march", MARCH, SOLD, steer(NOTE))
    live = "lab.add_agent(hx.HumanAgent('marie'))\nrun = lab.live(policy=hx.HumanApproval())"
    april = open_notebook("april", live, APRIL, SOLD, "pass")
    assert "return int(sales.units.max())" in april.get("lab.inbox()[0].diff")
    april.cell("lab.inbox()[0].vote('marie', 'approve')")
    assert (april.get("sold.result()"), finding(april)["tries"]) == (220, 0)


def test_a_removed_question_and_a_deleted_run_give_no_copy(open_notebook):
    open_notebook("march", MARCH, SOLD, steer(NOTE))
    april = open_notebook("april", APRIL, SOLD, "sold.result()", "lab.live().remove(sold)", SOLD)
    assert april.get("sold.result()") == 241
    may = open_notebook("may", "lab.delete('march')\nlab.delete('april')", APRIL, SOLD)
    assert (may.get("sold.result()"), may.calls()) == (241, 2)


def test_a_notebook_of_an_earlier_release_is_found_by_the_cells_that_its_copy_shares(open_notebook, tmp_path):
    for name in ("march", "april"):
        (tmp_path / f"{name}.ipynb").write_text(notebook_text([MARCH, SOLD]))
    march = open_notebook("march", MARCH, SOLD, steer(NOTE))
    key = copied_answers.key_of(march.get("sold.spec"))
    connection_of(march.get("lab")).in_store(lambda store: store.commit(puts={key: None}))
    april = open_notebook("april", APRIL, SOLD)
    assert (april.get("sold.result()"), april.calls()) == (220, 0)


def test_a_cell_reads_only_the_latest_notebook_that_has_its_question(open_notebook, monkeypatch):
    for name, question in [("january", SOLD), ("march", SOLD), ("other", f"{SOLD}?")]:
        open_notebook(name, MARCH, question, "sold.result()")
    runs, read = set(), Connection.read
    monkeypatch.setattr(Connection, "read", lambda self, run: runs.add(run) or read(self, run))
    open_notebook("april", APRIL, SOLD, TWICE)
    assert runs - {"april"} == {"march"}


TABLE = pd.DataFrame({"units": [1], "region": ["north"]})


@pytest.mark.parametrize(
    ("march", "april", "is_same"),
    [
        (TABLE, pd.DataFrame({"region": ["south", "east"], "units": [1.5, None]}), True),
        (TABLE, TABLE[["units"]], False),
        ({"sales": TABLE}, {"sales": TABLE[["units"]]}, False),
        ([TABLE], [TABLE, TABLE], True),
        ([{"units": 1}], [{"amount": 1}], False),
        ({"units": [1]}, {"amount": [1]}, False),
        ({"north": 1}, {"south": 2}, True),
        (Path("march.csv"), Path("data/../march.csv"), True),
        (Path("march.csv"), Path("april.csv"), False),
        ({"files": [Path("march.csv")]}, {"files": [Path("april.csv")]}, False),
    ],
)
def test_inputs_are_alike_if_they_have_the_same_columns_and_paths(march, april, is_same):
    assert (columns_digest(march) == columns_digest(april)) is is_same


def test_a_relative_path_is_another_one_in_another_folder():
    assert columns_digest(Path("exports"), "/march") != columns_digest(Path("exports"), "/april")
