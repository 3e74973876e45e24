"""What a program with an agent of its own, such as a coding assistant, needs to join a lab.

It reads and changes runs with `tools`, which `hexdag_lab.mcp` serves. `hosts` writes that server and the `skill` into
the program's settings, and `command` starts the program for a study.
"""

from hexdag_lab.core.base.lazy_modules import load_on_use

load_on_use(__name__)
