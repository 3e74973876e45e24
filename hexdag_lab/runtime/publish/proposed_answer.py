"""`ProposedAnswer`: what a voter sees of the answer of an agent that computes."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from hexdag_lab.core.base.errors import NotAllowed, NotFinished
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.dag.code.display import exported_answers
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.shown_tasks import masked_for_review
from hexdag_lab.core.machine.answers import answers_above
from hexdag_lab.core.machine.notes.older import dated_notes
from hexdag_lab.core.machine.proposals import answer_reviews
from hexdag_lab.core.machine.proposals.answer_reviews import AnswerReview
from hexdag_lab.core.machine.proposals.electorate import may_vote
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.computation import AnswerAbove
from hexdag_lab.core.runs.run import Tried
from hexdag_lab.serialization.picture import Picture
from hexdag_lab.serialization.preview import NONE, Preview

from .answer_outputs import ReadResultOf, proposed_output


def _answers_for_voters(state: RunState, node: str) -> tuple[AnswerAbove, ...]:
    """Return the answers above a node, without keys. One whose result a person has set has not made the input."""
    answers = (answer for answer in answers_above(state, node) if not state.nodes[answer.node].set_by)
    return tuple(map(_without_keys, answers))


def _without_keys(answer: AnswerAbove) -> AnswerAbove:
    question = masked_words(answer.question)
    words = masked_words(answer.words)
    return answer._replace(question=question, source=masked_code(answer.source), words=words)


class ProposedAnswer:
    """An answer as it is put to the vote: a question, a function, its result and a few words. It is read-only.

    Attributes:
        node: The name of the task, and of the function.
        question: The task's text, or the docstring of a node with `agent=`.
        notes: The node's notes, which the answer has to follow.
        older_notes: How many of the first notes came before the question was rewritten. The question wins over those.
        inputs: The description of the inputs that the agent has got; empty if they are hidden.
        above: The question, code and words of the answers that it names; empty if anything is hidden.
        words: What the agent has said about the result.
        source: The whole code; empty if the agent has answered in words alone, which are then the result.
        number: 1, plus one for each answer that was sent back before it.
        is_sandboxed: False if the owner has given the agent `sandbox=False`.
        other_tools: The agent's own tools that it has called. New data does not call them again.
        hidden: The nodes with `preview=False` among the task and all above it.

    Example:
        >>> hx.Agent("auditor", vote=lambda context: context.proposal.proposed_answer.result >= 0)
    """

    def __init__(
        self,
        proposal: Proposal,
        state: RunState,
        viewer: str | None,
        read: ReadResultOf,
        preview: Callable[[ReadResultOf, str, Tried], Preview],
    ) -> None:
        self._proposal, self._state, self._viewer, self._read, self._preview = proposal, state, viewer, read, preview
        answer = answer_reviews.answer_in(proposal)
        version = state.versions[proposal.checked - 1]
        then = state if version.number == state.version else state._replace(dag=version.dag, nodes=version.nodes)
        self.node = proposal.answered_node
        self.question = masked_for_review(
            exported_answers.unmasked_question_of(proposal.changeset.new_specs[self.node])
        )
        self.hidden: tuple[str, ...] = ()
        self.notes: tuple[str, ...] = ()
        self.older_notes = 0
        self.above: tuple[AnswerAbove, ...] = ()
        if self.node in then.dag:  # else it was removed while the answer was on its way
            self.hidden = answer_reviews.hidden_nodes(then, self.node)
            self.notes = tuple(map(masked_words, then.nodes[self.node].notes.texts))
            self.older_notes = dated_notes(then, self.node).older_count
            self.above = () if self.hidden else _answers_for_voters(then, self.node)
        self.inputs = "" if self.hidden else answer.inputs_text
        self.words = masked_words(answer.words)
        self.source = answer.source
        self.number = answer.number
        self.is_sandboxed = answer.sandbox is not None
        self.other_tools = answer.other_tools

    @property
    def _tried(self) -> Tried | None:
        trial = self._state.trials.get(self._proposal.id)
        return None if trial is None else trial.nodes.get(self.node)

    @property
    def has_result(self) -> bool:
        """False if an input had changed by the time it was proposed. The code then runs after a yes."""
        return self._tried is not None and self._tried.result is not None

    @property
    def result(self) -> Any:
        """What the code has returned. A figure is an `hx.Picture`.

        Raises:
            NotAllowed: If it is hidden, and the reader is an agent that has no vote on it.
            NotFinished: If it has no result.
        """
        tried, viewer = self._tried, self._viewer
        if tried is None or tried.result is None:
            raise NotFinished(f"the answer of {self.node} has no result, because an input has changed since")
        if self.hidden and viewer is not None and not may_vote(self._state, self._proposal, viewer):
            text = f"{viewer} may not read the result of {self.node}, because {self.hidden[0]} has preview=False"
            raise NotAllowed(text, rule="hidden", fix="leave the decision to a person")
        return self._read(self.node, tried.fence, tried.result)

    @property
    def preview(self) -> Preview:
        """The result as screens show it, with its pictures. Its kind is "none" if the result is hidden."""
        tried = self._tried
        return NONE if tried is None or self.hidden else self._preview(self._read, self.node, tried)

    @property
    def warnings(self) -> tuple[str, ...]:
        """What the code has warned of, a line each. If the result is hidden, only their categories are named."""
        return proposed_output(self._state, self._proposal, self._read).warnings

    @property
    def figures(self) -> tuple[Picture, ...]:
        """Those that the code has drawn, and has not returned; empty if the result is hidden."""
        return proposed_output(self._state, self._proposal, self._read).figures

    @property
    def review(self) -> AnswerReview:
        """The vote so far: `approvers`, `objections`, `is_unreviewed`, `is_sent_back` and `why_owner`."""
        return answer_reviews.review_of(self._state, self._proposal, self._viewer)

    @property
    def earlier(self) -> ProposedAnswer | None:
        """The answer that was sent back before this one; None for a first answer."""
        proposal = answer_reviews.earlier_answer(self._state, self._proposal)
        if proposal is None:
            return None
        return ProposedAnswer(proposal, self._state, self._viewer, self._read, self._preview)

    def __repr__(self) -> str:
        return f"<ProposedAnswer {self.number} of {self.node}>"
