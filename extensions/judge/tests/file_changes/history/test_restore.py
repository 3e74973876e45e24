"""A restore changes only code, and loses nothing of the user's."""

import json
from types import SimpleNamespace

import nbformat
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import hexdag_lab as hx
from extensions.judge.tests.file_changes.history.files import cells_of, check_of, record, texts_of, write
from hexdag_lab.judge.file_changes.history import unsaved
from hexdag_lab.judge.file_changes.history.code import statement_keys
from hexdag_lab.judge.file_changes.history.edits import edits_to
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.judge.file_changes.history.splice import splice_cells, splice_script

OLD = ["# Churn", "df = load()", "model = fit(df, depth=1)", "print(score(model))"]
NEW = [cell.replace("depth=1", "depth=6") for cell in OLD]
JOB = "df = load()\n\nmodel = fit(df, depth=1)\nprint(score(model))\n"
DEEPER = JOB.replace("depth=1", "depth=6")


@pytest.fixture
def book(tmp_path):
    return tmp_path / "churn.ipynb"


@pytest.fixture
def job(tmp_path):
    return tmp_path / "job.py"


def test_prose_our_calls_and_the_outputs_of_unchanged_cells_stay(lab, book):
    history = record(lab, book, [*OLD, "hx.improve()"])
    history.record_check(1, check_of(0.7, "better"), {})
    now = [
        "# New title",
        "import hexdag_lab as hx\ndf = load()  # all rows",
        "df = df.dropna()",
        *NEW[2:],
        "hx.check()",
    ]
    before = write(book, now).read_bytes()
    restored = history.restore(1)
    assert texts_of(book) == [*now[:2], *OLD[2:], "hx.check()"]
    assert [bool(cell["outputs"]) for cell in cells_of(book)[1:]] == [True, False, True, True]
    assert [(v.origin, v.value, v.verdict) for v in history[1:]] == [("edit", None, None), ("restore", 0.7, None)]
    assert (restored.version.title, restored.previous, restored.files) == ("Restore v1", 2, ("churn.ipynb",))
    assert "cell [5] are outdated" in restored.notes[0]
    assert "history.recover(2)" in str(restored)
    assert [(copy.name, copy.read_bytes()) for copy in history.recover(2)] == [("churn.v2.ipynb", before)]
    history.restore(2)
    assert texts_of(book) == now
    nbformat.validate(nbformat.read(book, 4))


def test_a_moved_cell_goes_back_with_its_output_and_a_skipped_one_stays(lab, book):
    history = record(lab, book, ["seed(0)", *OLD[1:]], [*OLD[1:], "slow()", "seed(0)"])
    data = json.loads(book.read_text())
    data["cells"][3]["metadata"]["tags"] = ["skip-execution"]
    write(book, json.dumps(data))
    history.restore(1)
    assert texts_of(book) == ["seed(0)", *OLD[1:], "slow()"]
    assert all(cell["outputs"] for cell in cells_of(book))


@pytest.mark.parametrize(
    ("now", "restored"),
    [
        (DEEPER, JOB),
        (f"# Why\n{DEEPER}", f"# Why\n{JOB}"),
        (DEEPER.replace("model =", "# deeper is better\nmodel ="), JOB),
        (f"import hexdag_lab as hx\n{DEEPER}hx.check()\n", f"import hexdag_lab as hx\n{JOB}hx.check()\n"),
        (DEEPER.replace("\nmodel", "\n# %% [markdown]\n# Prose\nmodel"), None),
        (JOB.replace("print(score(model))\n", "hx.check()\n"), f"{JOB}hx.check()\n"),
    ],
)
def test_a_script_keeps_all_that_is_not_user_code(now, restored):
    assert splice_script(now, JOB) == (restored or now.replace("depth=6", "depth=1"))


def test_a_line_that_looks_like_a_comment_within_a_string_is_code():
    assert splice_script('q = """\n# new\n"""\n', 'q = """\n# old\n"""\n') == 'q = """\n# old\n"""\n'


LINES = st.sampled_from(["a = 1", "a = 2", "b = f(a)", "if a:\n    g()", "# note", "", "hx.check()", "print(b)"])
NOTEBOOKS = st.lists(st.lists(LINES, max_size=3).map("\n".join), max_size=5).map(
    lambda cells: dict(enumerate(cells, 1))
)


@pytest.mark.slow
@settings(max_examples=150, deadline=None)
@given(NOTEBOOKS, NOTEBOOKS)
def test_any_file_gets_the_wanted_code_and_keeps_our_calls(present, wanted):
    texts = ["\n".join(cells.values()) for cells in (present, wanted)]
    for restored in ([cell.text for cell in splice_cells(present, wanted)], [splice_script(*texts)]):
        assert statement_keys(dict(enumerate(restored))) == statement_keys(wanted)
        assert "".join(restored).count("hx.check") == texts[0].count("hx.check")


@pytest.mark.parametrize(
    "encode",
    [
        lambda text: text.replace("\n", "\r\n").encode(),
        lambda text: text.replace("\n", "\r\n", 1).encode(),
        lambda text: text.encode("utf-8-sig"),
        lambda text: f"# coding: latin-1\n{text}".encode("latin-1"),
        lambda text: text.rstrip().encode(),
    ],
)
def test_the_encoding_and_the_line_endings_of_today_stay(lab, job, encode):
    old = f"{JOB}print('Zoë', 1)\n"
    record(lab, job, old, encode(old.replace("1", "6").replace("latin-6", "latin-1"))).restore(1)
    assert job.read_bytes() == encode(old)


def test_modules_come_back_also_one_that_was_deleted(lab, job):
    kept, deleted = write(job.with_name("steps.py"), "a = 1\n"), write(job.parent / "old/tools.py", "b = 'é'\r\n")
    history = record(lab, job, "import steps, old.tools\n")
    write(kept, "a = 2\n")
    write(job, "import steps\n")
    deleted.unlink()
    deleted.parent.rmdir()
    assert history.restore(1).files == ("job.py", "old/tools.py", "steps.py")
    assert (kept.read_text(), deleted.read_bytes()) == ("a = 1\n", "b = 'é'\r\n".encode())
    assert [copy.read_text() for copy in history.recover(2)] == ["import steps\n", "a = 2\n"]


def test_a_deleted_notebook_comes_back(lab, book):
    record(lab, book, OLD)
    book.unlink()
    assert hx.history(book, lab=lab).restore(1).previous is None
    assert texts_of(book) == OLD[1:]
    nbformat.validate(nbformat.read(book, 4))


def test_an_edited_module_of_a_deleted_file_can_be_recovered_but_is_no_version(lab, job):
    module = write(job.with_name("steps.py"), "a = 1\n")
    history = record(lab, job, "import steps\n")
    job.unlink()
    write(module, "a = 2\n")
    text = repr(history.restore(1))
    assert "history.restore" not in text
    assert "history.recover(1)" in text
    assert [copy.read_text() for copy in history.recover(1)] == ["a = 2\n"]


def test_all_files_are_written_or_none(lab, job):
    module, deleted = write(job.with_name("steps.py"), "a = 1\n"), write(job.parent / "old/tools.py", "")
    history = record(lab, job, f"import steps, old.tools\n{JOB}")
    deleted.unlink()
    deleted.parent.rmdir()
    write(job, f"import steps\n{DEEPER}")
    write(module, "a = 2\n").chmod(0o444)
    with pytest.raises(hx.Refused, match="read-only"):
        history.restore(1)
    assert job.read_text() == f"import steps\n{DEEPER}"
    assert sorted(job.parent.iterdir()) == [job, module]


def test_the_present_code_is_not_written_again(lab, job):
    history = record(lab, job, JOB, DEEPER, f"# again\n{JOB}")
    assert (history.restore(1).files, len(history)) == ((), 3)


@pytest.mark.parametrize(
    ("save", "named"),
    [
        ("joblib.dump(model, 'model.pkl')", "model.pkl"),
        ("OUT = Path('.')\nwith open(OUT / 'model.pkl', 'wb') as file:\n    pickle.dump(model, file)", "model.pkl"),
        ("mlflow.sklearn.log_model(model, 'm')", "log_model"),
        ("joblib.dump(model, args.out)", "joblib.dump"),
        ("joblib.dump(model, 'never_saved.pkl')", None),
    ],
)
def test_it_names_the_saved_models(lab, job, save, named):
    write(job.with_name("model.pkl"), b"")
    notes = record(lab, job, JOB + save, DEEPER + save).restore(1).notes
    assert [named in note for note in notes] == ([True] if named else [])


@pytest.mark.parametrize(("number", "error"), [(0, hx.Refused), (-1, hx.Refused), (3, hx.Refused), ("1", TypeError)])
def test_a_version_that_does_not_exist_is_refused_and_nothing_is_recorded(lab, job, number, error):
    history = record(lab, job, JOB, DEEPER)
    write(job, "edited()")
    with pytest.raises(error, match="version"):
        history.restore(number)
    assert (job.read_text(), len(history)) == ("edited()", 2)


def refuses_as_unsaved(history, **arguments):
    before = history.path.read_bytes()
    with pytest.raises(hx.Refused) as refused:
        history.restore(1, **arguments)
    return refused.value.rule == "unsaved" and history.path.read_bytes() == before


def test_unsaved_cells_in_an_editor_are_refused(lab, book):
    history = record(lab, book, OLD, NEW)
    assert refuses_as_unsaved(history, open_cells=[*NEW[1:], "typed()"])
    assert history.restore(1, open_cells=[*NEW[1:], ""]).files


def test_unsaved_edits_in_vim_and_emacs_are_refused(lab, job):
    history = record(lab, job, JOB, DEEPER)
    swap = write(job.with_name(".job.py.swp"), b"b0VIM".ljust(1007, b"\0") + b"U")
    assert refuses_as_unsaved(history)
    write(swap, b"b0VIM".ljust(1008, b"\0"))
    job.with_name(".#job.py").symlink_to("dana@host.1")
    assert refuses_as_unsaved(history)
    job.with_name(".#job.py").unlink()
    assert history.restore(1).files


def test_a_cell_that_has_run_but_is_not_saved_is_refused_until_the_user_saves(lab, book, monkeypatch):
    history = record(lab, book, OLD, NEW)
    ran = ["", "model = fit(df, depth=9)", "history = hx.history()", "history.restore(1)"]
    manager = SimpleNamespace(input_hist_raw=ran)
    shell = SimpleNamespace(history_manager=manager, user_ns={"__vsc_ipynb_file__": str(book)})
    monkeypatch.setattr(unsaved, "current_shell", lambda: shell)
    assert refuses_as_unsaved(history)
    assert refuses_as_unsaved(history)
    write(book, [*OLD[:2], ran[1], OLD[3]])
    assert history.restore(1).previous == 3
    assert history.restore(2).files


def test_a_secret_that_was_not_kept_is_taken_from_the_file_but_never_guessed(job):
    first = 'a = connect(\n    password="S3cretPw1x",\n)\n'
    second = 'b = connect(\n    password="0therPw22y",\n)\n'
    wanted = read_code(write(job, first + JOB)).masked()

    write(job, first + DEEPER)
    (edit,), _ = edits_to(wanted, 1, has_secrets=False)
    assert edit.data.decode() == first + JOB

    write(job, first + second + DEEPER)
    with pytest.raises(hx.Refused, match="only in its secret"):
        edits_to(wanted, 1, has_secrets=False)
