"""Finds where the test labels can be hidden and what may change, and makes the folds."""
