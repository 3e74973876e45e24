"""A version is the code and the settings that its run has read. What cannot be compared gets no verdict."""

import json
import os
import zlib
from pathlib import Path

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.checkouts import git, needs_git
from extensions.judge.tests.plain_files.edited_files import FIT, MODEL, READ, SPLIT, TABLE, write_visits
from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.cli.main import main
from hexdag_lab.core.evidence.file_check import FileCheck
from hexdag_lab.core.runs.files import Files, Stamp
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.paired import present_cells
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.judge.file_changes.history.settings import FileSettings, digest_of_file, is_secret_file, read_settings
from hexdag_lab.judge.plain_files.judging.standing import VersionStanding
from hexdag_lab.judge.plain_files.reporting.report import RunAgain
from hexdag_lab.judge.plain_files.source.bases.choosing import base_of_version
from hexdag_lab.judge.plain_files.source.other_programs import files_of_programs
from hexdag_lab.judge.plain_files.source.reading import file_request

NO_READS = Files((), "", "")
SECRET = "hunter2-9f8e7d6c5b"


@pytest.fixture
def lab_options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return {}


def write(files):
    for name, content in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_bytes(content if isinstance(content, bytes) else content.encode())


def after_run(*names, rows="", tables=()):
    """The code of job.py, as if its run had read these files."""
    contents = {name: read_settings(Path(name)) for name in names}
    files = {name: content for name, content in contents.items() if content is not None}
    digests, of_tables = ({name: digest_of_file(Path(name).resolve()) for name in some} for some in (names, tables))
    return read_code(Path("job.py"))._replace(settings=FileSettings(files, digests, of_tables, rows, is_whole=True))


def history_of(lab, *versions):
    write({"job.py": "a = 1\n"})
    history = open_history(lab, "job.py")
    for files in versions:
        write(files)
        history.record(after_run(*(name for name in files if name != "job.py")))
    return history


def base_beside(version, code):
    return base_of_version(version).after_run(code, NO_READS).code


# -- the history


@pytest.mark.parametrize(
    ("name", "old", "new", "title"),
    [
        ("p.yaml", "depth: 1\nalpha: 1  # small\n", "depth: 1\nalpha: 600\n", "p.yaml: alpha=600 instead of 1"),
        ("p.json", '{"a": 1, "b": [1, 2]}', '{"a": 1, "b": [3]}', "p.json: b=[3] instead of [1, 2]"),
        ("p.toml", '[m]\nkind = "l1"\n', '[m]\nkind = "l2"\n', 'p.toml: kind="l2" instead of "l1"'),
        ("p.ini", "[m]\r\nk=1\r\n", "[m]\r\nk=2\r\n", "p.ini: k=2 instead of 1"),
        ("columns.txt", "a\nb\n", "a\n", "columns.txt: Remove b"),
    ],
)
def test_an_edit_of_a_setting_is_a_version_with_a_title_and_a_diff(lab, name, old, new, title):
    history = history_of(lab, {name: old}, {name: old}, {name: new})
    assert [version.title for version in history] == ["First version", title]
    assert f"--- {name}\n" in history[1].diff


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "latin-1", "utf-16", "utf-32"])
def test_a_restore_gives_the_bytes_back_and_first_records_what_it_overwrites(lab, encoding):
    first = f"città: 1\r\npassword: {SECRET}\r\n".encode(encoding)
    history = history_of(lab, {"conf/p.yaml": first})
    write({"conf/p.yaml": "città: 2\n"})
    assert history.restore(1).files == ("conf/p.yaml",)
    assert Path("conf/p.yaml").read_bytes() == first
    assert "+città: 1" in history[2].diff
    assert SECRET not in history[2].diff + history[1].diff + history[1].title
    stored = json.loads(zlib.decompress(history._log.shelf.blobs.get(history._log.stored[1].masked)))
    assert SECRET not in stored["settings"]["files"]["conf/p.yaml"].replace("\0", "")
    Path("conf/p.yaml").unlink()
    history.restore(2)
    assert Path("conf/p.yaml").read_text("utf-8") == "città: 2\n"


def test_a_file_of_secrets_is_neither_stored_nor_restored(lab):
    secret = [".env", ".env.local", "prod.env", "secrets.toml", "credentials.json", "api_key.txt", "secrets/db.yaml"]
    assert all(is_secret_file(Path(name)) for name in secret)
    assert not any(is_secret_file(Path(name)) for name in ("params.yaml", "tokens.txt", "keywords.txt", "env.yaml"))
    history = history_of(lab, {".env": f"A={SECRET}\n"}, {".env": "A=2\n"})
    assert (history[0].code.settings.files, history[1].title, history[1].diff) == ({}, "Change .env", "")
    assert "change of .env" in history.restore(1).notes[0]
    assert Path(".env").read_text() == "A=2\n"


@pytest.mark.parametrize(
    ("name", "old", "new"),
    [(".env", "A=1", "A=2"), ("p.json", "1" * 70_000, "2" * 70_000), ("p.pickle", b"\x80\x04\x01", b"\x80\x04\x02")],
    ids=["secret", "large", "binary"],
)
def test_a_setting_that_is_not_kept_is_named_and_is_no_base_once_it_is_undone(lab, name, old, new):
    history = history_of(lab, {name: old}, {name: new})
    assert name in base_beside(history[0], history[1].code).uncompared
    history.accept(2)
    write({name: old, "job.py": "a = 2\n"})
    assert [
        version.number for version in VersionStanding(history, after_run(name), is_base_named=False).candidates
    ] == [1]


def test_an_optional_file_that_comes_is_an_edit_unless_the_code_explains_it(lab):
    history = history_of(lab, {}, {"override.yaml": "a: 1"})
    assert "override.yaml" in base_beside(history[0], history[1].code).uncompared
    write({"job.py": "a = 2\n"})
    assert not base_beside(history[0], after_run("override.yaml")).uncompared


def test_another_variable_makes_no_version_and_no_verdict(lab):
    def with_alpha(value):
        code = after_run()
        return code._replace(settings=code.settings._replace(variables={"ALPHA": value}))

    history = history_of(lab)
    assert [history.record(with_alpha(value)).number for value in "12"] == [1, 1]
    write({"job.py": "a = 2\n"})
    assert not base_beside(history[0], with_alpha("2")).uncompared
    assert "$ALPHA" in base_beside(history[0], with_alpha("3")).uncompared


def test_an_old_table_is_not_joined_to_new_rows(lab):
    history = history_of(lab, {"regions.csv": "a,1\n"})
    write({"regions.csv": "a,1\nb,2\n"})
    assert list(base_beside(history[0], after_run("regions.csv")).settings.values()) == [b"a,1\n"]
    assert "regions.csv" in base_beside(history[0], after_run("regions.csv", rows="more")).uncompared


def test_a_large_table_is_new_data_only_together_with_new_rows(lab):
    write({"job.py": "a = 1\n", "big.csv": "1"})
    version = open_history(lab, "job.py").record(after_run(tables=["big.csv"]))
    write({"big.csv": "2"})
    assert "big.csv" in base_beside(version, after_run(tables=["big.csv"])).uncompared
    assert not base_beside(version, after_run(tables=["big.csv"], rows="more")).uncompared


@pytest.mark.parametrize(("new", "only_seeds"), [("seed: 2\nk: 1", True), ("seed: 2\nk: 2", False)])
def test_a_seed_in_a_settings_file_is_only_a_seed(lab, new, only_seeds):
    history = history_of(lab, {"p.yaml": "seed: 1\nk: 1"}, {"p.yaml": new})
    assert base_beside(history[0], history[1].code).has_only_other_seeds is only_seeds


def test_a_version_of_release_05_runs_with_todays_settings_unless_its_check_saw_others(lab, tmp_path):
    write({"job.py": "a = 1\n", "p.yaml": "k: 1"})
    history = open_history(lab, "job.py")
    history.record(read_code(Path("job.py")))
    stamp = Stamp("p.yaml", digest_of_file(tmp_path / "p.yaml"))
    history.record_check(1, FileCheck(sources=Files((stamp,), str(tmp_path), "")), {})
    history = open_history(lab, "job.py")
    write({"job.py": "a = 2\n"})
    base = base_of_version(history[0]).after_run(after_run("p.yaml"), NO_READS)
    [finding] = base.remarks_on_files(NO_READS, after_run("p.yaml"))
    assert "today's settings" in finding.text
    write({"job.py": "a = 1\n", "p.yaml": "k: 2"})
    assert history.record(after_run("p.yaml")).number == 2
    assert "p.yaml" in base_beside(history[0], history[1].code).uncompared


def test_the_files_of_another_program_are_found_in_its_command(lab, tmp_path):
    write({"prepare.py": "import steps\nopen('p.yaml'), open('out.csv')", "steps.py": "", "p.yaml": "", "out.csv": ""})
    for command in ("!python prepare.py", "subprocess.run(['python', 'prepare.py'])", "%%bash\nls\npython -m prepare"):
        assert {path.name for path in files_of_programs([command], tmp_path)} == {"prepare.py", "steps.py", "p.yaml"}
    assert files_of_programs(["!cat p.yaml", "open('p.yaml')"], tmp_path) == []


# -- pairs and packages

HEADER = "# ---\n# jupyter:\n#   jupytext:\n#     formats: ipynb,py:percent\n# ---\n"


def write_pair(in_notebook, in_script, newer):
    notebook = json.loads(notebook_text(["%matplotlib inline\nimport os", in_notebook]))
    notebook["metadata"]["jupytext"] = {"formats": "ipynb,py:percent"}
    script = f"{HEADER}\n# %%\n# %matplotlib inline\nimport os\n\n# %% [markdown]\n# Prose\n\n# %%\n{in_script}\n"
    write({"nb.ipynb": json.dumps(notebook), "nb.py": script})
    for name in ("nb.ipynb", "nb.py"):
        os.utime(name, (1e9, 1e9 + 60 * (name == newer)))


@pytest.mark.parametrize(("newer", "wanted"), [("nb.py", "a = 2"), ("nb.ipynb", "a = 1"), ("neither", "a = 2")])
def test_of_a_pair_the_newer_half_counts(lab, newer, wanted):
    write_pair("a = 1", "a = 2", newer)
    for name in ("nb.ipynb", "nb.py"):
        assert file_request(name, None, None).file.text().strip().endswith(wanted)
    write_pair("a = 1", "a = 1", newer)
    assert [present_cells(Path(name)).source for name in ("nb.ipynb", "nb.py")] == [None, None]


def test_a_restore_reaches_the_newer_half(lab):
    write_pair("a = 1", "a = 1", "nb.py")
    history = open_history(lab, "nb.ipynb")
    history.record(read_code(Path("nb.ipynb")))
    write_pair("a = 1", "a = 2", "nb.py")
    history.restore(1)
    assert Path("nb.py").read_text().endswith("a = 1\n")
    assert [version.title for version in history] == ["First version", "a = 2 instead of 1", "Restore v1"]


@pytest.mark.parametrize(
    ("text", "package", "directory"),
    [
        ("from ..tools import a", "shop.ml", "."),
        ("from shop.tools import a", "", "."),
        ("try:\n    from . import a\nexcept ImportError:\n    import a", "", "shop/ml"),
        ("import ml", "", "shop/ml"),
    ],
)
def test_a_module_runs_from_the_folder_above_its_package(lab, tmp_path, text, package, directory):
    write({"shop/ml/job.py": text, "shop/tools.py": ""})
    request = file_request("shop/ml/job.py", None, None)
    assert (request.package_of(request.file), Path(request.directory)) == (package, tmp_path / directory)


# -- whole checks

WITH_SETTINGS = (TABLE + SPLIT + MODEL).replace(FIT, FIT.replace("()", "(json.load(open('p.json'))['alpha'])", 1))


@pytest.mark.slow
@pytest.mark.process
def test_each_version_runs_with_its_own_settings_and_on_todays_rows(lab, tmp_path):
    write_visits(tmp_path)
    joined = "df = df.merge(pd.read_csv('bands.csv'), how='left')\ndf['b'] = (df['b'] + df['c']) * df['factor']\n"
    bands = "patient,factor\n" + "".join(f"{number},1\n" for number in patients(tmp_path))
    job = "import json\nopen('.env').read()\n" + WITH_SETTINGS.replace(READ, READ + joined)
    write({"job.py": job, "p.json": '{"alpha": 1}', "bands.csv": bands, ".env": "A=1"})
    first = hx.check("job.py", lab=lab)
    assert sorted(first.code.settings.files) == ["bands.csv", "p.json"]

    for files in ({"p.json": '{"alpha": 6000}'}, {"p.json": '{"alpha": 1}', "bands.csv": bands.replace(",1", ",0")}):
        write(files)
        report = hx.check("job.py", lab=lab)
        assert (report.evidence.verdict, report.keep, report.result.comparison.base) == ("worse", False, "v1")
        assert report.evidence.holdout_before == pytest.approx(first.value)
    again = hx.check("job.py", lab=lab)
    assert isinstance(again._checked, RunAgain)
    assert (again.evidence.holdout_uses, again.diff) == (3, report.diff)

    report.history().restore(1)
    write({".env": "A=2"})
    report = hx.check("job.py", lab=lab)
    assert (report.evidence.verdict, report.keep, report.version.is_accepted) == ("unchecked", None, True)
    assert ".env" in report.evidence.why


def patients(folder):
    header, *rows = (line.split(",") for line in (folder / "visits.csv").read_text().splitlines())
    return sorted({row[header.index("patient")] for row in rows})


@needs_git
@pytest.mark.slow
@pytest.mark.process
def test_a_module_is_compared_with_its_commit_and_other_data_alone_is_unchecked(lab, tmp_path, capsys):
    write_visits(tmp_path)
    job = (TABLE + SPLIT + MODEL).replace("Ridge()", "Ridge(ALPHA)")
    write({"shop/__init__.py": "", "shop/old.py": "ALPHA = 6000", "shop/job.py": "from .old import ALPHA\n" + job})
    git(tmp_path, "init")
    git(tmp_path, "add", ".")
    git(tmp_path, "commit", "-m", "First")
    Path("shop/old.py").unlink()
    write({"shop/new.py": "ALPHA = 1", "shop/job.py": "from .new import ALPHA\n" + job})
    report = hx.check("shop/job.py", base="HEAD", lab=lab)
    assert report.evidence.verdict == "better"
    assert report.result.comparison.folds is not None

    git(tmp_path, "add", ".")
    git(tmp_path, "commit", "-m", "Second")
    write({"visits.csv": "".join(Path("visits.csv").read_text().splitlines(keepends=True)[:400])})
    assert main(["check", "shop/job.py", "--base", "HEAD", "--markdown"]) == 3
    assert "Only the data differs from HEAD: visits.csv" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.process
def test_many_names_of_absent_files_do_not_turn_a_setting_into_data(lab, tmp_path):
    write_visits(tmp_path)
    names = [f"plot_{number}.png" for number in range(60)]
    looks = f"import json\nfor name in {names}:\n    try: open(name)\n    except OSError: pass\n"
    write({"job.py": looks + WITH_SETTINGS, "p.json": '{"alpha": 1}'})
    settings = hx.check("job.py", lab=lab).code.settings
    assert settings.digests.keys() >= set(names)
    assert list(settings.files) == ["p.json"]
