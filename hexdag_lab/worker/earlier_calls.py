"""`EarlierCalls`: finds the answers and proposals of a node's earlier attempts when its function is called again.

The order of the calls does not identify them: a node that continues from a checkpoint skips some, and a retry may ask
something else. So they are matched by content. Order only decides between equal ones, and the bookmark of the
checkpoint says which of those the saved state has already used.
"""

from __future__ import annotations

from ..core.runs.attempt import Task
from ..core.runs.run import Bookmark
from ..core.votes.question import Ask, Question, same_question


class EarlierCalls:
    """The earlier questions and proposals that one attempt has reached so far.

    In all methods, `resumed` is whether the node has read `ctx.restored`. Until then it runs from its beginning.
    """

    def __init__(self, task: Task) -> None:
        self._task = task
        self._questions: tuple[Question, ...] = task.questions
        self._answered: set[int] = set()
        self._proposed: set[int] = set()

    def bookmark(self, *, resumed: bool) -> Bookmark:
        """The bookmark for a checkpoint that is saved now."""
        start = self._start(resumed)
        return Bookmark(max({start.answered, *self._answered}), max({start.proposed, *self._proposed}))

    def _start(self, resumed: bool) -> Bookmark:
        return (self._task.bookmark if resumed else None) or Bookmark()

    def question(self, ask: Ask, id_: str, *, resumed: bool) -> Question | None:
        """The answered question that this call repeats, or None if it has to be asked. `id_` is its id if it is new."""
        start = self._start(resumed).answered
        found = self._by_key(ask, id_, start) if ask.key else self._by_content(ask, start)
        if found is not None:
            self._answered.add(found.number)
        return found

    def _by_content(self, ask: Ask, start: int) -> Question | None:
        same = [q for q in self._questions if not q.ask.key and same_question(q.ask, ask)]
        unused = [q for q in same if q.number not in self._answered]
        if later := [q for q in unused if q.number > start]:
            return later[0]
        # A question at the top of the function is reached on every call, before those that follow the checkpoint.
        at_the_top = len(same) == 1 and all(number <= start for number in self._answered)
        return unused[0] if unused and at_the_top else None

    def _by_key(self, ask: Ask, id_: str, start: int) -> Question | None:
        keyed = [q for q in self._questions if q.ask.key == ask.key or q.id == id_]  # earlier releases: by id
        same = [q for q in keyed if same_question(q.ask, ask)]
        unused = [q for q in keyed if q.number > start and q.number not in self._answered]
        return next(iter(same or [q for q in unused if same_question(q.ask, ask, any_text=True)]), None)

    def proposal(self, content: bytes, calls: int, *, resumed: bool) -> int:
        """The number of a proposal without a key. `calls` counts the attempt's proposals, this one included."""
        start, earlier = self._start(resumed).proposed, self._task.proposals
        same = [number for number, digest in earlier if digest == content and number not in self._proposed]
        if same:
            number = next((number for number in same if number > start), same[0])
        else:
            number = max(calls, 1 + max({start, *self._proposed}))
            # The node may build its change a little differently on each call. That must not start a new vote each time.
            taken = {n for n, _ in earlier if self.proposal_id(n) not in (self._task.decisions or {})}
            while number in taken:
                number += 1
        self._proposed.add(number)
        return number

    def proposal_id(self, key: str | int) -> str:
        """The id of the node's proposal with this key or number."""
        return f"{self._task.run}/{self._task.node}-{key}"
