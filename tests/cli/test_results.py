"""`retry`, `rerun`, `run-stale`, `set-result`, `revert` and `finish`: in the process, on a run that rests."""

import pytest

import hexdag_lab as hx
from hexdag_lab.cli.main import main


def load():
    return 1


def fit(load):
    if load < 2:
        raise ValueError("too small")
    return load * 10


@pytest.fixture
def said(tmp_path, capsys, monkeypatch):
    """Says what a command has printed, and gives its exit code."""
    monkeypatch.setenv("COLUMNS", "120")
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store) as lab, pytest.raises(hx.RunFailed):
        lab.start(hx.Dag.of(load, fit), run_id="r").wait(20)

    def call(*words):
        code = main(["--store", store, *words])
        out = capsys.readouterr()
        return code, out.out + out.err

    return call


@pytest.mark.slow
def test_a_run_is_mended_from_a_terminal(said):
    code, text = said("retry", "r", "--pool", "inline")
    assert code == 1
    assert "runs again: fit" in text
    assert "run r is FAILED" in text
    code, text = said("set-result", "r", "load", "3", "--reason", "read it again", "--pool", "inline")
    assert (code, "run r is SUCCEEDED" in text) == (0, True)
    assert said("rerun", "r", "load", "--pool", "inline")[0] == 1  # fit follows, and fails again
    code, text = said("revert", "r", "v3", "--pool", "inline")
    assert (code, "result restored: fit, load" in text) == (0, True)
    assert said("compare", "r", "v1", "v3") == said("compare", "r", "1", "3")
    code, text = said("compare", "r", "1", "3")
    assert (code, "load.value: 1 -> 3 (+2)" in text) == (0, True)
    code, text = said("finish", "r", "--by", "nobody")
    assert (code, "'nobody' may not" in text) == (2, True)
    assert said("finish", "r") == (0, "run r is finished\n")
    code, text = said("rerun", "r", "load", "--pool", "inline")
    assert (code, "is finished" in text) == (2, True)


def test_what_cannot_be_says_why(said):
    assert said("revert", "r", "7", "--pool", "inline") == (
        2, "hexdag-lab: run r cannot go back to v7: it has only one version; see run.versions\n",
    )  # fmt: skip
    code, text = said("run-stale", "r", "--pool", "inline")
    assert (code, "nothing in run r is stale" in text) == (2, True)
