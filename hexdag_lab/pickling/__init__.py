"""Pickles users' code and values, also those that a notebook defines. Labs and workers both write and read them."""
