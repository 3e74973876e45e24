"""`hx.Tuner`: an agent that tries standard models and tunes their arguments, without a language model.

Begin with `agent.py`, the only module that knows a study. The others take text and scores, and return text: `space.py`
says what may be tried, and `search.py` chooses the next candidate.
"""
