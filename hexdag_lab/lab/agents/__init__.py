"""Adds agents to a lab, and invites those that other programs bring, such as a coding assistant.

Begin with `seats`, which makes an agent a member of the lab's runs.
"""

from hexdag_lab.core.base.lazy_modules import load_on_use

load_on_use(__name__)
