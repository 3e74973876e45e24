"""Runs the user's code, confined and traced: `first_run` records what it does, and `replay` runs it on other rows."""

from hexdag_lab.core.base.moved_modules import names_of_former_module

__getattr__ = names_of_former_module(__name__)  # in 0.4, this was one module
