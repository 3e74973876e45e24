"""Runs the user's statements as a notebook would: magics, random generators, and variables that cross processes.

Begin with `running.py`, which runs one statement. `shell.py` runs the magics, and `namespace.py` pickles the variables.
"""
