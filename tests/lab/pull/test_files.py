"""A pull changes the text of a file and nothing else about it, and keeps a jupytext pair together."""

import errno
import json
import os
import struct

import pytest

from hexdag_lab.lab.pull import files
from hexdag_lab.lab.pull.pairs import paired_with
from tests.lab.pull.conftest import FIT, NEW, OLD, PIPELINE, notebook_of, sources_in

ANYONE, ACL = 2**32 - 1, "system.posix_acl_access"
ENTRIES = ((1, 6, ANYONE), (2, 6, 12345), (4, 0, ANYONE), (16, 6, ANYONE), (32, 0, ANYONE))
ONE_COLLEAGUE = struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in ENTRIES)
HEADER = "# ---\n# jupyter:\n#   jupytext:\n#     cell_metadata_filter: -all\n#     formats: ipynb,py:percent\n# ---\n"


@pytest.fixture
def behind(folder):
    folder.start()
    folder.rewrite("fit", FIT)
    return folder


def set_acl(path, name=ACL):
    try:
        os.setxattr(path, name, ONE_COLLEAGUE)
    except OSError, AttributeError:
        pytest.skip("this file system has no ACLs")


@pytest.mark.parametrize("linked", [False, True])
def test_an_acl_stays(behind, linked):
    set_acl(behind.file)
    if linked:
        os.link(behind.file, behind.home / "other.txt")
    behind.pulled()
    assert os.getxattr(behind.file, ACL) == ONE_COLLEAGUE


@pytest.mark.slow
def test_a_file_does_not_gain_the_default_acl_of_its_folder(behind):
    set_acl(behind.home, "system.posix_acl_default")
    behind.pulled()
    assert ACL not in os.listxattr(behind.file)


def test_a_hard_link_stays_the_same_file(behind):
    os.link(behind.file, behind.home / "other.txt")
    behind.pulled()
    assert (behind.home / "other.txt").read_text() == PIPELINE.replace(OLD, NEW)
    assert not list(behind.home.glob(".pipe*"))


def test_a_file_whose_attributes_cannot_be_copied_is_overwritten(tmp_path, monkeypatch):
    def refuse(*_):
        raise PermissionError

    file = tmp_path / "a"
    file.write_text("the old text")
    before = file.stat()
    monkeypatch.setattr(files, "_copy_attributes", refuse)
    files.write({str(file): b"new"}, {str(file): b"the old text"})
    assert (file.read_text(), file.stat().st_ino, file.stat().st_mode) == ("new", before.st_ino, before.st_mode)


@pytest.mark.parametrize(("failures", "left"), [(1, {"a": "old"}), (2, {"a": "old", "a.old": "old"})])
def test_a_failed_overwriting_restores_the_file_or_keeps_its_copy(tmp_path, monkeypatch, failures, left):
    errors = [OSError(errno.ENOSPC, "No space left on device")] * failures

    def fsync(_):
        if errors:
            raise errors.pop()

    for name, text in {"a": "old", "a.new": "a longer text", "a.old": "old"}.items():
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(os, "fsync", fsync)
    with pytest.raises(OSError, match="No space left"):
        files._replace_all([files._Replacement(*(tmp_path / name for name in ("a", "a.new", "a.old")), in_place=True)])
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == left


def paired_notebook(folder, formats):
    path = folder.home / "pipe.ipynb"
    path.write_text(json.dumps(notebook_of(PIPELINE) | {"metadata": {"jupytext": {"formats": formats}}}))
    return path


@pytest.mark.slow
def test_a_pull_into_a_paired_notebook_also_writes_its_script(behind):
    notebook = paired_notebook(behind, "ipynb,py:percent")
    diff = behind.pulled(notebook)
    assert sources_in(notebook) == [behind.text] == [PIPELINE.replace(OLD, NEW)]
    assert diff.count(f"+{NEW}") == 2
    assert behind.file.stat().st_mtime >= notebook.stat().st_mtime


@pytest.mark.slow
def test_a_pull_into_a_paired_script_names_the_notebook_and_the_script_stays_the_newer_file(behind):
    notebook = paired_notebook(behind, "ipynb,py:percent")
    behind.file.write_text(HEADER + PIPELINE)
    with pytest.warns(UserWarning, match=r"pipe.ipynb is paired with .*jupytext --sync"):
        behind.run.pull(behind.file)
    os.utime(behind.file, (1, 1))
    behind.pulled(notebook)
    assert behind.file.stat().st_mtime >= notebook.stat().st_mtime


def test_a_conflict_in_the_script_of_a_pair_writes_neither(behind):
    notebook = paired_notebook(behind, "ipynb,py")
    behind.edit("+ depth", "- depth")
    assert "pipe.py: fit was changed both" in behind.refusal(notebook)


@pytest.mark.slow
def test_a_paired_markdown_file_is_named(behind):
    (behind.home / "pipe.md").write_text("# Sums")
    with pytest.warns(UserWarning, match="pipe.md is paired with .* lacks these changes"):
        behind.run.pull(paired_notebook(behind, "ipynb,md"))


@pytest.mark.parametrize(
    ("settings", "text", "notebook", "script"),
    [
        ("jupytext.toml", 'formats = "ipynb,py:percent"', "a/b.ipynb", "a/b.py"),
        ("jupytext.toml", 'formats = "ipynb,.pct.py:percent"', "b.ipynb", "b.pct.py"),
        (".jupytext.toml", 'formats = "ipynb,scripts//py"', "b.ipynb", "scripts/b.py"),
        ("pyproject.toml", '[tool.jupytext]\nformats = "books///ipynb,src///py"', "books/a/b.ipynb", "src/a/b.py"),
        ("jupytext.toml", '[formats]\n"books/" = "ipynb"\n"src/" = "py:percent"', "books/b.ipynb", "src/b.py"),
        ("jupytext.yml", "formats: ipynb,py:percent", "a/b.ipynb", "a/b.py"),
        (".jupytext.yaml", "formats:\n  books/: ipynb\n  src/: py:percent", "books/b.ipynb", "src/b.py"),
        (".jupytext.json", '{"formats": "ipynb,py"}', "b.ipynb", "b.py"),
        (".jupytext", 'default_jupytext_formats = "ipynb,py"', "b.ipynb", "b.py"),
        (".jupytext.py", 'c.formats = "ipynb,py"\nc.other = 1 / 0', "b.ipynb", "b.py"),
        ("user/jupytext/jupytext.toml", 'formats = "ipynb,py"', "a/b.ipynb", "a/b.py"),
    ],
)
def test_a_pair_is_found_by_the_settings_of_its_project(tmp_path, monkeypatch, settings, text, notebook, script):
    (tmp_path / "user/jupytext").mkdir(parents=True)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "user"))
    notebook, script = tmp_path / notebook, tmp_path / script
    for path in (notebook, script):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("{}")
    assert paired_with(notebook) == []
    (tmp_path / settings).write_text(text)
    assert (paired_with(notebook), paired_with(script)) == ([script], [notebook])


def test_only_the_nearest_settings_count_and_none_above_a_ceiling(tmp_path, monkeypatch):
    notebook = tmp_path / "a" / "b.ipynb"
    notebook.parent.mkdir()
    notebook.touch()
    notebook.with_suffix(".py").touch()
    (tmp_path / "jupytext.yml").write_text("formats: ipynb,py")
    (tmp_path / "a/pyproject.toml").write_text("[tool.ruff]")
    assert paired_with(notebook) == [notebook.with_suffix(".py")]
    (tmp_path / "a/jupytext.json").write_text("{}")
    assert paired_with(notebook) == []
    (tmp_path / "a/jupytext.json").unlink()
    monkeypatch.setenv("JUPYTEXT_CEILING_DIRECTORIES", str(notebook.parent))
    assert paired_with(notebook) == []
