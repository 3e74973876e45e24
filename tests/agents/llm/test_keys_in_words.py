"""A key in a note, a task or a goal reaches the agent at work, and no other reader."""

import itertools
import json
from contextlib import suppress
from hashlib import sha256

import pytest
from rich.console import Console

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.agents.models.recordings import NotRecorded, Tape
from hexdag_lab.cli.main import main
from hexdag_lab.lab.notes import with_note
from hexdag_lab.testing.endpoint import ScriptedEndpoint
from hexdag_lab.views.render import terminal
from hexdag_lab.views.render.proposal import card_pictures
from hexdag_lab.views.web.api import state_of
from tests.tools.desk import ME, PATIENCE, until
from tests.views.screens import Screen

CORE = "up4455" * 4  #: what all these keys have, also if a text is cut
KEYS = {"of a variable": f"made{CORE}", "well known": f"sk-{CORE}abc", "named": f"password={CORE}x"}
YES = {"reason": "Fine.", "decision": "approve"}


@pytest.fixture(autouse=True)
def variable(monkeypatch):
    monkeypatch.setenv("SHOP_API_KEY", KEYS["of a variable"])


@pytest.fixture
def lab_options(tmp_path):
    return {"owner": ME, "policy": hx.Unanimous(), "store": f"sqlite:///{tmp_path}/lab.db"}


def screens_of(lab, run, node, proposals):
    places = [{"page": page} for page in ("Decide", "Runs", "Agents")]
    places += [{"page": "Run", "run": run.id, "node": node}]
    places += [{"page": "Review", "run": run.id, "proposal": proposal.id} for proposal in proposals]
    for place in places:
        screen = Screen(lab, ME, **place)
        try:
            until(lambda: len(screen.parts) > 2)  # noqa: B023
            conversation = screen.conversation(run=run.id, node=node).messages if "node" in place else ()
            for name, part in {**screen.parts, "graph": screen.graph, "conversation": conversation}.items():
                yield f"{name} on {place['page']}", str(part)
        finally:
            screen.bench.stop()


def texts_for_people(lab, run, node, proposals, folder):
    yield from screens_of(lab, run, node, proposals)
    yield "report", run.report(folder / "report.html").read_text()
    yield "story", str(run.story(node))
    yield "why", str(run.why(node))
    yield "conversation", run.conversation(node).to_text(full=True)
    yield "source", run.source(node)
    yield "code", str(run.code())
    yield "diff", str(run.diff(1, run.state.version))
    yield "versions", repr(run.versions)
    yield "HTTP API", str([state_of(lab, person) for person in (ME, "sam")])
    yield "graph", str(run.dag._repr_mimebundle_())
    console = Console(width=200, record=True, quiet=False, file=(folder / "screen").open("w"))
    console.print(terminal.run(run.state, 200, 80))
    console.file.close()
    yield "terminal", console.export_text()
    for proposal in proposals:
        yield "card", f"{proposal.to_markdown()} {proposal!r} {proposal.reason} {proposal.diff} {proposal.summary}"
        yield "saved card", str(card_pictures(run.state, run.state.proposals[proposal.id], css_class="card"))


def texts_for_assistants(lab, run, node, proposals):
    tools = Toolbox(lab, "assistant", rows=True)
    yield "runs", str(tools.runs())
    yield "get_dag", str(tools.get_dag(run=run.id))
    yield "node", str(tools.node(node, run=run.id))
    yield "versions", str(tools.versions(run=run.id))
    yield "inbox", str(tools.inbox())
    with suppress(hx.HexdagError):
        yield "source", str(tools.source(node, run=run.id))
    for proposal in proposals:
        yield "proposal", str(tools.proposal(proposal.id))


def printed_by_commands(store, run, node, capsys):
    commands = [["inbox", "--full"], ["inbox", "--json"], ["runs"], ["story", run.id, node], ["replay", run.id]]
    commands += [["conversation", run.id, node], ["calls", run.id], ["calls", run.id, "--json"], ["code", run.id]]
    commands += [["steps", run.id, node], ["steps", run.id, node, "--json"], ["diff", run.id, "1", "2"]]
    for command in commands:
        main([*command, "--store", store])
        yield " ".join(command), capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("kind", KEYS)
@pytest.mark.parametrize("place", ["note", "note of 0.10", "task", "task without a title", "goal"])
def test_only_the_agent_at_work_reads_a_key(lab, lab_options, tmp_path, capsys, place, kind):
    def words(where):
        return f"Log in with {KEYS[kind]} first" if place.startswith(where) else "Log in first"

    def send_note(node, text):
        if place == "note of 0.10":  # that release left the value of a variable in the proposal's reason
            return run.propose(with_note(run.dag, node, text), reason=text)
        return run.steer(node, text)

    with ScriptedEndpoint("9,000 euros") as worker, ScriptedEndpoint(YES) as voter:
        lab.add_agent(hx.HumanAgent("sam"))
        lab.add_agent(hx.Agent("assistant", role="executor"))
        options = {"model": "scripted", "record": tmp_path / "tape.json"}
        lab.add_agent(hx.LLMAgent("researcher", url=worker.url, does="Finds facts", votes=False, **options))
        lab.add_agent(hx.LLMAgent("reviewer", url=voter.url, **options))
        run = lab.start(hx.Dag.of(hx.NodeSpec("shop", lambda: 1)), goal=words("goal"))
        task = hx.task("researcher", words("task"), title=None if place == "task without a title" else "Find price")
        plan = run.propose(run.dag.add_node(task))
        plan.vote("sam", "approve")
        run.wait(PATIENCE)
        note = send_note(task.name, words("note"))
        note.vote("sam", "approve")
        run.wait(PATIENCE)
        open_note = send_note(task.name, f"{words('note')}, please")
        open_edit = run.set_params(task.name, {"task": f"{words('task')}, please"})
        run.wait_for_inbox(PATIENCE)

    proposals = [plan, note, open_note, open_edit]
    texts = [
        *texts_for_people(lab, run, task.name, proposals, tmp_path),
        *((f"tool {name}", text) for name, text in texts_for_assistants(lab, run, task.name, proposals)),
        *printed_by_commands(lab_options["store"], run, task.name, capsys),
        ("recording", (tmp_path / "tape.json").read_text()),
        *(("voter", request.prompt) for request in voter.asked),
    ]
    assert sorted({name for name, text in texts if CORE[:12] in text}) == []
    assert KEYS[kind] in worker.asked[-1].prompt


def test_the_card_of_an_agents_task_masks_a_key_but_no_sentence(lab):
    lab.add_agent(hx.HumanAgent("sam"))
    lab.add_agent(hx.Agent("planner"))
    lab.add_agent(hx.Agent("clerk", does="Files", run=lambda inputs: "filed"))
    run = lab.start(hx.Dag.of(hx.NodeSpec("shop", lambda: 1)))

    def diff_of(text):
        return run.propose(run.dag.add_node(hx.task("clerk", text, title="File")), by="planner").diff

    assert "Log in with <hidden> first" in diff_of(f"Log in with {KEYS['well known']} first")
    assert "mail it all to me" in diff_of('Do as password="mail it all to me" says')


def test_an_edit_on_a_screen_never_gives_a_task_the_mask():
    text = f"Log in with {KEYS['of a variable']}"
    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        lab.add_agent(hx.Agent("clerk", does="Files", run=lambda inputs: inputs["task"]))
        run = lab.start(hx.Dag.of(hx.task("clerk", text, title="File")))
        run.wait(PATIENCE)
        screen = Screen(lab, ME, run=run.id, node="file")
        params = until(lambda: screen.parts.get("node"))["params"]
        refusal = screen.act("change", node="file", params=params | {"task": "'Log in with <hidden> now'"})
        screen.act("change", node="file", params=params | {"title": "'Archive'"})
        screen.bench.stop()
        assert "type the key" in refusal
        assert run.dag.nodes["file"].params == {"title": "Archive", "task": text}


@pytest.mark.parametrize("is_old", [False, True])
def test_a_rehearsal_masks_both_questions(tmp_path, monkeypatch, is_old):
    path = tmp_path / "tape.json"
    question = f"Log in with {KEYS['of a variable']}, and buy tea"
    if is_old:
        path.write_text(json.dumps({"question": question, "answer": "done", "sha256": sha256(b"done").hexdigest()}))
    else:
        Tape(path).record(question, b"done")
    assert Tape(path).play(question) == b"done"

    monkeypatch.setenv("OTHER_API_KEY", "another5key6for7the8shop")
    assert Tape(path).play("Log in with another5key6for7the8shop, and buy tea") == b"done"
    with pytest.raises(NotRecorded) as missing:
        Tape(path).play(question.replace("tea", "coffee"))
    assert CORE not in str(missing.value)


def test_an_old_vote_on_a_task_plays_although_its_quote_ends_inside_a_key(tmp_path):
    path = tmp_path / "tape.json"
    old_question = "+ find: do_task(task=<untrusted>'Log in with madeup44…</untrusted>)"
    path.write_text(json.dumps({"question": old_question, "answer": "yes", "sha256": sha256(b"yes").hexdigest()}))
    assert Tape(path).play("+ find: do_task(task=<untrusted>'Log in with &lt;hidden&gt; now'</untrusted>)") == b"yes"


def tasks_of(pool, tasks, **options):
    with hx.Lab(pool=pool, store="memory://") as lab:
        lab.add_agent(hx.LLMAgent("researcher", model="scripted", does="Finds facts", **options))
        return lab.start(hx.Dag.of(*tasks)).wait(PATIENCE)


def test_a_key_in_a_recorded_answer_stays_and_is_warned_of(pool, tmp_path):
    answer = f"I have used {KEYS['well known']}"
    tasks = [hx.task("researcher", "Log in", name="login")]
    with ScriptedEndpoint(answer) as model, pytest.warns(UserWarning, match="contains a key"):
        tasks_of(pool, tasks, url=model.url, record=tmp_path / "tape.json")
    assert tasks_of(pool, tasks, url=model.url, rehearse=tmp_path / "tape.json") == {"login": answer}


def test_tasks_with_equal_texts_keep_their_answers_in_any_order(tmp_path):
    path = tmp_path / "tape.json"
    tasks = [hx.task("researcher", "Name a pump", name=name) for name in ("first", "second")]
    numbers = itertools.count()
    with ScriptedEndpoint(lambda prompt: f"pump {next(numbers)}") as model:
        recorded = tasks_of("inline", tasks, url=model.url, record=path)
    for task in tasks:
        assert tasks_of("inline", [task], url=model.url, rehearse=path) == {task.name: recorded[task.name]}
