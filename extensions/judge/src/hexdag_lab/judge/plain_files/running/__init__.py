"""Runs the user's code, confined and traced: `first_run` records what it does, and `replay` runs it on other rows.

Begin with `first_run/plain_run.py`. `execution` runs statements as a notebook does, `confinement` keeps them from the
real files, `tracing` watches their calls, and `splitters` recognises how they hold rows out.
"""
