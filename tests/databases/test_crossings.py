"""A server where it meets other features: queues, trials, dry runs, secrets, and a server that hangs."""

import os
import signal

import pytest

import hexdag_lab as hx
from hexdag_lab.worker.databases.given_engines import given_engines
from tests.agents.llm.computing.kit import COMPUTES
from tests.runtime.kit import until

from .kit import MORE, PATIENCE, SHOP, ask, engine_for

pytestmark = [*COMPUTES, pytest.mark.server, pytest.mark.slow]


@pytest.fixture
def shop(postgres, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return postgres.new_database(SHOP + "create schema eu; create table eu.purchases as select 700 as amount")


@hx.node(each="numbers", params={"factor": 1})
def share(number, shop, factor):
    return factor * number * int(shop.query("select sum(amount) from purchases").iloc[0, 0])


def open_desk(lab, url, **options):
    return lab.queue("desk", hx.Dag.of(share), inputs={"shop": engine_for(url, **options)})


def test_a_queue_goes_on_after_a_restart_with_its_engine_or_a_fitting_one(postgres, shop):
    url = postgres.url(shop)
    for number in (1, 2, 3):
        given_engines.__init__()  # as in a new process
        with hx.Lab(pool="inline") as lab:
            desk = open_desk(lab, url) if number < 3 else lab.queue("desk")
            desk.add({f"case{number}": number})
            if number == 3:
                with pytest.raises(TimeoutError, match="waits for a connection"):
                    desk.wait(2)
                hx.Database(engine_for(url))
            assert (desk.wait(PATIENCE)["share"][f"case{number}"], list(desk.inbox())) == (3 * number, [])


@pytest.mark.parametrize("pool", ["inline", pytest.param("dask", marks=pytest.mark.dask)])
def test_cases_wait_while_the_engine_of_a_working_queue_is_gone(postgres, shop, pool):
    with hx.Lab(pool=pool, store="memory://") as lab:
        desk = open_desk(lab, postgres.url(shop))
        desk.add({"first": 1})
        desk.wait(PATIENCE)
        given_engines.__init__()  # as if its process had ended
        desk.add({"second": 2})
        until(lambda: desk.state.queue.unloadable, seconds=PATIENCE)
        hx.Database(engine_for(postgres.url(shop)))
        assert dict(desk.wait(PATIENCE)["share"]) == {"first": 3, "second": 6}


def test_a_queue_takes_another_engine_only_once_that_is_approved(postgres, shop):
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        open_desk(lab, postgres.url(shop))
        desk = open_desk(lab, postgres.url(shop), connect_args={"options": "-c search_path=eu"})
        desk.add({"before": 1})
        desk.wait(PATIENCE)
        (change,) = desk.inbox()
        change.test().wait(PATIENCE)
        assert "1 with other results" in change.to_markdown()
        change.vote("dana", "approve")
        desk.add({"after": 1})
        desk.wait(PATIENCE)
        desk.revert(to=1)
        desk.add({"reverted": 1})
        assert dict(desk.wait(PATIENCE)["share"]) == {"before": 3, "after": 700, "reverted": 3}


@pytest.mark.parametrize("dry_run", [False, True])
def test_a_map_and_its_trial_have_the_engine(lab, postgres, shop, dry_run):
    run = lab.start(
        hx.Dag.of(share), inputs={"numbers": [1, 2], "shop": engine_for(postgres.url(shop))}, dry_run=dry_run
    )
    assert run.wait(PATIENCE)["share"] == [3, 6]

    @hx.node(each="numbers", name="share", params={"factor": 1})
    def count(number, shop, factor):
        return factor * number * len(shop.query("select * from purchases"))

    assert run.try_out(count, items=2)["share"] == [2, 4]


def test_a_node_may_pass_its_database_on(lab, postgres, shop):
    pick = hx.NodeSpec("shop", lambda shops: shops[1])
    shops = [
        engine_for(postgres.url(shop), connect_args={"options": f"-c search_path={path}"}) for path in ("public", "eu")
    ]
    run = lab.start(hx.Dag.of(pick, share), inputs={"numbers": [1], "shops": shops})
    assert run.wait(PATIENCE)["share"] == [700]


def test_no_try_shows_a_password_from_a_server(lab, serve, postgres):
    users = "create table users as select 'ada' as name, 'Marmalade-4' as password"
    engine = engine_for(postgres.url(postgres.new_database(SHOP + users)))
    tries = ["print(shop.query('select * from users'))", "shop.query('select password::int from users')"]
    run, model = ask(lab, serve, engine, *tries)
    assert run.wait(PATIENCE)["answer"] == 3
    prompt = model.asked[-1].prompt
    assert ("Marmalade" in prompt, prompt.count("hidden>#1")) == (False, 2)


def test_a_server_that_hangs_in_a_query_costs_only_that_try(lab, serve, postgres, shop):
    sleeper = f"select pid from pg_stat_activity where datname = '{shop}' and wait_event = 'PgSleep'"
    run, model = ask(lab, serve, engine_for(postgres.url(shop)), "shop.query('select pg_sleep(900)')", timeout=5)
    until(lambda: postgres.execute(sleeper), seconds=PATIENCE)
    [(backend,)] = postgres.execute(sleeper)
    os.kill(backend, signal.SIGSTOP)
    try:
        assert run.wait(PATIENCE)["answer"] == 3
    finally:
        os.kill(backend, signal.SIGCONT)
    assert "TimeoutError" in model.asked[-1].prompt
    until(lambda: not postgres.execute(f"select 1 from pg_stat_activity where datname = '{shop}'"))


def test_the_polls_of_a_queue_wait_for_their_engine(postgres, shop):
    @hx.node
    def numbers(shop):
        return {f"case{number}": int(number) for number in shop.query("select id from purchases").id}

    with hx.Lab(pool="inline", store="memory://") as lab:
        inputs = {"shop": engine_for(postgres.url(shop))}
        desk = lab.queue("desk", hx.Dag.of(numbers, share), inputs=inputs, every=1)
        desk.wait(PATIENCE)
        given_engines.__init__()  # as if its process had ended
        until(lambda: desk.state.nodes["numbers"].state is hx.NodeState.SUSPENDED, seconds=PATIENCE)
        postgres.execute(MORE, shop)
        hx.Database(inputs["shop"])
        until(lambda: "case3" in desk.cases, seconds=PATIENCE)
        assert desk.wait(PATIENCE)["share"]["case3"] == 3 * 43
