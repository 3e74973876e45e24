"""Writes a run's changes into the files that define its nodes: `merge` is pure, and `files` reads and writes.

A node that `%%node` defines is not found. A pull refuses code that would affect other nodes of the file, such as a
second helper of the same name. It cannot detect side effects inside an installed package, or a class that is found only
through `__subclasses__()`.

Begin with `pull`, which has the steps in order.
"""
