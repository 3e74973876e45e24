"""Maintenance of a lab: opening its store without leading it, freeing disk space, and importing graphs.

The modules are independent; `storage_admin` is behind the storage commands. `@hx.tool` is in `worker.steps`.
"""

from hexdag_lab.core.base.lazy_modules import load_on_use

load_on_use(__name__)
