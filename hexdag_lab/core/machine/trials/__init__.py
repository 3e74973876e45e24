"""Trials: a proposal's nodes run before the vote, beside the run and without changing it.

Begin with `trials`, which says who may start one. `record` is what the run keeps of it. `readings` are trials in which
answers run with other options, and `reading_queue` runs those.
"""

from hexdag_lab.core.base.lazy_modules import load_on_use

load_on_use(__name__)
