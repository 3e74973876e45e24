"""Runs the user's code, confined and traced: `first_run` records what it does, and `replay` runs it on other rows.

Begin with `first_run/plain_run.py`. `execution` runs statements as a notebook does, `confinement` keeps them from the
real files, `tracing` watches their calls, and `splitters` recognises how they hold rows out.
"""

from hexdag_lab.core.base.moved_modules import names_of_former_module

__getattr__ = names_of_former_module(__name__)  # in 0.4, this was one module
