"""A node with `effects=True` that was cut off fails, unless it has said how to go on."""

import os
import signal
import subprocess
import sys

import pytest

import hexdag_lab as hx
from tests.tools.desk import ME, PATIENCE, error_of, is_first, lines, look_up, note, refund, request, result, start


def mail_and_ask(book):
    note(book, "mail")
    return hx.context().question("Go on?", ["yes"])


def look_up_and_mail(book):
    look_up(book, "address")
    return mail_and_ask(book)


def ask_after_safe_point(book):
    yield
    return hx.context().question("Go on?", ["yes"])


@pytest.mark.parametrize(
    ("function", "options"),
    [(mail_and_ask, {}), (look_up_and_mail, {}), (mail_and_ask, {"each": "books"})],
    ids=["plain", "with a read-only tool", "map"],
)
def test_it_fails_after_a_restart_and_a_retry_runs_it_again(restartable, book, function, options):
    node = hx.NodeSpec("work", lambda item: function(item), effects=True, **options)
    run = start(restartable.lab, node, **({"books": [book]} if options else {"item": book}))
    request(restartable.lab)
    run = restartable.restart(run)
    assert "may have acted" in error_of(run)
    assert (lines(book), run.inbox()) == (["mail"], [])
    run.retry("work")
    request(restartable.lab).answer(ME, "yes")
    result(run)
    assert lines(book) == ["mail", "mail"]


def test_a_result_set_by_hand_lets_the_nodes_below_go_on(restartable, book):
    work = hx.NodeSpec("work", mail_and_ask, effects=True)
    run = start(restartable.lab, work, hx.NodeSpec("log", lambda work: work, effects=True), book=book)
    request(restartable.lab)
    run = restartable.restart(run)
    assert "run.set_result('work', value)" in error_of(run)
    run.set_result("work", "sent")
    assert (result(run, "log"), lines(book)) == ("sent", ["mail"])


@pytest.mark.parametrize(
    ("function", "retries"),
    [(mail_and_ask, 1), (ask_after_safe_point, 0), (lambda book: refund(book, 60), 0)],
    ids=["retries", "safe point", "marked action"],
)
def test_it_goes_on_if_it_has_said_how(restartable, book, function, retries):
    run = start(restartable.lab, hx.NodeSpec("work", function, effects=True, retries=retries), book=book)
    request(restartable.lab)
    run = restartable.restart(run)
    (waiting,) = run.wait_for_inbox(PATIENCE)
    if waiting.kind == "question":
        waiting.answer(ME, "yes")
    else:
        waiting.vote(ME, "approve")
    assert result(run)


DIES_AT_ONCE = """
import os, sys
import hexdag_lab as hx

@hx.node(effects=True)
def mail(book):
    with open(book, "a") as file:
        file.write("mail\\n")
    if os.path.getsize(book) == len("mail\\n"):
        os._exit(1)

hx.Lab(pool="inline", store=sys.argv[1]).start(hx.Dag.of(mail), inputs={"book": sys.argv[2]}, run_id="r").wait()
"""


@pytest.mark.slow
@pytest.mark.process
def test_its_start_is_in_the_journal_before_it_acts(tmp_path, book):
    store = f"sqlite:///{tmp_path}/lab.db"
    program = tmp_path / "first.py"
    program.write_text(DIES_AT_ONCE)
    subprocess.run([sys.executable, program, store, book], cwd=tmp_path, check=False)
    with hx.Lab(pool="inline", store=store) as lab:
        assert "may have acted" in error_of(lab.attach("r"))
    assert lines(book) == ["mail"]


@pytest.mark.slow
@pytest.mark.dask
@pytest.mark.parametrize("workers", [1, 2])
def test_no_item_runs_again_after_its_worker_was_killed(book, workers):
    @hx.node(each="names", effects=True, workers=workers, concurrency=2)
    def work(name, book):
        note(book, name)
        if name == "c" and is_first(book):
            os.kill(os.getpid(), signal.SIGKILL)

    with hx.Lab(workers=2, store="memory://") as lab:
        run = start(lab, work, book=book, names=list("abcdef"))
        assert "may have acted" in error_of(run)
        assert len(lines(book)) == len(set(lines(book)))
        run.retry("work")
        result(run)
    assert set(lines(book)) == set("abcdef")


@pytest.mark.parametrize("is_edited", [False, True])
def test_a_reload_with_a_rerun_leaves_the_effects_below_it_stale(lab, book, is_edited):
    def load():
        return 1

    mail = hx.NodeSpec("mail", lambda load, book: note(book, load), effects=True)
    run = start(lab, load, mail, hx.NodeSpec("work", lambda load: load), book=book)
    result(run)
    if is_edited:

        def load():
            return 2

    run.reload(load, rerun=True).wait(PATIENCE)
    with pytest.warns(hx.StaleWarning):
        assert dict(run.wait(PATIENCE))["work"] == 1 + is_edited
    assert (lines(book), list(run.stale), run.nodes["work"].attempt) == (["1"], ["mail"], 2)
    run.run_stale().wait(PATIENCE)
    result(run)
    assert len(lines(book)) == 2
