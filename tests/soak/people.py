"""Who works on the runs of a soak: people with second thoughts, and agents that propose and vote all the time.

What the lab has acknowledged is noted at once, apart from it: `checks.py` compares it with the journal.
"""

from __future__ import annotations

import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Any, NamedTuple, TypeVar

import hexdag_lab as hx

from . import desk
from .work import BY_HAND, node, pipeline

T = TypeVar("T")
PEOPLE = ("dana", "marie", "paul")
POLICIES: tuple[Any, ...] = (
    "solo",
    hx.Majority(),
    hx.HumanApproval() & hx.Deadline(seconds=20, otherwise="reject"),
    hx.Supermajority(0.6) & hx.Deadline(seconds=15, otherwise="reject"),
    hx.LogOdds(),
)
LIFE = 60.0  #: seconds that people work on a run before they let it come to its end
LONG = 1800  #: events after which they do so earlier, so that all runs need about the same memory
PAUSE = 0.1  #: seconds between two acts of a person, on average


class Acknowledged(NamedTuple):
    """Something that the lab has said is so: a proposal was "proposed" or "applied", or `by` has cast a "vote"."""

    what: str
    proposal: str
    by: str = ""
    choice: str = ""


class Log:
    """What happened to those who work: what was acknowledged, what was refused, and what should not have happened."""

    def __init__(self) -> None:
        self.refused: Counter[str] = Counter()
        self.wrong: list[str] = []

    def tried(self, act: Callable[[], T]) -> T | None:
        """The outcome of an act, None if it was refused or not answered: with clear words, or it is a finding."""
        try:
            return act()
        except (hx.HexdagError, TimeoutError) as error:
            self.refused[type(error).__name__] += 1
        except Exception as error:
            self.wrong.append(f"an act ended with {type(error).__name__}: {error}")
        return None


class Team(threading.Thread):
    """People who work on one run after the other, until they are told to stop; ended runs go to `ended`."""

    def __init__(
        self,
        lab: hx.Lab,
        number: int,
        seed: int,
        folder: Path,
        ended: Callable[[hx.Run, Path, set[Acknowledged]], None],
    ) -> None:
        super().__init__(name=f"team-{number}", daemon=True)
        self.lab, self.number, self.folder, self.ended = lab, number, folder, ended
        self.draw, self.log = Random(f"{seed}/{number}"), Log()
        self.run_id = ""
        self.stop = threading.Event()

    def run(self) -> None:
        count = 0
        while not self.stop.is_set():
            count += 1
            self.run_id = f"team{self.number}-{count}"
            witness = self.folder / f"{self.run_id}.witness"
            try:
                self._live(witness, POLICIES[(self.number + count) % len(POLICIES)])
            except Exception as error:
                self.log.wrong.append(f"{self.run_id}: {type(error).__name__}: {error}")

    def _live(self, witness: Path, policy: Any) -> None:
        """One run, from its start to the moment after which nothing changes any more."""
        run = self._insist(lambda: self._begun(witness, policy))
        known: set[Acknowledged] = set()
        until = time.monotonic() + LIFE
        acts = self._acts(run, witness)
        while time.monotonic() < until and run.seq < LONG and not self.stop.is_set():
            known |= self.log.tried(next(acts)) or set()
            self.stop.wait(self.draw.expovariate(1 / PAUSE))
        self._insist(lambda: self._settled(run, witness))
        self._insist(lambda: self._checked(run, witness, known))

    def _begun(self, witness: Path, policy: Any) -> hx.Run:
        if self.run_id in {row.id for row in self.lab.runs()}:  # started, and the answer was lost
            return self.lab.attach(self.run_id)
        return self.lab.start(pipeline(witness, self.draw), run_id=self.run_id, policy=policy)

    def _decide_all(self, run: hx.Run, witness: Path) -> None:
        for p in run.proposals.values():
            if p.state == "OPEN" and p.kind == "tool_call":
                self.log.tried(lambda p=p: _voted(p, PEOPLE[0], "approve", witness))
            elif p.state == "OPEN":
                self.log.tried(lambda p=p: p.withdraw(p.by))
        self._answers(run, witness)

    def _settled(self, run: hx.Run, witness: Path) -> bool | None:
        """Decide what is open, let the run rest, and finish it."""
        self._decide_all(run, witness)
        with suppress(hx.RunFailed):
            run.wait(5)  # not longer: agents may still propose something, which has to be withdrawn as well
        run.finish()
        return True

    def _checked(self, run: hx.Run, witness: Path, known: set[Acknowledged]) -> bool:
        self.ended(run, witness, known)
        return True

    def _insist(self, act: Callable[[], T], seconds: float = 120) -> T:
        """Until it works: the lab may be without a leader for a while."""
        give_up = time.monotonic() + seconds
        while (done := self.log.tried(act)) is None:
            if time.monotonic() > give_up:
                raise TimeoutError(
                    f"{self.run_id} does not answer for {seconds:g} s; refused: {dict(self.log.refused)}"
                )
            time.sleep(0.2)
        return done

    # -- what people do

    def _acts(self, run: hx.Run, witness: Path) -> Iterator[Callable[[], set[Acknowledged]]]:
        kinds = [self._adds] * 4 + [self._decides] * 8 + [self._retries, self._answers] * 3
        kinds += [self._reruns, self._sets, self._reverts, self._removes, self._refreshes, self._tunes]
        while True:
            kind = self.draw.choice(kinds)
            yield lambda kind=kind: kind(run, witness)

    def _noted(self, p: hx.ProposalHandle | None) -> set[Acknowledged]:
        if p is None:
            return set()
        found = {Acknowledged("proposed", p.id)}
        return found | ({Acknowledged("applied", p.id)} if p.state == "APPLIED" else set())

    def _person(self) -> str:
        return self.draw.choice(PEOPLE)

    def _finished(self, run: hx.Run) -> list[str]:
        return sorted(name for name, found in run.nodes.items() if found.state == "SUCCEEDED")

    def _adds(self, run: hx.Run, witness: Path) -> set[Acknowledged]:
        change, names = hx.Changeset.on(run.dag), sorted(run.dag.nodes)
        new = f"{self.draw.randrange(10**9):09}"
        for k in range(self.draw.randint(2, 12)):
            ups = self.draw.sample(names, min(len(names), self.draw.randint(1, 2)))
            change = change.add_node(node(witness, f"more_{new}_{k}", self.draw, *ups))
        return self._noted(run.propose(change, by=self._person(), reason="more of the same"))

    def _decides(self, run: hx.Run, witness: Path) -> set[Acknowledged]:
        found = set[Acknowledged]()
        for p in run.proposals.values():
            if p.state == "OPEN":
                by, choice = self._person(), self.draw.choice(("approve", "approve", "approve", "reject"))
                if self.log.tried(lambda p=p, by=by, choice=choice: _voted(p, by, choice, witness)):
                    found |= {Acknowledged("vote", p.id, by, choice), *self._noted(p)}
        return found

    def _answers(self, run: hx.Run, witness: Path) -> set[Acknowledged]:
        for question in run.questions.values():
            if question.state == "OPEN":
                self.log.tried(lambda question=question: desk.answer(witness, question, self._person(), self.draw))
        return set()

    def _retries(self, run: hx.Run, _: Path) -> set[Acknowledged]:
        failed = [name for name, found in run.nodes.items() if found.state == "FAILED"]
        return self._noted(run.retry(by=self._person())) if failed else set()

    def _reruns(self, run: hx.Run, _: Path) -> set[Acknowledged]:
        names = self._finished(run)
        return self._noted(run.rerun(self.draw.choice(names), by=self._person())) if names else set()

    def _sets(self, run: hx.Run, _: Path) -> set[Acknowledged]:
        names = self._finished(run)
        value = f"{BY_HAND} {self.draw.random()}"
        return self._noted(run.set_result(self.draw.choice(names), value, by=self._person())) if names else set()

    def _reverts(self, run: hx.Run, _: Path) -> set[Acknowledged]:
        versions = [version.number for version in run.versions]
        return self._noted(run.revert(self.draw.choice(versions), by=self._person())) if len(versions) > 1 else set()

    def _removes(self, run: hx.Run, _: Path) -> set[Acknowledged]:
        last = sorted(name for name in run.dag.nodes if not run.dag.below(name))
        change = hx.Changeset.on(run.dag).remove_node(self.draw.choice(last))
        return self._noted(run.propose(change, by=self._person(), reason="not needed"))

    def _refreshes(self, run: hx.Run, _: Path) -> set[Acknowledged]:
        return self._noted(run.run_stale(by=self._person())) if run.stale else set()

    def _tunes(self, run: hx.Run, _: Path) -> set[Acknowledged]:
        names = self._finished(run)
        params = {"seconds": round(self.draw.random() / 20, 3)}
        return self._noted(run.set_params(self.draw.choice(names), params, by=self._person())) if names else set()


def _voted(p: hx.ProposalHandle, by: str, choice: str, witness: Path) -> bool:
    """Vote; whether the ballot counts, and does not only wait until somebody leads the lab."""
    desk.note_vote(witness, p, choice)
    said = p.vote(by, choice, seen=p.effect_digest)
    return said is None or not said.waits


def agents(folder: Path, seed: int) -> list[hx.Agent]:
    """A scout that adds nodes as results come and holds those below two layers, and two critics that vote at once."""
    draw = Random(seed)

    def looks(event: Any, context: Any) -> Any:
        if event.kind == "NodeSucceeded" and draw.random() < 0.1 and event.node.count("_") < 4:
            witness = folder / f"{context.run.id}.witness"
            name = f"scout_{draw.randrange(10**9):09}"
            return context.change().add_node(node(witness, name, draw, event.node)).because("it looks promising")
        return None

    def votes(context: Any) -> hx.Ballot:
        return hx.Ballot("approve" if draw.random() < 0.8 else "reject", "at first sight")

    return [
        hx.Agent("scout", role="executor", on_event=looks, holds={"NodeSucceeded:n[25]_*"}),
        hx.Agent("critic", vote=votes), hx.Agent("cynic", vote=votes),
        *(hx.HumanAgent(name) for name in PEOPLE[1:]),
    ]  # fmt: skip
