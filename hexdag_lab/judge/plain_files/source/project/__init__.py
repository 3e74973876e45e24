"""Reads the rest of the user's project: the libraries that it lists, and the code that loads the saved model."""
