"""Runs one version of the file for a comparison: as it is, with false test labels, with other seeds, and on folds."""
