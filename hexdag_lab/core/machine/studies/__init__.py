"""Studies. Each is journaled as an unlisted run, whose experiments run beside its graph as trials do."""
