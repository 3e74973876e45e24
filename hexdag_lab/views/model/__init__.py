"""The content of all screens as plain data, computed from a run's state.

Each model is made from one state, so it can be tested without a browser. Begin with `run_panel` for a run, `card_model`
for a proposal, and `case_table` for a queue. `messages` declares what a page and its server send each other.
"""
