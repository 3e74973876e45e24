"""Checks and studies of an ordinary notebook or script: `hx.check`, `hx.history` and `hx.improve`.

The packages are arranged by job. `docs/architecture.md` lists them, and follows one table through them.
"""
