"""The read side of a run: its state as the objects that users, agents and screens read.

Nothing here changes a run. Begin with `run_view`. `feed` hands new states to readers, and `cases` lists a queue's
cases.
"""
