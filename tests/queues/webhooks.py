"""The manual's deploy under a stream of webhooks: a service that is restarted, and two `hexdag-lab serve`."""

import itertools
import json
import subprocess
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from urllib.error import HTTPError
from urllib.request import ProxyHandler, Request, build_opener

import hexdag_lab as hx
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.lab.admin.storage_admin import audit
from tests.queues.walking import ME, lines, write
from tests.runtime.failover import LEADS, served
from tests.runtime.kit import until

PATIENCE = 120.0
SERVERS = 2


@hx.tool
def reply(book: str, key: str) -> None:
    write(book, f"reply {key}")


@hx.node(each="tickets")
def solve(ticket: str, book: str) -> None:
    reply(book, ticket)


class Helpdesk:
    """Posts each key once, and notes the status of the answer."""

    def __init__(self, addresses):
        self._addresses, self._numbers = addresses, itertools.count()
        self.answers = {}

    def post(self):
        number = next(self._numbers)
        key = f"T{number}"
        root, _, token = self._addresses[number % SERVERS].partition("/?token=")
        body = json.dumps({"queue": "desk", "cases": {key: key}}).encode()
        request = Request(f"{root}/api/add", body, {"Authorization": f"Bearer {token}"})
        try:
            with build_opener(ProxyHandler({})).open(request, timeout=PATIENCE) as answer:
                self.answers[key] = answer.status if json.load(answer)["added"] == [key] else "200, but not added"
        except HTTPError as error:
            with error:
                self.answers[key] = f"{error.code} {error.read().decode()}"

    def post_at_once(self, count):
        with ThreadPoolExecutor(count) as threads:
            for posting in [threads.submit(self.post) for _ in range(count)]:
                posting.result()

    def await_answers(self, count):
        total = len(self.answers) + count
        until(lambda: len(self.answers) >= total, "answers to webhooks", PATIENCE)

    @contextmanager
    def streaming(self, at_once, pause=0.0):
        stop = threading.Event()

        def stream():
            while not stop.wait(pause):
                self.post_at_once(at_once)

        with ThreadPoolExecutor(1) as thread:
            posting = thread.submit(stream)
            try:
                yield
            finally:
                stop.set()
            posting.result()


class Site:
    """A queue that nobody leads yet, and its helpdesk."""

    def __init__(self, store, book, start_service, helpdesk):
        self.store, self._book, self._start_service, self.helpdesk = store, book, start_service, helpdesk

    def start(self, command):
        service = self._start_service(command)
        until(lambda: LEADS in service.said or service.process.poll() is not None, "the service", PATIENCE)
        assert f"{LEADS}, and resumes desk" in service.said, service.said
        return service

    def deploy(self, command):
        """Run a service until it works, stop it, and let some more arrive while nobody leads."""
        service = self.start(command)
        self._await_reply()
        self.helpdesk.await_answers(8)
        service.process.terminate()
        assert service.process.wait(PATIENCE) == 0, service.said
        self.helpdesk.await_answers(8)

    def _await_reply(self):
        count = len(lines(self._book, "reply"))
        until(lambda: len(lines(self._book, "reply")) > count, "a reply", PATIENCE)

    def faults(self):
        """Wait until a service has worked off the queue, and list what has gone wrong."""
        answers = self.helpdesk.answers
        with hx.Lab(store=self.store, leader=False, owner=ME) as lab:
            desk = lab.queue("desk")
            while left := queue_of(desk.state).count("waiting"):  # a long backlog may take longer than PATIENCE
                desk.feed.wait(lambda state: queue_of(state).count("waiting") < left, PATIENCE)
            questions = desk.wait_for_inbox(PATIENCE)
        replies = Counter(line.split()[1] for line in lines(self._book, "reply"))
        return [
            *(f"{key} got {answer}" for key, answer in answers.items() if answer != 200),
            *(f"{key} ran {replies[key]} times" for key in answers if answers[key] == 200 and replies[key] != 1),
            *(f"a person is asked: {question}" for question in questions),
            *map(str, audit(self.store, "desk").findings),
        ]


@contextmanager
def site_in(folder, *service_options):
    book, store = str(folder / "book"), f"sqlite:///{folder}/lab.db"
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        lab.queue("desk", hx.Dag.of(solve), inputs={"book": book})
    command = [sys.executable, "-m", "hexdag_lab", "serve", "--store", store, "--port", "0", "--json", "--agent", ME]
    with ExitStack() as stack:
        servers = []
        for _ in range(SERVERS):  # each ends when its input is closed
            server = subprocess.Popen(command, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            servers.append(stack.enter_context(server))
        helpdesk = Helpdesk([json.loads(server.stdout.readline())[ME] for server in servers])
        yield Site(store, book, stack.enter_context(served(folder, store, service_options, ())), helpdesk)
