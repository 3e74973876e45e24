"""The runs that release 0.4 has left in a store."""

import gzip
import shutil
from contextlib import chdir
from pathlib import Path

import pytest

import hexdag_lab as hx

RELEASED = Path(__file__).parents[4] / "tests" / "released" / "2a0f4551" / "stores"
OLD_STORE = "sqlite:///lab/lab.db"


def unpack(folder):
    """Copy the store and its files into a new folder, and return that."""
    home = shutil.copytree(RELEASED, folder, copy_function=shutil.copyfile)
    for packed in list(home.rglob("*.gz")):
        packed.parent.chmod(0o700)
        packed.with_suffix("").write_bytes(gzip.decompress(packed.read_bytes()))
    return home


@pytest.fixture
def released(tmp_path):
    with chdir(unpack(tmp_path / "moved")), hx.Lab(pool="inline", store=OLD_STORE, owner="dana", leader=False) as lab:
        yield lab
