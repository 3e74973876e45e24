"""Compares her file with a base, on the same test rows."""
