"""Trials: a proposal's nodes run before the vote, beside the run and without changing it.

Begin with `trials`, which says who may start one. `record` is what the run keeps of it.
"""
