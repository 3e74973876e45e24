"""`LLMAgent`: an agent with a language model. It votes, proposes changes from the lab's catalog, runs nodes, and
experiments in the studies that name it.

The lab writes the prompt: a summary of the run, the code and columns near the change, its diff, checks and estimate.
Text from others is marked as untrusted. The answer has to fit a schema. So a prompt injection can cause a wrong vote,
or a proposal of registered operations, but it cannot bypass a check or act as another agent. In a study it can also
cause any experiment that the terms allow, and in a queue any prompt; both take effect only with a person's approval.

Begin with `agent`. Then `voting`, `proposing` and `working` each have one of its jobs, with the prompts for it. The
requests themselves are sent by `hexdag_lab.agents.model_client`, which studies use too.
"""

from .agent import LLMAgent

__all__ = ["LLMAgent"]
