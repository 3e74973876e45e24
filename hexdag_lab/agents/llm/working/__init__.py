"""How an `LLMAgent` does the work of a node. Begin with `runs`, and then read `tool_loop`.

A stored task replays only if its requests are the same as before, so the sentences that a task is told are never
reworded.
"""
