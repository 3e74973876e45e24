"""Hashes a live function with all that it uses. Stored results depend on these digests, so they never change.

Begin with `function_code`, the identity of a node's function. `content_digest` and `full_digest` compute it.
"""
