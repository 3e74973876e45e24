"""Finds the code that the user's file is compared with: an earlier version, a git revision, or another file."""
