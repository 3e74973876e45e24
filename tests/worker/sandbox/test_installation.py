"""What the sandbox takes from the machine: its installation without the keys in it, and Landlock."""

import errno
import os
import subprocess
import sys

import pytest

from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.worker.sandbox import access, confine, landlock
from tests.agents.llm.computing.kit import COMPUTES
from tests.agents.llm.computing.sandbox_kit import scratch_of

PRIVATE = [
    "share/jupyter/kernels/shop/kernel.json",
    "share/jupyter/runtime/jpserver-1.json",
    "bin/activate",
    "bin/activate.fish",
    "bin/postactivate",
    "etc/conda/activate.d/keys.sh",
    "pip.conf",
]
PUBLIC = ["share/proj/proj.db", "bin/dot"]
READS = """
import sys
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.worker.sandbox import access, confine

sys.prefix, *names = sys.argv[1:]
confine.confine(access.path_rules(Sandbox(), access.ReadablePaths.of([], sys.prefix).without([])), network=False)
for name in names:
    try:
        print(open(f"{sys.prefix}/{name}").read())
    except PermissionError:
        pass
"""

pytestmark = COMPUTES


@pytest.fixture
def prefix(tmp_path):
    for name in (*PRIVATE, *PUBLIC):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(name)
    return str(tmp_path)


def test_confined_code_reads_no_file_of_its_prefix_in_which_people_keep_keys(prefix):
    read = subprocess.check_output([sys.executable, "-c", READS, prefix, *PRIVATE, *PUBLIC], text=True)

    assert read.split() == PUBLIC


def test_allowing_a_project_does_not_open_the_kernel_specs_of_its_environment(prefix, monkeypatch):
    access.installation()  # it is cached, and other tests need that of the real prefix
    monkeypatch.setattr(sys, "prefix", prefix)

    readable = access.ReadablePaths.of(["."], prefix).without([])

    assert not readable.covers(f"{prefix}/{PRIVATE[0]}")
    assert not [rule for rule in access.path_rules(Sandbox(), readable) if rule.path.startswith(f"{prefix}/share/j")]


@pytest.mark.parametrize(
    ("code", "advice", "no_help"),
    [
        (errno.EOPNOTSUPP, "boot with lsm=landlock,", "5.13"),
        (errno.ENOSYS, "Use Linux 5.13 or later", "boot with"),
        (errno.EPERM, "seccomp profile", "5.13"),
    ],
)
def test_a_machine_without_landlock_is_told_what_would_help_it(monkeypatch, code, advice, no_help):
    def version():
        raise OSError(code, os.strerror(code))

    monkeypatch.setattr(landlock, "version", version)
    monkeypatch.setattr(confine, "obstacle", confine.obstacle.__wrapped__)

    with pytest.raises(Exception, match=advice) as raised:
        scratch_of()

    assert no_help not in str(raised.value)
    assert str(raised.value).count("sandbox=False") == 1
