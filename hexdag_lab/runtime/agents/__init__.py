"""Calls agents when a run needs their ballots or answers.

Begin with `agent_runner`. The agents themselves are in `hexdag_lab.agents`.
"""

from hexdag_lab.core.base.lazy_modules import load_on_use

load_on_use(__name__)
