"""Runs the cases of a queue."""
