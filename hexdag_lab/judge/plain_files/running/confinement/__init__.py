"""Keeps her code from her files: its process, the private copy of the first run, and the isolation of later ones."""
