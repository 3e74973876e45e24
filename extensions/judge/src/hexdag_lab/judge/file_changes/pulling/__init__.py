"""Merges the changes of a run into the notebook or script that it studies. Begin with `pull.py`."""
