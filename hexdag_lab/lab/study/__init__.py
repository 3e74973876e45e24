"""Studies as people and agents hold them: their terms, their experiments, and the agents that make these."""
