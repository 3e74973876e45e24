"""A pull writes all or nothing, keeps every other byte, and names the cause."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.pull import files
from hexdag_lab.lab.pull.documents import document_of
from tests.lab.pull.conftest import FIT, NEW, OLD, PIPELINE, notebook_of, sources_in

CELLS = [part.strip() for part in PIPELINE.split("\n\n\n")]


@pytest.fixture
def behind(folder):
    folder.start()
    folder.rewrite("fit", FIT)
    folder.rewrite("load", "def load():\n    return [4]")
    return folder


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("+ depth", "- depth", "fit was changed both in"),
        ("def fit(", "def model(", "fit was changed in the run (v2), but is called model in"),
        (f"@hx.node(retries=2)\ndef fit(load, depth=1):\n{OLD}", "from elsewhere import fit\n", "fit was changed"),
        ("dag = ", f"@hx.node\ndef fit(load, depth=1):\n{OLD}\n\ndag = ", "fit is defined twice, in"),
        ("def report(fit):", "def report(fit:", "pipe.py, line 26: syntax error"),
        ("import math", "import math\0", "syntax error"),
    ],
)
def test_a_conflict_writes_nothing_and_names_its_cause(behind, old, new, said):
    behind.edit(old, new)
    assert said in behind.refusal()


def test_a_parameter_that_both_changed_is_a_conflict(folder):
    run = folder.start()
    folder.approve(run.set_params("fit", {"depth": 6}))
    folder.edit("retries=2", 'retries=2, params={"depth": 5}')
    assert "depth of fit is 5 in the file and 6 in the run" in folder.refusal()


def test_two_helpers_of_one_name_are_a_conflict(folder):
    folder.start()
    folder.rewrite("load", "N = 2\ndef load():\n    return [N]")
    folder.rewrite("report", "N = 3\ndef report(fit):\n    return N")
    assert "report and load use different versions of N" in folder.refusal()


def test_a_constant_that_needs_a_later_one_is_a_conflict(folder):
    folder.start(PIPELINE.replace("SCALE = 2  # keep it small", "").replace("dag = ", "SCALE = 2\ndag = "))
    folder.rewrite("fit", "TWICE = 2 * SCALE\ndef fit(load):\n    return TWICE")
    assert "move SCALE up" in folder.refusal()


def test_a_function_that_moved_is_changed_where_it_is_now(behind):
    fit = f"@hx.node(retries=2)\ndef fit(load, depth=1):\n{OLD}"
    behind.edit(fit, "from steps import fit\n")
    steps = behind.home / "steps.py"
    steps.write_text(f"import hexdag_lab as hx\n\ndouble = abs\n{fit}")
    behind.run.pull(behind.file)
    assert steps.read_text().endswith(NEW)


@pytest.mark.parametrize(
    "saved",
    [
        lambda text: text.replace("\n", "\r\n").encode(),
        lambda text: text.replace("\n", "\r").encode(),
        lambda text: text.replace("    ", "\t").encode(),
        lambda text: text.replace("    ", "  ").encode(),
        lambda text: text.encode("utf-8-sig"),
        lambda text: f"# coding: latin-1\n# größer\n{text}".encode("latin-1"),
        lambda text: text.replace("# the heart", "\f\n# \u2028 é the heart").replace("\n", "\r\n", 3).encode()[:-1],
    ],
)
def test_every_other_byte_stays(behind, saved):
    behind.file.write_bytes(saved(PIPELINE))
    behind.run.pull(behind.file)
    wanted = saved(PIPELINE.replace(OLD, NEW).replace("[1, 2, 3]", "[4]"))
    assert behind.file.read_bytes() == wanted


def test_a_character_that_the_encoding_lacks_is_named(folder):
    folder.start(f"# coding: latin-1\n{PIPELINE}".encode("latin-1"))
    folder.rewrite("load", "def load():\n    return [len('€')]")
    assert "saved as iso-8859-1, which cannot encode '€'" in folder.refusal()


def test_files_that_cannot_be_read_are_named(behind):
    behind.file.write_bytes(f"# größer\n{PIPELINE}".encode("latin-1"))
    assert "neither UTF-8 nor" in behind.refusal()
    assert "there is no" in behind.refusal(behind.home / "gone.py")
    for name, text, said in [("a.py", "x = 1", "none of the run's nodes"), ("a.ipynb", "{", "not a notebook")]:
        (behind.home / name).write_text(text)
        assert said in behind.refusal(behind.home / name)


def test_modes_and_links_survive_and_a_read_only_file_is_refused(behind):
    link = behind.home / "link.py"
    link.symlink_to(behind.file)
    behind.file.chmod(0o444)
    assert "link.py is read-only" in behind.refusal(link)
    behind.file.chmod(0o751)
    behind.run.pull(link)
    assert link.is_symlink()
    assert NEW in behind.text
    assert behind.file.stat().st_mode & 0o777 == 0o751


def test_one_read_only_module_stops_all(behind):
    load = "@hx.node\ndef load():\n    return [1, 2, 3]\n"
    behind.edit(load, "from steps import load\n")
    (behind.home / "steps.py").write_text(f"import hexdag_lab as hx\n{load}")
    (behind.home / "steps.py").chmod(0o444)
    assert "steps.py is read-only" in behind.refusal()


@pytest.mark.parametrize(("error", "raised"), [(PermissionError, hx.Refused), (KeyboardInterrupt, KeyboardInterrupt)])
def test_a_failed_or_interrupted_renaming_restores_the_files_before_it(tmp_path, monkeypatch, error, raised):
    def replace(source, target):
        if target.name == "b":
            raise error
        os.rename(source, target)  # noqa: PTH104

    names = [str(tmp_path / name) for name in "ab"]
    for name in names:
        Path(name).write_text("old")
    monkeypatch.setattr(Path, "replace", replace)
    with pytest.raises(raised):
        files.write(dict.fromkeys(names, b"new"), dict.fromkeys(names, b"old"))
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == {"a": "old", "b": "old"}


KILLED = """
import os, signal, sys
from hexdag_lab.lab.pull import files
setattr(os, sys.argv[1], lambda *_: os.killpg(0, signal.SIGKILL))
files.write({"a": b"new", "b": b"new"}, {"a": b"old", "b": b"old"})
"""


@pytest.mark.slow
@pytest.mark.process
@pytest.mark.parametrize("moment", ["fsync", "replace"])
def test_a_kill_before_the_first_renaming_leaves_all_files_old(tmp_path, moment):
    for name in "ab":
        (tmp_path / name).write_text("old")
    env = {**os.environ, "PYTHONPATH": str(Path(__file__).parents[3])}
    done = subprocess.run(
        [sys.executable, "-c", KILLED, moment], cwd=tmp_path, env=env, stdout=subprocess.PIPE, start_new_session=True
    )
    assert done.returncode == -signal.SIGKILL
    assert [(tmp_path / name).read_text() for name in "ab"] == ["old", "old"]


@pytest.mark.parametrize(
    "saved",
    [
        lambda nb: json.dumps(nb, indent=1, ensure_ascii=False) + "\n",
        lambda nb: json.dumps(nb, indent="\t", sort_keys=True).replace("\n", "\r\n"),
        lambda nb: "\ufeff" + json.dumps(nb, separators=(",", ":")).replace("/", "\\/"),
        lambda nb: json.dumps(nb | {"cells": [cell | {"source": "".join(cell["source"])} for cell in nb["cells"]]}),
    ],
)
def test_a_notebook_keeps_every_other_byte_and_its_magics(behind, saved):
    def data(old, new, rows):
        cells = [cell.replace(old, new).replace("[1, 2, 3]", rows) for cell in CELLS]
        cells[3] = f"%%time\n# é a/b\n!echo it's \\\n  (\nfiles = !ls\nif files:\n    %ls\nfit?\n{cells[3]}"
        notebook = notebook_of("%%bash\ndef fit(", "pip install x", *cells, "not python at all")
        notebook["cells"][2]["outputs"] = [{"output_type": "stream", "name": "stdout", "text": ['ü "source": [1.10]']}]
        return saved(notebook).encode()

    path = behind.home / "work.ipynb"
    path.write_bytes(data("", "", "[1, 2, 3]"))
    assert "work.ipynb, cell 6" in behind.run.pull(path)
    assert path.read_bytes() == data(OLD.rstrip(), NEW.rstrip(), "[4]")


def test_a_notebook_gets_a_cell_for_a_new_node_and_loses_that_of_a_removed_one(folder):
    run = folder.start()
    folder.rewrite("twice", "def twice(fit):\n    return double(fit)")
    folder.approve(run.remove("report"))
    path = folder.home / "work.ipynb"
    path.write_text(json.dumps(notebook_of(*CELLS), indent=1))
    run.pull(path)
    new = "@hx.node\ndef twice(fit):\n    return double(fit)"
    assert sources_in(path) == [
        CELLS[0].replace("import math\n\n", ""),
        *CELLS[1:4],
        new,
        CELLS[5].replace("report", "twice"),
    ]
    assert path.read_text() == json.dumps(json.loads(path.read_text()), indent=1)
    assert run.pull(path) == ""


@pytest.mark.slow
def test_a_very_long_expression_elsewhere_in_the_file_does_no_harm(behind):
    behind.edit("dag = ", f"LONG = {' + '.join(['SCALE'] * 600)}\ndag = ")
    assert NEW in behind.run.pull(behind.file)


@pytest.mark.parametrize("key", ["cell_type", "execution_count", "id", "metadata", "outputs", "source"])
@pytest.mark.parametrize("value", [None, 3, []])
def test_a_cell_with_a_broken_field_is_refused_or_kept(key, value):
    notebook = notebook_of("x = 1", "y = 2")
    notebook["cells"][0][key] = value
    try:
        document = document_of("a.ipynb", json.dumps(notebook).encode())
    except hx.Refused as error:
        refusal = str(error)
    else:
        refusal = ""
        assert json.loads(document.with_cells(document.cells)) == notebook
    assert ("a.ipynb is not a notebook" in refusal) is (key == "cell_type" or (key == "source" and value != []))


def test_a_node_in_a_cell_magic_is_named_as_the_cause(behind):
    notebook = behind.home / "magic.ipynb"
    notebook.write_text(json.dumps(notebook_of("%%node\ndef fit():\n    return 1")))
    assert "does not read %%node cells, so define their nodes with @hx.node" in behind.refusal(notebook)
