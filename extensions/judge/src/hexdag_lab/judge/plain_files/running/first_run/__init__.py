"""Runs a file once in a private copy, and chooses its model and its score.

Begin with `plain_run.py`. `recording.py` notes what the file reads, splits and scores, `choosing.py` picks the score,
and `planner.py` drafts the plan of a study from that.
"""
