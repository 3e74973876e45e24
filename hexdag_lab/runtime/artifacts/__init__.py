"""Sends code and values to workers, and reads their results.

Begin with `shipping`. `results` reads, and `cache` finds the results of earlier runs.
"""
