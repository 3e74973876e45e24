"""Notes: what people say to a node with `run.steer`, and what it reads with `ctx.notes()`.

Begin with `core/runs/notes.py`, which has the record. `looks` decides, and `evolve_notes` records.
"""

from hexdag_lab.core.base.lazy_modules import load_on_use

load_on_use(__name__)
