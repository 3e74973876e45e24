"""Keeps the graph of a run in step with the cells of a notebook."""
