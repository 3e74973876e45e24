"""Lets an experiment call a model although its sandbox has neither the network nor the key.

`client` is the recorder in the sandbox, and `server` runs in the worker. `rules` say what the server forwards.

Begin with `server`.
"""
