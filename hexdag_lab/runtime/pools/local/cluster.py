"""The lab's own Dask cluster: a scheduler process and several worker processes on this machine.

The scheduler has its own process, because in the notebook's process it would share the GIL with busy cells. The port is
chosen in advance, so that all processes can start at the same time. They end with this process, even if it is killed. A
dead worker is restarted, and a suspended one is killed so that its nodes can run elsewhere.

Its workers share the cores and the memory (`scheduler_plugins`), and import libraries ahead (`preload`).
They do not spill to disk, and there is no Dask dashboard.

Every account of the machine can reach their ports, and Dask runs whatever it is sent. So they speak only TLS, and only
with a peer that has the cluster's certificate and key. That file is in the cluster's folder, which other accounts and
the sandbox cannot read.
"""

from __future__ import annotations

import codecs
import socket
import sys
import threading
import time
from collections.abc import Generator, Iterable
from contextlib import ExitStack, suppress
from datetime import UTC, datetime
from pathlib import Path
lazy import ssl

lazy from cryptography import x509
lazy from cryptography.hazmat.primitives import hashes, serialization
lazy from cryptography.hazmat.primitives.asymmetric import ec
lazy from distributed.security import Security

from hexdag_lab.runtime.temporary_folders import remove_folder
from hexdag_lab.worker.dask.resources import offered
from hexdag_lab.worker.process.stdout_capture import STREAMS, shown
from hexdag_lab.worker.process.system_memory import control_groups
from hexdag_lab.worker.process.thread_limits import cores

from . import head_start
from .libraries import LibraryList
from .processes import Child, Processes, cluster_folder

SHORT_LIFE = 10.0  #: seconds; if workers keep dying sooner than this, restarts are delayed more and more
LONGEST_PAUSE = 2.0  #: seconds; the longest delay
CERTIFICATE = "cluster.pem"  #: the file in the cluster's folder with its key and certificate
#: The key ends with its cluster. Dates would only stop a service that runs for long, or whose clock is set back.
VALID_FROM = datetime(1970, 1, 1, tzinfo=UTC)
VALID_UNTIL = datetime(9999, 12, 31, tzinfo=UTC)


class OwnCluster:
    """A scheduler and workers on 127.0.0.1: `workers` processes (default: one per core) with `threads` slots each.

    `standby` more workers wait and replace failed ones. `capabilities`: what nodes may require of every worker, as in
    `@node(requires={"gpu"})`. With `tls=False` it accepts anybody, and so stands in for a plain `dask scheduler`.
    """

    def __init__(
        self,
        workers: int | None = None,
        threads: int = 1,
        capabilities: Iterable[str] = (),
        standby: int = 0,
        *,
        tls: bool = True,
    ) -> None:
        self.count = (workers or cores()) + standby
        self.threads, self.standby = threads, standby
        self.resources = offered(capabilities)
        self.address = ""
        self.certificate: str | None = None  #: the file that a client needs, once the cluster has started with TLS
        self._tls = tls
        self._pem = b""  # the file's content; a restart of the scheduler removes the folder
        self.stops = 0  #: how often `stop` was called
        self._processes: Processes | None = None
        self._scheduler: Child | None = None
        self._workers: dict[str, Child] = {}
        self._started = 0
        self._short_lives = 0
        self._not_before = 0.0
        self._directory: Path | None = None
        self._echo: Echo | None = None
        self._reservation = ExitStack()
        self._libraries: LibraryList | None = None
        self._groups = control_groups()
        self._lock = threading.Lock()  # one thread may restart a worker while another one stops the cluster

    def prepare(self) -> None:
        """Begin `start` in the background. `stop` ends it."""
        with self._lock, suppress(OSError):  # `start` tries again, and reports the error
            processes, _ = prepared = self._prepared()
            processes.prepare()
            threading.Thread(target=self._start_early, args=prepared, name="hexdag-cluster", daemon=True).start()

    def _prepared(self) -> tuple[Processes, Path]:
        if self._processes is None or self._directory is None:
            early = head_start.take()
            self._directory = cluster_folder() if early is None else early.directory
            self._processes = early or Processes(self._directory)  # from now on, `stop` removes the folder
        return self._processes, self._directory

    def _start_early(self, processes: Processes, directory: Path) -> None:
        with self._lock, suppress(OSError):
            if self._processes is processes:  # it has not been stopped
                self._start(processes, directory)

    def start(self, stops: int | None = None) -> None:
        """Start all processes without waiting until they are ready. Raises `OSError` if that fails, or if the cluster
        is stopped at the same time. `stops`: their number when another thread asked for this start."""
        with self._lock:
            if stops not in (None, self.stops):  # nobody would stop these processes
                raise OSError("the cluster is being stopped")
            self._start(*self._prepared())

    def _start(self, processes: Processes, directory: Path) -> None:
        if self._scheduler is not None:
            return
        port, slots = _free_port(self._reservation), (self.count - self.standby) * self.threads
        protocol = "tls" if self._tls else "tcp"
        self.address = f"{protocol}://127.0.0.1:{port}"
        processes.prepare()  # it does its imports while the certificate is made
        self._provide_certificate(directory)
        self._echo, self._libraries = self._echo or Echo(directory), LibraryList(directory)
        self.share_libraries()
        options = {"port": port, "slots": slots, "groups": self._groups, "certificate": self.certificate}
        self._scheduler = processes.begin("scheduler", options)
        for number in range(self.count):
            self._start_worker(processes, standby=number >= self.count - self.standby)

    def _provide_certificate(self, directory: Path) -> None:
        """Write the certificate's file, unless it is there."""
        if not self._tls:
            return
        self._pem = self._pem or _new_certificate()
        file = directory / CERTIFICATE
        if not file.exists() or file.read_bytes() != self._pem:  # a full disk leaves a part
            file.touch(0o600)
            file.write_bytes(self._pem)
        self.certificate = str(file)

    def _start_worker(self, processes: Processes, standby: bool) -> None:
        name = f"w{self._started}"
        self._started += 1
        self._workers[name] = processes.begin("worker", {
            "scheduler": self.address, "name": name, "nthreads": self.threads, "resources": self.resources,
            "standby": standby, "groups": self._groups, "certificate": self.certificate,
        })  # fmt: skip

    def share_libraries(self) -> None:
        """Tell the workers of the libraries that this program has imported by now."""
        if self._libraries is not None:
            self._libraries.update()

    def echo(self) -> None:
        """Print new output of nodes."""
        if (echo := self._echo) is not None:
            echo.wake()

    @property
    def folder(self) -> Path | None:
        """The folder with the files of its processes; None if it is not running."""
        return self._directory

    def kill_workers(self) -> None:
        """Kill all workers. Without a scheduler they cannot report."""
        with self._lock:
            for child in self._workers.values():
                child.kill()

    @property
    def scheduler_alive(self) -> bool:
        return self._scheduler is not None and self._scheduler.alive

    def pids(self) -> dict[str, int]:
        """Process ids by name: "scheduler", "w0", "w1", ..."""
        children = {"scheduler": self._scheduler, **self._workers}
        return {name: child.pid for name, child in children.items() if child is not None and child.alive}

    @property
    def short_of_workers(self) -> bool:
        """Whether workers are missing and may be restarted now."""
        dead = any(not child.alive for child in list(self._workers.values()))
        return (dead or len(self._workers) < self.count) and time.monotonic() >= self._not_before

    def revive(self) -> None:
        """Start a new worker for each dead one."""
        with self._lock:
            if (processes := self._processes) is None:
                return  # the cluster was stopped
            now = time.monotonic()
            for name, child in list(self._workers.items()):
                if not child.alive:
                    short = now - child.began < SHORT_LIFE
                    self._short_lives = self._short_lives + 1 if short else 0
                    del self._workers[name]
                    processes.reap(child)
            too_many = max(0, self._short_lives - self.count)
            self._not_before = now + min(LONGEST_PAUSE, 0.25 * too_many)
            self._provide_certificate(processes.directory)  # systemd removes temporary files that lie unread for days
            while len(self._workers) < self.count:
                self._start_worker(processes, standby=self.standby > 0)  # a standby has replaced the dead worker

    def end_if_frozen(self, name: str) -> None:
        """Kill a silent worker if its process is suspended. If it is only busy, it continues."""
        with self._lock:
            child = self._workers.get(name)
            if child is not None and child.stopped:
                child.kill()

    def dismiss(self, name: str) -> None:
        """Remove a drained worker, so that it is not restarted."""
        with self._lock:
            child = self._workers.pop(name, None)
            if child is not None and self._processes is not None:
                self.count -= 1
                self._processes.reap(child)

    def log_tail(self) -> str:
        """The last lines of the processes' logs, for the error when the cluster does not start."""
        if self._directory is None:
            return ""
        logs = sorted(self._directory.glob("*.log"))
        lines = [line for log in logs for line in log.read_text(errors="replace").splitlines()]
        return "\n".join(lines[-5:])

    def stop(self) -> None:
        """Kill all processes and remove their files."""
        self.stops += 1
        if (processes := self._processes) is not None and self._scheduler is None:
            processes.close()  # ends the wait of `start` on another thread
        with self._lock:
            if (processes := self._processes) is None:
                return
            children = [*self._workers.values(), *([self._scheduler] if self._scheduler is not None else ())]
            for child in children:
                child.end()
            for child in children:
                processes.reap(child)
            processes.close()
            self._reservation.close()
            self._processes, self._workers, self._scheduler = None, {}, None
            echo, self._echo = self._echo, None
            if echo is not None:
                echo.end()
            if self._directory is not None:
                remove_folder(self._directory)
                self._directory = None


def own_security(certificate: str | None) -> Security:
    """Return the settings with which the lab, its scheduler and its workers accept only each other.

    `certificate` is `OwnCluster.certificate`. The user's own settings for TLS are for other clusters."""
    if certificate is None:
        return Security()
    return Security(
        require_encryption=True,
        tls_ca_file=certificate,
        tls_client_cert=certificate,
        tls_client_key=certificate,
        tls_scheduler_cert=certificate,
        tls_scheduler_key=certificate,
        tls_worker_cert=certificate,
        tls_worker_key=certificate,
        tls_min_version=ssl.TLSVersion.TLSv1_3,
        tls_max_version=None,
        tls_ciphers=None,
    )


def _new_certificate() -> bytes:
    """Return a new key and its self-signed certificate, as PEM.

    Dask's `Security.temporary` needs a slow RSA key, expires after a year, and copies its key to the shared temporary
    folder for each client."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "hexdag-lab cluster")])
    builder = x509.CertificateBuilder(
        issuer_name=name,
        subject_name=name,
        public_key=key.public_key(),
        serial_number=x509.random_serial_number(),
        not_valid_before=VALID_FROM,
        not_valid_after=VALID_UNTIL,
    )
    certificate = builder.sign(key, hashes.SHA256())
    pem = serialization.Encoding.PEM
    key_text = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return key_text + certificate.public_bytes(pem)


def _free_port(reservation: ExitStack) -> int:
    """A port for the scheduler. On Linux it is reserved, or a worker that starts faster could be given the same."""
    probe = reservation.enter_context(socket.socket())
    probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # lets the scheduler listen there
    probe.bind(("127.0.0.1", 0))
    port: int = probe.getsockname()[1]
    if sys.platform != "linux":  # other systems do not let two sockets share an address
        probe.close()
    return port


# -- `Echo` prints the output of nodes on the lab's own workers in the process that has started them.
#
# The workers write to two files, and a thread copies from there. So the output is complete, and nodes do not wait for a
# slow terminal. In a notebook nothing is copied, because the cell that shows the run also shows the output.

END_TIMEOUT = 2.0  #: seconds to wait at the end for a terminal that blocks
CHUNK = 1 << 16  #: bytes that are copied at a time


class Echo:
    """Prints the output of one cluster, whose files are in `folder`."""

    def __init__(self, folder: Path) -> None:
        self._files = [folder / name for name in STREAMS]
        self._news = threading.Event()
        self._ended = False
        self._thread = threading.Thread(target=self._main, name="hexdag-echo", daemon=True)
        for file in self._files:
            file.touch(0o600)
        self._thread.start()

    def wake(self) -> None:
        """Copy new output, if any."""
        self._news.set()

    def end(self) -> None:
        """Copy the rest of the output, and stop."""
        self._ended = True
        self._news.set()
        self._thread.join(END_TIMEOUT)

    def _main(self) -> None:
        copies = [_copied(file, name) for file, name in zip(self._files, STREAMS, strict=True)]
        ended = False
        while not ended:
            self._news.wait()
            self._news.clear()
            ended = self._ended
            for copy in copies:
                next(copy)
        for copy in copies:
            copy.close()


def _copied(file: Path, name: str) -> Generator[None]:
    """Prints all new text of a file at each step."""
    decoder = codecs.getincrementaldecoder("utf-8")("replace")
    with file.open("rb") as there:
        while True:
            while data := there.read(CHUNK):
                _print(name, decoder.decode(data))
            yield


def _print(name: str, text: str) -> None:
    """Writes a worker's output to `sys.stdout` or `sys.stderr`, as `name` says, escaping what it cannot encode."""
    stream = getattr(sys, name)
    if not shown(stream):
        return
    with suppress(OSError, ValueError):  # the stream is closed
        try:
            stream.write(text)
        except UnicodeEncodeError:
            stream.write(text.encode(stream.encoding, "backslashreplace").decode(stream.encoding))
        stream.flush()
