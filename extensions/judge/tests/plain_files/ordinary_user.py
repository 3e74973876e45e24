"""Lets a process of root become an ordinary user, who is also in a team's group. Neither needs an account."""

import os
from pathlib import Path

from hexdag_lab.judge.plain_files.running.confinement.private_copy import enter_private_copy
from hexdag_lab.worker.sandbox.libc import PR_SET_DUMPABLE, prctl

USER, TEAM, COLLEAGUE = 61001, 61002, 61003


def give(folder, user=USER, group=USER):
    """Change the owner of a folder and of all in it, and let the group write."""
    for path in (Path(folder), *Path(folder).rglob("*")):
        os.lchown(path, user, group)
        if not path.is_symlink():
            path.chmod(path.stat().st_mode | (0o075 if path.is_dir() else 0o060))


def become_user(home):
    os.setgroups([TEAM])
    os.setgid(USER)
    os.setuid(USER)
    prctl(PR_SET_DUMPABLE, 1)  # a change of user closes /proc/self
    os.environ["HOME"] = str(home)


def enter_as_user(folders, directory, scratch, **options):
    """Enter the private copy of a project that belongs to the user's team."""
    for folder in folders:
        give(folder, group=TEAM)
    give(scratch.parent)
    become_user(scratch)
    return enter_private_copy(folders, directory, scratch, **options)
