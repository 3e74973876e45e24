"""Whether a decision on a call still holds: what was decided, what has come since, and how the case reaches it."""

from contextlib import suppress

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.invariants import violations
from tests.queues.groups.desks import add, message, open_desk, until_state
from tests.queues.walking import ME, PATIENCE, change_to, lines, request_of, wait_for_line, write
from tests.tools.desk import Kernel

pytestmark = pytest.mark.filterwarnings("ignore:queue desk has begun")
CASE = "A/1"
STOP = "It is here, do not refund"

RUNS = "runs"
ASKS = "is put to the vote"
DOUBT = "is asked about, and then put to the vote"
REFUSED = "gets the no"
RAISES = "gets its error"

PATHS = ("first run", "automatic repeat", "retry", "move", "restart")
# After the first run, a yes has been used by a try that timed out. "failed" is a yes whose try the bank has refused.
# Only a retry and a move give a case the new code. After a no, that code would not ask.
TABLE = {
    ("yes", "nothing"): (RUNS, RUNS, RUNS, RUNS, RUNS),
    ("yes", "a message"): (ASKS, DOUBT, DOUBT, DOUBT, DOUBT),
    ("yes", "an edit"): (ASKS, DOUBT, DOUBT, DOUBT, DOUBT),
    ("yes", "new code"): (RUNS, RUNS, ASKS, ASKS, RUNS),
    ("corrected", "nothing"): (RUNS, RUNS, RUNS, RUNS, RUNS),
    ("corrected", "a message"): (ASKS, DOUBT, DOUBT, DOUBT, DOUBT),
    ("corrected", "an edit"): (ASKS, DOUBT, DOUBT, DOUBT, DOUBT),
    ("corrected", "new code"): (RUNS, RUNS, ASKS, ASKS, RUNS),
    ("no", "nothing"): (REFUSED, REFUSED, ASKS, ASKS, REFUSED),
    ("no", "a message"): (REFUSED, REFUSED, ASKS, ASKS, REFUSED),
    ("no", "an edit"): (REFUSED, REFUSED, ASKS, ASKS, REFUSED),
    ("no", "new code"): (REFUSED, REFUSED, ASKS, ASKS, REFUSED),
    ("failed", "nothing"): (ASKS, ASKS, ASKS, ASKS, RAISES),
    ("failed", "a message"): (ASKS, ASKS, ASKS, ASKS, RAISES),
    ("failed", "an edit"): (ASKS, ASKS, ASKS, ASKS, RAISES),
    ("failed", "new code"): (ASKS, ASKS, ASKS, ASKS, RAISES),
}


def bank(book, amount):
    write(book, f"key {hx.context().idempotency_key}")
    if lines(book, "go"):
        write(book, f"paid {amount}")
        return "paid"
    raise ConnectionRefusedError if lines(book, "refuse") else TimeoutError


def old_code(book: str, amount: int) -> str:
    return bank(book, amount)


def new_code(book: str, amount: int) -> str:
    return bank(book, amount).lower()


def stage(path, code=old_code, approve=True):
    pay = hx.tool(code, name="pay", approve=approve, idempotent=True, edited=lambda result, arguments: result)

    def solve(mail, book):
        if mail["id"] > 1:
            return "noted"
        is_first_pass = not lines(book, "go")
        result = RAISES
        with suppress(ConnectionRefusedError, TimeoutError):
            result = str(pay(book, 900))
        if not is_first_pass or result == "paid":
            return result
        write(book, "stopped")
        while path == "move":
            hx.context().receive()
        wait_for_line(book, "go")
        if path == "first run":
            return str(pay(book, 900))
        raise ValueError("a bug")

    return hx.node(each="mails", retries=int(path == "automatic repeat"), backoff=0)(solve)


@pytest.fixture
def kernel(tmp_path, path):
    options = {} if path == "restart" else {"store": "memory://"}
    kernel = Kernel(tmp_path, owner=ME, **options)
    yield kernel
    kernel.lab.close()


def cells():
    for (decided, since), outcomes in TABLE.items():
        for path, outcome in zip(PATHS, outcomes, strict=True):
            marks = [pytest.mark.slow] if path == "restart" or decided == "corrected" else []
            yield pytest.param(decided, since, path, outcome, id=f"{decided}, {since}, {path}", marks=marks)


def decide(desk, book, decided):
    if decided == "failed":
        write(book, "refuse")
    call = request_of(desk, CASE)
    if decided == "no":
        call.vote(ME, "reject", "it looks like fraud")
    else:
        call.vote(ME, "approve", arguments={"amount": 450} if decided == "corrected" else None)


def let_come(desk, since, path, decided):
    if since == "a message":
        add(desk, message("A", 2, STOP))
    elif since == "an edit":
        add(desk, message("A", 1, STOP))
    elif since == "new code":
        change_to(desk, stage(path, new_code, approve=decided != "no"))


def go_on(kernel, desk, book, path):
    """Let the case come to its call again, while the bank works."""
    if path == "restart":
        kernel.lab.close()
    if path == "move":
        desk.feed.wait(lambda state: not state.queue.count("waiting") and state.queue.count("listening"), PATIENCE)
    write(book, "go")
    if path == "restart":
        desk = kernel.restart(desk)
    if path == "retry":
        until_state(desk, CASE, "failed")
    if path in ("retry", "move"):
        desk.retry(items=[CASE])
    desk.resume()
    return desk


@pytest.mark.parametrize(("decided", "since", "path", "outcome"), cells())
def test_an_action_runs_only_on_a_decision_that_still_holds(kernel, book, decided, since, path, outcome):
    desk = open_desk(kernel.lab, book, stage(path))
    add(desk, message("A", 1, "My sofa never came"))
    until_state(desk, CASE, "asking")
    is_unused = path == "first run" and decided != "failed"
    if is_unused:
        desk.pause()
    decide(desk, book, decided)
    if not is_unused:
        wait_for_line(book, "stopped")
    let_come(desk, since, path, decided)
    desk = go_on(kernel, desk, book, path)

    inbox = desk.wait_for_inbox(PATIENCE)
    if outcome == RUNS:
        assert (inbox, lines(book, "paid")) == ([], ["paid 450" if decided == "corrected" else "paid 900"])
    elif outcome in (REFUSED, RAISES):
        assert (inbox, lines(book, "paid")) == ([], [])
        assert ("fraud" if outcome == REFUSED else RAISES) in desk.cases[CASE].results["solve"]
    else:
        if outcome == DOUBT:
            (question,) = inbox
            assert (question.kind, lines(book, "paid")) == ("question", [])
            assert STOP in question.text
            question.answer(ME, "run it again")
            inbox = desk.wait_for_inbox(PATIENCE)
        (call,) = inbox
        assert (call.kind, lines(book, "paid")) == ("tool_call", [])
        assert ("fraud" in str(call)) == (decided == "no")
        assert STOP in str(call) or outcome != DOUBT
        call.vote(ME, "approve")
        desk.wait(PATIENCE)
        assert lines(book, "paid") == ["paid 900"]
    has_received = (since, path) == ("a message", "move")
    assert len(set(lines(book, "key"))) <= 1 or (decided == "failed" and has_received)
    assert violations(desk.state) == []
