"""Follows the user's code as it runs: the hooks in it, the kinds of calls, and the records of what it did.

Begin with `instrument.py`, which rewrites the code so that it calls `hooks.py`. `following.py` tells the kinds of calls
apart, and `trace.py` has the records.
"""
