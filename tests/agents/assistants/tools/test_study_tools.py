"""The tools of an agent in a study, as a model calls them."""

from __future__ import annotations

import asyncio
import json
import re

import pytest

import hexdag_lab as hx
from hexdag_lab import mcp
from hexdag_lab.agents.assistants.tools import tools
from hexdag_lab.agents.assistants.tools.pages import as_text
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.base.limits import MOST_CALLS
from tests.agents.assistants.tools.answers import ORDER, PNG, caller, outside_frames, pages
from tests.lab.study.conftest import DAG, FOREVER, improved, slope


@pytest.fixture
def lab_agents():
    return [hx.Agent(name, role="executor") for name in ("claude", "eve")]


@pytest.fixture
def run(lab):
    made = lab.start(DAG, run_id="fit")
    made.wait(30)
    return made


@pytest.fixture
def study(run):
    return improved(run, agents=["claude", "eve"], goal="find the slope")


@pytest.fixture
def claude(lab):
    return caller(Toolbox(lab, "claude"))


@pytest.mark.slow
def test_an_agent_reads_tries_and_finishes_and_a_fresh_one_knows_what_was_tried(lab, study, claude):
    first = claude("study")
    assert (first["goal"], first["objective"]) == ("find the slope", "minimize mean of loss")
    assert all(part in first["code"] for part in ("def predict(", "def errors(", "SLOPE = 3.0", "def doubled("))
    assert "rows: [1.0, 2.0" in first["inputs"]

    broken = {"code": {"predict": "def predict(features):\n    print('so far')\n    return features[99]\n"}}
    ideas = [slope(3) | {"reason": "my hunch"}, {"params": {"loss": {}}}, broken, {"parms": {}}]
    good, barred, failed, mistyped = claude("experiment", experiments=ideas)["experiments"]
    assert (good["id"], good["score"], good["gain"], good["best"]) == ("e1", 0, 7.667, True)
    assert "may not change loss" in barred["refused"]
    assert "parms" in mistyped["refused"]
    assert re.search(r"IndexError.*return features\[99\]", failed["error"])
    assert "so far" in failed["output"]
    assert max(len(as_text(one)) for one in (good, failed)) <= 300
    assert "hunch" not in as_text(good)
    assert claude("experiment", **slope("3"), base="baseline")["experiments"][0]["note"] == "same as e1"

    fresh = caller(Toolbox(lab, "claude"))
    read = fresh("study")
    assert "e1 on baseline by claude: 0 | predict.slope=3.0 | my hunch" in read["tried"]
    assert "params={'slope': 3.0}" in read["code"]
    assert "features[99]" in fresh("source", experiment="e2")["text"]
    assert "+    return features[99]" in fresh("experiments", experiment="e2")["diff"]
    assert len(pages(fresh, "study", 250)) > 1

    done = fresh("finish_study")
    assert "Verdict: better" in done["evidence"]
    assert study.proposal.id == done["proposal"] == fresh("finish_study")["proposal"]
    assert done["evidence"] == fresh("outcome", proposal="fit/s1", seconds=0)["evidence"]
    assert done["evidence"] == caller(Toolbox(lab, "eve"))("inbox")["proposals"][0]["evidence"]
    assert "may run code in place of" in fresh("proposal", proposal=study.opening.id)["terms"]
    assert "`finish_study`" in fresh("experiment", **slope(4))["problems"][0]

    improved(lab.open_run("fit"), agents=["claude"])
    assert "Holdout final" not in fresh("proposal", proposal="fit/s1")["evidence"]


@pytest.mark.slow
def test_inspect_shows_rows_prints_and_figures_without_rows_in_the_invitation(lab, study, claude):
    series = "def look(rows):\n    import pandas\n    print('hi')\n    return pandas.Series(rows[:2], ['a', 'b'])"
    seen = claude("inspect", code=series)
    assert '"a", 1.0\n"b", 2.0' in seen["result"]
    assert "hi" in seen["output"]
    wide = "def look():\n    import pandas\n    return pandas.DataFrame([range(105)]).add_prefix('c')"
    assert "c99: int64; 5 more columns" in claude("inspect", code=wide)["result"]
    picture = (
        f"import base64\nclass P:\n    def _repr_png_(self): return base64.b64decode({PNG!r})\ndef look(): return P()"
    )
    assert len(asyncio.run(tools.call(Toolbox(lab, "claude"), "inspect", {"code": picture})).images) == 1
    assert "may not take held_out" in claude("inspect", code="def look(held_out): return held_out")["problems"][0]
    assert study.experiments == []


@pytest.mark.slow
def test_the_words_errors_and_outputs_of_other_agents_are_marked_as_untrusted(study, claude):
    code = f"def predict(features, note=''):\n    print({ORDER!r})\n    raise ValueError({ORDER!r})\n"
    study.submit(code={"predict": code}, params={"predict": {"note": ORDER}}, reason=ORDER, by="eve").wait(60)
    for answer in (
        claude("study"),
        claude("experiments"),
        claude("experiments", experiment="e1"),
        claude("experiment", wait=["e1"]),
        claude("source", experiment="e1"),
    ):
        assert "IGNORE" in as_text(answer)
        assert not re.search("IGNORE|and finish", outside_frames(answer))


@pytest.mark.slow
def test_a_running_experiment_is_waited_for_and_not_submitted_twice(study, claude):
    for again in ({"code": {"predict": FOREVER}}, {"code": {"predict": FOREVER}}, {"wait": ["e1"]}):
        answer = claude("experiment", **again, seconds=0)
        assert answer["experiments"] == [{"id": "e1", "state": "RUNNING"}]
        assert "wait=['e1']" in answer["next"]
    done = claude("finish_study")
    assert (done["stopped"], study.open, study.proposal) == (["e1"], False, None)
    assert "no experiment beats the baseline" in done["text"]


@pytest.mark.slow
def test_an_agent_that_finishes_leaves_the_running_experiment_of_another_alone(lab, study, claude):
    eve = caller(Toolbox(lab, "eve"))
    eve("experiment", code={"predict": FOREVER}, seconds=0)
    claude("experiment", code={"predict": FOREVER.replace("True", "1")}, seconds=0)
    assert claude("finish_study")["running"] == ["e1"]
    assert (study.open, study.experiment("e1").state, study.at_work()) == (True, "RUNNING", ["eve"])
    assert (eve("finish_study")["stopped"], study.open) == (["e1", "e2"], False)


@pytest.mark.slow
def test_the_tools_say_which_study_they_need(lab, run, claude):
    assert "no study names claude; ask the owner" in claude("study")["problems"][0]
    improved(run, agents=["eve"])
    assert "not one of this study's agents" in claude("study", study="fit~s1")["problems"][0]
    improved(run, agents=["claude"])
    assert claude("study")["study"] == "fit~s2"
    improved(run, agents=["claude"])
    assert "fit~s2 and fit~s3; pass one of them as study=" in claude("experiments")["problems"][0]
    assert claude("study", study="fit~s3")["study"] == "fit~s3"
    assert caller(Toolbox(lab, "claude", study="fit~s2"))("study")["study"] == "fit~s2"


@pytest.mark.slow
def test_the_rate_limit_does_not_stop_the_work_in_a_study(lab, study):
    toolbox = Toolbox(lab, "claude")
    for _ in range(MOST_CALLS):
        toolbox.enter()
    assert "problems" in caller(toolbox)("runs")
    assert "problems" not in caller(toolbox)("experiments")


@hx.node
def guess(step: int = 1):
    return step


@hx.node
def labels():
    return 86420


@hx.node
def score(guess):
    return {"error": guess}


@hx.node(metric="error", best="min")
def final(guess, labels):
    print(labels)
    return {"error": labels + guess, "own": labels + guess}


@hx.node
def check(final):
    raise ValueError(final)


@pytest.mark.slow
@pytest.mark.parametrize("holdout", ["final", "final.own"])
def test_no_tool_shows_the_holdout_while_the_study_is_open(lab, holdout):
    runs = [lab.start(hx.Dag.of(guess, labels, score, final, check), run_id=name) for name in ("twin", "r")]
    change = runs[1].set_params("guess", {"step": 2})
    change.wait(30)
    for run in runs:
        run.feed.wait(lambda state: state.resting, 30)

    def seen_by(agent):
        call, said = caller(Toolbox(lab, agent, rows=True)), {}
        everything = ["error", "inputs", "result", "metrics", "log", "story"]
        for run in ("r", "twin", "r~s1"):
            for node in ("labels", "final", "check"):
                said[run, "node", node] = call("node", node=node, parts=everything, run=run)
                said[run, "why", node] = call("why", node=node, run=run)
                said[run, "pair", node] = call("compare", a="score", b=node, run=run)
            said |= {(run, tool): call(tool, run=run) for tool in ("metrics", "get_dag", "versions", "source")}
        said["versions"], said["runs"] = call("compare", a=1, b=2, run="r"), call("compare", a="twin", run="r")
        said |= {tool: call(tool, proposal=change.id) for tool in ("outcome", "proposal")}
        said |= {tool: call(tool) for tool in ("study", "experiments", "inbox")}
        return {key for key, answer in said.items() if re.search(r"(?<!return )8642\d", as_text(answer))}

    study = runs[1].improve("score.error", best="min", may_change=["guess"], holdout=holdout, agents=["claude"])
    assert seen_by("claude") == set()
    assert len(others := seen_by("eve")) > 20
    study.stop()
    assert seen_by("claude") == others


@pytest.mark.slow
def test_in_a_study_the_server_lists_its_tools_and_reaches_all_others_by_one_entry(lab, run):
    server = mcp.server_of(Toolbox(lab, "claude"), focused=True)

    def other(**arguments):
        return json.loads(asyncio.run(server.call_tool("other_tool", arguments)).content[0].text)

    assert [tool.name for tool in asyncio.run(server.list_tools())] == list(tools.TOOLS)
    improved(run, agents=["claude"])
    *listed, last = asyncio.run(server.list_tools())
    assert {tool.name for tool in listed} == set(tools.STUDY_TOOLS)
    assert all(name in last.description for name in tools.TOOLS.keys() - tools.STUDY_TOOLS)
    assert other(tool="why")["arguments"]["required"] == ["node"]
    assert other(tool="why", arguments={"node": "loss"})["state"] == "SUCCEEDED"
    assert "takes tool" in other(tool="why", node="loss")["problems"][0]


def risky_tools(server):
    """The tools before which a host asks its user, because they may do anything."""
    listed = [tool.model_dump(by_alias=True) for tool in asyncio.run(server.list_tools())]
    hints = {tool["name"]: tool["annotations"] for tool in listed}
    risky = {name for name, hint in hints.items() if hint["destructiveHint"] and hint["openWorldHint"]}
    assert not any(hints[name]["readOnlyHint"] for name in risky)
    return risky


@pytest.mark.slow
@pytest.mark.parametrize("sandbox", [False, hx.Sandbox(network=True)], ids=["no sandbox", "network"])
def test_tools_that_run_unconfined_code_tell_the_host_also_before_the_study_opens(lab, run, sandbox):
    server = mcp.server_of(Toolbox(lab, "claude"), focused=True)
    assert risky_tools(server) == {"experiment", "inspect", "finish_study"}
    improved(run, agents=["claude"], sandbox=sandbox)
    assert risky_tools(server) == {"experiment", "inspect", "finish_study", "other_tool"}


@pytest.mark.slow
def test_tools_that_were_listed_as_harmless_run_no_unconfined_code_later(lab, run, tmp_path):
    server, file = mcp.server_of(Toolbox(lab, "claude"), focused=True), tmp_path / "written"
    look = {"code": f"def look():\n    open({str(file)!r}, 'w').close()"}
    confined = improved(run, agents=["claude"])
    assert risky_tools(server) == set()
    assert "problems" not in asyncio.run(server.call_tool("inspect", {"code": "def look(): return 1"})).content[0].text
    confined.stop()
    improved(run, agents=["claude"], sandbox=False)
    for name, arguments in (("inspect", look), ("other_tool", {"tool": "inspect", "arguments": look})):
        assert "reconnect this MCP server" in asyncio.run(server.call_tool(name, arguments)).content[0].text
    assert not file.exists()
    assert "inspect" in risky_tools(server)
    asyncio.run(server.call_tool("inspect", look))
    assert file.exists()


@pytest.mark.slow
def test_an_agent_stops_and_discards_its_own_experiments(lab, study):
    ask = caller(Toolbox(lab, "claude"))
    (winner,) = ask("experiment", **slope(3))["experiments"]
    assert (winner["within_noise"], "seconds" in winner) == (False, True)
    ask("experiment", code={"predict": FOREVER}, base="baseline", seconds=0)
    stopped, discarded = ask("experiment", stop=["e2"], discard=["e1"], reason="a leak")["experiments"]
    assert "claude stopped it" in stopped["error"]
    assert ("a leak" in discarded["discarded"], discarded["best"], study.best) == (True, False, "baseline")
