"""Nodes that act, in the simulated world: their code, their workers, the people who decide, and the ledger.

Begin with `ledger`, which checks that no action runs twice, runs unapproved, or is skipped.
"""
