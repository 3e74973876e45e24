"""Tidies the user's file after a built-in agent has replaced the model, and finds what still describes the old one.

Agents read and write the untidied text, so that they can build on each other. Begin with `tidy.py`, which derives the
tidied text from it.
"""
