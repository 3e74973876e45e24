"""Reads the rest of the user's project: the libraries that it lists, and the code that loads the saved model.

Begin with `requirements.py` for the libraries, and with `loaders.py` for the code. Nothing runs here.
"""
