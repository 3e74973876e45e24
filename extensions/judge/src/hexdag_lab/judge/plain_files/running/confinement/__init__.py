"""Keeps the user's code from changing real files while the judge runs it.

Begin with `child.py`, which starts the process. The first run gets a private copy of the project (`private_copy.py`),
and later runs are cut off from the files and the network (`isolation.py`).
"""
