"""The same user at a desk with groups: each message starts a case or is received, exactly once and in order."""

import itertools
import json
from collections import defaultdict
from contextlib import suppress
from random import Random

import hexdag_lab as hx
from hexdag_lab.core.runs.question import RUN_AGAIN
from tests.queues.walking import lines, mail, refund, write
from tests.simulation.real_lab.machine import MAX_DECISIONS, WAS_DONE, Machine, is_question, move
from tests.simulation.real_lab.oracle import Violation, require
from tests.tools.desk import ME, PATIENCE, Kernel

GROUPS = "AB"
TEXTS = ("hello", "hello", "hurry", "look", "refund", "refund", "crash", "bye")
SECONDS = {"hurry": 0.05, "look": 0}  #: that a case waits after such a text
SILENCE = {"id": "silence", "text": ""}


def talk(message, book, fixed, edition):
    """Each pass writes what it reads, and each turn has an action, so that no retry may forget a silence."""
    ctx = hx.context()
    turns = itertools.count()
    while True:
        turn = next(turns)
        write(book, f"reads {ctx.item} {turn} {message['id']}")
        mail(book, ctx.item, f"{turn} {message['id']}")
        if message["text"] == "refund":
            with suppress(hx.CallRejected):
                refund(book, message["id"], 500)
        if message["text"] == "crash" and message["id"] not in fixed:
            raise ValueError("a bug")
        if message["text"] == "bye":
            return edition
        message = ctx.receive(SECONDS.get(message["text"])) or SILENCE


class GroupMachine(Machine):
    def __init__(self, seed, folder, bank, model, **lab_options):
        self.random, self.book = Random(seed), str(folder / "book")
        self.messages = {}  # by key, in the order of arrival
        self.cancelled, self.approved = set(), set()
        self.fixed, self.edition = [], 0
        self.story = []
        self.kernel = Kernel(folder, **lab_options)
        self.run = self.kernel.lab.queue("desk", self.graph(), group="ticket", concurrency=seed % 3 or None)

    def close(self):
        self.kernel.lab.close()

    @classmethod
    def draw(cls, seed, count):
        random = Random(seed)
        weights = {name: method.weight for name, method in vars(cls).items() if hasattr(method, "weight")}
        return [(name, random.randrange(1000)) for name in random.choices([*weights], [*weights.values()], k=count)]

    def graph(self):
        params = {"book": self.book, "fixed": list(self.fixed), "edition": self.edition}
        return hx.Dag.of(hx.NodeSpec("talk", talk, params=params, each="mails"))

    def keys_in(self, *states):
        return [key for key, case in self.run.cases.items() if case.state in states]

    def waiting_in(self, group):
        return [key for key in self.keys_in("waiting") if key[0] == group]

    # -- the laws

    def settle(self):
        """A deadline is short, and an action that a restart has cut off is looked up in the book."""
        while True:
            try:
                self.run.feed.wait(is_quiet, PATIENCE)
            except TimeoutError as error:
                raise Violation("stuck", error) from None
            inbox = self.run.inbox()
            if not (questions := list(filter(is_question, inbox))):
                break
            self.look_up(questions[0])
        self.check_book()
        self.check_requests(inbox)
        return sorted(inbox, key=lambda request: request.step.item)

    def look_up(self, question):
        arguments = self.run.state.steps.entries[self.run.state.questions[question.id].ask.step].arguments
        step = json.loads(arguments)
        line = f"mail {step['key']} {step['text']}" if "text" in step else f"refund {step['key']} 500"
        question.answer(ME, WAS_DONE if line in lines(self.book) else RUN_AGAIN)

    def check_book(self):
        actions = [line for line in lines(self.book) if not line.startswith("reads")]
        require(len(actions) == len(set(actions)), "repeated", actions)
        refunded = {line.split()[1] for line in lines(self.book, "refund")}
        require(refunded <= self.approved, "not approved", refunded - self.approved)
        read = {}
        for _, key, turn, id_ in map(str.split, lines(self.book, "reads")):
            require(read.setdefault((key, turn), id_) == id_, "other replay", f"{key} reads {id_} in turn {turn}")
        handled = defaultdict(list)
        for _, key, _, id_ in map(str.split, lines(self.book, "mail")):
            if id_ != SILENCE["id"]:
                handled[key[0]].append((id_, key))
        for group in GROUPS:
            self.check_group(group, handled[group])

    def check_group(self, group, handled):
        """`handled` has each message that was answered, with the case that has done so."""
        cases = self.run.cases
        keys = [key for key in self.messages if key[0] == group]
        answered, waiting = [id_ for id_, _ in handled], self.waiting_in(group)
        expected = [key for key in keys if key in answered or not (key in waiting or key in self.cancelled)]
        require(answered == expected, "out of order", f"{answered} were answered, not {expected}")
        for id_, by in handled:
            require((cases[id_].received_by or id_) == by, "wrong record", f"{by} has answered {id_}")
        turns = [by for _, by in handled]
        require(turns == sorted(turns, key=keys.index), "out of turn", turns)
        begun = [key for key in self.keys_in("asking", "listening", "failed") if key[0] == group]
        require(len(begun) <= 1, "out of turn", begun)
        is_held = any(cases[key].state != "listening" for key in begun)
        require(is_held or not waiting, "stuck", f"{waiting} wait behind {begun}")

    def check_requests(self, inbox):
        for request in inbox:
            waiting = [self.messages[key] for key in self.waiting_in(request.step.item[0])]
            require(list(request.messages) == waiting, "not shown", f"{request} hides some of {waiting}")

    # -- moves

    @move(8)
    def write_in(self):
        new = {}
        for _ in range(self.random.choice([1, 1, 3])):
            group = self.random.choice(GROUPS)
            key = f"{group}{len(self.messages)}"
            new[key] = self.messages[key] = {"ticket": group, "id": key, "text": self.random.choice(TEXTS)}
        self.story.append(f"add { {key: message['text'] for key, message in new.items()} }")
        accepted = self.run.add(self.messages)
        require(accepted == list(new), "wrong record", f"it has accepted {accepted}")

    @move(1)
    def edit_message(self):
        if keys := [key for key in self.keys_in("waiting") if not self.run.cases[key].row.leases]:
            key = self.random.choice(keys)
            self.messages[key] = {**self.messages[key], "text": self.random.choice(TEXTS)}
            self.story.append(f"edit {self.messages[key]}")
            self.run.add(self.messages)

    @move(2)
    def restart(self):
        self.story.append("restart the lab")
        self.run = self.kernel.restart(self.run)

    @move(2)
    def write_in_and_restart(self):
        self.write_in()
        self.restart()

    @move(3)
    def decide(self):
        if inbox := self.settle():
            request, choice = self.random.choice(inbox), self.random.choice(["approve", "approve", "reject"])
            self.story.append(f"{choice} {request.step}")
            if choice == "approve":
                self.approved.add(request.step.arguments["key"])
            request.vote(ME, choice)

    @move(2)
    def edit_and_retry(self):
        """This fixes the bugs that have shown, and moves the cases that listen."""
        self.fixed = [key for key in self.messages if self.run.cases[key].state != "waiting"]
        self.edition += 1
        keys = self.keys_in("failed", "listening")
        self.story.append(f"edit the code, and retry {keys}")
        proposal = self.run.propose(hx.Changeset.between(self.run.dag, self.graph()))
        proposal.vote(ME, "approve")
        require(proposal.wait(PATIENCE) == "APPLIED", "edit refused", proposal)
        if keys:
            self.run.retry(items=keys)

    @move(2)
    def cancel(self):
        if keys := self.keys_in("waiting", "asking", "listening", "failed"):
            key = self.random.choice(keys)
            self.story.append(f"cancel {key}")
            self.cancelled.add(key)
            self.run.cancel(items=[key])

    @move(2)
    def retry_cancelled(self):
        if not self.cancelled:
            return
        key = self.random.choice(sorted(self.cancelled))
        self.story.append(f"retry the cancelled {key}")
        try:
            self.run.retry(items=[key])
        except hx.Refused as error:
            require("under a new key" in str(error), "needless", error)
        else:
            self.cancelled.remove(key)

    def finish(self):
        """Once the bugs are fixed and all is decided, no message is left."""
        for _ in range(MAX_DECISIONS):
            if self.settle():
                self.decide()
            elif self.keys_in("failed"):
                self.edit_and_retry()
            else:
                require(not self.keys_in("waiting"), "stuck", self.keys_in("waiting"))
                return
        raise Violation("stuck", [case.error for case in self.run.cases.values()])


def is_quiet(state):
    queue = state.queue
    return not (queue.ready or queue.count("running") or state.steps.running) and queue.first_deadline is None
