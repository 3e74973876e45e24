"""Tells people when a run needs them or has news, by a webhook or a function of theirs.

Begin with `notifier`, which sends notices. `notices` says who is told what.
"""

from hexdag_lab.core.base.lazy_modules import load_on_use

load_on_use(__name__)
