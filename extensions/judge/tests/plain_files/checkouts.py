"""Git repositories of a project, as a plain one, a worktree or a submodule."""

import shutil
import subprocess

import pytest

needs_git = pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
_SETTINGS = ("user.name=Dana", "user.email=dana@example.org", "protocol.file.allow=always", "commit.gpgsign=false")


def git(folder, *words):
    settings = [word for setting in _SETTINGS for word in ("-c", setting)]
    command = ["git", *settings, *map(str, words)]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True).stdout.strip()


def _commit_all(folder):
    git(folder, "add", ".")
    git(folder, "commit", "--allow-empty", "-m", "Add the files")


def check_out(project, kind):
    """Commit a project one step after a tag, with a remote and a submodule. Return its checkout of some kind."""
    library, remote = project.with_name("library"), project.with_name("remote.git")
    git(project.parent, "init", library)
    _commit_all(library)
    git(project.parent, "init", "--bare", remote)
    git(project, "init")
    git(project, "remote", "add", "origin", remote)
    _commit_all(project)
    git(project, "tag", "-a", "v1", "-m", "First")
    git(project, "submodule", "add", library, "library")
    _commit_all(project)
    if kind == "worktree":
        git(project, "worktree", "add", project.with_name("feature"))
        return project.with_name("feature")
    if kind == "submodule":
        git(library, "submodule", "add", project, "inner")
        return library / "inner"
    return project
