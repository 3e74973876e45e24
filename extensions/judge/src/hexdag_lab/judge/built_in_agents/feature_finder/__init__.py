"""`hx.FeatureFinder`: an agent that adds columns to the table of a notebook or script, without a language model.

Begin with `agent.py`, the only module that knows a study. It never sees a row: `search.py` runs in the sandbox, and
returns a `FeatureRecipe`, which `writing.py` turns into lines of code.
"""
