"""The text of a node's code: captured from live functions, kept in the journal, and compared.

Begin with `definitions`, the stored form. `capture` makes it from a function.
"""
