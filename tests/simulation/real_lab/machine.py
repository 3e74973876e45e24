"""A seeded user of a real `Lab`, who changes tickets and code, decides, and restarts.

After each move the run comes to a standstill, and all laws are checked. A new move is a method with `@move`. Another
kind of run is a subclass, such as `QueueMachine`.
"""

import itertools
import json
from contextlib import closing, contextmanager
from copy import deepcopy
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import hexdag_lab as hx
from hexdag_lab.lab.question import QuestionHandle
from tests.simulation.real_lab.bank import OUTAGES, Bank
from tests.simulation.real_lab.oracle import Oracle, Violation, require
from tests.simulation.real_lab.program import MAX_UNASKED, STAGES, TOOLS, Program, tickets, wordy_model
from tests.tools.desk import ME, PATIENCE, Kernel

AMOUNTS = (10, 20, 30, 60, 70, 80)  #: few, so that tickets are often equal
MAX_DECISIONS = 100  #: after which a run that still asks will never end
WAS_DONE, KEEP_IT, SAME_CASES = "it was done", "keep it", "same cases"


def move(weight):
    """Mark a method as a move, which is drawn in proportion to its weight."""

    def mark(method):
        method.weight = weight
        return method

    return mark


def is_question(request):
    return isinstance(request, QuestionHandle)


class Machine:
    VOTES = ("approve", "approve", "reject", "correct", WAS_DONE, WAS_DONE)

    def __init__(self, seed, folder, bank, model, **lab_options):
        self.random = Random(seed)
        self.folder, self.bank, self.model = folder, bank, model
        self.oracle = Oracle(bank)
        self.new_keys = (f"T{number}" for number in itertools.count())
        self.tickets = {next(self.new_keys): self.random.choice(AMOUNTS) for _ in range(2)}
        self.dropped = {}
        places = {tool: self.random.choice(STAGES) for tool in TOOLS}
        retries, has_loop = self.random.choice([(0, False), (1, False), (0, True)])
        self.program = Program(bank.url, model.url, places, retries, has_loop)
        self.shown_code = {}  # by request: the version of its tool when it opened
        self.story = [f"start with {self.tickets}, calls in {places}, {retries=}, {has_loop=}"]
        self.kernel = Kernel(folder, **lab_options)
        self.run = self.start()

    def close(self):
        self.kernel.lab.close()

    # -- how the user reaches the lab

    def start(self, **options):
        source = hx.NodeSpec("tickets", tickets, params={"amounts": list(self.tickets.items())})
        return self.kernel.lab.start(hx.Dag.of(source, *self.program.stages(self.folder).values()), **options)

    def send_tickets(self, what, answer="yes"):
        """`answer` is the truth about whether new keys are new work."""
        self.story.append(what)
        known = set(self.shown_code)
        self.run.set_params("tickets", {"amounts": list(self.tickets.items())}).wait(PATIENCE)
        for request in self.settle():
            if is_question(request) and request.id not in known and self.step_of(request).kind == "question":
                self.answer(request, answer)

    def send_code(self, what):
        self.story.append(what)
        change = hx.Changeset.on(self.run.dag)
        for name, node in self.program.stages(self.folder).items():
            change = change.replace_node(name, node, running="restart", finished="rerun")
        if not change.empty:
            proposal = self.run.propose(change)
            require(proposal.wait(PATIENCE) == "APPLIED", "edit refused", proposal)

    def step_of(self, request):
        """Return the intent of a step that waits for a request."""
        steps = self.run.state.steps
        waiting = [steps.entries[id_].intent for id_, awaited in steps.waits.items() if awaited == request.id]
        require(waiting, "dead request", f"no step waits for {request}")
        return min(waiting, key=lambda intent: str(intent.place.item))

    # -- the laws

    def settle(self):
        """Wait for a standstill, check all laws, and return the open requests in an order that no race changes."""
        try:
            inbox = self.run.wait_for_inbox(PATIENCE)
        except TimeoutError as error:
            raise Violation("stuck", error) from None
        self.oracle.check_ledger()
        self.oracle.check_record(self.run.actions)
        for request in inbox:
            step = self.step_of(request)
            self.shown_code.setdefault(request.id, self.program_of(step.place.item).code_of(step.name))
            self.check_request(request)
        self.check_standstill(inbox)
        self.check_results()
        return sorted(inbox, key=lambda each: (self.node_of(each), str(self.step_of(each).place.item)))

    def check_standstill(self, inbox):
        require(inbox or self.run.status != "RUNNING", "stuck", "it runs, and asks nothing")

    def program_of(self, key):
        return self.program

    def has_failures(self):
        return any(row.state == "failed" for name in STAGES for row in self.run.items(name))

    def node_of(self, request):
        return request.node if is_question(request) else request.step.node

    def is_reached(self, request):
        """Until the stage above has ended, nobody knows whether a request is still needed."""
        return all(self.run.nodes[name].state == "SUCCEEDED" for name in self.run.dag.above(self.node_of(request)))

    def check_request(self, request):
        step = self.step_of(request)
        if self.is_reached(request):
            require(step.place.item in self.tickets, "dead request", f"{step.place.item} is gone: {request}")
            places = self.program_of(step.place.item).places
            is_called = step.kind == "question" or places[step.name] == self.node_of(request)
            require(is_called, "dead request", f"its call is gone: {request}")

    def check_results(self):
        if self.run.status != "SUCCEEDED":
            return
        results = self.run.wait(PATIENCE)[STAGES[-1]]
        require(list(results) == list(self.tickets), "skipped", f"results for {list(results)}")
        for key, tool in itertools.product(results, self.program.tools):
            self.oracle.check_result(key, tool, results[key][tool])

    @contextmanager
    def for_free(self):
        """What happens within causes no order and no model call, and asks nothing new."""

        def costs():
            return {"open": len(self.settle()), "orders": len(self.bank.orders), "calls": len(self.model.asked)}

        before = costs()
        has_failures = self.has_failures()
        yield
        after = costs()
        require(has_failures or after == before, "needless", f"{before} became {after}")

    # -- tickets

    def any_key(self):
        return self.random.choice(list(self.tickets))

    def new_ticket(self, amount):
        key = next(self.new_keys)
        self.tickets[key] = amount
        if self.random.random() < 0.3:
            self.break_bank(key)
        return key

    @move(3)
    def add_ticket(self):
        amount = self.random.choice([self.tickets[self.any_key()], self.random.choice(AMOUNTS)])
        self.send_tickets(f"add {self.new_ticket(amount)} of {amount}")

    @move(2)
    def drop_ticket(self):
        if len(self.tickets) > 1:
            key = self.any_key()
            self.dropped[key] = self.tickets.pop(key)
            self.send_tickets(f"drop {key}")

    @move(1)
    def bring_ticket_back(self):
        if self.dropped:
            key = self.random.choice(list(self.dropped))
            self.tickets[key] = self.dropped.pop(key)
            self.send_tickets(f"bring {key} back")

    @move(1)
    def replace_ticket(self):
        """As February's rent follows January's."""
        old = self.any_key()
        self.dropped[old] = self.tickets.pop(old)
        self.send_tickets(f"replace {old} by the new case {self.new_ticket(self.dropped[old])} of the same amount")

    @move(2)
    def rename_key(self):
        old = self.any_key()
        if self.tickets[old] in self.dropped.values():  # no answer could say which of the two it was
            return
        new = next(self.new_keys)
        self.tickets[new] = self.tickets.pop(old)
        self.oracle.rename(old, new)
        self.send_tickets(f"rename {old} to {new}", SAME_CASES)

    @move(1)
    def change_amount(self):
        key = self.any_key()
        self.tickets[key] = self.random.choice([amount for amount in AMOUNTS if amount != self.tickets[key]])
        self.send_tickets(f"change {key} to {self.tickets[key]}")

    # -- code

    @move(2)
    def edit_parsing(self):
        stage = self.random.choice(STAGES)
        with self.for_free():
            self.program.parsing[stage] += 1
            self.send_code(f"edit the parsing in {stage}")

    @move(2)
    def edit_prompt(self):
        self.program.prompt += 1
        self.send_code("edit the prompt")

    @move(1)
    def edit_arguments(self):
        self.program.fee = 1 - self.program.fee
        self.send_code(f"pay a fee of {self.program.fee}")

    @move(1)
    def edit_tool(self):
        self.program.code += 1
        self.send_code("edit the code of pay")

    @move(3)
    def move_call(self):
        tool = self.random.choice(TOOLS)
        old = self.program.places[tool]
        new = self.program.places[tool] = self.random.choice([place for place in (*STAGES, None) if place != old])
        self.send_code(f"move {tool} from {old or 'nowhere'} to {new or 'nowhere'}")

    @move(1)
    def edit_and_revert(self):
        program, version = deepcopy(self.program), self.run.state.version
        self.random.choice([self.edit_prompt, self.edit_arguments, self.move_call])()
        self.decide()
        self.settle()
        if self.run.state.version > version:
            self.story.append("revert that edit")
            self.program = program
            self.run.revert(to=version).wait(PATIENCE)

    # -- failures and restarts

    @move(2)
    def break_bank(self, key=None):
        job = key or self.any_key(), self.random.choice(TOOLS)
        self.bank.outages[job] = self.random.choice(OUTAGES)
        self.story.append(f"the next order {job} gets {self.bank.outages[job]}")

    @move(1)
    def toggle_bug(self):
        self.program.broken_keys = {} if self.program.broken_keys else {self.random.choice(STAGES): self.any_key()}
        self.send_code(f"raise after the actions of {self.program.broken_keys or 'no item'}")

    @move(2)
    def retry(self):
        if self.run.status == "FAILED":
            self.story.append("retry")
            self.run.retry().wait(PATIENCE)

    @move(1)
    def rerun(self):
        stage = self.random.choice(STAGES)
        if self.run.nodes[stage].state == "SUCCEEDED":
            self.story.append(f"rerun {stage}")
            self.run.rerun(stage).wait(PATIENCE)

    @move(2)
    def restart(self):
        self.story.append("restart the lab")
        with self.for_free():
            self.run = self.kernel.restart(self.run)

    @move(1)
    def dry_run(self):
        if self.program.broken_keys:
            return
        self.story.append("start a dry run beside it")
        orders = len(self.bank.orders)
        draft = self.start(dry_run=True)
        require(not draft.wait_for_inbox(PATIENCE), "dry run", "it asks")
        require(len(self.bank.orders) == orders and not draft.actions, "dry run", "it has acted")
        planned = sorted((step.item, step.name, step.needs_vote) for step in draft.planned_actions)
        jobs = itertools.product(self.tickets, self.program.tools)
        expected = sorted((key, tool, tool == "pay" and self.tickets[key] > MAX_UNASKED) for key, tool in jobs)
        require(planned == expected, "dry run", f"it plans {planned}, not {expected}")

    # -- decisions: the user looks into the ledger, and never lies

    @move(6)
    def decide(self):
        if not (inbox := self.settle()):
            return
        request = self.random.choice(inbox)
        if not is_question(request):
            self.vote(request)
        elif {WAS_DONE, KEEP_IT} & set(request.options):
            self.say_whether_done(request)
        else:  # questions about keys are answered at once, so a call has moved
            self.answer(request, SAME_CASES)

    @move(4)
    def decide_all(self):
        for _ in range(MAX_DECISIONS):
            if not self.settle():
                return
            self.decide()
        raise Violation("stuck", "it never stops asking")

    def answer(self, question, answer):
        self.story.append(f"  answer {answer!r} for {self.step_of(question).place.item} to: {question.text}")
        require(answer in question.options, "no right answer", question.options)
        question.answer(ME, answer)

    def say_whether_done(self, question):
        step = self.step_of(question)
        order = self.oracle.last_order(step.place.item, step.name)
        require(order, "needless", f"the bank never got {step.name} for {step.place.item}: {question.text}")
        booked = self.oracle.booked(step.place.item, step.name)
        keep = KEEP_IT if KEEP_IT in question.options else WAS_DONE
        if any(each.arguments == json.loads(step.arguments) for each in booked) or order.receipt:
            self.answer(question, keep)
        else:
            self.answer(question, self.random.choice([each for each in question.options if each != keep]))

    def vote(self, proposal):
        key, tool, arguments = proposal.step.item, proposal.step.name, proposal.step.arguments
        card = self.run.state.proposals[proposal.id].call
        is_known_repeat = any(line.startswith(tool) for line in card.done_before)
        is_possible = {WAS_DONE: is_known_repeat and self.oracle.booked(key, tool), "correct": tool == "pay"}
        choice = self.random.choice([each for each in self.VOTES if is_possible.get(each, True)])
        self.story.append(f"  vote {choice!r} for {key} on {card} in {card.node}; done before: {card.done_before}")
        if choice == "reject":
            self.oracle.reject(key, tool)
        if choice in ("reject", WAS_DONE):
            proposal.vote(ME, choice)
            return choice
        options = {}
        if choice == "correct":
            arguments = options["arguments"] = {"amount": arguments["amount"] - 5}
        self.oracle.approve(key, tool, arguments, self.shown_code[proposal.id])
        if is_known_repeat:
            self.oracle.allow_repeat(key, tool)
        is_due, orders = self.is_reached(proposal), len(self.bank.orders)
        proposal.vote(ME, "approve", **options)
        self.settle()
        sent = [order[:3] for order in self.bank.orders[orders:]]
        require(not is_due or (key, tool, arguments) in sent, "dead request", f"its yes has sent {sent}")
        return choice

    def finish(self):
        """Whatever has happened, the run succeeds once the faults are gone and everything is decided."""
        self.bank.outages.clear()
        if self.program.broken_keys:
            self.toggle_bug()
        for _ in range(MAX_DECISIONS):
            self.decide_all()
            if self.run.status == "SUCCEEDED":
                return
            self.retry()
        raise Violation("stuck", [self.run.why(name) for name in STAGES])

    # -- playing a seed

    @classmethod
    def draw(cls, seed, count):
        """Return moves, each with a seed of its own, so that leaving one out changes the others little."""
        random = Random(seed)
        weights = {name: getattr(getattr(cls, name), "weight", 0) for name in dir(cls)}
        return [(name, random.randrange(1000)) for name in random.choices([*weights], [*weights.values()], k=count)]

    @classmethod
    def play(cls, seed, moves, **lab_options):
        """Return the story of some moves. An error has it as a note."""
        with (
            TemporaryDirectory() as folder,
            Bank() as bank,
            wordy_model() as model,
            closing(cls(seed, Path(folder), bank, model, **lab_options)) as machine,
        ):
            try:
                for name, own_seed in (*moves, ("finish", seed)):
                    machine.settle()
                    machine.random.seed(own_seed)
                    getattr(machine, name)()
            except Exception as error:
                error.add_note("\n".join([f"{cls.__name__}.play({seed}, {moves})", *machine.story]))
                raise
            return machine.story

    @classmethod
    def shrink(cls, seed, moves, violation):
        """Return a violation of the same law, without the moves that it does not need."""
        if violation.law == "stuck":  # each try would wait until its timeout
            return violation
        for position in reversed(range(len(moves))):
            fewer = moves[:position] + moves[position + 1 :]
            try:
                cls.play(seed, fewer)
            except Violation as found:
                if found.law == violation.law:
                    moves, violation = fewer, found
        return violation
