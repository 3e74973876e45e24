"""Connects a process to a lab. The process either leads the lab and runs its work, or follows the one that does.

Begin with `connection`, through which `Lab` does everything. `connect` chooses between leading and following. After a
change here, run `tests/runtime/test_failover.py`.
"""
