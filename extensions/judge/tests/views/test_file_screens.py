"""A file has one row, one page and one history, whatever runs we have made for it."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from extensions.judge.tests.file_changes.history.files import write
from extensions.judge.tests.plain_files.fixes import CELLS as LEAKY_CELLS
from extensions.judge.tests.plain_files.fixes import propose
from extensions.judge.tests.plain_files.released_store import released  # noqa: F401
from extensions.judge.tests.plain_files.samples import NEIGHBOURS, notebook_text, write_notebook
from extensions.judge.tests.views.histories import LEAK, OTHER_ROWS, cells, record, record_week
from hexdag_lab.core.evidence.file_history import RecordedScore
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.judge.file_changes.history.recording import record_score
from hexdag_lab.judge.file_changes.history.shelf import Shelf
from hexdag_lab.judge.plain_files.reporting.changed_data import describe_new_rows
from hexdag_lab.judge.plain_files.source.waves.progress import publishing, running_position
from hexdag_lab.judge.views.model.file_history import ONLY_SECRETS, version_rows
from hexdag_lab.judge.views.session.followed_file import FollowedFile
from hexdag_lab.runtime.temporary_folders import CELLS_PREFIX, owned
from tests.depth import deep
from tests.lab.conftest import load
from tests.runtime.kit import until
from tests.views.protocol import only_declared_messages
from tests.views.screens import Screen

NAME = "circle.ipynb"
Open = Callable[..., Screen]


@pytest.fixture
def lab_options(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, object]:
    monkeypatch.chdir(tmp_path)
    return {"store": "sqlite:///.hexdag/lab.db"}


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / NAME


@pytest.fixture
def opened(lab: hx.Lab) -> Iterator[Open]:
    screens: list[Screen] = []

    def open_screen(part: str, agent: str | None = "dana", **place: Any) -> Screen:
        screens.append(screen := Screen(lab, agent, **place))
        until(lambda: part in screen.parts)
        return screen

    with only_declared_messages():
        yield open_screen
        for screen in screens:
            screen.bench.stop()


def diff_of(lab: hx.Lab, path: Path, number: int) -> dict[str, Any]:
    request = {"t": "history", "n": 1, "ask": "diff", "file": NAME, "version": number}
    return FollowedFile(open_history(lab, path), "dana").respond(request)["answer"]


def test_each_version_has_its_verdict_with_the_reason(lab: hx.Lab, path: Path) -> None:
    rows = version_rows(record_week(lab, path))
    assert [(row["by"], row["score"]["text"], row["verdict"]) for row in rows[:2]] == [
        ("dana", "0.700", ""),
        ("dana", "0.800", "better"),
    ]
    assert rows[1]["why"] == ["Against v1: 0.700 → 0.800 (+0.08 to +0.12)"]
    assert (rows[2]["why"], rows[4]["why"]) == ([LEAK.text], [OTHER_ROWS])
    assert [row["number"] for row in rows if row["score"]["is_untrue"]] == [3]


def test_the_plot_joins_only_true_scores_of_the_same_metric_and_rows(lab: hx.Lab, path: Path) -> None:
    record_week(lab, path)
    record(lab, path, 7, None)
    record(lab, path, 8, 0.88, rows="new rows")
    record(lab, path, 9, 0.5, rows="new rows", metric="f1_score")
    record(lab, path, 10, 0.5, rows="", metric="f1_score")
    rows = version_rows(record(lab, path, 11, 0.5, rows="", metric="f1_score"))
    lines = [(row["score"]["follows"], row["number"]) for row in rows if row["score"] and row["score"]["follows"]]
    assert lines == [(1, 2), (2, 4), (5, 6), (6, 8)]


@pytest.mark.parametrize(("verdict", "follows"), [("better", 1), ("unchecked", None)])
def test_the_plot_joins_a_pulled_version_with_the_baseline_of_its_study(
    lab: hx.Lab, path: Path, verdict: str, follows: int | None
) -> None:
    baseline = RecordedScore("accuracy_score", 0.7)
    proposed = RecordedScore("accuracy_score", 0.8, verdict=verdict, is_of_proposal=True, why="The study's reason")
    for number, score in enumerate([baseline, proposed], 1):
        record_score(record(lab, path, number, None)._log, number, score, "circle")
    pulled = version_rows(open_history(lab, path))[-1]
    assert (pulled["score"]["follows"], pulled["why"]) == (follows, ["The study's reason"])


def test_a_restored_version_is_as_untrue_as_the_one_whose_score_it_has(lab: hx.Lab, path: Path) -> None:
    history = record_week(lab, path)
    history.restore(3)
    restored = version_rows(history)[-1]
    assert (restored["score"]["is_untrue"], restored["why"]) == (True, [LEAK.text])
    file = FollowedFile(history, "dana")
    assert ([finding["check"] for finding in file.answer({})["findings"]], file.answer({})["remark"]) == (
        ["overlap"],
        "",
    )
    assert [node["position"] for node in file.waves()["cells"]["nodes"] if node.get("mark")] == [3]


def test_the_list_of_versions_reads_no_code(lab: hx.Lab, path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    record_week(lab, path)
    monkeypatch.setattr(Shelf, "code", lambda *_: pytest.fail("code was read"))
    assert len(FollowedFile(open_history(lab, path), "dana").history_data()["versions"]) == 6


def test_a_cell_has_the_number_that_she_sees_now_in_the_diff_the_findings_and_the_waves(
    lab: hx.Lab, path: Path
) -> None:
    record(lab, path, 1, 0.7)
    history = record(lab, path, 2, 0.99, findings=(LEAK,))
    path.write_text(notebook_text(["# A new heading", "# And prose", *cells(2)]))  # the model's cell is [5] now
    file = FollowedFile(history, "dana")
    assert diff_of(lab, path, 2)["source"][:2] == (f"--- v1/{NAME}, cell [5]", f"+++ v2/{NAME}, cell [5]")
    assert [finding["place"] for finding in file.answer({})["findings"]] == ["cell [5], line 1"]
    assert [node["label"] for node in file.waves()["cells"]["nodes"] if node.get("mark")] == ["[5]"]


def test_no_screen_has_a_secret_or_a_control_character_of_her_code(lab: hx.Lab, path: Path) -> None:
    history = open_history(lab, path)
    for secret in ("hunter2-first", "hunter2-second"):
        path.write_text(notebook_text([*cells(1), f'password = "{secret}"\nnote = "\x1b[31m\u202e"']))
        history.record(read_code(path), title="\x1b[31mred\u202e")
    file = FollowedFile(history, "dana")
    shown = json.dumps([file.history_data(), file.waves(), diff_of(lab, path, 1), diff_of(lab, path, 2)])
    assert [text for text in ("hunter2", '"\\u001b', "\\u202ered", 'red\\u202e"') if text in shown] == []
    assert diff_of(lab, path, 2)["unseen"] == (ONLY_SECRETS,)


def test_the_dashboard_of_a_file_without_a_run_opens_on_its_page(lab: hx.Lab, path: Path, opened: Open) -> None:
    record_week(lab, path)
    screen = opened("file_page")
    assert (screen.parts["place"]["page"], screen.parts["place"]["file"]) == ("Run", NAME)
    assert "0.860 → 0.870" in screen.parts["file_page"]["answer"]["headline"]
    assert [node["position"] for node in screen.parts["file_waves"]["cells"]["nodes"] if node["is_changed"]] == [3]
    assert "-model = DecisionTreeClassifier(max_depth=1)" in "".join(screen.ask("diff", NAME, 6, base=1)["source"])
    assert "no version 9" in screen.ask("diff", NAME, 9)
    assert screen.ask("diff", "../other.ipynb", 1) == "This screen does not show that file."

    path.write_text(notebook_text(cells(7)))
    screen.go()
    until(lambda: screen.parts["file_waves"]["state"] == "Edited since v6, and not checked yet")
    assert "about v6" in screen.parts["file_page"]["answer"]["remark"]
    path.unlink()
    screen.go()
    until(lambda: screen.parts["file_waves"]["state"].startswith("The code of v6;"))


def test_a_graph_and_a_file_each_have_their_row_and_their_page(lab: hx.Lab, path: Path, opened: Open) -> None:
    record_week(lab, path)
    record(lab, path, 7, None)
    run = lab.start(hx.Dag.of(load))
    screen = opened("runs", page="Runs")
    [file] = screen.parts["runs"]["files"]
    assert (file["file"], file["latest"]["number"], file["scored"]["number"]) == (NAME, 7, 6)
    assert [row["id"] for row in screen.parts["runs"]["rows"]] == [run.id]
    screen.go(page="Run", file=NAME)
    until(lambda: (screen.parts["place"]["file"], screen.parts["place"]["run"]) == (NAME, ""))
    screen.go(page="Run", run=run.id)
    until(lambda: (screen.parts["place"]["file"], screen.parts["place"]["run"]) == ("", run.id))


def test_the_run_of_a_fix_is_in_the_row_of_its_file_and_a_link_to_it_leads_there(
    lab: hx.Lab, tmp_path: Path, opened: Open
) -> None:
    file = write(tmp_path / "churn.ipynb", LEAKY_CELLS)
    open_history(lab, file).record(read_code(file))
    fix = propose(lab, file)
    runs = opened("runs", page="Runs").parts["runs"]
    assert ([each["text"] for each in runs["files"][0]["waits"]], runs["rows"]) == (["1 proposal waits for you"], [])
    [run] = lab.runs()
    for place in ({"page": "Run", "run": run.id}, {"page": "Versions", "run": run.id}, {"only": lab.open_run(run.id)}):
        page = opened("file_page", **place).parts["file_page"]
        assert ([proposal["id"] for proposal in page["proposals"]], page["runs"]) == ([fix.id], [run.id])


@pytest.mark.slow
def test_the_runs_of_the_last_release_are_shown_as_their_files(released: hx.Lab) -> None:  # noqa: F811
    screen = Screen(released, page="Runs")
    try:
        until(lambda: "runs" in screen.parts)
        files = {file["file"].rpartition("/")[2]: file for file in screen.parts["runs"]["files"]}
        assert (sorted(files), screen.parts["runs"]["rows"]) == (["sails.py", "silt.ipynb", "waves.py"], [])
        screen.go(page="Run", run="silt")
        until(lambda: "file_page" in screen.parts)
        page = screen.parts["file_page"]
        assert files["silt.ipynb"]["scored"]["score"]["text"] in page["answer"]["headline"]
        assert [study["proposal"] for study in page["studies"]] == [proposal["id"] for proposal in page["proposals"]]
        screen.go(page="Compare")
        until(lambda: screen.parts.get("compare", {}).get("is_of_file"))
    finally:
        screen.bench.stop()


@pytest.mark.parametrize(("agent", "why"), [(None, "not signed in"), ("marie", "Only the owner")])
def test_only_the_owner_restores(lab: hx.Lab, path: Path, opened: Open, agent: str | None, why: str) -> None:
    lab.add_agent(hx.HumanAgent("marie"))
    record_week(lab, path)
    before = path.read_bytes()
    theirs = opened("file_history", agent)
    assert why in theirs.parts["file_history"]["barred"]
    assert why in theirs.ask("restore", NAME, 2)
    assert path.read_bytes() == before

    hers = opened("file_history")
    restored = hers.ask("restore", NAME, 2)
    assert restored["text"] == f"Restored v2 in {NAME}, as v7."
    assert "output" in " ".join(restored["notes"])
    assert "max_depth=2" in path.read_text()
    assert hers.parts["file_history"]["versions"][-1]["number"] == 7


def test_another_process_sees_which_cell_runs_until_the_run_ends_or_is_killed(
    path: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    folder = tmp_path / f"{CELLS_PREFIX}1"
    folder.mkdir()
    with publishing(path, owned(str(folder))) as publish:
        publish(3)
        assert (running_position(path), running_position(tmp_path / "other.py")) == (3, None)
        monkeypatch.setattr("hexdag_lab.runtime.temporary_folders.process_gone", lambda owner: True)
        assert running_position(path) is None
    assert [file.name for file in folder.iterdir()] == ["owner"]


@pytest.mark.slow
def test_the_page_of_a_file_fills_while_a_command_checks_it(lab: hx.Lab, tmp_path: Path, opened: Open) -> None:
    gate = tmp_path / "go"
    script = tmp_path / "wait.py"
    script.write_text(
        f"# %%\nimport os, time\n# %%\nwhile not os.path.exists({str(gate)!r}): time.sleep(0.05)\n# %%\nx = 1\n"
    )
    open_history(lab, script).record(read_code(script))
    screen = opened("file_waves")

    def progress() -> list[str]:
        return [node["progress"] for node in screen.parts["file_waves"]["cells"]["nodes"]]

    with subprocess.Popen([sys.executable, "-m", "hexdag_lab", "check", script.name, "--in-place"]):
        try:
            until(lambda: progress() == ["done", "running", "waiting"], 120)
        finally:
            gate.touch()
    until(lambda: progress() == ["done"] * 3)


@deep
@pytest.mark.slow
def test_two_studies_are_one_row_and_links_to_their_runs_lead_to_the_file(
    lab: hx.Lab, tmp_path: Path, opened: Open
) -> None:
    path = write_notebook(tmp_path)
    first = hx.improve(path, lab=lab, agents=[], sandbox=False, folds=1)
    first.submit(cells={6: NEIGHBOURS}, reason="round").wait(60)
    approved = first.propose()
    approved.vote("dana", "approve")
    approved.wait()
    second = hx.improve(path, lab=lab, agents=[], sandbox=False, folds=1, again=True)
    second.experiment("e1").wait(60)
    waiting = second.propose()

    runs = opened("runs", page="Runs").parts["runs"]
    assert ([file["file"] for file in runs["files"]], runs["rows"]) == ([NAME], [])
    assert [each["kind"] for each in runs["files"][0]["waits"]] == ["proposal"]
    screen = opened("file_page", page="Run", run=first.run.id)
    page = screen.parts["file_page"]
    assert [study["id"] for study in page["studies"]] == [second.id, first.id]
    assert [proposal["id"] for proposal in page["proposals"]] == [waiting.id]
    until(lambda: "run" in screen.parts)
    assert (screen.parts["run"]["run"], screen.parts["nav"]["runs"]) == (first.run.id, [])
    assert opened("file_page", only=first.run).parts["file_page"] == page
    assert opened("compare", page="Compare", run=first.run.id).parts["compare"]["is_of_file"]


def test_the_history_says_what_was_kept_against_which_base_and_which_scores_are_of_other_rows(
    lab: hx.Lab, path: Path
) -> None:
    def score(value: float, verdict: Any, base: int, keep: bool, rows: str = "rows") -> RecordedScore:
        return RecordedScore("accuracy_score", value, "max", verdict, base, rows, keep=keep, is_accepted=keep)

    record(lab, path, 1, 0.7)
    scores = [score(0.6, "worse", 1, False), score(0.69, "unclear", 1, False), score(0.8, "better", 3, True, "new")]
    for number, recorded in enumerate(scores, 2):
        history = record(lab, path, number, None)
        history.record_score(number, recorded, "")
    request: Any = {"t": "history", "n": 1, "ask": "accept", "file": NAME, "version": 3}
    assert "owner" in FollowedFile(history, "marie").respond(request)["text"]
    assert FollowedFile(history, "dana").respond(request)["text"] == ""
    history.restore(1)

    rows = version_rows(history)
    assert [row["outcome"] for row in rows] == ["", "not kept", "kept anyway", "kept", ""]
    assert [row["score"]["is_of_other_rows"] for row in rows] == [True, True, True, False, True]
    assert [row["score"]["follows"] for row in rows] == [None, 1, 1, None, None]
    assert "0.690°  unclear vs v1, kept anyway" in str(history)


def test_a_fix_is_no_unchecked_edit(lab: hx.Lab, path: Path) -> None:
    record(lab, path, 1, 0.9, findings=(LEAK,))
    history = record(lab, path, 2, 0.8, "unchecked")
    history.record_score(2, RecordedScore("accuracy_score", 0.8, is_of_proposal=True), "circle")
    fixed = version_rows(history)[-1]
    assert (fixed["verdict"], fixed["outcome"]) == ("", "fix")


def test_new_rows_get_a_word_but_rows_that_an_edit_has_lost_do_not(lab: hx.Lab, path: Path) -> None:
    record(lab, path, 1, 0.7)
    history = record(lab, path, 2, 0.8, "better", rows="new rows")
    check = history[-1].check
    assert describe_new_rows(check, history[-1], history) == ""  # the base has scored the same again
    comparison = replace(check.comparison, evidence=replace(check.comparison.evidence, holdout_before=0.75))
    assert "since v1 scored 0.700" in describe_new_rows(replace(check, comparison=comparison), history[-1], history)


def test_the_history_names_the_failed_check_for_which_a_version_was_not_kept(lab: hx.Lab, path: Path) -> None:
    known = Finding("metric_arguments", "failed", "Swapped", is_of_other_score=True)
    new = Finding("used_as_trained", "failed", "The demo gets raw rows", is_of_other_score=True)
    record(lab, path, 1, 0.7, findings=(known,))
    history = record(lab, path, 2, 0.8, "better", findings=(known, new))
    check = history[-1].check
    rejected = replace(check, comparison=replace(check.comparison, keep_reason="failed_check"))
    history.record_check(2, rejected, {}, is_accepted=False)
    why = "The check used_as_trained fails: The demo gets raw rows"
    assert f"v2: {why}" in str(history)
    assert why in version_rows(history)[-1]["why"]


def test_the_history_gives_the_reason_of_a_failed_probe(lab: hx.Lab, path: Path) -> None:
    record(lab, path, 1, 0.7)
    history = record(lab, path, 2, 0.8, "unchecked")
    check = history[-1].check
    evidence = replace(check.comparison.evidence, why="It uses the row number.")
    comparison = replace(check.comparison, evidence=evidence, keep_reason="failed_check")
    history.record_check(2, replace(check, comparison=comparison), {}, is_accepted=False)
    assert "v2: It uses the row number." in str(history)


def test_the_history_gives_the_compared_scores_if_they_are_not_the_printed_ones(lab: hx.Lab, path: Path) -> None:
    record(lab, path, 1, 0.7)
    history = record(lab, path, 2, 0.6, "better", rows="fewer rows")
    assert "Judged by" not in str(history)
    check = history[-1].check
    remark = Finding("other_rows", "passed", "It drops rows", effect="note")
    evidence = replace(check.comparison.evidence, holdout_before=0.712, holdout_after=0.834, found=(remark,))
    comparison = replace(check.comparison, evidence=evidence)
    history.record_check(2, replace(check, comparison=comparison), {}, is_accepted=True)
    assert "v2: Judged by 0.712 → 0.834 on test rows of v1" in str(history)
