"""What an operator sees of a queue: its status in a terminal and over HTTP, its notices, and the service's log."""

import json
import time
from types import SimpleNamespace

import httpx
import pytest
from prometheus_client.parser import text_string_to_metric_families

import hexdag_lab as hx
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.evolve import evolve
from hexdag_lab.core.machine.queues import outages
from hexdag_lab.core.machine.queues.watches import worse_now
from hexdag_lab.core.runs.budget import DAY
from hexdag_lab.lab.connection.service_log import ServiceLog
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.queues.status import parse_wait, queue_status
from hexdag_lab.runtime.notices import notifier
from hexdag_lab.runtime.notices.notices import as_message
from hexdag_lab.views.model.health import health_page
from hexdag_lab.views.web.metrics import metrics_text
from tests.cli.conftest import shell, until
from tests.queues.walking import ME, PATIENCE, change_to, open_desk, refund, settle, wait_for_line, write

__all__ = ["shell"]  # the fixture

PRIVATE = "ann@example.com"


@hx.node(each="tickets")
def solve(amount, book):
    if not amount:
        raise ConnectionError(f"no mail for {PRIVATE}")
    return refund(book, hx.context().item, amount)


@hx.node(each="tickets", name="solve")
def solve_nothing(amount, book):
    if amount < 2:
        raise KeyError(PRIVATE)


def lab_in(home):
    return hx.Lab(pool="inline", store=f"sqlite:///{home}/.hexdag/lab.db", owner=ME)


def desk_in(lab, home):
    return open_desk(lab, str(home / "book"), solve, concurrency=1)


@pytest.fixture
def lab_options(tmp_path):
    return {"store": f"sqlite:///{tmp_path}/.hexdag/lab.db", "owner": ME}


@pytest.fixture
def desk(lab, tmp_path):
    return desk_in(lab, tmp_path)


def add(desk, **cases):
    desk.add(cases)
    settle(desk)


def problems(desk, max_wait=None):
    return [problem["kind"] for problem in queue_status(desk.state, is_led=True, max_wait=max_wait)["problems"]]


def test_the_status_has_the_table_and_only_a_long_wait_is_a_problem(desk):
    add(desk, small=5, broken=0, large=500)
    (row,) = queue_status(desk.state, is_led=True)["versions"]
    table = desk.health().loc[1].to_dict()
    assert {name: row[name] for name in table} == table
    assert (problems(desk), problems(desk, 3600), problems(desk, 0)) == ([], [], ["long_wait"])


def test_a_retried_case_has_waited_since_its_retry(desk):
    add(desk, broken=0)
    desk.pause()
    before = time.time()
    desk.retry()
    assert 0 < queue_status(desk.state, is_led=True)["longest_wait"]["case"] <= time.time() - before


def test_failing_polls_are_a_problem(lab):
    @hx.node
    def tickets():
        raise ConnectionError(PRIVATE)

    desk = open_desk(lab, "book", tickets, solve, every=60)
    desk.feed.wait(lambda state: state.queue.polls.failures, PATIENCE)
    assert problems(desk) == ["failing_polls"]
    assert PRIVATE not in json.dumps(queue_status(desk.state, is_led=True))


@pytest.mark.parametrize(("text", "seconds"), [("0", 0), ("90", 90), ("30m", 1800), ("1.5h", 5400), ("2d", 2 * DAY)])
def test_a_wait_has_seconds_or_a_unit(text, seconds):
    assert parse_wait(text, "--max-wait") == seconds


@pytest.mark.parametrize("text", ["", "-1", "nan", "4 weeks"])
def test_any_other_wait_is_refused(shell, text):
    assert "--max-wait takes seconds" in shell("health", "desk", f"--max-wait={text}", code=2)


@pytest.mark.slow
def test_health_and_doctor_say_that_a_queue_has_no_leader_and_do_not_lead_it(shell):
    with lab_in(shell.home) as lab:
        desk = desk_in(lab, shell.home)
        add(desk, small=5)
        assert json.loads(shell.elsewhere("health", "desk", "--json"))["ok"]
        desk.pause()
        seq = desk.state.seq
    shell.environment["COLUMNS"] = "80"
    text = shell("health", "desk", code=1)
    assert "no leader" in text
    assert max(map(len, text.splitlines())) <= 80
    assert "queue desk has no leader" in shell("doctor", "--port", "0")
    with hx.Lab(store=f"sqlite:///{shell.home}/.hexdag/lab.db", leader=False) as lab:
        assert lab.open_run("desk").state.seq == seq


@pytest.mark.slow
def test_a_server_shows_the_status_to_a_token_or_a_login(shell, desk):
    add(desk, small=5, broken=0)
    (shell.home / "users.json").write_text('{"prometheus": "s3cret"}')
    server = shell.start("serve", "--port", "0", "--basic-auth", "users.json")
    address = next(line for line in server.stdout if "token=" in line).split()[-1]
    root, _, token = address.partition("/?token=")
    with httpx.Client(base_url=root, timeout=PATIENCE) as client:
        for path in ("/metrics", "/api/health"):
            assert client.get(path).status_code == 401
            assert client.get(path, auth=("prometheus", "guess")).status_code == 401
        assert client.get("/api/state", auth=("prometheus", "s3cret")).status_code == 401
        text = client.get("/metrics", headers={"Authorization": f"Bearer {token}"}).text
        samples = [sample for family in text_string_to_metric_families(text) for sample in family.samples]
        values = {(sample.name, *sample.labels.values()): sample.value for sample in samples}
        assert (values["hexdag_queue_ok", "desk"], values["hexdag_queue_cases", "desk", "failed"]) == (1, 1)
        assert client.get("/api/health", auth=("prometheus", "s3cret")).json()["queues"][0]["ok"]
        client.post("/login", data={"username": "prometheus", "password": "s3cret"})
        assert client.get("/api/health?queue=desk").json()["versions"][0]["failed"] == 1
        assert client.get("/api/health?queue=dusk").status_code == 409
        assert client.get("/metrics?max_wait=soon").status_code == 400


class Mailbox:
    """Gets the notices of labs, on a clock that a test moves."""

    def __init__(self, monkeypatch):
        self.got, self.shift = [], 0
        clock = SimpleNamespace(time=lambda: time.time() + self.shift, monotonic=time.monotonic)
        monkeypatch.setattr(notifier, "time", clock)
        monkeypatch.setattr(notifier.Notifier, "_main", lambda self: None)
        monkeypatch.setattr(hx.Webhook, "deliver", lambda hook, notice: self.got.append(notice.body))
        monkeypatch.setenv("HOOK_SECRET", "secret")

    def news(self, lab, kind, *, after=0):
        self.shift += after
        lab.notify(hx.Webhook("http://127.0.0.1/unused", secret="HOOK_SECRET"), about=[kind])._look()
        got, self.got = self.got, []
        return got


def test_people_hear_once_of_a_request_that_has_waited_for_a_day(tmp_path, monkeypatch):
    mailbox = Mailbox(monkeypatch)
    with lab_in(tmp_path) as lab:
        add(desk_in(lab, tmp_path), first=500, second=600)
        assert mailbox.news(lab, "reminder", after=DAY - 600) == []
    with lab_in(tmp_path) as lab:  # the day has ended while nobody led
        desk = lab.attach("desk")
        (body,) = mailbox.news(lab, "reminder", after=1200)
        assert "2 requests have waited for 24 h" in as_message(body)[1]
        assert mailbox.news(lab, "reminder", after=DAY) == []
    with lab_in(tmp_path) as lab:
        desk = lab.attach("desk")
        assert mailbox.news(lab, "reminder") == []
        add(desk, third=700)
        assert [body["count"] for body in mailbox.news(lab, "reminder")] == [3]


def test_failed_cases_of_the_quiet_hour_are_told_when_it_ends(tmp_path, monkeypatch):
    mailbox = Mailbox(monkeypatch)
    with lab_in(tmp_path) as lab:
        desk = desk_in(lab, tmp_path)
        add(desk, first=0)
        assert [body["count"] for body in mailbox.news(lab, "failed")] == [1]
        add(desk, second=0, third=0)
        assert mailbox.news(lab, "failed") == []
    with lab_in(tmp_path) as lab:
        lab.attach("desk")
        assert mailbox.news(lab, "failed", after=3000) == []
        (body,) = mailbox.news(lab, "failed", after=600)
        assert body["count"] == 3
        assert PRIVATE not in json.dumps(body)
        assert mailbox.news(lab, "failed", after=DAY) == []


def make_worse(desk):
    add(desk, **{f"early{number}": 1 for number in range(30)})
    change_to(desk, solve_nothing)
    add(desk, **{f"late{number}": 1 for number in range(5)})
    assert worse_now(desk.state) is not None


@pytest.mark.slow
def test_worse_is_told_once_even_if_the_leader_has_died_before_sending_it(tmp_path, monkeypatch):
    mailbox = Mailbox(monkeypatch)
    with lab_in(tmp_path) as lab:
        make_worse(desk_in(lab, tmp_path))
    for expected in (["queue desk is worse since v2"], []):
        with lab_in(tmp_path) as lab:
            lab.attach("desk")
            assert [body["summary"] for body in mailbox.news(lab, "needed")] == expected
            assert mailbox.news(lab, "needed", after=DAY) == []


@pytest.mark.slow
def test_health_says_how_to_leave_a_worse_version(shell, desk):
    make_worse(desk)
    text = shell.elsewhere("health", "desk")
    assert "`hexdag-lab revert desk 1` goes back to v1" in text
    assert text.splitlines()[-1] == "no other problems found"


def test_the_log_has_versions_outages_and_verdicts_but_no_case(lab, desk, monkeypatch):
    monkeypatch.setattr(outages, "FIRST_INTERVAL", 0.01)
    log = []
    connection_of(lab).client.on_commit = ServiceLog(log.append).write
    add(desk, **{f"early{number}": 1 for number in range(30)})
    assert log == []
    change_to(desk, solve_nothing)
    add(desk, **{f"late{number}": 1 for number in range(12)}, good=2)
    until(lambda: len(log) >= 4)
    beginnings = ["v2 runs from now on", "v2 by desk/p1 is worse", "outage: 10 cases", "the outage is over"]
    for line, beginning in zip(log, beginnings, strict=True):
        assert line.startswith(f"queue desk: {beginning}")
        assert not any(word in line for word in (PRIVATE, "late"))


@hx.tool(read_only=True)
def look_up(is_down):
    if is_down:
        raise PermissionError(f"401: {PRIVATE}")


@hx.node(each="tickets")
def solve_politely(is_down):
    try:
        look_up(is_down)
    except PermissionError:  # as a framework does, which hands the error to its model
        return "Sorry"
    return "Done"


@pytest.mark.slow
def test_a_tool_that_keeps_failing_is_counted_and_named_but_is_no_problem(lab, shell):
    desk = lab.queue("desk", hx.Dag.of(solve_politely), concurrency=1)
    add(desk, fine=False, **{f"T{number}": True for number in range(4)})
    assert queue_status(desk.state, is_led=True)["failing_tools"] == []
    add(desk, fifth=True)
    status = queue_status(desk.state, is_led=True)
    assert status["ok"]
    assert status["failing_tools"] == [{"tool": "look_up", "calls": 5, "error": "PermissionError"}]
    assert desk.health().loc[1, ["cases", "failed", "tool_errors"]].tolist() == [6, 0, 5]
    assert b'tool_errors_in_a_row{queue="desk",tool="look_up"} 5' in metrics_text([status])
    assert len(health_page(desk.state)["failing_tools"]) == 1
    text = shell.elsewhere("health", "desk")
    assert "look_up keeps failing" in text
    assert PRIVATE not in text
    add(desk, mended=False)
    assert queue_status(desk.state, is_led=True)["failing_tools"] == []


def test_a_case_that_hangs_is_a_long_wait(lab, tmp_path):
    @hx.node(each="tickets")
    def hang(ticket, book):
        wait_for_line(book, "go on")

    book = str(tmp_path / "book")
    desk = open_desk(lab, book, hang)
    desk.add({"T1": 1})
    desk.feed.wait(lambda state: state.queue.count("running"), PATIENCE)
    assert (problems(desk, 3600), problems(desk, 0)) == ([], ["long_wait"])
    write(book, "go on")
    settle(desk)
    assert problems(desk, 0) == []


@pytest.mark.parametrize(("adapts", "waited"), [(False, 600), (True, 0)])
def test_a_queue_without_workers_waits_from_their_loss_unless_its_cluster_adapts(desk, adapts, waited):
    add(desk, small=5)
    state = desk.state
    state = evolve(state, ev.PoolOffered(state.seq + 1, time.time() - 600, 0, 0, adapts=adapts))
    status = queue_status(state, is_led=True, max_wait=60)
    assert status["longest_wait"]["workers"] == pytest.approx(waited, abs=30)
    assert status["ok"] is adapts


@pytest.mark.slow
def test_a_webhook_adds_cases_with_a_login_but_not_with_a_cookie(shell, lab, desk):
    lab.add_agent(hx.Agent("helpdesk", role="orchestrator"))
    until(lambda: "helpdesk" in desk.state.seats)
    (shell.home / "users.json").write_text('{"helpdesk": "s3cret", "prometheus": "s3cret"}')
    server = shell.start("serve", "--port", "0", "--basic-auth", "users.json")
    address = next(line for line in server.stdout if "token=" in line).split()[-1]
    body = {"queue": "desk", "cases": {"T1": 5}}
    with httpx.Client(base_url=address.partition("/?token=")[0], timeout=PATIENCE) as client:
        assert client.post("/api/add", json=body, auth=("helpdesk", "guess")).status_code == 401
        assert client.post("/api/add", json=body, auth=("prometheus", "s3cret")).status_code == 409
        client.post("/login", data={"username": "helpdesk", "password": "s3cret"})
        assert client.get("/api/health").status_code == 200
        assert client.post("/api/add", json=body).status_code == 401
        assert client.post("/api/add", json=body, auth=("helpdesk", "s3cret")).json()["added"] == ["T1"]
