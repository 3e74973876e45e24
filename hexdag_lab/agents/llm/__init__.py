"""`LLMAgent`: an agent with a language model. It votes, proposes changes from the lab's catalog, runs nodes, and
experiments in the studies that name it.

The lab writes the prompt: a summary of the run, the code and columns near the change, its diff, checks and estimate.
Text from others is marked as untrusted. The answer has to fit a schema. So a prompt injection can cause a wrong vote,
or a proposal of registered operations, but it cannot bypass a check or act as another agent. In a study it can also
cause any experiment that the terms allow, and in a queue any prompt; both take effect only with a person's approval.

Begin with `agent`. Then `voting`, `proposing`, `working`, `computing` and `experimenting` each have one of its jobs,
with the instructions for it. `answer_vote` reviews the answer of an agent that computes. The requests themselves are
sent by `agents.models.client`.
"""

from .agent import LLMAgent

__all__ = ["LLMAgent"]
