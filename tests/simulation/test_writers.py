"""The laws of a queue in a real lab, while other processes write to it and its leader comes and goes."""

import json
import subprocess
import sys
from contextlib import ExitStack
from random import Random

import pytest

import hexdag_lab as hx
from hexdag_lab.lab.admin.storage_admin import audit
from tests.depth import either
from tests.simulation.real_lab import writer
from tests.simulation.real_lab.machine import AMOUNTS
from tests.simulation.real_lab.oracle import require
from tests.simulation.real_lab.queue_machine import QueueMachine
from tests.tools.desk import ME

pytestmark = [
    pytest.mark.slow,
    pytest.mark.process,
    pytest.mark.timeout(600),
    pytest.mark.filterwarnings("ignore::UserWarning"),
]

WRITERS = 2  #: processes, each with three threads
CASES_EACH = 6


class DeployMachine(QueueMachine):
    def add_during_deploys(self):
        """The queue is paused, so that a leader that leaves cuts off no action, and the laws stay strict."""
        known = list(self.tickets)
        shares = [[self.new_ticket(self.random.choice(AMOUNTS)) for _ in range(CASES_EACH)] for _ in range(WRITERS)]
        visits = self.random.randrange(4)
        self.story.append(f"close the lab; other processes add {shares}, while a leader comes and goes {visits} times")
        self.run.pause()
        self.kernel.lab.close()
        store = f"sqlite:///{self.folder}/lab.db"
        with ExitStack() as stack:
            writers = [stack.enter_context(self.start_writer(store, keys)) for keys in shares]
            for process in writers:
                process.stdout.readline()
            for process in writers:
                process.stdin.close()
            for _ in range(visits):
                with hx.Lab(pool="inline", store=store, owner=ME, leader=True) as lab:
                    lab.queue("desk")
            answers = [json.loads(process.stdout.read() or "null") for process in writers]
        require(answers == shares, "no answer", answers)
        require(not (findings := audit(store, "desk").findings), "damaged", findings)
        self.run = self.kernel.restart(self.run)
        arrivals = list(self.run.cases)
        require(sorted(arrivals) == sorted(self.tickets), "lost", f"it has {arrivals}")
        self.tickets = {key: self.tickets[key] for key in arrivals}
        self.versions |= dict.fromkeys(arrivals[len(known) :], self.run.state.version)
        self.run.resume()

    def start_writer(self, store, keys):
        cases = json.dumps({key: self.cases()[key] for key in keys})
        command = [sys.executable, "-P", writer.__file__, store, cases, ME]
        return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


@pytest.mark.parametrize("seed", range(either(2, 40)))
def test_each_writer_gets_its_answer_and_each_case_acts_as_it_would_alone(seed):
    moves = DeployMachine.draw(seed, either(4, 12))
    random = Random(seed)
    for _ in range(2):
        moves.insert(random.randrange(len(moves)), ("add_during_deploys", random.randrange(1000)))
    DeployMachine.play(seed, moves)
