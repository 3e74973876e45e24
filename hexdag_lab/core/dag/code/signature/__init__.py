"""What a function takes and returns: its annotations, its models and the values of its parameters."""
