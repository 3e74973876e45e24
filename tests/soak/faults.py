"""The faults of a soak, drawn from a seed: processes are killed, frozen and slowed down, disks are full, clocks jump,
connections drop, nobody leads. Each is over after a few seconds, and the next does not wait for the last to heal."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import threading
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Any

import psutil

from tests.runtime.failover import TTL

from .stage import Service

#: how often a fault is drawn, beside the others
WEIGHTS = {
    "worker killed": 8, "worker frozen": 5, "worker slow": 4, "scheduler killed": 3, "scheduler frozen": 3,
    "scheduler slow": 3, "leader killed": 3, "leader frozen": 2, "leader slow": 3, "disk full": 3, "clock jumps": 3,
    "connections drop": 5, "server killed": 3, "server frozen": 3, "server slow": 3, "nobody leads": 2,
}  # fmt: skip


class Faults(threading.Thread):
    """Strikes again and again, on average every few seconds, until it is told to stop."""

    def __init__(self, service: Service, server: Any, seed: int, every: float, log: Path) -> None:
        super().__init__(name="faults", daemon=True)
        self._service, self._server, self._every, self._log = service, server, every, log
        self._draw = Random(f"{seed}/faults")
        self.struck: Counter[str] = Counter()
        self.wrong: list[str] = []
        self.stop = threading.Event()
        self.left_out = () if _can_drop() else ("connections drop: needs root, and ss of iproute2",)

    def run(self) -> None:
        kinds = {kind: weight for kind, weight in WEIGHTS.items()
                 if not any(text.startswith(kind) for text in self.left_out)
                 and (self._server is not None or not kind.startswith("server"))}  # fmt: skip
        while not self.stop.wait(self._draw.expovariate(1 / self._every)):
            (kind,) = self._draw.choices([*kinds], [*kinds.values()])
            try:
                if self._strike(kind):
                    self.struck[kind] += 1
                    with self._log.open("a") as log:
                        print(f"{time.time():.2f} {kind}", file=log)
                self._service.keep()
            except psutil.Error, ProcessLookupError, FileNotFoundError:
                continue  # the victim ended by itself
            except Exception as error:
                self.wrong.append(f"{kind}: {type(error).__name__}: {error}")

    def _strike(self, kind: str) -> bool:
        """Whether there was something to strike."""
        who, _, how = kind.partition(" ")
        others = {"disk": self._fill, "clock": self._jump, "connections": self._drop, "nobody": self._deploy}
        if who in others:
            return others[who]()
        victim = self._victim(who)
        if victim is None:
            return False
        if how == "killed":
            if who == "server":
                self._restart()
            else:
                os.kill(victim, signal.SIGKILL)
            return True
        try:
            _for(_seconds(how, self._draw), how == "slow", victim)
        finally:
            with suppress(ProcessLookupError):
                os.kill(victim, signal.SIGCONT)
        return True

    def _victim(self, who: str) -> int | None:
        leader = self._service.leader
        if who == "leader":
            return None if leader is None else leader.process.pid
        if who == "server":
            member = self._server.leader() if hasattr(self._server, "leader") else self._server
            return int(member.process.pid)
        pids = self._service.cluster()[who]
        return self._draw.choice(pids) if pids else None

    def _restart(self) -> None:
        """Kill the server, of a cluster the member that leads, and start it on what it left."""
        member = self._server.leader() if hasattr(self._server, "leader") else self._server
        member.kill()
        time.sleep(self._draw.random())
        member.start()

    def _deploy(self) -> bool:
        """The leader and its standby end, and the next ones start a few seconds later."""
        if self._service.leader is None:  # one that is still starting has no handler for the signal
            return False
        self._service.end()
        time.sleep(self._draw.uniform(0.5, 3))
        return True

    def _fill(self) -> bool:
        """No file of the leader may grow: as if its disk were full."""
        if (leader := self._service.leader) is None:
            return False
        process = psutil.Process(leader.process.pid)
        _, hard = process.rlimit(psutil.RLIMIT_FSIZE)
        process.rlimit(psutil.RLIMIT_FSIZE, (0, hard))
        time.sleep(self._draw.uniform(0.2, 2))
        with suppress(psutil.Error):
            process.rlimit(psutil.RLIMIT_FSIZE, (hard, hard))
            for child in process.children(recursive=True):  # those that it has started meanwhile
                child.rlimit(psutil.RLIMIT_FSIZE, (hard, hard))
        return True

    def _jump(self) -> bool:
        """The clock of all that lead or stand by, and of their clusters, goes wrong by up to an hour."""
        self._service.clock.write_text(f"{self._draw.choice((-3600, -60, -2, 0, 2, 60, 3600))}")
        return True

    def _drop(self) -> bool:
        """All connections of one process of the lab end at once."""
        pids = [*self._service.cluster()["worker"], *([found] if (found := self._victim("leader")) else [])]
        if not pids:
            return False
        found = [one for one in psutil.Process(self._draw.choice(pids)).net_connections("tcp")
                 if one.raddr and one.raddr.ip == one.laddr.ip == "127.0.0.1"]  # fmt: skip
        for one in found:
            cut = ["ss", "-K", "src", "127.0.0.1", "sport", "=", str(one.laddr.port), "dport", "=", str(one.raddr.port)]
            subprocess.run(cut, check=True, capture_output=True)
        return bool(found)


def _seconds(how: str, draw: Random) -> float:
    """How long it lasts: some are over before anybody has noticed, others are taken for dead."""
    return draw.uniform(2, 5) if how == "slow" else draw.choice((draw.uniform(0.1, TTL / 2), TTL * 2))


def _for(seconds: float, slow: bool, victim: int) -> None:
    """Let a process stand still; a slow one nine tenths of the time."""
    give_up = time.monotonic() + seconds
    while (left := give_up - time.monotonic()) > 0:
        os.kill(victim, signal.SIGSTOP)
        time.sleep(min(left, 0.09) if slow else left)
        os.kill(victim, signal.SIGCONT)
        time.sleep(0.01 if slow else 0)


def _can_drop() -> bool:
    return bool(shutil.which("ss")) and os.geteuid() == 0
