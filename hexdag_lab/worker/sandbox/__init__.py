"""Runs code that nobody has approved, each attempt in a confined process of its own.

In the worker, `attempt` hands a task to a warm server (`servers`) and checks what comes back (`reply`, `displays`).
The server (`server`) forks a `child`, enforces its `limits`, and never sees a task. The child confines itself with
`landlock` and `seccomp` to the files of `access` before it loads any code. It works in a `stand_in` for the project,
and its `observer` logs what it asks for in vain, from which the worker makes `denials`.

Begin with `attempt`. The code of an agent that computes uses the same parts through `scratch`.
"""

from hexdag_lab.core.base.lazy_modules import load_on_use

load_on_use(__name__)
