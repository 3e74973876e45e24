"""Keeps user code from the real files: its process, the private copy of the first run, and later runs' isolation."""
