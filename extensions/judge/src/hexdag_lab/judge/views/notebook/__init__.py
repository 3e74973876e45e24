"""The outputs of a check, a search and a history in a cell."""
