"""A program loads only the features that it uses, and finds each of the others when it needs it."""

import json
import os
import subprocess
import sys
from textwrap import dedent

import pytest

MAX_MODULES = 600

FIRST_RUN = """
    import hexdag_lab as hx

    @hx.node
    def rows():
        return [{"x": 1}, {"x": 2}]

    @hx.node
    def total(rows):
        return sum(row["x"] for row in rows)

    with hx.Lab(pool=POOL) as lab:
        run = lab.start(hx.Dag.of(rows, total))
        run.wait(120)
        assert run.result("total") == 3
    answer = [name.removeprefix("hexdag_lab.") for name in sys.modules if name.startswith("hexdag_lab")]
"""
#: For each feature, all that a plain run loads of it: the records, and the questions that every run asks.
ENTRANCES = {
    "core.machine.studies.": {"events"},
    "core.machine.queues.": {"events", "listing", "state", "table"},
    "core.machine.case_tests.": {"events", "state"},
    "lab.study.": {"links"},
    "lab.queues.": set(),
    "lab.pull": set(),
    "worker.queues.": set(),
    "worker.sandbox.": set(),
}


@pytest.fixture
def answer_of(tmp_path):
    """Return a function that runs some pieces of a script in a new process, and returns their variable `answer`."""

    def run(*pieces):
        script = tmp_path / "script.py"
        script.write_text("\n".join(["import json, sys", *map(dedent, pieces), "print(json.dumps(answer))"]))
        environment = {**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, sys.path))}
        done = subprocess.run([sys.executable, script], capture_output=True, text=True, cwd=tmp_path, env=environment)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout.splitlines()[-1])

    return run


@pytest.mark.parametrize("pool", ["inline", pytest.param("dask", marks=pytest.mark.slow)])
def test_a_first_run_loads_under_600_modules_and_no_unused_feature(answer_of, pool):
    modules = answer_of(f"POOL = {pool!r}", FIRST_RUN)
    assert len(modules) < MAX_MODULES, "`python -X importtime` shows who imports what; see core/base/lazy_modules.py"
    for feature, entrance in ENTRANCES.items():
        assert {name.removeprefix(feature) for name in modules if name.startswith(feature)} <= entrance, feature


def test_a_reader_of_journals_finds_every_record_of_the_core(answer_of):
    unknown_tags = answer_of(
        """
        import importlib, pkgutil, hexdag_lab
        from hexdag_lab.core.base import codec
        from hexdag_lab.core.machine.evolve import evolve
        from hexdag_lab.core.machine.messages import Message

        try:
            codec.decode({"!": "NoSuchRecord"})
        except hexdag_lab.HexdagError:
            known_tags = set(codec._DECODERS)
        for module in pkgutil.walk_packages(hexdag_lab.core.__path__, "hexdag_lab.core."):
            importlib.import_module(module.name)
        answer = sorted(codec._DECODERS.keys() - known_tags)
        """,
    )
    assert unknown_tags == [], "add their modules to codec.FEATURE_RECORDS"


def test_the_first_record_of_a_feature_is_read_in_a_new_process(answer_of):
    script = """
        from hexdag_lab.core.base.codec import decode, encode

        answer = encode(decode({"!": "Dot", "v": [3, "ann"]}))
    """
    assert answer_of(script) == {"!": "Dot", "v": [3, "ann"]}


def test_a_new_process_attaches_to_a_queue_as_a_queue(answer_of):
    answer_of(
        """
        import hexdag_lab as hx

        @hx.node(each="tickets")
        def solve(ticket):
            return ticket + 1

        with hx.Lab(pool="inline") as lab:
            desk = lab.queue("desk", hx.Dag.of(solve))
            answer = desk.add({"T1": 1})
            desk.wait(120)
        """
    )
    script = """
        import hexdag_lab as hx

        with hx.Lab(pool="inline") as lab:
            desk = lab.attach("desk")
            answer = [type(desk).__name__, list(desk.cases)]
    """
    assert answer_of(script) == ["Queue", ["T1"]]


def test_a_users_import_gets_the_module_itself(answer_of):
    script = """
        from hexdag_lab.core.machine import queues
        from hexdag_lab.core.machine.queues import closing
        from hexdag_lab.lab import Study

        answer = [closing is sys.modules[closing.__name__], Study.__name__, hasattr(queues, "nothing")]
    """
    assert answer_of(script) == [True, "Study", False]


def test_a_package_lists_the_names_that_it_has_not_loaded_yet(answer_of):
    script = """
        from hexdag_lab import lab, worker

        answer = [name for package in (lab, worker) for name in package.__all__ if name not in dir(package)]
    """
    assert answer_of(script) == []


def test_a_placeholder_pickles_as_its_module_and_gives_way_to_it(answer_of):
    script = """
        import pickle
        from hexdag_lab.core.machine import decide

        name = "hexdag_lab.core.machine.queues.walkers"
        answer = [name in sys.modules, pickle.loads(pickle.dumps(decide.walkers)) is sys.modules[name]]
        decide.walkers.SETTING = 3
        answer += [decide.walkers is sys.modules[name], sys.modules[name].SETTING]
    """
    assert answer_of(script) == [False, True, True, 3]


def test_a_process_that_forks_can_load_all_features_ahead(answer_of):
    script = """
        import hexdag_lab.worker
        from hexdag_lab.core.base.lazy_modules import load_pending

        answer = ["hexdag_lab.worker.maps.attempt" in sys.modules]
        load_pending()
        answer.append("hexdag_lab.worker.maps.attempt" in sys.modules)
    """
    assert answer_of(script) == [False, True]
