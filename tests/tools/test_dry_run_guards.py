"""A dry run holds back requests, threads and child processes. A real run beside it notices nothing."""

import multiprocessing
import os
import shlex
import subprocess
import sys
import threading
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import httpx
import pytest
import requests

import hexdag_lab as hx
from hexdag_lab.core.runs.dry_run import dry_run_of
from hexdag_lab.worker.steps import dry_requests
from tests.tools.desk import chat, error_of, lines, open_gate, pass_gate, pay, result, start
from tests.tools.planned_refunds import amounts_of, draft
from tests.tools.senders import ACTING_CALLS, send, serving

ROOT = str(Path(__file__).parents[2])


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers["Content-Length"] or 0))
        self.server.seen.append(f"{self.command} {self.path}")
        self.send_response(204)
        self.end_headers()

    do_POST = do_PUT = do_PATCH = do_DELETE = do_GET

    def log_message(self, *args):
        pass


@pytest.fixture
def shop():
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.seen, server.url = [], f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()


def refusals(run, item=None):
    return [step.name for step in run.steps("work", item=item) if step.is_refused]


@pytest.mark.parametrize("library", ["httpx", "async httpx", "requests"])
def test_a_write_is_refused_and_its_item_shows_that_even_if_it_was_caught(lab, shop, library):
    @hx.node(each="methods")
    async def work(method, url):
        with suppress(Exception):
            if library == "async httpx":
                async with httpx.AsyncClient(verify=False) as client:
                    await client.request(method, url, json={"text": "hi"})
            else:
                sys.modules[library].request(method, url, json={"text": "hi"}, verify=False)

    writes = ["POST", "PUT", "PATCH", "DELETE"]
    url = f"{shop.url}/{'s3cret' * 4}/messages?key=s3cret"  # a model's path ends like this too
    run = draft(lab, work, methods={name: name for name in ["GET", *writes]}, url=url)
    result(run)
    assert [line.split()[0] for line in shop.seen] == ["GET"]
    for method in writes:
        assert refusals(run, method) == [f"{method} 127.0.0.1:{shop.server_port}/…/messages"]
    assert run.planned_actions == []


def test_models_lookups_and_allowed_hosts_get_their_posts(any_lab, shop, model):
    @hx.tool(read_only=True)
    def search(url):
        return requests.post(f"{url}/search").status_code

    def work(url, model_url):
        chat(model_url, search(url) and "hello")
        try:
            requests.post(f"{url}/session")
        except Exception:  # as an SDK does
            raise ConnectionError("no network") from None

    host = shop.url.removeprefix("http://")
    assert f'allow=["{host}"]' in error_of(draft(any_lab, work, url=shop.url, model_url=model.url))
    assert (shop.seen, len(model.asked)) == (["POST /search"], 1)
    result(draft(any_lab, work, allow=[host], url=shop.url, model_url=model.url))
    assert shop.seen[-1] == "POST /session"


@pytest.mark.parametrize(
    ("host", "url", "is_allowed"),
    [
        ("Shop.test", "https://shop.test:8443/a", True),
        ("https://shop.test:443/", "https://shop.test/a", True),
        ("[::1]:80", "http://[::1]/a", True),
        ("shop.test:1", "http://shop.test:2", False),
        ("shop.test", "http://api.shop.test", False),
        ("shop.test", "http://shop.test@other.test", False),
        ("https://Shop.test/v1/Search/", "https://shop.test/v1/Search?q=1", True),
        ("shop.test:1/search", "http://shop.test:1/search/orders", True),
        ("shop.test/search", "http://shop.test/searches", False),
        ("shop.test/search", "http://shop.test/refunds", False),
        ("shop.test/search", "http://shop.test/search/%2e%2e/refunds", False),
    ],
)
def test_a_host_and_its_path_are_matched_whole(host, url, is_allowed):
    assert dry_run_of(True, [host]).allows(url) == is_allowed


@pytest.mark.parametrize("library", ["urllib", "urllib3", "http.client", "aiohttp", "smtplib"])
def test_a_write_by_another_library_is_refused(lab, library):
    @hx.node(each="urls")
    def work(url):
        with suppress(Exception):
            send(library, url)

    with serving(library) as server:
        run = draft(lab, work, urls={"a": f"{server.url}/refunds"})
        result(run)
    name = f"MAIL {server.host}" if library == "smtplib" else f"POST {server.host}/refunds"
    assert (len(server.seen), refusals(run, "a")) == (0, [name])


@pytest.mark.parametrize("call", ACTING_CALLS)
def test_a_model_call_that_makes_the_provider_act_is_refused(lab, call):
    path, body = ACTING_CALLS[call]

    @hx.node(each="urls")
    def work(url):
        with suppress(Exception):
            send("requests", url + path, body=body)

    with serving() as server:
        run = draft(lab, work, urls={"a": server.url})
        result(run)
    (name,) = refusals(run, "a")
    assert (len(server.seen), name.split()[-1]) == (0, "conversation" if call == "conversation" else "shop")


def test_a_stand_in_cannot_write(lab, shop):
    def post(url):
        requests.post(url)

    def work(url):
        hx.tool(post, dry_run=post)(url)

    assert "refused" in error_of(draft(lab, work, url=shop.url))
    assert shop.seen == []


def test_a_real_run_at_the_same_time_acts(any_lab, shop, book):
    def work(book, url, own, other):
        open_gate(book, own)
        pass_gate(book, other)
        with ThreadPoolExecutor() as threads:
            threads.submit(pay, book, own)
            threads.submit(requests.post, f"{url}/{own}")
        open_gate(book, f"{own} done")
        pass_gate(book, f"{other} done")

    dry = draft(any_lab, work, book=book, url=shop.url, own="dry", other="real")
    real = start(any_lab, work, book=book, url=shop.url, own="real", other="dry")
    result(dry)
    result(real)
    assert (lines(book), shop.seen, amounts_of(dry), refusals(real)) == (["real"], ["POST /real"], ["dry"], [])


@pytest.mark.filterwarnings("ignore:pay has not run")
@pytest.mark.parametrize("thread", ["left behind", "of the notebook"])
def test_a_thread_outside_of_a_running_node_does_not_act(lab, book, thread):
    def act():
        pass_gate(book)
        try:
            pay(book, 1)
        except hx.NotAllowed:
            open_gate(book, "refused")

    def work():
        if thread == "left behind":
            threading.Thread(target=act).start()
        else:
            open_gate(book)
            pass_gate(book, "refused")

    if thread == "of the notebook":
        threading.Thread(target=act).start()
    result(draft(lab, work))
    open_gate(book)
    pass_gate(book, "refused")
    assert lines(book) == []


EXPORTER = """
def export():
    for batch in ("dry", "real"):
        pass_gate(book, batch)
        requests.post(f"{url}/{batch}").raise_for_status()
        open_gate(book, f"{batch} exported")
"""


def test_an_exporter_of_traces_fails_no_item_and_goes_on_for_a_real_run(lab, shop, book, monkeypatch):
    monkeypatch.setattr(dry_requests.has_served_real_run, "_flag", False)

    def work(book, url, batch):
        if batch == "dry":
            module = {"__name__": "agents.tracing.processors", "book": book, "url": url, "requests": requests}
            module |= {"pass_gate": pass_gate, "open_gate": open_gate}
            exec(EXPORTER, module)
            threading.Thread(target=module["export"]).start()
        open_gate(book, batch)
        pass_gate(book, f"{batch} exported")

    dry = draft(lab, work, book=book, url=shop.url, batch="dry")
    result(dry)
    result(start(lab, work, book=book, url=shop.url, batch="real"))
    assert (shop.seen, refusals(dry)) == (["POST /real"], [])


# -- child processes

CHILD = """
import sys

import requests

import hexdag_lab as hx


@hx.tool
def pay(url, amount):
    requests.get(f"{url}/paid")


@hx.tool(read_only=True)
def search(url):
    requests.post(f"{url}/search")


def main(url):
    search(url)
    pay(url, 7)
    try:
        requests.post(f"{url}/unmarked")
    except hx.NotAllowed:
        pass


if __name__ == "__main__":
    main(sys.argv[1])
"""


@pytest.fixture
def folder(tmp_path, monkeypatch):
    (tmp_path / "dry_child.py").write_text(CHILD)
    monkeypatch.syspath_prepend(tmp_path)
    yield str(tmp_path)
    sys.modules.pop("dry_child", None)


@hx.node(name="work")
def in_child(how, folder, url):
    sys.path.insert(0, folder)
    child = __import__("dry_child")
    command = [sys.executable, child.__file__, url]
    if how == "subprocess":
        subprocess.run(command, check=True, env={"PYTHONPATH": ROOT})
    elif how == "system":
        os.system(shlex.join(command))
    elif how == "joblib":
        import joblib

        joblib.Parallel(2)([joblib.delayed(child.main)(url)])
    else:
        process = multiprocessing.get_context(how).Process(target=child.main, args=[url])
        process.start()
        process.join()


@pytest.mark.process
@pytest.mark.slow
@pytest.mark.parametrize("how", ["fork", "spawn", "forkserver", "subprocess", "system", "joblib"])
def test_a_child_process_lists_its_actions(folder, any_lab, shop, how):
    run = draft(any_lab, in_child, how=how, folder=folder, url=shop.url)
    result(run)
    assert (shop.seen, amounts_of(run), len(refusals(run))) == (["POST /search"], [7], 1)
    if how != "fork":  # where a real run refuses an action
        result(start(any_lab, in_child, how=how, folder=folder, url=shop.url))
        assert shop.seen[2:] == ["GET /paid", "POST /unmarked"]


@pytest.mark.process
@pytest.mark.parametrize("first", [draft, start])
def test_one_process_pool_serves_both_kinds_of_run(folder, lab, shop, first):
    def work(url):
        child = sys.modules["dry_child"]
        child.pool.submit(child.main, url).result()

    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        __import__("dry_child").pool = pool
        for begin in (first, draft, start):
            shop.seen.clear()
            result(begin(lab, work, url=shop.url))
            assert ("GET /paid" in shop.seen) == (begin is start)
