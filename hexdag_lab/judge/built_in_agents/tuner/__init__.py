"""`hx.Tuner`: an agent that tries standard models and tunes their arguments, without a language model.

Only `agent` knows a study. The other modules take text and scores, and return text."""
