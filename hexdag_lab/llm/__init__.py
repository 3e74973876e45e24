"""`LLMAgent`: an agent with a language model. It votes, proposes changes from the lab's catalog, runs nodes, and
experiments in the studies that name it.

The lab writes the prompt: a summary of the run, the code and columns near the change, its diff, checks and estimate.
Text from others is marked as untrusted. The answer has to fit a schema. So a prompt injection can cause a wrong vote,
or a proposal of registered operations, but it cannot bypass a check or act as another agent. In a study it can also
cause any experiment that the terms allow, and in a queue any prompt; both take effect only with a person's approval.

Begin with `agent`. Then `voting`, `proposing` and `working` each have one of its jobs, with the prompts for it. The
requests themselves are sent by `hexdag_lab.agents.model_client`, which studies use too.
"""

# In 0.10 this was one module. Stored agents and users' programs still look for these names here.
from .agent import LLMAgent
from .asking import GRACE, RULES
from .proposing.drafting import MAX_OPERATIONS_IN_PLAN
from .proposing.occasions import Proposes, Replies
from .proposing.prompts import (
    HOW_TO_ADD,
    HOW_TO_EDIT,
    HOW_TO_OVERRIDE,
    HOW_TO_PROMPT,
    HOW_TO_REPLAN,
    PLAN,
    PROPOSE,
    SUGGEST,
)
from .reading import preview_function as _previews
from .voting import THREAD_TOKENS, VOTE, VOTE_ON_CALL, Votes
from .working.runs import RUN, Runs, Works

__all__ = [
    "GRACE",
    "HOW_TO_ADD",
    "HOW_TO_EDIT",
    "HOW_TO_OVERRIDE",
    "HOW_TO_PROMPT",
    "HOW_TO_REPLAN",
    "MAX_OPERATIONS_IN_PLAN",
    "PLAN",
    "PROPOSE",
    "RULES",
    "RUN",
    "SUGGEST",
    "THREAD_TOKENS",
    "VOTE",
    "VOTE_ON_CALL",
    "LLMAgent",
    "Proposes",
    "Replies",
    "Runs",
    "Votes",
    "Works",
    "_previews",
]
