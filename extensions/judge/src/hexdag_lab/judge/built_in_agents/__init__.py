"""The built-in agents, which propose edits in a study: the tuner, the feature finder, the prompt writer.

Each has a folder, in which `agent.py` is the place to begin. `listing.py` has the list of them, which the defaults, the
command and the screens all read.
"""
