"""Keeps the calls of maps within a provider's rate limit.

`limits` reads a 429. The leader has a `ModelPace` for each limited host and model, and hands out slots: times at
which a call may go. Each attempt has a `SendQueue` of the calls that wait for one.
These are pure, and `pacer` runs them.
"""
