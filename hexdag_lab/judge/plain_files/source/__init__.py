"""Reads a notebook or script, its project and its bases, and what the user has asked for. Nothing runs here.

Begin with `reading.py`, which makes the `FileRequest` of `request.py`. `cells.py` divides a file into cells and
statements.
"""

from hexdag_lab.core.base.moved_modules import names_of_former_module

__getattr__ = names_of_former_module(__name__)  # in 0.4, this was one module
