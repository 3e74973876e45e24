"""*Run all* runs `hx.improve()` unasked. After an edit, the cell gives its verdict, and no search starts by itself."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.improved_notebook import CELLS, MODEL, SVC, history, slow, write  # noqa: F401
from extensions.judge.tests.plain_files.waiting_search import file, request_of_cell  # noqa: F401
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.judge.plain_files import cell_search
from hexdag_lab.judge.plain_files.cell_search import Search
from hexdag_lab.judge.plain_files.source import running_cell
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.study.cell_rerun import compare_with_last_call
from hexdag_lab.judge.plain_files.study.options import StudyOptions
from hexdag_lab.judge.views.model.study_cell import study_cell
from hexdag_lab.judge.views.render.study_cell import study_cell_pictures
from hexdag_lab.judge.views.session.study_cell import StudyCellSession
from tests.runtime.kit import until

CALL = "hx.improve()"


@pytest.mark.parametrize("has_person", [True, False])
def test_after_an_edit_the_search_waits_until_a_program_uses_it(file, request_of_cell, has_person) -> None:  # noqa: F811
    file.should_wait, request_of_cell["allow_stdin"] = False, has_person
    search = Search(Path("file.py"), file.prepare)
    study = search.begin(waits=True)
    assert (search.is_waiting, search.is_in_doubt, file.studies) == (True, False, 0)
    assert "Let agents improve it" in repr(study)
    assert study.id == "file~s1"
    assert file.runs == 1


def test_the_study_of_a_cell_that_has_run_again_holds_no_table_and_still_opens(file) -> None:  # noqa: F811
    search = Search(Path("file.py"), file.prepare)
    study = search.begin(waits=True)
    search.release()
    assert study.id == "file~s1"
    assert file.runs == 2


@pytest.mark.parametrize(
    ("recorded", "present", "follows_edit"),
    [
        ([], MODEL, False),
        ([MODEL], MODEL, False),
        ([MODEL], f"{MODEL}  # a comment", False),
        ([MODEL], SVC, True),
        ([MODEL, SVC], SVC, True),
    ],
)
def test_only_changed_code_is_an_edit(tmp_path, recorded, present, follows_edit) -> None:
    path = tmp_path / "moons.ipynb"
    with hx.Lab(pool="inline", store="memory://") as lab:
        for text in recorded:
            open_history(lab, path).record(read_code(write(path, [text])))
        request = file_request(write(path, [present, CALL]), None, None)
        assert compare_with_last_call(lab, request, StudyOptions()).follows_edit == follows_edit


def test_run_all_waits_for_the_save_of_an_edit_in_any_cell(history, tmp_path, monkeypatch) -> None:  # noqa: F811
    path = write(tmp_path / "Untitled.ipynb", [*CELLS, CALL])
    edited = [*CELLS[:2], SVC, CELLS[3], CALL]
    history += [*CELLS[1:], CALL, *edited[1:]]
    cell = running_cell.RunningCell(CALL, "c5")
    with monkeypatch.context() as patch:
        patch.setattr(running_cell, "SAVED_WITHIN", 0)
        assert "as it was last saved" in running_cell.wait_until_saved(cell)
    monkeypatch.setattr(running_cell, "time", SimpleNamespace(monotonic=lambda: 0, sleep=lambda _: write(path, edited)))
    assert running_cell.wait_until_saved(cell) == ""
    assert file_request(None, None, None, running=cell).file.texts[3] == SVC


def test_a_cell_that_the_user_has_corrected_and_run_again_is_not_missed(history, tmp_path, monkeypatch) -> None:  # noqa: F811
    monkeypatch.setattr(running_cell, "SAVED_WITHIN", 0)
    write(tmp_path / "Untitled.ipynb", [*CELLS, CALL])
    history += [CELLS[1], "model = typo", *CELLS[2:], CALL]
    assert running_cell.wait_until_saved(running_cell.RunningCell(CALL, "c5")) == ""


@slow
def test_each_run_all_after_an_edit_shows_its_verdict(history, request_of_cell, tmp_path) -> None:  # noqa: F811
    history.append(CALL)

    def run_all(model: str) -> hx.Study:
        write(tmp_path / "Untitled.ipynb", [*CELLS[:2], model, CELLS[3], CALL])
        return hx.improve(lab=lab, agents=[], reviewers=[], folds=1)

    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        first = run_all(MODEL)
        first.stop()
        assert run_all(f"{MODEL}  # a comment is no edit")._search.is_earlier

        study = run_all(SVC)
        shown = study_cell(study._search)
        edit = shown["report"]["edit"]
        assert (edit["verdict"], edit["against"], shown["study"]) == ("better", "v2, against v1", "")
        assert "+++ v2/Untitled.ipynb, cell [3]" in edit["diff"]["source"]
        assert [node["position"] for node in shown["waves"]["nodes"] if node["is_changed"]] == [3]
        assert (
            "[2] split ─ [3] model* ─ [4] Accuracy" in study_cell_pictures(study._search, css_class="x")["text/plain"]
        )
        assert study.plan.edit.verdict == "better"
        assert [row.id for row in lab.runs()] == [first.run.id]

        # The user's program opens the search. While it is unfinished, it goes on below the report of the next edit.
        assert study.open
        shown = study_cell(run_all(MODEL)._search)
        assert (shown["study"], shown["report"]["edit"]["verdict"]) == (study.id, "worse")
        shown = study_cell(run_all("model = unknown")._search)
        assert (shown["study"], shown["report"]) == (study.id, None)
        assert any("NameError" in finding["text"] for finding in shown["findings"])


@slow
def test_without_a_sandbox_the_base_runs_after_a_yes_and_the_kept_report_shows_the_same(
    request_of_cell,  # noqa: F811
    tmp_path,
    monkeypatch,
) -> None:
    for module in ("check", "judging.first_stage", "judging.reruns"):
        monkeypatch.setattr(f"hexdag_lab.judge.plain_files.{module}.obstacle", lambda: "this kernel has no Landlock")
    searches = []
    monkeypatch.setattr(cell_search, "screens", SimpleNamespace(show=lambda search, _: searches.append(search)))
    old = write(tmp_path / "old.ipynb", CELLS)
    path = write(tmp_path / "new.ipynb", [*CELLS[:2], SVC, CELLS[3]])
    with hx.Lab(pool="inline", store="memory://") as lab:
        hx.check(path, base=old, lab=lab)
        edit = study_cell(searches[0])["report"]["edit"]
        assert (edit["verdict"], edit["obstacle"]) == ("unchecked", "this kernel has no Landlock")

        pictures = []
        searches[0].observers.append(lambda: pictures.append(study_cell(searches[0])["waves"]))
        answers = []
        session = StudyCellSession(searches[0], answers.append)
        session.receive({"t": "cell", "n": 1, "ask": "compare"})
        assert until(lambda: answers, 120)[0]["text"] == ""
        session.stop()
        running = [node["position"] for one in pictures for node in one["nodes"] if node["progress"] == "running"]
        assert list(dict.fromkeys(running)) == [2, 3, 4]
        shown = study_cell(searches[0])
        assert (shown["report"]["edit"]["verdict"], shown["report"]["edit"]["obstacle"]) == ("better", "")

        monkeypatch.setattr("hexdag_lab.judge.plain_files.check.check_file", None)  # nothing may run
        assert hx.check(path, base=old, lab=lab).waves == [[2], [3], [4]]
    for part in (shown["report"], shown["report"]["edit"]["card"]):
        part["notes"] = [*part["notes"], "Nothing has changed since the last check."]
    assert study_cell(searches[1]) == shown
