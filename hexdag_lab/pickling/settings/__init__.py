"""Finds what a program has set on libraries and on its own modules, which a worker would import afresh.

Begin with `assignments`. It infers this from source text, which can never be complete. So add no further inference:
where it misses something, warn the user and point to `setup=`.
"""
