"""Model clients in global variables, such as `OpenAI()`. None can be pickled, so each counts and travels as a recipe.

`libraries` tells clients from other objects, `history` has the statements that have run, `slices` picks those that make
a client, and `finding` looks for the variable that holds one. `pickling/clients.py` builds it on a worker.
"""
