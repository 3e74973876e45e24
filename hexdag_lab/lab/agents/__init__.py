"""Adds agents to a lab, and invites those that other programs bring, such as a coding assistant.

Begin with `seats`, which makes an agent a member of the lab's runs.
"""
