"""Finds what a program has set on libraries and on its own modules, which a worker would import afresh."""
