"""Stores name our classes and functions by their module, in pickles and in digests. Both outlast a move."""

import ast
import json
import pickle
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.codec import encode
from hexdag_lab.core.base.stored_names import STORED_NAMES, name_in_digests
from hexdag_lab.core.dag.code.identity.function_code import code_of
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.pickling.pickler import loads
from hexdag_lab.pickling.stored_pickles import load_stored
from hexdag_lab.scores import score as scores
from hexdag_lab.serialization.changed_classes import describe_lost_class
from hexdag_lab.support.judge_registry import has_judge

#: Each is from the release 0.11, or from the one that added the name. If one changes, users pay for results again.
DIGESTS = json.loads(Path(__file__).with_name("public_digests.json").read_text("utf-8"))
#: These read only bytes that the same release has written, or look up none of our names.
OTHER_UNPICKLERS = {
    "core/base/persistent/packed.py": "a part of a snapshot",
    "judge/plain_files/running/confinement/child.py": "messages between processes",
    "pickling/pickler.py": "`_DataUnpickler`, which refuses our classes",
    "pickling/stored_pickles.py": "the reader of stores itself",
    "runtime/journal/event_pages.py": "a temporary file",
    "runtime/journal/snapshots.py": "snapshots, which another release does not use",
    "runtime/pools/local/preload.py": "a temporary file",
    "serialization/columns.py": "a column of texts or dates",
    "worker/dask/board.py": "a temporary file",
    "worker/dask/direct_line.py": "messages between processes",
    "worker/dask/tasks.py": "messages between processes",
    "worker/databases/query_line.py": "rows from the process that has the engine, never from a sandbox",
    "worker/files/audit_hook.py": "placeholders for all classes",
    "worker/sandbox/child.py": "messages between processes",
    "worker/surroundings/process.py": "a temporary file",
}
PICKLE_MODULES = {"pickle", "_pickle", "cloudpickle"}
PICKLE_READERS = {"load", "loads", "Unpickler"}


def node_using(public):
    def node():
        return public

    return node


@pytest.mark.parametrize("name", sorted({*DIGESTS, *hx.__all__}))
def test_a_node_that_uses_a_public_name_keeps_its_digest(name):
    if name not in hx.__all__ and not has_judge():
        pytest.skip("it belongs to the judge")
    digest = code_of(node_using(getattr(hx, name))).digest.hex()
    assert digest == DIGESTS.get(name), "add a new name to public_digests.json, and a moved module to STORED_NAMES"


def address(model):
    return model.url


def test_a_node_with_an_endpoint_as_its_parameter_keeps_its_digest_and_runs():
    endpoint = hx.Endpoint("tern", url="http://127.0.0.1:1/v1")
    spec = hx.NodeSpec("address", address, params={"model": endpoint}, version="1")
    assert spec.digest.hex() == "dab7906f2e385a2078ab83b30018896cb04f153dc864e9c071849cc1d568fd96"  # that of 0.11
    with hx.Lab(pool="inline", store="memory://") as lab:
        assert lab.start(hx.Dag.of(spec)).wait(30)["address"] == endpoint.url


@pytest.mark.parametrize(
    ("present", "first"),
    [
        ("core.studies.terms", "core.votes.study"),
        ("judge.plain_files.running.replay.program", "plain_files.replaying.program"),
        ("scores.score", "worker.score"),
        ("support.step_handles", "model_calls.tickets"),
        ("core.machine.events", "core.machine.events"),  # others were merged into it
        ("core.dag.dag", "core.dag.dag"),
    ],
)
def test_digests_have_the_first_name_of_a_module_however_often_it_has_moved(present, first):
    assert name_in_digests(f"hexdag_lab.{present}") == f"hexdag_lab.{first}"


def test_every_row_leads_to_something_that_exists():
    for present in set(STORED_NAMES.values()):
        module, _, member = present.partition(":")
        if module.startswith("judge") and not has_judge():
            continue
        assert find_spec(f"hexdag_lab.{module}"), present
        assert not member or hasattr(import_module(f"hexdag_lab.{module}"), member), present


def global_pickle(module, name):
    return f"c{module}\n{name}\n.".encode()


@pytest.mark.parametrize("read", [load_stored, loads])
@pytest.mark.parametrize("module", ["worker.score", "worker.scores.score", "scores.score"])
def test_a_pickle_gives_the_present_class_under_each_name_of_its_module(read, module):
    assert read(global_pickle(f"hexdag_lab.{module}", "Score")) is hx.Score


def test_a_pickle_gives_a_renamed_class_and_its_methods():
    from hexdag_lab.runtime.leader.leader_lease import LeaderLease

    assert load_stored(global_pickle("hexdag_lab.runtime.leader.health", "Lead")) is LeaderLease
    protocol_4 = pickle.PROTO + b"\x04"  # earlier protocols have no dotted names
    method = global_pickle("hexdag_lab.runtime.leader.leader_lease", "Lead.__init__")
    assert load_stored(protocol_4 + method) is LeaderLease.__init__


def test_a_pickled_module_is_found_after_a_move():
    assert load_stored(b"ccloudpickle.cloudpickle\nsubimport\n(Vhexdag_lab.worker.score\ntR.") is scores


def test_a_moved_class_is_not_reported_as_lost():
    assert describe_lost_class(global_pickle("hexdag_lab.worker.score", "Score")) == ""


def test_a_program_cannot_import_a_stored_name():
    assert find_spec("hexdag_lab.worker.score") is None


def unpickles_by_itself(node):
    match node:
        case ast.Attribute(value=ast.Name(id=module), attr=name):
            return module in PICKLE_MODULES and name in PICKLE_READERS
        case ast.ImportFrom(module=module, names=names):
            return module in PICKLE_MODULES and any(alias.name in PICKLE_READERS for alias in names)
    return False


def test_stored_bytes_are_unpickled_only_through_the_table():
    sources = {
        file.relative_to(root).as_posix(): file.read_text("utf-8")
        for root in hx.__path__
        for file in Path(root).rglob("*.py")
    }
    readers = {
        path
        for path, source in sources.items()
        if "pickle" in source and any(map(unpickles_by_itself, ast.walk(ast.parse(source))))
    }
    assert readers == OTHER_UNPICKLERS.keys() & sources.keys(), "read stored bytes with `load_stored`"


def test_a_renamed_class_is_stored_under_its_released_tag():
    assert encode(ValueRef("json", 1, "ab"))["!"] == "Kept"
