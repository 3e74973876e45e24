"""The tools are tried in the same lab as the agents that use them."""

from tests.agents.conftest import room

__all__ = ["room"]
