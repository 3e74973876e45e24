"""The history of a file in its store: who may record, and what it survives."""

import shutil
import zlib
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace

import pytest

import hexdag_lab as hx
from extensions.judge.tests.file_changes.history.files import check_of, record, write
from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.cli.main import main
from hexdag_lab.judge.file_changes.histories import file_histories, history_lab, open_history, store_of_history
from hexdag_lab.judge.file_changes.history.code import FileCode
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.lab.lab import DEFAULT_STORE

JOB = "".join(f"step_{number}()\n" for number in range(5)) + "fit(depth=1)\n"
DEEPER = JOB.replace("depth=1", "depth=6")


@pytest.fixture(autouse=True)
def _in_project(tmp_path, monkeypatch):
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")


@pytest.fixture
def job(tmp_path):
    return tmp_path / "project" / "job.py"


def recorded(path, *texts):
    with history_lab() as lab:
        return record(lab, path, *texts)


def test_versions_count_from_one_and_a_comment_goes_into_no_diff(lab, job):
    history = record(lab, job, JOB, f"# new\n{JOB}", f"# new\n{DEEPER}")
    assert [(v.number, v.by, v.value, v.verdict) for v in history] == [(1, "dana", None, None), (2, "dana", None, None)]
    assert [line for line in history[1].diff.splitlines()[2:] if line[0] in "+-"] == ["-fit(depth=1)", "+fit(depth=6)"]


def test_an_edit_of_a_module_is_a_version(lab, job):
    module = write(job.with_name("steps.py"), "a = 1")
    record(lab, job, "import steps")
    write(module, "a = 2")
    assert "+a = 2" in record(lab, job)[1].diff


def test_a_check_keeps_its_results_and_a_later_one_without_a_base_keeps_the_verdict(lab, job):
    history = record(lab, job, JOB, DEEPER)
    history.record_check(1, check_of(0.7), {})
    history.record_check(2, check_of(0.9, "better", base=1), {"key": b"predictions"})
    history.record_check(2, check_of(0.9, "worse"), {})  # against another file
    history.record_check(2, check_of(0.8), {})
    again = open_history(lab, job)
    assert [(v.value, v.verdict) for v in again] == [(0.7, None), (0.8, "better")]
    assert (again.result("key"), again.result("other")) == (b"predictions", None)
    assert again[1].check == check_of(0.8)
    assert [again.uses_of(rows, "").count for rows in ("rows", "other", "")] == [2, 1, 1]


def test_a_use_of_the_test_rows_is_new_code_that_predicts_otherwise(lab, job):
    counts = []
    for depth, predictions in [(1, "a"), (2, "b"), (1, "random"), (3, "b"), (4, ""), (5, "c")]:
        history = record(lab, job, f"depth = {depth}")
        counts.append(history.uses_of("rows", predictions).count)
        history.record_check(history[-1].number, replace(check_of(0.7), predictions=predictions), {})
    assert counts == [1, 2, 2, 2, 3, 4]


def test_reading_records_nothing_and_a_later_lab_has_its_workers(job):
    assert list(hx.history(write(job, JOB))) == []
    assert list(job.parent.iterdir()) == [job]
    with history_lab() as reading, hx.Lab(pool="inline") as lab:
        assert lab is not reading
        assert lab.leads
        assert (file_histories(lab), lab.runs()) == ([], [])


def test_another_person_records_beside_a_leader_whatever_its_policy(job):
    with history_lab(owner="ben") as other, hx.Lab(pool="inline", owner="dana", policy="pair") as lab:
        record(lab, job, JOB)
        record(other, job, DEEPER)
        assert [version.by for version in open_history(lab, job)] == ["dana", "ben"]
        assert not lab.inbox()


@pytest.mark.parametrize(("depths", "versions"), [([1] * 4, 1), ([1, 2, 3, 4], 4)])
def test_commands_at_once_share_one_history(job, depths, versions):
    def run(depth):
        with history_lab() as lab:
            version = open_history(lab, job).record(FileCode(job, {1: f"fit({depth})"}, {}))
            return version.number, version.code.cells[1]

    write(job, JOB)
    with ThreadPoolExecutor(len(depths)) as pool:
        told = dict(pool.map(run, depths))
    assert told == {version.number: version.code.cells[1] for version in hx.history(job)}
    assert sorted(told) == list(range(1, versions + 1))


@pytest.mark.parametrize("move", [shutil.move, shutil.copytree])
def test_it_follows_its_project(job, monkeypatch, move):
    recorded(job, JOB, DEEPER)
    monkeypatch.chdir(move(job.parent, job.parent.with_name("moved")))
    hx.history("job.py").restore(1)
    assert [version.number for version in hx.history("job.py")] == [1, 2, 3]
    assert not job.exists() or job.read_text() == DEEPER


def test_it_follows_a_renamed_file_even_with_an_edit(job):
    recorded(job, JOB)
    renamed = job.rename(job.with_name("model.py"))
    assert len(hx.history(renamed)) == 1
    assert len(recorded(renamed, DEEPER)) == 2
    assert len(recorded(job, JOB)) == 1  # a new file under the old name
    with history_lab() as lab:
        assert [(history.name, len(history)) for history in file_histories(lab)] == [("model.py", 2), ("job.py", 1)]


def test_a_copy_a_namesake_and_a_stranger_have_their_own(job):
    recorded(job, JOB, DEEPER)
    assert len(recorded(job.with_name("copy.py"), DEEPER)) == 1
    assert len(recorded(job.parent / "old" / job.name, DEEPER)) == 1
    job.unlink()
    assert len(recorded(job.with_name("other.py"), "other()")) == 1


def test_a_secret_is_stored_only_encrypted_and_shown_nowhere(job):
    first, second = (f'password = "hunter{number}"\n{JOB}' for number in (2, 3))
    history = recorded(job, first, second)
    history.restore(1)
    assert job.read_text() == first
    stored = [path.read_bytes() for path in job.with_name(".hexdag").rglob("*") if path.is_file()]
    for data in list(stored):
        with suppress(zlib.error):
            stored.append(zlib.decompress(data))
    assert any(b"step_1" in data for data in stored)
    assert not any(b"hunter" in data for data in stored)
    assert "hunter" not in str([str(history), *((version.title, version.diff) for version in history)])


def test_without_the_key_a_restore_takes_the_secret_from_the_file(job):
    recorded(job, f'password = "old"\n{JOB}', f'password = "new"\n{DEEPER}')
    (job.parent / ".hexdag/key").unlink()
    hx.history(job).restore(1)
    assert job.read_text() == f'password = "new"\n{JOB}'
    write(job, DEEPER)
    with pytest.raises(hx.Refused, match="secret"):
        hx.history(job).restore(1)


def test_gc_and_a_new_place_for_the_blobs_keep_all_that_it_needs(job, tmp_path):
    history = recorded(job, JOB, DEEPER)
    history.record_check(2, check_of(0.9), {"key": b"predictions"})
    history.restore(1)
    assert main(["gc", "--older-than", "0"]) == 0
    hx.Lab(pool="inline", blobs=tmp_path / "blobs").close()
    shutil.rmtree(job.parent / ".hexdag/blobs")
    history = hx.history(job)
    assert (history.result("key"), history[1].check) == (b"predictions", check_of(0.9))
    assert [copy.read_text() for copy in history.recover(2)] == [DEEPER]


def test_lost_blobs_cost_only_their_versions(job):
    recorded(job, JOB, DEEPER).record_check(2, check_of(0.9), {"key": b"predictions"})
    shutil.rmtree(job.parent / ".hexdag/blobs")
    history = hx.history(job)
    assert (history[1].value, history[1].diff, history[1].check, history.result("key")) == (0.9, "", None, None)
    with pytest.raises(hx.Refused, match="missing"):
        history.restore(1)
    assert history.record(read_code(job)).number == 3


@pytest.mark.parametrize("first", [".", "notebooks"])
@pytest.mark.parametrize("root_has_lab", [False, True])
def test_a_kernel_and_a_command_in_the_projects_root_find_the_same_history(tmp_path, monkeypatch, first, root_has_lab):

    file = tmp_path / "notebooks" / "churn.ipynb"
    file.parent.mkdir()
    monkeypatch.chdir(tmp_path)
    if root_has_lab:
        hx.Lab(pool="inline").close()
    for number, folder in enumerate([first, ".", "notebooks"], 1):
        monkeypatch.chdir(tmp_path / folder)
        file.write_text(notebook_text([f"depth = {number}"]))
        with history_lab(store_of_history(DEFAULT_STORE, file)) as lab:
            open_history(lab, file).record(read_code(file))
        assert len(hx.history(file)) == number


def test_an_answer_before_the_first_check_is_kept(tmp_path):
    file = write(tmp_path / "project" / "job.py", JOB)
    history = hx.history(file)
    assert not (file.parent / ".hexdag").exists()

    history.answer("paid", False)

    assert hx.history(file).answers == history.answers == {"paid": False}
