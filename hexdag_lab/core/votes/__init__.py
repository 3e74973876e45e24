"""Voters, ballots, policies and earned trust."""

# Import all policies to register them with the codec.
from .policies import custom, delegate, log_odds, people, presets, weights

__all__ = ["custom", "delegate", "log_odds", "people", "presets", "weights"]
