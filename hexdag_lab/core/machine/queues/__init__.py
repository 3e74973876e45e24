"""A queue: a run whose cases go through the graph one by one. `core.runs.cases` has its words."""
