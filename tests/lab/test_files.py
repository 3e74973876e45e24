"""The files that a node reads: which of them count, and what happens when they change."""

from __future__ import annotations

import glob
import multiprocessing
import os
import shutil
import socket
import sqlite3
import subprocess
import sys
import tempfile
import threading
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import closing
from multiprocessing.pool import ThreadPool
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.worker.files import stamps, watch
from tests.lab import gates

DATA = Path("data")
SETTINGS = {"input": "data/a.txt", "output": "data/b.txt"}


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    folder = tmp_path / "project [1]"
    (folder / "data").mkdir(parents=True)
    monkeypatch.chdir(folder)
    write("data/a.txt", "1")
    write("data/b.txt", "2")
    return folder


def write(path: str, text: str) -> None:
    Path(path).write_text(text)


def finished(lab: hx.Lab, fn: Any, **options: Any) -> hx.Run:
    run = lab.start(hx.Dag.of(hx.NodeSpec("load", fn, **options)))
    run.wait(60)
    return run


def read(name: str = "a") -> str:
    return Path(f"data/{name}.txt").read_text()


def double(load: str) -> str:
    return load * 2


# -- what counts


def test_code_in_a_folder_named_like_site_packages_is_the_users(lab: hx.Lab, project: Path) -> None:
    source = "import os\ndef load():\n    return os.popen('cat data/a.txt').read()"
    names: dict[str, Any] = {"__name__": "__main__"}
    exec(compile(source, str(project / "my-packages" / "job.py"), "exec"), names)
    run = finished(lab, names["load"])
    write("data/a.txt", "123")
    assert "data/a.txt" in run.stale["load"]


def in_a_thread() -> list[str]:
    with ThreadPoolExecutor(1) as pool:
        return list(pool.map(read, "a"))


async def in_a_coroutine() -> str:
    return read()


def by_a_program() -> str:
    return subprocess.check_output("cat data/a.txt | head", shell=True, text=True)


def by_a_program_in_a_folder(name: str = "a") -> str:
    return subprocess.check_output(["cat", DATA / f"{name}.txt"], text=True)


def by_settings() -> str:
    return Path(SETTINGS["input"]).read_text()


def with_leftovers() -> str:
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy("data/a.txt", folder)
        text = "".join(path.read_text() for path in Path(folder).iterdir())
    Path("out").mkdir()
    Path("out/c.tmp").write_text(text)
    Path("out/c.tmp").rename("out/c.txt")
    Path(os.__file__).read_text()
    Path(__file__).read_text()
    return "".join(path.read_text() for path in Path("out").iterdir())


@pytest.mark.parametrize(
    "fn", [read, in_a_thread, in_a_coroutine, by_a_program, by_a_program_in_a_folder, by_settings, with_leftovers]
)
def test_a_node_depends_on_the_file_that_it_has_read_and_on_no_other(lab: hx.Lab, fn: Any) -> None:
    run = finished(lab, fn, timeout=30 if fn is read else None)
    assert run.nodes["load"].files == ("data/a.txt",)
    write("data/b.txt", "other")
    assert run.stale == {}
    write("data/a.txt", "3")
    assert run.stale == {"load": "data/a.txt changed"}


@pytest.mark.parametrize("module", ["importlib.metadata", "importlib_metadata"])
def test_a_search_for_installed_packages_is_no_read(
    lab: hx.Lab, project: Path, monkeypatch: pytest.MonkeyPatch, module: str
) -> None:
    monkeypatch.syspath_prepend(project)  # as in a notebook
    monkeypatch.syspath_prepend(project.parent / "gone")  # as the scratch folder of a closed Dask worker

    def release() -> str:
        return __import__(module, fromlist=["version"]).version("pandas")

    assert finished(lab, release).nodes["load"].files == ()


def test_a_name_that_is_only_passed_on_is_no_read(lab: hx.Lab) -> None:
    node = finished(lab, lambda: {"data": "data/a.txt"}).nodes["load"]
    assert (node.files, node.files_watched) == ((), True)


@pytest.mark.slow
@pytest.mark.parametrize("reader", ["csv", "numpy", "parquet", "dataset", "polars"])
def test_the_reads_of_libraries_count(lab: hx.Lab, reader: str) -> None:
    np, pd = pytest.importorskip("numpy"), pytest.importorskip("pandas")
    if reader not in ("csv", "numpy"):
        pytest.importorskip("pyarrow")
    pl = pytest.importorskip("polars") if reader == "polars" else None
    Path("parts").mkdir()
    path, fn = {
        "csv": ("t.csv", lambda: len(pd.read_csv("t.csv")["data"])),
        "numpy": ("t.npy", lambda: len(np.load("t.npy"))),
        "parquet": ("data/t.parquet", lambda name="t": len(pd.read_parquet(f"data/{name}.parquet"))),
        "dataset": ("parts/0.parquet", lambda: len(pd.read_parquet("parts"))),
        "polars": ("parts/0.parquet", lambda: len(pl.scan_parquet("parts/*.parquet", glob=True).collect())),
    }[reader]

    def save(rows: int) -> None:
        frame = pd.DataFrame({"data": range(rows)})
        {"csv": frame.to_csv, "numpy": lambda to: np.save(to, frame)}.get(reader, frame.to_parquet)(path)

    save(2)
    run = finished(lab, fn)
    write("data/a.txt", "other")
    assert run.stale == {}
    save(3)
    assert run.stale == {"load": f"{path} changed"}


@pytest.mark.parametrize("mode", ["delete", "wal"])
def test_an_sqlite_file_counts_for_who_reads_it_and_not_for_who_writes_it(lab: hx.Lab, mode: str) -> None:
    def ask(query: str) -> list[Any]:
        with closing(sqlite3.connect("t.db")) as db, db:
            return db.execute(query).fetchall()

    with closing(sqlite3.connect("t.db", isolation_level=None)) as db:
        db.executescript(f"pragma journal_mode={mode}; create table t (x)")
        writer = finished(lab, lambda: ask("insert into t values (1)"))
        reader = finished(lab, lambda: ask("select * from t"))
        assert reader.stale == {}
        db.execute("insert into t values (2)")
        assert (writer.stale, reader.stale) == ({}, {"load": "t.db changed"})


@pytest.mark.parametrize(
    ("fn", "named"),
    [
        (lambda: glob.glob("data/*.txt"), "data/*.txt"),  # noqa: PTH207
        (lambda: len(list(DATA.glob("*.txt"))), "data/*.txt"),
        (lambda: len(list(Path().rglob("*.txt"))), "**/*.txt"),
        (lambda: len(list(DATA.iterdir())), "data"),
    ],
)
def test_a_listing_depends_on_the_names_in_it(lab: hx.Lab, fn: Any, named: str) -> None:
    run = finished(lab, fn)
    write("data/a.txt", "other")
    write("data/.hidden", "")
    write("Untitled.ipynb", "")
    assert run.stale == {}
    write("data/c.txt", "")
    assert run.stale == {"load": f"{named} changed"}


def tries() -> str:
    try:
        return Path("extra.txt").read_text()
    except FileNotFoundError:
        return ""


@pytest.mark.parametrize("fn", [tries, lambda: Path("extra.txt").exists()])
def test_a_file_that_was_absent_counts(lab: hx.Lab, fn: Any) -> None:
    run = finished(lab, fn)
    assert run.stale == {}
    write("extra.txt", "")
    assert run.stale == {"load": "extra.txt was created"}


def test_declared_files_count_though_no_read_is_seen(lab: hx.Lab) -> None:
    run = finished(lab, lambda: 1, files=["data/*.txt"])
    assert run.nodes["load"].files == ("data/*.txt", "data/a.txt", "data/b.txt")
    write("data/c.txt", "")
    assert run.stale == {"load": "data/*.txt changed"}
    write("data/b.txt", "3")
    assert run.stale == {"load": "data/b.txt changed"}


@pytest.mark.parametrize("files", [3, [""], [b"a"], "s3://bucket/a"])
def test_files_that_are_no_paths_are_refused(files: Any) -> None:
    with pytest.raises(hx.SchemaError, match="load: files must be"):
        hx.NodeSpec("load", read, files=files)


def test_a_file_counts_for_the_node_that_reads_it_and_not_for_the_one_that_wrote_it(lab: hx.Lab) -> None:
    save = hx.NodeSpec("save", lambda: write("data/a.txt", "5"))
    run = lab.start(hx.Dag.of(save, hx.NodeSpec("load", read).after("save")))
    assert run.wait(20)["load"] == "5"
    assert run.stale == {}
    write("data/a.txt", "6")
    assert run.stale == {"load": "data/a.txt changed"}


@pytest.mark.slow
def test_the_files_of_the_lab_never_count() -> None:
    with hx.Lab(pool="inline", store="sqlite:///lab.db") as lab:
        run = finished(lab, lambda: len(Path("key").read_bytes()), files=["."])
        finished(lab, lambda: os.urandom(200_000), durable=True)
        assert run.nodes["load"].files == (".", "data", "data/a.txt", "data/b.txt")
        assert run.stale == {}


def test_the_files_of_a_worker_on_another_machine_are_not_watched(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(socket, "gethostname", lambda: "elsewhere")
    run = finished(lab, read)
    Path("data/a.txt").unlink()
    assert (run.nodes["load"].files_watched, run.stale) == (False, {})


@pytest.mark.parametrize("given", [DATA, [DATA], {"sales": DATA}])
def test_a_relative_path_as_an_input_fails_in_another_folder(lab: hx.Lab, given: Any) -> None:
    def leave() -> Path:
        os.chdir("data")  # the inline pool shares the process's folder
        return Path("a.txt")

    def from_above(leave: Path, whole: Path) -> str:
        return leave.read_text() + whole.read_text()

    def load(from_above: str, paths: Any) -> None:
        pass

    inputs = {"paths": given, "whole": (DATA / "b.txt").absolute()}
    run = lab.start(hx.Dag.of(leave, from_above, load), inputs=inputs)
    with pytest.raises(hx.RunFailed, match=r"the input paths names data in .*give the path's \.absolute"):
        run.wait(60)
    assert run.result("from_above") == "12"


# -- threads and processes


def hidden(text: str = "txt.a/atad") -> str:
    """A path that the code does not mention."""
    return text[::-1]


def content(path: str | Path) -> str:
    return Path(path).read_text()


def in_an_executor() -> str:
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(content, hidden()).result()


def in_a_thread_of_a_thread() -> str:
    with ThreadPool(1) as pool:
        return pool.apply(in_an_executor)


def in_threads_of_joblib() -> list[str]:
    import joblib

    return joblib.Parallel(2, backend="threading")([joblib.delayed(content)(hidden())])


def in_threads_of_dask() -> str:
    import dask

    return dask.delayed(content)(hidden()).compute(scheduler="threads")


def in_processes_of_joblib() -> list[str]:
    import joblib

    return joblib.Parallel(2)([joblib.delayed(content)(hidden())])


def in_a_process_executor() -> str:
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        return pool.submit(Path.read_text, Path(hidden())).result()


def in_a_process_pool() -> list[bytes]:
    with multiprocessing.get_context("spawn").Pool(1) as pool:
        return pool.map(Path.read_bytes, [Path(hidden())])


def in_a_process() -> None:
    process = multiprocessing.get_context("spawn").Process(target=shutil.copy, args=(hidden(), "copy.txt"))
    process.start()
    process.join()


def in_a_program() -> str:
    return subprocess.check_output(["cat", hidden()], text=True)


def send(*values: Any) -> None:
    """Send the arguments of `content` as process pools do."""
    ours, theirs = multiprocessing.Pipe()
    with ours, theirs:
        ours.send((content.__name__, values))


def depends_on_a_alone(run: hx.Run) -> None:
    assert run.nodes["load"].files == ("data/a.txt",)
    write("data/a.txt", Path("data/a.txt").read_text() + "0")
    assert run.stale == {"load": "data/a.txt changed"}


@pytest.mark.parametrize("fn", [in_an_executor, in_a_thread_of_a_thread, in_a_program, lambda: send(Path(hidden()))])
def test_a_file_counts_that_a_node_hands_to_a_thread_or_a_process(lab: hx.Lab, fn: Any) -> None:
    depends_on_a_alone(finished(lab, fn))


@pytest.mark.slow
def test_the_reads_of_thread_pools_and_process_pools_count_on_the_default_pool() -> None:
    pytest.importorskip("joblib")

    def in_a_thread_that_was_there_before(pool: ThreadPool) -> str:
        with pool:
            return pool.apply(content, [hidden()])

    class StartsWhenLoaded:
        def __reduce__(self) -> Any:
            return ThreadPool, (1,)

    kept_pools = [in_threads_of_dask, in_processes_of_joblib] * 2  # the second call finds its pool running
    with hx.Lab(store="memory://", workers=1) as lab:
        dag = hx.Dag.of(hx.NodeSpec("load", in_a_thread_that_was_there_before))
        run = lab.start(dag, inputs={"pool": StartsWhenLoaded()})
        run.wait(60)
        depends_on_a_alone(run)
        for fn in (in_threads_of_joblib, in_a_process_executor, in_a_process_pool, in_a_process, *kept_pools):
            depends_on_a_alone(finished(lab, fn))


def test_a_thread_that_no_node_has_started_does_not_count_in_the_users_process(lab: hx.Lab) -> None:
    def held() -> None:
        from tests.lab import gates

        gates.pass_through("held")

    run = lab.start(hx.Dag.of(held))
    gates.reached("held")
    thread = threading.Thread(target=read)
    thread.start()
    thread.join()
    gates.open_gate("held")
    run.wait(20)
    assert run.nodes["held"].files == ()


@pytest.mark.parametrize(
    "fn",
    [
        lambda: send(len(glob.glob(hidden("txt.*/atad")))),  # noqa: PTH207
        lambda: send(len(list(Path(hidden("atad")).iterdir()))),
        lambda: send(len(list(Path(hidden("atad")).glob("*.txt")))),
        lambda: send(hidden("atad")),
        lambda number=0: send(len(f"data/{number}")),
    ],
)
def test_the_files_of_a_folder_count_if_other_processes_may_read_them(lab: hx.Lab, fn: Any) -> None:
    write("notes.txt", "")
    run = finished(lab, fn)
    write("notes.txt", "other")
    assert run.stale == {}
    write("data/b.txt", "3")
    assert run.stale == {"load": "data/b.txt changed"}


def test_a_file_that_another_process_writes_does_not_count(lab: hx.Lab) -> None:
    run = finished(lab, lambda: subprocess.check_call(["cp", hidden(), hidden("txt.b/atad")]))
    assert (run.nodes["load"].files, run.stale) == (("data/a.txt",), {})


def test_reads_in_other_processes_that_cannot_be_found_are_reported_once_with_the_fix(lab: hx.Lab) -> None:
    def blind() -> None:
        send(7)

    def computes() -> None:
        ours, theirs = multiprocessing.Pipe()
        with ours, theirs:
            ours.send((abs, "data"))
            ours.send_bytes(b"no pickle")

    with pytest.warns(UserWarning, match=r"load reads in other processes are not watched.*files=") as warned:
        nodes = [finished(lab, fn).nodes["load"] for fn in (blind, blind, computes)]
    assert len([one for one in warned if "not watched" in str(one.message)]) == 1
    assert [(node.files, node.files_watched) for node in nodes] == [((), False), ((), False), ((), True)]
    assert finished(lab, blind, files="data/a.txt").nodes["load"].files_watched


# -- what a change does


def test_a_changed_file_is_journaled_starts_nothing_and_is_forgotten_with_its_old_content(lab: hx.Lab) -> None:
    run = finished(lab, read)
    seq = run.seq
    os.utime("data/a.txt", (1, 1))
    assert (run.stale, run.seq) == ({}, seq)
    write("data/a.txt", "3")
    assert run.stale == run.stale == {"load": "data/a.txt changed"}
    assert (run.nodes["load"].stale, run.why("load")) == ("data/a.txt changed", "stale: data/a.txt changed")
    Path("data/a.txt").unlink()
    assert run.stale == {"load": "data/a.txt was deleted"}
    write("data/a.txt", "1")
    assert run.stale == {}
    assert [event.kind for event in run.feed.events[seq:]] == ["FilesMarked"] * 3


def test_run_stale_runs_the_node_and_those_below_and_going_back_keeps_the_files(lab: hx.Lab) -> None:
    run = lab.start(hx.Dag.of(hx.NodeSpec("load", read), double))
    run.wait(20)
    write("data/a.txt", "3")
    run.run_stale().wait(20)
    assert (run.wait(20)["double"], run.stale) == ("33", {})
    run.revert(1).wait(20)
    assert (run.wait(20)["double"], run.stale) == ("11", {"load": "data/a.txt changed"})
    fork = run.fork()
    write("data/a.txt", "1")
    assert (fork.nodes["load"].files, fork.stale, run.stale) == (("data/a.txt",), {}, {})


def test_a_finished_run_names_a_changed_file_without_an_event(lab: hx.Lab) -> None:
    run = finished(lab, read)
    run.finish()
    seq = run.seq
    write("data/a.txt", "3")
    assert (run.stale, run.seq) == ({"load": "data/a.txt changed"}, seq)


def test_attach_marks_a_changed_file_and_a_run_without_a_leader_names_it() -> None:
    with hx.Lab(pool="inline", store="sqlite:///.hexdag/lab.db") as lab:
        id_ = finished(lab, read).id
    write("data/a.txt", "3")
    with hx.Lab(pool="inline", store="sqlite:///.hexdag/lab.db", leader=False) as lab:
        assert lab.attach(id_).stale == {"load": "data/a.txt changed"}
    with hx.Lab(pool="inline", store="sqlite:///.hexdag/lab.db") as lab:
        assert lab.attach(id_).nodes["load"].stale == "data/a.txt changed"


@pytest.mark.parametrize("move", [shutil.move, shutil.copytree])
def test_a_project_that_was_moved_or_copied_is_compared_with_its_own_files(project: Path, move: Any) -> None:
    with hx.Lab(pool="inline", store="sqlite:///.hexdag/lab.db") as lab:
        id_ = finished(lab, lambda: (DATA.absolute() / "a.txt").read_text(), files="data/*.txt").id
    move(project, project.with_name("other"))
    os.chdir(project.parent)
    with hx.Lab(pool="inline", store="sqlite:///other/.hexdag/lab.db") as lab:
        run = lab.attach(id_)
        assert run.stale == {}
        write("other/data/a.txt", "3")
        assert run.stale == {"load": "data/a.txt changed"}


def test_a_cached_result_is_used_only_while_its_files_are_the_same(lab: hx.Lab) -> None:
    def lines(file: Path) -> str:
        return file.read_text()

    def count(folder: Path) -> int:
        return len(list(folder.iterdir()))

    def start() -> hx.Run:
        specs = [hx.NodeSpec(name, fn, cache=True) for name, fn in {"load": lines, "n": count, "two": double}.items()]
        run = lab.start(hx.Dag.of(*specs), inputs={"file": DATA / "a.txt", "folder": DATA})
        run.wait(20)
        return run

    start()
    again = start()
    assert all(node.reused for node in again.nodes.values())
    write("data/a.txt", "3")
    write("data/c.txt", "")
    changed = start()
    assert changed.results() == {"load": "3", "n": 3, "two": "33"}
    assert changed.nodes["load"].missed == "re-run: data/a.txt changed"
    assert again.stale == {"load": "data/a.txt changed", "n": "data changed"}


def test_a_cached_node_runs_again_after_a_node_that_has_read_another_file_and_returned_the_same(lab: hx.Lab) -> None:
    dag = hx.Dag.of(
        hx.NodeSpec("load", lambda: bool(read())), hx.NodeSpec("count", lambda: 1, cache=True).after("load")
    )
    reused = []
    for text in "113":
        write("data/a.txt", text)
        run = lab.start(dag)
        run.wait(20)
        reused.append(bool(run.nodes["count"].reused))
    assert reused == [False, True, False]


def test_a_cached_result_of_another_working_directory_is_not_used(lab: hx.Lab) -> None:
    finished(lab, read, cache=True)
    Path("other/data").mkdir(parents=True)
    os.chdir("other")
    write("data/a.txt", "3")
    assert finished(lab, read, cache=True).result("load") == "3"


@pytest.mark.slow
def test_files_are_watched_on_the_default_pool() -> None:
    with hx.Lab(store="memory://", workers=1) as lab:
        run = finished(lab, lambda: Path("data/a.txt").read_text())
        assert run.nodes["load"].files == ("data/a.txt",)
        write("data/a.txt", "3")
        run.run_stale().wait(60)
        assert run.wait(60)["load"] == "3"


@pytest.mark.slow
def test_a_process_that_only_leads_gets_no_audit_hook() -> None:
    program = """
import sys, hexdag_lab as hx
sys.addaudithook(lambda event, _: event == "sys.addaudithook" and print("hooked"))
with hx.Lab(store="memory://", workers=1) as lab:
    run = lab.start(hx.Dag.of(hx.NodeSpec("load", lambda: open("data/a.txt").read())))
    print(run.wait(60)["load"], run.stale)
"""
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "1 {}\n"


# -- bad input


@pytest.mark.parametrize("fn", [read, lambda: 1])
def test_a_file_that_is_replaced_while_it_is_read_makes_the_result_stale(lab: hx.Lab, fn: Any) -> None:
    def slowly() -> Any:
        from tests.lab import gates

        value = fn()
        gates.pass_through("held")
        return value

    run = lab.start(hx.Dag.of(hx.NodeSpec("load", slowly, files=() if fn is read else "data/a.txt")))
    gates.reached("held")
    Path("data/b.txt").replace("data/a.txt")
    gates.open_gate("held")
    run.wait(20)
    assert run.stale == {"load": "data/a.txt changed while it was read"}


def test_a_sparse_file_of_10_gb_is_compared_by_content(lab: hx.Lab) -> None:
    with Path("huge").open("wb") as file:
        file.truncate(10**10)
    run = finished(lab, lambda: 1, files="huge")
    os.utime("huge", (1, 1))
    assert run.stale == {}
    with Path("huge").open("r+b") as file:
        file.seek(7 * 10**9)
        file.write(b"x")
    assert run.stale == {"load": "huge changed"}


def test_a_file_that_is_too_large_to_hash_is_compared_by_time(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stamps, "MOST_BYTES", 0)
    run = finished(lab, read)
    Path("data/a.txt").chmod(0o600)
    assert run.stale == {}
    os.utime("data/a.txt", (1, 1))
    assert run.stale == {"load": "data/a.txt changed"}


def test_very_many_files_are_recorded_as_a_pattern(lab: hx.Lab) -> None:
    for number in range(watch.MOST_STAMPS + 1):
        write(f"data/{number}.dat", "")
    run = finished(lab, lambda: read() + "".join(path.read_text() for path in DATA.glob("*.dat")))
    assert (run.nodes["load"].files, run.stale) == (("data/*.dat", "data/a.txt"), {})
    write("data/7.dat", "3")
    assert run.stale == {"load": "data/*.dat changed"}


def test_a_pipe_is_never_read(lab: hx.Lab) -> None:
    os.mkfifo("data/pipe")
    assert finished(lab, lambda: 1, files="data").stale == {}
