"""`run.wait()` loads a large result only when it is used, and is a dict all the same."""

from __future__ import annotations

import copy
import json
import pickle
import weakref

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.blobs import FileBlobs
from hexdag_lab.lab.lazy_results import LazyResults, Unread
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.pools.dask.worker_table import Holders
from hexdag_lab.serialization import stored
from tests.worker.attempts import Blobs

ROWS = 70_000
PLAIN = {"large": [1, 2], "small": 3}


def table(last=1.0):
    return np.column_stack([np.arange(float(ROWS)), np.full(ROWS, last)])


def total(table):
    return float(table[:, 1].sum())


def broken(table):
    raise ValueError("no")


def graph(below=total, **options):
    return hx.Dag.of(hx.NodeSpec("table", table, **options), below)


class OwnBlobs(Blobs):
    def has(self, sha256):
        return sha256 in self.kept


def lazy():
    return LazyResults(large=Unread(lambda: [1, 2]), small=3)


@pytest.mark.parametrize(
    "use",
    [
        dict,
        repr,
        str,
        json.dumps,
        copy.copy,
        copy.deepcopy,
        lambda x: json.dumps(x, indent=1, sort_keys=True),
        lambda x: isinstance(x, dict),
        lambda x: (x == PLAIN, x == {}, x != PLAIN, x == lazy(), x == 1),
        lambda x: dict(PLAIN) == x,
        lambda x: {**x},
        lambda x: dict(**x),
        lambda x: x | {"more": 1},
        lambda x: {"more": 1} | x,
        lambda x: x.copy(),
        lambda x: pickle.loads(pickle.dumps(x)),
        lambda x: list(x.items()),
        lambda x: list(x.values()),
        lambda x: (x.get("large"), x.get("other", 5), x.setdefault("large"), x["large"] is x["large"]),
        lambda x: (x.pop("large"), x.pop("large", None), len(x)),
        lambda x: (x.popitem(), x.popitem()),
        lambda x: "{large}".format_map(x),
    ],
)
def test_the_results_do_what_a_plain_dict_does(use):
    assert repr(use(lazy())) == repr(use(dict(PLAIN)))


@pytest.mark.parametrize("below", [total, broken])
def test_a_large_result_is_loaded_when_it_is_used_and_leaves_with_its_dict(below, monkeypatch):
    read, real = [], Shipping.read
    monkeypatch.setattr(Shipping, "read", lambda self, kept, what: read.append(what) or real(self, kept, what))
    with hx.Lab(store="memory://", pool="inline") as lab:
        run = lab.start(graph(below, durable=True))
        try:
            results = run.wait(30)
        except hx.RunFailed as error:
            results = error.results
        assert "table" in results
        assert "the result of table" not in read
        results["table"].fill(0)
        assert read.count("the result of table") == 1
        assert not results["table"].any()
        assert np.array_equal(run.results()["table"], table())
        if below is total:
            loaded = weakref.ref(results["table"])
            del results
            assert loaded() is None


@pytest.mark.parametrize(("durable", "own_blobs"), [(None, False), (None, True), (True, False), (False, False)])
def test_the_results_stay_as_they_were_after_a_change_and_after_the_lab_is_closed(pool, durable, own_blobs):
    with hx.Lab(store="memory://", pool=pool, blobs=OwnBlobs() if own_blobs else None) as lab:
        run = lab.start(graph(durable=durable))
        first, again = run.wait(30), run.results()
        run.set_params("table", {"last": 2.0}).wait(30)
        second = run.wait(30)
        assert np.array_equal(first["table"], table(1))
    assert np.array_equal(again["table"], table(1))
    assert np.array_equal(second["table"], table(2))


@pytest.mark.slow
def test_the_commands_for_storage_follow_all_blobs_of_a_result(tmp_path, capsys):
    from hexdag_lab.cli.main import main

    def command(*words, store="one"):
        return main([*words, "--store", f"sqlite:///{tmp_path}/{store}/lab.db"])

    with hx.Lab(store=f"sqlite:///{tmp_path}/one/lab.db", pool="inline") as lab:
        run = lab.start(graph(durable=True, cache=True), run_id="r")
        run.wait(30)
        names = run.view.state.nodes["table"].result.blobs
        assert np.array_equal(run.fork().wait(30)["table"], table())
    assert len(names) == 3
    assert not command("gc", "--older-than", "0")
    assert not command("export", "r", str(tmp_path / "r.zip"))
    assert not command("import", str(tmp_path / "r.zip"), store="two")
    assert all(map(FileBlobs(tmp_path / "two/blobs").has, names))

    FileBlobs(tmp_path / "one/blobs").remove(names[-1])
    capsys.readouterr()
    assert command("export", "r", str(tmp_path / "r.zip"))
    assert names[-1] in capsys.readouterr().err
    with hx.Lab(store=f"sqlite:///{tmp_path}/one/lab.db", pool="inline") as lab:  # the cache misses
        assert np.array_equal(lab.start(graph(durable=True, cache=True)).wait(30)["table"], table())


def test_a_node_goes_to_the_idle_worker_that_has_its_large_input():
    holders, kept = Holders(), stored.keep(table(), Blobs().put)
    holders.note(kept, "w1")
    assert holders.choose(kept, ["w0", "w1"]) == "w1"
    assert holders.choose(kept, []) == ""
    assert holders.choose(kept, ["w2"]) == "w2"
    assert holders.choose(kept, ["w0", "w2"]) == "w2"
