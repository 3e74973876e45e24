"""Notices which files an attempt reads, so that its result is not reused after one of them has changed.

Begin with `watch`. `stamps` compares the files later.
"""
