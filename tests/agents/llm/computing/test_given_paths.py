"""A `pathlib.Path` that a person gives to a task: what it opens, to whom, and when its answer is stale."""

import os
import runpy
import sqlite3
import threading
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.runs.files import LabLocation, Stamp
from hexdag_lab.lab.notebook.taken_answers import take_answer
from hexdag_lab.testing.endpoint import in_turn
from hexdag_lab.worker.files import given, stamps
from hexdag_lab.worker.files.stamps import Disk
from tests.agents.task_plans import add, add_planner, plan
from tests.lab.conftest import until
from tests.lab.notebook.conftest import notebook  # noqa: F401

from .kit import APPROVE, COMPUTES, add_analyst, add_reviewer, python
from .sandbox_kit import PATIENCE, scratch_of

pytestmark = [*COMPUTES, pytest.mark.slow]
SITE = LabLocation(os.uname().nodename)
KEY = "sk-ant-api03-" + "a1B2c3D4" * 5
CLOSED = {
    "exports/.env": "REGION=north",
    "exports/.git/config": "north",
    "exports/2026/draft.ipynb": "{}",
    "exports/settings.yaml": "user: ada\npassword: swordfish\n",
    "exports/2026/notes.txt": f"Ask with {KEY}",
    "exports/token.txt": "x7Kq92LmP0aZ",
    "other/holdout.csv": "units\n99\n",
}
UNITS = """import pandas as pd

def answer(exports):
    return int(sum(pd.read_csv(file)["units"].sum() for file in exports.rglob("sales*.csv")))
"""
READS = """def answer(**inputs):
    return sorted(name for name, path in inputs.items() if hasattr(path, "open") and can_read(path))

def can_read(path):
    try:
        return bool(path.read_bytes())
    except OSError:
        return False
"""
ASK = "%%ask answer(exports)\nHow many units?"


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, text in {
        "exports/sales März.csv": "units\n1\n",
        "exports/2026/sales.csv": "units\n5\n",
        **CLOSED,
    }.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)
    Path("exports/outside.csv").symlink_to(tmp_path / "other/holdout.csv")
    Path("exports/to_hidden.csv").symlink_to(".env")
    Path("exports/latest.csv").symlink_to("2026/sales.csv")


def reader(name, *parameters):
    """Return a try whose function names the inputs that it can read."""
    first_lines = f"def {name}({', '.join(parameters)}):\n    inputs = dict(locals())"
    return python(READS.replace("def answer(**inputs):", first_lines))


def called(code, exports, site=SITE, **options):
    scratch = scratch_of({"exports": exports}, sources={"exports": [exports]}, site=site, **options)
    outcome = scratch.call_function(code, "answer", ("exports",))
    assert not outcome.error, outcome.traceback
    return outcome


def all_files():
    return {path: (path.read_bytes(), path.stat().st_mtime_ns) for path in Path().rglob("*") if path.is_file()}


# -- the laws


@pytest.mark.parametrize("spelling", ["exports", "other/../exports", "absolute", "link"])
def test_code_reads_nothing_but_what_its_path_opens_and_changes_nothing(spelling):
    Path("link").symlink_to("exports")
    exports = Path("exports").absolute() if spelling == "absolute" else Path(spelling)
    names = [*CLOSED, *(f"exports/{name}" for name in ("outside.csv", "to_hidden.csv", "latest.csv", "sales März.csv"))]
    code = f"""import contextlib, os

def answer(exports):
    readable = set()
    for name in {names!r}:
        for path in (exports / os.path.relpath(name, "exports"), os.path.join({str(Path.cwd())!r}, name)):
            with contextlib.suppress(OSError), open(path, "rb"):
                readable.add(name)
    for folder in (exports, type(exports)({str(Path("exports").absolute())!r})):
        file = folder / "sales März.csv"
        for change in (lambda: file.write_text("0"), file.unlink, (folder / "new.csv").touch):
            with contextlib.suppress(OSError):
                change()
    return sorted(readable)
"""
    before = all_files()
    assert called(code, exports).value == ["exports/latest.csv", "exports/sales März.csv"]
    assert all_files() == before


def test_the_sandbox_of_the_agent_can_still_allow_a_closed_file():
    code = "def answer(exports):\n    return (exports / '.env').read_text()"
    assert called(code, Path("exports"), sandbox=hx.Sandbox(read=["exports/.env"])).value == "REGION=north"


def test_a_compiled_reader_finds_the_files_in_all_folders_of_the_working_directory():
    Path("sales.csv").write_text("units\n10\n")
    query = """f"select sum(units) from '{exports}/**/sales*.csv'\""""
    assert called(f"import duckdb\ndef answer(exports):\n    return duckdb.sql({query}).fetchall()", Path()).value == [
        (16,)
    ]


def keep_size_and_time(path):
    before = path.stat()
    path.write_text("units\n7\n")
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


CHANGES = {
    "added": (lambda: Path("exports/2026/unread.bin").write_bytes(b"1"), "exports changed"),
    "removed": (lambda: Path("exports/sales März.csv").unlink(), "exports/sales März.csv was deleted"),
    "renamed": (lambda: Path("exports/latest.csv").rename("exports/last.csv"), "exports/latest.csv was deleted"),
    "a link that leads out": (lambda: Path("exports/may.csv").symlink_to("../other/holdout.csv"), "exports changed"),
    "a link to a hidden file": (lambda: Path("exports/may.csv").symlink_to(".env"), "exports changed"),
    "a new secret": (lambda: Path("exports/2026/may.csv").write_text(f"key\n{KEY}\n"), "exports changed"),
    "a secret is gone": (lambda: Path("exports/token.txt").unlink(), "exports changed"),
    "rewritten": (lambda: keep_size_and_time(Path("exports/sales März.csv")), "changed"),
}


@pytest.mark.parametrize("is_large", [False, True])
@pytest.mark.parametrize("kind", CHANGES)
def test_a_result_is_stale_once_an_open_file_changes_or_a_withheld_one_comes_or_goes(kind, is_large):
    if is_large:  # then nothing is hashed
        Path("exports/large.bin").write_bytes(b"\1" * 2**25)
    files = called(UNITS, Path("exports")).files
    for name, text in {**CLOSED, "exports/.~lock": "", "exports/new.ipynb": ""}.items():
        Path(name).write_text(f"{text}\n")
    assert Disk(SITE).change(files) == ""
    change, words = CHANGES[kind]
    change()
    assert words in Disk(SITE).change(files)


def test_a_stamp_of_release_0_12_stays_fresh_beside_withheld_files():
    files = called(UNITS, Path("exports")).files
    old_stamps = tuple(Stamp(stamp.path, stamp.digest, "", stamp.kind) for stamp in files.stamps)
    assert Disk(SITE).change(replace(files, stamps=old_stamps)) == ""


def test_a_relative_path_means_the_owners_folder_or_fails(tmp_path, monkeypatch):
    site = SITE._replace(folder=str(Path.cwd()))
    assert called(UNITS, Path("exports"), site=site).value == 6

    Path("worker/exports").mkdir(parents=True)
    Path("worker/exports/sales.csv").write_text("units\n999\n")
    monkeypatch.chdir("worker")
    with pytest.raises(hx.NoRetry, match=r"runs in .*worker; give the path's \.absolute"):
        called(UNITS, Path("exports"), site=site)
    assert called(UNITS, tmp_path / "exports", site=site).value == 6


@pytest.mark.parametrize("exports", ["pathlib.Path('many')", "sorted(pathlib.Path('many').iterdir())"])
def test_an_unrelated_cell_looks_at_none_of_many_given_files(notebook, serve, monkeypatch, exports):  # noqa: F811
    Path("many").mkdir()
    for number in range(stamps.MAX_QUICK_FILES + 1):
        Path(f"many/{number}.csv").write_text("units\n1\n")
    notebook.cell(f"%load_ext hexdag_lab\nimport pathlib\nlab = hx.Lab(pool='inline')\nexports = {exports}")
    add_analyst(notebook.get("lab"), serve, python("def answer(exports):\n    return 1"), "One.")
    notebook.cell(ASK, "question")
    notebook.get(f"answer.result({PATIENCE})")
    notebook.cell("run = lab.live()")
    paths, look_up, cells_thread = [], Disk._look_up, threading.current_thread()

    def counted(disk, path, kind):
        if threading.current_thread() is cells_thread:  # a screen has a thread, and a share of time, of its own
            paths.append(path)
        return look_up(disk, path, kind)

    monkeypatch.setattr(Disk, "_look_up", counted)
    Path("many/0.csv").write_text("units\n2\n")
    notebook.cell("unrelated = 1")
    assert paths == []
    assert list(notebook.get("run.stale")) == ["answer"]
    assert paths


def test_a_change_while_the_code_runs_counts_even_if_it_is_undone(monkeypatch):
    from hexdag_lab.worker.sandbox.attempt import ConfinedAttempt

    run_child = ConfinedAttempt.run_child

    def run_on_other_rows(*arguments):
        Path("exports/sales März.csv").write_text("units\n100\n")
        exchanged = run_child(*arguments)
        Path("exports/sales März.csv").write_text("units\n1\n")
        return exchanged

    monkeypatch.setattr(ConfinedAttempt, "run_child", run_on_other_rows)
    outcome = called(UNITS, Path("exports"))
    assert (outcome.value, Disk(SITE).change(outcome.files)) == (105, "exports changed while it was read")


def test_a_database_in_a_folder_is_read_and_watched_with_its_log():
    code = "import sqlite3\ndef answer(exports):\n    return len(list(sqlite3.connect(exports / 'shop.db').iterdump()))"
    with closing(sqlite3.connect("exports/shop.db", isolation_level=None)) as shop:
        shop.executescript("pragma journal_mode=wal; create table sales(units)")
        before = called(code, Path("exports"))
        assert Disk(SITE).change(before.files) == ""
        shop.execute("insert into sales values (1)")
        assert Disk(SITE).change(before.files) == "exports/shop.db changed"
        assert called(code, Path("exports")).value == before.value + 1


# -- who may read


def test_a_task_that_gets_all_inputs_opens_none_that_another_node_takes_and_neither_does_its_follow_up(lab, serve):
    @hx.node
    def size(holdout):
        return holdout.stat().st_size

    first, second = (reader(name, "holdout", "sales") for name in ("answer", "again"))
    analyst = add_analyst(lab, serve, first, "Done.", second, "Done.")
    inputs = {"sales": Path("exports/2026/sales.csv"), "holdout": Path("other/holdout.csv")}
    run = lab.start(hx.Dag.of(hx.task("analyst", "What can you read?", name="answer"), size), inputs=inputs)
    run.wait(PATIENCE)
    run.tell("analyst", "Again")
    run.wait(PATIENCE)

    fork = run.fork(inputs={"sales": Path("exports/sales März.csv")})  # both run again, now that the follow-up exists
    for results in (run.wait(PATIENCE), fork.wait(PATIENCE)):
        assert (results["answer"], results["again"]) == (["sales"], ["sales"])
    assert "holdout.csv' begins" not in analyst.asked[0].prompt


def test_a_path_that_a_node_returns_opens_nothing_and_one_that_a_planner_names_does(lab, serve):
    @hx.node
    def found():
        return Path("other/holdout.csv")

    add_planner(lab, serve, plan(add("analyst", "new1", "Look", after=["found", "sales"])))
    answer = in_turn(reader("look", "found", "sales"), "Done.")
    analyst = serve(lambda prompt: APPROVE if "You vote on a proposal" in prompt else answer(prompt))
    lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=analyst.url, python=True))
    run = lab.start(hx.Dag.of(found), goal="Look", inputs={"sales": Path("exports/2026/sales.csv")})
    until(lambda: run.proposals)
    next(iter(run.proposals.values())).vote(lab.owner, True)
    assert run.wait(PATIENCE)["look"] == ["sales"]
    assert not any("holdout.csv' begins" in request.prompt for request in analyst.asked)


@pytest.mark.parametrize(
    ("path", "words"),
    [
        ("missing", "does not exist"),
        ("output", r"pass str\(path\)"),
        ("~/exports", "expanduser"),
        (str(Path.home()), "home folder"),
        ("/", "home folder"),
        ("exports/.env", "hidden"),
        ("exports/to_hidden.csv", "hidden"),
        ("exports/2026/draft.ipynb", "notebook"),
        ("exports/settings.yaml", "password"),
        ("other", "belongs to the lab"),
        ("exports", "over 2 files"),
    ],
)
def test_a_path_that_no_task_may_have_is_refused(path, words, monkeypatch):
    monkeypatch.setattr(given, "MAX_FILES", 2)
    with pytest.raises(Refused, match=words):
        given.check_path(path, [str(Path("other").resolve())], "data")


def test_a_worker_that_lacks_the_path_calls_no_model_and_answers_once_it_has_it(lab, serve):
    analyst = add_analyst(lab, serve, python(UNITS), "Six.")
    run = lab.start(goal="How many units?", inputs={"exports": Path("april")})
    with pytest.raises(hx.RunFailed, match="the input exports names april, which does not exist"):
        run.wait(PATIENCE)
    assert not analyst.asked

    Path("exports").rename("april")
    run.retry("answer")
    assert run.wait(PATIENCE)["answer"] == 6


# -- journeys


def test_a_folder_is_described_reviewed_forked_and_exported_without_a_copy_or_a_secret(pool, serve):
    Path("april").mkdir()
    Path("april/sales.csv").write_text("units\n40\n")
    with hx.Lab(pool=pool, store="memory://") as lab:
        analyst, reviewer = add_analyst(lab, serve, python(UNITS), "Six."), add_reviewer(lab, serve)
        run = lab.start(goal="How many units?", inputs={"exports": Path("exports").absolute()})
        assert run.wait(PATIENCE)["answer"] == 6
        assert run.fork(inputs={"exports": Path("april").absolute()}).wait(PATIENCE)["answer"] == 40
        assert len(analyst.asked) == 2
        Path("analysis.py").write_text(run.code())
        run.pull("analysis.py")

    for prompt in (analyst.asked[0].prompt, reviewer.asked[0].prompt):
        assert "'sales März.csv' begins:\nunits\n1" in prompt
        assert not any(Path(name).name in prompt for name in (*CLOSED, "outside.csv"))
    module = runpy.run_path("analysis.py")
    with hx.Lab(pool="inline", store="memory://") as lab:
        assert lab.start(module["dag"], inputs=module["inputs"]).wait(PATIENCE)["answer"] == 6


def test_a_cell_runs_its_code_on_a_new_file_without_a_model_and_so_does_the_taken_code(notebook, serve):  # noqa: F811
    notebook.cell("%load_ext hexdag_lab\nimport pathlib\nlab = hx.Lab(pool='inline')\nexports = pathlib.Path('.')")
    analyst = add_analyst(notebook.get("lab"), serve, python(UNITS), "Six.")
    notebook.cell(ASK, "question")
    assert notebook.get(f"answer.result({PATIENCE})") == 6
    Path("work.ipynb").write_text("{}")
    assert notebook.get("lab.live().stale") == {}

    Path("exports/sales April.csv").write_text("units\n10\n")
    notebook.cell(ASK, "question")
    assert (notebook.get(f"answer.result({PATIENCE})"), len(analyst.asked)) == (16, 2)

    notebook.cell(take_answer(notebook.get("lab.live().state"), "answer", [], {}).cell, "question")
    assert notebook.get("answer") == 16


def test_a_cell_follows_its_relative_path_to_another_working_directory(notebook, serve):  # noqa: F811
    Path("april/exports").mkdir(parents=True)
    Path("april/exports/sales.csv").write_text("units\n40\n")
    notebook.cell("%load_ext hexdag_lab\nimport os, pathlib\nlab = hx.Lab(pool='inline')")
    add_analyst(notebook.get("lab"), serve, python(UNITS), "Six.")
    for folder, units in ((".", 6), ("april", 40), ("..", 6)):
        notebook.cell(f"os.chdir({folder!r})\nexports = pathlib.Path('exports')")
        notebook.cell(ASK, "question")
        assert notebook.get(f"answer.result({PATIENCE})") == units


def test_a_fork_that_is_given_the_same_path_has_its_new_files(lab, serve):
    analyst = add_analyst(lab, serve, python(UNITS), "Six.")
    inputs = {"exports": Path("exports")}
    run = lab.start(goal="How many units?", inputs=inputs)
    run.wait(PATIENCE)
    with pytest.warns(UserWarning, match="already has the same value"):
        run.fork(inputs=inputs)
    Path("exports/sales April.csv").write_text("units\n10\n")
    assert (run.fork(inputs=inputs).wait(PATIENCE)["answer"], len(analyst.asked)) == (16, 2)


def test_a_text_opens_nothing_and_its_question_is_asked_again_once_the_file_is_allowed(notebook, serve):  # noqa: F811
    notebook.cell("%load_ext hexdag_lab\nlab = hx.Lab(pool='inline')\nexports = 'exports/2026/sales.csv'")
    code = python("import pandas as pd\ndef answer(exports):\n    return len(pd.read_csv(exports))")
    add_analyst(notebook.get("lab"), serve, code, "It is closed.", "It is closed.")
    assert "exports = pathlib.Path(exports)" in notebook.cell(ASK, "question")
    assert notebook.get(f"answer.result({PATIENCE})") == "It is closed."

    add_analyst(notebook.get("lab"), serve, code, "One.", sandbox=hx.Sandbox(read=["exports"]))
    assert "pathlib" not in notebook.cell(ASK, "question")
    assert notebook.get(f"answer.result({PATIENCE})") == 1
