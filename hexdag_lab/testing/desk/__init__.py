"""Nodes that act, in the simulated world: their code, their workers, the people who decide, and the ledger."""
