"""The tables of rights in docs/security.md have every action, and each role can do exactly what they say."""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.cli.main import parser
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.replica.replica import Replica
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from hexdag_lab.views.session import user_session
from hexdag_lab.views.session.user_session import Identity, UserSession
from hexdag_lab.views.session.workbench import PAGES
from tests.agents.llm.computing.assuming import assume
from tests.cli.conftest import Shell
from tests.runtime.kit import until
from tests.views.screens import Screen

SURFACES = ("page", "MCP", "command")  #: the columns of the names; those of a page that begin with "/" are HTTP's
WITHOUT_A_ROLE = ["work as a study's agent", "withdraw your proposal", "operate the lab"]
ROLES = ("orchestrator", "executor", "observer")
#: name -> the column of the table, and whether it is a person
CALLERS = {f"{role}-{kind}": (role, kind == "person") for role in ROLES for kind in ("person", "agent")}
CALLERS["stranger"] = ("others", True)
ACTED = (
    ev.ProposalMade,
    ev.BallotCast,
    ev.VotersAskedAgain,
    ev.TrialStarted,
    ev.CaseTestStarted,
    ev.TurnBegan,
    ev.ProposalJudged,
    ev.QuestionAnswered,
    ev.RunPaused,
    ev.RunResumed,
    ev.RunClosed,
    ev.ResultsPruned,
    ev.CasesAdded,
    ev.CaseRetried,
    ev.CaseEnded,
    ev.CaseRated,
)
SUCCESSES = ("", "inline has stopped.", "It is proposed as r/p2.", "It is proposed as r/p5.")
NO_RIGHT = re.compile(r"may not|may no longer|is not one of this study's|only a person|not signed in|token is missing")


def table(head: str) -> dict[str, list[str]]:
    """The cells of each action, in the table that begins with `head`."""
    page = (Path(__file__).parents[1] / "docs" / "security.md").read_text("utf-8")
    lines = page[page.index(head) :].partition("\n\n")[0].splitlines()[2:]
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines]
    by_action = {action: cells for action, *cells in rows}
    assert len(by_action) == len(rows)
    return by_action


RIGHTS = table("| action | orchestrator | executor | observer | others |")
NAMES = table("| action | dashboard and [HTTP](http.md) | [MCP](mcp.md) | [command](cli.md) |")


def listed() -> Iterator[tuple[str, str, dict[str, str]]]:
    """Each name with its surface, its action and the right of each role."""
    for action, cells in NAMES.items():
        rights = ["–"] * 4 if action in WITHOUT_A_ROLE else RIGHTS[action]
        row = dict(zip(("action", *ROLES, "others"), (action, *rights), strict=True))
        for surface, cell in zip(SURFACES, cells, strict=True):
            for name in re.findall("`(.+?)`", cell):
                yield "HTTP" if surface == "page" and name.startswith("/") else surface, name, row


LISTED = list(listed())


def commands() -> dict[str, Any]:
    return next(action.choices for action in parser()._actions if isinstance(action.choices, dict))


def offered() -> dict[str, list[str]]:
    """The actions that the product has."""
    from hexdag_lab import mcp
    from hexdag_lab.views.web import api

    server = mcp.server_of(Toolbox(None, "scout"))
    tools = [tool.name for tool in asyncio.run(server.list_tools())]
    resources = [str(resource.uri) for resource in asyncio.run(server.list_resources())]
    assert asyncio.run(server.list_resource_templates()) == asyncio.run(server.list_prompts()) == []
    return {
        "page": [*PAGES, *user_session.ACTIONS],
        "HTTP": [path for path, *_ in api.routes(None, {})],
        "MCP": [*tools, *resources],
        "command": list(commands()),
    }


def test_every_action_stands_in_the_table_once() -> None:
    for surface, names in offered().items():
        assert sorted(name for where, name, _ in LISTED if where == surface) == sorted(names), surface
    assert [arguments["verb"] for arguments in ON_A_PAGE["steer"]] == list(user_session.VERBS)


def test_both_tables_have_the_same_actions() -> None:
    assert list(NAMES) == [*RIGHTS, *WITHOUT_A_ROLE]


def test_the_commands_without_a_role_act_for_no_agent() -> None:
    acting = {name for name, command in commands().items() if "--by" in command._option_string_actions}
    assert acting == {name for where, name, row in LISTED if where == "command" and row["others"] == "no"}


# -- a lab in which everything can be done


@hx.node
def load() -> int:
    return 1


@hx.node
def fit(load: int, depth: int = 1) -> int:
    return load * depth


@hx.node
def broken() -> None:
    raise ValueError("no luck")


@hx.node
def extra(load: int, depth: int = 1) -> int:
    return depth


@hx.node
def score(fit: int) -> int:
    return fit


ON_A_QUEUE = ("add", "case", "cases", "test", "rate", "retry_listening", "propose_revert")
ON_A_QUEUE += ("/api/test", "/api/rate", "/api/cases", "/api/add", "/api/retry", "health", "/api/health", "/metrics")
IN_A_STUDY = ("experiments", "submit", "stop-study", "finish-study", "stop_study", "propose_experiment")
IN_A_STUDY += ("extend-study", "extend_study", "stop-experiment", "stop_experiment", "discard", "discard_experiment")
IN_A_STUDY += ("note", "write_note", "flag", "flag_experiment", "invite", "invite_agent")
IN_A_STUDY += ("unflag", "unflag_experiment", "leave-study")


def progress_of_studies(run: hx.Run) -> list[tuple[object, ...]]:
    states = [study.state for study in run.studies if study.state]
    return [
        (state.ended, state.excluded, state.queue, state.notes, state.left, [e.flags for e in state.in_order()])
        for state in states
    ]


@contextmanager
def busy_lab(store: str, verb: str) -> Iterator[tuple[hx.Lab, hx.Run]]:
    """The run "r" has a failed node, a question, the rejected proposal r/p3 and the open one r/p4. It
    rests if `verb` is "finish", and is paused for "resume". Any person's vote decides."""
    with hx.Lab(pool="inline", store=store, owner="dana", policy="pair", catalog=hx.Catalog(extra)) as lab:
        lab.add_agent(hx.Agent("bot", role="executor"))
        if verb == "tell":
            lab.add_agent(hx.Agent("planner", role="executor", reply=lambda turn, context: "hello"))
        for name, (role, person) in CALLERS.items():
            if role in ROLES:
                lab.add_agent((hx.HumanAgent if person else hx.Agent)(name, role=role))
        if verb in ("improve", *IN_A_STUDY):
            run = lab.start(hx.Dag.of(load, fit, score), run_id="r", policy="solo")
            run.wait(30)
            if verb in IN_A_STUDY:
                study = run.improve("score", may_change="fit", agents=list(CALLERS)[:-1], sandbox=False)
                study.opening.wait(30)
                if verb in (
                    "finish-study",
                    "propose_experiment",
                    "discard",
                    "discard_experiment",
                    "flag",
                    "flag_experiment",
                ):
                    study.submit(params={"fit": {"depth": 2}}).wait(30)
                elif verb in ("unflag", "unflag_experiment"):
                    flag_by_all(study.submit(params={"fit": {"depth": 2}}).wait(30))
                elif verb in ("stop-experiment", "stop_experiment"):
                    study.submit(code={"fit": "def fit(load):\n    import time\n    time.sleep(600)\n"})
        elif verb in ("ask_again", "ask-again", "decide"):
            run = assuming_run(lab) if verb == "decide" else unreviewed_run(lab)
        elif verb == "items":
            double = hx.NodeSpec("double", lambda number: 2 * number, each="numbers")
            run = lab.start(hx.Dag.of(double), {"numbers": [1]}, run_id="r")
            run.wait(30)
        elif verb in ON_A_QUEUE:
            run = busy_queue(lab, verb)
        elif verb == "prune":
            text = hx.NodeSpec("text", lambda k=1: str(k) * 70_000, durable=True)
            run = lab.start(hx.Dag.of(text), run_id="r", policy="solo")
            run.wait(30)
            run.set_params("text", {"k": 2}).wait(30)
            run.wait(30)
        elif verb in ("finish", "delete"):
            run = lab.start(hx.Dag.of(load), run_id="r")
            run.wait(30)
        else:
            run = lab.start(hx.Dag.of(load, fit, broken, hx.question("ok", "Go on?", ["yes"])), run_id="r")
            for change in (lambda: run.set_params("fit", {"depth": 2}, by="bot"), lambda: run.rerun("load", by="bot")):
                until(lambda: is_quiet(run))
                change().vote("dana", "approve")
            until(lambda: is_quiet(run))
            run.propose(run.dag.add_node(extra.as_node("refused")), by="bot").vote("dana", "reject")
            run.propose(run.dag.add_node(extra.as_node("more", depth=2)), by="bot")
        prepare(run, verb)
        yield lab, run


def prepare(run: hx.Run, verb: str) -> None:
    """Give an action something to take back."""
    if verb in ("stale", "run-stale"):
        run.reload(hx.NodeSpec("load", lambda: 2), by="orchestrator-person").vote("dana", "approve")
    if verb == "resume":
        run.pause()
    if verb in ("remove_note", "remove-notes"):
        run.steer("broken", "try harder", by="orchestrator-person").vote("dana", "approve")
        until(lambda: run.state.nodes["broken"].notes.given and is_quiet(run))


def unreviewed_run(lab: hx.Lab) -> hx.Run:
    """Its answer waits in the inbox, and its reviewer fails only the first time."""
    ballots = ["nonsense", "approve"]
    lab.add_agent(hx.Agent("reviewer", vote=lambda context: ballots.pop(0)))
    with ScriptedEndpoint("Few.") as endpoint:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=endpoint.url, python=True, sandbox=False))
        run = lab.start(hx.Dag.of(hx.task("analyst", "How many?")), run_id="r")
        until(lambda: any(proposal.ballots for proposal in run.state.open_answers()), "the failed review", 120)
    return run


def assuming_run(lab: hx.Lab) -> hx.Run:
    """Its answer has an assumption about refunds."""
    with ScriptedEndpoint(assume) as endpoint:
        lab.add_agent(hx.LLMAgent("analyst", model="scripted", url=endpoint.url, python=True))
        task = hx.task("analyst", "Take <10>", name="revenue")
        run = lab.start(hx.Dag.of(task), inputs={"sales": 0}, run_id="r", policy="solo")
        run.wait(120)
    return run


def busy_queue(lab: hx.Lab, verb: str) -> hx.Queue:
    if verb in ("retry_listening", "/api/retry"):
        return listening_queue(lab)
    if verb == "propose_revert":
        return worse_queue(lab)
    run = lab.queue("r", hx.Dag.of(hx.NodeSpec("copy", lambda ticket, times=1: ticket * times, each="tickets")))
    if verb in ("test", "/api/test"):
        run.add({"T1": "done"})
        run.wait(30)
        run.set_params("copy", {"times": 2}, by="bot")
        return run
    run.add({"T0": "done"})
    run.wait(30)
    run.pause()
    run.add({"T1": "waits"})
    return run


def worse_queue(lab: hx.Lab) -> hx.Queue:
    """All cases have failed since r/p1."""
    run = lab.queue("r", hx.Dag.of(hx.NodeSpec("share", lambda ticket, parts=1: ticket / parts, each="tickets")))
    run.add({f"A{number}": 1 for number in range(5)})
    run.wait(30)
    change = run.set_params("share", {"parts": 0}, by="bot")
    change.vote("dana", "approve")
    change.wait(30)
    run.add({f"B{number}": 1 for number in range(5)})
    until(lambda: run.cases.counts.get("failed") == 5 and change.outcome.verdict == "worse")
    return run


def listening_queue(lab: hx.Lab) -> hx.Queue:
    """The case T1 listens on the version before r/p1."""
    listen = hx.NodeSpec("listen", lambda ticket, seconds=600: hx.context().receive(seconds), each="tickets")
    run = lab.queue("r", hx.Dag.of(listen), group="ticket")
    run.add({"T1": {"ticket": "A"}})
    run.wait(30)
    run.set_params("listen", {"seconds": 900}, by="bot").vote("dana", "approve")
    until(lambda: run.state.version == 2)
    return run


def flag_by_all(experiment: hx.Experiment) -> None:
    for name, (role, _) in CALLERS.items():
        if role in ("orchestrator", "executor"):
            experiment.flag("a leak", by=name)


def is_quiet(run: hx.Run) -> bool:
    return all(node.state in ("SUCCEEDED", "FAILED", "SUSPENDED") for node in run.nodes.values())


def conflict_in(lab: hx.Lab) -> Any:
    draft = lab.draft("next", of=hx.Dag.of(load, fit))
    before = Replica("lea-1").merge(draft._replica)
    draft.replace_node("fit", fit.as_node("fit", depth=3))
    hers = before.write({"fit": draft.dag.nodes["fit"].but(params={"depth": 5})}, "lea", 1_700_000_000_000)
    draft._wrote(draft._replica.merge(hers))
    return draft


# -- each surface tries an action as somebody, and returns what it is told

VOTE = {"proposal": "r/p4", "choice": "approve", "reason": "fine", "seen": ""}
ANSWER = {"question": "r/ok.1", "value": "yes", "seen": 0}
ON_A_PAGE: dict[str, list[dict[str, Any]]] = {
    "change": [{"node": "fit", "params": {"depth": "7"}}],
    "edit": [{"proposal": "r/p4", "kept": ["more"], "values": [["more", "depth", "7"]]}],
    "add_step": [{"operation": "extra", "params": {"depth": "7"}}],
    "remove": [{"node": "broken"}],
    "again": [{"proposal": "r/p3"}],
    "rerun": [{"node": "fit"}],
    "revert": [{"to": 1}],
    "set": [{"node": "fit", "value": "7"}],
    "vote": [VOTE],
    "vote_all": [{"proposals": [["r/p4", ""]]}],
    "try": [{"proposal": "r/p4"}],
    "rewind": [{"run": "r", "node": "fit", "item": None, "step": ""}],
    "tell": [{"agent": "planner", "text": "hello"}],
    "send_note": [{"node": "broken", "text": "try harder"}],
    "remove_note": [{"node": "broken", "text": "try harder"}],
    "decide": [{"name": "refunds", "option": "subtracted"}],
    "answer": [ANSWER],
    "rate": [{"key": "T0", "value": "good"}],
    "case": [{"verb": "cancel", "key": "T1"}],
    "propose_revert": [{"proposal": "r/p1"}],
    "retry_listening": [{"proposal": "r/p1"}],
    "steer": [{"verb": verb} for verb in ("pause", "resume", "cancel", "finish")],
    "stop_study": [{"study": "r~s1"}],
    "extend_study": [{"study": "r~s1", "experiments": 5, "seconds": 0}],
    "stop_experiment": [{"study": "r~s1", "experiment": "e1"}],
    "discard_experiment": [{"study": "r~s1", "experiment": "e1"}],
    "propose_experiment": [{"study": "r~s1", "experiment": "e1"}],
    "write_note": [{"study": "r~s1", "text": "hello"}],
    "flag_experiment": [{"study": "r~s1", "experiment": "e1", "reason": "leak"}],
    "unflag_experiment": [{"study": "r~s1", "experiment": "e1"}],
    "invite_agent": [{"study": "r~s1", "agent": "bot"}],
    "drain": [{"worker": "inline"}],
    "choose": [{"draft": "next", "choice": 0}],
}
OVER_HTTP = {"/api/vote": [VOTE], "/api/answer": [ANSWER], "/api/test": [{"proposal": "r/p1"}]}
OVER_HTTP["/api/act"] = [{"act": "vote", **VOTE}]
OVER_HTTP["/api/rate"] = [{"queue": "r", "key": "T0", "rating": "bad"}]
OVER_HTTP["/api/add"] = [{"queue": "r", "cases": {"T2": "hello"}}]
OVER_HTTP["/api/retry"] = [{"queue": "r", "items": ["T1"]}]
OVER_MCP: dict[str, list[Any]] = {
    "node": [("fit",)],
    "why": [("fit",)],
    "diff": [(1, 2)],
    "compare": [(1, 2)],
    "proposal": [("r/p4",)],
    "outcome": [("r/p3",)],
    "propose": [("why not", [{"do": "add extra", "name": "new1", "after": ["load"], "params": {"depth": 7}}])],
    "propose_code": [("mine", "def mine(load): return 7", "why not")],
    "edit": [("why not", None, {"fit": {"depth": 7}})],
    "set_params": [("fit", {"depth": 7}, "why not")],
    "ask": [("Why?", "why not")],
    "retry": [("why not",)],
    "rerun": [("fit", "why not")],
    "revert": [(1, "why not")],
    "vote": [tuple(VOTE.values())],
    "answer": [tuple(ANSWER.values())],
}
IN_A_TERMINAL = {
    "diff": ["r 1 2"],
    "code": ["r"],
    "pull": ["r pipeline.py"],
    "compare": ["r 1 2"],
    "items": ["r double"],
    "calls": ["r"],
    "steps": ["r fit"],
    "conversation": ["r fit"],
    "result": ["r fit"],
    "replay": ["r"],
    "story": ["r fit"],
    "trust": ["bot"],
    "audit": ["r"],
    "experiments": ["r"],
    "health": ["r"],
    "improve": ["r score --may-change fit --no-sandbox --no-wait --pool inline"],
    "submit": ["r --param fit.depth=3 --no-wait --pool inline"],
    "stop-study": ["r --pool inline"],
    "extend-study": ["r --experiments 5 --pool inline"],
    "stop-experiment": ["r e1 --pool inline"],
    "discard": ["r e1 --pool inline"],
    "note": ["r hello --pool inline"],
    "flag": ["r e1 --reason leak --pool inline"],
    "unflag": ["r e1 --pool inline"],
    "leave-study": ["r --pool inline"],
    "invite": ["r~s1 bot --pool inline"],
    "finish-study": ["r --pool inline"],
    "retry": ["r --pool inline"],
    "rerun": ["r fit --pool inline"],
    "run-stale": ["r --pool inline"],
    "revert": ["r 1 --pool inline"],
    "set-result": ["r fit 7 --pool inline"],
    "vote": ["r/p4 approve"],
    "try": ["r/p4"],
    "test": ["r/p1"],
    "tell": ["r planner hello --pool inline"],
    "steer": ["r broken harder --pool inline"],
    "remove-notes": ["r broken --pool inline"],
    "judge": ["r/p3 good"],
    "answer": ["r/ok.1 yes"],
    "add": ["r new.csv --key id"],
    "cases": ["r --cancel T1"],
    "rate": ["r T0 bad"],
    "pause": ["r"],
    "resume": ["r"],
    "finish": ["r"],
    "prune": ["r --keep 1"],
    "delete": ["r"],
}


def on_a_page(lab: hx.Lab, caller: str | None, name: str, arguments: Any) -> str:
    screen = Screen(lab, caller, run="r", page=name if name in PAGES else "Run")
    try:
        until(lambda: (name.lower() if name in PAGES else "run") in screen.parts)
        if name in PAGES:
            return str(screen.parts.get("notice", ""))
        if name == "ask_again":
            arguments = {"proposal": lab.inbox()[0].id}
        if name == "choose":
            arguments = {**arguments, "conflict": lab.drafts()[0].conflicts[0].digest.hex()}
        return screen.act(name, **(arguments or {}))
    finally:
        screen.bench.stop()


def over_http(lab: hx.Lab, caller: str | None, name: str, arguments: Any) -> str:
    from tornado.httpserver import HTTPServer
    from tornado.simple_httpclient import SimpleAsyncHTTPClient
    from tornado.testing import bind_unused_port
    from tornado.web import Application

    from hexdag_lab.views.web import api

    async def request() -> str:
        listening, port = bind_unused_port()
        server, client = (
            HTTPServer(Application(api.routes(lab, {f"of-{n}": n for n in CALLERS}))),
            SimpleAsyncHTTPClient(),
        )
        server.add_sockets([listening])
        post = {"method": "POST", "body": json.dumps(arguments)} if arguments else {}
        headers = {"Authorization": f"Bearer of-{caller}"} if caller else {}
        query = "?queue=r" if name == "/api/cases" else ""
        answer = await client.fetch(f"http://127.0.0.1:{port}{name}{query}", raise_error=False, headers=headers, **post)
        client.close()
        server.stop()
        await server.close_all_connections()
        return "" if answer.code == 200 else str(json.loads(answer.body)["error"])

    return asyncio.run(request())


def over_mcp(lab: hx.Lab, caller: str, name: str, arguments: Any) -> str:
    answer = getattr(Toolbox(lab, caller), name.removeprefix("hexdag://"))(*(arguments or ()))
    return " ".join(answer.get("problems", ()))


def in_a_terminal(lab: hx.Lab, caller: str, name: str, arguments: Any) -> str:
    """The command gets the lab that is open in this process, and must not close it."""
    by = ["--by", caller] if "--by" in commands()[name]._option_string_actions else []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(lab, "close", lambda: None)
        if name in ("add", "pull"):
            patch.chdir(Path(lab.address.removeprefix("sqlite:///")).parent)
        if name == "ask-again":
            arguments = f"{lab.inbox()[0].id} --pool inline"
        if name == "add":
            Path("new.csv").write_text("id,text\nT2,hello\n")
        if name == "pull":
            Path("pipeline.py").write_text(lab.open_run("r").code(1))
        done = Shell(Path.cwd()).run("--store", lab.address, name, *(arguments or "").split(), *by)
    return done.stdout + done.stderr if done.returncode else ""


TRIES: dict[str, tuple[Callable[..., str], Any]] = {
    "page": (on_a_page, ON_A_PAGE),
    "HTTP": (over_http, OVER_HTTP),
    "MCP": (over_mcp, OVER_MCP),
    "command": (in_a_terminal, IN_A_TERMINAL),
}


def cases() -> Iterator[Any]:
    for where, name, row in LISTED:
        if row["others"] != "–":
            for arguments in TRIES[where][1].get(name, [None]):
                verb = arguments["verb"] if (where, name) == ("page", "steer") else name
                marks = [pytest.mark.slow] if where == "command" or name in PAGES else []
                yield pytest.param(where, name, verb, arguments, row, id=f"{where}-{verb}", marks=marks)


@pytest.mark.slow
@pytest.mark.parametrize(("where", "name", "verb", "arguments", "row"), list(cases()))
def test_each_role_can_do_what_the_table_says_and_nothing_else(
    where: str, name: str, verb: str, arguments: Any, row: dict[str, str], tmp_path: Path
) -> None:
    looks = row["action"] == "look"
    allowed: dict[str | None, bool] = {
        caller: row[role] == "yes" or (row[role] == "people" and person) for caller, (role, person) in CALLERS.items()
    }
    if where in ("page", "HTTP"):  # a visitor who has not signed in
        allowed[None] = looks and where == "page"
    # Refusals and looks change nothing, so they share a lab.
    groups = [[caller for caller in allowed if looks or not allowed[caller]]]
    groups += [[caller] for caller in allowed if allowed[caller] and not looks]
    for number, callers in enumerate(groups):
        store = f"sqlite:///{tmp_path}/{number}/lab.db" if where == "command" else "memory://"
        with busy_lab(store, verb) as (lab, run), pytest.MonkeyPatch.context() as patch:
            drained: list[str] = []
            patch.setattr(lab, "drain", lambda worker, _, drained=drained: drained.append(worker))
            draft = conflict_in(lab) if name == "choose" else None
            for caller in callers:
                before, studies = run.seq, progress_of_studies(run)
                told = TRIES[where][0](lab, caller, name, arguments)
                acted = not lab.runs() or any(isinstance(event, ACTED) for event in run.events(before))
                acted = acted or progress_of_studies(run) != studies
                done = acted or bool(drained) or (draft is not None and not draft.conflicts)
                assert done == (allowed[caller] and not looks), f"{caller}: {told}"
                assert told in SUCCESSES if allowed[caller] else NO_RIGHT.search(told), (caller, told)


def test_the_newest_seat_counts_on_a_dashboard_that_knows_only_the_journal(tmp_path: Path) -> None:
    store = f"sqlite:///{tmp_path}/lab.db"
    for run_id, roles in (("old", ("orchestrator", "observer")), ("new", ("observer", "orchestrator"))):
        with hx.Lab(pool="inline", store=store, owner="dana") as lab:
            for name, role in zip(("otto", "marie"), roles, strict=True):
                lab.add_agent(hx.HumanAgent(name, role=role))
            lab.start(hx.Dag.of(load), run_id=run_id).wait(30)
    with hx.Lab(store=store, leader=False, owner="otto") as lab:
        roles = {name: UserSession(lab, Identity(name, "login")).role() for name in ("dana", "otto", "marie", "eve")}
    assert roles == {"dana": "orchestrator", "otto": "observer", "marie": "orchestrator", "eve": None}


@pytest.mark.parametrize(("caller", "buttons"), [("orchestrator-person", 1), ("observer-person", 0), (None, 0)])
def test_only_those_who_may_drain_see_the_button(caller: str | None, buttons: int) -> None:
    with busy_lab("memory://", "finish") as (lab, _):
        screen = Screen(lab, caller, page="Workers")
        assert len(until(lambda: screen.parts.get("workers"))["drain"]) == buttons
        screen.bench.stop()
