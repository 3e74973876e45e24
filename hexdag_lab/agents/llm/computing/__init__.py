"""How an `LLMAgent` with `python=True` answers a node: it tries code in the sandbox, and proposes a function.

Begin with `analysis`. `core.dag.answer` explains what becomes of the node.
"""
