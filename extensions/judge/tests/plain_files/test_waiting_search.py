"""A search whose score is in doubt waits for the user, but only where that can be seen, and never for a program."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.improved_notebook import MODEL, SPLIT, slow
from extensions.judge.tests.plain_files.samples import notebook_text
from extensions.judge.tests.plain_files.waiting_search import SCALE, File
from extensions.judge.tests.plain_files.waiting_search import file as file
from extensions.judge.tests.plain_files.waiting_search import request_of_cell as request_of_cell
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.runs.experiment import ExperimentRecord
from hexdag_lab.judge.plain_files.cell_search import Opening, Search
from hexdag_lab.judge.plain_files.source.reading import file_request
from hexdag_lab.judge.plain_files.study.options import StudyOptions
from hexdag_lab.judge.views.model.study_cell import study_cell
from hexdag_lab.judge.views.model.without_gain import describe_tried, describe_visible_gain
from hexdag_lab.judge.views.render.study_cell import study_cell_pictures
from hexdag_lab.judge.views.session.study_cell import StudyCellSession
from tests.runtime.kit import until


def test_the_first_use_by_a_program_opens_the_study_without_another_run(file: File) -> None:
    search = Search(Path("file.py"), file.prepare)
    study = search.begin()
    assert isinstance(study, hx.Study)
    assert "file.py" in repr(study)
    assert not hasattr(study, "_ipython_canary_method_should_not_exist_")
    assert (search.is_waiting, file.studies) == (True, 0)
    assert study.id == "file~s1"
    assert (search.is_waiting, file.runs, file.studies) == (False, 1, 1)


def test_search_anyway_after_an_edit_runs_the_edited_file(file: File) -> None:
    search = Search(Path("file.py"), file.prepare)
    study = search.begin()
    file.is_edited = True
    search.start_next()
    assert (file.runs, file.studies, study.id) == (2, 1, "file~s1")


@pytest.mark.parametrize(("is_in_doubt", "has_person"), [(False, True), (True, False)])
def test_it_does_not_wait_without_a_doubt_or_a_person(file, request_of_cell, is_in_doubt, has_person) -> None:
    file.should_wait, request_of_cell["allow_stdin"] = is_in_doubt, has_person
    Search(Path("file.py"), file.prepare).begin()
    assert file.studies == 1


def test_what_was_tried_counts_each_idea_and_the_failures() -> None:
    change = Changeset.on(hx.Dag.of())
    tried = [("a forest", 0.5), ("a forest", None), ("an SVM", 0.4)]
    text = describe_tried([ExperimentRecord("e", "tuner", change, reason=why, score=score) for why, score in tried])
    assert all(part in text for part in ("3 experiments", "a forest (2 times)", "an SVM", "1 of them"))


@pytest.mark.parametrize("link", ["same_as", "origin"])
def test_a_repeat_or_a_copy_for_a_smaller_proposal_is_no_further_try(link) -> None:
    change = Changeset.on(hx.Dag.of())
    first = ExperimentRecord("e1", "tuner", change, reason="a forest", score=0.5)
    again = ExperimentRecord("e2", "dana", change, reason="a forest", score=0.5, **{link: "e1"})
    assert describe_tried([first, again]) == describe_tried([first])


@pytest.mark.parametrize(("gain", "is_perfect", "part"), [(0.0312, False, "0.031"), (None, True, "perfect")])
def test_it_says_how_large_a_gain_could_have_shown(gain, is_perfect, part) -> None:
    assert part in describe_visible_gain(SimpleNamespace(metric="f1_score", visible_gain=gain, is_perfect=is_perfect))


@slow
def test_a_failed_finding_waits_for_its_fix_and_the_search_starts_on_the_fixed_file(tmp_path, request_of_cell) -> None:
    path = tmp_path / "moons.ipynb"
    path.write_text(notebook_text([SPLIT, SCALE, MODEL, "print(model.score(X_test, y_test))"]))
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        study = hx.improve(path, lab=lab, folds=1)
        search = study._search
        assert [one.check for one in study.findings if one.state == "failed"] == ["refitted_on_test"]
        assert (study.plan.test_rows, search.is_waiting, list(lab.runs())) == (200, True, [])
        finding = study_cell(search)["report"]["findings"][0]
        assert (finding["cell"], finding["line"], finding["source"]) == (2, 4, SCALE)
        assert "refitted_on_test" in study_cell_pictures(search, css_class="x")["text/plain"]

        answers: list[Any] = []
        session = StudyCellSession(search, answers.append)

        def press(ask: str, **fields: Any) -> None:
            answers.clear()
            session.receive({"t": "cell", "n": 1, "ask": ask, **fields})
            until(lambda: answers, 120)
            assert answers[0]["text"] == ""

        press("fix", findings=[finding["fixable"]])
        assert study_cell(search)["fix"]["edits"] == []  # only approved code can be taken
        fix = search.fix.proposal
        fix.vote("dana", "approve")
        fix.wait()
        press("pull", proposal=fix.id)
        press("search_again")
        session.stop()
        study.stop()
        assert "scaler.transform(X_test)" in study.plan.context.above + "".join(study.cells.values())
        assert not [one for one in study.findings if one.state == "failed"]
        assert study_cell(search)["fix"]["is_applied"]


def test_the_button_that_allows_features_counts_once_and_run_all_does_not_take_it_for_another_call(tmp_path) -> None:
    (tmp_path / "job.py").write_text("a = 1\n")
    request = file_request(tmp_path / "job.py", None, None)
    typed = StudyOptions()
    used = []

    def prepare(search: Search) -> Opening:
        used.append(search.with_button(typed))
        return Opening(object)

    search = Search(tmp_path / "job.py", prepare)
    search.start_with_new_features()
    search.start_next()
    assert [(options.change_inputs, options.again) for options in used] == [(True, True), (False, False)]
    assert used[0].digest(request) == typed.digest(request)
