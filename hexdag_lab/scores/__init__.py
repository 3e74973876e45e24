"""`hx.score`, and the measuring and comparing of results for a study."""
