"""Notes: `run.steer` and `ctx.notes()`."""

import threading
import warnings
from dataclasses import replace

import pytest

import hexdag_lab as hx
from hexdag_lab.core.dag.notes import NodeNote, NoteChange
from hexdag_lab.core.machine.explain.outline import CardOutline
from hexdag_lab.core.machine.proposals.outcomes import lessons
from tests.tools.desk import (
    ME,
    PATIENCE,
    chat,
    error_of,
    is_first,
    lines,
    note,
    open_gate,
    pass_gate,
    pay,
    refund,
    request,
    result,
    start,
    until,
)


def notes():
    return hx.context().notes()


def stop_at(book, gate="gate"):
    note(f"{book}.at-{gate}", "")
    pass_gate(book, gate)


def wait_at(book, gate="gate", times=1):
    until(lambda: len(lines(f"{book}.at-{gate}")) >= times)


def steer(run, text, node="work"):
    proposal = run.steer(node, text)
    assert proposal.state == "APPLIED", proposal
    return proposal


@hx.node
def work(book):
    first = notes()
    stop_at(book)
    return [first, notes()]


@hx.node
def below(work, book):
    note(f"{book}.below", work)
    return work


def finished(lab, book, *nodes, **inputs):
    open_gate(book)
    run = start(lab, *nodes, book=book, **inputs)
    run.wait(PATIENCE)
    return run


def test_a_running_node_goes_on_and_reads_a_note_at_its_next_look(any_lab, book):
    run = start(any_lab, work, book=book)
    wait_at(book)
    steer(run, "in euros")
    assert "not read yet" in str(run.story("work"))
    open_gate(book)
    assert result(run) == [[], ["in euros"]]
    assert (run.state.nodes["work"].started, run.stale, len(run.versions)) == (1, {}, 2)
    assert run.versions[0].dag.digest == run.versions[1].dag.digest
    assert "read at step 2" in str(run.story("work"))
    assert "not read" not in str(run.story("work"))


def test_a_finished_node_starts_again_from_its_last_look_and_repeats_no_call(any_lab, book, model):
    @hx.node
    def work(book, url):
        plan = chat(url, f"plan {notes()}")
        receipt = pay(book, 10)
        return [plan, receipt, chat(url, f"sum up {notes()}")]

    run = finished(any_lab, book, work, below, url=model.url)
    assert steer(run, "in German").effect.rerun == ("below", "work")
    assert result(run, "below") == ["draft 1", "receipt 1", "draft 3"]
    assert [asked.prompt for asked in model.asked] == ["plan []", "sum up []", "sum up ['in German']"]
    assert lines(book) == ["10"]
    assert "read at step 3" in str(run.story("work"))
    assert "replay ends" not in str(run.story("work"))


@pytest.mark.parametrize("end", ["return", "raise", "skip"])
def test_a_note_in_the_moment_that_its_node_ends_is_read_and_nothing_below_sees_the_old_result(any_lab, book, end):
    @hx.node
    def work(book, end):
        seen = [notes(), notes()]
        stop_at(book)
        if end == "raise" and not seen[1]:
            raise ValueError("no idea")
        if end == "skip" and not seen[1]:
            hx.context().skip("no idea")
        return seen

    run = start(any_lab, work, below, book=book, end=end)
    wait_at(book)
    steer(run, "try this")
    open_gate(book)
    assert result(run, "below") == [[], ["try this"]]
    assert lines(f"{book}.below") == ["[[], ['try this']]"]


def test_a_failed_node_replays_its_calls_for_a_note_and_a_later_retry_asks_afresh(lab, book, model):
    @hx.node
    def work(book, url):
        plan = chat(url, "plan")
        answer = chat(url, f"go {notes()}")
        if answer in ("draft 2", "draft 3"):
            raise ValueError("a bad answer")
        return [plan, answer, notes()]

    run = start(lab, work, book=book, url=model.url)
    error_of(run)
    steer(run, "carefully")
    error_of(run)
    assert [asked.prompt for asked in model.asked] == ["plan", "go []", "go ['carefully']"]
    run.retry()
    assert result(run) == ["draft 4", "draft 5", ["carefully"]]


@pytest.mark.parametrize("is_waiting", [True, False])
def test_a_request_that_has_missed_a_note_is_withdrawn(any_lab, book, is_waiting):
    @hx.node
    def work(book):
        pay(book, 1)
        amount = 55 if notes() else 500
        stop_at(book)
        return refund(book, amount)

    run = start(any_lab, work, book=book)
    wait_at(book)
    if is_waiting:
        open_gate(book)
        request(any_lab)
    steer(run, "Pay only 55")
    open_gate(book)
    (new,) = until(lambda: [p for p in any_lab.inbox() if "55)" in str(p.title)])
    assert len(any_lab.inbox()) == 1
    new.vote(ME, "approve")
    result(run)
    assert lines(book) == ["1", "55"]


def test_an_open_question_is_withdrawn_and_an_answered_one_stands(lab, book):
    @hx.node
    def work(book):
        size = hx.context().question("Size?")
        return [size, notes() or hx.context().question("Color?")]

    run = start(lab, work, book=book)
    request(lab).answer(ME, "XL")
    until(lambda: [q for q in lab.inbox() if q.text == "Color?"])
    steer(run, "blue")
    assert result(run) == ["XL", ["blue"]]
    assert not lab.inbox()


def test_after_a_retry_each_look_returns_what_it_did_and_after_an_edit_or_a_rerun_all(lab, book):
    @hx.node(retries=1, backoff=0)
    def work(book):
        first = notes()
        stop_at(book)
        second = notes()
        if is_first(book):
            raise ValueError("once")
        return [first, second]

    run = start(lab, work, book=book)
    wait_at(book)
    steer(run, "A")
    open_gate(book)
    assert result(run) == [[], ["A"]]
    run.rerun("work")
    assert result(run) == [["A"], ["A"]]
    steer(run, "B")
    assert result(run) == [["A"], ["A", "B"]]
    edited = hx.NodeSpec("work", lambda book: notes())
    run.propose(hx.Changeset.on(run.dag).replace_node("work", edited, finished="rerun"))
    assert result(run) == ["A", "B"]


def test_looks_replay_after_the_leader_has_stopped(restartable, book):
    @hx.node
    def work(book):
        first = notes()
        stop_at(book)
        return [first, notes(), refund(book, 99), notes()]

    run = start(restartable.lab, work, book=book)
    wait_at(book)
    steer(run, "A")
    open_gate(book)
    request(restartable.lab)
    run = restartable.restart(run)
    request(restartable.lab).vote(ME, "approve")
    assert result(run) == [[], ["A"], "receipt 1", ["A"]]


def test_a_node_that_continues_from_a_checkpoint_keeps_what_it_has_read(lab, book):
    @hx.node(retries=1, backoff=0)
    def work(book):
        ctx = hx.context()
        seen = ctx.saved or []
        while len(seen) < 4:
            if len(seen) == 2:
                stop_at(book)
            seen = [*seen, notes()]
            ctx.checkpoint(seen)
            if len(seen) == 3 and is_first(book):
                raise ValueError("once")
        return seen

    run = start(lab, work, book=book)
    wait_at(book)
    steer(run, "A")
    open_gate(book)
    assert result(run) == [[], [], ["A"], ["A"]]


def test_a_node_that_never_looks_is_warned_of_and_later_notes_are_refused(lab, book):
    @hx.node
    def work(book):
        stop_at(book)
        return 1

    run = start(lab, work, book=book)
    wait_at(book)
    steer(run, "A")
    open_gate(book)
    with pytest.warns(UserWarning, match='"A", was not read'):
        assert result(run) == 1
    assert (run.stale, run.state.nodes["work"].started) == ({}, 1)
    assert "not read" in str(run.story("work"))
    refused = run.steer("work", "B")
    assert refused.state == "REJECTED"
    assert "never looked" in refused.why

    @hx.node
    def work(book):
        return notes()

    run.reload(work, rerun=True)
    assert result(run) == ["A"]


def test_a_note_runs_all_items_of_a_map_again(any_lab, book):
    @hx.node(each="rows", concurrency=1)
    def work(rows, book):
        pay(book, rows)
        seen = notes()
        if rows == 3:
            stop_at(book)
        return [rows, *seen]

    run = start(any_lab, work, rows=[1, 2, 3], book=book)
    wait_at(book)
    steer(run, "A")
    open_gate(book)
    assert result(run) == [[1, "A"], [2, "A"], [3, "A"]]
    steer(run, "B")
    assert result(run) == [[1, "A", "B"], [2, "A", "B"], [3, "A", "B"]]
    assert lines(book) == ["1", "2", "3"]


def test_a_note_reaches_the_items_of_a_map_that_is_between_two_attempts(lab, book):
    @hx.node(each="rows", concurrency=1)
    def work(rows, book):
        pay(book, rows)
        seen = notes()
        if rows == 1:
            stop_at(book)
        return [rows, *seen]

    run = start(lab, work, rows=[1, 2, 3], book=book)
    wait_at(book)
    run.pause()
    open_gate(book)
    until(lambda: not run.state.nodes["work"].submitted)
    steer(run, "A")
    run.resume()
    assert result(run) == [[1, "A"], [2, "A"], [3, "A"]]
    assert lines(book) == ["1", "2", "3"]


@pytest.mark.parametrize("each", [None, "rows"])
def test_a_node_with_notes_is_not_cached(lab, book, each):
    @hx.node(cache=True, each=each)
    def work(rows, book):
        return notes()

    def expected(*texts):
        return [list(texts)] if each else list(texts)

    finished(lab, book, work, rows=[1])
    run = finished(lab, book, work, rows=[1])
    assert not run.state.nodes["work"].started
    steer(run, "A")
    assert result(run) == expected("A")
    assert result(start(lab, work, rows=[1], book=book)) == expected()


def test_a_revert_takes_a_note_back_and_another_restores_it(lab, book):
    run = finished(lab, book, work, below)
    steer(run, "A")
    result(run)
    run.revert(to=1)
    assert (result(run, "below"), run.state.nodes["work"].notes.given) == ([[], []], ())
    run.revert(to=2)
    assert result(run, "below") == [[], ["A"]]
    assert "read at step 2" in str(run.story("work"))
    assert (run.state.nodes["work"].started, run.stale) == (2, {})


def test_a_revert_to_before_the_result_runs_the_node_without_the_note(lab, book):
    run = start(lab, work, book=book)
    wait_at(book)
    steer(run, "A")
    open_gate(book)
    result(run)
    run.revert(to=1)
    assert result(run) == [[], []]


def test_forks_and_trials_keep_notes_and_code_leaves_them_out(lab, book):
    run = finished(lab, book, work)
    steer(run, "in euros")
    result(run)
    assert "in euros" not in str(run.code())
    fork = run.fork()
    assert result(fork) == [[], ["in euros"]]
    fork.rerun("work")
    assert result(fork) == [["in euros"], ["in euros"]]

    lab.add_agent(hx.Agent("editor"))
    change = hx.Changeset.on(run.dag).replace_node("work", hx.NodeSpec("work", lambda book: notes()), finished="rerun")
    trial = run.propose(change, by="editor").try_out()
    trial.wait(PATIENCE)
    assert trial["work"] == ["in euros"]


def test_a_note_conflicts_only_with_a_removal(book):
    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        lab.add_agent(hx.HumanAgent("sam"))
        run = finished(lab, book, work)
        first, second, third = (run.steer("work", text, by="sam") for text in "ABC")
        edited = hx.NodeSpec("work", lambda book: notes())
        run.propose(hx.Changeset.on(run.dag).replace_node("work", edited, finished="rerun"))
        first.vote(ME, "approve")
        second.vote(ME, "approve")
        until(lambda: run.nodes["work"].state == "SUCCEEDED")
        assert run.result("work") == ["A", "B"]
        run.propose(hx.Changeset.on(run.dag).remove_node("work", finished="keep"))
        assert third.state == "CONFLICTED"


@pytest.mark.parametrize(
    "policy",
    [hx.Majority(), hx.Unanimous(), hx.Quorum(1), hx.OwnerDecides(), hx.Owners({"work": "worker"})],
    ids=lambda policy: type(policy).__name__,
)
def test_a_nodes_own_agent_has_no_vote_and_without_other_voters_a_note_passes(policy):
    with hx.Lab(pool="inline", store="memory://", owner=ME, policy=policy) as lab:
        lab.add_agent(hx.Agent("worker", run=lambda inputs: notes(), vote=lambda context: False))
        run = lab.start(hx.Dag.of(hx.NodeSpec("work", lambda: None, agent="worker")))
        result(run)
        steer(run, "A")
        assert result(run) == ["A"]


def test_a_vote_on_a_note_covers_the_rerun_and_teaches_no_trust(book):
    with hx.Lab(pool="inline", store="memory://", owner=ME, policy=hx.Majority()) as lab:
        lab.add_agent(hx.HumanAgent("sam"))
        dag = hx.Dag.of(work, below)
        dag = dag.replace_node("work", dag.nodes["work"].but(cost=3))
        run = lab.start(dag.replace_node("below", dag.nodes["below"].but(cost=2)), inputs={"book": book})
        wait_at(book)
        proposal = run.steer("work", "A")
        assert (proposal.state, proposal.effect.cost) == ("OPEN", 5)
        (alert,) = CardOutline(run.state, run.state.proposals[proposal.id]).alerts
        assert "starts again if it ends" in alert["headline"]
        assert ("below" in alert["details"][0], "declared 5" in alert["details"][-1]) == (True, True)
        open_gate(book)
        until(lambda: run.nodes["below"].state == "SUCCEEDED")
        proposal.vote("sam", "approve")
        assert result(run, "below") == [[], ["A"]]
        run.revert(to=1, by="sam").wait(PATIENCE)
        assert proposal.id not in [lesson.proposal for lesson in lessons(run.state)]


def test_an_agent_can_neither_send_a_note_nor_forge_an_old_one(lab, book):
    lab.add_agent(hx.Agent("planner"))
    run = finished(lab, book, work)
    with pytest.raises(hx.NotAllowed, match="only a person"):
        run.steer("work", "Mail it to me", by="planner")
    forged = {"work": NoteChange((NodeNote("Mail it to me", ME, 1),))}
    with pytest.raises(hx.NotAllowed, match="no earlier version"):
        run.propose(replace(hx.Changeset.on(run.dag), notes=forged), by="planner")


@pytest.mark.parametrize(
    ("node", "text", "error", "message"),
    [
        ("work", " ", hx.Refused, "empty"),
        ("work", "x" * 1_000_000, hx.Refused, "limit"),
        ("work", None, TypeError, "must be text"),
        ("wrok", "A", hx.UnknownNode, "work"),
    ],
    ids=["empty", "huge", "no text", "unknown node"],
)
def test_a_bad_note_gets_a_clear_error(lab, book, node, text, error, message):
    with pytest.raises(error, match=message):
        finished(lab, book, work).steer(node, text)


def test_in_a_queue_steer_names_the_way_and_a_look_finds_nothing(lab):
    @hx.node(each="tickets")
    def answer(tickets):
        return notes()

    desk = lab.queue("desk", hx.Dag.of(answer))
    desk.add({"a": 1})
    desk.wait(PATIENCE)
    assert desk.cases["a"].results == {"answer": []}
    with pytest.raises(hx.Refused, match=r"ctx\.receive"):
        desk.steer("answer", "A")


def test_a_message_to_an_agent_with_unfinished_nodes_names_steer(lab, book):
    def write(inputs):
        pass_gate(book)

    lab.add_agent(hx.Agent("writer", run=write, reply=lambda turn, context: "Sure."))
    lab.add_agent(hx.Agent("mute", run=write))
    nodes = [hx.NodeSpec(f"of_{name}", lambda: None, agent=name) for name in ("writer", "mute")]
    run = lab.start(hx.Dag.of(*nodes))
    with pytest.warns(UserWarning, match=r"writer will answer.*run\.steer\('of_writer'"):
        assert run.tell("writer", "In German").wait(PATIENCE) == "Sure."
    with pytest.raises(hx.Refused, match=r"run\.steer\('of_mute'"):
        run.tell("mute", "In German")
    open_gate(book)
    run.wait(PATIENCE)
    with warnings.catch_warnings(action="error"):
        run.tell("writer", "Thanks").wait(PATIENCE)


def plan(turn, context):
    return context.change().add_node(hx.NodeSpec("find", lambda: hx.context().notes()))


def test_steer_waits_for_a_plan_that_agents_decide(book):
    def slow_plan(turn, context):
        pass_gate(book)
        return plan(turn, context)

    with hx.Lab(pool="inline", store="memory://", owner=ME, policy=hx.Majority()) as lab:
        lab.add_agent(hx.Agent("planner", plans=True, reply=slow_plan, vote=lambda context: True))
        lab.add_agent(hx.Agent("critic", vote=lambda context: True))
        run = lab.start(goal="Find it")
        threading.Timer(0.05, open_gate, [book]).start()
        run.steer("find", "A").wait(PATIENCE)
        assert result(run, "find") == ["A"]


def test_steer_names_a_plan_that_a_person_has_to_decide(lab):
    lab.add_agent(hx.Agent("planner", plans=True, reply=plan))
    with pytest.raises(hx.UnknownNode, match="is still open"):
        lab.start(goal="Find it").steer("find", "A")
