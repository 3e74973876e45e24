"""The data of a run that the core and the workers share: tasks, reports, steps, cases, budgets and states.

These are values without decisions, which are in `core.machine`. Begin with `run` and `attempt`.
"""
