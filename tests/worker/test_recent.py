"""Workers keep recent results in memory, and each reader still gets a copy of its own."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import numpy as np
import pytest

from hexdag_lab.blobs import FileBlobs
from hexdag_lab.serialization import memory, stored
from hexdag_lab.serialization.original import original
from hexdag_lab.worker.results import recent
from hexdag_lab.worker.results.recent import Recent
from tests.worker.attempts import Blobs, attempt

MIB = 2**20
COUNT = MIB // 8
linux = pytest.mark.skipif(sys.platform != "linux", reason="needs sealed files in memory")


@pytest.fixture(autouse=True)
def _tended_by_the_test(monkeypatch):
    monkeypatch.setattr(Recent, "_keep_tending", lambda self: None)


def roomy(limit=10 * MIB):
    return Recent(limit, lambda: 100 * MIB)


def full(value):
    return np.full(COUNT, float(value))


def spoiled(table):
    first = table[0]
    table += 1
    return float(first)


def added(results, value):
    kept = stored.keep(full(value), Blobs().put)
    results.add(kept, original(full(value)))
    return kept


@pytest.mark.parametrize("system", ["seals", "cannot seal", "has no descriptor left"])
@pytest.mark.parametrize("made_here", [True, False])
def test_a_result_is_fetched_at_most_once_and_no_reader_changes_it(made_here, system, monkeypatch):
    if system == "cannot seal":
        monkeypatch.setattr(memory._libc(), "memfd_create", None, raising=False)
    elif system == "has no descriptor left":
        monkeypatch.setattr(memory._libc(), "memfd_create", lambda *_: -1, raising=False)
    results, blobs = roomy(), Blobs()
    kept = attempt(full, params={"value": 7}, durable=True, store=blobs, recent=results if made_here else None).result
    if not made_here:
        assert attempt(spoiled, ups={"table": kept}, store=blobs, recent=results).value == 7
    blobs.kept.clear()
    for _ in range(3):
        assert attempt(spoiled, ups={"table": kept}, store=blobs, recent=results).value == 7
        results.tend()


def test_the_results_that_were_used_last_stay_within_the_limit():
    results = roomy(2.5 * MIB)
    first, second = added(results, 1), added(results, 2)
    results.get(first)
    third = added(results, 3)
    assert [results.get(kept) is not None for kept in (first, second, third)] == [True, False, True]
    assert not results.add(first._replace(parts=("other",)), original(np.ones(3 * COUNT)))


def test_when_memory_gets_short_the_oldest_go_and_no_more_are_kept():
    room = [100 * MIB]
    results = Recent(10 * MIB, lambda: room[0])
    kept = [added(results, value) for value in range(3)]
    room[0] = -1.5 * MIB
    results.tend()
    kept.append(added(results, 3))
    assert [results.get(one) is not None for one in kept] == [False, False, True, False]


def test_a_result_that_nobody_uses_goes(monkeypatch):
    results = roomy()
    kept = added(results, 1)
    monkeypatch.setattr(recent, "IDLE_SECONDS", -1)
    results.tend()
    assert results.get(kept) is None


def test_the_limit_of_a_container_counts_without_its_cached_files(tmp_path, monkeypatch):
    for name, text in {"max": "1000\n", "current": "950\n", "stat": "active_file 40\ninactive_file 60\n"}.items():
        (tmp_path / f"memory.{name}").write_text(text)
    monkeypatch.setattr(recent, "control_groups", lambda: [str(tmp_path)])
    monkeypatch.setattr("psutil.virtual_memory", lambda: type("Memory", (), {"available": 8000, "total": 8000}))
    assert recent.headroom() == -100
    (tmp_path / "memory.max").write_text("max\n")
    assert recent.headroom() == 6000


@linux
@pytest.mark.parametrize("damaged", [b"", b"\xff" * MIB], ids=["cut", "changed"])
def test_a_blob_that_is_damaged_while_its_result_is_mapped_changes_nothing(damaged, tmp_path):
    blobs = FileBlobs(tmp_path)
    kept = stored.keep(full(7), blobs.put)
    held = stored.fetched(kept, blobs.get).sealed()
    before = held.copy()
    for name in kept.blobs:
        (tmp_path / name[:2] / name).write_bytes(damaged)
    assert (before == 7).all()
    assert (held.copy() == 7).all()
    with pytest.raises(PermissionError):
        os.ftruncate(held.buffers[0].file.number, 0)


@pytest.mark.slow
@linux
def test_thousands_of_mapped_results_need_no_open_files_and_are_unmapped_when_they_go(monkeypatch):
    import resource

    def mapped():
        return Path("/proc/self/maps").read_text().count("hexdag-result")

    monkeypatch.setattr(memory, "MAPPED", 1)
    limits, before = resource.getrlimit(resource.RLIMIT_NOFILE), mapped()
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, limits[1]))
    try:
        copies = [memory.copied(*memory.sealed([np.full(1, number)])).view(int) for number in range(5000)]
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
    assert mapped() >= 5000
    assert np.concatenate(copies).tolist() == list(range(5000))
    del copies
    assert mapped() <= before


@linux
def test_beyond_the_limit_of_mappings_a_reader_gets_a_plain_copy(monkeypatch):
    monkeypatch.setattr(memory, "MOST_MAPPINGS", 0)
    held = original([np.ones(10_001), np.arange(COUNT)]).sealed()
    held.copy()[1].fill(0)
    assert np.array_equal(held.copy()[1], np.arange(COUNT))


def keeps_its_input(table):
    sys.kept = table
    return table


def test_a_node_that_keeps_the_mapped_input_that_it_returns_cannot_change_its_result(monkeypatch):
    monkeypatch.setattr(sys, "kept", None, raising=False)
    results = roomy()
    kept = added(results, 7)
    results.tend()
    made = attempt(keeps_its_input, ups={"table": kept}, recent=results)
    sys.kept += 1
    assert (made.value == 7).all()


@linux
def test_a_part_of_a_mapped_input_that_a_node_passes_on_is_mapped_and_each_reader_has_its_own():
    held = original(np.arange(3 * COUNT)).sealed()
    result = original(held.copy()[1001:])
    first = result.copy()
    assert memory._block_of(first) is not None
    first += 1
    assert np.array_equal(result.copy(), np.arange(1001, 3 * COUNT))


@linux
@pytest.mark.parametrize("place", [0, -1])
def test_a_mapped_input_that_a_node_has_changed_is_passed_on_with_the_change(place):
    held = original(full(7)).sealed()
    table = held.copy()
    table[place] = 8
    assert np.array_equal(original(table).copy(), table)
    assert (held.copy() == 7).all()


@linux
def test_a_mapped_input_is_copied_once_its_file_is_closed():
    table = original(full(7)).sealed().copy()
    copy = original(table).copy()
    assert memory._block_of(copy) is None
    assert (copy == 7).all()
