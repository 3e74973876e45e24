"""The tools as a model calls them: checked arguments, short answers in pages, and refusals that it can act on."""

from __future__ import annotations

import asyncio
import base64
import re

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools import tools
from hexdag_lab.agents.assistants.tools.pages import page_of
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.agents.prompts.context import framed, framed_lines
from hexdag_lab.lab.lab import connection_of
from tests.agents.assistants.tools.answers import PNG, caller, pages

FACTOR, UNUSED, API_KEY = 10.0, 7, "sk-0123456789abcdef0123456789"
TRIAL = "def trial(load):\n    return 1\n"


def scaled(value):
    return FACTOR * value


@hx.node
def load():
    return [1, 2, len(API_KEY)]


@hx.node(metric="error", best="min")
def fit(load, depth: int = 2):
    return {"error": scaled(depth)}


def look(load, depth: int = 1):
    """Look once more."""
    return scaled(depth)


class Picture:
    def _repr_png_(self):
        return base64.b64decode(PNG)


@pytest.fixture
def fitted_lab():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(hx.Agent("scout", role="executor"))
        lab.start(hx.Dag.of(load, fit), run_id="r").wait(30)
        yield lab


@pytest.fixture
def scout(fitted_lab):
    return caller(Toolbox(fitted_lab, "scout"))


def approved(lab, scout, made):
    assert made["accepted"], made
    lab.vote(made["proposal"], "dana", "approve", "go on")
    return scout("outcome", proposal=made["proposal"])


def unframed(text):
    assert text.count("<untrusted") == text.count("</untrusted>")
    return re.sub(r"</?untrusted[^>]*>", "", text)


def test_nothing_that_was_sent_comes_back_and_the_outcome_has_the_objective(fitted_lab, scout):
    made = scout("propose_code", node="fit", source="def fit(load):\n    return {'error': 1.5}\n", reason="my hunch")
    heard = [made, scout("inbox"), outcome := approved(fitted_lab, scout, made)]
    assert not re.search("hunch|def fit", str(heard))
    assert outcome["objective"] == {"metric": "error", "before": 20, "after": 1.5}
    assert 'dana said approve <untrusted from="dana">go on</untrusted>' in outcome["text"]


def test_a_long_request_for_changes_ends_the_wait_and_is_read_whole(fitted_lab, scout):
    fitted_lab.add_agent(hx.Agent("judge"))
    made, review = scout("propose_code", node="trial", source=TRIAL, reason="try"), "it leaks the target. " * 200 + "!"
    ballot = {"proposal": made["proposal"], "choice": "request_changes", "reason": review, "seen": made["seen"]}
    assert caller(Toolbox(fitted_lab, "judge"))("vote", **ballot)["accepted"]
    assert scout("runs", tokens=300)["news"] == ["r/p1 has news: call `outcome`"]
    read = pages(scout, "outcome", 500, proposal="r/p1")
    assert review in "".join(unframed(page["text"]) for page in read)
    again = scout("edit", code={"trial": TRIAL.replace("1", "2")}, reason="no leak", in_reply_to="r/p1")
    assert (again["state"], fitted_lab.proposal("r/p1").state) == ("OPEN", "SUPERSEDED")


def test_a_wait_ends_before_the_host_gives_up_and_says_how_to_go_on(scout, monkeypatch):
    monkeypatch.setattr(tools, "MOST_WAIT", 0.01)
    scout("rerun", node="fit", reason="again")
    assert "call `outcome` again" in scout("outcome", proposal="r/p1", seconds=3600)["next"]


@pytest.mark.slow
@pytest.mark.parametrize("tokens", [150, 400])
def test_pages_lose_nothing_and_close_their_frames(tokens):
    text = framed_lines("\n".join(f"line {n}: 数据 {'x' * n}" for n in range(150)), "log", 10**6)
    answer = {"run": "r", "few": [1], "rows": [{"id": n, "text": framed("word " * n, "eve")} for n in range(60)]}
    read = pages(lambda _, tokens, page=1: page_of(answer | {"text": text}, tokens, page), "", tokens)
    assert "".join(unframed(page["text"]) for page in read) == unframed(text)
    assert {row["id"] for page in read for row in page["rows"]} == set(range(60))
    assert [item for page in read for item in page["few"]] == [1]


@pytest.mark.slow
def test_every_reading_tool_keeps_to_its_tokens(fitted_lab, scout):
    run = fitted_lab.open_run("r")
    code = {f"extra_{n}": f"def extra_{n}(load):\n    return {{'score': {n}}}\n" for n in range(12)}
    run.edit(code=code).wait(30)
    run.wait(30)
    scout("edit", remove=list(code), reason="too many")
    given = {"node": "fit", "old": 1, "new": 2, "a": 1, "proposal": "r/p2"}
    for name, tool in tools.TOOLS.items():
        if tool.reads and tool.counted:  # the others need a study
            more = {"compare": {"b": 2}, "outcome": {"seconds": 0}}.get(name, {})
            read = pages(scout, name, 250, **{key: given[key] for key in tool.schema.get("required", ())}, **more)
            assert "problems" not in read[0]
    assert sorted(name for page in pages(scout, "diff", 200, old=1, new=2) for name in page["added"]) == sorted(code)


def test_source_has_helpers_and_constants_and_no_secret(fitted_lab, scout):
    text = scout("source", node="fit")["text"]
    assert all(part in text for part in ("FACTOR = 10.0", "def scaled(value):", "def fit(load", "UNUSED"))
    assert "UNUSED = ..." in scout("source", node="UNUSED")["text"]
    assert "UNUSED = 7" in (trusted := caller(Toolbox(fitted_lab, "scout", rows=True)))("source", node="UNUSED")["text"]
    assert "def load" in (whole := scout("source")["text"])
    assert API_KEY not in whole + str(trusted("source", node="API_KEY"))


@pytest.mark.slow
def test_one_proposal_changes_adds_and_removes_and_a_reverted_idea_can_come_again(fitted_lab, scout):
    approved(fitted_lab, scout, scout("propose_code", node="trial", source=TRIAL, reason="try"))
    idea = {
        "code": {"other": "def other(fit):\n    return 3\n"},
        "params": {"fit": {"depth": "1"}},
        "remove": ["trial"],
    }
    for _ in range(2):
        approved(fitted_lab, scout, scout("edit", reason="all at once", **idea))
        assert fitted_lab.open_run("r").wait(30).keys() == {"load", "fit", "other"}
        approved(fitted_lab, scout, scout("revert", to=2, reason="back"))
    approved(fitted_lab, scout, scout("propose", reason="it lost", steps=[{"do": "remove_node", "name": "trial"}]))
    assert "trial" not in fitted_lab.open_run("r").dag


def test_code_for_a_node_that_another_has_changed_since_it_was_read_is_a_conflict(fitted_lab, scout):
    mine = {"node": "fit", "source": "def fit(load, depth=2):\n    return {'error': 1}\n", "reason": "less"}
    scout("source", node="fit")
    fitted_lab.open_run("r").set_params("fit", {"depth": 3}).wait(30)
    assert "read the current code with `source`" in scout("propose_code", **mine)["problems"][0]
    scout("source")
    assert scout("propose_code", **mine)["accepted"]


def test_a_text_that_also_defines_a_node_which_has_changed_since_it_was_read_is_a_conflict(fitted_lab, scout):
    scout("source")
    fitted_lab.open_run("r").set_params("fit", {"depth": 3}).wait(30)
    both = f"{TRIAL}\ndef fit(load, depth=2):\n    return {{'error': 1}}\n"
    for made in (
        scout("propose_code", node="trial", source=both, reason="x"),
        scout("edit", remove=["fit"], reason="x"),
    ):
        assert fitted_lab.proposal(made["proposal"]).state == "CONFLICTED"


def test_a_reviewer_reads_the_thread_of_a_revision_and_the_author_hears_of_rivals(fitted_lab, scout):
    fitted_lab.add_agent(hx.Agent("judge"))
    scout("propose_code", node="trial", source=TRIAL, reason="try")
    fitted_lab.vote("r/p1", "judge", "request_changes", "return two")
    scout("edit", code={"trial": TRIAL.replace("1", "2")}, reason="two now", in_reply_to="r/p1")
    text = caller(Toolbox(fitted_lab, "judge"))("proposal", proposal="r/p2")["text"]
    assert 'judge requested changes to r/p1: <untrusted from="judge">\nreturn two\n</untrusted>' in text
    assert "-    return 1\n+    return 2" in text
    assert scout("propose_code", node="trial", source=TRIAL, reason="or one")["rivals"] == ["r/p2"]


def test_numbers_and_objects_that_are_sent_as_text_are_converted(fitted_lab, scout):
    made = scout("set_params", node="fit", params='{"depth": "5"}', reason="deeper", run=None)
    assert approved(fitted_lab, scout, made)["objective"]["after"] == 50
    assert "depth takes int" in scout("set_params", node="fit", params={"depth": "deep"}, reason="")["problems"][0]


def test_metrics_of_a_node_stand_in_a_whole_frame(scout):
    assert "error 20" in unframed(scout("node", node="fit", parts=["metrics"])["text"])


def test_only_its_own_proposals_are_withdrawn(fitted_lab, scout):
    fitted_lab.add_agent(hx.Agent("codex", role="executor"))
    scout("rerun", node="fit", reason="again")
    assert not caller(Toolbox(fitted_lab, "codex"))("withdraw", proposal="r/p1")["accepted"]
    assert scout("withdraw", proposal="r/p1")["state"] == fitted_lab.proposal("r/p1").state == "WITHDRAWN"


@pytest.mark.parametrize(
    ("tool", "arguments", "fix"),
    [
        ("retry", {"reason": ""}, "`rerun` with node="),
        ("retry", {"reason": "", "node": "fit"}, "`rerun`"),
        ("revert", {"reason": "", "to": 9}, "`versions`"),
        ("get_dag", {"run": "nope"}, "`runs`"),
        ("get_dag", {"nodes": "fit"}, "nodes: Extra inputs are not permitted; `get_dag` takes [run], [focus]"),
        ("outcome", {"proposal": "p1"}, "RUN/pN"),
        ("withdraw", {"proposal": "r/p9"}, "`inbox`"),
        ("source", {"node": "fat"}, "`get_dag`"),
        ("answer", {"question": "r/no.1", "value": "yes"}, "tell the person|`inbox`|orchestrator"),
        ("edit", {"reason": "", "remove": ["load"]}, "keep its upstream node"),
        ("propose", {"reason": "", "steps": [{"do": "remove_edge", "up": "load", "down": "fit"}]}, "`edit`"),
        ("propose_code", {"reason": "", "node": "fit", "source": "def fit(): ..."}, "`edit`"),
        ("runs", {"page": 2}, "page=1"),
        ("nothing", {}, "call one of runs"),
    ],
)
def test_a_refusal_names_a_fix_that_needs_only_tools(scout, tool, arguments, fix):
    text = " ".join(scout(tool, **arguments)["problems"])
    assert any(one in text for one in fix.split("|")), text
    assert not re.search(r"\b(run|lab|hx|Changeset)\.\w|finished=", text)


def test_a_stranger_is_sent_to_the_owner(fitted_lab):
    (problem,) = caller(Toolbox(fitted_lab, "eve"))("rerun", node="fit", reason="")["problems"]
    assert problem.endswith("tell the person you work for")


def test_a_tool_that_is_not_offered_cannot_be_called(fitted_lab):
    answer = asyncio.run(tools.call(Toolbox(fitted_lab, "scout"), "runs", {}, tools=tools.only(["source"])))
    assert (answer.failed, answer.data["problems"]) == (True, ["there is no tool 'runs'; call one of source"])


@pytest.mark.parametrize(("rows", "preview", "images"), [(True, None, 1), (False, None, 0), (True, False, 0)])
def test_figures_come_as_images_where_rows_are_allowed(fitted_lab, rows, preview, images):
    run = fitted_lab.start(hx.Dag.of(hx.NodeSpec("plot", lambda: {"loss": Picture()}, preview=preview)))
    run.wait(30)
    run.result_preview("plot")
    answer = asyncio.run(tools.call(Toolbox(fitted_lab, "scout", rows=rows), "node", {"node": "plot"}))
    assert (answer.images, PNG in answer.text) == ((PNG,) * images, False)


def test_a_process_without_the_catalog_builds_from_the_stored_one(tmp_path):
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", owner="dana", catalog=hx.Catalog(look)) as lab:
        lab.add_agent(hx.Agent("scout", role="executor", catalogued=True))
        run = lab.start(hx.Dag.of(load))
        run.wait(30)
        connection_of(lab).catalog, scout = hx.Catalog(), caller(Toolbox(lab, "scout"))
        (operation,) = scout("catalogue")["operations"]
        assert operation["params"]["properties"] == {"depth": {"default": 1, "type": "integer"}}
        step = {"do": operation["do"], "name": "new1", "after": ["load"], "params": {"depth": 3}}
        approved(lab, scout, scout("propose", reason="once more", steps=[step]))
        assert run.wait(30)["look_1"] == 30


def test_an_unknown_parameter_of_proposed_code_is_refused_with_only_its_own_parameters(fitted_lab, scout):
    approved(fitted_lab, scout, scout("propose_code", node="trial", source=TRIAL, reason="try"))
    (problem,) = scout("set_params", node="trial", params={"dept": 1}, reason="a slip")["problems"]
    assert problem.endswith("has no parameter 'dept'; it takes load")
