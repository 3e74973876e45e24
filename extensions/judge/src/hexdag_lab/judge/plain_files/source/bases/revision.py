"""`GitRevision`: reads the files of a commit as a checkout would give them. It never touches the working tree."""

from __future__ import annotations

import os
import shlex
import subprocess
from collections.abc import Mapping
from functools import cached_property
from hashlib import file_digest
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.judge.plain_files.source.lfs import MAX_POINTER_BYTES, pointed_hash

SHORT_ID_LENGTH = 10
_OTHER_BASES = "name a version's number or another file"
MAX_LINKS = 20  #: that one path may lead through; more are a loop
_LINK, _SUBMODULE = "120000", "160000"
#: Git sets these for a hook. They count from the hook's folder, and would lead a submodule to the outer repository.
_OF_HOOKS = ("GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_INDEX_FILE", "GIT_PREFIX")


class _TreeEntry(NamedTuple):
    mode: str
    object: str


class _Blob(NamedTuple):
    """A file of a commit. `revision` may be that of a submodule, and `path` the target of a link."""

    revision: GitRevision
    path: Path
    object: str


class GitRevision:
    """A commit of the repository that has the user's file.

    Attributes:
        name: As the user has named it, such as "origin/main".
        root: The top folder of the user's checkout.
    """

    def __init__(self, name: str, commit: str, root: Path, location: Mapping[str, str] | None = None) -> None:
        self.name = name
        self.commit = commit
        self.root = root
        self._location = location or {}
        self._submodules: dict[Path, GitRevision] = {}

    @classmethod
    def find(cls, name: str, folder: Path) -> GitRevision:
        """Return a revision of the repository around a folder. Raises `Refused` if there is none."""
        location: dict[str, str] = {}
        top = _git(folder, "rev-parse", "--show-toplevel")
        if top.returncode and "GIT_WORK_TREE" in os.environ:  # the user keeps the repository apart from the files
            location = {key: str(Path(os.environ[key]).resolve()) for key in _OF_HOOKS[:2] if key in os.environ}
            top = _git(folder, "rev-parse", "--show-toplevel", location=location)
        if top.returncode:
            raise _explain_no_repository(name, folder, os.fsdecode(top.stderr))
        root = Path(os.fsdecode(top.stdout).removesuffix("\n")).resolve()
        commit = _git(
            root, "rev-parse", "--verify", "--quiet", "--end-of-options", f"{name}^{{commit}}", location=location
        )
        if commit.returncode:
            raise _explain_unknown(name, root)
        return cls(name, commit.stdout.decode().strip(), root, location)

    def _run(self, *arguments: str) -> subprocess.CompletedProcess[bytes]:
        return _git(self.root, *arguments, location=self._location)

    @cached_property
    def _entries(self) -> dict[Path, _TreeEntry]:
        entries = {}
        for entry in self._run("ls-tree", "-r", "-z", "--full-tree", self.commit).stdout.split(b"\0")[:-1]:
            facts, _, path = os.fsdecode(entry).partition("\t")
            mode, _, name = facts.split()
            entries[self.root / path] = _TreeEntry(mode, name)
        return entries

    @property
    def paths(self) -> list[Path]:
        """Its files and links, with the paths that they would have in the checkout."""
        return [path for path, entry in self._entries.items() if entry.mode != _SUBMODULE]

    def _find(self, path: Path, links: int = 0) -> _Blob | None:
        """Follow a path through the links and submodules of the commit. Raises `Refused`."""
        part = next((part for part in (*reversed(path.parents), path) if part in self._entries), None)
        if part is None or links > MAX_LINKS:
            return None
        mode, name = self._entries[part]
        if mode == _SUBMODULE:
            return None if part == path else self._submodule(part, name)._find(path, links)
        if mode == _LINK:
            target = os.fsdecode(self._run("cat-file", "blob", name).stdout)
            return self._find(Path(os.path.normpath(part.parent / target / path.relative_to(part))), links + 1)
        return _Blob(self, path, name) if part == path else None

    def _submodule(self, folder: Path, commit: str) -> GitRevision:
        if folder not in self._submodules:
            if not (folder / ".git").exists() or _git(folder, "cat-file", "-e", commit).returncode:
                name = folder.relative_to(self.root).as_posix()
                text = f"this clone lacks the commit {commit[:SHORT_ID_LENGTH]} of the submodule {name}"
                fix = f"run `git submodule update --init` and `git -C {shlex.quote(name)} fetch origin {commit}`"
                raise Refused(text, rule="base", fix=fix)
            self._submodules[folder] = GitRevision(self.name, commit, folder)
        return self._submodules[folder]

    def has(self, path: Path) -> bool:
        """Return whether a checkout would have a file. Raises `Refused`."""
        return self._find(path) is not None

    def size_of(self, path: Path) -> int:
        """Return the bytes that a file takes in the commit, before any filter; 0 if it lacks that."""
        blob = self._find(path)
        return 0 if blob is None else int(blob.revision._run("cat-file", "-s", blob.object).stdout or 0)

    def read(self, path: Path) -> bytes | None:
        """Return the content of a file, after git's filters; None if the commit lacks it. Raises `Refused`."""
        blob = self._find(path)
        if blob is None:
            return None
        filtered = blob.revision._run("cat-file", "--filters", _path_option(blob), blob.object)
        if not filtered.returncode and not pointed_hash(filtered.stdout):
            return filtered.stdout
        if self._pointed_hash(blob):
            if path.is_file() and not self.has_other_content(path):
                return path.read_bytes()
            text = f"{path.name} of {self.name} is in Git LFS, and this clone lacks its content"
            raise Refused(text, rule="base", fix=f"run `git lfs fetch origin {shlex.quote(self.name)}`")
        cause = os.fsdecode(filtered.stderr).strip().rpartition("\n")[2]
        text = f"git cannot read {path.name} of {self.name}: {cause}"
        raise Refused(text, rule="base", fix="fetch that commit with its files, and install its filters")

    def _pointed_hash(self, blob: _Blob) -> str:
        if int(blob.revision._run("cat-file", "-s", blob.object).stdout or 0) > MAX_POINTER_BYTES:
            return ""
        return pointed_hash(blob.revision._run("cat-file", "blob", blob.object).stdout)

    def has_other_content(self, path: Path) -> bool:
        """Return whether the commit has this file, and today's differs from it. Raises `Refused`."""
        blob = self._find(path)
        if blob is None:
            return False
        if not path.is_file():
            return True
        if pointed := self._pointed_hash(blob):  # this needs no git-lfs, and leaves no copy in its store
            with path.open("rb") as file:
                return pointed != (pointed_hash(file.peek()) or file_digest(file, "sha256").hexdigest())
        hashes = (
            blob.revision._run("hash-object", how, "--", str(path)) for how in (_path_option(blob), "--no-filters")
        )
        return all(hashed.stdout.decode().strip() != blob.object for hashed in hashes)

    def is_tracked(self, path: Path) -> bool:
        """Return whether git tracks a file today, also in a submodule."""
        folder = path.resolve().parent
        is_ours = folder.is_relative_to(self.root) and folder.is_dir()
        name = f":(literal){path.resolve().name}"
        return (
            is_ours and not _git(folder, "ls-files", "--error-unmatch", "--", name, location=self._location).returncode
        )

    def find_fork(self) -> GitRevision | None:
        """Return its last commit that the checkout has too; None if the checkout has all, or they share none."""
        is_merging = not self._run("rev-parse", "--verify", "--quiet", "MERGE_HEAD").returncode
        heads = ["HEAD", "MERGE_HEAD"] if is_merging else ["HEAD"]
        commit = self._run("merge-base", self.commit, *heads).stdout.decode().strip()
        if commit in ("", self.commit):
            return None
        return GitRevision(commit[:SHORT_ID_LENGTH], commit, self.root, self._location)

    def differs_from(self, other: GitRevision, path: Path) -> bool:
        """Return whether a file differs between two commits."""
        try:
            blobs = [revision._find(path) for revision in (self, other)]
        except Refused:  # the verdict says so
            return False
        return len({blob and blob.object for blob in blobs}) > 1


def _path_option(blob: _Blob) -> str:
    """Return the `--path` option for a blob, by which git chooses its filters."""
    return f"--path={blob.path.relative_to(blob.revision.root).as_posix()}"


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


def _git(
    folder: Path, *arguments: str, location: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[bytes]:
    """Run git in `folder` and capture its output. Refuse if git is not installed."""
    variables = {name: value for name, value in os.environ.items() if name not in _OF_HOOKS}
    # No lock on the index, no question from a filter, and messages in English, since `find` reads one.
    variables |= {"GIT_OPTIONAL_LOCKS": "0", "GIT_TERMINAL_PROMPT": "0", "LC_ALL": "C", **(location or {})}
    try:
        return subprocess.run(["git", *arguments], cwd=folder, env=variables, capture_output=True, check=False)
    except FileNotFoundError:
        text = "a base that is no file and no version needs git, which is not installed"
        raise Refused(text, rule="base", fix=f"install git, or {_OTHER_BASES}") from None
