"""`hx.PromptWriter`: an agent that improves the prompt of a file or of a graph.

It lists the labels, states the form of the answer, and asks a model for a better wording. Begin with `agent.py`. One
turn of it is in `search.py`.
"""
