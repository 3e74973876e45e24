"""The same user at a queue: each accepted case ends, and acts as an ordinary run of it alone would on its version.

The user also tests changes on past cases. Such a test ends, and the bank never hears of it.
"""

import json
from collections import Counter
from contextlib import contextmanager
from copy import deepcopy
from dataclasses import replace
from functools import partial
from pathlib import Path
from threading import Barrier

import hexdag_lab as hx
from tests.simulation.real_lab.bank import Bank
from tests.simulation.real_lab.gate import Gate
from tests.simulation.real_lab.machine import AMOUNTS, MAX_DECISIONS, Machine, move
from tests.simulation.real_lab.oracle import Violation, require
from tests.simulation.real_lab.program import STAGES
from tests.tools.desk import ME, PATIENCE

MAX_RUN_ALONE = 2  #: cases of a story that are compared with a real run; all are compared with their program


def without_wording(orders):
    return [(order.tool, order.arguments.get("amount"), order.code) for order in orders]


class QueueMachine(Machine):
    drop_ticket = bring_ticket_back = replace_ticket = rename_key = rerun = dry_run = None

    def start(self):
        self.programs = {1: deepcopy(self.program)}  # by version
        self.versions = dict.fromkeys(self.tickets, 1)  # by key: the one that it has to run on
        self.retried, self.cancelled = set(), set()
        self.disturbed = set()  # by an outage, a correction or a no
        self.ended = {}  # by key: its state and orders by then
        self.orders_read = 0
        self.gate = Gate()
        desk = self.kernel.lab.queue("desk", self.graph(), concurrency=self.random.choice([None, 1, 2]))
        desk.add(self.cases())
        return desk

    def close(self):
        self.gate.close()
        super().close()

    def graph(self, *others):
        return hx.Dag.of(*others, *self.program.stages(self.folder).values())

    def cases(self):
        return {key: {"amount": amount} for key, amount in self.tickets.items()}

    def send_tickets(self, what):
        self.story.append(what)
        new = [key for key in self.tickets if key not in self.versions]
        self.versions |= dict.fromkeys(new, self.run.state.version)
        self.offer(new)

    def offer(self, new):
        accepted = self.run.add(self.cases())
        require(accepted == new, "wrong record", f"it has accepted {accepted}, not {new}")

    def send_code(self, what):
        self.story.append(what)
        change = hx.Changeset.between(self.run.dag, self.graph())
        if not change.empty:
            proposal = self.run.propose(change)
            proposal.vote(ME, "approve")
            require(proposal.wait(PATIENCE) == "APPLIED", "edit refused", proposal)
            self.note_version()

    def note_version(self):
        self.programs[self.run.state.version] = deepcopy(self.program)

    def program_of(self, key):
        return self.programs[self.versions[key]]

    def orders_of(self, key):
        return [order for order in self.bank.orders if order.key == key]

    def keys_in(self, *states):
        return [key for key, case in self.run.cases.items() if case.state in states]

    # -- the laws

    def is_reached(self, request):
        return True

    def has_failures(self):
        """Only `retry` starts a failed case again."""
        return False

    def check_standstill(self, inbox):
        asked_about = {self.step_of(request).place.item for request in inbox}
        unfinished = set(self.keys_in("waiting", "running", "asking"))
        require(asked_about <= unfinished, "dead request", f"{asked_about - unfinished} has ended")
        for key in unfinished - asked_about:  # one question may be about several cases
            waits = self.run.state.steps.waits
            awaited = {waits[id_] for id_ in self.run.cases[key].row.steps if id_ in waits}
            require(awaited & {request.id for request in inbox}, "stuck", f"{key} asks nothing")

    def check_results(self):
        for order in self.bank.orders[self.orders_read :]:
            self.orders_read += 1
            program = self.program_of(order.key)
            require(order.tool in program.tools and order.code == program.code_of(order.tool), "wrong version", order)
        cases = self.run.cases
        require(list(cases) == list(self.tickets), "lost", f"it has {list(cases)}")
        require(set(self.keys_in("cancelled")) == self.cancelled, "lost", f"only {self.cancelled} were cancelled")
        for key, case in cases.items():
            require(case.version == self.versions[key], "wrong version", f"{key} is on v{case.version}")
            now = case.state, self.orders_of(key)
            require(self.ended.get(key, now) == now, "reopened", f"{key} has ended, and is now {now}")
            if case.state != "asking":
                self.ended[key] = now
                self.check_ended(case)

    def check_ended(self, case):
        key, program = case.key, self.program_of(case.key)
        listed = Counter(step.name for step in case.actions)
        require(listed == Counter(order.tool for order in self.orders_of(key)), "wrong record", f"{key}: {listed}")
        is_broken = key in program.broken_keys.values()
        if case.state == "failed":
            require(is_broken or key in self.disturbed, "needless", f"{key} has failed: {case.error}")
        if case.state != "done":
            return
        result = dict(case.results[STAGES[-1]])
        stages = STAGES[-1:] if key in self.retried else STAGES  # it may have kept the results of the others
        for stage in stages:
            is_own = result[stage] == program.parsing[stage] and program.broken_keys.get(stage) != key
            require(is_own and result["amount"] == self.tickets[key], "wrong version", f"{key} has {result}")
        for tool in program.tools:
            if program.places[tool] in stages:
                self.oracle.check_result(key, tool, result[tool])

    def check_against_run_alone(self, key):
        with Bank() as bank, hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
            stages = replace(self.program_of(key), bank=bank.url).stages(self.folder)
            run = lab.start(hx.Dag.of(*stages.values()), inputs={"tickets": {key: self.cases()[key]}})
            while inbox := run.wait_for_inbox(PATIENCE):
                inbox[0].vote(ME, "approve")
        alone, queued = without_wording(bank.orders), without_wording(self.orders_of(key))
        require(alone == queued, "not as alone", f"{key} has sent {queued}, and alone {alone}")

    # -- moves

    @move(4)
    def add_tickets(self):
        keys = [self.new_ticket(self.random.choice(AMOUNTS)) for _ in range(3)]
        self.send_tickets(f"add { {key: self.tickets[key] for key in keys} }")
        return keys

    @move(1)
    def change_amount(self):
        key = self.any_key()
        self.story.append(f"add {key} again with another amount")
        with self.for_free():
            self.run.add({key: {"amount": 1}})
        case = self.run.cases[key]
        if case.state == "failed" and not case.is_flagged:
            require(case.value == {"amount": 1} and not self.orders_of(key), "lost", f"the correction of {key}")
            self.run.add({key: self.cases()[key]})
        else:
            require(case.is_flagged, "lost", f"the new value of {key}")

    def edit(self):
        self.random.choice([self.edit_prompt, self.edit_arguments, self.edit_tool, self.move_call])()

    @move(2)
    def edit_while_cases_run(self):
        keys = self.add_tickets()
        self.edit()
        self.run.wait_for_inbox(PATIENCE)
        for key in keys:  # the edit may have come before its start
            self.versions[key] = max(self.versions[key], self.run.cases[key].version)

    @move(1)
    def edit_while_paused(self):
        self.story.append("pause")
        self.run.pause()
        keys = self.add_tickets()
        self.edit()
        self.versions |= dict.fromkeys(keys, self.run.state.version)
        if self.random.random() < 0.5:
            self.story.append("restart the lab")
            self.run = self.kernel.restart(self.run)
        self.story.append("resume")
        self.run.resume()

    @move(1)
    def edit_and_revert(self):
        super().edit_and_revert()
        self.note_version()

    @move(2)
    def break_bank(self, key=None):
        key = key or self.random.choice(self.keys_in("asking", "failed") or list(self.tickets))
        self.disturbed.add(key)
        super().break_bank(key)

    @move(3)
    def toggle_bug(self):
        """Only a new case can meet a new bug."""
        if self.program.broken_keys:
            super().toggle_bug()
            return
        key = self.new_ticket(self.random.choice(AMOUNTS))
        self.program.broken_keys = {self.random.choice(STAGES): key}
        self.send_code(f"raise after the actions of {self.program.broken_keys}")
        self.send_tickets(f"add {key} of {self.tickets[key]}")

    @move(3)
    def retry(self):
        failed = self.keys_in("failed")
        self.story.append(f"retry {failed}")
        require(self.run.retry() == failed, "lost", "it has retried others")
        for key in failed:
            self.retried.add(key)
            self.versions[key] = self.run.state.version
            del self.ended[key]

    @move(3)
    def edit_and_retry(self):
        """The edit does not fix the bug, so a case can fail on one version after the other."""
        if not self.program.broken_keys:
            self.toggle_bug()
        self.decide_all()
        (key,) = self.program.broken_keys.values()
        self.program.broken_keys = {self.random.choice(STAGES): key}
        self.random.choice([self.edit, self.move_call])()
        self.retry()

    @move(2)
    def cancel(self):
        if keys := self.keys_in("asking", "failed"):
            self.cancel_case(self.random.choice(keys))

    def cancel_case(self, key):
        self.story.append(f"cancel {key}")
        self.ended[key] = "cancelled", self.orders_of(key)
        self.cancelled.add(key)
        self.run.cancel(items=[key])

    @move(4)
    def interrupt_action(self):
        if not self.program.tools:
            return
        key = self.new_ticket(min(AMOUNTS))
        gate = self.bank.gates[key] = Barrier(2, timeout=PATIENCE)
        self.send_tickets(f"add {key}, and while its first action runs:")
        gate.wait()
        try:
            self.random.choice([self.edit, partial(self.cancel_case, key), partial(self.restart_under, key)])()
        finally:
            gate.wait()
        self.run.feed.wait(lambda state: not state.steps.running, PATIENCE)

    def restart_under(self, key):
        self.story.append("restart the lab")
        self.disturbed.add(key)
        self.run = self.kernel.restart(self.run)

    # -- tests of proposals

    def propose_for_test(self, first_line=None):
        """Return an open proposal that changes what the stages send, and its program."""
        current, program = self.program, deepcopy(self.program)
        program.first_line = first_line or current.first_line
        program.fee += self.random.choice([0, 1])
        program.code += self.random.choice([0, 1])
        program.prompt += 1
        program.parsing[STAGES[0]] += 1
        self.program = program
        change = hx.Changeset.between(self.run.dag, self.graph())
        self.program = current
        return self.run.propose(change), program

    @contextmanager
    def testing(self, what, first_line=None):
        """Test a change on all done cases, and yield its proposal and its program while the test runs."""
        if not self.keys_in("done"):
            self.settle_cases()
        keys = self.keys_in("done")
        if self.random.random() < 0.5:
            self.run.rate(keys[0], "good")
        proposal, program = self.propose_for_test(first_line)
        self.story.append(f"test {proposal.id} on {keys}{what}")
        books = self.books_of(keys)
        proposal.test(len(keys))
        try:
            yield proposal, program
        finally:
            self.gate.opened.set()
        self.wait_for_test(proposal.id)
        require(self.books_of(keys) == books, "test acts", f"{books} became {self.books_of(keys)}")
        if self.run.state.proposals[proposal.id].state == "OPEN":
            self.run.proposals[proposal.id].withdraw()

    def books_of(self, keys):
        cases = self.run.cases
        return {key: (self.orders_of(key), cases[key].state, cases[key].cost, len(cases[key].actions)) for key in keys}

    def wait_for_test(self, id_):
        try:
            self.run.proposals[id_].last_test.wait(PATIENCE)
        except TimeoutError as error:
            raise Violation("stuck", error) from None
        test = self.run.state.case_tests.latest(id_)
        runs = [stored.run.outcome for case in test.cases.values() for stored in (*case.proposed, *case.current)]
        self.story.append(f"  the test has ended after {len(runs)} runs: {runs} {test.why}")

    def settle_cases(self):
        """Add plain tickets until one is done."""
        while not self.keys_in("done"):
            self.send_tickets(f"add {self.new_ticket(min(AMOUNTS))} for a test")
            self.decide_all()

    def expect_all_runs(self, id_):
        test = self.run.state.case_tests.latest(id_)
        require(not test.why and all(case.proposed for case in test.cases.values()), "test cut short", test)

    @move(3)
    def try_change(self):
        with self.testing("") as (proposal, _):
            pass
        self.expect_all_runs(proposal.id)

    @move(1)
    def try_unmarked_write(self):
        line = f"post({self.bank.url!r}, [hx.context().item, 'mail', dict(text='unmarked'), 0])"
        with self.testing(", with a write that is no tool", line):
            pass

    @contextmanager
    def in_a_test(self, what):
        """The proposed code waits at the gate until the end of the block."""
        with self.testing(f", and meanwhile {what}", f"httpx.get({self.gate.lock()!r}, timeout=None)") as tested:
            require(self.gate.reached.wait(PATIENCE), "stuck", "the test does not start")
            yield tested

    @move(1)
    def restart_in_a_test(self):
        with self.in_a_test("restart the lab") as (proposal, _):
            self.run = self.kernel.restart(self.run)
        self.expect_all_runs(proposal.id)

    @move(1)
    def edit_in_a_test(self):
        with self.in_a_test("edit the queue"):
            self.edit_prompt()

    @move(1)
    def approve_in_a_test(self):
        with self.in_a_test("approve it") as (proposal, program):
            proposal.vote(ME, "approve")
            require(proposal.wait(PATIENCE) == "APPLIED", "edit refused", proposal)
            self.program = program
            self.note_version()

    @move(1)
    def add_in_a_test(self):
        with self.in_a_test("let real cases run") as (proposal, _):
            self.add_tickets()
            try:
                self.run.feed.wait(lambda _: not self.keys_in("waiting", "running"), PATIENCE)
            except TimeoutError:
                raise Violation("stuck", "real cases wait for a test") from None
        self.expect_all_runs(proposal.id)

    # -- decisions

    def vote(self, proposal):
        key = proposal.step.item
        if super().vote(proposal) != "approve":
            self.disturbed.add(key)

    def finish(self):
        self.bank.outages.clear()
        if self.program.broken_keys:
            self.toggle_bug()
        for _ in range(MAX_DECISIONS):
            self.decide_all()
            if not self.keys_in("failed"):
                break
            self.retry()
        else:
            raise Violation("stuck", [case.error for case in self.run.cases.values()])
        plain = sorted(self.tickets.keys() - self.disturbed - self.retried - self.cancelled)
        for key in self.random.sample(plain, min(len(plain), MAX_RUN_ALONE)):
            self.check_against_run_alone(key)


def read_export(path):
    return json.loads(Path(path).read_text()) if Path(path).exists() else {}


class PolledQueueMachine(QueueMachine):
    """Its new cases come from a source node, which the older ones have left."""

    def graph(self):
        return super().graph(hx.NodeSpec("tickets", read_export, params={"path": str(self.folder / "export.json")}))

    def offer(self, new):
        latest = dict(list(self.cases().items())[-len(new) - 1 :])
        (self.folder / "export.json").write_text(json.dumps(latest))
        self.run.poll()
