"""Persistent data structures: an edit returns a new one, which shares nearly everything with the old one.

A run's state is made of them, so each event makes a new state cheaply. Begin with `overlay`, the simplest map. `merkle`
also has a digest, and holds the nodes of a graph.
"""
