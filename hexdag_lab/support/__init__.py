"""Small private helpers that several layers need. They import only from the core, and each stands alone.

There is no order in which to read them: each module's docstring says what it is for.
"""
