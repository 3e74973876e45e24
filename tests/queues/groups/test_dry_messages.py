"""No message comes in a dry run, a trial or a study, so `receive` returns at once, or its item would listen."""

from contextlib import suppress

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.explain.dry_runs import dry_run_note
from tests.queues.walking import ME, PATIENCE, lines, mail

LISTENS, NO_RESULT = "would listen", "<would listen>"


def dry_run(lab, *nodes, **inputs):
    return lab.start(hx.Dag.of(*nodes), inputs=inputs, dry_run=True)


@hx.node(each="mails", retries=2, on_error=lambda failure: "rescued")
def ask(first, book):
    ctx = hx.context()
    assert not ctx.earlier
    replies = []
    for seconds in first["waits"]:
        mail(book, "ann", "which order?")
        replies.append(ctx.receive(seconds, dry_run=first.get("reply")))
    return replies


def test_an_item_gets_its_message_once_and_then_silences_until_it_would_listen(pool, book):
    mails = {
        "answered": {"waits": [None, 5, 0], "reply": "PO-7"},
        "patient": {"waits": [86_400] * 9},
        "endless": {"waits": [86_400] * 50},
        "again": {"waits": [None, None, None], "reply": "PO-7"},
    }
    with hx.Lab(pool=pool, store="memory://", owner=ME) as lab:
        run = dry_run(lab, ask, mails=mails, book=book)
        results = run.wait(PATIENCE)["ask"]
        assert results == {
            "answered": ["PO-7", None, None],
            "patient": [None] * 9,
            "endless": NO_RESULT,
            "again": NO_RESULT,
        }
        assert [row.state for row in run.items("ask")] == ["done", "done", LISTENS, LISTENS]
        assert list(run.items("ask").to_pandas()["state"]) == ["done", "done", LISTENS, LISTENS]
        planned = [action.item for action in run.planned_actions]
        assert [planned.count(key) for key in mails] == [3, 9, 10, 2]
        assert repr(run.items("ask")).startswith("ask: 4 of 4, 2 would listen")
        assert "2 items would listen" in dry_run_note(run.state)
        assert lines(book) == []


@hx.node(each="mails")
async def listen(first, book):
    with suppress(BaseException):
        return hx.context().receive(dry_run=first)
    return mail(book, "ann", "it has swallowed the end")


def shout(listen, mails):
    if isinstance(mails, list):
        return [text.upper() for text, _ in zip(listen, mails, strict=True)]
    return {key: listen[key].upper() for key in mails}


@hx.node(each="listen")
def thank(text, book):
    return mail(book, "ann", text)


@hx.node(each="mails")
def file(first, listen, book):
    return mail(book, "office", listen[hx.context().item])


@hx.node(each="mails")
def repeat(first, shout):
    return shout[hx.context().item]


def test_the_later_stages_of_such_an_item_do_not_run(lab, book):
    run = dry_run(lab, listen, shout, thank, file, repeat, mails={"a": None, "b": "yes"}, book=book)
    results = run.wait(PATIENCE)
    assert results["thank"] == results["file"] == {"a": NO_RESULT, "b": "Done."}
    assert results["shout"] == results["repeat"] == {"a": NO_RESULT, "b": "YES"}
    assert [(action.node, action.item) for action in run.planned_actions] == [("file", "b"), ("thank", "b")]
    assert [row.state for row in run.items("file")] == [LISTENS, "done"]


def test_the_items_of_a_list_keep_their_positions(lab, book):
    results = dry_run(lab, listen, shout, file, mails=[None, "yes"], book=book).wait(PATIENCE)
    assert (results["file"], results["shout"]) == ([NO_RESULT, "Done."], ["YES"])


def test_a_plain_node_is_skipped_if_it_or_all_its_items_would_listen(lab, book):
    def plain(mails):
        return hx.context().receive()

    run = dry_run(lab, listen, shout, plain, mails={"a": None}, book=book)
    run.wait(PATIENCE)
    assert [run.nodes[name].state for name in ("listen", "shout", "plain")] == ["SUCCEEDED", "SKIPPED", "SKIPPED"]
    assert "would listen" in run.why("plain")


@hx.node(each="mails")
def triage(first, waits=False):
    return hx.context().receive(dry_run=first) if waits else "at once"


def test_a_trial_gets_the_same_and_a_real_run_does_not_take_its_result(lab):
    lab.add_agent(hx.Agent("clerk"))
    run = lab.start(hx.Dag.of(triage), inputs={"mails": {"a": None, "b": "yes"}})
    run.wait(PATIENCE)
    change = run.set_params(triage, {"waits": True}, by="clerk")
    trial = change.try_out()
    assert trial.wait(PATIENCE)["triage"] == {"a": NO_RESULT, "b": "yes"}
    assert "would listen" in str(trial.changed_items())
    change.vote(ME, "approve")
    with pytest.raises(hx.RunFailed, match="group="):
        run.wait(PATIENCE)


@pytest.mark.slow
@pytest.mark.process
def test_so_does_an_experiment_in_the_sandbox_of_a_study(lab):
    def total(triage):
        return -sum(map(len, triage.values()))

    run = lab.start(hx.Dag.of(triage, total), inputs={"mails": {"a": None, "b": "yes"}})
    run.wait(PATIENCE)
    study = run.improve("total", may_change=["triage"], best="max", repeats=1)
    assert study.submit(params={"triage": {"waits": True}}).wait(PATIENCE).score == -3
