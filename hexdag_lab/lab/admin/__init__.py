"""Maintenance of a lab: opening its store without leading it, counting saved votes, and freeing disk space.

The modules are independent; `storage_admin` is behind the storage commands.
"""

from hexdag_lab.core.base.lazy_modules import load_on_use

load_on_use(__name__)
