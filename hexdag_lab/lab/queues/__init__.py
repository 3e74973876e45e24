"""What `Lab.queue` and `Queue` do in the user's process: check the arguments, add cases, and rate them.

Begin with `adding`. `cell` handles a notebook cell that runs again, and `core.machine.queues` has the decisions.
"""
