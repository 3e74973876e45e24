"""Experiments on a notebook or script: what an agent is told, and how its submission becomes a change of the code.

Begin with `builders.py`.
"""
