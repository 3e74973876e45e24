"""A run's calls of language models: which may be sent, which are replayed, and what they have cost."""
