"""Runs her program again on dealt rows with hidden labels, and has the records that a study stores for that."""
