"""The law of queues. The world's ledger adds that of actions: none is repeated, skipped or unapproved."""

from collections import Counter, defaultdict

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.queues.table import graph_of
from hexdag_lab.testing.simpool import SimulationFailure


def require(holds, text):
    if not holds:
        raise SimulationFailure(text)


class QueueLaw:
    """Follows the journal with books of its own. `notes` says what each result was really made from."""

    def __init__(self, notes):
        self.accepted = set()  # as told to clients
        self._notes = notes
        self._newest = 1
        self._digests, self._versions, self._ends = {}, {}, {}
        self._leases = Counter()
        self._have_listened = set()
        self._finished = defaultdict(set)

    def follow(self, event, state):
        match event:
            case ev.VersionCommitted():
                self._newest = event.version
            case ev.CasesAdded():
                for case in event.cases:
                    self._check_new_value(case.key, state)
                    self._digests[case.key] = case.digest
            case ev.CasesLeased():
                for key in event.keys:
                    self._check_lease(key, event.version)
            case ev.StepReached(state="running") if event.step.kind == "action":
                place = event.step.place
                require(self._is_leased(place.item, place.lease), f"{place.item} acts without its lease")
            case ev.StageEnded():
                self._check_result(event, state)
            case ev.CaseEnded():
                self._check_ending(event, state)
            case ev.CaseRetried():
                self._check_retry(event)
            case ev.CasesMoved(state="listening"):
                self._have_listened.update(event.keys)
            case ev.CaseReceived() if event.message:
                self._ends[event.message] = "done"

    def _check_retry(self, event):
        end = self._ends.pop(event.key, None)
        may_listen = end is None and event.key in self._have_listened
        require(may_listen or end in ("failed", "cancelled"), f"{event.key} is retried, and is {end or 'open'}")
        self._versions.pop(event.key, None)
        self._finished[event.key] &= set(event.keeps)

    def _check_new_value(self, key, state):
        is_at_start = key not in self._versions or self._ends.get(key) == "failed"
        require(is_at_start, f"{key} takes a new value after it has begun")
        steps = (step for step in state.steps.entries.values() if step.intent.place.item == key)
        require(not any(step.may_have_acted for step in steps), f"{key} takes a new value after it has acted")

    def _is_leased(self, key, lease):
        return key not in self._ends and lease == self._leases[key]

    def _check_lease(self, key, version):
        require(key not in self._ends, f"{key} starts after its end")
        require(self._versions.setdefault(key, self._newest) == version, f"{key} leaves its version")
        self._leases[key] += 1

    def _check_result(self, event, state):
        key, note = event.key, self._notes[event.result.value.sha256]
        require(note["case"] == [key, self._digests[key], self._leases[key]], f"{key} has the result of {note['case']}")
        require(note["version"] == self._versions[key], f"{key} leaves its version")
        nodes = state.versions[self._versions[key] - 1].dag.nodes
        for name, _, sha in note["shared"]:
            require("is_of_test" not in self._notes[sha], f"{key} has {name} of a test")
            require(self._notes[sha]["code"] == nodes[name].code.digest.hex(), f"{key} has {name} of another version")
        require(event.node not in self._finished[key], f"{key} passes {event.node} twice")
        self._finished[key].add(event.node)

    def _check_ending(self, event, state):
        key = event.key
        require(key not in self._ends or (self._ends[key], event.state) == ("failed", "cancelled"), f"{key} ends twice")
        self._ends[key] = event.state
        if event.state == "done":
            stages = graph_of(state, self._versions[key]).stages
            require(self._finished[key].issuperset(stages), f"{key} is done without all its stages")

    def check_requests(self, state):
        """Each request has a case that waits for it, and each asking case has a request."""
        waiting = defaultdict(set)
        for id_, request in state.steps.waits.items():
            waiting[request].add(state.steps.entries[id_].intent.place.item)
        requests = [proposal.id for proposal in state.open_proposals() if proposal.call is not None]
        requests += [question.id for question in state.open_questions()]
        for request in requests:
            require(waiting[request] - self._ends.keys(), f"the request {request} is dead")
        asked_about = {key for request in requests for key in waiting[request]}
        for key, case in state.queue.cases.items():
            require(case.state != "asking" or key in asked_about, f"{key} is asking, and has no request")

    def check_end(self, state):
        queue = state.queue
        for key in sorted(self.accepted):
            require(queue.case(key), f"{key} is lost")
            require(queue.case(key).state == self._ends.get(key), f"{key} never ends: it is {queue.case(key).state}")
        for name, count in Counter(self._ends.values()).items():
            require(queue.count(name) == count, f"{count} cases are {name}, not {queue.count(name)}")
        require(not queue.walkers, "a walker is left")
        require(not state.steps.running, "an action runs for ever")
        require(not state.ledger.open, "money is set aside for ever")
