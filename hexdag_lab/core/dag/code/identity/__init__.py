"""Hashes a live function with all that it uses. Stored results depend on these digests, so they never change."""
