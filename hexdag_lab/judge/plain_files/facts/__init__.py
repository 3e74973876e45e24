"""What a run has shown: the values and helpers from which the checks reason."""
