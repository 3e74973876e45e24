"""What `base=` may name. Nothing runs here."""

import hashlib
import subprocess

import pytest

import hexdag_lab as hx
from extensions.judge.tests.plain_files.repository import git
from extensions.judge.tests.plain_files.samples import notebook_text
from hexdag_lab.core.runs.files import NO_FILES
from hexdag_lab.judge.file_changes.histories import open_history
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.judge.plain_files.source.bases.choosing import choose_base

SCRIPT = "from src.model import make\nimport helpers\n\nmodel = make()\nprint(model)\n"


@pytest.fixture
def project(tmp_path, monkeypatch):
    folder = tmp_path / "my project"
    (folder / "src").mkdir(parents=True)
    files = {
        "train.py": SCRIPT,
        "helpers.py": "LIMIT = 1\n",
        "src/__init__.py": "",
        "src/model.py": "from .parts import depth\n\n\ndef make():\n    return depth\n",
        "src/parts.py": "depth = 1\n",
        "unused.py": "x = 1\n",
    }
    for name, text in files.items():
        (folder / name).write_text(text)
    git(folder, "init", "-q", "-b", "main")
    git(folder, "add", ".")
    git(folder, "commit", "-qm", "First")
    monkeypatch.chdir(folder)
    monkeypatch.setenv("GIT_CEILING_DIRECTORIES", str(tmp_path))
    return folder


def base_of(file, name, history=None):
    return choose_base(name, read_code(file), history).code


def test_a_revision_has_the_modules_that_it_imported_also_those_that_are_gone(project):
    (project / "src/model.py").write_text("def make():\n    return 2\n")
    (project / "src/parts.py").unlink()
    git(project, "add", "src/model.py")
    index, status = (project / ".git/index").read_bytes(), git(project, "--no-optional-locks", "status", "--short")
    base = base_of(project / "train.py", "main")
    assert (base.name, base.cells) == ("main", {1: SCRIPT})
    assert list(base.modules) == ["helpers.py", "src/__init__.py", "src/model.py", "src/parts.py"]
    assert "depth" in base.modules["src/model.py"]
    assert (project / ".git/index").read_bytes() == index
    assert git(project, "status", "--short") == status


def test_a_renamed_file_is_found_without_git_add(project):
    (project / "train.py").unlink()
    (project / "fit.py").write_text(SCRIPT + "print(2)\n")
    assert base_of(project / "fit.py", "HEAD").cells == {1: SCRIPT}


def test_a_notebook_in_a_folder_keeps_the_positions_of_its_cells(project):
    file = project / "notebooks" / "größe.ipynb"
    file.parent.mkdir()
    file.write_text(notebook_text(["a = 1", "print(a)"]))
    then = read_code(file).cells
    git(project, "add", ".")
    git(project, "commit", "-qm", "Second")
    file.write_text(notebook_text(["b = 0", "a = 2", "print(a)"]))
    assert base_of(file, "HEAD").cells == then


def test_another_file_may_be_of_the_other_kind(project):
    (project / "old.ipynb").write_text(notebook_text(["a = 1", "print(a)"]))
    assert base_of(project / "train.py", "old.ipynb").cells == {1: "a = 1\n\nprint(a)"}
    assert base_of(project / "old.ipynb", project / "train.py").cells == {1: SCRIPT}


def test_the_default_is_the_last_version_that_differs_and_a_number_names_one(project):
    file = project / "train.py"
    with hx.Lab(pool="inline", store="memory://") as lab:
        history = open_history(lab, file)
        assert choose_base(None, read_code(file), history) is None
        for text in (SCRIPT, SCRIPT + "a = 1\n", SCRIPT + "a = 2\n"):
            file.write_text(text)
            history.record(read_code(file))
        file.write_text(SCRIPT + "a = 2  # a comment\n")
        assert [base_of(file, name, history).version for name in (None, 1, "1", "v1")] == [2, 1, 1, 1]
        with pytest.raises(hx.Refused, match="from 1 to 3"):
            base_of(file, 9, history)
        git(project, "tag", "v1")
        with pytest.raises(hx.Refused, match="as 1, or the revision as v1~0"):
            base_of(file, "v1", history)
        assert base_of(file, "v1~0", history).version is None


@pytest.mark.parametrize(
    ("name", "says"),
    [
        ("mian", "git branch --all"),
        ("--output=x", "no git revision"),
        ("", "has no name"),
        ("old.py", "there is no file old.py"),
        ("HEAD:train.py", "there is no file"),
    ],
)
def test_a_base_that_does_not_exist_is_refused_before_the_file_runs(project, name, says):
    with hx.Lab(pool="inline", store="memory://") as lab, pytest.raises(hx.Refused, match=says):
        hx.check("train.py", base=name, lab=lab)


def test_a_revision_that_lacks_the_file_is_no_base(project):
    (project / "new.py").write_text(SCRIPT)
    assert choose_base("main", read_code(project / "new.py"), None) is None


def commit(folder):
    git(folder, "add", "-A")
    git(folder, "commit", "-qm", "Edit")


def test_a_revision_follows_its_own_links_and_submodules(project, tmp_path):
    git(tmp_path, "init", "-q", "upstream")
    (tmp_path / "upstream/knobs.py").write_text("DEPTH = 1\n")
    commit(tmp_path / "upstream")
    git(project, "-c", "protocol.file.allow=always", "submodule", "add", "-q", "../upstream", "shared")
    (project / "linked.py").symlink_to("helpers.py")
    (project / "code").symlink_to("src")
    (project / "train.py").write_text("import linked, code.parts, shared.knobs\n")
    commit(project)
    (project / "linked.py").unlink()
    (project / "linked.py").symlink_to("unused.py")
    for name in ("src/parts.py", "shared/knobs.py"):
        (project / name).write_text("changed = True\n")
    commit(project / "shared")
    modules = base_of(project / "train.py", "HEAD").modules
    assert [modules[name] for name in ("linked.py", "code/parts.py", "shared/knobs.py")] == [
        "LIMIT = 1\n",
        "depth = 1\n",
        "DEPTH = 1\n",
    ]
    (project / "shared/.git").unlink()
    assert "of the submodule shared" in base_of(project / "train.py", "HEAD").uncompared


def test_a_revision_passes_through_the_filters_of_a_checkout(project):
    for direction in ("clean", "smudge"):
        git(project, "config", f"filter.rot.{direction}", "tr a-z n-za-m")
    (project / ".gitattributes").write_text("*.py filter=rot\n")
    git(project, "add", "--renormalize", ".")
    commit(project)
    (project / "helpers.py").write_text("LIMIT = 2\n")
    chosen = choose_base("HEAD", read_code(project / "train.py"), None)
    assert (chosen.code.cells, chosen.code.modules["src/parts.py"]) == ({1: SCRIPT}, "depth = 1\n")
    assert [chosen.revision.has_other_content(project / name) for name in ("train.py", "helpers.py")] == [False, True]


def test_a_pointer_of_lfs_stands_for_its_content_and_says_how_to_fetch_it(project):
    def pointer(content):
        digest = hashlib.sha256(content).hexdigest()
        return f"version https://git-lfs.github.com/spec/v1\noid sha256:{digest}\nsize {len(content)}\n"

    (project / "helpers.py").write_text(pointer(b"LIMIT = 1\n"))
    commit(project)
    with pytest.raises(hx.Refused, match="git lfs pull"):
        hx.check("helpers.py")
    (project / "helpers.py").write_text("LIMIT = 1\n")
    assert base_of(project / "train.py", "main").modules["helpers.py"] == "LIMIT = 1\n"
    (project / "helpers.py").write_text("LIMIT = 2\n")
    assert "git lfs fetch origin main" in base_of(project / "train.py", "main").uncompared


def test_the_variables_of_a_hook_do_not_move_the_top_of_a_worktree(project, tmp_path, monkeypatch):
    git(project, "worktree", "add", "-q", str(tmp_path / "linked"))
    (tmp_path / "linked/src/parts.py").write_text("depth = 2\n")
    monkeypatch.setenv("GIT_DIR", str(project / ".git/worktrees/linked"))
    monkeypatch.setenv("GIT_INDEX_FILE", str(project / ".git/worktrees/linked/index"))
    assert base_of(tmp_path / "linked/src/model.py", "HEAD").modules["parts.py"] == "depth = 1\n"


def test_without_a_repository_or_without_git_the_other_bases_are_named(project, tmp_path, monkeypatch):
    (tmp_path / "alone").mkdir()
    (tmp_path / "alone" / "train.py").write_text("a = 1")
    with pytest.raises(hx.Refused, match=r"in no git repository.*another file"):
        base_of(tmp_path / "alone" / "train.py", "HEAD")
    monkeypatch.setenv("PATH", "")
    with pytest.raises(hx.Refused, match=r"not installed.*another file"):
        base_of(project / "train.py", "HEAD")


def test_the_advice_for_a_shallow_clone_brings_the_base(project, tmp_path):
    git(project, "switch", "-qc", "idea")
    git(project, "commit", "-qm", "Second", "--allow-empty")
    git(tmp_path, "clone", "-q", "--depth=1", project.as_uri(), "clone")
    file = tmp_path / "clone" / "train.py"
    with pytest.raises(hx.Refused, match="fetch-depth: 0") as refused:
        base_of(file, "origin/main")
    subprocess.run(str(refused.value).split("`")[1], shell=True, cwd=file.parent, check=True, capture_output=True)
    with pytest.raises(hx.Refused, match="did you mean origin/main"):
        base_of(file, "main")
    assert base_of(file, "origin/main").cells == {1: SCRIPT}


def test_a_number_that_is_no_version_may_be_a_branch(project):
    file = project / "train.py"
    git(project, "branch", "2024")
    git(project, "branch", "1")
    with hx.Lab(pool="inline", store="memory://") as lab:
        history = open_history(lab, file)
        history.record(read_code(file))
        assert [base_of(file, name, history).name for name in ("2024", "1", "1~0")] == ["2024", "v1", "1~0"]
        with pytest.raises(hx.Refused, match="2024"):
            base_of(file, 2024, history)


def test_the_advice_for_a_repository_of_another_user_is_gits_own(project, tmp_path, monkeypatch):
    monkeypatch.setenv("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1")
    monkeypatch.setenv("GIT_CONFIG_NOSYSTEM", "1")
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", str(tmp_path / "gitconfig"))
    with pytest.raises(hx.Refused, match=r"safe\.directory") as refused:
        base_of(project / "train.py", "main")
    subprocess.run(refused.value.fix.split("`")[1], shell=True, check=True)
    assert base_of(project / "train.py", "main").cells == {1: SCRIPT}


def test_a_branch_is_told_if_it_lacks_commits_of_its_base_that_change_its_code(project):
    def findings(name):
        code = read_code(project / "train.py")
        return list(choose_base(name, code, None).remarks_on_files(NO_FILES, code))

    def commit_on(branch, file):
        git(project, "switch", "-q", branch)
        (project / file).write_text("LIMIT = 2\n")
        git(project, "commit", "-qam", "Edit")
        git(project, "switch", "-q", "idea")

    git(project, "branch", "idea")
    commit_on("idea", "src/__init__.py")
    commit_on("main", "unused.py")
    assert findings("main") == []
    commit_on("main", "helpers.py")
    [finding] = findings("main")
    assert (finding.check, finding.state) == ("behind_base", "warned")
    assert "change helpers.py," in finding.text
    fork = finding.advice.split("take ")[1].split()[0]
    assert base_of(project / "train.py", fork).modules["helpers.py"] == "LIMIT = 1\n"
    assert findings(fork) == []
    git(project, "merge", "-q", "--no-commit", "main")
    assert findings("main") == []
