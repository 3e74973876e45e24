"""Runs changed code on a fold with hidden labels, and has the records that a study stores for that."""
