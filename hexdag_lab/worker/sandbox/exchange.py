"""`exchange`: sends a job to a new child, and collects its bytes within limits until it has ended."""

from __future__ import annotations

import codecs
import json
import selectors
import socket
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from pathlib import Path

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.worker.cell.recording import Recording
from hexdag_lab.worker.context import Note, SendMessage

from .job import CRASH, REQUESTS
from .limits import MOST_PRINTED, MOST_RESULT, Limit
from .servers import DESCRIPTORS, WarmServer, kill_group, remove_tree

POLL_INTERVAL = 0.05  #: seconds between two checks whether the attempt is still wanted
START_TIMEOUT = 180.0  #: seconds for a server to import its modules
MOST_REPLY = MOST_RESULT + 100 * 10**6  #: bytes; beside the result there are displays and measured numbers
CHUNK = 1 << 20
MOST_LOG = 2 * 10**6  #: bytes


@dataclass(slots=True)
class Exchanged:
    """All that has come back from a child.

    Attributes:
        reply: The bytes that it has sent.
        printed: The start and the end of what it has written to stdout and stderr.
        pid: Its id; None if the server has not started it.
        seconds: The time from its start to its end.
        limit: The limit for which it was killed.
        code: Its exit code, or the negative number of a signal; None if its server has died.
        withdrawn: Whether it was killed because nobody wants it any more.
        requests: The logs of what it and the server's imports have asked for in vain.
        folder: Its folder, which is gone by now.
        crash: Python's traceback, if it has crashed.
    """

    reply: bytearray = field(default_factory=bytearray)
    printed: Recording = field(default_factory=lambda: Recording(lambda: None))
    pid: int | None = None
    seconds: float = 0.0
    limit: Limit | None = None
    code: int | None = None
    withdrawn: bool = False
    requests: bytes = b""
    folder: Path = Path()
    crash: bytes = b""


def exchange(
    server: WarmServer,
    job: bytes,
    seconds: float | None,
    memory: int,
    wanted: Callable[[], bool],
    imports: Sequence[str] = (),
    show: Callable[[str], None] = lambda text: None,
    door: socket.socket | None = None,
) -> Exchanged:
    """Run a job. The child is killed as soon as `wanted` returns False. Afterwards no process or file of it is left.

    The server first imports the modules `imports`, so that later attempts have them at once. `show` is
    called often, with what the child has printed since. The `door` leads to the attempt's broker, if it has one."""
    with ExitStack() as stack:
        pairs = [tuple(map(stack.enter_context, socket.socketpair())) for _ in range(DESCRIPTORS - 1)]
        if door is None:
            nobody, door = socket.socketpair()
            nobody.close()
            stack.enter_context(door)
        server.request(seconds, memory, imports, [*(theirs.fileno() for _, theirs in pairs), door.fileno()])
        for ours, _ in pairs:
            ours.setblocking(False)
        conversation = _Conversation(server, job, [ours for ours, _ in pairs], [theirs for _, theirs in pairs])
        try:
            conversation.run(wanted, show)
        finally:
            conversation.clean_up()
        return conversation.got


class _Conversation:
    def __init__(self, server: WarmServer, job: bytes, sockets: list[socket.socket], sent: list[socket.socket]) -> None:
        self._sent = sent  # open until the server has them: macOS shuts down a socket that only a message refers to
        self._server, self._unsent = server, memoryview(job)
        self._control, self._channel, stdout, stderr = sockets
        self._streams = {stdout: "stdout", stderr: "stderr"}
        self._decoders = {stream: codecs.getincrementaldecoder("utf-8")("replace") for stream in self._streams}
        self._selector = selectors.PollSelector()
        for each in sockets:
            self._selector.register(each, selectors.EVENT_READ)
        self._selector.modify(self._channel, selectors.EVENT_READ | selectors.EVENT_WRITE)
        self._told, self._printed, self._began, self._over = b"", 0, time.monotonic(), False
        self._unshown = ""
        self.got = Exchanged()

    def run(self, wanted: Callable[[], bool], show: Callable[[str], None]) -> None:
        while (ready := self._selector.select(0 if self._over else POLL_INTERVAL)) or not self._over:
            for key, events in ready:
                assert isinstance(key.fileobj, socket.socket)
                if events & selectors.EVENT_WRITE:
                    self._send()
                if events & selectors.EVENT_READ:
                    self._receive(key.fileobj)
            show(self._unshown)
            self._unshown = ""
            if not wanted():
                self.got.withdrawn = True
                self._stop()
            if self.got.pid is None:
                if self.got.withdrawn:
                    return
                if self._server.ended.is_set():
                    self._close_sent()
                if time.monotonic() - self._began > START_TIMEOUT:
                    self._server.process.kill()
            elif self._over and (self.got.code is None or self.got.limit or self.got.withdrawn):
                return

    def clean_up(self) -> None:
        # The server removes the folder only if its report cannot be sent. So refuse further ones, and read the rest.
        with suppress(OSError):
            self._control.shutdown(socket.SHUT_RDWR)
        with suppress(OSError):
            self._hear_server(self._control.recv(CHUNK // 16))
        if self.got.pid is not None:
            self.got.seconds = time.monotonic() - self._began
            if self.got.code is None:
                kill_group(self.got.pid)
            folder = self.got.folder = self._server.folder / str(self.got.pid)
            self.got.requests = _head(folder / REQUESTS) + b"\n" + _head(self._server.folder / REQUESTS)
            self.got.crash = _head(folder / CRASH)
            remove_tree(folder)

    def _close_sent(self) -> None:
        for theirs in self._sent:
            theirs.close()

    def _send(self) -> None:
        try:
            self._unsent = self._unsent[self._channel.send(self._unsent[:CHUNK]) :]
        except BlockingIOError:
            return
        except OSError:  # the child has died, and the server will say why
            self._unsent = self._unsent[:0]
        if not self._unsent:
            self._selector.modify(self._channel, selectors.EVENT_READ)

    def _receive(self, source: socket.socket) -> None:
        try:
            data = source.recv(CHUNK if source is self._channel else CHUNK // 16)
        except BlockingIOError:
            return
        except OSError:
            data = b""
        if not data:
            self._selector.unregister(source)
            self._over |= source is self._control
        elif source is self._control:
            self._hear_server(data)
        elif self.got.limit is not None:
            return
        elif source is self._channel:
            self.got.reply += data
            if len(self.got.reply) > MOST_REPLY:
                self._stop("result")
        else:
            text = self._decoders[source].decode(data)
            self.got.printed.write(self._streams[source], text)
            self._unshown += text
            self._printed += len(data)
            if self._printed > MOST_PRINTED:
                self._stop("printed")

    def _hear_server(self, data: bytes) -> None:
        *lines, self._told = (self._told + data).split(b"\n")
        for answer in map(json.loads, lines):
            if self.got.pid is None:
                self.got.pid, self._began = answer, time.monotonic()
                self._close_sent()
            else:
                self.got.limit, self.got.code, self._over = self.got.limit or answer[0], answer[1], True

    def _stop(self, limit: Limit | None = None) -> None:
        self.got.limit = self.got.limit or limit
        with suppress(OSError):
            self._control.shutdown(socket.SHUT_WR)


def _head(file: Path) -> bytes:
    """The start of a file that confined code can write to, but cannot replace."""
    try:
        with file.open("rb") as opened:
            return opened.read(MOST_LOG)
    except OSError:
        return b""


# -- `LiveOutput`: passes on what a confined attempt prints while it runs.


INTERVAL = 0.5  #: seconds between two notes, so that short attempts send none
MOST = 4000  #: characters of one note


class LiveOutput:
    """Sends the latest whole lines as notes. The attempt's report has all of its output."""

    def __init__(self, task: Task, send: SendMessage) -> None:
        self._task, self._say = task, send
        self._text, self._sent_at = "", time.monotonic()

    def write(self, text: str) -> None:
        """Take printed text, or "" if only time has passed."""
        self._text = (self._text + text)[-MOST:]
        if time.monotonic() - self._sent_at < INTERVAL:
            return
        end = max(self._text.rfind("\n"), self._text.rfind("\r"))
        if end < 0:
            return
        lines, self._text = self._text[:end].split("\n"), self._text[end + 1 :]
        shown = "\n".join(line.rstrip("\r").rpartition("\r")[2] for line in lines)  # a progress bar as it is now
        self._sent_at = time.monotonic()
        self._say(Note(time.time(), self._task.node, self._task.fence, safe(shown), stream="stdout"))
