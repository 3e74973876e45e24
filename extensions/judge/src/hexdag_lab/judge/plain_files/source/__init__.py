"""Reads a notebook or script, its project and its bases, and what the user has asked for. Nothing runs here.

Begin with `reading.py`, which makes the `FileRequest` of `request.py`. `cells.py` divides a file into cells and
statements.
"""
