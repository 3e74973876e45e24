"""`hexdag-lab`: the command line. Every command is a few calls that a notebook could make, too.

Begin with `main`, which builds the parser from the modules in `commands`. The other modules here print, ask questions
at the terminal, and play the demos.

Exit codes: 0 success; 1 the run failed; 2 the command failed, with a message; 130 interrupted.
"""

import sys

from .head_start import give_head_start

give_head_start(sys.argv)

from .main import main  # noqa: E402

__all__ = ["main"]
