"""How soon a ballot is answered while another run waits for a slow blob store, beside its usual time.

python -m tests.benchmarks.slow_blobs [rounds]

One lab on SQLite with the inline pool. Every operation of its blob store takes 2 s, as with a service far away that is
busy. In each round, ballots on one run are answered while nothing else happens, and then while another run looks for
cached results in the blob store. The figures are medians of the rounds' medians, and the median of their ratios.
"""

from __future__ import annotations

import statistics
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import hexdag_lab as hx
from hexdag_lab.blobs import FileBlobs

SECONDS, ROUNDS, BALLOTS, PATIENCE = 2.0, 9, 40, 60.0


class SlowBlobs(FileBlobs):
    """Blobs whose operations take `SECONDS` once `slow` is set."""

    slow, reading = False, 0

    def _wait(self) -> None:
        if self.slow:
            self.reading += 1
            time.sleep(SECONDS)
            self.reading -= 1

    def put(self, data: bytes) -> str:
        self._wait()
        return super().put(data)

    def get(self, sha256: str) -> bytes:
        self._wait()
        return super().get(sha256)

    def has(self, sha256: str) -> bool:
        self._wait()
        return super().has(sha256)


def large() -> bytes:
    return bytes(100_000)


def waits(gate: str) -> None:
    while not Path(gate).exists():
        time.sleep(0.05)


def one() -> int:
    return 1


def answered(proposal: Any) -> float:
    """The median of the seconds until a ballot is answered. One voter casts them all: only the last one counts."""
    found = []
    for number in range(BALLOTS):
        began = time.perf_counter()
        proposal.vote("marie", ("approve", "abstain")[number % 2])
        found.append(time.perf_counter() - began)
    return statistics.median(found)


def main(rounds: int) -> None:
    """Print the table."""
    with tempfile.TemporaryDirectory() as folder:
        blobs, gate = SlowBlobs(f"{folder}/blobs"), Path(folder) / "gate"
        with hx.Lab(pool="inline", store=f"sqlite:///{folder}/lab.db", blobs=blobs, policy=hx.Supermajority(1)) as lab:
            lab.add_agent(hx.HumanAgent("marie"))
            lab.add_agent(hx.HumanAgent("paul"))
            voted = lab.start(hx.Dag.of(hx.NodeSpec("waits", waits, params={"gate": str(gate)})))
            proposal = voted.propose(hx.Changeset.on(voted.dag).add_node(one), reason="one more")
            cached = hx.Dag.of(hx.NodeSpec("large", large, cache=True, durable=True))
            lab.start(cached).wait(PATIENCE)
            blobs.slow = True
            usual, meanwhile = list[float](), list[float]()
            for _ in range(rounds):
                usual.append(answered(proposal))
                run = lab.start(cached)
                while not blobs.reading:
                    time.sleep(0.001)
                meanwhile.append(answered(proposal))
                assert blobs.reading, "the blob store answered before the last ballot"
                run.feed.until(lambda state: state.resting).result(PATIENCE)
            gate.touch()
            blobs.slow = False
    ratios = [after / before for before, after in zip(usual, meanwhile, strict=True)]
    print("| a ballot is answered | ms | beside the usual | target |\n| --- | --- | --- | --- |")
    print(f"| usually | {statistics.median(usual) * 1000:.1f} | | |")
    ratio = f"{statistics.median(ratios):.2f}x [{min(ratios):.2f}-{max(ratios):.2f}]"
    print(
        f"| while another run waits for its blob store | {statistics.median(meanwhile) * 1000:.1f} | {ratio} | <= 2x |"
    )


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else ROUNDS)
