"""The changes of a notebook or script: its history, and the tidying after an agent's edit. A graph needs neither.

Begin with `histories.py`, which opens a file's history. `history` keeps its versions, and `tidying` renames what is
still called after a model that an agent has replaced.
"""
