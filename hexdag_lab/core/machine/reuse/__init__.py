"""Decides when a stored result can be used in place of running a node again.

Begin with `reuse`. `runtime.artifacts.cache` does the looking up.
"""
