"""Pickles users' code and values, also those that a notebook defines. Labs and workers both write and read them.

Begin with `ship`, which packs a node's function, and `pickler`. Most other modules handle one kind of object that a
plain pickle would get wrong.
"""
