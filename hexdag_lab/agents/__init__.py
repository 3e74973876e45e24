"""The members of a lab that propose and vote: plain functions, people, and the parts of `hexdag_lab.llm.LLMAgent`.

A user's agent inside a node needs none of this. Begin with `agent`. The modules `model_*` and `prompt_context` ask a
language model, and `runtime.agents.agent_runner` calls an agent's functions.
"""

from .agent import Agent, name_of
from .human import HumanAgent

__all__ = ["Agent", "HumanAgent", "name_of"]
