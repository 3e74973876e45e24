"""Tools for tests: a conformance suite for stores, a simulated lab, simulated votes, and a scripted model endpoint.

It is part of the package, so that you can test your own stores and policies with it. It only depends on the interfaces
and the core, not on an implementation.

Begin with `conformance` for a store, `simulate` for a policy, and `world` for the simulated lab.
"""

from .simulate import Voter, simulate_votes

__all__ = ["Voter", "simulate_votes"]
