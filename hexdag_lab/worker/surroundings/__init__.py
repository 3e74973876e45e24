"""Gives an attempt the surroundings of the notebook whose run it is, and reports where that is not possible."""
