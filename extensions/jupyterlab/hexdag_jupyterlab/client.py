"""Clients of the labs. Each runs `hexdag-lab serve --json` in the lab's own environment, as long as a browser needs it.

That process reads and votes through the lab's store, so it answers even while the lab's kernel is busy. It exits when
this process does, because its standard input is then closed.
"""

from __future__ import annotations

import asyncio
import hashlib
import json
import time
from contextlib import suppress
from typing import Any
from urllib.parse import urlsplit

from tornado.httpclient import AsyncHTTPClient, HTTPClientError, HTTPRequest

from .labs import LiveLab, live_labs

START_TIMEOUT = 60.0  #: seconds for the process to start, which imports all modules of the dashboard
IDLE_TIMEOUT = 120.0  #: seconds without a request after which clients are closed
FIND_INTERVAL = 1.0  #: seconds between two searches for labs
REQUEST_TIMEOUT = 30.0  #: seconds for an answer; a request that waits for changes takes up to 20


class ClientError(Exception):
    """A request was refused or failed: (status, error, fix)."""

    def __init__(self, status: int, error: str, fix: str = "") -> None:
        super().__init__(error)
        self.status, self.error, self.fix = status, error, fix


class Client:
    """The connection to a lab for one agent."""

    def __init__(self, lab: LiveLab, agent: str) -> None:
        self.lab, self.agent = lab, agent
        self.state: dict[str, Any] = {"runs": [], "inbox": []}
        self.problem = ""
        self.address = ""
        self._tried = asyncio.Event()  # set once the process has started or failed
        self._process: asyncio.subprocess.Process | None = None
        # The client that a process shares sends ten requests at once, and each lab has one that waits for changes.
        self._http = AsyncHTTPClient(force_instance=True)

    @property
    def server(self) -> int:
        """The id of the process that serves the dashboard; 0 while none does. A new one has a new address."""
        return self._process.pid if self.address and self._process else 0

    async def watch(self, news: asyncio.Event) -> None:
        """Start the process, and keep `state` up to date; each change sets `news`. Runs until it is cancelled."""
        try:
            while True:
                try:
                    await self._open()
                    await self._follow(news)
                except (ClientError, OSError, ValueError, TimeoutError) as error:
                    self.problem = str(error) or type(error).__name__
                    self._tried.set()
                    news.set()
                await self._end()
                await asyncio.sleep(2)
        finally:
            await self._end()
            self._http.close()

    async def _open(self) -> None:
        command = [self.lab.python, "-m", "hexdag_lab", "serve", "--json", "--port", "0", "--agent", self.agent]
        pipe = asyncio.subprocess.PIPE
        environment = {**self.lab.environment, "HEXDAG_SERVE_MEMBERS_ONLY": "1"}  # a look at the side bar adds nobody
        self._process = await asyncio.create_subprocess_exec(
            *command, cwd=self.lab.directory, env=environment, stdin=pipe, stdout=pipe, stderr=pipe
        )
        assert self._process.stdout is not None
        assert self._process.stderr is not None
        async with asyncio.timeout(START_TIMEOUT):
            line = await self._process.stdout.readline()
        if not line:
            words = (await self._process.stderr.read()).decode("utf-8", "replace").strip().splitlines()
            raise ClientError(
                503, f"hexdag-lab serve did not start: {words[-1] if words else 'there was no error text'}"
            )
        self.address = json.loads(line)[self.agent]
        self._tried.set()
        self._drain = asyncio.create_task(self._process.stderr.read())

    async def _follow(self, news: asyncio.Event) -> None:
        tag = ""
        while True:
            state = await self.ask(f"/api/state?after={tag}")
            if state["tag"] != tag:
                tag, self.state, self.problem = state["tag"], state, ""
                news.set()

    async def opened(self) -> str:
        """The address of the lab's dashboard, once it is running. Raises `ClientError` if it did not start."""
        async with asyncio.timeout(2 * START_TIMEOUT):
            await self._tried.wait()
        if not self.address:
            raise ClientError(503, self.problem or "the connection to the lab was closed", "try again in a moment")
        return self.address

    async def ask(self, path: str, body: Any = None) -> dict[str, Any]:
        """Send a request to the lab's API. Raises `ClientError`."""
        address = urlsplit(await self.opened())
        headers = {"Authorization": f"Bearer {address.query.removeprefix('token=')}"}
        request = HTTPRequest(
            f"{address.scheme}://{address.netloc}{path}", headers=headers, request_timeout=REQUEST_TIMEOUT,
            method="GET" if body is None else "POST", body=None if body is None else json.dumps(body),
        )  # fmt: skip
        try:
            response = await self._http.fetch(request)
        except HTTPClientError as error:
            answer = {}
            with suppress(ValueError, AttributeError):
                answer = json.loads(error.response.body if error.response is not None else b"")
            raise ClientError(error.code, answer.get("error", str(error)), answer.get("fix", "")) from error
        found: dict[str, Any] = json.loads(response.body)
        return found

    async def invite(self, agent: str, folder: str, write: bool) -> str:
        """The change of Jupyter AI's settings in a folder by which an agent of its chat reaches the lab.

        With `write` it is written, and the agent gets its seat. Raises `ClientError`."""
        if self.agent != self.lab.owner:
            raise ClientError(
                403, f"only {self.lab.owner}, whose lab it is, can invite agents", f"ask {self.lab.owner}"
            )
        command = [self.lab.python, "-m", "hexdag_lab", "mcp", "--install", "jupyter-ai"]
        command += [f"--agent={agent}", f"--directory={folder}", *(["--yes"] if write else [])]
        pipe, nothing = asyncio.subprocess.PIPE, asyncio.subprocess.DEVNULL
        process = await asyncio.create_subprocess_exec(
            *command,
            cwd=self.lab.directory,
            env=self.lab.environment,
            stdin=nothing,
            stdout=pipe,
            stderr=pipe,
        )
        try:
            async with asyncio.timeout(START_TIMEOUT):
                change, error = await process.communicate()
        except TimeoutError:
            raise ClientError(504, f"hexdag-lab mcp did not end within {START_TIMEOUT:g} s", "try again") from None
        finally:
            if process.returncode is None:  # after a timeout or a cancellation, it must not go on to write her settings
                with suppress(ProcessLookupError):
                    process.kill()
                await process.wait()
        if process.returncode and (write or not change):
            words = error.decode("utf-8", "replace").strip().splitlines()
            raise ClientError(409, words[-1] if words else f"hexdag-lab mcp ended with {process.returncode}")
        return change.decode("utf-8", "replace").strip()

    async def _end(self) -> None:
        self.address = ""
        process = self._process
        if process is None:
            return
        if process.stdin is not None:
            process.stdin.close()
        try:
            async with asyncio.timeout(5):
                await process.wait()
        except TimeoutError:
            process.kill()
            await process.wait()
        self._process = None  # only now: if `watch` is cancelled during the wait, it must still find the process


class Clients:
    """The clients for all labs, separately for each agent that uses the side bar."""

    def __init__(self, log: Any) -> None:
        self._log = log
        self._clients: dict[tuple[str, str], tuple[Client, asyncio.Task[None]]] = {}
        self._news: dict[str, asyncio.Event] = {}
        self._last_request: dict[str, float] = {}
        self._finding: asyncio.Task[None] | None = None

    def seen_by(self, agent: str) -> dict[str, Any]:
        """All labs as an agent sees them; "" means each lab's owner."""
        labs = [
            {
                "id": client.lab.id, "name": client.lab.name, "where": client.lab.where, "agent": client.agent,
                "problem": client.problem, "runs": client.state["runs"], "inbox": client.state["inbox"],
                "expired": client.state.get("expired", []), "questions": client.state.get("questions", []),
                "server": client.server,
            }
            for (_, viewer), (client, _) in sorted(self._clients.items(), key=lambda item: item[1][0].lab.name)
            if viewer == agent
        ]  # fmt: skip
        tag = hashlib.sha256(json.dumps(labs, sort_keys=True).encode()).hexdigest()[:16]
        return {"labs": labs, "tag": tag}

    async def news(self, agent: str, tag: str, timeout: float) -> dict[str, Any]:
        """The labs as an agent sees them. Waits until they differ from `tag`, at most `timeout` seconds."""
        give_up = time.monotonic() + timeout
        event = self._news.setdefault(agent, asyncio.Event())
        while True:
            self._keep_alive(agent)
            event.clear()
            state = self.seen_by(agent)
            left = give_up - time.monotonic()
            if state["tag"] != tag or left <= 0:
                return state
            with suppress(TimeoutError):
                await asyncio.wait_for(event.wait(), left)

    async def client(self, lab: str, agent: str) -> Client:
        """The client for a lab, by the lab's id. Raises `ClientError`."""
        self._keep_alive(agent)
        if (lab, agent) not in self._clients:
            await self._find()
        found = self._clients.get((lab, agent))
        if found is None:
            raise ClientError(404, f"lab {lab!r} is not open on this machine", "choose one of the labs in the side bar")
        return found[0]

    def _keep_alive(self, agent: str) -> None:
        self._last_request[agent] = time.monotonic()
        if self._finding is None or self._finding.done():
            self._finding = asyncio.create_task(self._keep_finding())

    async def _keep_finding(self) -> None:
        while self._last_request:
            for agent, looked in list(self._last_request.items()):
                if time.monotonic() - looked > IDLE_TIMEOUT:
                    del self._last_request[agent]
            await self._find()
            await asyncio.sleep(FIND_INTERVAL)

    async def _find(self) -> None:
        """Open clients for new labs, and close those of labs that are closed or no longer shown."""
        labs = await asyncio.to_thread(live_labs)
        wanted = {(lab.id, agent): lab for lab in labs for agent in self._last_request}
        for key in self._clients.keys() - wanted.keys():
            await self._close(key)
        for key in wanted.keys() - self._clients.keys():
            self._open(key, wanted[key])

    def _open(self, key: tuple[str, str], lab: LiveLab) -> None:
        _, agent = key
        news = self._news.setdefault(agent, asyncio.Event())
        client = Client(lab, agent or lab.owner)
        self._clients[key] = (client, asyncio.create_task(client.watch(news)))
        self._log.info("hexdag_jupyterlab: connecting to %s for %s", lab.where, client.agent)
        news.set()

    async def _close(self, key: tuple[str, str]) -> None:
        found = self._clients.pop(key, None)
        if found is None:
            return
        client, task = found
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task
        self._news[key[1]].set()
        self._log.info("hexdag_jupyterlab: disconnected from %s", client.lab.where)

    async def close(self) -> None:
        """Close all clients."""
        self._last_request.clear()
        if self._finding is not None:
            self._finding.cancel()
            with suppress(asyncio.CancelledError):
                await self._finding
        for key in list(self._clients):
            await self._close(key)
