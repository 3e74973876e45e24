"""A server's queries across processes: a kernel that dies, a service, and a cluster of one's own."""

import os
import pickle
import signal
import socket
import tracemalloc
from contextlib import closing, suppress
from dataclasses import replace

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.surroundings import with_all_fields
from hexdag_lab.runtime.pools.local.cluster import OwnCluster
from hexdag_lab.worker.databases import server_query
from hexdag_lab.worker.databases.database import with_databases
from hexdag_lab.worker.databases.server import ServerLocation
from hexdag_lab.worker.surroundings.process import here
from tests.agents.llm.computing.kit import COMPUTES
from tests.lab.connection.leaders import leader
from tests.notebooks.kernels import Kernel
from tests.postgres import PASSWORD
from tests.runtime.kit import until

from .kit import MORE, PATIENCE, SHOP, SUM, TOTAL, ask, engine_for

pytestmark = [*COMPUTES, pytest.mark.server, pytest.mark.slow]


@pytest.fixture
def shop(postgres):
    return postgres.new_database(SHOP)


@hx.node
def amount(shop):
    return int(shop.query("select sum(amount) from purchases").iloc[0, 0])


@pytest.mark.dask
def test_a_service_needs_the_kernels_engine_but_not_for_a_variable(team, postgres, shop, tmp_path):
    url, store = postgres.url(shop), f"sqlite:///{tmp_path}/lab.db"
    has_sleeper = f"select 1 from pg_stat_activity where datname = '{shop}' and wait_event = 'PgSleep'"
    with closing(Kernel(tmp_path)) as kernel:
        kernel.run(f"import os, sqlalchemy\nos.environ['SHOP_URL'] = {url!r}\nshop = sqlalchemy.create_engine({url!r})")
        kernel.run(team.first_cell(f"controller='process', store={store!r}", pool="dask"))
        service = leader(store)
        try:
            kernel.run(TOTAL)
            kernel.run("anywhere = hx.Database.from_environment('SHOP_URL')")
            kernel.run(f"%%ask unattended(anywhere)\nCompute <{SUM.replace('shop', 'anywhere')}>")
            run_id = kernel.run(
                f"assert total.result({PATIENCE}) == unattended.result({PATIENCE}) == 3\nprint(total._run.id)"
            ).text
            kernel.run("""sleeper = hx.NodeSpec("sleeper", lambda shop: shop.query("select pg_sleep(900)"))
lab.start(hx.Dag.of(sleeper), inputs={"shop": shop}, run_id="sleeping");""")
            until(lambda: postgres.execute(has_sleeper), seconds=PATIENCE)
            os.kill(int(kernel.run("print(os.getpid())").text), signal.SIGKILL)
            until(lambda: not postgres.execute(has_sleeper), seconds=PATIENCE)

            postgres.execute(MORE, shop)
            calls = team.calls
            with hx.Lab(store=store, leader=False) as lab:
                with pytest.raises(hx.RunFailed, match=r"the program that gave the engine .* has ended"):
                    lab.open_run("sleeping").wait(PATIENCE)
                run = lab.open_run(run_id.split()[-1])
                assert run.result("total") == 3
                run.rerun("unattended")
                run.rerun("total")
                until(lambda: run.state.nodes["total"].state is hx.NodeState.SUSPENDED, seconds=PATIENCE)
                until(lambda: run.state.nodes["unattended"].state is hx.NodeState.SUCCEEDED, seconds=PATIENCE)
                assert run.result("unattended") == 43
                hx.Database(engine_for(url))
                assert (lab.attach(run.id).wait(PATIENCE)["total"], team.calls) == (43, calls)
        finally:
            with suppress(ProcessLookupError):
                os.kill(service, signal.SIGTERM)


@pytest.mark.dask
def test_a_cluster_of_ones_own_needs_the_variable_and_its_sandbox_lacks_it(serve, postgres, shop, monkeypatch, request):
    url = postgres.url(shop)
    monkeypatch.setenv("SHOP_URL", url)
    cluster = OwnCluster(workers=1, tls=False)
    cluster.start()
    request.addfinalizer(cluster.stop)
    with hx.Lab(pool=cluster.address, store="memory://") as lab:
        look = "import os\nprint('has', 'it:', 'SHOP_URL' in os.environ, vars(shop))"
        run, model = ask(lab, serve, hx.Database.from_environment("SHOP_URL"), look)
        assert run.wait(PATIENCE)["answer"] == 3
        monkeypatch.setenv("LATE_URL", url)
        for given, problem in [
            (engine_for(url), "give hx.Database.from_environment"),
            (hx.Database.from_environment("LATE_URL"), "on worker .* LATE_URL is not set"),
        ]:
            run, unasked = ask(lab, serve, given)
            with pytest.raises(hx.RunFailed, match=problem):
                run.wait(PATIENCE)
            assert not unasked.asked
    assert "has it: False" in model.asked[-1].prompt
    assert PASSWORD not in model.asked[-1].prompt


def test_a_variable_is_checked_like_an_engine_and_no_message_shows_it(lab, postgres, shop, monkeypatch):
    problems = {"": "SHOP_URL is not set", f"clerk:{PASSWORD}": "no URL", "sqlite:///shop.db": "names a file"}
    for url, problem in problems.items():
        monkeypatch.setenv("SHOP_URL", url)
        with pytest.raises(hx.Refused, match=problem) as refused:
            hx.Database.from_environment("SHOP_URL")
        assert PASSWORD not in str(refused.value)
    with pytest.raises(ValueError, match="the name of a variable"):
        hx.Database.from_environment(postgres.url(shop))
    monkeypatch.setenv("SHOP_URL", postgres.url(shop, "admin"))
    with pytest.raises(hx.Refused, match=r"from_environment\('SHOP_URL', read_only_account=True\)"):
        with_databases(hx.Database.from_environment("SHOP_URL"))
    vouched = hx.Database.from_environment("SHOP_URL", read_only_account=True)
    assert lab.start(hx.Dag.of(amount), inputs={"shop": vouched}).wait(PATIENCE)["amount"] == 3


def test_an_input_of_0_12_goes_on_with_an_engine_of_its_search_path(lab, postgres, shop):
    postgres.execute("create schema old; create table old.purchases as select 7 as amount", shop, "clerk")
    stored = ServerLocation("postgresql", "127.0.0.1", str(postgres.port), shop, "clerk", search_path="old")
    hx.Database(engine_for(postgres.url(shop)))
    run = lab.start(hx.Dag.of(amount), inputs={"shop": hx.Database(stored)})
    until(lambda: run.state.nodes["amount"].state is hx.NodeState.SUSPENDED, seconds=PATIENCE)
    hx.Database(engine_for(postgres.url(shop), connect_args={"options": "-c search_path=old"}))
    assert run.wait(PATIENCE)["amount"] == 7


def test_the_logins_that_0_12_has_stored_are_dropped():
    stored = replace(here(), engine_sockets={"postgresql://clerk@host/shop": PASSWORD.encode()})
    assert PASSWORD.encode() not in pickle.dumps(with_all_fields(stored))


def test_a_server_that_stops_answering_fails_a_query_in_time(postgres, shop, monkeypatch):
    from sqlalchemy import event

    engine = engine_for(postgres.url(shop))
    database = with_databases(engine)
    monkeypatch.setattr(server_query, "CONNECT_SECONDS", 0.2)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        event.listen(engine, "do_connect", lambda *given: given[-1].update(port=silent.getsockname()[1]))
        with pytest.raises(hx.HexdagError, match="has not answered"):
            database.query("select 1")


def test_the_giving_process_holds_few_rows_at_a_time(lab, serve, postgres, shop):
    wide = "print('rows', len(shop.query(\"select repeat('x', 100000) from generate_series(1, 1000)\")))"
    run, model = ask(lab, serve, engine_for(postgres.url(shop)), "pass", wide)
    until(lambda: model.asked, seconds=PATIENCE)
    tracemalloc.start()
    try:
        run.wait(PATIENCE)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert "rows 1000" in model.asked[-1].prompt
    assert peak < 30e6, "the rows have 100 MB"
