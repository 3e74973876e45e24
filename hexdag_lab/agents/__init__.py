"""Agents: plain functions and people, and the parts that `hexdag_lab.llm` asks a language model with.

`runtime.agents.agent_runner` calls their functions."""

from .agent import Agent, name_of
from .human import HumanAgent

__all__ = ["Agent", "HumanAgent", "name_of"]
