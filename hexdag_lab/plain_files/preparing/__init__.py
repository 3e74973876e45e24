"""Finds where her labels can be hidden and what may change, and makes the inputs of a study."""
