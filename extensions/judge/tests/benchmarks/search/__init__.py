"""The built-in agents against AutoGluon. `__main__` says how to run it."""
