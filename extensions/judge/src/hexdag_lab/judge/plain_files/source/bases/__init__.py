"""Finds the code that the user's file is compared with: an earlier version, a git revision, or another file.

That code is the file's *base*. Begin with `choosing.py`. `committed.py` reads a base from git.
"""
