"""An agent that has only tools is never told to call Python or to run a command."""

import ast
import asyncio
import re
from dataclasses import replace
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools import tools
from hexdag_lab.agents.assistants.tools.fixes import FIXES, why_of
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.base.codec import decode, encode
from tests.runtime.kit import until

PACKAGE = Path(hx.__file__).parent
NEEDS_PYTHON = re.compile(r"(?<![\w./])(run|lab|hx|study|Changeset)\.\w|\b(finished|running)=|\bhexdag-lab \w")
#: Code that no tool calls: folders, modules and functions.
ONLY_FOR_PEOPLE = (
    "core/dag/changeset.py::_target",
    "core/dag/followers.py",
    "core/dag/node.py::__getitem__",
    "core/dag/tasks.py::task",  # tools give it only the name of a member, and no options
    "core/machine/notes/checks.py::_unfit_old_note",  # only a person sends notes
    "core/runs/plan.py::why_no_note",
    "core/machine/proposals/call_ballots.py::why_not_editable",
    "core/machine/proposals/outcomes.py::judge",
    "core/machine/queues/graph_rules.py::find_source",
    "core/machine/trials/trials.py::_barred_without_proposal",
    "core/votes/agent.py::key_of",
    "core/evidence/proposed_parts.py::_find",
    "lab/agent_bench.py",
    "lab/answers.py::refusal_to_debug",
    "lab/answers.py::refuse_in_study",  # only `run.improve` calls it
    "lab/agents/invitation.py::_taken",
    "lab/agents/invitation.py::_token_file",
    "lab/connection/blob_place.py",
    "lab/connection/service.py",
    "lab/drafts/",
    "lab/dry_runs.py::check_same_kind",
    "lab/lab.py::__init__",
    "lab/lab.py::_state_of_queue",
    "lab/lab.py::delete",
    "lab/lab.py::lab_of",
    "lab/lab.py::notify",
    "lab/lab.py::start",
    "lab/notebook/",
    "lab/notes.py::wait_for_plan",
    "lab/pull/",
    "lab/queues/adding.py",
    "lab/queues/options.py::with_source",
    "lab/queues/rating.py",
    "lab/queues/rules.py::ship_rules",
    "lab/reviewers.py",
    "lab/run.py::improve",
    "lab/study/study.py::_proposal_with_parts",
    "lab/study/study.py::_started",
    "lab/study/study.py::table",
    "lab/study/wrong_rows.py::find_wrong_rows",  # tools catch its refusals, and pass on no fix
    "lab/admin/",
    "lab/imported_graphs.py",
    "lab/trial_plans.py",
    "runtime/follower.py::_drain",
    "runtime/journal/export_import.py",
    "runtime/journal/journal.py::drafts_of",
    "runtime/journal/journal.py::whole",
    "runtime/journal/run_list.py::check_not_being_deleted",
    "runtime/leader/commands.py::drained",
    "runtime/pools/",
    "runtime/process_ids.py",
    "runtime/publish/results_shown.py::changed_actions",
    "runtime/publish/run_view.py::_read_nothing",
    "runtime/publish/run_view.py::items_in",
    "runtime/publish/run_view.py::result",
    "runtime/publish/run_view.py::table",
    "runtime/stores/__init__.py",
)


def texts_in(node, scopes):
    """Yield the literal texts of an expression, with those of the variables that it names."""
    for part in ast.walk(node):
        if isinstance(part, ast.Constant) and isinstance(part.value, str):
            yield part.value
        elif isinstance(part, ast.Name):
            for value in values_of(part.id, scopes):
                yield from texts_in(value, ())


def values_of(name, statements):
    for statement in statements:
        if isinstance(statement, ast.Assign):
            target = statement.targets[0]
            if isinstance(target, ast.Tuple) and isinstance(statement.value, ast.Tuple):
                pairs = zip(target.elts, statement.value.elts, strict=False)
            else:
                pairs = [(target, statement.value)]
            yield from (value for target, value in pairs if ast.unparse(target) == name)


def arguments_of(call):
    """Return the arguments of a call by name, as far as a check or a refusal takes them by position."""
    positions = {"Check": ("rule", "ok", "message", "node", "fix"), "Refusal": ("node", "rule", "message", "fix")}
    names = positions.get(ast.unparse(call.func), range(len(call.args)))
    return dict(zip(names, call.args, strict=False)) | {keyword.arg: keyword.value for keyword in call.keywords}


def without_fix_for_tools(source):
    """Yield each function that raises or returns advice in Python, for which `FIXES` has no other."""
    module = ast.parse(source)
    for function in ast.walk(module):
        if not isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef):
            continue
        nodes = list(ast.walk(function))
        raised = [node.exc for node in nodes if isinstance(node, ast.Raise)]
        for call in (node for node in nodes if isinstance(node, ast.Call)):
            arguments = arguments_of(call)
            if "rule" not in arguments and call not in raised:
                continue
            if getattr(arguments.get("rule"), "value", None) in FIXES:
                arguments.pop("fix", None)
            texts = (text for value in arguments.values() for text in texts_in(value, [*nodes, *module.body]))
            if any(NEEDS_PYTHON.search(text) for text in texts):
                yield function.name


@pytest.mark.slow
def test_each_refusal_that_a_tool_can_meet_has_a_fix_for_tools():
    found = []
    for part in ("core", "runtime", "lab", "agents/assistants/tools"):
        for path in sorted((PACKAGE / part).rglob("*.py")):
            found += [f"{path.relative_to(PACKAGE)}::{name}" for name in without_fix_for_tools(path.read_text())]
    lacking = [place for place in found if not place.startswith(ONLY_FOR_PEOPLE)]
    assert lacking == [], "keep the advice in fix=, and add its rule to FIXES"


@pytest.mark.parametrize(
    ("body", "is_found"),
    [
        ("raise Refused('no', rule='new', fix='call run.retry()')", True),
        ("fix = 'see lab.runs()'; return Check('new', False, 'no', '', fix)", True),
        ("raise Refused('no; see lab.runs()', rule='unknown-run')", True),
        ("raise SchemaError('no; run hexdag-lab doctor')", True),
        ("raise Refused('no', rule='unknown-run', fix='see lab.runs()')", False),
        ("raise Refused('no', rule='new', fix='choose another name')", False),
    ],
)
def test_a_new_refusal_without_one_is_found(body, is_found):
    assert any(without_fix_for_tools(f"def refuse(): {body}")) == is_found


def test_the_fixes_for_tools_name_only_tools():
    for rule, fix in FIXES.items():
        assert not NEEDS_PYTHON.search(fix), rule
        assert set(re.findall(r"`(\w+)`", fix)) <= tools.TOOLS.keys(), rule


@hx.node
def load():
    return 1


@hx.node(cost=1)
def fit(load, depth: int = 1):
    return depth


@pytest.fixture
def lab_agents():
    return [hx.Agent("scout", role="executor")]


def call(lab, tool, **arguments):
    return asyncio.run(tools.call(Toolbox(lab, "scout"), tool, arguments)).data


def test_the_advice_on_a_stage_of_a_queue_works_with_tools(lab, tmp_path):
    @hx.node(each="files")
    def read(file):
        return Path(file).read_text()

    lab.add_agent(hx.Agent("chief", role="orchestrator"))
    desk = lab.queue("desk", hx.Dag.of(read))
    desk.add({"F1": str(tmp_path / "late")})
    until(lambda: desk.cases["F1"].state == "failed")
    assert FIXES["queue"] in str(call(lab, "rerun", node="read", reason="again"))
    assert "F1" in str(call(lab, "node", node="read"))
    (tmp_path / "late").write_text("here")
    assert Toolbox(lab, "chief").retry("the file is there")["accepted"]
    assert desk.wait(30)["read"] == {"F1": "here"}


def test_a_failed_check_has_one_fix_for_python_and_one_for_tools(lab):
    run = lab.start(hx.Dag.of(load, fit))
    run.wait(30)
    proposal = run.propose(hx.Changeset.on(run.dag).remove_node("fit"))
    assert 'finished="keep"' in proposal.why
    for tool in ("proposal", "outcome"):
        assert FIXES["finished"] in str(call(lab, tool, proposal=proposal.id))
    (problem,) = call(lab, "vote", proposal=proposal.id, choice="approve", reason="", seen="")["problems"]
    assert not NEEDS_PYTHON.search(problem)


def test_a_check_that_fails_after_the_vote_is_recorded_and_an_old_journal_needs_none(lab):
    run = lab.start(hx.Dag.of(load), budget=hx.Budget(cost=1), policy=hx.OwnerDecides())
    run.wait(30)
    changes = [hx.Changeset.on(run.dag).add_node(fit.as_node(name).after("load")) for name in ("one", "two")]
    first, second = (run.propose(change, by="scout") for change in changes)
    for proposal in (first, second):
        proposal.vote("dana", "approve")
    rejected = second.run_state.proposals[second.id]
    assert (rejected.broken.rule, "run.raise_budget" in rejected.why) == ("budget", True)
    assert decode(encode(rejected.broken)) == rejected.broken
    assert call(lab, "proposal", proposal=second.id)["why"].endswith(FIXES["budget"])
    assert not NEEDS_PYTHON.search(why_of(replace(rejected, broken=None)))


def test_a_node_that_waits_for_a_refused_budget_sends_the_agent_to_the_owner(lab):
    run = lab.start(hx.Dag.of(load, fit, fit.as_node("deep", depth=9).after("fit", "load")), budget=hx.Budget(cost=1))
    request = until(lab.inbox)[0]
    request.vote("dana", "reject")
    assert "run.raise_budget" in run.why("deep")
    assert call(lab, "why", node="deep")["why"].endswith(FIXES["budget-refused"])


def test_a_nodes_own_error_is_quoted_as_it_is(lab):
    def parse():
        raise ValueError("no header; see lab.csv")

    run = lab.start(hx.Dag.of(hx.NodeSpec("parse", parse)))
    until(lambda: run.nodes["parse"].state == "FAILED")
    assert call(lab, "why", node="parse")["why"] == run.why("parse")
