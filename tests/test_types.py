"""What a type checker, an editor and a notebook see of the interface."""

import graphlib
import inspect
import re
import subprocess
import sys
import typing
from pathlib import Path

import grimp
import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants import hosts
from hexdag_lab.core.dag.node import _OPTIONS, DEFAULTS
from hexdag_lab.core.votes.agent import Role, RoleName
from hexdag_lab.core.votes.policies.presets import PRESETS, Preset
from hexdag_lab.runtime.publish.run_view import RunView

ROOT = Path(__file__).parents[1]
PROGRAM = """
from typing import assert_type

import hexdag_lab as hx
from hexdag_lab.core.machine import decide, events, state

@hx.node(retries=3, timeout=10, requires={"gpu"}, cost=0.5, retry_on=OSError, best="min")
def a(size: int = 2) -> int:
    return size

lab = hx.Lab(pool="inline", controller="here", policy="pair")
run = lab.start(hx.Dag.of(a), schedule="waves", budget=10)
p = run.retry(a)
p.vote("dana", "approve", most_lost=3)
lab.vote("x", "dana", True, most_lost=3)
assert_type(a(3), int)
assert_type(run.status, hx.RunStatus)
assert_type(run.nodes["a"].state, hx.NodeState)
assert_type(run.fork(), hx.Run)
assert_type(p.changeset, hx.Changeset)
assert_type(lab.add_agent(hx.HumanAgent("marie", role="observer")), hx.HumanAgent)
for event in run.events():
    assert_type(event.node, str | None)
    assert_type(event.version, int | None)
    assert_type(event.kind, str)
    print(event.proposal)
    if isinstance(event, events.NodeSucceeded):
        assert_type(event.seconds, float)
assert_type(hx.Ballot("approve", "cheap").present, bool)
hx.HumanAgent("marie", otherwise="abstain")
hx.Supermajority(0.66, "cast", voters={"executor"}) & hx.Quorum(share=0.6) & hx.Deadline(60, "approve")
hx.Delegate(hx.LogOdds(prior=0.3, cap=3), {"marie": "li"}, most=0.5) | hx.HumanApproval(above=10)
lab.start(hx.Dag.of(a), budget=hx.Budget(cost=2.5))
hx.Operation(a, risk="high")

a("three")  # wrong
hx.node(retrys=3)  # wrong
hx.node(timeout="ten")  # wrong
hx.Lab(pool=42)  # wrong
hx.Lab(controller="their")  # wrong
hx.Lab(policy="pairs")  # wrong
lab.start(hx.Dag.of(a), schedule="redy")  # wrong
lab.start(hx.Dag.of(a), budget="lots")  # wrong
lab.live("x", imputs={})  # wrong
lab.invite("claude", "claude")  # wrong
run.stauts  # wrong
run.propsoe(1)  # wrong
hx.Labb()  # wrong
run.events()[0].nod  # wrong
decide.decide(state.RunState(), "pause")  # wrong
p.vote("dana", "aprove")  # wrong
p.talley  # wrong
lab.vote("x", "dana", "approve", most_lots=3)  # wrong
lab.question("x").txet  # wrong
hx.Agent("x", role="exectuor")  # wrong
hx.HumanAgent("marie", otherwise="approve")  # wrong
hx.Deadline(60, otherwise="aprove")  # wrong
hx.Ballot("aprove")  # wrong
hx.Majority(base="votes")  # wrong
hx.Supermajority(0.66, "votes")  # wrong
hx.Operation(a, risk="hihg")  # wrong
hx.LLMAgent("x", output="json")  # wrong
"""


@pytest.mark.slow
@pytest.mark.timeout(600)  # without a cache, mypy reads the whole package
def test_mypy_finds_each_mistake_in_a_program_and_nothing_else(tmp_path):
    (tmp_path / "program.py").write_text(PROGRAM)
    command = [sys.executable, "-m", "mypy", "--strict", "--no-error-summary", str(tmp_path / "program.py")]
    said = subprocess.run(command, cwd=ROOT, capture_output=True, text=True).stdout
    found = {int(line) for line in re.findall(r"program\.py:(\d+): error", said)}
    assert found == {number for number, line in enumerate(PROGRAM.split("\n"), 1) if line.endswith("# wrong")}, said


def test_help_shows_every_parameter_of_a_lab():
    shown = inspect.signature(hx.Lab).parameters
    assert list(shown) == list(inspect.signature(hx.Lab.__init__).parameters)[1:]
    assert len(shown) == 19
    assert all(f"\n    {name}: " in inspect.getdoc(hx.Lab) for name in shown)


def test_help_shows_every_option_of_a_node_with_its_default():
    shown = {name: p for name, p in inspect.signature(hx.node).parameters.items() if p.kind is p.KEYWORD_ONLY}
    assert shown.keys() == _OPTIONS
    assert all(f"\n    {name}: " in inspect.getdoc(hx.node) for name in shown)
    for name, parameter in shown.items():
        assert name == "name" or (parameter.default or None) == (DEFAULTS[name] or None), name


def test_a_node_keeps_the_signature_of_its_function():
    @hx.node(retries=2)
    def fit(load, depth: int = 4) -> float:
        """Fit it."""

    assert (str(inspect.signature(fit)), fit.__doc__) == ("(load, depth: int = 4) -> float", "Fit it.")


@pytest.mark.parametrize(("literal", "values"), [(RoleName, Role), (Preset, PRESETS), (hosts.HostName, hosts.HOSTS)])
def test_literals_name_all_choices(literal, values):
    assert set(typing.get_args(literal)) == set(values)


def test_a_run_declares_all_that_its_snapshot_has():
    assert {name for name in vars(RunView) if name[0] != "_"} - {"id"} <= vars(hx.Run).keys()
    assert (hx.Lab.__bases__, hx.Run.__bases__) == ((object,), (object,))
    assert not any(hasattr(kind, "__getattr__") for kind in (hx.Lab, hx.Run, hx.ProposalHandle))


def test_plumbing_is_not_offered():
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1)))
        assert all(hasattr(run, name) and name not in dir(run) for name in ("feed", "proposed"))
        assert {"start", "owner", "policy", "catalog"} <= set(dir(lab))
        assert {"id", "status", "wait"} <= set(dir(run))


@pytest.mark.slow
def test_no_module_imports_itself_by_way_of_others():
    graph = grimp.build_graph("hexdag_lab", cache_dir=None)
    imports = {name: graph.find_modules_directly_imported_by(name) for name in graph.modules}
    assert len(list(graphlib.TopologicalSorter(imports).static_order())) == len(imports)


def declared_as_any(*names):
    """The parameters, variables and attributes with one of these names whose type is `Any`, as "file: name"."""
    files = [*(ROOT / "hexdag_lab").rglob("*.py"), *(ROOT / "extensions/jupyterlab/hexdag_jupyterlab").glob("*.py")]
    files += (ROOT / "extensions/judge/src").rglob("*.py")
    for file in files:
        source = file.read_text(encoding="utf-8")
        for name in re.findall(rf"\b_?({'|'.join(names)}): \"?Any\b", source):
            yield f"{file.relative_to(ROOT).as_posix().rpartition('hexdag_lab/')[2]}: {name}"


def test_no_lab_run_or_part_of_them_has_lost_its_type():
    assert set(declared_as_any("lab", "run", "draft", "question", "proposal", "state")) == {
        "agents/agent.py: proposal",  # a handle, whose class stands above agents
        # a user's checkpoint, and the state of a pickle
        "worker/context.py: state",
        "worker/execute.py: state",
        "pickling/pickler.py: state",
        "worker/safepoint.py: state",
        "pickling/ship.py: state",
    }


def test_no_event_or_message_of_a_run_has_lost_its_type():
    found = {name for name in declared_as_any("event", "message") if name.startswith(("core/", "runtime/", "testing/"))}
    assert found == {
        "core/dag/formats/yaml_text.py: event",  # of the YAML parser
        "runtime/pools/regions/federation.py: message",  # whatever a pool sends is passed on
    }
