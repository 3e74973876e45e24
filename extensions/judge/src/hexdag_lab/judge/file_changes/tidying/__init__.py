"""Tidies the user's file after a built-in agent has replaced the model, and finds what still describes the old one.

Agents read and write the untidied text, so that they can build on each other. Begin with `tidy.py`, which derives the
tidied text from it.

Variables that are named after the model are renamed. If the file compares several models, the user's stays, and the new
one is added. Prose, and any name that cannot be changed safely, stay, and the review lists them.
"""
