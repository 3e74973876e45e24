"""Runs the user's statements as a notebook would: magics, random generators, and variables that cross processes."""
