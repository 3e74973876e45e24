"""The members of a lab that propose, vote and work: plain functions, people, language models and coding assistants.

Begin with `agent`. A user's agent inside a node needs none of this.

- `llm` is `LLMAgent`, with its instructions for each job.
- `assistants` has what a coding assistant needs to join a lab.
- `models` sends requests to language models, and records their answers.
- `prompts` describes runs and data for a model, and has the forms of its answers.

`lab` imports `Agent` from here, and `llm` imports `lab`, so this file imports none of the four.
`lab.agents` gives an agent its seat, and `runtime.agents.agent_runner` calls its functions.
"""

from .agent import Agent, name_of
from .human import HumanAgent

__all__ = ["Agent", "HumanAgent", "name_of"]
