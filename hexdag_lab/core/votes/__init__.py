"""Voters, ballots, policies and earned trust.

Begin with `ballot` and `policy`. The built-in policies are in `policies`.
"""

# Import all policies to register them with the codec.
from .policies import custom, delegate, earned_trust, log_odds, people, presets, weights

__all__ = ["custom", "delegate", "earned_trust", "log_odds", "people", "presets", "weights"]
