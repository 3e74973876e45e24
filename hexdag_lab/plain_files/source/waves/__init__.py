"""Her cells as a graph, read from her code alone."""
