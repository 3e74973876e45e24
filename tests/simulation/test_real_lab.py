"""The law of actions in a real lab, whose workers the simulation of the core leaves out.

A failure lists what the user did, below the call that plays it again.
"""

import pytest

from hexdag_lab.core.machine.queues import commands, requests
from hexdag_lab.core.machine.steps import decisions
from hexdag_lab.core.machine.steps.passes import ScopePass
from hexdag_lab.core.machine.steps.record import StepEntry
from hexdag_lab.core.runs.dry_run import DryRun
from hexdag_lab.runtime.leader import archiving
from tests.depth import either
from tests.simulation.real_lab.bank import Outage
from tests.simulation.real_lab.group_machine import GroupMachine
from tests.simulation.real_lab.machine import Machine
from tests.simulation.real_lab.oracle import Violation
from tests.simulation.real_lab.queue_machine import PolledQueueMachine, QueueMachine

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]

MOVES = either(12, 25)


@pytest.mark.parametrize("seed", range(either(12, 200)))
def test_no_action_is_repeated_skipped_or_unapproved_and_no_request_is_dead(seed):
    moves = Machine.draw(seed, MOVES)
    try:
        Machine.play(seed, moves)
    except Violation as violation:
        raise Machine.shrink(seed, moves, violation) from None


@pytest.mark.parametrize("seed", range(either(1, 20)))
def test_nor_on_dask(dask, seed):
    Machine.play(seed, Machine.draw(seed, MOVES), pool=dask)


@pytest.mark.parametrize("seed", [11, 31, 43])
def test_nor_with_the_seeds_that_have_found_faults(seed):
    """A key is renamed while its call waits, or a call that a model words moves to the stage before."""
    Machine.play(seed, Machine.draw(seed, 16))


class WithGatewayTimeout(Machine):
    def start(self):
        self.bank.outages["T0", "pay"] = Outage(504, books=True)
        return super().start()


@pytest.mark.parametrize(
    ("owner", "name", "fault", "moves", "law"),
    [
        (StepEntry, "has_raised_in_doubt", False, ["decide_all"], "repeated"),
        (ScopePass, "left_out", lambda *_: [], ["finish", "edit_prompt"], "repeated"),
        (decisions, "_has_code_of", lambda *_: True, ["edit_tool"], "not approved"),
    ],
)
def test_the_oracle_notices_a_rule_that_is_switched_off(monkeypatch, owner, name, fault, moves, law):
    monkeypatch.setattr(owner, name, fault)
    monkeypatch.setattr(Machine, "VOTES", ("approve",))
    with pytest.raises(Violation, match=f"^{law}"):
        WithGatewayTimeout.play(0, [(move, 0) for move in moves])


@pytest.fixture
def tiny_pages(monkeypatch):
    """Each case is archived as soon as it has ended."""
    for name, value in {"KEEP": 0, "PAGE": 1, "POLL_INTERVAL": 0.01}.items():
        monkeypatch.setattr(archiving, name, value)


@pytest.mark.parametrize("seed", range(either(2, 100)))
def test_each_case_of_a_queue_ends_and_acts_as_it_would_alone_on_its_version(tiny_pages, seed):
    machine = PolledQueueMachine if seed % 2 else QueueMachine
    moves = machine.draw(seed, MOVES)
    try:
        machine.play(seed, moves)
    except Violation as violation:
        raise machine.shrink(seed, moves, violation) from None


@pytest.mark.parametrize("seed", range(either(1, 10)))
def test_so_does_each_case_on_dask(dask, seed):
    QueueMachine.play(seed, QueueMachine.draw(seed, MOVES), pool=dask)


def test_the_oracle_notices_the_request_of_a_cancelled_case(monkeypatch):
    monkeypatch.setattr(commands, "drop_requests", lambda *_: None)
    with pytest.raises(Violation, match=r"^dead request"):
        QueueMachine.play(0, [("cancel", 0)])


TEST_MOVES = [
    "try_change",
    "add_in_a_test",
    "restart_in_a_test",
    "try_unmarked_write",
    "edit_in_a_test",
    "approve_in_a_test",
]


def play_each_kind_of_test(seed, **lab_options):
    story = QueueMachine.play(seed, [(move, seed) for move in TEST_MOVES], **lab_options)
    assert sum("the test has ended" in line for line in story) == len(TEST_MOVES)


@pytest.mark.parametrize("seed", range(either(1, 20)))
def test_each_test_of_a_proposal_ends_and_the_bank_never_hears_of_it(tiny_pages, seed):
    play_each_kind_of_test(seed)


@pytest.mark.parametrize("seed", range(1, either(2, 10)))
def test_nor_does_it_on_dask(dask, seed):
    play_each_kind_of_test(seed, pool=dask)


def test_the_oracle_notices_a_test_that_writes(monkeypatch):
    monkeypatch.setattr(DryRun, "allows", lambda *_: True)
    with pytest.raises(Violation, match=r"^test acts"):
        QueueMachine.play(0, [("try_unmarked_write", 0)])


@pytest.mark.parametrize("seed", range(either(2, 100)))
def test_each_message_starts_a_case_or_is_received_once_and_in_order(tiny_pages, seed):
    moves = GroupMachine.draw(seed, 2 * MOVES)
    try:
        GroupMachine.play(seed, moves)
    except Violation as violation:
        raise GroupMachine.shrink(seed, moves, violation) from None


@pytest.mark.parametrize("seed", range(3, either(4, 13)))
def test_so_is_each_message_on_dask(dask, seed):
    GroupMachine.play(seed, GroupMachine.draw(seed, MOVES), pool=dask)


def test_the_oracle_notices_a_request_that_hides_a_message(monkeypatch):
    monkeypatch.setattr(requests, "_replace_request", lambda *_: None)
    with pytest.raises(Violation, match=r"^not shown"):
        GroupMachine.play(0, [("write_in", seed) for seed in range(20)])
