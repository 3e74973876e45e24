"""Follows the user's code as it runs: the hooks in it, the kinds of calls, and the records of what it did."""
