"""`GitRevision`: reads the files of a commit. It never touches her working tree or her index."""

from __future__ import annotations

import os
import subprocess
from functools import cached_property
from pathlib import Path

from ....core.base.errors import Refused

SHORT_ID_LENGTH = 10
_OTHER_BASES = "name a version's number or another file"
_FILE_MODES = ("100644", "100755")  # a link or a submodule has no code


class GitRevision:
    """A commit of the repository that has her file.

    Attributes:
        name: As she has named it, such as "origin/main".
        root: The top folder of her checkout.
    """

    def __init__(self, name: str, commit: str, root: Path) -> None:
        self.name = name
        self.commit = commit
        self.root = root

    @classmethod
    def find(cls, name: str, folder: Path) -> GitRevision:
        """Return a revision of the repository around a folder. Raises `Refused` if there is none."""
        top = _git(folder, "rev-parse", "--show-toplevel")
        if top.returncode:
            raise _explain_no_repository(name, folder, os.fsdecode(top.stderr))
        root = Path(os.fsdecode(top.stdout).removesuffix("\n")).resolve()
        commit = _git(root, "rev-parse", "--verify", "--quiet", "--end-of-options", f"{name}^{{commit}}")
        if commit.returncode:
            raise _explain_unknown(name, root)
        return cls(name, commit.stdout.decode().strip(), root)

    @cached_property
    def _objects(self) -> dict[Path, str]:
        objects = {}
        for entry in _git(self.root, "ls-tree", "-r", "-z", self.commit).stdout.split(b"\0")[:-1]:
            facts, _, path = os.fsdecode(entry).partition("\t")
            mode, _, name = facts.split()
            if mode in _FILE_MODES:
                objects[self.root / path] = name
        return objects

    @property
    def paths(self) -> list[Path]:
        """Its files, with the paths that they would have in her checkout."""
        return list(self._objects)

    def read(self, path: Path) -> bytes | None:
        """Return the content of a file; None if the commit lacks it. Raises `Refused` if git cannot read it."""
        if path not in self._objects:
            return None
        blob = _git(self.root, "cat-file", "blob", self._objects[path])
        if blob.returncode:
            text = f"git cannot read {path.name} of {self.name}: {os.fsdecode(blob.stderr).strip()}"
            raise Refused(text, rule="base", fix="fetch that commit with its files")
        return blob.stdout

    def has_other_content(self, path: Path) -> bool:
        """Return whether the commit has this file, and hers differs from it. Git's filters, as of LFS, apply."""
        if path not in self._objects or not path.is_file():
            return False
        hashed = _git(self.root, "hash-object", "--", str(path))
        return not hashed.returncode and hashed.stdout.decode().strip() != self._objects[path]

    def find_fork(self) -> GitRevision | None:
        """Return its last commit that the checkout has too; None if the checkout has all, or they share none."""
        is_merging = not _git(self.root, "rev-parse", "--verify", "--quiet", "MERGE_HEAD").returncode
        heads = ["HEAD", "MERGE_HEAD"] if is_merging else ["HEAD"]
        commit = _git(self.root, "merge-base", self.commit, *heads).stdout.decode().strip()
        if commit in ("", self.commit):
            return None
        return GitRevision(commit[:SHORT_ID_LENGTH], commit, self.root)

    def differs_from(self, other: GitRevision, path: Path) -> bool:
        """Return whether a file differs between two commits."""
        return self._objects.get(path) != other._objects.get(path)


def _explain_no_repository(name: str, folder: Path, error: str) -> Refused:
    first, *rest = error.splitlines() or [""]
    cause = first.removeprefix("fatal: ")
    if cause.startswith("not a git repository"):
        cause = f"{folder} is in no git repository"
    fix = _OTHER_BASES
    # In a container, the checkout often belongs to another user. Git then prints the command that allows it.
    if commands := [line.strip() for line in rest if line.strip().startswith("git config ")]:
        fix = f"if you trust its owner, run `{commands[0]}`; or {fix}"
    return Refused(f"the base {name} cannot be found: {cause}", rule="base", fix=fix)


def _explain_unknown(name: str, root: Path) -> Refused:
    text = f"the base {name} is no file, no version and no git revision"
    if not _git(root, "rev-parse", "--verify", "--quiet", "--end-of-options", f"origin/{name}").returncode:
        return Refused(text, rule="base", fix=f"did you mean origin/{name}?")
    if _git(root, "rev-parse", "--is-shallow-repository").stdout.strip() == b"true":
        fetch = "git fetch --unshallow origin '+refs/heads/*:refs/remotes/origin/*'"
        fix = f"run `{fetch}`; in a GitHub workflow, check out with `fetch-depth: 0`"
        return Refused(f"{text} of this shallow clone", rule="base", fix=fix)
    if _git(root, "rev-parse", "--verify", "--quiet", "HEAD").returncode:
        return Refused(f"{text}, since the repository has no commit yet", rule="base", fix=_OTHER_BASES)
    return Refused(text, rule="base", fix="`git branch --all` lists the branches, and `git log` the commits")


def _git(folder: Path, *arguments: str) -> subprocess.CompletedProcess[bytes]:
    # No lock on her index, and messages in English, since `find` reads one.
    variables = os.environ | {"GIT_OPTIONAL_LOCKS": "0", "LC_ALL": "C"}
    try:
        return subprocess.run(["git", *arguments], cwd=folder, env=variables, capture_output=True, check=False)
    except FileNotFoundError:
        text = "a base that is no file and no version needs git, which is not installed"
        raise Refused(text, rule="base", fix=f"install git, or {_OTHER_BASES}") from None
