"""Runs a file once in a private copy, and chooses its model and its score."""
