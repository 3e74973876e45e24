"""Programs with several agents work in a queue as they are: with a vote, a restart, and their agents' names.

Rows whose library is missing are skipped. `make test-frameworks` has them.
"""

import sys
import time
import warnings
from contextlib import suppress
from pathlib import Path

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.queues.troubles import describe_load_failures
from tests.tools.desk import ME, lines, until
from tests.tools.providers import Provider
from tests.tools.teams import BIND, OWN_PACKAGE, REFUND, TEAMS, answer, use_bytes_as_tokens
from tests.worker.notebook_cells import new_notebook

pytestmark = pytest.mark.slow
TICKETS = {"T1": "O-1 is broken", "T2": "O-2 is late"}
PATIENCE = 200


def answer_first_search_last(request):
    if "in source 0" in request and "You search" in request:
        time.sleep(0.5)  # as a slow model
    return answer(request)


@pytest.fixture
def provider(monkeypatch, tmp_path):
    with Provider(answer_first_search_last) as server:
        addresses = dict.fromkeys(["OPENAI_BASE_URL", "OPENAI_API_BASE_URL"], server.url)
        # A request to any other host then shows in `server.asked`.
        proxies = {"https_proxy": server.url, "http_proxy": server.url, "no_proxy": "127.0.0.1"}
        quiet = {"LANGSMITH_TRACING": "false", "OTEL_SDK_DISABLED": "true", "OPENAI_AGENTS_DISABLE_TRACING": "1"}
        for name, value in (addresses | proxies | quiet | {"OPENAI_API_KEY": "invented"}).items():
            monkeypatch.setenv(name, value)
        with suppress(ImportError):
            use_bytes_as_tokens(monkeypatch)
        monkeypatch.chdir(tmp_path)
        yield server


@pytest.fixture
def cells(provider, monkeypatch, tmp_path, book):
    (tmp_path / "own_desk.py").write_text(OWN_PACKAGE)
    monkeypatch.syspath_prepend(tmp_path)
    run = new_notebook(monkeypatch, tmp_path)
    run(f"BOOK = {book!r}", REFUND)
    yield run
    sys.modules.pop("own_desk", None)


def skip_without_libraries(team):
    pytest.importorskip(team.library)
    if team is TEAMS["own_package"]:
        pytest.importorskip("pydantic_settings")


def dag_of(cells, team):
    return cells(team.cell, f"dag = hx.Dag.of(hx.NodeSpec('solve', solve, each='tickets', {team.options}))")["dag"]


@pytest.mark.parametrize("name", TEAMS)
def test_a_team_serves_a_queue_and_repeats_nothing_after_a_restart(name, cells, provider, book, tmp_path):
    team = TEAMS[name]
    skip_without_libraries(team)
    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db", "owner": ME}
    with warnings.catch_warnings(record=True, action="always", category=UserWarning) as warned:
        with hx.Lab(**options) as lab:
            desk = lab.queue("desk", dag_of(cells, team))
            desk.add(TICKETS)
            requests = desk.wait_for_inbox(PATIENCE)
            assert [case.error for case in desk.cases.values()] == [None, None]
            arguments = {each.step.item: each.step.arguments for each in requests}
            assert arguments == {"T1": {"order": "O-1"}, "T2": {"order": "O-2"}}
        with hx.Lab(**options) as lab:
            desk = lab.queue("desk", dag_of(cells, team))
            for request in requests:
                lab.proposal(request.id).vote(ME, "approve")
            assert not desk.wait_for_inbox(PATIENCE)
            assert [case.state for case in desk.cases.values()] == ["done", "done"]
            assert any(call.replayed for call in desk.calls)
            speakers = {turn.speaker for turn in desk.conversation("solve", item="T1").turns}
            unmarked = set(desk.state.steps.of_node("solve").unmarked)
    assert sorted(lines(book)) == ["O-1", "O-2"]
    assert len(provider.asked) == team.calls * len(TICKETS)
    assert not Path("live.db").exists()
    assert not unmarked
    assert not [str(each.message) for each in warned if each.category is UserWarning]
    assert team.speakers <= speakers


def test_the_bank_is_told_where_its_connection_belongs(cells, lab):
    pytest.importorskip("pydantic_ai")
    with pytest.raises(hx.HexdagError, match=r"(?s)connection.*setup="):
        lab.queue("desk", dag_of(cells, TEAMS["bank"]._replace(options="")))


@pytest.mark.dask
def test_a_session_that_a_cell_has_bound_is_named_and_reaches_a_worker_through_setup(cells, book):
    team = TEAMS["own_package"]
    skip_without_libraries(team)
    with hx.Lab(store="memory://", workers=1, owner=ME) as lab:
        unbound = lab.queue("unbound", dag_of(cells, team))
        unbound.add({"T1": TICKETS["T1"]})
        until(lambda: "`SessionLocal` of the module" in describe_load_failures(unbound.state))
        unbound.pause()
        cells(BIND)
        desk = lab.queue("desk", dag_of(cells, team._replace(options="setup=bind")))
        desk.add({"T0": "O-0 is broken"})
        desk.wait(PATIENCE)
    assert (lines(book), Path("staging.db").exists(), Path("live.db").exists()) == (["O-0"], True, False)
