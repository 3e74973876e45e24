"""Proposals: a change or a request, with its ballots and, if it comes from a study, its evidence.

These are only values; `core.machine.proposals` decides about them. Begin with `proposal`. `subjects` puts each kind
into words.
"""
