"""Decides a question of the user's code: an earlier answer stands, or people are asked."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.machine.questions.questions import answered, ask
from hexdag_lab.core.runs.question import Question, find_repeated, same_question
from hexdag_lab.core.runs.steps import StepGrant

from .announced import AnnouncedStep
from .record import StepEntry
from .replay_rules import Restart
from .stuck_retries import would_fail_run


class AnnouncedQuestion(AnnouncedStep):
    """A question in a run."""

    def decide(self) -> StepGrant:
        """Replays the earlier answer if it is still valid; otherwise waits for one, asking if need be."""
        state, asks = self.step.state, self.intent.ask
        assert asks is not None
        if (own := state.steps.waits.get(self.intent.id)) is not None:
            return self._follow(state.questions[own])
        if self.intent.renews:
            return self._renew(state.steps.entries[self.intent.renews])
        if asks.why:  # the code cannot use the answer that it got
            return self._ask(is_again=False)
        entries = self._earlier_entries()
        found = self._find(entries)
        if found is not None and (found.id not in entries or self._stands(entries[found.id], entries)):
            return self._follow(found)
        is_again = not all(self._stands(entry, entries) for entry in entries.values())
        return self._ask(is_again=is_again, diverges=found is not None)

    def _renew(self, left: StepEntry) -> StepGrant:
        """Keeps a question open after the node's own timeout, if the node can start again with the answer."""
        state, current = self.step.state, self.current
        if not would_fail_run(state, self.node):
            return StepGrant("refuse", why="the run goes on after its failure")
        steps = current.scope.progress.steps
        later = filter(None, map(state.steps.entries.get, steps[steps.index(left.id) + 1 :]))
        for entry in later:
            if entry.may_have_acted or _repeats(entry, left):
                return StepGrant("refuse", why="its code has gone on without the answer")
        for entry in current.requests():
            is_unused = entry.state == "done" and not current.owns(entry)
            if entry.intent.renews and is_unused and current.restart_since(entry) is Restart.CRASH:
                return StepGrant("refuse", why="a restart has cost it an answer, and would do so for ever")
        return self._follow(state.questions[left.request])

    def _stands(self, entry: StepEntry, entries: dict[str, StepEntry]) -> bool:
        """Whether an earlier answer is still valid. A node that has not acted may ask its questions in any order."""
        if self.current.stands(entry):
            return True
        questions = self.step.state.questions
        own = questions[entry.request].ask
        equals = sum(same_question(questions[id_].ask, own) for id_ in entries)
        if not self.intent.ends_attempt or equals > 1:
            return False
        causes, passed = list(entry.before), {entry.key}
        while causes:
            key, origin = causes.pop()
            if key in passed or self.current.scope.progress.seen.get(key) == origin:
                continue
            if key not in entries:
                return False
            passed.add(key)
            causes += entries[key].before
        return True

    def _earlier_entries(self) -> dict[str, StepEntry]:
        """Return the scope's questions that are open or answered, and that the rules keep."""
        state, current = self.step.state, self.current
        entries = (entry for entry in current.requests() if entry.intent.kind == "question" and current.counts(entry))
        alive = (entry for entry in entries if entry.id in state.steps.waits or state.questions[entry.request].by)
        return {entry.request: entry for entry in alive if entry.pass_id >= current.scope.diverged_in}

    def _find(self, entries: dict[str, StepEntry]) -> Question | None:
        """The earlier question of this scope that the announced one repeats, if any."""
        state, intent = self.step.state, self.intent
        assert intent.ask is not None
        owned = [entry for entry in entries.values() if self.current.owns(entry)]
        taken = {entry.request for entry in owned if entry.state == "waiting"}  # another task waits for that answer
        questions = [state.questions[id_] for id_ in entries if id_ not in taken]
        if not intent.place.scope:  # release 0.6 and earlier have recorded no steps
            questions += [each for each in answered(state, self.node) if each.id not in self.current.scope.requests]
        questions.sort(key=lambda question: question.number)
        used = {state.questions[entry.request].number for entry in owned}
        start = state.nodes[self.node].bookmark.answered if intent.place.is_resumed else 0
        return find_repeated(intent.ask, intent.name, questions, used=used, start=start)

    def _follow(self, question: Question) -> StepGrant:
        self.intent = replace(self.intent, ends_attempt=False)
        if not question.by:
            return self.wait_for(question.id)
        earlier = self.current.request(question.id)
        replays = earlier.id if earlier is not None and earlier.state == "done" else ""
        return self.record("done", request=question.id, replays=replays)

    def _ask(self, *, is_again: bool, diverges: bool = False) -> StepGrant:
        """Asks people, and suspends the attempt or waits. With `is_again` it waits: a restart has cost an answer."""
        # A further restart would lose an answer again, and so on for ever.
        if (held := self.hold_back(is_in_doubt=diverges)) is not None:
            return held
        if self.intent.ends_attempt and not is_again and self.current.scope.diverged_in != self.current.scope.pass_id:
            return StepGrant("suspend")
        self.intent = replace(self.intent, ends_attempt=False)
        asks = self.intent.ask
        assert asks is not None
        if self.intent.place.scope and not asks.why:
            id_ = self.open_question(asks)
        else:
            id_ = ask(self.step, self.node, self.intent.name, asks, self.intent.place)
        return self.record("waiting", request=id_, diverges=diverges)


def _repeats(entry: StepEntry, earlier: StepEntry) -> bool:
    """Whether a step asks the same again, as in a retry loop of the user's."""
    return entry.intent.ask == earlier.intent.ask and not entry.intent.renews
