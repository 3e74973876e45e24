"""How an `LLMAgent` proposes changes. `occasions` says when, `drafting` asks the model, and `prompts` has the words."""
