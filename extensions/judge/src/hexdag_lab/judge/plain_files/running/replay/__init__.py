"""Runs changed code on a fold with hidden labels, and has the records that a study stores for that.

Begin with `program.py`, which has those records, and go on to `replay.py`, which is one run. `dealing.py` gives the
file's readers their recorded tables, and its split the rows of the fold.
"""
