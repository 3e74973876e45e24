"""`hx.FeatureFinder`: an agent that adds columns to the table of a notebook or script, without a language model.

Only `agent` knows a study, and it never sees a row. `search` runs in the sandbox, and returns a `FeatureRecipe`."""
