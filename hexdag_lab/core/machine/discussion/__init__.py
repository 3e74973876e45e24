"""Asks an agent for a plan, a repair, a revision or a reply to a person. Each such request is a *turn*.

Begin with `turns`, which says when one begins and ends. `goal_checks` decides about `done_when`.
"""

from hexdag_lab.core.base.lazy_modules import load_on_use

load_on_use(__name__)
