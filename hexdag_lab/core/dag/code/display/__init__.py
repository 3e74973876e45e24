"""Writes nodes for readers: as a diff or as a module, without what a study hides."""
