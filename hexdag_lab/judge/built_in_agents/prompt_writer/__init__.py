"""The prompt writer: it lists the labels, states the form of the answer, and asks a model for a better wording."""
