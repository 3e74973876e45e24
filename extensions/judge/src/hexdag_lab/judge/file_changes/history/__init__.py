"""The history of a notebook or script: its versions, their scores and diffs, and the way back to one.

Begin with `history.py`, which has the class that users get. `log.py` reads the versions from the journal,
`recording.py` adds one, and `restore.py` goes back to one.
"""
