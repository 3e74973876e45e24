"""Finds the code that her file is compared with: an earlier version, a git revision, or another file."""
