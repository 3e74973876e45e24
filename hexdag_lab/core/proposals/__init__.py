"""Proposals: a change or a request, with its ballots and, if it comes from a study, its evidence."""
