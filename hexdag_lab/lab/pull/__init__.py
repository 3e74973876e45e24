"""Writes a run's changes into the files that define its nodes: `merge` is pure, and `files` reads and writes."""
