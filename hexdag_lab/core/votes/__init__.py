"""Voters, ballots, policies and earned trust.

Begin with `ballot` and `policy`. The built-in policies are in `policies`.
"""

from hexdag_lab.core.base.lazy_modules import load_on_use

# Import all policies to register them with the codec.
from .policies import custom, delegate, earned_trust, log_odds, people, presets, weights

load_on_use(f"{__name__}.policies")  # only now, so it holds for those that are never stored

__all__ = ["custom", "delegate", "earned_trust", "log_odds", "people", "presets", "weights"]
