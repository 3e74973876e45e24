"""Turns what is added or polled into the cases of a queue."""
