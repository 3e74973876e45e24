"""Reads the rest of her project: the libraries that it lists, and the code that loads her saved model."""
