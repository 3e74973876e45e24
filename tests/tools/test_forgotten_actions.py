"""`wait()` warns once of each action that the results do not account for. A note asks before it repeats effects."""

import warnings
from contextlib import suppress

import httpx
import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.explain.forgotten_actions import risks_of_note
from hexdag_lab.core.machine.explain.outline import CardOutline
from tests.tools.desk import ME, PATIENCE, is_first, lines, note, open_gate, pass_gate, pay, request, start, until


def notes():
    return hx.context().notes()


def warnings_of(run):
    """Wait for a run, and return the problem that each warning names."""
    with warnings.catch_warnings(record=True, action="always") as caught, suppress(hx.RunFailed):
        run.wait(PATIENCE)
    texts = (str(warning.message).removeprefix(f"run {run.id}: ") for warning in caught)
    return [text.partition(";")[0].partition(", which")[0].partition(", so")[0] for text in texts]


def noted(lab, *nodes, **inputs):
    """Return a run that has ended, and whose node `work` has then got a note."""
    run = start(lab, *nodes, **inputs)
    assert warnings_of(run) == []
    run.steer("work", "Stop")
    return run


@hx.tool
def wire(amount):
    return "wired"


@hx.node
def work(book):
    return "stopped" if notes() else wire(900)


CUT_OUT = "after the note of v2, work has ended without wire(amount=900)"


def test_an_action_that_a_note_has_cut_out_is_named_once(any_lab, book):
    run = noted(any_lab, work, book=book)
    assert warnings_of(run) == [CUT_OUT]
    assert warnings_of(run) == []
    run.steer("work", "Be brief")
    assert warnings_of(run) == []


def test_a_lab_that_attaches_the_run_is_warned_too(restartable, book):
    run = noted(restartable.lab, work, book=book)
    warnings_of(run)
    assert warnings_of(restartable.restart(run)) == [CUT_OUT]


@pytest.mark.parametrize("end", ["return", "raise", "skip"])
def test_a_node_that_has_missed_the_note_and_then_ends_in_any_way_is_named(lab, book, end):
    @hx.node
    def work(book, end):
        if not notes():
            note(book, wire(900))
            pass_gate(book)
        elif end == "raise":
            raise ValueError("stopped")
        elif end == "skip":
            hx.context().skip("stopped")

    run = start(lab, work, book=book, end=end)
    until(lambda: lines(book))
    run.steer("work", "Stop")
    open_gate(book)
    assert warnings_of(run) == [CUT_OUT]


def test_the_nodes_below_and_the_items_of_a_map_are_named_too(lab):
    @hx.node(each="rows")
    def work(rows):
        return 0 if notes() and rows == 2 else wire(rows)

    @hx.node(preview=False)
    def below(work):
        return all(work) and wire(7)

    run = noted(lab, work, below, rows=[1, 2])
    ended = "after the note of v2, {} has ended without {}"
    assert warnings_of(run) == [ended.format("work", "wire(amount=2)"), ended.format("below", "wire(…)")]


def test_a_fork_names_an_inherited_action_that_its_note_cuts_out(lab, book):
    run = start(lab, work, book=book)
    run.wait(PATIENCE)
    fork = run.fork()
    assert warnings_of(fork) == []
    fork.steer("work", "Stop")
    assert warnings_of(fork) == [CUT_OUT]


def test_replayed_actions_get_no_warning_nor_do_those_inside_them(lab, book):
    @hx.tool
    def settle(book):
        return pay(book, 1)

    @hx.node
    def work(book):
        return [notes(), settle(book), wire(2)]

    assert warnings_of(noted(lab, work, book=book)) == []


def test_a_note_is_not_blamed_for_an_action_that_an_edit_has_left_out(lab, book):
    run = start(lab, work, book=book)
    run.wait(PATIENCE)
    run.propose(hx.Changeset.on(run.dag).replace_node("work", hx.NodeSpec("work", notes), finished="rerun"))
    run.wait(PATIENCE)
    run.steer("work", "Be brief")
    assert warnings_of(run) == []


def test_a_revert_to_the_result_that_knows_the_action_gets_no_warning(lab, book):
    run = noted(lab, work, book=book)
    until(lambda: run.state.resting)
    run.revert(to=1)
    assert warnings_of(run) == []


@hx.node(effects=True)
def publish(work, book):
    note(book, work)


@pytest.mark.parametrize(("answer", "done"), [("run it again", ["[]", "['A']", "1"]), ("keep its result", ["[]", "0"])])
def test_a_person_is_asked_before_a_node_with_effects_runs_again_for_a_note_it_has_missed(any_lab, book, answer, done):
    @hx.node(effects=True)
    def work(book):
        note(book, read := notes())
        pass_gate(book)
        return len(read)

    run = start(any_lab, work, publish, book=book)
    until(lambda: lines(book))
    run.steer("work", "A")
    open_gate(book)
    request(any_lab).answer(ME, answer)
    warnings_of(run)
    assert lines(book) == done


@pytest.mark.parametrize("each", [None, "work"])
def test_each_note_asks_before_it_repeats_the_effects_below_also_after_a_restart(restartable, book, each):
    @hx.node(effects=True, each=each)
    def publish(work, book):
        note(book, "sent")
        return work

    run = noted(restartable.lab, hx.NodeSpec("work", lambda: [len(notes())]), publish, book=book)
    request(restartable.lab)
    run = restartable.restart(run)
    request(restartable.lab).answer(ME, "keep its result")
    with pytest.warns(hx.StaleWarning, match="publish"):
        assert (dict(run.wait(PATIENCE)), len(lines(book))) == ({"work": [1], "publish": [0]}, 1)
    run.steer("work", "B")
    request(restartable.lab).answer(ME, "run it again")
    assert (run.wait(PATIENCE)["publish"], len(lines(book))) == ([2], 2)


def test_a_node_with_effects_that_has_failed_can_be_skipped_after_a_note(lab, book):
    @hx.node(effects=True)
    def publish(work, book):
        note(book, work)
        raise OSError("no answer")

    run = noted(lab, hx.NodeSpec("work", notes), publish, book=book)
    request(lab).answer(ME, "skip it")
    run.wait(PATIENCE)
    assert (run.view.node("publish").state, len(lines(book))) == ("SKIPPED", 1)


def test_a_trial_skips_a_node_with_effects_and_a_yes_runs_it(lab, book):
    lab.add_agent(hx.Agent("scout", role="executor"))
    run = start(lab, hx.NodeSpec("work", lambda book: 1), book=book)
    run.wait(PATIENCE)
    change = run.propose(run.dag.add_node(publish), by="scout")
    change.try_out(by=ME)
    until(lambda: run.state.trials[change.id].over)
    assert (run.state.trials[change.id].nodes["publish"].state, lines(book)) == ("SKIPPED", [])
    change.vote(ME, "approve")
    run.wait(PATIENCE)
    assert lines(book) == ["1"]


def test_a_node_with_effects_that_reads_its_note_in_time_gets_no_warning(lab, book):
    @hx.node(effects=True)
    def work(book):
        note(book, "begun")
        pass_gate(book)
        return notes()

    run = start(lab, work, publish, book=book)
    until(lambda: lines(book))
    assert risks_of_note(run.state, "publish") == []
    run.steer("work", "A")
    open_gate(book)
    assert warnings_of(run) == []


def test_the_form_and_the_card_of_a_note_name_the_nodes_at_risk(lab, book):
    lab.add_agent(hx.HumanAgent("sam"))
    run = start(lab, work, publish, book=book)
    run.wait(PATIENCE)
    effects, actions = risks_of_note(run.state, "work")
    assert ("runs publish again" in effects, "work has called wire" in actions) == (True, True)
    proposal = run.steer("work", "Stop", by="sam")
    (alert,) = (
        each for each in CardOutline(run.state, run.state.proposals[proposal.id]).alerts if each["kind"] == "note"
    )
    assert {effects, actions} <= set(alert["details"])


class BadGateway(Exception):
    status_code = 502


def transfer_to(book, error=httpx.ReadTimeout, **options):
    @hx.tool(**options)
    def transfer(amount):
        if is_first(book):
            raise error("no answer")

    return transfer


UNKNOWN = "work has ended, and the outcome of transfer(amount=5) in v1 is still unknown"


@pytest.mark.parametrize("is_handled", [True, False])
def test_an_unknown_outcome_is_named_once_when_its_node_has_ended(any_lab, book, is_handled):
    @hx.node
    def work(book, is_handled):
        with suppress(BadGateway if is_handled else ()):
            transfer_to(book, BadGateway)(5)

    run = start(any_lab, work, book=book, is_handled=is_handled)
    assert warnings_of(run) == [UNKNOWN]
    assert warnings_of(run) == []
    assert is_handled is False or warnings_of(run.fork()) == []


@pytest.mark.parametrize("answer", ["it was done", "run it again", "it failed", "idempotent"])
def test_a_doubt_that_a_person_or_a_harmless_repeat_has_ended_gets_no_warning(lab, book, answer):
    @hx.node(retries=1, backoff=0)
    def work(book, is_idempotent):
        transfer_to(book, idempotent=is_idempotent)(5)

    run = start(lab, work, book=book, is_idempotent=answer == "idempotent")
    if answer != "idempotent":
        request(lab).answer(ME, answer)
    assert warnings_of(run) == []


def test_a_run_that_is_cancelled_while_it_asks_whether_an_action_was_done_is_warned(lab, book):
    run = start(lab, hx.NodeSpec("work", lambda book: transfer_to(book)(5)), book=book)
    request(lab)
    run.cancel()
    assert warnings_of(run) == [UNKNOWN]


def test_a_note_that_withdraws_the_question_leaves_a_warning(lab, book):
    @hx.node(retries=1, backoff=0)
    def work(book):
        return notes() or transfer_to(book)(5)

    run = start(lab, work, book=book)
    request(lab)
    run.steer("work", "Stop")
    assert UNKNOWN in warnings_of(run)
